//! The tool `calculate`. The library IronCalc evaluates a copy of the cells, and only the results return to the file.
//!
//! The library differs from Excel in places. So it gets only the functions and forms that the tests compare with
//! LibreOffice, after a translation that removes the known differences. LibreOffice calculates the other formulas.
//! Without it, they make the whole call fail.

#[cfg(feature = "formulas")]
mod corrections;
#[cfg(feature = "formulas")]
mod day_order;
#[cfg(feature = "formulas")]
mod engine;
#[cfg(feature = "formulas")]
mod expand;
#[cfg(feature = "formulas")]
mod functions;
#[cfg(feature = "formulas")]
mod office;
#[cfg(feature = "formulas")]
mod office_copy;
#[cfg(feature = "formulas")]
mod results;
#[cfg(feature = "formulas")]
mod searches;
#[cfg(feature = "formulas")]
mod translate;

use std::path::PathBuf;

use fleet_tool_server::Failure;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::change_file;

const MISSING: &str = "this build of `fleet-tools` cannot calculate; build it with `--features formulas`";

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Calculate {
    /// The xlsx or xlsm file.
    path: PathBuf,
}

pub(crate) fn obstacle() -> Option<String> {
    (!cfg!(feature = "formulas")).then(|| MISSING.to_owned())
}

#[cfg(feature = "formulas")]
pub(crate) fn calculate(Calculate { path }: Calculate) -> Result<Value, Failure> {
    change_file("calculate", &path.clone(), move |book| {
        super::sums::Sums::of_book(book)?.require_numbers(book)?;
        let mut outcome = engine::evaluate(book, false)?;
        day_order::check(book, &outcome)?;
        let by_office = office::complete(book, &mut outcome)?;
        results::save(book, &outcome.cells)?;
        let (errors, error_count) = results::errors(book, &outcome.cells);
        Ok(serde_json::json!({
            "path": path,
            "count": outcome.count,
            "libreOfficeCount": by_office,
            "errors": errors,
            "errorCount": error_count,
        }))
    })
}

#[cfg(not(feature = "formulas"))]
pub(crate) fn calculate(Calculate { path }: Calculate) -> Result<Value, Failure> {
    change_file("calculate", &path, |_| Err(MISSING.to_owned()))
}
