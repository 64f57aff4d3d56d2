//! Merges several runs of the indexes by the number of the job, greatest first.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::JobId;
use fleet_core::limits::PRIORITY_MAX;
use fleet_store::{Error, StateRead, StateTable};

use super::{Filter, ROWS_PER_PAGE_MAX, listed};
use crate::jobs::index::rank_of_priority;
use crate::jobs::record::JobState;
use crate::jobs::tables::{JOB_SPECS, JOBS_BY_NAMESPACE, JOBS_BY_STATE, LAST_UNINDEXED_JOB};
use crate::moves::tables::MIRRORS_BY_STATE;
use crate::queues::tables::{NAMESPACE_REFERENCES, REFERENCES};
use crate::{jobs, queues, schedules, since};

/// Index rows fetched at once from one run.
const ROWS_PER_FETCH: usize = 64;

/// The jobs that can match a filter, newest first.
pub(super) struct Merge {
    /// Fetched jobs of all runs, by number, with the index of their run.
    fetched: BTreeMap<u64, (JobId, usize)>,
    runs: Vec<Run>,
}

/// A part of an index in which only the number varies.
struct Run {
    rows: Rows,
    below: u64,
    /// Number of its rows in `fetched`.
    waiting: usize,
}

/// The rows of a run.
enum Rows {
    /// Jobs here with this state and rank.
    Here(u8, u8),
    /// Jobs at other sites with this state.
    Elsewhere(u8),
    /// Jobs of a queue with this state.
    Queue(String, JobState),
    /// Jobs of a namespace, in any state.
    Namespace(String),
    /// A few jobs that were all fetched at the start.
    Fetched,
}

impl Merge {
    /// Starts with the newest job whose number is below `below`.
    pub(super) fn start(state: &impl StateRead, filter: &Filter, below: Option<u64>) -> Result<Self, Error> {
        let below = below.unwrap_or(u64::MAX);
        if let Some(few) = few(state, filter)? {
            let older = few.into_iter().filter(|(number, _)| *number < below);
            let fetched: BTreeMap<_, _> = older.map(|(number, job)| (number, (job, 0))).collect();
            let run = Run { rows: Rows::Fetched, below: 0, waiting: fetched.len() };
            return Ok(Self { fetched, runs: vec![run] });
        }

        let mut runs = Vec::new();
        let mut unindexed_below = below;
        if let Some(last_unindexed) = namespace_index(state, filter)? {
            let namespaces: BTreeSet<&String> = filter.within_namespaces.iter().collect();
            runs.extend(namespaces.into_iter().map(|name| Run {
                rows: Rows::Namespace(name.clone()),
                below,
                waiting: 0,
            }));
            unindexed_below = below.min(last_unindexed + 1);
        }
        let rows = filter.reach().flat_map(|wanted| rows_of(filter, wanted));
        runs.extend(rows.map(|rows| Run { rows, below: unindexed_below, waiting: 0 }));

        let mut merge = Self { fetched: BTreeMap::new(), runs };
        for run in 0..merge.runs.len() {
            merge.fetch(state, run)?;
        }
        Ok(merge)
    }

    /// Removes and returns the newest remaining job.
    pub(super) fn pop(&mut self, state: &impl StateRead) -> Result<Option<(u64, JobId)>, Error> {
        let Some((number, (job, run))) = self.fetched.pop_last() else {
            return Ok(None);
        };
        self.runs[run].waiting -= 1;
        if self.runs[run].waiting == 0 {
            self.fetch(state, run)?;
        }
        Ok(Some((number, job)))
    }

    fn fetch(&mut self, state: &impl StateRead, index: usize) -> Result<(), Error> {
        let run = &mut self.runs[index];
        let rows = match &run.rows {
            Rows::Here(number, rank) => by_state(state, &JOBS_BY_STATE, (*number, *rank), run.below)?,
            Rows::Elsewhere(number) => by_state(state, &MIRRORS_BY_STATE, (*number, 0), run.below)?,
            Rows::Queue(queue, wanted) => queues::jobs_in(state, queue, *wanted, Some(run.below), ROWS_PER_FETCH)?,
            Rows::Namespace(name) => {
                let rows = state.range_back(&JOBS_BY_NAMESPACE, name, &(name.clone(), run.below), ROWS_PER_FETCH)?;
                rows.into_iter().map(|((_, number), job)| (number, job)).collect()
            }
            Rows::Fetched => Vec::new(),
        };
        run.waiting = rows.len();
        run.below = rows.last().map_or(run.below, |(number, _)| *number);
        self.fetched.extend(rows.into_iter().map(|(number, job)| (number, (job, index))));
        Ok(())
    }
}

