//! Gives the jobs of schedules and triggers the key of their queue.
//!
//! The state machine creates these jobs, and evaluates no expression. So the leader keeps them out of its queue until it has
//! committed their keys. It takes them in the order of their creation, which keeps the order of jobs with the same key.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId, Timestamp};
use fleet_model::command::Action;
use fleet_model::queues::command::QueueCommand;
use fleet_model::{jobs, queues};
use fleet_store::{Content, StateReader};
use ractor::ActorRef;

use super::actor::{SchedulerMessage, SchedulerState};
use crate::decisions::queue_key::QueueKey;
use crate::ports::Group;

/// The key of all jobs for whose input the expression fails. Nobody could be told of a refusal, and the limit must hold.
const FAILED_KEY: &str = "(the key expression has failed)";
/// The pause after a failed proposal.
const RETRY_AFTER: Duration = Duration::from_millis(500);

impl SchedulerState {
    /// Starts the task for the next jobs that lack their key.
    pub(super) fn set_keys(&mut self, myself: &ActorRef<SchedulerMessage>) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let Some(jobs) = leader_state.keyless.take_batch() else { return };
        let term = leader_state.sessions.term();
        let group = Arc::clone(&self.arguments.group);
        let now = self.arguments.clock.now();
        let myself = myself.clone();

        tokio::spawn(async move {
            let done = commit(&*group, &jobs, now).await.inspect_err(warn).unwrap_or_default();
            if done.len() < jobs.len() {
                tokio::time::sleep(RETRY_AFTER).await;
            }
            // The scheduler may have stopped.
            let _ = myself.cast(SchedulerMessage::KeysSet { term, jobs, done });
        });
    }
}

fn warn(error: &Error) {
    tracing::warn!(error = fleet_core::error::chain(error), "cannot give jobs the key of their queue");
}

/// Commits the keys of `jobs`. Returns the jobs that need not wait any more.
async fn commit(group: &dyn Group, jobs: &[JobId], now: Timestamp) -> Result<Vec<JobId>, Error> {
    let mut done = jobs.to_vec();
    let mut keys = Vec::new();
    for job in jobs {
        let found = expression_and_input(&group.reader()?, *job);
        let found = found.map_err(|source| Error::new(source.kind(), "read a job").with_source(source))?;
        let Some((expression, input)) = found else { continue };
        let Ok(input) = group.read_content(input).await.inspect_err(warn) else {
            done.retain(|other| other != job);
            continue;
        };

        let evaluate = move || QueueKey::new(&expression)?.of(input.as_slice(), now);
        let key = tokio::task::spawn_blocking(evaluate).await;
        let key = key.map_err(|source| Error::new(ErrorKind::Internal, "compute a key").with_source(source))?;
        let key = key.unwrap_or_else(|error| {
            tracing::warn!(%job, %error, "a job shares its key with all others whose key cannot be computed");
            Some(FAILED_KEY.to_owned())
        });
        keys.extend(key.map(|key| (*job, key)));
    }
    if !keys.is_empty() {
        group.propose(Action::Queue(Box::new(QueueCommand::SetKeys(keys)))).await?;
    }
    Ok(done)
}

/// The key expression of the job's queue, and the job's input. `None` if one of them no longer exists.
fn expression_and_input(reader: &StateReader, job: JobId) -> Result<Option<(String, Content)>, fleet_store::Error> {
    let Some(terms) = queues::terms(reader, job)? else { return Ok(None) };
    let expression = queues::queue(reader, &terms.queue)?.and_then(|queue| queue.rules.key);
    Ok(expression.zip(jobs::input(reader, job)?))
}
