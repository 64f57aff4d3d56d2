//! Finds the header among the rows of a file.

use crate::area::Area;
use crate::{Error, Options, Row, Setting, Table, unique_names};

/// Removes blank rows from `table`, and turns its header into the names of its columns.
pub(crate) fn split(mut table: Table, area: &Area, options: &Options) -> Result<Table, Error> {
    let first_row = options.first_row.or((*area.rows.start() > 1).then_some(*area.rows.start() as usize));
    let (header, rows) = (options.has_header(area), &mut table.rows);
    rows.retain(|row| row.number >= first_row.unwrap_or(0) && row.filled() > 0);
    if !header || rows.is_empty() {
        return Ok(Table { columns: header.then(Vec::new), ..table });
    }
    let head = rows.remove(0);
    let (number, filled) = (head.number, head.filled());
    if first_row.is_none()
        && let Some(wide) = rows.iter().take(20).find(|row| row.filled() >= 2 * filled)
    {
        let (other, count) = (wide.number, wide.filled());
        let cause = format!("row {number} names {filled} of the {count} columns of row {other}, so it may be a title");
        return Err(Error::invalid(cause).resolved_by(Setting::FirstRow, "the number of the header row"));
    }
    let fits = |row: &&Row| row.used() <= head.cells.len();
    if let Some(long) = rows.iter().find(|row| !options.keep_long_rows && !fits(row)) {
        let (other, count, width) = (long.number, long.used(), head.cells.len());
        let cause = format!(
            "row {other} has {count} values, but the header in row {number} has {width}; \
             quote values that contain the separator"
        );
        return Err(Error::invalid(cause).resolved_by(Setting::FirstRow, "the number of the header row"));
    }
    let width = rows.iter().filter(fits).map(Row::used).fold(head.used(), usize::max);
    for row in rows {
        row.cells.truncate(width.max(row.used()));
    }
    Ok(Table { columns: Some(unique_names(&head.cells[..width])), header_row: Some(number), ..table })
}

impl Options {
    pub(crate) fn has_header(&self, area: &Area) -> bool {
        self.header.unwrap_or(area.rows.start() != area.rows.end())
    }
}
