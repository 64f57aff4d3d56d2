//! Deletion of old data: ended jobs with all their rows, and expired tokens with the replies to joining nodes.
//!
//! The number of rows is limited, so that no entry blocks the store. A long journal is deleted piece by piece, from its
//! end, and then the approvals of the job.

use fleet_core::limits::{PURGED_JOBS_PER_ENTRY_MAX, PURGED_ROWS_PER_ENTRY_MAX};
use fleet_core::{Digest, JobId, Timestamp};
use fleet_store::{Error, StateRead};

use super::scope::{Halt, Scope};
use crate::command::{Outcome, Refusal};
use crate::jobs::fsm::{chains, definitions, deletions, namespace_index, runs, trees};
use crate::jobs::index::state_key;
use crate::jobs::record::Job;
use crate::jobs::retention::Expiry;
use crate::jobs::tables::{
    DELETED_JOURNALS, INBOX, JOB_INPUTS, JOB_SPECS, JOBS, JOBS_BY_STATE, JOURNAL, LOSSES, PARENTS,
};
use crate::members::tables::{REDEMPTIONS, TOKENS};
use crate::moves::fsm::mirrors;
use crate::moves::tables::{MOVES, ORIGINS, REPORTS};
use crate::queues::fsm::{batches, terms};
use crate::retries::fsm::{continuation, drafts};
use crate::{approvals, jobs, members, moves};

/// Deletes data that ended before `before`, within the limits of one entry.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, before: Timestamp) -> Result<Outcome, Halt> {
    let Some(expiry) = expiry(scope, before) else { return Ok(Outcome::Unchanged) };
    let mut rows_left = PURGED_ROWS_PER_ENTRY_MAX;
    let expired = expiry.first_jobs(scope.transaction, PURGED_JOBS_PER_ENTRY_MAX + 1)?;
    let (mut forgotten, mut more) = forget_jobs(scope, &expired, &mut rows_left)?;

    let mirrors = forget_mirrors(scope, before, &mut rows_left)?;
    more |= mirrors.1;
    forgotten += mirrors.0;
    more |= runs::forget(scope, before)?;
    drafts::forget(scope, before, &mut rows_left)?;
    batches::forget(scope, before, &mut rows_left)?;
    forget_tokens(scope, before, rows_left)?;
    Ok(Outcome::Forgotten { jobs: forgotten, more })
}

/// Deletes those of the `listed` jobs that ended before `before`, within the limits of one entry.
pub(crate) fn forget_listed(scope: &mut Scope<'_, '_>, before: Timestamp, listed: &[JobId]) -> Result<Outcome, Halt> {
    let Some(expiry) = expiry(scope, before) else { return Ok(Outcome::Unchanged) };
    let mut expired = Vec::new();
    for job in listed {
        if !expired.contains(job) && expiry.covers(scope.transaction, *job)? {
            expired.push(*job);
        }
    }

    let mut rows_left = PURGED_ROWS_PER_ENTRY_MAX;
    let (jobs, more) = forget_jobs(scope, &expired, &mut rows_left)?;
    Ok(Outcome::Forgotten { jobs, more })
}

/// The rule for a deletion; `None` during a probation, in which nothing is deleted.
fn expiry(scope: &Scope<'_, '_>, before: Timestamp) -> Option<Expiry> {
    let is_on_probation = scope.timeline.is_some_and(|timeline| timeline.gap.is_some());
    (!is_on_probation).then(|| Expiry::at(&scope.site, scope.timeline, before))
}

/// Deletes the first of the `expired` jobs. Returns their number, and whether some are left.
fn forget_jobs(scope: &mut Scope<'_, '_>, expired: &[JobId], rows_left: &mut usize) -> Result<(u32, bool), Halt> {
    let mut forgotten = 0;
    for job in expired.iter().take(PURGED_JOBS_PER_ENTRY_MAX) {
        if !forget_job(scope, *job, rows_left)? {
            return Ok((forgotten, true));
        }
        forgotten += 1;
    }
    Ok((forgotten, expired.len() > PURGED_JOBS_PER_ENTRY_MAX))
}

/// Deletes jobs that ended at other sites. Returns their number, and whether there are more.
fn forget_mirrors(scope: &mut Scope<'_, '_>, before: Timestamp, rows_left: &mut usize) -> Result<(u32, bool), Halt> {
    let limit = (*rows_left).min(PURGED_JOBS_PER_ENTRY_MAX);
    let mut ended = moves::ended_before(scope.transaction, before, limit + 1)?;
    let more = ended.len() > limit;
    ended.truncate(limit);
    for id in &ended {
        if let Some((moved, mirror)) = moves::mirror(scope.transaction, *id)? {
            mirrors::remove(scope, *id, &moved, &mirror)?;
            scope.transaction.remove(&MOVES, id)?;
            remove_contents(scope, *id, mirror.number)?;
        }
    }
    *rows_left -= ended.len();
    Ok((u32::try_from(ended.len()).unwrap_or(u32::MAX), more))
}

