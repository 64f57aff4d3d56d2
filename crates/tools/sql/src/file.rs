//! Reads the parameters of a statement from a CSV file, so that its rows need not pass through the job.
//!
//! The caller names the columns. Otherwise, an export with its columns in another order would fill the wrong ones of the table.

use std::collections::BTreeSet;
use std::path::Path;

use fleet_tool_server::Failure;
use fleet_tool_server::files::read_table;
use fleet_tool_server::files::table::{Options, set_aside};
use serde_json::Value;

/// The content of a file.
pub(super) struct ParameterFile {
    /// One list of values for each record.
    pub(super) sets: Vec<Vec<Value>>,
    /// The rows that are no records, as the result lists them.
    pub(super) set_aside: Value,
}

/// Reads the values of the `columns` in `options`, in their order.
pub(super) fn read(path: &Path, mut options: Options) -> Result<ParameterFile, Failure> {
    let wanted: Vec<String> = options.columns.iter().map(|column| column.name.clone()).collect();
    if wanted.is_empty() {
        return Err(Failure::invalid(
            "`path` needs `columns`: name the column of the file for each parameter, in order",
        ));
    }

    // A statement may use a column twice.
    let mut seen = BTreeSet::new();
    options.columns.retain(|column| seen.insert(column.name.clone()));
    let table = read_table(path, options)?;

    let names = table.columns.as_deref().unwrap_or_default();
    let position_of = |wanted: &String| {
        let position = names.iter().position(|name| name == wanted);
        position.ok_or_else(|| Failure::invalid(format!("`{}` has no column `{wanted}`", path.display())))
    };
    let positions = wanted.iter().map(position_of).collect::<Result<Vec<usize>, Failure>>()?;

    let set_aside = set_aside(&table.set_aside);
    let is_in_order = positions.iter().copied().eq(0..positions.len());
    let values = |mut cells: Vec<Value>| {
        cells.resize(names.len(), "".into());
        if is_in_order {
            cells.truncate(positions.len());
            return cells;
        }
        positions.iter().map(|position| cells[*position].clone()).collect()
    };
    Ok(ParameterFile { sets: table.rows.into_iter().map(|row| values(row.cells)).collect(), set_aside })
}
