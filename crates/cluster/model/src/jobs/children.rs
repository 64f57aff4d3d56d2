//! Child jobs: their parents, and which of them a parent waits for.

use std::collections::BTreeSet;

use fleet_core::JobId;
use fleet_journal::event::Event;
use fleet_store::{Content, Error, StateRead};

use super::tables::{CHILDREN, DELETED_MENTIONS, PARENTS};
use super::{chains, deletions};
use crate::jobs::record::{JobSpec, JobState, JournalMark, JournalRecord, Parent};
use crate::queues::record::ResolutionKind;
use crate::{jobs, queues};

/// Records of a journal that are searched for child jobs at once.
pub(crate) const RECORDS_PER_READ: usize = 500;

/// The state of a child for which a parent waits. The numbers are stored in keys: never change them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ChildState {
    /// It has not ended.
    UnderWay = 0,
    /// It has ended, and the parent has not journaled that yet.
    Ended = 1,
}

/// What a record of a journal says about a child. The numbers are stored in keys: never change them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Mention {
    /// The job has begun it.
    Begun = 0,
    /// The job no longer waits for it.
    Left = 1,
}

impl Mention {
    /// The child about which `record` says this. The state machine calls this, so it parses only records that may be such.
    pub fn child_in(self, record: &JournalRecord) -> Option<JobId> {
        match (self, &record.mark, &record.event) {
            (Self::Left, JournalMark::ChildLeft(child), _) => Some(*child),
            (Self::Begun, JournalMark::Plain, Content::Inline(event))
                if std::str::from_utf8(event.as_slice()).is_ok_and(|text| text.contains("childBegun")) =>
            {
                let Ok(Event::ChildBegun { job, .. }) = serde_json::from_slice(event.as_slice()) else { return None };
                job.parse().ok()
            }
            _ => None,
        }
    }

    /// The children about which deleted records of `job` have said this.
    fn in_deleted_records(self, state: &impl StateRead, job: JobId) -> Result<Vec<JobId>, Error> {
        let rows = state.scan(&DELETED_MENTIONS, &(job, self as u8), None, usize::MAX)?;
        Ok(rows.into_iter().map(|((_, _, child), ())| child).collect())
    }
}

/// The parent of `job`, if it has one.
pub fn parent(state: &impl StateRead, job: JobId) -> Result<Option<Parent>, Error> {
    state.get(&PARENTS, &job)
}

/// Number of ancestors of `job`.
pub fn depth(state: &impl StateRead, job: JobId) -> Result<u32, Error> {
    Ok(parent(state, job)?.map_or(0, |parent| parent.depth))
}

/// Whether `job`, which has `spec`, is a test run of the designer or a job below one.
///
/// # Errors
/// If the state cannot be read.
pub fn belongs_to_test_run(state: &impl StateRead, mut job: JobId, spec: &JobSpec) -> Result<bool, Error> {
    for _ in 0..depth(state, job)? {
        let Some(above) = parent(state, job)? else { break };
        job = above.job;
        if jobs::spec(state, job)?.as_ref().is_some_and(JobSpec::is_test_run) {
            return Ok(true);
        }
    }
    Ok(spec.is_test_run())
}

/// At most `limit` children in `child_state` for which the job `parent` waits.
pub fn awaited(
    state: &impl StateRead,
    parent: JobId,
    child_state: ChildState,
    limit: usize,
) -> Result<Vec<JobId>, Error> {
    let rows = state.scan(&CHILDREN, &(parent, child_state as u8), None, limit)?;
    Ok(rows.into_iter().map(|((_, _, child), ())| child).collect())
}

/// The child jobs that did not complete, among those whose end the journal of `job` has from the position `from` on. Also
/// all such jobs below them. A chain counts with the job whose end the parent has seen, and with its latest job.
pub fn unfinished_below(state: &impl StateRead, job: JobId, from: u32) -> Result<Vec<JobId>, Error> {
    let mut found = Vec::new();
    let mut open = vec![(job, from)];
    while let Some((parent, from)) = open.pop() {
        let records = jobs::journal(state, parent, from, RECORDS_PER_READ)?;
        if records.len() == RECORDS_PER_READ {
            open.push((parent, from + RECORDS_PER_READ as u32));
        }
        let deleted = if from == 0 { Mention::Left.in_deleted_records(state, parent)? } else { Vec::new() };
        for first in records.iter().filter_map(|record| Mention::Left.child_in(record)).chain(deleted) {
            let seen = chains::last_known_as(state, first)?;
            let latest = chains::current(state, first)?;
            for child in std::iter::once(seen).chain((latest != seen).then_some(latest)) {
                if jobs::job(state, child)?.is_some_and(|row| row.state != JobState::Completed) {
                    found.push(child);
                    open.push((child, 0));
                }
            }
        }
    }
    Ok(found)
}

