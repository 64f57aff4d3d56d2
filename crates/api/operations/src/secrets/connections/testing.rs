//! The test of a connection is an ordinary job. So it passes the same checks, and takes the same way to the server.

use fleet_core::{Error, ErrorKind};
use serde_json::{Value, json};

use super::views::{Connection, ConnectionTest};
use super::{Which, get};
use crate::calls::Calls;
use crate::input::Text;
use crate::jobs;
use crate::jobs::states::JobState;
use crate::submission::{self, Source, Submission};

const WAIT_MS: u64 = 25_000;

pub(super) async fn test(calls: Calls, which: Which) -> Result<ConnectionTest, Error> {
    let connection = get(calls.clone(), which).await?;
    let failed =
        |why: &str| Error::new(ErrorKind::FailedPrecondition, format!("test `{}`: {why}", connection.full_name()));
    if let Some(obstacle) = connection.obstacle().filter(|_| connection.robots.is_empty()) {
        return Err(failed(&obstacle));
    }

    let document =
        json!({ "dsl": "1.0.3", "namespace": connection.namespace, "name": "connection-test", "version": "1.0.0" });
    let (task, checked) = task(&connection).map_err(failed)?;
    let workflow = json!({ "document": document, "do": [{ "test": task }] });
    let source = Source { workflow, ..Source::default() };
    // Another site may have another connection of this name.
    let site = Text(connection.site.clone());
    let submission = Submission { source, site, wait: true, timeout_ms: Some(WAIT_MS), ..Submission::default() };
    let job = submission::submit(calls.clone(), submission).await?;

    match job.outcome.map(|outcome| *outcome) {
        Some(outcome) if outcome.state == JobState::Completed => {
            let checked = if outcome.output == "unverified" { "address" } else { checked };
            Ok(ConnectionTest { checked, job_id: job.job_id, node: outcome.node })
        }
        Some(outcome) if outcome.ended_at.is_some() => {
            let error = failed(outcome.error["detail"].as_str().unwrap_or("its job has not completed"));
            Err(error.with_next_step(format!("Run `fleetctl job get {}` for details.", job.job_id)))
        }
        outcome => {
            jobs::cancel(calls, jobs::CancelOrder { job: job.job_id, force: false, tree: false }).await?;
            let reason = outcome.and_then(|outcome| outcome.reason);
            Err(failed(
                reason.as_deref().unwrap_or("the server or the provider of its tokens has not responded in time"),
            ))
        }
    }
}

/// A task that logs in and changes nothing, and what it checks.
fn task(connection: &Connection) -> Result<(Value, &'static str), &'static str> {
    let has = |setting: &str| connection.settings.contains_key(setting);
    let (call, mut with) = match connection.r#type.as_str() {
        "sql" => ("sql.query", json!({ "sql": "SELECT 1" })),
        "sftp" => ("sftp.info", json!({ "path": "." })),
        "ftp" => ("ftp.info", json!({ "path": "." })),
        "email" if has("imap") => ("email.poll", json!({})),
        _ if has("test") || has("tokenUrl") => ("connection.test", json!({})),
        "email" | "teams" => return Err("it cannot be tested without sending a message"),
        "s3" => return Err("it needs a bucket to read; create it with the setting `test=/BUCKET?max-keys=1`"),
        _ => return Err("it has no setting `test` with a path that the server answers only after a login"),
    };
    with["connection"] = json!(connection.name);
    let checked = if call == "connection.test" && !has("test") { "token" } else { "login" };
    let output = if call == "connection.test" { r#"if .warnings then "unverified" else null end"# } else { "null" };
    Ok((json!({ "call": call, "with": with, "output": { "as": output } }), checked))
}