/// Deletes the job, or only a part of its rows if `rows_left` is too small. Returns whether the job is deleted.
fn forget_job(scope: &mut Scope<'_, '_>, id: JobId, rows_left: &mut usize) -> Result<bool, Halt> {
    let mut job = jobs::job(scope.transaction, id)?.ok_or(Refusal::JobUnknown(id))?;
    let take = (job.journal_length as usize).min(*rows_left);
    shorten_journal(scope, id, &mut job, take)?;
    *rows_left -= take;
    *rows_left -= deletions::forget_mentions(scope, id, *rows_left)?;
    *rows_left -= approvals::fsm::forget(scope, id, *rows_left)?;
    *rows_left -= chains::forget(scope, id, *rows_left)?;
    if job.journal_length > 0 || *rows_left == 0 {
        scope.transaction.put(&JOBS, &id, &job)?;
        return Ok(false);
    }
    let attempts = remove_rows(scope, id, &job)?;
    *rows_left = rows_left.saturating_sub(1 + job.inbox_length as usize + attempts);
    Ok(true)
}

/// Deletes at most `records_max` records from the end of the journal of an ended job. Returns their blobs. The caller saves `job`.
pub(crate) fn shorten_journal(
    scope: &mut Scope<'_, '_>,
    id: JobId,
    job: &mut Job,
    records_max: usize,
) -> Result<Vec<Digest>, Error> {
    let from = job.journal_length.saturating_sub(u32::try_from(records_max).unwrap_or(u32::MAX));
    let mut blobs = Vec::new();
    for position in from..job.journal_length {
        if let Some(record) = scope.transaction.take(&JOURNAL, &(id, position))? {
            job.journal_bytes = job.journal_bytes.saturating_sub(record.event.length());
            scope.site.counters.journaled -= 1;
            scope.release_blob(&record.event)?;
            blobs.extend(record.event.blob());
        }
    }
    job.journal_length = from;
    Ok(blobs)
}

/// Deletes all rows of a job without journal and approvals. Returns the number of its failed attempts.
fn remove_rows(scope: &mut Scope<'_, '_>, id: JobId, job: &Job) -> Result<usize, Error> {
    for position in 0..job.inbox_length {
        if let Some(event) = scope.transaction.take(&INBOX, &(id, position))? {
            scope.release_blob(&event)?;
        }
    }
    for (group, origin) in moves::origins(scope.transaction, id)? {
        scope.transaction.remove(&ORIGINS, &(id, group))?;
        if let Some(pending) = origin.pending {
            scope.transaction.remove(&REPORTS, &(group, pending))?;
        }
    }
    let attempts = terms::forget(scope, id, job)?;
    remove_contents(scope, id, job.number)?;
    if job.lost > 0 {
        scope.transaction.remove(&LOSSES, &id)?;
    }
    scope.transaction.remove(&PARENTS, &id)?;
    scope.transaction.remove(&DELETED_JOURNALS, &id)?;
    trees::forget(scope, id)?;
    scope.transaction.remove(&JOBS_BY_STATE, &state_key(job))?;
    scope.transaction.remove(&JOBS, &id)?;
    scope.site.counters.jobs[usize::from(job.state.number())] -= 1;
    Ok(attempts)
}

/// Deletes the specification and the result of a job.
fn remove_contents(scope: &mut Scope<'_, '_>, id: JobId, number: u64) -> Result<(), Error> {
    if let Some(input) = scope.transaction.take(&JOB_INPUTS, &id)? {
        scope.release_blob(&input)?;
    }
    scope.remove_ending(id)?;
    if let Some(spec) = scope.transaction.take(&JOB_SPECS, &id)? {
        namespace_index::remove(scope, &spec, number)?;
        definitions::release(scope, spec.definition)?;
        if spec.retry_of.is_some() {
            continuation::forget(scope, id)?;
        }
    }
    Ok(())
}

/// Expired tokens, and replies to joining nodes, that are older than `before`.
fn forget_tokens(scope: &mut Scope<'_, '_>, before: Timestamp, limit: usize) -> Result<(), Error> {
    for (token, record) in members::tokens(scope.transaction, None, limit)? {
        if record.expires_at < before {
            scope.transaction.remove(&TOKENS, &token.0)?;
        }
    }
    for (key, redemption) in scope.transaction.scan(&REDEMPTIONS, &(), None, limit)? {
        if redemption.at < before {
            scope.transaction.remove(&REDEMPTIONS, &key)?;
        }
    }
    Ok(())
}
