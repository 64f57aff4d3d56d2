//! Queries about one job: specification, state, journal and result.

pub mod chains;
pub mod children;
pub mod command;
pub mod deletions;
pub(crate) mod fsm;
pub mod index;
pub mod listing;
pub mod queue;
pub mod record;
pub mod retention;
pub mod runs;
pub mod tables;
pub mod trees;

use fleet_core::{Digest, JobId};
use fleet_store::{Content, Error, StateRead};

use crate::jobs::record::{Cleanup, Ending, Job, JobSpec, JournalRecord, Losses};
use crate::jobs::tables::{
    CLEANUPS, DEFINITION_USES, DEFINITIONS, INBOX, JOB_ENDINGS, JOB_INPUTS, JOB_SPECS, JOBS, JOURNAL, LOSSES,
};
use crate::retries::record::JournalDraft;
use crate::retries::tables::DRAFTS;
use crate::site::record::Site;
use crate::site::tables::SITE;

/// The row about the site, with its counters. Empty before the first command.
pub fn site(state: &impl StateRead) -> Result<Site, Error> {
    Ok(state.get(&SITE, &())?.unwrap_or_default())
}

/// The state of a job.
pub fn job(state: &impl StateRead, job: JobId) -> Result<Option<Job>, Error> {
    state.get(&JOBS, &job)
}

/// The specification of a job.
pub fn spec(state: &impl StateRead, job: JobId) -> Result<Option<JobSpec>, Error> {
    state.get(&JOB_SPECS, &job)
}

/// The cleanup of a job that has not ended, if one was requested.
pub fn cleanup(state: &impl StateRead, job: JobId) -> Result<Option<Cleanup>, Error> {
    state.get(&CLEANUPS, &job)
}

/// The reason of the job with `row`, for people. It is empty if there is none.
pub fn reason(state: &impl StateRead, job: JobId, row: &Job) -> Result<String, Error> {
    let requested = if row.state.is_ended() { None } else { cleanup(state, job)? };
    Ok(match requested {
        Some(requested) => requested.reason(row.state, row.reason.as_ref()),
        None => row.reason.as_ref().map(ToString::to_string).unwrap_or_default(),
    })
}

/// The input of a job.
pub fn input(state: &impl StateRead, job: JobId) -> Result<Option<Content>, Error> {
    state.get(&JOB_INPUTS, &job)
}

/// The output or error of an ended job.
pub fn ending(state: &impl StateRead, job: JobId) -> Result<Option<Ending>, Error> {
    state.get(&JOB_ENDINGS, &job)
}

/// At most `limit` records of a job's journal from position `from`, in order.
pub fn journal(state: &impl StateRead, job: JobId, from: u32, limit: usize) -> Result<Vec<JournalRecord>, Error> {
    let after = from.checked_sub(1).map(|position| (job, position));
    let rows = state.scan(&JOURNAL, &job, after.as_ref(), limit)?;
    Ok(rows.into_iter().map(|(_, record)| record).collect())
}

/// At most `limit` events delivered to a job, from position `from`, in order.
pub fn inbox(state: &impl StateRead, job: JobId, from: u32, limit: usize) -> Result<Vec<Content>, Error> {
    let after = from.checked_sub(1).map(|position| (job, position));
    let rows = state.scan(&INBOX, &job, after.as_ref(), limit)?;
    Ok(rows.into_iter().map(|(_, event)| event).collect())
}

/// The definition with this digest.
pub fn definition(state: &impl StateRead, digest: Digest) -> Result<Option<Content>, Error> {
    state.get(&DEFINITIONS, &digest)
}

/// Number of stored jobs with this definition.
pub fn definition_uses(state: &impl StateRead, digest: Digest) -> Result<u64, Error> {
    Ok(state.get(&DEFINITION_USES, &digest)?.unwrap_or_default().jobs)
}

/// Whether the job with this `row` failed, and its next attempt has not started yet.
pub fn is_retried(state: &impl StateRead, job: JobId, row: &Job) -> Result<bool, Error> {
    let Some(last) = row.journal_length.checked_sub(1) else { return Ok(false) };
    let event = journal(state, job, last, 1)?.pop().map(|record| record.event);
    Ok(matches!(event, Some(Content::Inline(event)) if fleet_journal::event::is_retried(event.as_slice())))
}

/// If the next attempt of `job` has not begun: the position of the first record that it repeats.
pub fn next_attempt_from(state: &impl StateRead, job: JobId, row: &Job) -> Result<Option<u32>, Error> {
    let Some(last) = row.journal_length.checked_sub(1) else { return Ok(None) };
    let Some(Content::Inline(event)) = journal(state, job, last, 1)?.pop().map(|record| record.event) else {
        return Ok(None);
    };
    Ok(match serde_json::from_slice(event.as_slice()) {
        Ok(fleet_journal::event::Event::Retried { failed, .. }) => Some(failed.unwrap_or(0)),
        _ => None,
    })
}

/// The draft of the journal of `job`, which does not exist yet.
pub fn draft(state: &impl StateRead, job: JobId) -> Result<Option<JournalDraft>, Error> {
    state.get(&DRAFTS, &job)
}

/// The robots that `job` has lost in a row.
pub fn losses(state: &impl StateRead, job: JobId) -> Result<Option<Losses>, Error> {
    state.get(&LOSSES, &job)
}
