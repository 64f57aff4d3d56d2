//! Finds the queued job of a queue that was submitted first.
//!
//! Jobs without terms are only in the index of the whole site, among the jobs of all other queues. The search for the default
//! queue reads that index from both ends, so it is short if the queue's jobs stand before or behind the backlog of another
//! queue. At worst it reads each queued job once.

use std::collections::VecDeque;

use fleet_core::JobId;
use fleet_core::limits::PRIORITY_MAX;
use fleet_store::{Error, StateRead};

use super::{counters, terms};
use crate::jobs::index::rank_of_priority;
use crate::jobs::record::JobState;
use crate::jobs::tables::JOBS_BY_STATE;
use crate::queues::record::DEFAULT_QUEUE;
use crate::queues::tables::JOBS_BY_QUEUE;

/// Rows read at once from one end.
const PAGE: usize = 64;

/// The queued jobs of one priority that the search has not read: those with numbers from `from` and below `below`.
struct Unread {
    rank: u8,
    from: u64,
    below: u64,
    reads_newest: bool,
}

impl Unread {
    /// The numbers and ids of the next jobs, alternately the oldest and the newest ones.
    fn next_page(&mut self, state: &impl StateRead) -> Result<Vec<(u64, JobId)>, Error> {
        let from = (JobState::Queued.number(), self.rank, self.from);
        let below = (JobState::Queued.number(), self.rank, self.below);
        let rows = if self.reads_newest {
            state.range_back(&JOBS_BY_STATE, &from, &below, PAGE)?
        } else {
            state.range(&JOBS_BY_STATE, &from, &below, PAGE)?
        };

        match rows.last() {
            Some(((_, _, number), _)) if self.reads_newest => self.below = *number,
            Some(((_, _, number), _)) => self.from = number + 1,
            None => self.from = self.below,
        }
        self.reads_newest = !self.reads_newest;
        Ok(rows.into_iter().map(|((_, _, number), job)| (number, job)).collect())
    }
}

/// The queued job of `queue` that was submitted first. For the default queue, it may read all queued jobs of the site.
pub fn oldest_queued(state: &impl StateRead, queue: &str) -> Result<Option<JobId>, Error> {
    let queued = JobState::Queued.number();
    if queue != DEFAULT_QUEUE {
        return Ok(state.scan(&JOBS_BY_QUEUE, &(queue.to_owned(), queued), None, 1)?.pop().map(|(_, job)| job));
    }
    oldest_of_default(state, counters(state, queue)?.jobs[usize::from(queued)])
}

/// The oldest of the `count` queued jobs of the default queue.
fn oldest_of_default(state: &impl StateRead, count: u64) -> Result<Option<JobId>, Error> {
    let whole = |priority| Unread { rank: rank_of_priority(priority), from: 0, below: u64::MAX, reads_newest: false };
    let mut priorities: VecDeque<Unread> = (0..=PRIORITY_MAX).map(whole).collect();
    let mut oldest: Option<(u64, JobId)> = None;
    let mut found = 0;

    while found < count
        && let Some(mut unread) = priorities.pop_front()
    {
        for (number, job) in unread.next_page(state)? {
            if terms(state, job)?.is_none_or(|terms| terms.queue == DEFAULT_QUEUE) {
                found += 1;
                oldest = oldest.filter(|(earlier, _)| *earlier < number).or(Some((number, job)));
            }
        }
        if unread.from < unread.below && oldest.is_none_or(|(number, _)| unread.from < number) {
            priorities.push_back(unread);
        }
    }
    Ok(oldest.map(|(_, job)| job))
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, Timestamp};
    use fleet_store::{StateTransaction, Store};

    use super::*;
    use crate::jobs::index::state_key;
    use crate::jobs::record::Job;
    use crate::queues::record::Terms;
    use crate::queues::tables::TERMS;

    const GROUP: GroupId = GroupId::from_bytes([1; 16]);
    const JOBS: u64 = 24_000;

    fn id(number: u64) -> JobId {
        JobId::from_bytes(u128::from(number).to_be_bytes())
    }

    /// Fills the queue `invoices`, except for the numbers and priorities of `own`, whose jobs have no terms.
    fn fill(state: &mut StateTransaction<'_>, own: &[(u64, u8)]) -> Result<(), Error> {
        let terms = Terms { queue: "invoices".to_owned(), ..Terms::default() };
        for number in 1..=JOBS {
            let priority = own.iter().find(|(other, _)| *other == number).map(|(_, priority)| *priority);
            let job = Job::queued(number, priority.unwrap_or(10), Timestamp(number));
            state.put(&JOBS_BY_STATE, &state_key(&job), &id(number))?;
            if priority.is_none() {
                state.put(&TERMS, &id(number), &terms)?;
            }
        }
        Ok(())
    }

    #[test]
    fn default_queue_finds_its_oldest_job_at_any_place_in_a_backlog() {
        let cases: [&'static [(u64, u8)]; 4] = [
            &[(JOBS, 10)],
            &[(JOBS / 2, 10), (JOBS - 1, 20), (JOBS, 10)],
            &[(1, 10), (2, 0), (JOBS / 2, 10)],
            &[(500, 0), (501, 10)],
        ];
        for own in cases {
            let store = Store::in_memory().unwrap();
            store.apply(GROUP, move |state| fill(state, own)).wait().unwrap();
            let reader = store.reader(GROUP).unwrap();
            assert_eq!(oldest_of_default(&reader, own.len() as u64).unwrap(), Some(id(own[0].0)), "{own:?}");
        }
    }
}
