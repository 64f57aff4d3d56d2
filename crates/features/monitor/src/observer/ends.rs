//! Counts ended jobs from the marks in the state, which outlast a restart and also arrive in a snapshot.

use std::collections::HashSet;
use std::ops::Range;

use fleet_core::{Clock, Error, JobId, Timestamp, site_clock};
use fleet_model::jobs;
use fleet_model::jobs::children;
use fleet_model::jobs::record::run::RunStep;
use fleet_model::jobs::record::{Job, JobSpec, JobState};
use fleet_model::jobs::tables::RUN_MARKS;
use fleet_site_access::{documents, read_failed};
use fleet_store::{StateRead, StateReader};

use super::{duration_ms, workflow_of};
use crate::history::{Hour, Minutes};

pub(crate) const MARKS_PER_READ: usize = 1_000;

/// The jobs that ended at `positions`, except the `counted` ones. It reads backwards until it reaches the stored history.
pub(super) fn read(state: &StateReader, mut positions: Range<u64>, counted: &HashSet<JobId>) -> Result<Minutes, Error> {
    let mut minutes = Minutes::default();
    while !positions.is_empty() {
        let marks =
            state.range_back(&RUN_MARKS, &positions.start, &positions.end, MARKS_PER_READ).map_err(read_failed)?;
        for (_, mark) in &marks {
            if mark.step == RunStep::Ended && !counted.contains(&mark.job) {
                read_job(state, mark.job, &mut minutes).map_err(read_failed)?;
            }
        }

        let Some((position, oldest)) = marks.get(MARKS_PER_READ - 1) else { break };
        if is_stored(state, oldest.at)? {
            break;
        }
        positions.end = *position;
    }
    Ok(minutes)
}

fn is_stored(state: &StateReader, at: Timestamp) -> Result<bool, Error> {
    let hour = documents::get::<Hour>(state, &Hour::name(Hour::start_of(at.0)))?;
    Ok(hour.is_some_and(|hour| at.0 < hour.value.until_ms))
}

/// Adds the job `id` to the minute of its end, unless it was deleted or ran at another site.
pub(crate) fn read_job(state: &StateReader, id: JobId, minutes: &mut Minutes) -> Result<(), fleet_store::Error> {
    let Some(job) = jobs::job(state, id)?.filter(|job| job.state.is_ended()) else { return Ok(()) };
    let spec = jobs::spec(state, id)?;
    let is_test = spec.as_ref().map_or(Ok(false), |spec| children::belongs_to_test_run(state, id, spec))?;
    tally(minutes, &job, spec.as_ref(), is_test);
    Ok(())
}

/// Adds `job` to the minute of its end.
pub(super) fn tally(minutes: &mut Minutes, job: &Job, spec: Option<&JobSpec>, is_test: bool) {
    let workflow = &spec.map(workflow_of).unwrap_or_default();
    // Even if the end lies ahead of the clock. In the current minute, each restart would count the job again.
    let at = job.ended_at.unwrap_or_else(|| site_clock().now());
    let tally = minutes.at(at);
    if !is_test {
        tally.count_job(job.state, workflow, duration_ms(job));
        tally.count_for_namespace(job.state, workflow);
    }
    if job.state != JobState::Cancelled && !workflow.is_empty() {
        let workflow = if is_test { "test runs" } else { workflow };
        tally.workflows.count(workflow, job.state != JobState::Completed, duration_ms(job).unwrap_or(0), at.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::DAY_MS;

    #[test]
    fn job_ahead_of_the_clock_stays_in_its_own_hour() {
        let end = Timestamp(100_000 * DAY_MS);
        let job = Job { state: JobState::Completed, ended_at: Some(end), ..Job::queued(1, 0, end) };
        let mut minutes = Minutes::default();

        tally(&mut minutes, &job, None, false);
        assert_eq!(minutes.hours(), [end.0]);
    }
}
