//! Runs one job: executes the steps that [`ExecutionState`] returns.
//!
//! It returns only after all activity of the job on this robot has ended. The caller runs it in a `job` span; each
//! effect runs in a nested `task` span.

mod controls;
mod effects;
mod folder;
mod waiting;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{BootInstant, Clock, NodeId, Timestamp};
use fleet_effect_api::{Share, Stopper};
use fleet_model::jobs::command::{Next, Records, Succession};
use fleet_model::jobs::record::StopCause;
use fleet_replication::Attention;
use fleet_semantics::Semantics;
use fleet_store::{Content, Payload};
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::{ErrorObject, Event};
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, oneshot, watch};

use self::controls::Controls;
use self::effects::Effect;
use self::folder::OpenFolder;
use super::checkpoint::Checkpoint;
use super::input;
use super::input::{AppliedEvent, InertMachine};
use super::interpreter_pool::{InterpreterPool, PoolResult, StepProgress};
use super::preparation::hold_spec;
use super::site_events::SiteEvents;
use super::state::{Departure, ExecutionCommand, ExecutionState};
use super::stored_replay::StoredReplay;
use super::task_events::{TaskEventPublisher, UnpublishedEvents};
use crate::Error;
use crate::decisions::session::{EndKind, HeldJob};
use crate::ports::{Effects, Interpreter, JobMachine, Lease, OwnJournal};

/// How often a job looks whether the probation of the site's time has ended.
const PROBATION_CHECK_EVERY: Duration = Duration::from_secs(1);
/// How long the interpreter may go on after its job was ended. Usually that is enough to journal the latest result.
const INTERPRETER_GRACE: Duration = Duration::from_secs(1);
/// Most inputs processed before control messages are checked again.
const INPUTS_AT_ONCE_MAX: usize = 8;

/// Dependencies shared by all executions of a node.
pub(crate) struct ExecutionDeps {
    /// The node.
    pub(crate) node: NodeId,
    /// Its name.
    pub(crate) node_name: Arc<str>,
    /// The clocks.
    pub(crate) clock: Arc<dyn Clock>,
    /// Runs effects.
    pub(crate) effects: Arc<dyn Effects>,
    /// Runs workflow definitions.
    pub(crate) interpreter: Arc<dyn Interpreter>,
    /// Threads for the interpreter.
    pub(crate) interpreter_pool: InterpreterPool,
    /// Journal on this robot's disk, for jobs that continue while the robot is disconnected.
    pub(crate) own_journal: Arc<dyn OwnJournal>,
    /// The site events.
    pub(crate) site_events: SiteEvents,
    /// Publishes task events.
    pub(crate) task_events: TaskEventPublisher,
    /// Most unfinished jobs below one root job.
    pub(crate) descendants_max: u64,
}

/// A job to run.
#[derive(Clone, Debug)]
pub struct AssignedJob {
    /// The job and fence.
    pub held_job: HeldJob,
    /// Its definition, JSON.
    pub definition: Payload,
    /// Its input, JSON.
    pub input: Payload,
    /// The interpreter version to which it is pinned.
    pub interpreter: u32,
    /// Its journal: events as JSON.
    pub journal: Vec<Payload>,
    /// The length of its journal, if the robot must read that from the state.
    pub stored_len: Option<u32>,
    /// How long it may continue while the robot is disconnected, if allowed.
    pub finish_within: Option<Duration>,
    /// The time for which a schedule has started it.
    pub scheduled_at: Option<Timestamp>,
    /// See [`fleet_core::JobRules::is_earlier`].
    pub is_earlier: bool,
}

impl AssignedJob {
    pub(super) fn journal_len(&self) -> u32 {
        self.stored_len.unwrap_or(u32::try_from(self.journal.len()).unwrap_or(u32::MAX))
    }
}

/// Control messages for an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Control {
    /// Records were committed.
    Committed {
        /// Journal length.
        journal_len: u32,
        /// Whether the job has left this robot.
        is_over: bool,
    },
    /// Stop the job.
    Stop(StopCause),
    /// The robot is drained or stops, so the job must go on elsewhere.
    Leave(Departure),
    /// The robot is disconnected, and the job or its open steps continue.
    Disconnected,
    /// The robot is connected again.
    Reconnected,
    /// The right to run the job has ended; cancel everything.
    Abort,
}

