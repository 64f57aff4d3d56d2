//! Keys of jobs in the indexes. Pure: the state machine writes these keys, readers and tests use them.

use fleet_core::Timestamp;

use crate::jobs::record::{Job, JobState, Reason, StopCause};
use crate::moves::record::Mirror;
use crate::queues::record::{Terms, TermsUse};

/// The key of `job` in `JOBS_BY_STATE`. Within a state, jobs are in order of submission. Queued jobs are ordered by
/// priority first.
pub fn state_key(job: &Job) -> (u8, u8, u64) {
    let rank = if job.state == JobState::Queued { rank_of_priority(job.priority) } else { 0 };
    (job.state.number(), rank, job.number)
}

/// The key of `mirror` in `MIRRORS_BY_STATE`.
pub fn mirror_key(mirror: &Mirror) -> (u8, u8, u64) {
    (mirror.standing.state.number(), 0, mirror.number)
}

/// The rank of a priority in the queue: the higher the priority, the lower the rank.
pub const fn rank_of_priority(priority: u8) -> u8 {
    u8::MAX - priority
}

/// The time of `job` in `TIMERS`, if it has a row there: it is parked, or queued to start later.
pub fn timer_due(job: &Job) -> Option<Timestamp> {
    if matches!(job.state, JobState::Waiting | JobState::Queued) { job.wake_at } else { None }
}

/// The time of a job with terms in `TIME_LIMITS`, and the reason for which it ends then. `None` if it has no time limit
/// now.
pub fn time_limit(job: &Job, terms: &Terms, used: &TermsUse) -> Option<(Timestamp, Reason)> {
    // A job that must end anyway needs no further stop.
    if job.state.is_ended() || job.stop >= Some(StopCause::TimeOut) {
        return None;
    }
    let starts_later = job.started_at.is_none() && job.assignment.is_none();
    let start = terms.start_by.filter(|_| starts_later).map(|due| (due, Reason::NotStarted { due }));
    let end = terms.end_by.map(|due| (due, Reason::NotEnded { due }));
    let held_since = job.assignment.map(|assignment| assignment.at).or(used.held_since);
    let run = held_since.zip(terms.run_max_ms).map(|(since, max_ms)| {
        let rest_ms = max_ms.saturating_sub(used.ran_ms);
        (Timestamp(since.0.saturating_add(rest_ms)), Reason::RanTooLong { max_ms })
    });
    [start, end, run].into_iter().flatten().min_by_key(|(due, _)| *due)
}

#[cfg(test)]
mod tests {
    use fleet_core::{Fence, SessionId};

    use super::*;
    use crate::jobs::record::Assignment;

    #[test]
    fn earliest_limit_that_applies_counts() {
        let terms = Terms {
            start_by: Some(Timestamp(50)),
            end_by: Some(Timestamp(100)),
            run_max_ms: Some(30),
            ..Terms::default()
        };
        let queued = Job::queued(1, 10, Timestamp(1));
        let session = SessionId { node: Default::default(), boot: 1, number: 1 };
        let assignment = Some(Assignment { session, fence: Fence::default(), at: Timestamp(40) });
        let running = Job { state: JobState::Running, started_at: Some(Timestamp(41)), assignment, ..queued.clone() };
        let started = Job { started_at: Some(Timestamp(41)), ..queued.clone() };
        let stopping = |cause| Job { state: JobState::Stopping, stop: Some(cause), ..running.clone() };
        let ended = Job { state: JobState::Failed, ..started.clone() };
        let due = Timestamp;
        let table = [
            (&queued, 0, Some((due(50), Reason::NotStarted { due: due(50) }))),
            (&Job { state: JobState::Assigned, assignment, ..queued.clone() }, 0, Some((due(70), RAN_TOO_LONG))),
            (&running, 0, Some((due(70), RAN_TOO_LONG))),
            (&running, 20, Some((due(50), RAN_TOO_LONG))),
            (&running, 31, Some((due(40), RAN_TOO_LONG))),
            (&started, 20, Some((due(100), Reason::NotEnded { due: due(100) }))),
            (&stopping(StopCause::Pause), 0, Some((due(70), RAN_TOO_LONG))),
            (&stopping(StopCause::TimeOut), 0, None),
            (&stopping(StopCause::Cancel), 0, None),
            (&ended, 0, None),
        ];
        for (job, ran_ms, expected) in table {
            let used = TermsUse { ran_ms, ..TermsUse::default() };
            assert_eq!(time_limit(job, &terms, &used), expected, "{job:?} after {ran_ms} ms");
            assert_eq!(time_limit(job, &Terms::default(), &used), None);
        }
    }

    const RAN_TOO_LONG: Reason = Reason::RanTooLong { max_ms: 30 };
}
