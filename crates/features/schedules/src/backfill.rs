//! Turns the range of a backfill into its times. The state machine starts their jobs.

use fleet_core::limits::BACKFILL_TIMES_MAX;
use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::job_times::JobTimes;
use fleet_model::schedules::record::{Backfill, Schedule};
use fleet_model::{jobs, schedules, since};
use fleet_node::decisions::schedules::past_ticks;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;

/// The command for a `request` about `schedule`.
pub(super) fn command(
    reader: &StateReader,
    request: &v1::ControlScheduleRequest,
    schedule: &Schedule,
    now: Timestamp,
) -> Result<ScheduleCommand, Error> {
    let refused = |message: String| Error::new(ErrorKind::InvalidInput, message);
    let name = request.name.clone();
    let id = JobId::from_slice(&request.job_id).ok_or_else(|| refused("the id is not 16 bytes".to_owned()))?;
    let id = id.0.as_u128();
    let known = schedules::backfill(reader, &name).map_err(read_failed)?;
    if known.as_ref().is_some_and(|known| known.id == id) {
        // The request is a repeat, and its times may have their jobs by now.
        return Ok(ScheduleCommand::Backfill { name, id, times: Vec::new() });
    }
    if let Some(known) = known.filter(|known| !known.waiting.is_empty()) {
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
    if request.again {
        return Ok(ScheduleCommand::Backfill { name, id, times });
    }

    let had_jobs = match jobs::site(reader).map_err(read_failed)?.gate >= since::WAITING_STARTS {
        true => schedules::job_times(reader, &name).map_err(read_failed)?,
        false => JobTimes::unknown_before(now),
    };
    Ok(ScheduleCommand::Backfill { name, id, times: without_jobs(times, &had_jobs)? })
}

/// Those of the `times` that had no job.
fn without_jobs(mut times: Vec<Timestamp>, had_jobs: &JobTimes) -> Result<Vec<Timestamp>, Error> {
    let refused = |message: String| Error::new(ErrorKind::FailedPrecondition, message);
    if times.iter().any(|time| had_jobs.had_job(*time).is_none()) {
        let known_from = Timestamp(had_jobs.known_from_ms);
        let error = refused(format!(
            "the site has no record of which times before {known_from} had jobs, such as after a change of the times"
        ));
        return Err(error.with_next_step("Begin the range there, or add `--again` to run every time of the range."));
    }

    times.retain(|time| had_jobs.had_job(*time) == Some(false));
    if times.is_empty() {
        let error = refused("every time of the range has had a job".to_owned());
        return Err(error
            .with_next_step("Retry failed jobs with `fleetctl job retry`, or add `--again` to run all times again."));
    }
    Ok(times)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_times_that_certainly_had_no_job_run() {
        let mut had_jobs = JobTimes::unknown_before(Timestamp(10));
        had_jobs.add(Timestamp(20), Some(Timestamp(30)));
        let run = |times: &[u64]| without_jobs(times.iter().copied().map(Timestamp).collect(), &had_jobs);

        assert_eq!(run(&[10, 20, 30]).unwrap(), [Timestamp(10), Timestamp(30)]);
        assert!(run(&[20]).unwrap_err().message.contains("has had a job"));
        assert!(run(&[0, 10]).unwrap_err().message.contains("no record"));
    }
}
