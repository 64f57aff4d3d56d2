//! Changes one sheet in memory, and records the cells that it has written.

use std::collections::{BTreeMap, BTreeSet};

use fleet_tool_server::files::table::{self, Record};
use jiff::civil::{DateTime, Time};
use serde_json::{Value, json};
use umya_spreadsheet::{Cell, Worksheet};

use super::area::{Area, Position};
use super::value::{self, Content};

/// How many rows from the top may be a title above the header.
const HEADER_ROWS_MAX: usize = 20;

pub(super) struct Editor<'a> {
    sheet: &'a mut Worksheet,
    is_1904: bool,
    pub(super) written: BTreeSet<Position>,
    /// The columns with written or cleared cells.
    pub(super) changed: BTreeSet<u32>,
}

/// Rows to write.
pub(super) struct Rows {
    pub(super) records: Vec<Record>,
    pub(super) columns: Vec<String>,
    pub(super) header: bool,
}

impl<'a> Editor<'a> {
    pub(super) fn new(sheet: &'a mut Worksheet, is_1904: bool) -> Self {
        // Cells that share a formula depend on their first cell, which a change may overwrite.
        for cell in sheet.cells_mut().into_iter().filter(|cell| cell.formula_shared_index().is_some()) {
            let formula = cell.formula().to_owned();
            cell.cell_value_mut().set_formula(formula);
        }
        Self { sheet, is_1904, written: BTreeSet::new(), changed: BTreeSet::new() }
    }

    /// Removes all values and formulas, and keeps the formats.
    pub(super) fn clear(&mut self) {
        for cell in self.sheet.cells_mut() {
            self.changed.insert(position(cell).column);
            cell.set_blank();
        }
    }

    pub(super) fn set(&mut self, position: Position, value: Value) -> Result<(), String> {
        let content = Content::new(value).map_err(|reason| format!("{position}: {reason}"))?;
        let cell = self.sheet.cell_mut(position.pair());
        let shows_date = cell.style().number_format().is_some_and(|format| value::is_date_format(format.format_code()));
        let serial = |time| value::serial(time, self.is_1904);
        cell.set_blank();
        match content {
            Content::Blank => cell,
            Content::Bool(flag) => cell.set_value_bool(flag),
            Content::Number(number) => cell.set_value_number(number),
            Content::Formula(formula) => cell.set_formula(formula),
            // `read` returns dates as text, and they must stay dates when a workflow writes them back.
            Content::Text(text) => match value::parse_date(&text).filter(|_| shows_date) {
                Some(time) => cell.set_value_number(serial(time)),
                None => cell.set_value_string(value::escaped(&text)),
            },
            Content::Date(time) => {
                if !shows_date {
                    cell.style_mut().number_format_mut().set_format_code(date_format(time));
                    // A date that does not fit shows as ###.
                    let column = self.sheet.column_dimension_by_number_mut(position.column);
                    column.set_width(column.width().max(date_format(time).len() as f64 + 1.0));
                }
                self.sheet.cell_mut(position.pair()).set_value_number(serial(time))
            }
        };
        self.written.insert(position);
        self.changed.insert(position.column);
        Ok(())
    }

    /// Writes the header and the rows from `start`.
    pub(super) fn put(&mut self, start: Position, Rows { records, columns, header }: Rows) -> Result<(), String> {
        let head = (header && !columns.is_empty()).then(|| columns.iter().map(|name| json!(name)).collect());
        for (down, row) in head.into_iter().chain(table::arrange(records, &columns)?).enumerate() {
            for (right, value) in row.into_iter().enumerate() {
                self.set(start.moved(down, right)?, value)?;
            }
        }
        Ok(())
    }

