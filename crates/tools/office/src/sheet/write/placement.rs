//! Decides where appended rows go: below which header, into which table, and after which row.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use fleet_tables::area::{Area, Position};
use fleet_tables::position_of;
use fleet_tables::value::DAY_SECONDS;
use fleet_tool_server::files::table::{Record, arrange, require_columns, unique_names};
use serde_json::{Value, json};

use super::changes::Rows;
use super::content::{parse_date, serial};
use super::header::HEADER_ROWS_MAX;
use super::list::List;
use super::reference::overlap;
use super::strings::Strings;
use super::styles::FormatSource;
use super::table::Table;
use super::worksheet::{Row, Worksheet};
use crate::ooxml::xml::Element;

pub(super) struct Placement {
    /// The values, from the column of `above`.
    pub(super) rows: Vec<Vec<Value>>,
    /// The cell above the first value.
    pub(super) above: Position,
    /// The row that the new rows imitate. A header is none.
    pub(super) model: Option<u32>,
    /// The table or the plain list that gains the rows.
    pub(super) table: Table,
    /// Where new cells find a number format if the model has none, by column.
    pub(super) formats: BTreeMap<u32, FormatSource>,
    /// How many rows must be inserted below a plain list, so that its sums and notes stay below the new rows.
    pub(super) missing: u32,
}

/// A sheet with content.
pub(super) struct Survey<'s, 'a> {
    pub(super) sheet: &'s Worksheet<'a>,
    /// The position of the sheet in the workbook.
    pub(super) index: usize,
    pub(super) strings: &'s Strings,
    pub(super) tables: Vec<Table>,
    /// The first column with content.
    pub(super) left: u32,
    pub(super) is_1904: bool,
}

impl Survey<'_, '_> {
    pub(super) fn place(&self, mut rows: Rows) -> Result<Placement, String> {
        rows.header |= rows.is_order_free && !rows.columns.is_empty() && self.find_header(&rows.columns).is_ok();
        let is_named = rows.has_header();
        let (header, columns) = if rows.header { self.find_header(&rows.columns)? } else { (0, rows.columns) };
        let has_no_keys = |record: &Record| !is_named || matches!(record, Record::Array(_));
        let is_positional: Vec<_> = rows.records.iter().map(has_no_keys).collect();
        let mut rows = arrange(rows.records, &columns)?;
        let positional = rows.iter_mut().zip(is_positional).filter(|it| it.1).map(|it| it.0).collect();
        self.indent(positional, is_named.then_some(header))?;
        let values = rows.iter().flat_map(|row| (self.left..).zip(row));
        let written: BTreeSet<u32> = values.filter(|(_, value)| !value.is_null()).map(|(column, _)| column).collect();
        let columns = Area::ALL.columns;
        let mut list = List { sheet: self.sheet, strings: self.strings, written: &written, columns };
        let table = match self.find_table(is_named.then_some(header), &written)? {
            Some(table) if !self.has_table_below(&table) && list.continues_below(&table)? => None,
            table => table,
        };
        let Some(table) = table else {
            let right = self.sheet.extent.as_ref().map_or(self.left, |extent| *extent.columns.end());
            list.columns = self.left..=right.max(written.last().copied().unwrap_or(0));
            if let (true, Some(left), Some(right)) = (is_named, written.first(), written.last()) {
                list.columns = *left..=*right;
                list.widen(header)?;
            }
            return self.place_in_list(&list, header, is_named, rows);
        };

        let body = table.body();
        let last = list.last_taken(&body, Some(&table))?;
        let above = Position { row: last.unwrap_or(body.start() - 1), column: self.left };
        let formats = self.formats(*body.start()..above.row + 1, written, Some(&table))?;
        Ok(Placement { rows, above, model: last.or(table.body().next_back()), table, formats, missing: 0 })
    }

