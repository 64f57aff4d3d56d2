//! Queries about the order of the steps of all jobs.

use fleet_store::{Error, StateRead};

use super::tables::RUN_MARKS;
use crate::jobs::record::run::{RunMark, RunStep};

/// The last position that was used; 0 if there is none.
pub fn last(state: &impl StateRead) -> Result<u64, Error> {
    Ok(state.last(&RUN_MARKS, &())?.map_or(0, |(position, _)| position))
}

/// At most `limit` marks after the position `after`. Their positions have no gaps.
pub fn after(state: &impl StateRead, after: u64, limit: usize) -> Result<Vec<(u64, RunMark)>, Error> {
    let mut marks = state.scan(&RUN_MARKS, &(), Some(&after), limit.saturating_add(1))?;
    marks.retain(|(_, mark)| mark.step != RunStep::Forgotten);
    marks.truncate(limit);
    Ok(marks)
}
