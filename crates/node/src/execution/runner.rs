//! Runs one job: executes the steps that [`ExecutionState`] returns.
//!
//! It returns only after all activity of the job on this robot has ended. The caller runs it in a `job` span; each
//! effect runs in a nested `task` span.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, watch};
use tracing::Instrument;

use fleet_core::limits::LARGE_DATA_SINCE;
use fleet_core::{BootInstant, Clock, NodeId, Timestamp};
use fleet_effect_api::Stopper;
use fleet_replication::Attention;
use fleet_replication::command::{Next, Records, Succession};
use fleet_store::record::{ApprovalRequest, ChildJob, Content, JournalMark, Payload, StopCause};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::Listener;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::Effect as EffectRequest;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome as EffectOutcome};

use super::beside::beside;
use super::checkpoint::Checkpoint;
use super::children;
use super::delivery::{self, Reading};
use super::input::{self, AppliedEvent, InertMachine};
use super::interpreter_pool::{InterpreterPool, PoolResult, StepProgress};
use super::site_events::SiteEvents;
use super::state::{EffectStart, ExecutionCommand, ExecutionState, NextInput};
use super::stored_replay::StoredReplay;
use super::task_events::{TaskEventPublisher, UnpublishedEvents};
use crate::Error;
use crate::decisions::session::{EndKind, HeldJob};
use crate::ports::{EffectContext, EffectReport, Effects, Interpreter, Interruption, JobMachine, Lease, OwnJournal};

/// Retry interval for reading events.
const READ_RETRY: Duration = Duration::from_millis(200);
/// How often a job looks whether the probation of the site's time has ended.
const PROBATION_CHECK_EVERY: Duration = Duration::from_secs(1);
/// How long due timers are delayed while events cannot be read.
const TIMERS_WAIT_MAX: Duration = Duration::from_secs(5);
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
    /// The robot is disconnected, and the job continues.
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

struct Effect {
    path: EffectPath,
    follow_up: EffectFollowUp,
    started: Timestamp,
    report: EffectReport,
}

/// Additional content of an effect's record.
enum EffectFollowUp {
    Nothing,
    /// An event to publish.
    Event(CloudEvent),
    /// A child job or an approval to start.
    Child {
        /// Its id.
        job: String,
        /// The version of the child's workflow; empty for an approval.
        version: String,
        /// The mark that starts it.
        mark: JournalMark,
    },
}

impl EffectFollowUp {
    fn of_child(child: ChildJob) -> Self {
        Self::Child {
            job: child.job.to_string(),
            version: child.spec.workflow.version.clone(),
            mark: JournalMark::ChildBegun(Box::new(child)),
        }
    }

    fn of_approval(request: ApprovalRequest) -> Self {
        Self::Child {
            job: request.approval.to_string(),
            version: String::new(),
            mark: JournalMark::ApprovalAsked(Box::new(request)),
        }
    }
}

/// A running execution.
struct Execution<'a> {
    deps: &'a ExecutionDeps,
    held_job: HeldJob,
    interpreter: u32,
    finish_within: Duration,
    lease: Lease,
    send: &'a (dyn Fn(Box<Records>) + Send + Sync),
    /// The machine; `None` while it is on an interpreter thread.
    machine: Option<Box<dyn JobMachine>>,
    state: ExecutionState,
    effects: FuturesUnordered<BoxFuture<'static, Effect>>,
    stoppers: BTreeMap<EffectPath, Stopper>,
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
    mut control: mpsc::Receiver<Control>,
    send: &(dyn Fn(Box<Records>) + Send + Sync),
) -> EndKind {
    let _held_spec = job.finish_within.map(|_| deps.site_events.hold_spec(job.held_job.job));
    let committed = job.journal_len();
    let mut execution = Execution {
        deps,
        held_job: job.held_job,
        interpreter: job.interpreter,
        finish_within: job.finish_within.unwrap_or_default(),
        lease,
        send,
        machine: None,
        state: ExecutionState::new(deps.node, job.held_job.job, job.held_job.fence, committed),
        effects: FuturesUnordered::new(),
        stoppers: BTreeMap::new(),
        saving: None,
        revision: deps.site_events.revision(),
        attention: None,
        unreadable_since: None,
        unpublished: UnpublishedEvents::default(),
        is_resumed: committed > 0,
    };
    let exit = match execution.begin(job, &control).await {
        Ok(()) => execution.run_loop(&mut control).await,
        Err(exit) => exit,
    };
    execution.cancel_and_wait().await;
    if matches!(exit, ExitReason::Ended(EndKind::Finished)) && execution.state.has_saved() {
        delete_own_journal(deps, execution.held_job).await;
    }
    match exit {
        ExitReason::Ended(how) => how,
        ExitReason::Failed(reason) => {
            tracing::error!(job = %execution.held_job.job, reason, "an execution failed");
            execution.fail(reason, &mut control).await
        }
    }
}