/// Why the execution ended.
enum ExitReason {
    Ended(EndKind),
    /// The interpreter panicked, or a record could not be encoded.
    Failed(String),
}

/// A running execution.
struct Execution<'a> {
    deps: &'a ExecutionDeps,
    held_job: HeldJob,
    interpreter: u32,
    finish_within: Duration,
    lease: Lease,
    controls: Controls,
    send: &'a (dyn Fn(Box<Records>) + Send + Sync),
    /// The machine; `None` while it is on an interpreter thread.
    machine: Option<Box<dyn JobMachine>>,
    state: ExecutionState,
    effects: FuturesUnordered<BoxFuture<'static, Effect>>,
    stoppers: BTreeMap<EffectPath, Stopper>,
    /// The job's folder, once an effect has needed it.
    folder: Option<OpenFolder>,
    /// The memory of results, each with the length of the journal that contains it.
    unstored: VecDeque<(u32, Share)>,
    /// The write to the own journal in progress; at most one at a time.
    saving: Option<BoxFuture<'static, Result<(), fleet_core::Error>>>,
    /// Changes when there may be new events for listeners.
    revision: watch::Receiver<u64>,
    /// Exists while the job waits for events or children.
    attention: Option<Attention>,
    /// Since when reading events has failed.
    unreadable_since: Option<BootInstant>,
    /// Task events that are not published yet.
    unpublished: UnpublishedEvents,
    /// Whether the job ran before. Only then can its timers be from before a gap in the site's time.
    is_resumed: bool,
}

/// Runs `job` until it has left this robot. `send` passes records to the leader. Dropping the sender of `control`
/// aborts the job.
pub(crate) async fn run(
    job: AssignedJob,
    deps: &ExecutionDeps,
    lease: Lease,
    control: mpsc::Receiver<Control>,
    send: &(dyn Fn(Box<Records>) + Send + Sync),
) -> EndKind {
    let _awake = fleet_os::host::stay_awake("Fleet is running a job");
    let committed = job.journal_len();
    let mut execution = Execution {
        deps,
        held_job: job.held_job,
        interpreter: job.interpreter,
        finish_within: job.finish_within.unwrap_or_default(),
        lease,
        controls: Controls::new(control),
        send,
        machine: None,
        state: ExecutionState::new(deps.node, job.held_job.job, job.held_job.fence, committed),
        effects: FuturesUnordered::new(),
        stoppers: BTreeMap::new(),
        folder: None,
        unstored: VecDeque::new(),
        saving: None,
        revision: deps.site_events.revision(),
        attention: None,
        unreadable_since: None,
        unpublished: UnpublishedEvents::default(),
        is_resumed: committed > 0,
    };
    let exit = match execution.begin(job).await {
        Ok(()) => execution.run_loop().await,
        Err(exit) => exit,
    };
    execution.cancel_and_wait().await;
    if matches!(exit, ExitReason::Ended(EndKind::Finished)) && execution.state.has_saved() {
        delete_own_journal(deps, execution.held_job).await;
    }
    let how = match exit {
        ExitReason::Ended(EndKind::Finished) => EndKind::Finished,
        ExitReason::Ended(how) => Box::pin(execution.save_results()).await.unwrap_or(how),
        ExitReason::Failed(reason) => {
            tracing::error!(job = %execution.held_job.job, reason, "an execution failed");
            execution.fail(reason).await
        }
    };
    execution.close_folder(how).await;
    how
}