/// All jobs of [`unfinished_below`], and those below the earlier jobs of their chains, which a new start of `job` repeats too.
///
/// A chain has no limit, so the state machine must not call this.
///
/// # Errors
/// If the state cannot be read.
pub fn repeated_by_new_start(state: &impl StateRead, job: JobId) -> Result<Vec<JobId>, Error> {
    let mut found = unfinished_below(state, job, 0)?;
    let mut open = found.clone();
    let mut seen = BTreeSet::new();
    while let Some(later) = open.pop() {
        if let Some(earlier) = chains::of(state, later)?.and_then(|(link, _)| link.previous)
            && seen.insert(earlier)
        {
            let below = unfinished_below(state, earlier, 0)?;
            open.push(earlier);
            open.extend_from_slice(&below);
            found.extend(below);
        }
    }
    Ok(found)
}

/// The child jobs and approvals that `job` has begun, also those whose end it has not seen.
pub fn begun_by(state: &impl StateRead, job: JobId) -> Result<Vec<JobId>, Error> {
    let length = jobs::job(state, job)?.map_or(0, |row| row.journal_length);
    let mut found = Mention::Begun.in_deleted_records(state, job)?;
    for from in (0..length).step_by(RECORDS_PER_READ) {
        let records = jobs::journal(state, job, from, RECORDS_PER_READ)?;
        found.extend(records.iter().filter_map(|record| Mention::Begun.child_in(record)));
    }
    Ok(found)
}

/// The jobs that have done further work of `job`: those that it has begun, its successor, and the latest job of its chain.
///
/// # Errors
/// If the state cannot be read.
pub fn working_for(state: &impl StateRead, job: JobId) -> Result<Vec<JobId>, Error> {
    let mut found = begun_by(state, job)?;
    if let Some((link, chain)) = chains::of(state, job)?
        && let Some(next) = link.next
    {
        found.extend([next, chain.current]);
    }
    Ok(found)
}

/// Whether a saga of `job` may have requested a compensation. A record that is stored as a blob may have such a request,
/// and so may a deleted journal.
///
/// # Errors
/// If the state cannot be read.
pub fn may_have_compensated(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    let may_undo = |event: &Content| {
        let Content::Inline(json) = event else { return true };
        std::str::from_utf8(json.as_slice()).is_ok_and(|text| text.contains(r#""undoes":"#))
    };

    let length = jobs::job(state, job)?.map_or(0, |row| row.journal_length);
    for from in (0..length).step_by(RECORDS_PER_READ) {
        if jobs::journal(state, job, from, RECORDS_PER_READ)?.iter().any(|record| may_undo(&record.event)) {
            return Ok(true);
        }
    }
    deletions::is_deleted(state, job)
}

/// One of the jobs of [`unfinished_below`] that an operator has resolved or retried, and its retry if it has one.
///
/// # Errors
/// If the state cannot be read.
pub fn decided_below(state: &impl StateRead, job: JobId, from: u32) -> Result<Option<(JobId, Option<JobId>)>, Error> {
    decided_among(state, &unfinished_below(state, job, from)?)
}

/// Like [`decided_below`], for these `children`.
///
/// # Errors
/// If the state cannot be read.
pub fn decided_among(state: &impl StateRead, children: &[JobId]) -> Result<Option<(JobId, Option<JobId>)>, Error> {
    for &child in children {
        match queues::resolution(state, child)?.map(|decision| decision.kind) {
            Some(ResolutionKind::Resolved) => return Ok(Some((child, None))),
            // A retry that has a parent was begun by that parent, not by an operator.
            Some(ResolutionKind::Retried(retry)) if parent(state, retry)?.is_none() => {
                return Ok(Some((child, Some(retry))));
            }
            _ => {}
        }
    }
    Ok(None)
}
