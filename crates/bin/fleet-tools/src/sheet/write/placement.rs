//! Decides where appended rows go: below which header, into which table, and after which row.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use fleet_tables::area::{Area, Position};
use fleet_tool_server::files::table::{arrange, require_columns, unique_names};
use serde_json::{Value, json};

use super::changes::Rows;
use super::formula::local_references;
use super::strings::Strings;
use super::table::Table;
use super::worksheet::{Row, Worksheet};

/// How many rows from the top may be a title above the header.
const HEADER_ROWS_MAX: usize = 20;
/// How many rows from the bottom may be sums and notes below a list.
const FOOTER_ROWS_MAX: u32 = 20;

pub(super) struct Placement {
    /// The values, from the column of `above`.
    pub(super) rows: Vec<Vec<Value>>,
    /// The cell above the first value.
    pub(super) above: Position,
    /// The row that the new rows imitate. A header is none.
    pub(super) model: Option<u32>,
    pub(super) table: Option<Table>,
}

/// A sheet with content.
pub(super) struct Survey<'s, 'a> {
    pub(super) sheet: &'s Worksheet<'a>,
    pub(super) strings: &'s Strings,
    pub(super) tables: Vec<Table>,
    /// The first column with content.
    pub(super) left: u32,
}

impl Survey<'_, '_> {
    pub(super) fn place(&self, rows: Rows) -> Result<Placement, String> {
        let is_named = rows.header && !rows.columns.is_empty();
        let (header, columns) = if rows.header { self.find_header(&rows.columns)? } else { (0, rows.columns) };
        let rows = arrange(rows.records, &columns)?;
        let values = rows.iter().flat_map(|row| (self.left..).zip(row));
        let written: BTreeSet<u32> = values.filter(|(_, value)| !value.is_null()).map(|(column, _)| column).collect();
        let table = self.find_table(is_named.then_some(header), &written)?;
        let mut numbers = table.as_ref().map_or(Area::ALL.rows, Table::body);
        let mut last = self.last_taken(&numbers, table.as_ref(), &written)?;
        if let (None, Some(footer)) = (&table, last)
            && let Some(prepared) = self.summed_rows(footer, &written)?.filter(|it| *it.end() > header)
        {
            numbers = 1..=*prepared.end();
            last = self.last_taken(&numbers, None, &written)?;
            let room = (prepared.end() - last.unwrap_or(0)) as usize;
            if rows.len() > room {
                let count = rows.len();
                return Err(format!(
                    "only {room} of the {count} rows fit above the sum; insert rows in a spreadsheet program"
                ));
            }
        }
        let model = match &table {
            Some(table) => last.or(table.body().next_back()),
            None => last.filter(|last| *last != header),
        };
        let above = Position { row: last.unwrap_or(numbers.start() - 1), column: self.left };
        Ok(Placement { rows, above, model, table })
    }

    fn last_taken(
        &self,
        numbers: &RangeInclusive<u32>,
        table: Option<&Table>,
        written: &BTreeSet<u32>,
    ) -> Result<Option<u32>, String> {
        for row in self.sheet.rows(*numbers.start()..numbers.end() + 1).rev() {
            let row = row?;
            if self.is_taken(&row, table, written) {
                return Ok(Some(row.number));
            }
        }
        Ok(None)
    }

    /// The rows that a formula near the `last` row of a list adds up, if they end with a prepared row.
    fn summed_rows(&self, last: u32, written: &BTreeSet<u32>) -> Result<Option<RangeInclusive<u32>>, String> {
        let formulas = self.sheet.formulas.iter().rev().skip_while(|it| it.position.row > last);
        for formula in formulas.take_while(|it| it.position.row + FOOTER_ROWS_MAX > last) {
            let text = self.sheet.text(formula);
            for Area { rows, columns } in local_references(&text).filter(|it| it.is_range()).map(|it| it.area()) {
                let end = Position { row: *rows.end(), column: formula.position.column };
                if end.row < formula.position.row
                    && columns.contains(&end.column)
                    && self.sheet.formula_at(end).is_some()
                    && self.sheet.row(end.row)?.is_some_and(|row| !self.is_taken(&row, None, written))
                {
                    return Ok(Some(rows));
                }
            }
        }
        Ok(None)
    }

    /// The number and the names of the first row that has all `wanted` names. The header of a table comes first.
    fn find_header(&self, wanted: &[String]) -> Result<(u32, Vec<String>), String> {
        let of_tables = self.tables.iter().filter_map(Table::header).flat_map(|area| self.sheet.rows(area.rows));
        let has_content = |row: &Row| row.cells.values().any(|cell| !self.strings.is_blank(cell));
        let at_top = self.sheet.rows(..).filter(|row| row.as_ref().map_or(true, has_content)).take(HEADER_ROWS_MAX);
        let candidates = of_tables.chain(at_top).map(|row| row.map(|row| (row.number, self.names(&row))));
        let candidates = candidates.collect::<Result<Vec<_>, _>>()?;
        let missing = |names: &[String]| wanted.iter().filter(|name| !names.contains(name)).count();
        let (row, names) = candidates.into_iter().min_by_key(|(_, names)| missing(names)).unwrap_or_default();
        require_columns(&names, wanted)?;
        Ok((row, names))
    }

    fn names(&self, row: &Row) -> Vec<String> {
        let right = row.cells.iter().rfind(|(_, cell)| !self.strings.is_blank(cell)).map_or(0, |(column, _)| *column);
        let value = |column| json!(row.cells.get(&column).map(|cell| self.strings.value(cell)));
        unique_names(&(self.left..=right).map(value).collect::<Vec<_>>())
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

    /// Whether a row has data. One that only has formulas which wait for the `written` columns has none.
    fn is_taken(&self, row: &Row, table: Option<&Table>, written: &BTreeSet<u32>) -> bool {
        let (mut has_formula, mut is_waiting) = (false, table.is_some());
        let is_relevant = |column: &u32| table.is_none_or(|table| table.area.columns.contains(column));
        for (&column, cell) in row.cells.iter().filter(|(at, cell)| is_relevant(at) && !self.strings.is_blank(cell)) {
            let formula = self.sheet.formula_at(Position { row: row.number, column });
            let Some(formula) = formula.filter(|_| !written.contains(&column)) else { return true };
            let shows_nothing =
                cell.attribute("t").is_some_and(|it| it == "str") && self.strings.value(cell).is_empty();
            let own_row = row.number..=row.number;
            has_formula = true;
            is_waiting |=
                shows_nothing || local_references(&self.sheet.text(formula)).any(|it| it.area().rows == own_row);
        }
        has_formula && !is_waiting
    }
}
