//! Decides which ended jobs the leader deletes. It reads the state and no clock.
//!
//! A job is deleted when the site has *counted* its retention, so no wall clock can delete it early. The oldest jobs beyond the
//! number to keep go sooner. A dead letter waits for a decision.

use std::time::Duration;

use fleet_core::{JobId, Timestamp};
use fleet_model::command::Action;
use fleet_model::jobs::queue;
use fleet_model::jobs::queue::Place;
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::retention::{ENDED_LOOKED_AT_MAX, Expiry, open_dead_letters};
use fleet_model::queues::batches;
use fleet_model::site::record::Site;
use fleet_model::time::record::Timeline;
use fleet_model::{jobs, members, moves, time};
use fleet_store::{Error, StateRead};

/// Most tokens checked.
const TOKENS_CHECKED_MAX: usize = 1_000;
/// Minimum retention of an ended job, for any number of jobs. During this time, clients can repeat a submission, and
/// parents can read the results of their child jobs.
const KEPT_AT_LEAST: Duration = Duration::from_secs(60 * 60);

/// The settings of the leader.
#[derive(Clone, Copy, Debug)]
pub struct RetentionLimits {
    /// Retention of ended jobs.
    pub kept: Duration,
    /// Most ended jobs to keep, besides open dead letters.
    pub count_max: Option<u64>,
}

/// The memory of one leadership between two checks.
#[derive(Debug, Default)]
pub struct Retention {
    /// Jobs that ended before this time exceed the number of ended jobs to keep.
    surplus_before: Timestamp,
    /// Where the search through all ended jobs continues: the index of a final state, and a place among its jobs.
    search: (usize, Option<Place>),
}

impl Retention {
    /// The next deletion, if there is expired data. The group deletes a bounded part.
    pub fn next_deletion(&mut self, state: &impl StateRead, limits: RetentionLimits) -> Result<Option<Action>, Error> {
        // Until all nodes are upgraded, the site counts no time.
        let Some(timeline) = time::timeline(state)?.filter(|timeline| timeline.gap.is_none()) else { return Ok(None) };
        let site = jobs::site(state)?;
        let counted = time::counted(state)?;
        let expiry = |before| Expiry::at(&site, Some(timeline), before);

        let surplus = limits.count_max.map_or(0, |kept_max| count_surplus(&site, timeline, kept_max));
        let mut before = counted.older_than(limits.kept);
        if surplus > 0 {
            // The site's time may have been set back since that time was found.
            before = before.max(self.surplus_before.min(counted.older_than(KEPT_AT_LEAST)));
        }
        if has_expired_data(state, expiry(before))? {
            return Ok(Some(Action::Forget { before }));
        }

        let may_go = expiry(counted.older_than(KEPT_AT_LEAST));
        if let Some(surplus_before) = find_surplus(state, surplus, may_go)? {
            self.surplus_before = surplus_before;
            before = before.max(surplus_before);
            // Otherwise they stand behind the jobs that chains need.
            if has_expired_data(state, expiry(before))? {
                return Ok(Some(Action::Forget { before }));
            }
        }

        let jobs = self.search_further(state, expiry(before))?;
        Ok((!jobs.is_empty()).then_some(Action::ForgetJobs { before, jobs }))
    }

    /// The expired jobs on the next page of all ended ones. They may stand behind many open dead letters, or behind jobs
    /// that ended much later.
    fn search_further(&mut self, state: &impl StateRead, expiry: Expiry) -> Result<Vec<JobId>, Error> {
        let final_states: Vec<JobState> = JobState::ALL.into_iter().filter(|state| state.is_ended()).collect();
        let (index, after) = self.search;
        let page = queue::jobs_in(state, final_states[index], after.as_ref(), ENDED_LOOKED_AT_MAX)?;

        let mut expired = Vec::new();
        for (_, job) in &page {
            if expiry.covers(state, *job)? {
                expired.push(*job);
            }
        }
        if expired.is_empty() {
            self.search = match page.last().filter(|_| page.len() == ENDED_LOOKED_AT_MAX) {
                Some((place, _)) => (index, Some(*place)),
                None => ((index + 1) % final_states.len(), None),
            };
        }
        Ok(expired)
    }
}

fn has_expired_data(state: &impl StateRead, expiry: Expiry) -> Result<bool, Error> {
    if !expiry.first_jobs(state, 1)?.is_empty() || !moves::ended_before(state, expiry.before, 1)?.is_empty() {
        return Ok(true);
    }
    if batches::first_expired(state, expiry.before)?.is_some() {
        return Ok(true);
    }
    let tokens = members::tokens(state, None, TOKENS_CHECKED_MAX)?;
    Ok(tokens.iter().any(|(_, token)| token.expires_at < expiry.before))
}

/// Number of ended jobs beyond the `kept_max` to keep. Open dead letters have their own limit.
fn count_surplus(site: &Site, timeline: Timeline, kept_max: u64) -> u64 {
    let counters = site.counters;
    let ended = counters.jobs.iter().sum::<u64>() - counters.unfinished();
    (ended - open_dead_letters(site, timeline)).saturating_sub(kept_max)
}

