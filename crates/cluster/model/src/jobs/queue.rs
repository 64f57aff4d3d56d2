//! Queries of the scheduler: the queue, held jobs and due timers.

use std::collections::BTreeMap;

use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateKey, StateRead, StateTable};

use super::index::rank_of_priority;
use super::tables::{CLEANUP_TIMES, JOBS_BY_STATE, LEFT_ALONE, TIMERS, TREE_CANCELLATIONS};
use crate::approvals::tables::APPROVAL_TIMES;
use crate::events::tables::WAKING;
use crate::jobs::record::{Job, JobState};
use crate::queues::tables::TIME_LIMITS;
use crate::schedules::tables::{BACKLOG_TIMES, DISCARDED_STARTS};
use crate::triggers::tables::LEFT_FILES;

/// A job's place in the queue: by priority, then by order of submission.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueuePlace {
    rank: u8,
    number: u64,
}

impl QueuePlace {
    /// The place of a queued job with this priority and number.
    pub fn new(priority: u8, number: u64) -> Self {
        Self { rank: rank_of_priority(priority), number }
    }
}

/// At most `limit` queued jobs in queue order, after the place `after` if given.
pub fn heads(
    state: &impl StateRead,
    after: Option<QueuePlace>,
    limit: usize,
) -> Result<Vec<(QueuePlace, JobId)>, Error> {
    let queued = JobState::Queued.number();
    let after = after.map(|place| (queued, place.rank, place.number));
    let rows = state.scan(&JOBS_BY_STATE, &queued, after.as_ref(), limit)?;
    Ok(rows.into_iter().map(|((_, rank, number), job)| (QueuePlace { rank, number }, job)).collect())
}

/// At most `limit` jobs in the state `wanted`, in order of submission (queued jobs: in queue order), after the place
/// `after` if given.
pub fn jobs_in(
    state: &impl StateRead,
    wanted: JobState,
    after: Option<&Place>,
    limit: usize,
) -> Result<Vec<(Place, JobId)>, Error> {
    let after = after.map(|place| place.0);
    let rows = state.scan(&JOBS_BY_STATE, &wanted.number(), after.as_ref(), limit)?;
    Ok(rows.into_iter().map(|(key, job)| (Place(key), job)).collect())
}

/// All jobs that robots hold. The slots of the site limit their number.
pub fn held(state: &impl StateRead) -> Result<BTreeMap<JobId, Job>, Error> {
    let mut held = BTreeMap::new();
    for wanted in JobState::ALL.into_iter().filter(|wanted| wanted.has_holder()) {
        for (_, id) in jobs_in(state, wanted, None, usize::MAX)? {
            held.extend(crate::jobs::job(state, id)?.map(|job| (id, job)));
        }
    }
    Ok(held)
}

/// A job's place among the jobs of its state, from which a scan can continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place((u8, u8, u64));

/// At most `limit` rows that are due at `now`, earliest first, of a table that is ordered by time.
pub fn due<K: StateKey>(
    state: &impl StateRead,
    table: &StateTable<(Timestamp, K), ()>,
    now: Timestamp,
    limit: usize,
) -> Result<Vec<(Timestamp, K)>, Error> {
    let rows = state.range(table, &Timestamp(0), &Timestamp(now.0.saturating_add(1)), limit)?;
    Ok(rows.into_iter().map(|(key, ())| key).collect())
}

/// The time of the first row of a table that is ordered by time.
pub(crate) fn first_due<K: StateKey>(
    state: &impl StateRead,
    table: &StateTable<(Timestamp, K), ()>,
) -> Result<Option<Timestamp>, Error> {
    Ok(state.scan(table, &(), None, 1)?.first().map(|((due, _), ())| *due))
}

/// The time of the next timer, time limit or step of an approval. Zero if commands that fire timers have other work: an
/// event has more listeners to queue, children must end with their parent or tree, or files must be forgotten.
pub fn next_timer(state: &impl StateRead) -> Result<Option<Timestamp>, Error> {
    if !state.scan(&WAKING, &(), None, 1)?.is_empty()
        || !state.scan(&LEFT_ALONE, &(), None, 1)?.is_empty()
        || !state.scan(&TREE_CANCELLATIONS, &(), None, 1)?.is_empty()
        || !state.scan(&LEFT_FILES, &(), None, 1)?.is_empty()
        || !state.scan(&DISCARDED_STARTS, &(), None, 1)?.is_empty()
    {
        return Ok(Some(Timestamp(0)));
    }
    let next = [
        first_due(state, &TIMERS)?,
        first_due(state, &TIME_LIMITS)?,
        first_due(state, &APPROVAL_TIMES)?,
        first_due(state, &CLEANUP_TIMES)?,
        first_due(state, &BACKLOG_TIMES)?,
    ];
    Ok(next.into_iter().flatten().min())
}
