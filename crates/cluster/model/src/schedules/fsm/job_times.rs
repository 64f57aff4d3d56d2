//! Records the times for which a schedule has had jobs, so that a backfill can leave them out.

use fleet_core::Timestamp;
use fleet_core::limits::SCHEDULES_MAX;
use fleet_store::numbered::Numbered;
use fleet_store::{Error, StateRead};

use crate::fsm::scope::Scope;
use crate::schedules::record::job_times::JobTimes;
use crate::schedules::record::{OccurrenceResult, Schedule, Timing};
use crate::schedules::tables::JOB_TIMES;
use crate::{schedules, since};

/// Most names with times, including those of deleted schedules. The one that was deleted first makes room.
const REMEMBERED_NAMES_MAX: u64 = 2 * SCHEDULES_MAX;

/// Notes the `result` of `tick`. `schedule` has the tick after it.
pub(super) fn note_tick(
    scope: &mut Scope<'_, '_>,
    name: &str,
    schedule: &Schedule,
    tick: Timestamp,
    result: &OccurrenceResult,
) -> Result<(), Error> {
    // Only these have backfills.
    if !matches!(schedule.plan.timing, Timing::Every(_) | Timing::Cron { .. }) {
        return Ok(());
    }
    match result {
        OccurrenceResult::Started(_) => change(scope, name, |times| times.add(tick, schedule.next)),
        OccurrenceResult::Pending => {
            change(scope, name, |times| times.after_pending_ms = schedule.next.map(|next| next.0))
        }
        _ => Ok(()),
    }
}

/// Notes that `tick`, which has waited for an earlier job, has its own.
pub(super) fn note_pending(scope: &mut Scope<'_, '_>, name: &str, tick: Timestamp) -> Result<(), Error> {
    change(scope, name, |times| {
        let next = times.after_pending_ms.take().map(Timestamp);
        times.add(tick, next);
    })
}

/// Makes the past of a deleted schedule unknown. A later one with its name may do the same work, or other work.
pub(super) fn note_deletion(scope: &mut Scope<'_, '_>, name: &str) -> Result<(), Error> {
    let Some(Numbered(times)) = scope.transaction.take(&JOB_TIMES, &name.to_owned())? else { return Ok(()) };
    if times == JobTimes::default() {
        return Ok(());
    }
    let after_deletion = JobTimes::unknown_before(Timestamp(scope.now.0.saturating_add(1)));
    scope.transaction.put(&JOB_TIMES, &name.to_owned(), &Numbered(after_deletion))?;

    let mut rows = scope.transaction.scan(&JOB_TIMES, &(), None, usize::MAX)?;
    if rows.len() as u64 <= REMEMBERED_NAMES_MAX {
        return Ok(());
    }
    rows.sort_by_key(|(_, times)| times.0.known_from_ms);
    for (oldest, _) in rows {
        if schedules::schedule(scope.transaction, &oldest)?.is_none() {
            return scope.transaction.remove(&JOB_TIMES, &oldest).map(drop);
        }
    }
    Ok(())
}

/// Changes the times of a schedule, once all nodes record them.
pub(super) fn change(scope: &mut Scope<'_, '_>, name: &str, edit: impl FnOnce(&mut JobTimes)) -> Result<(), Error> {
    if scope.site.gate < since::WAITING_STARTS {
        return Ok(());
    }
    let mut times = schedules::job_times(scope.transaction, name)?;
    edit(&mut times);
    scope.transaction.put(&JOB_TIMES, &name.to_owned(), &Numbered(times))
}
