//! Records the times for which a schedule has had jobs, so that a backfill can leave them out.

use fleet_core::Timestamp;
use fleet_store::numbered::Numbered;
use fleet_store::record::job_times::JobTimes;
use fleet_store::record::{OccurrenceResult, Schedule, Timing};
use fleet_store::state::schedules;
use fleet_store::state::tables::JOB_TIMES;
use fleet_store::{Error, since};

use crate::fsm::scope::Scope;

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

/// Changes the times of a schedule, once all nodes record them.
pub(super) fn change(scope: &mut Scope<'_, '_>, name: &str, edit: impl FnOnce(&mut JobTimes)) -> Result<(), Error> {
    if scope.site.gate < since::WAITING_STARTS {
        return Ok(());
    }
    let mut times = schedules::job_times(scope.transaction, name)?;
    edit(&mut times);
    scope.transaction.put(&JOB_TIMES, &name.to_owned(), &Numbered(times))
}
