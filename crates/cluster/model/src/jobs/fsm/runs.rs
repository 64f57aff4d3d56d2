//! Records the order in which jobs start and end and their approvals change, for the stream `RITUAL_EVENTS` and the log.
//!
//! Invariant: marks are deleted from the beginning only, so their number follows from the first and the last position.

use fleet_core::Timestamp;
use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_store::{Error, StateRead};

use crate::events::record::Milestone;
use crate::fsm::scope::Scope;
use crate::jobs::record::run::{RunMark, RunStep};
use crate::jobs::runs;
use crate::jobs::tables::RUN_MARKS;
use crate::since;

/// Appends the steps of the command that was just applied.
pub(crate) fn store_marks(scope: &mut Scope<'_, '_>) -> Result<(), Error> {
    let mut marks = std::mem::take(&mut scope.marks);
    marks.extend(scope.milestones.iter().filter_map(|(job, milestone)| match milestone {
        Milestone::Started => Some((*job, RunStep::Started)),
        Milestone::Completed | Milestone::Faulted | Milestone::Cancelled => Some((*job, RunStep::Ended)),
        Milestone::Suspended | Milestone::Resumed => None,
    }));
    if marks.is_empty() || scope.site.gate < since::GRAPHS {
        return Ok(());
    }
    // One command can start a job and open its approval, but it notes the start last.
    marks.sort_by_key(|(_, step)| *step != RunStep::Started);
    for (position, (job, step)) in (runs::last(scope.transaction)? + 1..).zip(marks) {
        scope.transaction.put(&RUN_MARKS, &position, &RunMark { job, at: scope.now, step })?;
    }
    Ok(())
}

/// Deletes the marks from before `before`, within the limit of one entry. Returns whether there may be more.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, before: Timestamp) -> Result<bool, Error> {
    let mut old = scope.transaction.scan(&RUN_MARKS, &(), None, PURGED_ROWS_PER_ENTRY_MAX)?;
    old.truncate(old.iter().take_while(|(_, mark)| mark.at < before).count());
    let Some(((last, mark), earlier)) = old.split_last() else { return Ok(false) };
    earlier.iter().try_for_each(|(position, _)| scope.transaction.remove(&RUN_MARKS, position).map(drop))?;
    scope.transaction.put(&RUN_MARKS, last, &RunMark { step: RunStep::Forgotten, ..*mark })?;
    Ok(old.len() == PURGED_ROWS_PER_ENTRY_MAX)
}
