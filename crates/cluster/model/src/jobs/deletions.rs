//! Ended jobs whose journal an operator has deleted.
//!
//! Such a job keeps its row, input and result until it expires, because they prove that its work was done, and the ids of its
//! children. Any other decision that reads the journal of an ended job must first ask [`is_deleted`]: an empty journal then does not mean that nothing has happened.

use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use super::tables::{DELETED_JOURNALS, UNFINISHED_MEMBERS};
use super::{chains, children, trees};
use crate::jobs::record::JobState;
use crate::{jobs, queues};

/// When the journal of `job` was deleted.
pub fn deleted_at(state: &impl StateRead, job: JobId) -> Result<Option<Timestamp>, Error> {
    state.get(&DELETED_JOURNALS, &job)
}

/// Whether the journal of `job` was deleted.
pub fn is_deleted(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    Ok(deleted_at(state, job)?.is_some())
}

/// At most `limit` such jobs whose ids follow `after`.
pub fn page(state: &impl StateRead, after: Option<JobId>, limit: usize) -> Result<Vec<JobId>, Error> {
    Ok(state.scan(&DELETED_JOURNALS, &(), after.as_ref(), limit)?.into_iter().map(|(job, _)| job).collect())
}

/// A job that may still read the journal or the files of `job`: a job that has waited for it, its successor, a retry of any of
/// these, or a job below it, which may use its uploads.
pub fn needed_by(state: &impl StateRead, job: JobId) -> Result<Option<JobId>, Error> {
    let mut seen = BTreeSet::from([job]);
    let mut open = vec![job];
    while let Some(earlier) = open.pop() {
        let parent = children::parent(state, earlier)?.filter(|parent| parent.awaits).map(|parent| parent.job);
        let related = [parent, queues::retried_as(state, earlier)?, Some(chains::receiver(state, earlier)?)];
        for other in related.into_iter().flatten().filter(|other| seen.insert(*other)) {
            if may_continue(state, other)? {
                return Ok(Some(other));
            }
            open.push(other);
        }
    }

    // A tree may be too large to search, so any of its unfinished jobs counts for a job that has children.
    let Some((_, member)) = state.scan(&UNFINISHED_MEMBERS, &trees::root(state, job)?, None, 1)?.pop() else {
        return Ok(None);
    };
    Ok((!children::begun_by(state, job)?.is_empty()).then_some(member))
}

/// Whether `job` is unfinished, or is a failure that an operator may still retry.
fn may_continue(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    Ok(match jobs::job(state, job)?.map(|row| row.state) {
        None | Some(JobState::Completed | JobState::Cancelled) => false,
        Some(end) if end.is_ended() => queues::resolution(state, job)?.is_none() && !is_deleted(state, job)?,
        Some(_) => true,
    })
}
