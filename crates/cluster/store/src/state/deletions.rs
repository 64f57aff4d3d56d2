//! Ended jobs whose journal an operator has deleted.
//!
//! Such a job keeps its row, input and result until it expires, because they prove that its work was done. A decision that reads
//! the journal of an ended job must first ask [`is_deleted`]: an empty journal then does not mean that nothing has happened.

use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp};

use super::tables::DELETED_JOURNALS;
use super::{chains, children, jobs, queues};
use crate::{Error, StateRead};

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

/// An unfinished job that may still read the journal or the files of `job`: a job that has waited for it, its successor, or a
/// retry of any of these.
pub fn needed_by(state: &impl StateRead, job: JobId) -> Result<Option<JobId>, Error> {
    let mut seen = BTreeSet::from([job]);
    let mut open = vec![job];
    while let Some(earlier) = open.pop() {
        let parent = children::parent(state, earlier)?.filter(|parent| parent.awaits).map(|parent| parent.job);
        let related = [parent, queues::retried_as(state, earlier)?, Some(chains::receiver(state, earlier)?)];
        for other in related.into_iter().flatten().filter(|other| seen.insert(*other)) {
            if jobs::job(state, other)?.is_some_and(|row| !row.state.is_ended()) {
                return Ok(Some(other));
            }
            open.push(other);
        }
    }
    Ok(None)
}
