//! Collects the cells of a sheet, and lays them out as rows of equal width.

use std::collections::HashSet;
use std::ops::RangeInclusive;

use serde_json::{Value, json};

use crate::area::{Area, COLUMNS_MAX, Position, ROWS_MAX};
use crate::budget::Budget;
use crate::find::cells::Kind;
use crate::{Error, Options, Row, Setting, Table, Uncalculated};

/// A cell that is not empty.
#[derive(Clone)]
pub(crate) struct Cell {
    pub(crate) position: Position,
    pub(crate) value: Value,
    /// The formula, if the file has no current result for it.
    pub(crate) uncalculated: Option<String>,
}

/// How a sheet shows its cells. A reader may omit the parts that no option asks for.
#[derive(Clone, Default)]
pub(crate) struct Layout {
    pub(crate) merged: Vec<Area>,
    pub(crate) hidden_rows: Vec<RangeInclusive<u32>>,
}

/// The part of a sheet that the caller wants.
pub(crate) struct Grid<'a> {
    pub(crate) options: &'a Options,
    pub(crate) layout: Layout,
    /// The first cells of the merged ranges, once a cell outside of the wanted part has needed them.
    anchors: Option<HashSet<Position>>,
    area: Area,
    cells: Vec<Cell>,
    budget: Budget,
}

impl Cell {
    pub(crate) fn new(position: Position, value: Value) -> Self {
        Self { position, value, uncalculated: None }
    }

    fn into_value(self, uncalculated: Uncalculated) -> Result<Value, Error> {
        match (self.uncalculated, uncalculated) {
            (None, _) => Ok(self.value),
            (Some(_), Uncalculated::Blank) => Ok(Value::Null),
            (Some(formula), Uncalculated::Formula) => Ok(json!({"formula": format!("={formula}")})),
            (Some(_), Uncalculated::Fail) => {
                let cell = self.position;
                let cause = format!(
                    "the formula in {cell} has no current result; calculate it with `sheet.calculate` or a spreadsheet program"
                );
                Err(Error::invalid(cause).resolved_by(Setting::Uncalculated, "`blank` or `formula`"))
            }
        }
    }
}

impl<'a> Grid<'a> {
    pub(crate) fn new(options: &'a Options) -> Result<Self, Error> {
        let (area, budget) = (options.area()?, Budget::new(options));
        Ok(Self { options, layout: Layout::default(), anchors: None, area, cells: Vec::new(), budget })
    }

    pub(crate) fn add(&mut self, cell: Cell) -> Result<(), Error> {
        // The value of a merged range may lie outside of the wanted part.
        if self.wants(cell.position) || self.options.fill_merged && self.begins_merged(cell.position) {
            let bytes = cell.value.as_str().map_or(0, str::len) + cell.uncalculated.as_ref().map_or(0, String::len);
            self.budget.spend(1, bytes).map_err(needs_range)?;
            self.cells.push(cell);
        }
        Ok(())
    }

    fn begins_merged(&mut self, position: Position) -> bool {
        let first = |area: &Area| Position { row: *area.rows.start(), column: *area.columns.start() };
        self.anchors.get_or_insert_with(|| self.layout.merged.iter().map(first).collect()).contains(&position)
    }

    /// Adds the lines of a CSV file.
    pub(crate) fn add_lines(&mut self, lines: Vec<Row>) -> Result<(), Error> {
        for Row { number, cells } in lines {
            for (column, value) in (1..).zip(cells).filter(|(_, value)| *value != "") {
                self.add(Cell::new(Position { row: number as u32, column }, value))?;
            }
        }
        Ok(())
    }

    /// Gives `table` its columns and rows.
    pub(crate) fn into_table(mut self, table: Table) -> Result<Table, Error> {
        let options = self.options;
        if options.fill_merged {
            self.fill_merged()?;
        }
        let top = *self.area.rows.start() as usize;
        let first_row = options.first_row.or((top > 1).then_some(top));
        let rows = self.rows()?;
        // An empty sheet is no failed download, because the workbook around it is intact.
        if rows.is_empty() && options.has_header() && options.columns.is_empty() {
            return Ok(Table { columns: Some(Vec::new()), ..table });
        }
        let mut table = Table { rows, ..table }.found(first_row, options)?;

        let mut hidden = self.layout.hidden_rows;
        hidden.sort_by_key(|rows| *rows.end());
        let is_hidden = |row: &Row| {
            let number = row.number as u32;
            hidden.get(hidden.partition_point(|rows| *rows.end() < number)).is_some_and(|rows| rows.contains(&number))
        };
        if options.skip_hidden_rows {
            table.rows.retain(|row| !is_hidden(row));
        }
        Ok(table)
    }

    fn wants(&self, Position { row, column }: Position) -> bool {
        // CSV may be larger than a sheet. A range without an end includes the rest.
        let within_sheet = Position { row: row.min(ROWS_MAX), column: column.min(COLUMNS_MAX) };
        self.area.contains(within_sheet) && row as usize >= self.options.first_row.unwrap_or(0)
    }

    /// Copies the first cell of each merged range to its other cells, down to the last row with content.
    fn fill_merged(&mut self) -> Result<(), Error> {
        self.cells.sort_by_key(|cell| cell.position);
        let (count, last_row) = (self.cells.len(), self.cells.last().map_or(0, |cell| cell.position.row));
        let left = self.cells.iter().map(|cell| cell.position.column).min();
        for Area { rows, columns } in std::mem::take(&mut self.layout.merged) {
            let first = Position { row: *rows.start(), column: *columns.start() };
            let Ok(index) = self.cells[..count].binary_search_by_key(&first, |cell| cell.position) else { continue };
            // A number in the first column is the key of its rows, such as an order's number.
            let is_key = Some(first.column) == left && columns.start() == columns.end();
            if Kind::of(&self.cells[index].value) == Kind::Number && !is_key && !self.options.fill_amounts {
                continue;
            }

            let rows = first.row..=last_row.min(*rows.end());
            for position in rows.flat_map(|row| columns.clone().map(move |column| Position { row, column })).skip(1) {
                self.add(Cell { position, ..self.cells[index].clone() })?;
            }
        }
        Ok(())
    }

    fn rows(&mut self) -> Result<Vec<Row>, Error> {
        let mut cells = std::mem::take(&mut self.cells);
        cells.retain(|cell| self.wants(cell.position));
        cells.sort_by_key(|cell| cell.position);
        // Arrays keep the positions of their columns. Objects need no names for a blank margin.
        let margin = cells.iter().map(|cell| cell.position.column).min().filter(|_| self.options.has_header());
        let left = margin.unwrap_or(*self.area.columns.start());
        let width = cells.iter().map(|cell| (cell.position.column - left) as usize + 1).max().unwrap_or(0);
        let height = cells.chunk_by(|one, other| one.position.row == other.position.row).count();
        if height.saturating_mul(width) > self.budget.cells_max {
            return Err(needs_range(self.budget.too_many_cells()));
        }
        let mut rows: Vec<Row> = Vec::with_capacity(height);
        for cell in cells {
            let (number, index) = (cell.position.row as usize, (cell.position.column - left) as usize);
            let blank = || Row { number, cells: vec![Value::Null; width] };
            let mut row = rows.pop_if(|row| row.number == number).unwrap_or_else(blank);
            row.cells[index] = cell.into_value(self.options.uncalculated)?;
            rows.push(row);
        }
        Ok(rows)
    }
}

fn needs_range(error: Error) -> Error {
    error.resolved_by(Setting::Range, "a part of the sheet")
}
