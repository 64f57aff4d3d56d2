//! Notices when the browser refuses to submit a form because a field is invalid. It only shows a bubble, and sends nothing.

use fleet_tool_server::Failure;
use serde_json::Value;

use super::arguments::Readiness;
use super::connection::Problem;
use super::navigation::follow;
use super::page::{Page, Place};

/// Gives `input` that may submit a form, and then does what [`follow`] does.
pub(super) fn follow_input(
    page: &Page,
    place: &Place,
    since: u64,
    readiness: Readiness,
    input: impl FnOnce() -> Result<(), Failure>,
) -> Result<bool, Failure> {
    run_unless_gone(page, place, "watchSubmission")?;
    input()?;
    if follow(page, place, since, readiness)? {
        return Ok(true);
    }

    match run_unless_gone(page, place, "refusedField")? {
        Value::String(field) => {
            Err(Failure::invalid(format!("the browser has not submitted the form; first correct {field}")))
        }
        _ => Ok(false),
    }
}

/// Runs an operation of `submission.js`. A document that is gone has no form to refuse.
fn run_unless_gone(page: &Page, place: &Place, operation: &str) -> Result<Value, Failure> {
    match page.run(&place.scope, operation, Value::Null) {
        Ok(result) => Ok(result),
        Err(Problem::Pending(_)) => Ok(Value::Null),
        Err(Problem::Final(failure)) => Err(failure),
    }
}
