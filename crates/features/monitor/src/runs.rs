//! The steps of all jobs in their order, as the stream `RITUAL_EVENTS` and as [lines](lines) of the log.
//!
//! The state has only a mark for each step. Its facts are read from the rows of its job.

pub(crate) mod lines;

use fleet_contracts::runs as contract;
use fleet_contracts::runs::{Decision, RunEvent, gate};
use fleet_core::{Error, ErrorKind};
use fleet_journal::error::ErrorObject;
use fleet_model::approvals::record::{Approval, ApprovalStep};
use fleet_model::jobs::record::run::{RunMark, RunStep};
use fleet_model::jobs::record::{Ending, Job, JobState};
use fleet_model::jobs::runs;
use fleet_model::retries::tables::FAILED_ATTEMPTS;
use fleet_model::{approvals, jobs};
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, read_failed};
use fleet_store::{Content, StateRead, StateReader};
use serde::de::DeserializeOwned;

/// A page ends when it has this size. With one more output it still fits into a message.
const PAGE_BYTES: usize = 2 << 20;

/// A page of the stream, on the leader.
pub(crate) async fn list(site: &Site, asked: v1::ListRunEventsRequest) -> Result<v1::ListRunEventsResponse, Error> {
    let limit = match asked.limit {
        0 => 50,
        1..=1_000 => asked.limit as usize,
        _ => return Err(Error::new(ErrorKind::InvalidInput, "the limit must be from 1 to 1000")),
    };
    let (state, mut bytes) = (site.current_reader().await?, 0);
    let mut page = v1::ListRunEventsResponse {
        events: Vec::new(),
        next: asked.after,
        last: runs::last(&state).map_err(read_failed)?,
    };
    for (position, mark) in runs::after(&state, asked.after, limit).map_err(read_failed)? {
        if bytes >= PAGE_BYTES {
            break;
        }
        let event = match event(site, &state, mark).await {
            Ok(event) => event,
            Err(_) if page.next > asked.after => break,
            Err(error) => {
                return Err(error.with_next_step(format!("To skip this event, read from position {}.", position + 1)));
            }
        };
        page.next = position;
        let Some(event) = event else { continue };
        let event = serde_json::to_vec(&event)
            .map_err(|source| Error::new(ErrorKind::Internal, "write an event").with_source(source))?;
        bytes += event.len();
        page.events.push(v1::RunEvent { position, event });
    }
    Ok(page)
}

/// The event of `mark`; `None` if its job is being deleted, or has run at another site.
async fn event(site: &Site, state: &StateReader, mark: RunMark) -> Result<Option<RunEvent>, Error> {
    let rows = (jobs::job(state, mark.job).map_err(read_failed)?, jobs::spec(state, mark.job).map_err(read_failed)?);
    let (Some(job), Some(spec)) = rows else { return Ok(None) };
    let step = match (mark.step, job.state) {
        (RunStep::Forgotten, _) => None,
        (RunStep::Started, _) => Some(contract::RunStep::Started),
        (RunStep::Ended, JobState::Cancelled) => Some(contract::RunStep::Canceled),
        (RunStep::Ended, _) => Some(match jobs::ending(state, mark.job).map_err(read_failed)? {
            Some(Ending::Output(output)) => contract::RunStep::Completed { outputs: json(site, output).await? },
            ending => contract::RunStep::Failed { error: Some(message(&error_of(site, ending).await?, &job)) },
        }),
        (RunStep::AttemptFailed(attempt), _) => {
            let Some(failed) = state.get(&FAILED_ATTEMPTS, &(mark.job, attempt)).map_err(read_failed)? else {
                return Ok(None);
            };
            Some(contract::RunStep::AttemptFailed { attempt, error: message(&json(site, failed.error).await?, &job) })
        }
        (RunStep::Approval { id, step, level }, _) => {
            approvals::approval(state, id).map_err(read_failed)?.map(|approval| of_approval(&approval, step, level))
        }
    };
    let (ts, run_id, workflow) = (mark.at.to_string(), mark.job.to_string(), spec.workflow);
    Ok(step.map(|step| RunEvent { step, ts, tenant_id: workflow.namespace, run_id, ritual_id: workflow.name }))
}

fn of_approval(approval: &Approval, step: ApprovalStep, level: u32) -> contract::RunStep {
    let (task, title) = (&approval.request.task, approval.request.title.clone());
    let gate_id = gate(task).to_owned();
    match (step, &approval.decision) {
        (ApprovalStep::Requested, _) => contract::RunStep::Requested { gate_id, requester: None, reason: title },
        (ApprovalStep::Reminded, _) => contract::RunStep::Reminded { gate_id },
        (ApprovalStep::Escalated, _) => contract::RunStep::Escalated {
            gate_id,
            from_level: level,
            to_level: level + 1,
            reason: "timeout".to_owned(),
        },
        (_, Some(decision)) => {
            let overridden_level = decision.is_override.then_some(level);
            Decision { state: decision.verdict.as_str(), by: &decision.by, note: &decision.note, overridden_level }
                .step(task)
        }
        (_, None) => contract::RunStep::Withdrawn { gate_id },
    }
}

async fn json<T: DeserializeOwned>(site: &Site, content: Content) -> Result<T, Error> {
    serde_json::from_slice(&site.read(content).await?)
        .map_err(|source| Error::new(ErrorKind::Internal, "read the result of a job").with_source(source))
}

/// The error of a job that has ended without an output. A job that the fleet has ended may have an empty one.
async fn error_of(site: &Site, ending: Option<Ending>) -> Result<ErrorObject, Error> {
    match ending {
        Some(Ending::Error(error)) => json(site, error).await,
        _ => Ok(ErrorObject::default()),
    }
}

/// Why `job` has failed with `error`, for people.
fn message(error: &ErrorObject, job: &Job) -> String {
    let reason = || job.reason.as_ref().map_or_else(|| job.state.as_str().to_owned(), ToString::to_string);
    error.message().unwrap_or_else(reason)
}
