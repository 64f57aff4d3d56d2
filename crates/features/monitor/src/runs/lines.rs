//! Writes a line to the log of the leader for each failed job and each step of an approval, so that runbooks can search for them.
//!
//! A new leader repeats the lines of the last seconds, because its predecessor may not have written them. A node that is killed may
//! still lose its last ones; the stream `RITUAL_EVENTS` loses nothing.

use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::text::cut;
use fleet_core::{Clock, Error, JobId, NodeId, site_clock};
use fleet_journal::event::Event;
use fleet_model::approvals::record::ApprovalStep;
use fleet_model::jobs::record::run::{RunMark, RunStep};
use fleet_model::jobs::record::{Ending, Job, JobState, JournalMark};
use fleet_model::jobs::runs;
use fleet_model::jobs::tables::RUN_MARKS;
use fleet_model::members::tables::NODES;
use fleet_model::retries::tables::FAILED_ATTEMPTS;
use fleet_model::{approvals, jobs};
use fleet_site_access::{Site, read_failed};
use fleet_store::{Content, StateRead, StateReader};

use crate::observer::duration_ms;

/// The target of the lines with durations. The setting `log.performance` switches it on.
pub const PERFORMANCE_TARGET: &str = "fleet_performance";
/// How far a new leader goes back. Its predecessor may have ended before it wrote these lines.
const OVERLAP: Duration = Duration::from_secs(10);
/// The least time between two looks at a busy log.
const LOOK_EVERY: Duration = Duration::from_millis(50);
const MARKS_PER_READ: usize = 1_000;
/// Most bytes of the message of an error in a line.
const MESSAGE_BYTES_MAX: usize = 1_000;

/// Writes the lines while this node leads, until the group ends.
pub(crate) async fn write(site: &Site) {
    let mut status = site.group().status();
    // A node that starts again does not repeat its own lines.
    let copy = site.reader().ok().filter(|_| site.group().has_copy());
    let mut written = copy.and_then(|state| runs::last(&state).ok()).unwrap_or(0);
    let mut term = None;
    loop {
        let serving = status.borrow_and_update().serving_term;
        if serving.is_some() {
            match write_new(site, &mut written, term != serving).await {
                Ok(()) => term = serving,
                Err(error) => tracing::debug!(error = %chain(&error), "the lines about jobs are delayed"),
            }
        }
        tokio::time::sleep(LOOK_EVERY).await;
        let is_open = if serving.is_some() {
            status.changed().await.is_ok()
        } else {
            status.wait_for(|now| now.serving_term.is_some()).await.is_ok()
        };
        if !is_open {
            return;
        }
    }
}

/// Writes the lines after the position `written`. A node that `is_new` as the leader skips those of its predecessor.
async fn write_new(site: &Site, written: &mut u64, is_new: bool) -> Result<(), Error> {
    if is_new {
        let recent = site
            .reader()?
            .range_back(&RUN_MARKS, &written.saturating_add(1), &u64::MAX, MARKS_PER_READ)
            .map_err(read_failed)?;
        let is_old = |mark: &RunMark| site_clock().now().saturating_since(mark.at) > OVERLAP;
        let old = recent.iter().find(|(_, mark)| is_old(mark)).map(|(position, _)| *position);
        *written = old.or_else(|| Some(recent.last()?.0 - 1)).unwrap_or(*written);
    }
    loop {
        let state = site.reader()?;
        let marks = runs::after(&state, *written, MARKS_PER_READ).map_err(read_failed)?;
        for (position, mark) in &marks {
            write_one(site, &state, *mark).await?;
            *written = *position;
        }
        if marks.len() < MARKS_PER_READ {
            return Ok(());
        }
        tokio::task::yield_now().await;
    }
}