impl Execution<'_> {
    /// Builds the machine by replaying the journal.
    async fn begin(&mut self, job: AssignedJob, control: &mpsc::Receiver<Control>) -> Result<(), ExitReason> {
        let interpreter = Arc::clone(&self.deps.interpreter);
        let node = self.deps.node;
        let now = self.deps.clock.now();
        let source = self.deps.task_events.source();
        let has_audience = source.is_some();

        // A long journal does not come with the assignment, but from the state.
        let begun = if job.stored_len.is_some() {
            let is_aborted = || control.is_closed();
            let stored = StoredReplay { deps: self.deps, job: Arc::new(job), has_audience, is_aborted: &is_aborted };
            let replayed = Box::pin(stored.run()).await.map_err(ExitReason::Ended)?;
            let Some(replay) = self.handle_result(replayed)? else { return Ok(()) };
            self.deps.interpreter_pool.run(move |progress| replay.finish(progress)).await
        } else {
            let replay =
                move |progress: &StepProgress| input::replay(&*interpreter, &job, node, now, has_audience, progress);
            self.deps.interpreter_pool.run(replay).await
        };
        let Some((mut machine, state)) = self.handle_result(begun)? else { return Ok(()) };

        tracing::Span::current().record("workflow", machine.workflow());
        self.unpublished.add(source.as_deref(), &mut *machine, state.written_len());
        self.unpublished.publish(&self.deps.task_events, state.committed_len());

        self.machine = Some(machine);
        self.state = state;
        Ok(())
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

    async fn run_loop(&mut self, control: &mut mpsc::Receiver<Control>) -> ExitReason {
        loop {
            let probation_from = self.deps.clock.probation_from().filter(|_| self.is_resumed);
            self.state.set_probation(probation_from);
            if let Err(exit) = self.run_steps().await {
                return exit;
            }
            let wait = self.wait().into_iter().chain(probation_from.map(|_| PROBATION_CHECK_EVERY)).min();
            tokio::select! {
                // Control messages have priority.
                biased;
                handle_control = control.recv() => {
                    if let Err(exit) = self.handle_control(handle_control.unwrap_or(Control::Abort)) {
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

    /// Timeout until the next check; `None` waits for an event.
    fn wait(&self) -> Option<Duration> {
        let wait = self.state.next_check().map(|due| due.saturating_since(self.deps.clock.now()));
        if self.unreadable_since.is_some() {
            // Due timers already wait for the events.
            let later = wait.filter(|wait| !wait.is_zero());
            return Some(later.map_or(READ_RETRY, |wait| wait.min(READ_RETRY)));
        }
        if self.state.is_behind(*self.revision.borrow()) { Some(Duration::ZERO) } else { wait }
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

        if self.interpreter >= LARGE_DATA_SINCE && self.state.wants_checkpoint() {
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
                    self.deps.site_events.adapt(self.held_job, &mut records.next);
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

    /// Asks the interrupted effects to stop. Returns the ends of those that do not run here.
    fn interrupt_effects(&mut self) -> Vec<Event> {
        let mut ends = Vec::new();
        for (path, due) in self.state.take_interrupted() {
            if let Some(stopper) = self.stoppers.get(&path) {
                stopper.interrupt(due);
            } else {
                let outcome = EffectOutcome::Err(ErrorObject::interrupted());
                ends.push(Event::effect_ended(path, self.deps.clock.now().0, outcome));
            }
        }
        ends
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

    /// Processes the next events, results or timers. `false` if there are none.
    async fn process_input(&mut self, revision: u64) -> Result<bool, ExitReason> {
        self.attention = self.state.is_waiting_for_site().then(|| self.deps.site_events.attend()).flatten();

        let now = self.deps.clock.now();
        let is_read = match self.state.next_input(now, revision) {
            NextInput::Events(listeners) => Some(self.read_events(&listeners, revision, now).await?),
            NextInput::Children => Some(self.read_children(revision, now).await?),
            NextInput::Timers(_) => None,
        };
        let due = match is_read {
            Some(true) => {
                self.unreadable_since = None;
                return Ok(true);
            }
            Some(false) => {
                let tried = self.deps.clock.boot_now();
                let since = *self.unreadable_since.get_or_insert(tried);
                let waits = tried.saturating_since(since) < TIMERS_WAIT_MAX;
                if waits { Vec::new() } else { self.state.due_timers(now) }
            }
            None => {
                self.unreadable_since = None;
                self.state.due_timers(now)
            }
        };
        if due.is_empty() {
            return Ok(false);
        }
        let events = due.into_iter().map(|path| Event::TimerFired { path, at_ms: now.0 }).collect();
        self.apply_events(events).await?;
        Ok(true)
    }

    /// Processes a page of unread site events for all `listeners`. `false` if they cannot be read yet.
    async fn read_events(&mut self, listeners: &[Listener], revision: u64, now: Timestamp) -> Result<bool, ExitReason> {
        let first_number = self.machine.as_ref().and_then(|machine| machine.first_number());
        let mut readings = Vec::new();
        for listeners in delivery::sharing_pages(listeners) {
            let reading = self.deps.site_events.read(self.held_job, &listeners[0], first_number);
            match beside(&mut self.effects, Box::pin(reading)).await {
                Ok(Some(page)) => readings.push(Reading { listeners, page }),
                Ok(None) => return Ok(false),
                Err(error) => {
                    tracing::warn!(error = %fleet_core::error::chain(&error), "cannot read site events; retrying");
                    return Ok(false);
                }
            }
        }

        let node = self.deps.node;
        let delivered =
            self.run_machine(move |machine, progress| delivery::deliver(machine, node, &readings, now, progress));
        let current = delivered.await?.unwrap_or_default();
        for listener in listeners {
            self.state.set_partly_read(&listener.path);
        }
        for path in current {
            self.state.has_read(&path, revision);
        }
        Ok(true)
    }

    /// Processes the results of ended child jobs. `false` if they cannot be read yet.
    async fn read_children(&mut self, revision: u64, now: Timestamp) -> Result<bool, ExitReason> {
        let reading = self.deps.site_events.results(self.held_job, self.state.children());
        let ended = match beside(&mut self.effects, Box::pin(reading)).await {
            Ok(Some(ended)) => ended,
            Ok(None) => return Ok(false),
            Err(error) => {
                let error = fleet_core::error::chain(&error);
                tracing::warn!(error, "cannot read the result of a child job; retrying");
                return Ok(false);
            }
        };
        if !ended.has_more {
            self.state.set_children_read(revision);
        }
        let at_ms = now.0;
        let events =
            ended.results.into_iter().map(|(path, job, outcome)| Event::ChildEnded { path, at_ms, job, outcome });
        let events: Vec<Event> = events.collect();
        if !events.is_empty() {
            self.apply_events(events).await?;
        }
        Ok(true)
    }

    /// Starts an effect if the lease is valid now. Otherwise the job leaves this robot. Waiting for an abort is not
    /// enough: the robot does not send one if a response renews the lease in the same moment.
    fn start(&mut self, mut start: EffectStart, now: Timestamp) -> Result<(), ExitReason> {
        if !self.lease.is_live() {
            return Err(ExitReason::Ended(EndKind::HandedBack));
        }

        let path = start.path.clone();
        let (stopper, cancelled, grace) = Stopper::channels();
        self.stoppers.insert(path.clone(), stopper);
        let span = tracing::info_span!("task", task = start.task, path = start.path.0);

        // After a known outcome, the next attempt of the job needs a key of its own.
        let inherited = self.machine.as_ref().and_then(|machine| machine.inherited(&path));
        let inherited = inherited.filter(|_| start.earlier_runs == 0);
        if let Some(inherited) = &inherited
            && let EffectRequest::Workflow(request) = &mut start.effect
        {
            request.version.clone_from(&inherited.version);
        }

        let context = EffectContext {
            inherited: inherited.map(|inherited| Box::new(inherited.key)),
            job: self.held_job.job,
            node_name: Arc::clone(&self.deps.node_name),
            interpreter: self.interpreter,
            path: start.path,
            earlier_runs: start.earlier_runs,
            deadline: start.deadline,
            cancelled,
            grace,
            lease: self.lease.clone(),
        };
        let run = self.run(start.task, start.effect, context);

        let logged_run = async move {
            tracing::debug!("effect started");
            let (report, follow_up) = run.await;
            tracing::debug!(outcome = outcome_word(&report), "effect ended");
            Effect { path, follow_up, started: now, report }
        };
        self.effects.push(Box::pin(logged_run.instrument(span)));
        Ok(())
    }

    /// Runs `effect` of the task at the pointer `task`. Returns its report with the additional content of its record.
    fn run(
        &self,
        task: String,
        effect: EffectRequest,
        context: EffectContext,
    ) -> BoxFuture<'static, (EffectReport, EffectFollowUp)> {
        let follow_up = match effect {
            EffectRequest::Workflow(request) => {
                let site = self.deps.site_events.clone();
                let effects = Arc::clone(&self.deps.effects);
                let child = children::prepare(site, effects, self.held_job, context.child_job(), request);
                return Box::pin(prepared(context.cancelled, async move { child.await.map(EffectFollowUp::of_child) }));
            }
            EffectRequest::Approval(question) => {
                let site = self.deps.site_events.clone();
                let approval = children::prepare_approval(site, self.held_job, context.child_job(), task, *question);
                return Box::pin(prepared(context.cancelled, async move {
                    approval.await.map(EffectFollowUp::of_approval)
                }));
            }

            EffectRequest::Emit(ref event) => EffectFollowUp::Event(event.clone()),
            EffectRequest::Http(_)
            | EffectRequest::Grpc(_)
            | EffectRequest::Mcp(_)
            | EffectRequest::A2a(_)
            | EffectRequest::Process(_)
            | EffectRequest::Resource(_)
            | EffectRequest::Message(_)
            | EffectRequest::Tool(_)
            | EffectRequest::Code(_)
            | EffectRequest::Log(_)
            | EffectRequest::Secret(_) => EffectFollowUp::Nothing,
        };

        let run = self.deps.effects.run(effect, context);
        Box::pin(async move { (run.await, follow_up) })
    }

    async fn effect_ended(&mut self, ended: Effect) -> Result<(), ExitReason> {
        self.stoppers.remove(&ended.path);
        if self.state.has_left() || !self.state.is_required(&ended.path) {
            return Ok(());
        }
        let EffectReport { outcome, stdout_tail, stderr_tail, warnings, session, files, notices, .. } = ended.report;
        let Ok(outcome) = outcome else {
            self.state.interrupted(&ended.path);
            // The effect is still required, so its lease expired, or a guard did not receive the renewal. Leaves the
            // robot as in `start`.
            let lease_expired = self.state.is_required(&ended.path);
            return if lease_expired { Err(ExitReason::Ended(EndKind::HandedBack)) } else { Ok(()) };
        };
        let (path, at_ms) = (ended.path, self.deps.clock.now().0);
        self.state.add_notices(notices, at_ms).map_err(failed)?;
        let event = match (ended.follow_up, outcome) {
            (EffectFollowUp::Event(cloud_event), EffectOutcome::Ok(_)) => {
                Event::EventEmitted { path, at_ms, cloud_event }
            }
            (EffectFollowUp::Child { job, version, mark }, EffectOutcome::Ok(_)) => {
                return self.begin_child(Event::ChildBegun { path, at_ms, job, version }, mark).await;
            }
            (_, outcome) => {
                let started_ms = ended.started.0;
                let files = files.into_iter().map(|(file, _)| file).collect();
                Event::EffectEnded {
                    path,
                    started_ms,
                    at_ms,
                    outcome,
                    stdout_tail,
                    stderr_tail,
                    warnings,
                    session,
                    files,
                }
            }
        };
        self.apply_events(vec![event]).await
    }

    /// Journals the start of a child job or an approval; the committed record starts it.
    async fn begin_child(&mut self, event: Event, mark: JournalMark) -> Result<(), ExitReason> {
        let node = self.deps.node;
        let begun = self.run_machine(move |machine, progress| {
            let mut applied = input::apply_events(machine, node, vec![event], progress)?;
            if let Some(first) = applied.first_mut() {
                first.record.mark = mark;
            }
            Ok((applied, ()))
        });
        begun.await.map(drop)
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
        let result = self.deps.interpreter_pool.run(move |progress| {
            own_events.into_iter().for_each(|event| machine.note(&event));
            let done = work(&mut *machine, progress)?;
            Ok::<_, Error>((machine, done))
        });
        let result = result.await;
        let Some((mut machine, (applied, more))) = self.handle_result(result)? else { return Ok(None) };
        applied.into_iter().try_for_each(|applied| self.state.apply(applied)).map_err(failed)?;
        self.unpublished.add(source.as_deref(), &mut *machine, self.state.written_len());
        self.machine = Some(machine);
        Ok(Some(more))
    }

    /// Fails the job, because it would fail on every robot.
    async fn fail(&mut self, reason: String, control: &mut mpsc::Receiver<Control>) -> EndKind {
        let error = ErrorObject::standard("runtime", 500, "the job cannot be run", reason);
        let Ok(error) = serde_json::to_vec(&error) else { return EndKind::HandedBack };
        let next = Next::Fail { error: Content::inline(error) };
        let HeldJob { job, fence } = self.held_job;
        let from = self.state.committed_len();
        (self.send)(Box::new(Records { job, fence, from, records: Vec::new(), next }));
        loop {
            match control.recv().await {
                None | Some(Control::Abort) => return EndKind::Stopped,
                Some(Control::Committed { is_over: true, .. }) => return EndKind::Finished,
                Some(_) => {}
            }
        }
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

/// Prepares `child` unless the effect is cancelled. Returns the effect's report and the child.
async fn prepared(
    mut cancelled: watch::Receiver<bool>,
    child: impl Future<Output = Result<EffectFollowUp, ErrorObject>>,
) -> (EffectReport, EffectFollowUp) {
    let child = tokio::select! {
        biased;
        _ = cancelled.wait_for(|is_cancelled| *is_cancelled) => None,
        child = child => Some(child),
    };
    match child {
        None => (EffectReport::interrupted(Interruption::Cancelled), EffectFollowUp::Nothing),
        Some(Err(error)) => (EffectReport::of(EffectOutcome::Err(error)), EffectFollowUp::Nothing),
        Some(Ok(child)) => (EffectReport::of(EffectOutcome::Ok(serde_json::Value::Null)), child),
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

/// How an effect has ended, for the log.
fn outcome_word(report: &EffectReport) -> &'static str {
    match &report.outcome {
        Ok(EffectOutcome::Ok(_)) => "result",
        Ok(EffectOutcome::Err(_)) => "error",
        Err(_) => "broken off",
    }
}
