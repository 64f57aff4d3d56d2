//! Jobs of a queue with retries. Their effects fail at random, and the judge counts their failed attempts itself.

use fleet_core::JobId;
use fleet_model::command::Action;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::JobState;
use fleet_model::queues;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{QueueRules, Retries, Terms, TermsUse};
use fleet_model::queues::tables::TERMS_USES;
use fleet_store::{Error, StateRead, StateTransaction};

use crate::judge::{Judge, Law, Violation, broken};
use crate::message::Situation;

const QUEUE: &str = "sim";
/// Number of attempts after the first one.
const RETRIES_MAX: u32 = 2;
const DELAY_MS: u64 = 300;

/// Creates the queue.
pub(crate) fn create_queue() -> Action {
    let (name, rules) = (QUEUE.to_owned(), QueueRules::default());
    Action::Queue(Box::new(QueueCommand::Put { name, rules, is_new: true }))
}

/// Submits a job of the queue. If it may not wait for times, it runs again at once.
pub(crate) fn submit(submission: Submission, may_wait: bool) -> Action {
    let retries = Retries {
        max: RETRIES_MAX,
        delay_ms: if may_wait { DELAY_MS } else { 0 },
        backoff_percent: 200,
        delay_max_ms: 2 * DELAY_MS,
        jitter_percent: 20,
        ..Retries::default()
    };
    let terms = Terms { queue: QUEUE.to_owned(), retries, ..Terms::default() };
    Action::Queue(Box::new(QueueCommand::Submit { submission, terms, kept_records: None }))
}

/// The planted bug: the failed attempts of all jobs are forgotten.
pub(crate) fn forget_failures(state: &mut StateTransaction<'_>) -> Result<(), Error> {
    for (job, used) in state.scan(&TERMS_USES, &(), None, usize::MAX)? {
        state.put(&TERMS_USES, &job, &TermsUse { failures: 0, ..used })?;
    }
    Ok(())
}

/// The failed attempts after which a job ran again, according to the log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Failures {
    count: u32,
    /// The term of the last one.
    term: u64,
}

impl Failures {
    /// Whether the job has no further attempt.
    pub(crate) fn are_most(&self) -> bool {
        self.count == RETRIES_MAX
    }

    /// An attempt of `job` failed in `term`, and the job is now in `state`. Checks that it has the allowed number of
    /// attempts.
    pub(crate) fn add(&mut self, job: JobId, term: u64, state: JobState) -> Result<Option<Situation>, Violation> {
        match state {
            JobState::Cancelled => return Ok(None),
            JobState::DeadLettered if self.are_most() => return Ok(Some(Situation::AttemptsFailed)),
            _ if state.is_ended() || self.are_most() => {
                let detail =
                    format!("job {job} is {state} after {} failures and {RETRIES_MAX} retries", self.count + 1);
                return broken(Law::AttemptsAreCounted, detail);
            }
            _ => {}
        }
        let is_next_leader = self.count > 0 && self.term < term;
        (self.count, self.term) = (self.count + 1, term);
        Ok(Some(if is_next_leader { Situation::RetriedByNextLeader } else { Situation::JobRetried }))
    }
}

/// Checks that the state has every failed attempt in the log.
pub(crate) fn check_stored(judge: &Judge, state: &impl StateRead) -> Result<(), Violation> {
    for (job, facts) in &judge.jobs {
        let stored = queues::failed_attempts(state, *job).expect("the state can be read").len();
        if stored != facts.failures.count as usize {
            let detail =
                format!("job {job} ran again after {} failures, but {stored} are stored", facts.failures.count);
            return broken(Law::AttemptsAreCounted, detail);
        }
    }
    Ok(())
}
