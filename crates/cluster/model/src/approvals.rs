//! Queries about approvals.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use fleet_core::JobId;
use fleet_store::{Error, StateRead};

use crate::approvals::record::Approval;
use crate::approvals::tables::{APPROVALS, APPROVALS_OF_JOB, OPEN_APPROVALS};
use crate::jobs::children::{ChildState, awaited};
use crate::jobs::listing::{Found, bounds};

/// Most approvals of one job that are read.
const OF_JOB_MAX: usize = 1_000;
/// Most approvals with the same prefix that are read.
const SAME_PREFIX_MAX: usize = 100;

/// The approval with this id.
pub fn approval(state: &impl StateRead, id: JobId) -> Result<Option<Approval>, Error> {
    state.get(&APPROVALS, &id)
}

/// At most `limit` open approvals with their numbers, oldest first, after the number `after` if given.
pub fn open(state: &impl StateRead, after: Option<u64>, limit: usize) -> Result<Vec<(u64, JobId)>, Error> {
    state.scan(&OPEN_APPROVALS, &(), after.as_ref(), limit)
}

/// The approvals of a job, oldest first; at most 1,000.
pub fn of_job(state: &impl StateRead, job: JobId) -> Result<Vec<(JobId, Approval)>, Error> {
    let mut found = Vec::new();
    for ((_, id), ()) in state.scan(&APPROVALS_OF_JOB, &job, None, OF_JOB_MAX)? {
        found.extend(approval(state, id)?.map(|approval| (id, approval)));
    }
    found.sort_by_key(|(id, approval)| (approval.number, *id));
    Ok(found)
}

/// The number of open approvals of a job; at most 1,000.
pub fn open_of_job(state: &impl StateRead, job: JobId) -> Result<u32, Error> {
    let mut count = 0;
    for child in awaited(state, job, ChildState::UnderWay, OF_JOB_MAX)? {
        count += u32::from(approval(state, child)?.is_some());
    }
    Ok(count)
}

/// The approval whose id starts with `prefix`: hexadecimal digits; hyphens are ignored. An open approval has precedence
/// over those that were decided.
pub fn find(state: &impl StateRead, prefix: &str) -> Result<Found, Error> {
    let Some((first, last)) = bounds(prefix) else { return Ok(Found::None) };
    let known = state.range(&APPROVALS, &first, &(last, 0_u8), SAME_PREFIX_MAX)?;
    if known.len() == SAME_PREFIX_MAX {
        return Ok(Found::Several);
    }
    let open: Vec<JobId> = known.iter().filter(|(_, row)| row.decision.is_none()).map(|(id, _)| *id).collect();
    Ok(match (open.as_slice(), known.as_slice()) {
        ([id], _) | ([], [(id, _)]) => Found::One(*id),
        ([], []) => Found::None,
        _ => Found::Several,
    })
}
