//! Turns the range of a backfill into its times. The state machine starts their jobs.

use fleet_core::limits::BACKFILL_TIMES_MAX;
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_node::decisions::schedules::past_ticks;
use fleet_protocol::pb::v1;
use fleet_replication::command::ScheduleCommand;
use fleet_store::record::{Backfill, Schedule};

/// The command for a `request` about `schedule`, whose latest backfill is `known`.
pub(super) fn command(
    request: &v1::ControlScheduleRequest,
    schedule: &Schedule,
    known: Option<Backfill>,
    now: Timestamp,
) -> Result<ScheduleCommand, Error> {
    let refused = |message: String| Error::new(ErrorKind::InvalidInput, message);
    let name = request.name.clone();
    let id = JobId::from_slice(&request.job_id).ok_or_else(|| refused("the id is not 16 bytes".to_owned()))?;
    let id = id.0.as_u128();
    if let Some(known) = known.filter(|known| known.id != id && !known.waiting.is_empty()) {
        let message = format!("its earlier backfill has not finished; times left: {}", known.waiting.len());
        let next_step = format!("Wait for it, or run `fleetctl schedule cancel-backfill {name}`.");
        return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step));
    }
    let (from, to) =
        (Timestamp(request.from_ms), if request.to_ms == 0 { now } else { now.min(Timestamp(request.to_ms)) });
    let times = past_ticks(schedule, from, to, BACKFILL_TIMES_MAX + 1)?;
    if times.is_empty() {
        return Err(refused(format!("it has no past time from {from} to {to}")));
    }
    if let Some(beyond) = times.get(BACKFILL_TIMES_MAX) {
        let error = refused(format!("the range has more than {BACKFILL_TIMES_MAX} times"));
        return Err(error.with_next_step(format!("End it at {beyond}, and begin the next backfill there.")));
    }
    Ok(ScheduleCommand::Backfill { name, id, times })
}

/// A backfill for clients.
pub(super) fn message(backfill: &Backfill, dropped: u32) -> v1::Backfill {
    v1::Backfill {
        dropped,
        started: backfill.started,
        waiting: u32::try_from(backfill.waiting.len()).unwrap_or(u32::MAX),
        next_ms: backfill.waiting.first().map_or(0, |time| time.0),
        last_ms: backfill.waiting.last().map_or(0, |time| time.0),
    }
}
