//! Schedules after the site's time was set back: they continue from the new time, and skip the ticks that had their turn.

use fleet_core::Timestamp;
use fleet_store::Error;

use super::starting::note;
use super::{load, save};
use crate::command::{ManagedObject, Outcome};
use crate::fsm::scope::{Halt, Scope};
use crate::schedules;
use crate::schedules::record::{OccurrenceResult, Schedule, Timing};
use crate::schedules::tables::STARTED_TICKS;

/// Gives `tick` its turn, unless it had one. `schedule` has the tick after it.
pub(super) fn take_turn(
    scope: &mut Scope<'_, '_>,
    name: &str,
    schedule: &Schedule,
    tick: Timestamp,
) -> Result<bool, Error> {
    // The ticks of `after` follow from the ends of jobs, so none comes twice.
    if scope.timeline.is_none() || matches!(schedule.plan.timing, Timing::After(_)) {
        return Ok(true);
    }

    let name = name.to_owned();
    let mut started = schedules::started_ticks(scope.transaction, &name)?;
    let is_new = !started.contains(tick);
    started.add(tick, schedule.next);
    scope.transaction.put(&STARTED_TICKS, &name, &started)?;
    Ok(is_new)
}

/// Lists a tick that had its turn, and moves to the next one.
pub(super) fn skip(
    scope: &mut Scope<'_, '_>,
    name: &str,
    known: &Schedule,
    mut schedule: Schedule,
    tick: Timestamp,
) -> Result<Outcome, Halt> {
    note(&mut schedule, tick.0, scope.now, OccurrenceResult::FiredEarly);
    save(scope, name, Some(known), schedule)?;
    Ok(Outcome::Done)
}

/// Moves the next tick of a schedule from `from` back to `to`.
pub(super) fn rewind(
    scope: &mut Scope<'_, '_>,
    name: &str,
    id: u128,
    from: Option<Timestamp>,
    to: Timestamp,
) -> Result<Outcome, Halt> {
    let known = load(scope, name)?;
    if (known.id, known.next) != (id, from) {
        return Err(ManagedObject::Schedule.changed(name).into());
    }

    // An earlier release has noted its ticks only among the latest occurrences.
    let mut started = schedules::started_ticks(scope.transaction, name)?;
    let had_turn = |result: &OccurrenceResult| !matches!(result, OccurrenceResult::Missed { .. });
    for occurrence in known.recent.iter().filter(|occurrence| occurrence.tick >= to.0 && had_turn(&occurrence.result)) {
        started.add(Timestamp(occurrence.tick), None);
    }
    scope.transaction.put(&STARTED_TICKS, &name.to_owned(), &started)?;

    save(scope, name, Some(&known), Schedule { next: Some(to), ..known.clone() })?;
    Ok(Outcome::Done)
}
