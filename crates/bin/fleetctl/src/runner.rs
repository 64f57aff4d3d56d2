//! Runs one workflow in this process. The interpreter ([`Machine`]) decides every step; this driver adds the clock,
//! timers, effects and Ctrl-C. There is no journal: the run ends with the process.

mod files;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, JobId, SystemClock, Timestamp};
use fleet_effects::{EffectContext, EffectReport, Effects, Interruption, Lease, Stopper};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::{Command, EffectPath, OnLost};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::approval::ApprovalQuestion;
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::{INTERPRETER_VERSION, Listener, Machine, TaskReport, TaskState, on_big_stack};
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::commands::{approval, is_interactive};
use crate::error::internal;
use crate::{progress, render};

/// The result of a run.
#[derive(Debug)]
pub(crate) enum Ended {
    /// The workflow completed with this output.
    Completed(Value),
    /// The workflow failed with this error.
    Failed(ErrorObject),
    /// Ctrl-C ended the run.
    Interrupted,
}

/// An effect that has ended.
struct Finished {
    path: EffectPath,
    started: Timestamp,
    report: EffectReport,
}

/// One run.
pub(crate) struct Runner {
    machine: Machine,
    effects: Effects,
    job_id: JobId,
    node_name: &'static str,
    /// Tasks as last printed; `None` if tasks are not printed.
    shown: Option<Vec<TaskReport>>,
    timers: BTreeMap<EffectPath, Timestamp>,
    running: JoinSet<Finished>,
    stoppers: BTreeMap<EffectPath, Stopper>,
    /// The events that the workflow emitted. It receives no others.
    events: Vec<CloudEvent>,
    /// Events that are being emitted.
    emitting: BTreeMap<EffectPath, CloudEvent>,
    /// The folder for files that tools return.
    folder: PathBuf,
    /// Whether Ctrl-C has begun a cleanup. That also holds for a successor.
    is_cancelled: bool,
}

impl Runner {
    /// A run of `machine` that has not started. `verbose` prints its tasks. The job's files are saved in `folder`.
    pub(crate) fn new(
        machine: Machine,
        effects: Effects,
        job_id: JobId,
        node_name: &'static str,
        verbose: bool,
        folder: Option<PathBuf>,
    ) -> Self {
        let shown = verbose.then(Vec::new);
        Self {
            machine,
            effects,
            job_id,
            node_name,
            shown,
            timers: BTreeMap::new(),
            running: JoinSet::new(),
            stoppers: BTreeMap::new(),
            events: Vec::new(),
            emitting: BTreeMap::new(),
            is_cancelled: false,
            folder: folder.unwrap_or_else(|| std::env::temp_dir().join(format!("fleet-{job_id}"))),
        }
    }

    /// Runs to the end. No effect or process remains afterwards.
    pub(crate) async fn run(mut self) -> Result<Ended, Error> {
        let unstarted = self.machine.clone();
        let ended = loop {
            let ended = self.drive().await;
            self.stoppers.values().for_each(Stopper::cancel);
            while self.running.join_next().await.is_some() {}
            self.show_warnings();

            match (ended, self.machine.succession().cloned()) {
                (Ok(Ended::Completed(input)), Some(consumed)) => {
                    self.effects.end_job(self.job_id).await;
                    self.continue_as_new(&unstarted, &input, &consumed);
                }
                (ended, _) => break ended,
            }
        };
        self.effects.end_all().await;
        ended
    }

    /// Prepares the successor of the ended job, which has read the events at the positions in `consumed`.
    fn continue_as_new(&mut self, unstarted: &Machine, input: &Value, consumed: &BTreeSet<u64>) {
        self.job_id = JobId::generate();
        self.machine = unstarted.for_job(self.job_id.to_string(), input);
        self.shown = self.shown.take().map(|_| Vec::new());
        self.timers.clear();
        self.stoppers.clear();
        self.emitting.clear();

        let events = (1_u64..).zip(std::mem::take(&mut self.events));
        self.events = events.filter(|(position, _)| !consumed.contains(position)).map(|(_, event)| event).collect();
    }

    async fn drive(&mut self) -> Result<Ended, Error> {
        let mut event = Event::started(SystemClock.now().0);
        loop {
            if let Some(ended) = self.apply(&event)? {
                return Ok(ended);
            }
            if self.is_cancelled && matches!(event, Event::Started { .. }) {
                event = Event::Cancelled { at_ms: SystemClock.now().0 };
                continue;
            }
            if let Some(read) = self.read_events()? {
                event = read;
                continue;
            }
            if self.running.is_empty() && self.timers.is_empty() && !self.machine.listeners().is_empty() {
                let needs_request = self.machine.listeners().iter().any(Listener::takes_requests);
                return Err(if needs_request { no_request_source() } else { no_event_source() });
            }
            event = tokio::select! {
                stop = tokio::signal::ctrl_c() => {
                    stop.map_err(|source| internal("listen for Ctrl-C", source))?;
                    if !self.machine.can_begin_cleanup() {
                        return Ok(Ended::Interrupted);
                    }
                    say("Cleaning up. Press Ctrl-C again to stop at once.");
                    self.is_cancelled = true;
                    Event::Cancelled { at_ms: SystemClock.now().0 }
                }
                event = next_event(&mut self.running, &mut self.timers) => event?,
            };
            if let Event::EffectEnded { path, stdout_tail, stderr_tail, .. } = &event {
                self.stoppers.remove(path);
                self.events.extend(self.emitting.remove(path));
                if self.shown.is_some() {
                    [stdout_tail, stderr_tail].iter().flat_map(|tail| tail.lines()).for_each(show_output);
                }
            }
        }
    }

