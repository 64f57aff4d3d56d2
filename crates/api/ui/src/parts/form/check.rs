//! Checks the value of a form against all of its schema.

use fleet_core::{Error, ErrorKind};
use fleet_workflow::machine::effect::approval::{check_response, response_problems};
use fleet_workflow::machine::on_big_stack;
use serde_json::Value;
use tokio::sync::Semaphore;

/// A schema can take long to check, so few checks run at the same time.
static CHECKS: Semaphore = Semaphore::const_new(4);
/// Strangers have a share of their own. They wait for it, because their requests are already limited.
static PUBLIC_CHECKS: Semaphore = Semaphore::const_new(2);

pub(crate) async fn validate(schema: Value, data: Value) -> Result<(), Error> {
    let busy = |_| Error::new(ErrorKind::ResourceExhausted, "this node is checking too many forms");
    let permit = CHECKS.try_acquire().map_err(busy)?;
    let check = move || {
        let _permit = permit;
        on_big_stack(|| check_response(&schema, &data))
    };
    let Ok(Ok(checked)) = tokio::task::spawn_blocking(check).await else {
        return Err(Error::new(ErrorKind::Internal, "check the form"));
    };
    checked.map_err(|problems| {
        Error::new(ErrorKind::InvalidInput, format!("cannot submit the form: {problems}"))
            .with_next_step("Correct the data and submit it again.")
    })
}

/// The problems in the `data` of a public form, by pointer. `None` if the check has failed.
pub(crate) async fn problems(schema: Value, data: Value) -> Option<Vec<(String, Option<String>)>> {
    let permit = PUBLIC_CHECKS.acquire().await.ok()?;
    let check = move || {
        let _permit = permit;
        on_big_stack(|| response_problems(&schema, &data))
    };
    tokio::task::spawn_blocking(check).await.ok()?.ok()?.ok()
}
