//! Replays a journal that is too long to be sent with its assignment. The robot reads it from the state.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind};

use super::input::Replay;
use super::interpreter_pool::{PoolResult, StepProgress};
use super::preparation::until_read;
use super::runner::{AssignedJob, ExecutionDeps};
use super::stored_journal::{Attempt, StoredJournal};
use crate::decisions::session::EndKind;

/// The result of the interpreter's threads.
pub(super) type Replayed = PoolResult<Result<Replay, crate::Error>>;

/// Why a replay has not reached the end.
enum Halt {
    Interpreter(Box<Replayed>),
    Unreadable(Error),
    Aborted,
}

impl From<Error> for Halt {
    fn from(error: Error) -> Self {
        Self::Unreadable(error)
    }
}

/// A replay of the stored journal of `job`.
pub(super) struct StoredReplay<'a> {
    pub(super) deps: &'a ExecutionDeps,
    pub(super) job: Arc<AssignedJob>,
    pub(super) wants_task_events: bool,
    pub(super) is_aborted: &'a (dyn Fn() -> bool + Send + Sync),
}

impl StoredReplay<'_> {
    /// Replays all records.
    ///
    /// # Errors
    /// How the job leaves this robot instead.
    pub(super) async fn run(&self) -> Result<Replayed, EndKind> {
        let read = || async {
            match self.try_once().await {
                Ok(replay) => Ok(Some(PoolResult::Done(Ok(replay)))),
                Err(Halt::Interpreter(result)) => Ok(Some(*result)),
                Err(Halt::Aborted) => Ok(None),
                Err(Halt::Unreadable(error)) => Err(error),
            }
        };
        until_read("a journal", self.is_aborted, read).await?.ok_or(EndKind::Stopped)
    }

    async fn try_once(&self) -> Result<Replay, Halt> {
        let behind = || Error::new(ErrorKind::Unavailable, "read a journal: this node has not applied it yet");
        let group = self.deps.site_events.group.as_ref().ok_or_else(behind)?;
        let length = self.job.journal_len();
        let stored_length =
            self.deps.site_events.read_assigned(self.job.held_job, |_, job| Ok(job.journal_length)).await?;
        if stored_length < Some(length) {
            return Err(behind().into());
        }

        let state = group.whole_state()?;
        let read_blob = |blob| group.read_content(blob);
        let journal = StoredJournal { state: &state, read_blob: &read_blob, job: self.job.held_job.job, length };

        let mut replay = self.begin(&journal).await?;
        let mut from = replay.restored_at();
        let mut attempt = Attempt::default();
        if from == 0 {
            attempt = journal.attempt(self.job.interpreter).await?;
            replay.set_earlier_runs(std::mem::take(&mut attempt.earlier_runs));
        }

        while from < length {
            let mut page = journal.page(&mut from).await?;
            page.retain(|record| attempt.counts(record.position));

            let add_page = move |progress: &StepProgress| {
                for record in &page {
                    replay.add(record.position, &record.json, progress)?;
                }
                Ok(replay)
            };
            replay = self.interpret(add_page).await?;
        }

        // The replay needs the last record even if that does not count for this attempt.
        let mut last_position = length.saturating_sub(1);
        let last = journal.page(&mut last_position).await?.pop();
        replay.set_last(last.as_ref().map(|record| &record.json));
        Ok(replay)
    }

    /// Begins a replay at the checkpoint of `journal`, or at its start if it has none.
    async fn begin(&self, journal: &StoredJournal<'_>) -> Result<Replay, Halt> {
        let checkpoint = journal.checkpoint().await?;

        let interpreter = Arc::clone(&self.deps.interpreter);
        let job = Arc::clone(&self.job);
        let wants_task_events = self.wants_task_events;
        let node = self.deps.node;
        let now = self.deps.clock.now();

        let begin = move |_: &StepProgress| {
            let mut replay = Replay::begin(&*interpreter, &job, node, now, wants_task_events)?;
            if let Some((position, checkpoint)) = checkpoint {
                replay.restore(position, checkpoint)?;
            }
            Ok(replay)
        };
        self.interpret(begin).await
    }

    async fn interpret(
        &self,
        work: impl FnOnce(&StepProgress) -> Result<Replay, crate::Error> + Send + 'static,
    ) -> Result<Replay, Halt> {
        if (self.is_aborted)() {
            return Err(Halt::Aborted);
        }
        match self.deps.interpreter_pool.run(work).await {
            PoolResult::Done(Ok(replay)) => Ok(replay),
            other => Err(Halt::Interpreter(Box::new(other))),
        }
    }
}