async fn write_one(site: &Site, state: &StateReader, RunMark { job, step, .. }: RunMark) -> Result<(), Error> {
    let workflow = || {
        Ok::<_, Error>(
            jobs::spec(state, job).map_err(read_failed)?.map(|spec| spec.workflow.to_string()).unwrap_or_default(),
        )
    };
    match step {
        RunStep::Forgotten | RunStep::Started => {}
        RunStep::Ended => {
            let Some(row) = jobs::job(state, job).map_err(read_failed)? else { return Ok(()) };
            if tracing::enabled!(target: PERFORMANCE_TARGET, tracing::Level::INFO)
                && let Some(ms) = whole_duration_ms(state, job, &row).map_err(read_failed)?
            {
                tracing::info!(target: PERFORMANCE_TARGET, job_id = %job, "Performance: {} took {ms}.00ms", workflow()?);
            }
            if matches!(row.state, JobState::Completed | JobState::Cancelled) {
                return Ok(());
            }
            let Failure { task, error_type, error } =
                Failure::of(site, jobs::ending(state, job).map_err(read_failed)?, &row).await;
            let last_task = if task.is_none() { last_task(state, job, &row).map_err(read_failed)? } else { None };
            let (workflow, robot, state) = (workflow()?, robot(state, row.node)?, row.state.as_str());
            tracing::error!(%job, workflow, task, last_task, robot, state, error_type, error, "job failed");
        }
        RunStep::AttemptFailed(attempt) => {
            let failed = state.get(&FAILED_ATTEMPTS, &(job, attempt)).map_err(read_failed)?;
            let Some((row, failed)) = jobs::job(state, job).map_err(read_failed)?.zip(failed) else { return Ok(()) };
            let Failure { task, error_type, error } = Failure::of(site, Some(Ending::Error(failed.error)), &row).await;
            let (workflow, robot) = (workflow()?, robot(state, failed.node)?);
            tracing::warn!(%job, workflow, task, robot, attempt, error_type, error, "attempt failed");
        }
        RunStep::Approval { id, step, level } => {
            let Some(approval) = approvals::approval(state, id).map_err(read_failed)? else { return Ok(()) };
            let is_open = matches!(step, ApprovalStep::Requested | ApprovalStep::Reminded | ApprovalStep::Escalated);
            let by = approval.decision.as_ref().filter(|_| !is_open).map(|decision| decision.by.as_str());
            let (workflow, request) = (workflow()?, &approval.request);
            let (task, title) = (request.task.as_str(), request.title.as_str());
            tracing::info!(%job, approval = %id, workflow, task, title, approval_level = level + 1, by, "approval {}", step.word());
        }
    }
    Ok(())
}

/// The fields about an error.
struct Failure {
    task: Option<String>,
    error_type: String,
    error: String,
}

impl Failure {
    async fn of(site: &Site, ending: Option<Ending>, row: &Job) -> Self {
        // The line must not wait for a large error that no node has at the moment.
        let error = super::error_of(site, ending).await;
        let error =
            error.unwrap_or_else(|unread| super::ErrorObject { detail: Some(chain(&unread)), ..Default::default() });
        let kind = error.type_uri.rsplit('/').next().filter(|kind| !kind.is_empty()).unwrap_or(row.state.as_str());
        Self {
            error_type: if kind == JobState::TimedOut.as_str() { "timeout" } else { kind }.to_owned(),
            error: cut(&super::message(&error, row), MESSAGE_BYTES_MAX).to_owned(),
            task: error.instance.filter(|task| !task.is_empty()),
        }
    }
}

fn robot(state: &StateReader, node: Option<NodeId>) -> Result<Option<String>, Error> {
    let record = node.map(|node| state.get(&NODES, &node)).transpose().map_err(read_failed)?;
    Ok(record.flatten().map(|record| record.profile.name))
}

/// The task of the latest effect among the last records of a job.
fn last_task(state: &StateReader, job: JobId, row: &Job) -> Result<Option<String>, fleet_store::Error> {
    let records = jobs::journal(state, job, row.journal_length.saturating_sub(4), 4)?;
    Ok(records.into_iter().rev().find_map(|record| match record.mark {
        JournalMark::EffectStarted(path) | JournalMark::EffectEnded(path) => Some(crate::performance::task_of(&path)),
        _ => None,
    }))
}

/// The time from the first record of a job to its end. The log receives that record only with the first result.
fn whole_duration_ms(state: &StateReader, job: JobId, row: &Job) -> Result<Option<u64>, fleet_store::Error> {
    let first = jobs::journal(state, job, 0, 1)?.pop().and_then(|record| match record.event {
        Content::Inline(event) => serde_json::from_slice::<Event>(event.as_slice()).ok(),
        Content::Blob { .. } => None,
    });
    // A job that continues another one begins with copies of its records.
    let began_ms = first.map(|event| event.at_ms()).filter(|at_ms| *at_ms >= row.created_at.0);
    Ok(duration_ms(row).max(row.ended_at.zip(began_ms).map(|(end, began_ms)| end.0.saturating_sub(began_ms))))
}