    /// `header` is only a guess unless the rows are named.
    fn place_in_list(
        &self,
        list: &List,
        header: u32,
        is_named: bool,
        rows: Vec<Vec<Value>>,
    ) -> Result<Placement, String> {
        let count = u32::try_from(rows.len()).unwrap_or(u32::MAX);
        let mut last = list.last_taken(&Area::ALL.rows, None)?.unwrap_or(0).max(header);
        let mut sum = None;
        let mut is_prepared = false;
        if let Some(prepared) = list.summed_rows(last)?.filter(|it| *it.end() > header) {
            last = list.last_taken(&(1..=*prepared.end()), None)?.unwrap_or(0).max(header);
            let room = prepared.end() - last;
            if count > room {
                return Err(format!("only {room} of the {count} rows fit above the sum; add rows with `insertRows`"));
            }
            is_prepared = true;
        } else if let Some(row) = list.closing_sum(header + 1, last)? {
            list.require_no_section(row, last)?;
            last = list.last_taken(&(1..=row - 1), None)?.unwrap_or(0).max(header);
            sum = Some(row);
        }

        let notes = list.start_of_notes(header, is_named, last)?.filter(|_| sum.is_none() && !is_prepared);
        if let Some(row) = notes {
            last = list.last_taken(&(1..=row - 1), None)?.unwrap_or(0).max(header);
        }

        let summed_end = sum.map(|row| list.summed_end(row, last));
        let free_end = summed_end.or(notes.map(|_| last));
        let missing = free_end.map_or(0, |end| last.saturating_add(count).saturating_sub(end));
        // A list without records has the empty row that its sum reads.
        let end = last + u32::from(last == header && summed_end > Some(last));
        let first = list.first_record(if is_named { header } else { list.top_of(last)? }, end)?;
        let sum_row = sum.map(|row| row.saturating_add(missing));
        let table = Table::of_list(self.index, first..=end, list.columns.clone(), sum_row);

        let formats = self.formats(header + 1..last + 1, list.written.clone(), None)?;
        let above = Position { row: last, column: self.left };
        Ok(Placement { rows, above, model: Some(last).filter(|last| *last != header), table, formats, missing })
    }

    /// The number format of the last value in each of the `written` columns, or else the one that the table declares.
    fn formats(
        &self,
        records: Range<u32>,
        mut written: BTreeSet<u32>,
        table: Option<&Table>,
    ) -> Result<BTreeMap<u32, FormatSource>, String> {
        let columns = table.into_iter().flat_map(|table| table.area.columns.clone().zip(&table.columns));
        let declared = columns.filter_map(|(number, column)| Some((number, FormatSource::Column(column.style?))));
        let (mut formats, mut rows): (BTreeMap<_, _>, _) = (declared.collect(), self.sheet.rows(records).rev());
        while !written.is_empty()
            && let Some(row) = rows.next()
        {
            for (column, cell) in &row?.cells {
                if !self.strings.is_blank(cell) && written.remove(column) {
                    formats.insert(*column, FormatSource::Cell(cell.number("s").unwrap_or(0)));
                }
            }
        }
        Ok(formats)
    }

    /// Moves rows without keys to the first column of their table, if they fit it and only a title is further left.
    fn indent(&self, rows: Vec<&mut Vec<Value>>, header: Option<u32>) -> Result<(), String> {
        let tables = self.tables.iter().filter(|it| header.is_none_or(|header| *it.area.rows.start() == header));
        let lowest = tables.max_by_key(|it| (*it.area.rows.start(), Reverse(*it.area.columns.start())));
        let Some(table) = lowest else { return Ok(()) };
        let offset = table.area.columns.start().saturating_sub(self.left) as usize;
        let fits = rows.iter().all(|row| row.len() <= table.columns.len());
        if rows.is_empty() || offset == 0 || !fits || self.has_content_left_of(table)? {
            return Ok(());
        }
        if rows.iter().all(|row| row.len() > offset && row[..offset].iter().all(Value::is_null)) {
            let name = &table.name;
            return Err(format!("the rows may start in the table `{name}` or left of it; give them as objects"));
        }
        for row in rows {
            *row = std::iter::repeat_n(Value::Null, offset).chain(std::mem::take(row)).collect();
        }
        Ok(())
    }