    /// Applies `event` and runs the resulting commands, up to the end of the workflow.
    fn apply(&mut self, event: &Event) -> Result<Option<Ended>, Error> {
        let mut events = vec![event.clone()];
        while let Some(event) = events.pop() {
            let machine = &mut self.machine;
            let commands = tokio::task::block_in_place(|| on_big_stack(|| machine.apply(&event)))
                .map_err(|source| internal("start a thread", source))?;
            self.show_tasks();
            for command in commands {
                match command {
                    Command::Start { path, effect, on_lost, deadline_ms, .. } => {
                        if on_lost == OnLost::Fail {
                            events.push(Event::EffectStarted { path: path.clone(), at_ms: SystemClock.now().0 });
                        }
                        self.start(path, effect, deadline_ms);
                    }
                    Command::Cancel { path } => {
                        if let Some(stopper) = self.stoppers.remove(&path) {
                            stopper.cancel();
                        }
                    }
                    Command::Interrupt { path, due_ms } => {
                        if let Some(stopper) = self.stoppers.get(&path) {
                            stopper.interrupt(Timestamp(due_ms));
                        }
                    }
                    Command::SetTimer { path, due_ms } => {
                        self.timers.insert(path, Timestamp(due_ms));
                    }
                    Command::CancelTimer { path } => {
                        self.timers.remove(&path);
                    }
                    // Without a fleet there are no child jobs.
                    Command::AwaitChild { .. } => {}
                    Command::Complete { output } => return Ok(Some(Ended::Completed(output))),
                    Command::Fail { error } => return Ok(Some(Ended::Failed(error))),
                }
            }
        }
        Ok(None)
    }

    /// The next step of a listener that has not read all events.
    fn read_events(&self) -> Result<Option<Event>, Error> {
        let (machine, at_ms) = (&self.machine, SystemClock.now().0);
        for Listener { path, read, .. } in machine.listeners() {
            let from = usize::try_from(read).unwrap_or(usize::MAX);
            for (position, event) in (1..).zip(&self.events).skip(from) {
                let wants = tokio::task::block_in_place(|| on_big_stack(|| machine.wants(&path, position, event)));
                if wants.map_err(|source| internal("start a thread", source))? {
                    let cloud_event = event.clone();
                    return Ok(Some(Event::EventReceived { path, position, at_ms, cloud_event }));
                }
            }
            let position = self.events.len() as u64;
            if position > read {
                return Ok(Some(Event::EventsRead { path, position, at_ms, has_gap: false }));
            }
        }
        Ok(None)
    }

    fn start(&mut self, path: EffectPath, effect: Effect, deadline_ms: Option<u64>) {
        match &effect {
            // With `--verbose`, the output of all effects is printed when they end.
            Effect::Log(line) if self.shown.is_none() => line.lines().for_each(say),
            Effect::Emit(event) => drop(self.emitting.insert(path.clone(), event.clone())),
            Effect::Http(_)
            | Effect::Grpc(_)
            | Effect::Mcp(_)
            | Effect::A2a(_)
            | Effect::Process(_)
            | Effect::Resource(_)
            | Effect::Message(_)
            | Effect::Workflow(_)
            | Effect::Secret(_)
            | Effect::Tool(_)
            | Effect::Log(_)
            | Effect::Code(_)
            | Effect::Approval(_) => {}
        }
        let (stopper, cancelled, grace) = Stopper::channels();
        self.stoppers.insert(path.clone(), stopper);
        let context = EffectContext {
            job: self.job_id,
            node_name: self.node_name.into(),
            interpreter: INTERPRETER_VERSION,
            path: path.clone(),
            earlier_runs: 0,
            inherited: self.machine.inherited_key(&path, &BTreeMap::new()).map(|inherited| Box::new(inherited.key)),
            cancelled,
            grace,
            deadline: deadline_ms.map(Timestamp),
            lease: Lease::unlimited(),
            workplace: None,
        };
        let (effects, folder) = (self.effects.clone(), self.folder.clone());
        let prints = self.shown.is_none() && matches!(effect.without_secrets(), Effect::Code(_));
        self.running.spawn(async move {
            let started = SystemClock.now();
            let mut report = match effect {
                Effect::Approval(question) if is_interactive() => decide(*question, context.cancelled).await,
                effect => effects.run(context, &effect).await,
            };
            for output in [&report.stdout, &report.stderr].into_iter().filter(|_| prints) {
                String::from_utf8_lossy(output).lines().for_each(say);
            }
            files::save(&folder, &mut report);
            Finished { path, started, report }
        });
    }

