//! Checks that the numbers of jobs by state and queue match the rows.

use std::collections::BTreeMap;

use fleet_model::jobs::listing::{Filter, list};
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::tables::JOBS;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueCounters};
use fleet_model::{jobs, moves, queues};
use fleet_store::StateRead;

/// The difference between the counters and the rows, if there is one.
pub(crate) fn difference(reader: &impl StateRead) -> Result<Option<String>, fleet_store::Error> {
    let rows = reader.scan(&JOBS, &(), None, usize::MAX)?;
    let counters = jobs::site(reader)?.counters;
    for state in JobState::ALL {
        let found = rows.iter().filter(|(_, job)| job.state == state).count() as u64;
        if counters.jobs_in(state) != found {
            return Ok(Some(format!("{found} jobs are {state}, but {} are counted", counters.jobs_in(state))));
        }
    }
    let mut by_queue = BTreeMap::from([(DEFAULT_QUEUE.to_owned(), QueueCounters::default())]);
    for (id, job) in &rows {
        let queue = queues::terms(reader, *id)?.map_or_else(|| DEFAULT_QUEUE.to_owned(), |terms| terms.queue);
        by_queue.entry(queue).or_default().jobs[usize::from(job.state.number())] += 1;
    }
    for (queue, found) in by_queue {
        let counted = queues::counters(reader, &queue)?;
        if counted != found {
            return Ok(Some(format!("queue {queue} has {found:?}, but {counted:?} is counted")));
        }
    }
    let listed = list(reader, &Filter::default(), None, usize::MAX)?.jobs.len();
    let elsewhere = moves::after(reader, None, usize::MAX)?.iter().filter(|(_, moved)| moved.mirror.is_some()).count();
    let expected = rows.len() + elsewhere;
    Ok((listed != expected).then(|| format!("{listed} of {expected} jobs are listed")))
}