impl Execution<'_> {
    /// Builds the machine by replaying the journal.
    async fn begin(&mut self, job: AssignedJob) -> Result<(), ExitReason> {
        let interpreter = Arc::clone(&self.deps.interpreter);
        let node = self.deps.node;
        let now = self.deps.clock.now();
        let source = self.deps.task_events.source();
        let wants_task_events = source.is_some();

        // A long journal does not come with the assignment, but from the state.
        let begun = if job.stored_len.is_some() {
            let is_aborted = || self.controls.receiver.is_closed();
            let stored =
                StoredReplay { deps: self.deps, job: Arc::new(job), wants_task_events, is_aborted: &is_aborted };
            let replayed = Box::pin(stored.run()).await.map_err(ExitReason::Ended)?;
            let Some(replay) = self.handle_result(replayed)? else { return Ok(()) };
            self.interpret(move |progress| replay.finish(progress)).await?
        } else {
            let replay = move |progress: &StepProgress| {
                input::replay(&*interpreter, &job, node, now, wants_task_events, progress)
            };
            self.interpret(replay).await?
        };
        let Some((mut machine, state)) = begun else { return Ok(()) };

        tracing::Span::current().record("workflow", machine.workflow());
        self.unpublished.add(source.as_deref(), &mut *machine, state.written_len());
        self.unpublished.publish(&self.deps.task_events, state.committed_len());

        self.machine = Some(machine);
        self.state = state;
        self.state.programs_max = self.deps.effects.programs_per_job() as usize;
        Ok(())
    }

    /// Runs `work` on an interpreter thread. `None` if it was given up; then the job ends and gets no further input.
    async fn interpret<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&StepProgress) -> Result<T, Error> + Send + 'static,
    ) -> Result<Option<T>, ExitReason> {
        let deps = self.deps;
        let (begin, begun) = oneshot::channel::<()>();
        let work = move |progress: &StepProgress| {
            drop(begin);
            work(progress)
        };
        let ended = async {
            let cause = self.controls.until_ended().await;
            // Waiting for a thread does not count, or a busy node would drop results that take no time.
            let _ = begun.await;
            tokio::time::sleep(INTERPRETER_GRACE).await;
            cause
        };
        tokio::select! {
            biased;
            result = deps.interpreter_pool.run(work) => self.handle_result(result),
            cause = ended => {
                self.machine = Some(Box::new(InertMachine));
                self.state.stop_without_machine(cause, |path| self.stoppers.contains_key(path));
                self.cancel_all();
                Ok(None)
            }
        }
    }

    /// Handles a result of the interpreter pool. `None` if the interpreter timed out; then the job fails and gets no
    /// further input.
    fn handle_result<T>(&mut self, handle_result: PoolResult<Result<T, Error>>) -> Result<Option<T>, ExitReason> {
        match handle_result {
            PoolResult::Done(result) => result.map(Some).map_err(failed),
            PoolResult::Panicked => Err(ExitReason::Failed("the interpreter panicked".to_owned())),
            PoolResult::Overran => {
                self.machine = Some(Box::new(InertMachine));
                self.state.overran(self.deps.clock.now()).map_err(failed)?;
                self.cancel_all();
                Ok(None)
            }
        }
    }

    async fn run_loop(&mut self) -> ExitReason {
        // Its author decides about its secrets and its folders, and a disconnected robot could not ask for that.
        let _held_spec = if !self.finish_within.is_zero() {
            match Box::pin(hold_spec(&self.deps.site_events, self.held_job.job, &mut self.controls.receiver)).await {
                Ok(spec) => spec,
                Err(how) => return ExitReason::Ended(how),
            }
        } else {
            None
        };

        loop {
            let probation_from = self.deps.clock.probation_from().filter(|_| self.is_resumed);
            self.state.set_probation(probation_from);
            if let Err(exit) = self.run_steps().await {
                return exit;
            }
            if self.state.has_stopped_offline() {
                return ExitReason::Ended(EndKind::HandedBack);
            }

            self.unstored.retain(|(journal_len, _)| !self.state.has_stored(*journal_len));

            let wait = self.wait().into_iter().chain(probation_from.map(|_| PROBATION_CHECK_EVERY)).min();
            tokio::select! {
                // Control messages have priority.
                biased;
                control = self.controls.next() => {
                    if let Err(exit) = self.handle_control(control) {
                        return exit;
                    }
                    self.delete_delivered().await;
                }
                Some(ended) = self.effects.next(), if !self.effects.is_empty() => {
                    if let Err(exit) = self.effect_ended(ended).await {
                        return exit;
                    }
                }
                written = written(&mut self.saving), if self.saving.is_some() => {
                    self.saving = None;
                    if let Err(error) = written {
                        // Later effects depend on these records, so nothing may start.
                        tracing::error!(
                            error = %fleet_core::error::chain(&error),
                            "cannot write the own journal; stopping the job"
                        );
                        return ExitReason::Ended(EndKind::HandedBack);
                    }
                    self.state.saved();
                }
                Ok(()) = self.revision.changed(), if self.state.is_waiting_for_site() => {}
                () = sleep(wait), if wait.is_some() => {}
            }
        }
    }

    /// Deletes the own journal after the group has all its records.
    async fn delete_delivered(&mut self) {
        if self.state.has_delivered() {
            delete_own_journal(self.deps, self.held_job).await;
            self.state.deleted_saved();
        }
    }

    fn handle_control(&mut self, control: Control) -> Result<(), ExitReason> {
        match control {
            Control::Abort => Err(ExitReason::Ended(EndKind::Stopped)),
            Control::Committed { is_over: true, .. } => {
                self.unpublished.publish(&self.deps.task_events, u32::MAX);
                Err(ExitReason::Ended(EndKind::Finished))
            }
            Control::Committed { journal_len, .. } => {
                self.state.committed(journal_len);
                self.unpublished.publish(&self.deps.task_events, journal_len);
                Ok(())
            }
            Control::Disconnected if self.finish_within.is_zero() => {
                self.state.disconnected_in_step();
                Ok(())
            }
            Control::Disconnected => {
                self.state.disconnected();
                Ok(())
            }
            Control::Reconnected => {
                self.state.reconnected();
                Ok(())
            }
            Control::Stop(cause) => {
                if self.state.stop(cause) {
                    self.cancel_all();
                }
                Ok(())
            }
            Control::Leave(departure) => {
                if self.state.leave(departure) {
                    self.cancel_all();
                }
                Ok(())
            }
        }
    }

    /// Processes a bounded number of inputs, then executes the next steps.
    async fn run_steps(&mut self) -> Result<(), ExitReason> {
        if self.state.must_cancel() {
            let at_ms = self.deps.clock.now().0;
            Box::pin(self.apply_events(vec![Event::Cancelled { at_ms }])).await?;
        }

        // Read once: later changes wake this task again, so that control messages are checked in between.
        let revision = *self.revision.borrow_and_update();
        for _ in 0..INPUTS_AT_ONCE_MAX {
            if !self.process_input(revision).await? {
                break;
            }
        }
        let unstarted = self.interrupt_effects();
        if !unstarted.is_empty() {
            Box::pin(self.apply_events(unstarted)).await?;
        }

        self.state.pace.add_steps(self.machine.as_mut().map_or(0, |machine| machine.take_expression_steps()));
        if Semantics::of(self.interpreter).large_data && self.state.wants_checkpoint() {
            Box::pin(self.write_checkpoint()).await?;
        }
        let now = self.deps.clock.now();
        for command in self.state.next(now).map_err(failed)? {
            match command {
                ExecutionCommand::Start(start) => self.start(*start, now)?,
                ExecutionCommand::Cancel(path) => {
                    if let Some(stopper) = self.stoppers.get(&path) {
                        stopper.cancel();
                    }
                }
                ExecutionCommand::Send(mut records) => {
                    self.add_succession(&mut records.next);
                    // The job may run elsewhere once it is handed back, so nothing of it may continue here.
                    if records.next == Next::HandBack {
                        self.deps.effects.end_job(records.job).await;
                    }
                    (self.send)(records);
                }
                ExecutionCommand::SaveLocally { from, records } => {
                    self.saving = Some(self.deps.own_journal.write(self.held_job, self.finish_within, from, records));
                }
            }
        }
        Ok(())
    }

    /// Replaces the completion of a workflow that continues as new.
    fn add_succession(&self, next: &mut Next) {
        if let Next::Complete { output } = next
            && let Some(machine) = &self.machine
            && let Some(consumed) = machine.succession()
        {
            *next = Next::ContinueAsNew(Box::new(Succession::new(output.clone(), machine.first_number(), consumed)));
        }
    }

    /// Journals the state of the machine, unless it is too large or cannot be saved now.
    async fn write_checkpoint(&mut self) -> Result<(), ExitReason> {
        let (earlier_runs, now) = (self.state.earlier_runs.clone(), self.deps.clock.now());
        let saved = self.run_machine(move |machine, _| {
            let checkpoint = machine.snapshot().map(|bytes| Checkpoint { machine: bytes.into(), earlier_runs });
            Ok((Vec::new(), checkpoint.map(|checkpoint| (checkpoint.machine.as_slice().len(), checkpoint.event(now)))))
        });
        let (bytes, event) = saved.await?.flatten().unwrap_or_default();
        event.map_or(Ok(()), |event| self.state.append_own(event)).map_err(failed)?;
        self.state.pace.restart(bytes);
        Ok(())
    }

    /// Applies new events.
    async fn apply_events(&mut self, events: Vec<Event>) -> Result<(), ExitReason> {
        let node = self.deps.node;
        self.run_machine(move |machine, progress| Ok((input::apply_events(machine, node, events, progress)?, ())))
            .await
            .map(drop)
    }

    /// Runs `work` with the machine on an interpreter thread. Returns its result, or `None` without a machine.
    async fn run_machine<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut dyn JobMachine, &StepProgress) -> Result<(Vec<AppliedEvent>, T), Error> + Send + 'static,
    ) -> Result<Option<T>, ExitReason> {
        let Some(mut machine) = self.machine.take() else { return Ok(None) };
        let source = self.deps.task_events.source();
        machine.watch_tasks(source.is_some());
        let own_events = std::mem::take(&mut self.state.own_events);
        let result = self.interpret(move |progress| {
            own_events.into_iter().for_each(|event| machine.note(&event));
            let done = work(&mut *machine, progress)?;
            Ok::<_, Error>((machine, done))
        });
        let Some((mut machine, (applied, more))) = result.await? else { return Ok(None) };
        applied.into_iter().try_for_each(|applied| self.state.apply(applied)).map_err(failed)?;
        self.unpublished.add(source.as_deref(), &mut *machine, self.state.written_len());
        self.machine = Some(machine);
        Ok(Some(more))
    }

    /// Fails the job, because it would fail on every robot.
    async fn fail(&mut self, reason: String) -> EndKind {
        let error = ErrorObject::standard("runtime", 500, "the job cannot be run", reason);
        let Ok(error) = serde_json::to_vec(&error) else { return EndKind::HandedBack };
        let next = Next::Fail { error: Content::inline(error) };
        let HeldJob { job, fence } = self.held_job;
        let from = self.state.committed_len();
        (self.send)(Box::new(Records { job, fence, from, records: Vec::new(), next }));
        loop {
            match self.controls.next().await {
                Control::Abort => return EndKind::Stopped,
                Control::Committed { is_over: true, .. } => return EndKind::Finished,
                _ => {}
            }
        }
    }

    /// Saves the uncommitted results of steps that do not run again, so that the robot delivers them later. `None` without any.
    async fn save_results(&mut self) -> Option<EndKind> {
        let (from, records) = self.state.unsaved_results()?;
        let saved = self.deps.own_journal.write(self.held_job, self.finish_within, from, records).await;
        if let Err(error) = &saved {
            tracing::error!(error = %fleet_core::error::chain(error), "cannot save the result of a step");
        }
        saved.ok().map(|()| EndKind::JournalPending)
    }

    fn cancel_all(&self) {
        self.stoppers.values().for_each(Stopper::cancel);
    }

    /// Cancels all effects and completes the current write: the own journal must be complete before it is delivered or
    /// deleted.
    async fn cancel_and_wait(&mut self) {
        self.cancel_all();
        while self.effects.next().await.is_some() {}
        if let Some(writing) = self.saving.take()
            && let Err(error) = writing.await
        {
            tracing::error!(
                job = %self.held_job.job, error = %fleet_core::error::chain(&error),
                "cannot write the last records of a job"
            );
        }
    }
}

fn failed(error: Error) -> ExitReason {
    ExitReason::Failed(error.to_string())
}

async fn delete_own_journal(deps: &ExecutionDeps, held_job: HeldJob) {
    if let Err(error) = deps.own_journal.forget(held_job).await {
        // It will be delivered again after the next start, which changes nothing.
        tracing::warn!(
            job = %held_job.job, error = %fleet_core::error::chain(&error),
            "cannot delete a delivered journal"
        );
    }
}

async fn written(
    saving: &mut Option<BoxFuture<'static, Result<(), fleet_core::Error>>>,
) -> Result<(), fleet_core::Error> {
    match saving {
        Some(writing) => writing.await,
        None => std::future::pending().await,
    }
}

async fn sleep(wait: Option<Duration>) {
    tokio::time::sleep(wait.unwrap_or_default()).await;
}

#[cfg(test)]
#[path = "runner_tests.rs"]
mod tests;

#[cfg(test)]
#[path = "frozen_tests.rs"]
mod frozen_tests;

#[cfg(test)]
#[path = "listening_tests.rs"]
mod listening_tests;
