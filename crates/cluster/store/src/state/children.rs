//! Child jobs: their parents, and which of them a parent waits for.

use fleet_core::JobId;

use super::tables::{CHILDREN, PARENTS};
use crate::record::Parent;
use crate::{Error, StateRead};

/// The state of a child for which a parent waits. The numbers are stored in keys: never change them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ChildState {
    /// It has not ended.
    UnderWay = 0,
    /// It has ended, and the parent has not journaled that yet.
    Ended = 1,
}

/// The parent of `job`, if it has one.
pub fn parent(state: &impl StateRead, job: JobId) -> Result<Option<Parent>, Error> {
    state.get(&PARENTS, &job)
}

/// Number of ancestors of `job`.
pub fn depth(state: &impl StateRead, job: JobId) -> Result<u32, Error> {
    Ok(parent(state, job)?.map_or(0, |parent| parent.depth))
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