    /// Whether the columns left of a table have content beside or below it.
    fn has_content_left_of(&self, table: &Table) -> Result<bool, String> {
        for row in self.sheet.rows(*table.area.rows.start()..) {
            if row?.cells.range(..*table.area.columns.start()).any(|(_, cell)| !self.strings.is_blank(cell)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn has_table_below(&self, table: &Table) -> bool {
        let below = Area { rows: table.area.rows.end() + 1..=*Area::ALL.rows.end(), ..table.area.clone() };
        self.tables.iter().any(|other| overlap(&other.area, &below))
    }

    /// The number and the names of the first row that has all `wanted` names. The header of a table comes first.
    fn find_header(&self, wanted: &[String]) -> Result<(u32, Vec<String>), String> {
        let of_tables = self.tables.iter().filter_map(Table::header).flat_map(|area| self.sheet.rows(area.rows));
        let has_content = |row: &Row| row.cells.values().any(|cell| !self.strings.is_blank(cell));
        let at_top = self.sheet.rows(..).filter(|row| row.as_ref().map_or(true, has_content)).take(HEADER_ROWS_MAX);
        let candidates = of_tables.chain(at_top).map(|row| row.map(|row| (row.number, self.names(&row, wanted))));
        let candidates = candidates.collect::<Result<Vec<_>, _>>()?;
        let missing = |names: &[String]| wanted.iter().filter(|name| !names.contains(name)).count();
        let (row, names) = candidates.into_iter().min_by_key(|(_, names)| missing(names)).unwrap_or_default();
        require_columns(&names, wanted)?;
        Ok((row, names))
    }

    fn names(&self, row: &Row, wanted: &[String]) -> Vec<String> {
        let right = row.cells.iter().rfind(|(_, cell)| !self.strings.is_blank(cell)).map_or(0, |(column, _)| *column);
        let value = |column| json!(row.cells.get(&column).map(|cell| self.name(cell, wanted)));
        let mut names = unique_names(&(self.left..=right).map(value).collect::<Vec<_>>());
        for name in wanted {
            if let Some(index) = position_of(&names, name).filter(|index| !wanted.contains(&names[*index])) {
                names[index].clone_from(name);
            }
        }
        names
    }

    /// The name in a cell of the header. A date or a truth value has several spellings, and takes the `wanted` one.
    fn name(&self, cell: &Element, wanted: &[String]) -> String {
        let (saved, kind) = (self.strings.value(cell), cell.attribute("t"));
        let is_spelling = |name: &&String| match kind.as_deref() {
            Some("b") => name.eq_ignore_ascii_case(if saved == "1" { "true" } else { "false" }),
            Some("d") => parse_date(name).is_some_and(|time| parse_date(&saved) == Some(time)),
            None | Some("n") => parse_date(name)
                .zip(saved.parse::<f64>().ok())
                .is_some_and(|(time, days)| (serial(time, self.is_1904) - days).abs() * DAY_SECONDS <= 0.5),
            Some(_) => false,
        };
        wanted.iter().find(is_spelling).cloned().unwrap_or(saved)
    }

    /// The table in the `written` columns that has this `header`. Without a header, it is the lowest one.
    fn find_table(&self, header: Option<u32>, written: &BTreeSet<u32>) -> Result<Option<Table>, String> {
        let touched = self.tables.iter().filter(|it| written.iter().any(|column| it.area.columns.contains(column)));
        let top = header.or_else(|| touched.clone().map(|table| *table.area.rows.start()).max());
        // A table without a header of its own may start below the names.
        let starts_at = |table: &&Table| {
            let start = *table.area.rows.start();
            top == Some(start) || table.header().is_none() && top == Some(start - 1)
        };
        match touched.filter(starts_at).collect::<Vec<_>>()[..] {
            [one, other, ..] => Err(format!(
                "the values belong to the tables `{}` and `{}`; append to one at a time",
                one.name, other.name
            )),
            ref found => Ok(found.first().copied().cloned()),
        }
    }
}