/// The time before which jobs must be deleted so that `surplus` fewer are left; `None` if no job can be deleted. Only
/// looks at jobs that `may_go`.
fn find_surplus(state: &impl StateRead, surplus: u64, may_go: Expiry) -> Result<Option<Timestamp>, Error> {
    if surplus == 0 {
        return Ok(None);
    }
    let mut times = Vec::new();
    for ended in JobState::ALL.into_iter().filter(|state| state.is_ended()) {
        for job in oldest_unneeded(state, ended, may_go)? {
            times.extend(may_go.expired_job_ages_since(state, job)?);
        }
    }
    Ok(surplus_before(times, surplus, may_go.before))
}

/// A page of the oldest jobs in the state `ended`, without those that chains need, which may stay for years.
fn oldest_unneeded(state: &impl StateRead, ended: JobState, expiry: Expiry) -> Result<Vec<JobId>, Error> {
    let mut found = Vec::new();
    let mut after: Option<Place> = None;
    loop {
        let page = queue::jobs_in(state, ended, after.as_ref(), ENDED_LOOKED_AT_MAX)?;
        for (place, job) in &page {
            after = Some(*place);
            if !expiry.is_needed_by_chain(state, *job)? {
                found.push(*job);
            }
        }
        if page.len() < ENDED_LOOKED_AT_MAX || found.len() >= ENDED_LOOKED_AT_MAX {
            return Ok(found);
        }
    }
}

/// The time before which at most `surplus` jobs ended, if jobs ended at `times`, all before `latest`. `None` if that is
/// no job.
fn surplus_before(mut times: Vec<Timestamp>, surplus: u64, latest: Timestamp) -> Option<Timestamp> {
    times.sort_unstable();
    let first = *times.first()?;
    let first_kept = usize::try_from(surplus).ok().and_then(|surplus| times.get(surplus)).copied();
    first_kept.or(Some(latest)).filter(|before| *before > first)
}

#[cfg(test)]
mod tests {
    use fleet_core::{FleetId, GroupId, NodeId, SiteName};
    use fleet_model::command::Command;
    use fleet_model::fsm;
    use fleet_model::fsm::EntryPosition;
    use fleet_model::jobs::command::Submission;
    use fleet_model::jobs::record::{CommandId, StopCause};
    use fleet_model::site::record::Founding;
    use fleet_store::{Content, Store};

    use super::*;
    use crate::test_spec::job_spec;

    const GROUP: GroupId = GroupId::from_bytes([9; 16]);

    #[test]
    fn oldest_surplus_jobs_are_selected() {
        let at = |times: &[u64]| times.iter().copied().map(Timestamp).collect::<Vec<_>>();
        for (times, surplus, before) in [
            (at(&[]), 3, None),
            (at(&[30, 10, 20]), 1, Some(20)),
            (at(&[30, 10, 20]), 2, Some(30)),
            (at(&[30, 10, 20]), 3, Some(100)),
            (at(&[30, 10, 20]), u64::MAX, Some(100)),
            (at(&[10, 10, 10, 20]), 2, None),
            (at(&[10, 10, 10, 20]), 3, Some(20)),
        ] {
            assert_eq!(surplus_before(times.clone(), surplus, Timestamp(100)), before.map(Timestamp), "{times:?}");
        }
    }

    /// Applies `action` at the time `at` as entry `index`.
    fn apply(store: &Store, index: u64, at: u64, action: Action) {
        let command = Command { id: CommandId(index.into()), at: Timestamp(at), action };
        let entry = EntryPosition { epoch: 1, term: 1, index };
        let applied = store.apply(GROUP, move |state| fsm::apply(state, entry, &[command])).wait().unwrap();
        applied[0].outcome.clone().accepted().unwrap();
    }

    fn submission(job: JobId) -> Submission {
        let content = Content::inline("{}");
        Submission { job, spec: job_spec(), priority: 10, input: content.clone(), definition: Some(content) }
    }

    #[test]
    fn surplus_of_a_site_is_deleted_first() {
        let store = Store::in_memory().unwrap();
        let (fleet, founder) = (FleetId::from_bytes([1; 16]), NodeId::from_bytes([1; 16]));
        let founding = Founding { fleet, site: SiteName::default(), group: GROUP, founder, dev: true };
        apply(&store, 1, 1, Action::Found(founding));
        for number in 1_u8..=5 {
            let (job, index) = (JobId::from_bytes([number; 16]), u64::from(number) * 10);
            apply(&store, index, index, Action::Submit(Box::new(submission(job))));
            // The last job does not end.
            if number < 5 {
                apply(&store, index + 1, index + 1, Action::Stop { job, cause: StopCause::Cancel });
            }
        }
        let reader = store.reader(GROUP).unwrap();
        let site = jobs::site(&reader).unwrap();
        assert_eq!([0, 3, 4].map(|kept_max| count_surplus(&site, Timeline::default(), kept_max)), [4, 1, 0]);
        let before =
            |surplus, latest| find_surplus(&reader, surplus, Expiry::at(&site, None, Timestamp(latest))).unwrap();
        assert_eq!(before(1, 100), Some(Timestamp(21)), "only the first job ended earlier");
        assert_eq!(before(4, 30), Some(Timestamp(30)), "later jobs are too young");
        assert_eq!(before(0, 100), None);
    }
}
