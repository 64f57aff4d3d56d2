//! Lays out the cells of a sheet as rows of equal width.

use serde_json::{Value, json};

use crate::area::{Area, Position};
use crate::{CELLS_MAX, Error, Options, Row, Setting, Uncalculated};

/// A cell that is not empty.
pub(crate) struct Cell {
    pub(crate) position: Position,
    pub(crate) value: Value,
    /// The formula, if the file has no current result for it.
    pub(crate) uncalculated: Option<String>,
}

/// The cells of the rows of a text file that lie in `area`.
pub(crate) fn cells(rows: Vec<Row>, area: &Area) -> Vec<Cell> {
    let cells = rows.into_iter().flat_map(|row| {
        let position = move |column| Position { row: row.number as u32, column };
        (1..).zip(row.cells).map(move |(column, value)| Cell { position: position(column), value, uncalculated: None })
    });
    cells.filter(|cell| cell.value != "" && area.contains(cell.position)).collect()
}

/// The rows of the `cells` of `area`.
pub(crate) fn rows(mut cells: Vec<Cell>, area: &Area, options: &Options) -> Result<Vec<Row>, Error> {
    cells.retain(|cell| cell.position.row as usize >= options.first_row.unwrap_or(0));
    cells.sort_by_key(|cell| cell.position);
    // Arrays keep the positions of their columns. Objects need no names for a blank margin.
    let margin = cells.iter().map(|cell| cell.position.column).min().filter(|_| options.has_header(area));
    let left = margin.unwrap_or(*area.columns.start());
    let width = cells.iter().map(|cell| (cell.position.column - left) as usize + 1).max().unwrap_or(0);
    if cells.chunk_by(|one, other| one.position.row == other.position.row).count() * width > CELLS_MAX {
        return Err(too_many_cells());
    }
    let mut rows: Vec<Row> = Vec::new();
    for Cell { position, value, uncalculated: formula } in cells {
        let value = match (formula, options.uncalculated) {
            (None, _) => value,
            (Some(_), Uncalculated::Blank) => Value::Null,
            (Some(formula), Uncalculated::Formula) => json!({"formula": format!("={formula}")}),
            (Some(_), Uncalculated::Fail) => {
                let cause =
                    format!("the formula in {position} has no current result; save the file in a spreadsheet program");
                return Err(Error::invalid(cause).resolved_by(Setting::Uncalculated, "`blank` or `formula`"));
            }
        };
        let number = position.row as usize;
        let mut row =
            rows.pop_if(|row| row.number == number).unwrap_or_else(|| Row { number, cells: vec![Value::Null; width] });
        row.cells[(position.column - left) as usize] = value;
        rows.push(row);
    }
    Ok(rows)
}

pub(crate) fn too_many_cells() -> Error {
    Error::invalid(format!("the sheet has more than {CELLS_MAX} cells; split it"))
        .resolved_by(Setting::Range, "a part of it")
}