    fn show_warnings(&self) {
        for task in self.machine.tasks() {
            if let Some(warning) = &task.warning {
                say(&format!("Warning for {}: {warning}", task.name));
            }
        }
    }

    /// Prints the tasks that changed.
    fn show_tasks(&mut self) {
        let Some(shown) = &mut self.shown else { return };
        let now = self.machine.tasks();
        for (position, task) in now.iter().enumerate() {
            let before = shown.get(position);
            let is_same = before.is_some_and(|before| {
                (before.state, before.runs, before.attempt) == (task.state, task.runs, task.attempt)
            });
            if !is_same && task.state != TaskState::Pending {
                render::say(&render::one_line(&format!(
                    "  {:<10} {}",
                    fleet_operations::words::state(word(task.state)),
                    task.pointer
                )));
            }
        }
        *shown = now;
    }
}

/// Asks for a decision at this terminal, as long as the workflow waits for it.
async fn decide(question: ApprovalQuestion, mut cancelled: watch::Receiver<bool>) -> EffectReport {
    tokio::select! {
        biased;
        _ = cancelled.wait_for(|is_cancelled| *is_cancelled) => EffectReport::interrupted(Interruption::Cancelled),
        outcome = approval::decide(question) => EffectReport::of(outcome),
    }
}

/// The workflow waits for an event, and no running task can emit one.
fn no_event_source() -> Error {
    let message =
        "the workflow waits for an event, but without a fleet it receives only the events that it emits itself";
    Error::new(ErrorKind::FailedPrecondition, message)
        .with_next_step("Submit the workflow to a fleet, then publish the event with `fleetctl event publish`.")
}

fn no_request_source() -> Error {
    Error::new(ErrorKind::FailedPrecondition, "the workflow waits for a request, but without a fleet it receives none")
        .with_next_step("Submit the workflow to a fleet, then use `fleetctl job send`.")
}

/// The next event: an effect ended or a timer is due. Never completes if there is neither.
async fn next_event(
    running: &mut JoinSet<Finished>,
    timers: &mut BTreeMap<EffectPath, Timestamp>,
) -> Result<Event, Error> {
    loop {
        let due = timers.iter().min_by_key(|(path, due)| (**due, *path)).map(|(path, due)| (path.clone(), *due));
        tokio::select! {
            Some(finished) = running.join_next() => {
                let finished = finished.map_err(|source| internal("run an effect", source.into()))?;
                // The interpreter needs no result of a cancelled effect.
                if let Some(ended) = effect_ended(finished) {
                    return Ok(ended);
                }
            }
            path = reached(due) => {
                timers.remove(&path);
                return Ok(Event::TimerFired { path, at_ms: SystemClock.now().0 });
            }
        }
    }
}

/// The event for the end of an effect; `None` if the effect was cancelled, because nobody waits for its result.
fn effect_ended(finished: Finished) -> Option<Event> {
    let EffectReport { outcome, stdout_tail, stderr_tail, warnings, session, files, .. } = finished.report;
    Some(Event::EffectEnded {
        path: finished.path,
        started_ms: finished.started.0,
        at_ms: SystemClock.now().0,
        outcome: outcome.ok()?,
        stdout_tail,
        stderr_tail,
        warnings,
        session,
        files: files.into_iter().map(|(file, _)| file).collect(),
    })
}

/// Completes with the timer's path when it is due; never completes without a timer.
async fn reached(due: Option<(EffectPath, Timestamp)>) -> EffectPath {
    let Some((path, due)) = due else { return std::future::pending().await };
    loop {
        let remaining = due.saturating_since(SystemClock.now());
        if remaining.is_zero() {
            return path;
        }
        // In steps, because the wall clock may be changed while this waits.
        tokio::time::sleep(remaining.min(Duration::from_secs(60))).await;
    }
}

/// Prints a line of the workflow in place of the progress line.
fn say(line: &str) {
    progress::show("");
    render::say(&render::plain(line));
}

fn show_output(line: &str) {
    render::say(&format!("             | {}", render::plain(line)));
}

fn word(state: TaskState) -> &'static str {
    match state {
        TaskState::Pending => "pending",
        TaskState::Running => "running",
        TaskState::Waiting => "waiting",
        TaskState::Suspended => "suspended",
        TaskState::Completed => "completed",
        TaskState::Faulted => "faulted",
        TaskState::Cancelled => "cancelled",
    }
}
