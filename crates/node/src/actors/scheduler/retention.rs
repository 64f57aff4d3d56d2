//! Proposes regularly on the leader to delete expired data, and the oldest ended jobs beyond the number to keep.

use std::time::Duration;

use ractor::ActorRef;

use fleet_core::{BootInstant, Timestamp};
use fleet_replication::command::{Action, Outcome};
use fleet_store::StateReader;
use fleet_store::record::JobState;
use fleet_store::state::{jobs, members, moves, queue};

use super::actor::{SchedulerMessage, SchedulerState, cast};
use crate::Error;

/// Interval at which the leader checks for expired data.
const CHECK_EVERY: Duration = Duration::from_secs(60);
/// Most tokens checked.
const TOKENS_CHECKED_MAX: usize = 1_000;
/// Minimum retention of an ended job, for any number of jobs. During this time, clients can repeat a submission, and
/// parents can read the results of their child jobs.
const KEPT_AT_LEAST: Duration = Duration::from_secs(60 * 60);

impl SchedulerState {
    /// Proposes a deletion if there is expired data. The group deletes a bounded part. While more is left, the next
    /// deletion is proposed as soon as this one is applied.
    pub(super) fn delete_old(&mut self, myself: &ActorRef<SchedulerMessage>, now: BootInstant) -> Result<(), Error> {
        let Some(leader_state) = self.leader_state.as_mut().filter(|leader_state| leader_state.may_delete(now)) else {
            return Ok(());
        };
        leader_state.delete_after = now.saturating_add(CHECK_EVERY);
        let reader = self.arguments.group.reader()?;
        let ago = |kept| self.arguments.clock.now().saturating_sub(kept);
        let surplus = self.arguments.ended_jobs_max.map_or(Ok(0), |kept_max| count_surplus(&reader, kept_max))?;
        let mut before = ago(self.arguments.ended_jobs_kept);
        if surplus > 0 {
            before = before.max(leader_state.surplus_before);
        }
        if !has_expired_data(&reader, before)? {
            let Some(surplus_before) = find_surplus(&reader, surplus, ago(KEPT_AT_LEAST))? else { return Ok(()) };
            leader_state.surplus_before = surplus_before;
            before = before.max(surplus_before);
        }
        let proposed = self.arguments.group.propose(Action::Forget { before });
        let myself = myself.clone();
        tokio::spawn(async move {
            // Each search for surplus jobs finds a bounded number.
            if let Ok(Outcome::Forgotten { jobs, more }) = proposed.await
                && (more || (surplus > 0 && jobs > 0))
            {
                cast(&myself, SchedulerMessage::DeleteMore);
            }
        });
        Ok(())
    }
}

fn has_expired_data(reader: &StateReader, before: Timestamp) -> Result<bool, Error> {
    let read = |result| Error::store("find expired data")(result);
    if !queue::ended_before(reader, before, 1).map_err(read)?.is_empty()
        || !moves::ended_before(reader, before, 1).map_err(read)?.is_empty()
    {
        return Ok(true);
    }
    let tokens = members::tokens(reader, None, TOKENS_CHECKED_MAX).map_err(read)?;
    Ok(tokens.iter().any(|(_, token)| token.expires_at < before))
}

/// Number of ended jobs beyond the `kept_max` to keep.
fn count_surplus(reader: &StateReader, kept_max: u64) -> Result<u64, Error> {
    let counters = jobs::site(reader).map_err(Error::store("count the ended jobs"))?.counters;
    let ended = counters.jobs.iter().sum::<u64>() - counters.unfinished();
    Ok(ended.saturating_sub(kept_max))
}

/// The time before which jobs must be deleted so that `surplus` fewer are left; `None` if no job can be deleted. Only
/// looks at jobs that ended before `latest`.
fn find_surplus(reader: &StateReader, surplus: u64, latest: Timestamp) -> Result<Option<Timestamp>, Error> {
    if surplus == 0 {
        return Ok(None);
    }
    let read = |result| Error::store("find the oldest ended jobs")(result);
    let limit = JobState::ALL.len() * queue::ENDED_LOOKED_AT_MAX;
    let mut times = Vec::new();
    for job in queue::ended_before(reader, latest, limit).map_err(read)? {
        times.extend(jobs::job(reader, job).map_err(read)?.and_then(|row| row.ended_at));
    }
    Ok(surplus_before(times, surplus, latest))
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
    use fleet_core::{FleetId, GroupId, JobId, NodeId, SiteName};
    use fleet_replication::command::{Command, Submission};
    use fleet_replication::fsm::{self, EntryPosition};
    use fleet_store::Store;
    use fleet_store::record::{CommandId, Content, Founding, StopCause};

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
        assert_eq!([0, 3, 4].map(|kept_max| count_surplus(&reader, kept_max).unwrap()), [4, 1, 0]);
        let before = |surplus, latest| find_surplus(&reader, surplus, Timestamp(latest)).unwrap();
        assert_eq!(before(1, 100), Some(Timestamp(21)), "only the first job ended earlier");
        assert_eq!(before(4, 30), Some(Timestamp(30)), "later jobs are too young");
        assert_eq!(before(0, 100), None);
    }
}