/// The number of the last job that the index by namespace lacks, if `filter` should use that index. Otherwise the jobs of other
/// teams could fill a page. The other indexes are better if a page can read all their candidates.
fn namespace_index(state: &impl StateRead, filter: &Filter) -> Result<Option<u64>, Error> {
    if filter.within_namespaces.is_empty() {
        return Ok(None);
    }
    let site = jobs::site(state)?;
    let mut candidates = 0;
    match filter.indexed_queues() {
        Some(queues) => {
            for queue in queues {
                let counters = queues::counters(state, queue)?;
                candidates += filter.reach().map(|wanted| counters.jobs[usize::from(wanted.number())]).sum::<u64>();
            }
        }
        // The counters omit the jobs at other sites.
        None if filter.has_any_state() => candidates = u64::MAX,
        None => candidates = filter.reach().map(|wanted| site.counters.jobs_in(wanted)).sum(),
    }

    if site.gate < since::NAMESPACE_INDEX || candidates <= ROWS_PER_PAGE_MAX as u64 {
        return Ok(None);
    }
    Ok(Some(state.get(&LAST_UNINDEXED_JOB, &())?.unwrap_or_default().0))
}

/// The newest jobs below the number `below` in one state and rank.
fn by_state(
    state: &impl StateRead,
    table: &StateTable<(u8, u8, u64), JobId>,
    (number, rank): (u8, u8),
    below: u64,
) -> Result<Vec<(u64, JobId)>, Error> {
    let rows = state.range_back(table, &(number, rank), &(number, rank, below), ROWS_PER_FETCH)?;
    Ok(rows.into_iter().map(|((_, _, number), job)| (number, job)).collect())
}

/// The runs with the jobs in the state `wanted`. Queued jobs have one for each priority.
fn rows_of(filter: &Filter, wanted: JobState) -> Vec<Rows> {
    // The index by queue has only jobs with terms. Others are in the default queue.
    if let Some(queues) = filter.indexed_queues() {
        let queues: BTreeSet<&String> = queues.iter().collect();
        return queues.into_iter().map(|queue| Rows::Queue(queue.clone(), wanted)).collect();
    }
    let number = wanted.number();
    let mut rows: Vec<Rows> = match wanted {
        JobState::Queued => (0..=PRIORITY_MAX).map(|priority| Rows::Here(number, rank_of_priority(priority))).collect(),
        _ => vec![Rows::Here(number, 0)],
    };
    rows.push(Rows::Elsewhere(number));
    rows
}

/// The jobs that can match, with their numbers, if an index leads to them directly.
fn few(state: &impl StateRead, filter: &Filter) -> Result<Option<Vec<(u64, JobId)>>, Error> {
    let jobs = if let Some(reference) = &filter.reference {
        with_reference(state, filter.queue.as_deref(), reference)?
    } else if let Some(schedule) = filter.schedule.as_ref().filter(|_| filter.reach().all(|wanted| !wanted.is_ended()))
    {
        let running = schedules::running(state, schedule, ROWS_PER_PAGE_MAX)?;
        if running.len() == ROWS_PER_PAGE_MAX {
            return Ok(None);
        }
        running
    } else {
        return Ok(None);
    };
    let mut found = Vec::with_capacity(jobs.len());
    for job in jobs {
        found.extend(listed(state, job)?.map(|row| (row.number(), job)));
    }
    Ok(Some(found))
}

/// The jobs with `reference` in `queue`, or in all queues, and the jobs that they retried. A retry takes over the reference.
fn with_reference(state: &impl StateRead, queue: Option<&str>, reference: &str) -> Result<Vec<JobId>, Error> {
    let mut found: Vec<JobId> = match queue {
        Some(queue) => queues::by_reference(state, queue, reference)?.into_iter().collect(),
        None => in_all_queues(state, reference)?,
    };
    let name = reference.to_owned();
    let rows = match queue {
        Some(queue) => state.scan(&NAMESPACE_REFERENCES, &(name, queue.to_owned()), None, ROWS_PER_PAGE_MAX)?,
        None => state.scan(&NAMESPACE_REFERENCES, &name, None, ROWS_PER_PAGE_MAX)?,
    };
    found.extend(rows.into_iter().map(|(_, job)| job));
    let mut next = 0;
    while let Some(job) = found.get(next).copied().filter(|_| next < ROWS_PER_PAGE_MAX) {
        found.extend(state.get(&JOB_SPECS, &job)?.and_then(|spec| spec.retry_of));
        next += 1;
    }
    Ok(found)
}

/// The jobs that got `reference` before command version 18, in all queues. Reads two rows per queue.
fn in_all_queues(state: &impl StateRead, reference: &str) -> Result<Vec<JobId>, Error> {
    let (mut found, mut after) = (Vec::new(), None);
    for _ in 0..ROWS_PER_PAGE_MAX {
        let Some(((queue, _), _)) = state.scan(&REFERENCES, &(), after.as_ref(), 1)?.pop() else { break };
        found.extend(queues::by_reference(state, &queue, reference)?);
        // Behind all references of this queue, because no name contains a zero byte.
        after = Some((queue + "\0", String::new()));
    }
    Ok(found)
}