    /// Writes rows below the last row with content. The header of the sheet determines the columns of objects.
    pub(super) fn append(&mut self, rows: Rows) -> Result<(), String> {
        let mut used = BTreeMap::<u32, BTreeMap<u32, String>>::new();
        for cell in self.sheet.cells().into_iter().filter(|cell| cell.is_formula() || !cell.value().is_empty()) {
            let Position { row, column } = position(cell);
            used.entry(row).or_default().insert(column, cell.value().into_owned());
        }
        let Some(&last) = used.keys().next_back() else { return self.put(Position::FIRST, rows) };
        let left = used.values().filter_map(|cells| cells.keys().next().copied()).min().unwrap_or(1);
        let (header_row, columns) = match rows.header {
            true => find_header(&used, left, &rows.columns)?,
            false => (0, rows.columns),
        };
        let above = Position { row: last, column: left };
        let rows = table::arrange(rows.records, &columns)?;
        let end = above.moved(rows.len(), 0)?.row;
        // The format of a header does not suit data.
        if last != header_row {
            self.copy_format(last, end);
        }
        self.extend_tables(last, end);
        for (down, row) in rows.into_iter().enumerate() {
            for (right, value) in row.into_iter().enumerate() {
                self.set(above.moved(down + 1, right)?, value)?;
            }
        }
        Ok(())
    }

    /// Gives the rows below `last`, up to `end`, its format.
    fn copy_format(&mut self, last: u32, end: u32) {
        let cells = self.sheet.collection_by_row(last).into_iter();
        let styles: Vec<_> = cells.map(|cell| (position(cell).column, cell.style().clone())).collect();
        let height = self.sheet.row_dimension(last).filter(|row| row.custom_height()).map(|row| row.height());
        for row in last + 1..=end {
            for (column, style) in &styles {
                self.sheet.cell_mut((*column, row)).set_style(style.clone());
            }
            if let Some(height) = height {
                self.sheet.row_dimension_mut(row).set_height(height);
            }
        }
    }

    /// Lets tables and filters that end in the row `last` end in the row `end`.
    fn extend_tables(&mut self, last: u32, end: u32) {
        let extended = |range: String| {
            let area = Area::parse(&range).filter(|area| *area.rows.end() == last)?;
            let start = Position { row: *area.rows.start(), column: *area.columns.start() };
            Some((start, Position { row: end, column: *area.columns.end() }))
        };
        for table in self.sheet.tables_mut().iter_mut().filter(|table| table.totals_row_count() == 0) {
            if let Some((start, end)) = extended(format!("{}:{}", table.area().0, table.area().1)) {
                table.set_area((start.pair(), end.pair()));
                if !table.auto_filter().range().range().is_empty() {
                    table.auto_filter_mut().set_range(format!("{start}:{end}"));
                }
            }
        }
        if let Some(filter) = self.sheet.auto_filter_mut()
            && let Some((start, end)) = extended(filter.range().range())
        {
            filter.set_range(format!("{start}:{end}"));
        }
    }
}

pub(super) fn position(cell: &Cell) -> Position {
    Position { row: cell.coordinate().row_num(), column: cell.coordinate().col_num() }
}

/// The number and the names of the first row that has all `wanted` names.
fn find_header(
    used: &BTreeMap<u32, BTreeMap<u32, String>>,
    left: u32,
    wanted: &[String],
) -> Result<(u32, Vec<String>), String> {
    let names = |cells: &BTreeMap<u32, String>| {
        let right = cells.keys().next_back().copied().unwrap_or(left);
        table::unique_names(&(left..=right).map(|column| json!(cells.get(&column))).collect::<Vec<_>>())
    };
    let matches = |names: &[String]| wanted.iter().filter(|name| names.contains(name)).count();
    let candidates = used.iter().take(HEADER_ROWS_MAX).rev().map(|(row, cells)| (*row, names(cells)));
    let (row, names) = candidates.max_by_key(|(_, names)| matches(names)).unwrap_or_default();
    table::require_columns(&names, wanted)?;
    Ok((row, names))
}

fn date_format(time: DateTime) -> &'static str {
    if time.time() == Time::midnight() { "yyyy-mm-dd" } else { "yyyy-mm-dd hh:mm:ss" }
}
