//! Code that runs on the interpreter's threads: building a machine from its journal, and applying new events to it.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::limits::EVENT_RETENTION;
use fleet_core::{NodeId, Timestamp};
use fleet_journal::event::is_retried;
use fleet_model::jobs::record::JournalRecord;
use fleet_semantics::Semantics;
use fleet_store::Payload;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::retrying::{Effective, RetryFrom};
use fleet_workflow::machine::{Listener, retrying};

use super::checkpoint::Checkpoint;
use super::interpreter_pool::StepProgress;
use super::runner::AssignedJob;
use super::state::ExecutionState;
use super::takeover::Takeover;
use crate::Error;
use crate::ports::{Interpreter, JobMachine};

/// A new event after the machine has processed it.
#[derive(Debug)]
pub struct AppliedEvent {
    /// The event.
    pub event: Event,
    /// Its record.
    pub record: JournalRecord,
    /// The machine's commands after it.
    pub commands: Vec<Command>,
    /// Whether the workflow ended by its own timeout.
    pub is_timed_out: bool,
    /// The tasks that listen for site events after it.
    pub listeners: Vec<Listener>,
    /// If the workflow ended with an error: where another attempt can avoid it.
    pub retry_from: Option<RetryFrom>,
    /// Until when tool servers hold state of the job.
    pub sessions_until: Option<Timestamp>,
}

/// Task events of the last record are published again only within this time. Later the site would take them for new
/// events.
const REPUBLISH_WITHIN: Duration = Duration::from_secs(EVENT_RETENTION.as_secs() / 2);

/// Builds the machine and the execution state of `job` by replaying the journal that came with it.
pub fn replay(
    interpreter: &dyn Interpreter,
    job: &AssignedJob,
    node: NodeId,
    now: Timestamp,
    wants_task_events: bool,
    progress: &StepProgress,
) -> Result<(Box<dyn JobMachine>, ExecutionState), Error> {
    let mut replay = Replay::begin(interpreter, job, node, now, wants_task_events)?;
    let mut positions: Vec<u32> = (0..job.journal_len()).collect();
    if job.journal.iter().any(|record| is_retried(record.as_slice())) {
        // The replay reports a record that cannot be read.
        let outline = |record: &Payload| serde_json::from_slice(record.as_slice()).map(retrying::outline);
        if let Ok(outlines) = job.journal.iter().map(outline).collect() {
            let Effective { events, earlier_runs, .. } = retrying::effective(outlines, job.interpreter);
            positions = events.into_iter().map(|(position, _)| position).collect();
            replay.set_earlier_runs(earlier_runs);
        }
    }
    for position in positions {
        replay.add(position, &job.journal[position as usize], progress)?;
    }
    replay.set_last(job.journal.last());
    replay.finish(progress)
}

/// A machine and its execution state while they receive the records of a journal. An invalid definition or record fails
/// the job.
pub(super) struct Replay {
    /// `None` if the job has failed for that reason.
    machine: Option<Box<dyn JobMachine>>,
    state: ExecutionState,
    node: NodeId,
    now: Timestamp,
    /// Whether task events are wanted. Then the machine also records those of the last record, because its writer may have
    /// stopped before publishing them.
    wants_task_events: bool,
    scheduled_at: Option<Timestamp>,
    restored_at: u32,
    is_new_attempt: bool,
    means_once: bool,
}

impl Replay {
    pub(super) fn begin(
        interpreter: &dyn Interpreter,
        job: &AssignedJob,
        node: NodeId,
        now: Timestamp,
        wants_task_events: bool,
    ) -> Result<Self, Error> {
        let mut state = ExecutionState::new(node, job.held_job.job, job.held_job.fence, job.journal_len());
        let rules = fleet_core::JobRules { interpreter: job.interpreter, is_earlier: job.is_earlier };
        let begun = interpreter.begin(job.held_job.job, job.definition.as_slice(), rules, job.input.as_slice());
        if let Err(error) = &begun {
            state.fail(error)?;
        }
        let (machine, scheduled_at) = (begun.ok(), job.scheduled_at);
        let means_once = Semantics::of(job.interpreter).once_means_once;
        Ok(Self {
            machine,
            state,
            node,
            now,
            wants_task_events,
            scheduled_at,
            restored_at: 0,
            is_new_attempt: true,
            means_once,
        })
    }

    /// Skips the records before the `checkpoint` at `position`, if the machine can read it.
    pub(super) fn restore(&mut self, position: u32, checkpoint: Checkpoint) -> Result<(), Error> {
        let snapshot = checkpoint.machine.as_slice();
        let Some(outstanding) = self.machine.as_mut().and_then(|machine| machine.restore(snapshot)) else {
            return Ok(());
        };
        self.restored_at = position;
        self.state.pace.restart(snapshot.len());
        self.state.set_earlier_runs(checkpoint.earlier_runs);
        for (command, is_started) in outstanding {
            if let (Command::Start { path, .. }, true) = (&command, is_started) {
                self.state.replayed(&Event::EffectStarted { path: path.clone(), at_ms: self.now.0 });
            }
            if let Command::AwaitChild { path, .. } = &command
                && self.machine.as_ref().is_some_and(|machine| machine.child_has_cleanup(path))
            {
                self.state.note_child_cleanup(path);
            }
            self.state.add_commands(vec![command])?;
        }
        Ok(())
    }

    /// The position of the first record that it needs.
    pub(super) fn restored_at(&self) -> u32 {
        self.restored_at
    }

    pub(super) fn set_earlier_runs(&mut self, earlier_runs: BTreeMap<EffectPath, u32>) {
        self.state.set_earlier_runs(earlier_runs);
    }

    /// Tells it the last record of the journal.
    pub(super) fn set_last(&mut self, last: Option<&Payload>) {
        self.is_new_attempt = last.is_none_or(|last| is_retried(last.as_slice()));
    }

    /// Applies the next record that counts.
    pub(super) fn add(&mut self, position: u32, record: &Payload, progress: &StepProgress) -> Result<(), Error> {
        let Some(machine) = &mut self.machine else { return Ok(()) };
        progress.next_step();
        let event: Event = match serde_json::from_slice(record.as_slice()) {
            Ok(event) => event,
            Err(error) => {
                self.machine = None;
                self.state.forget_children();
                let detail = format!("cannot read a journal record: {error}");
                return self.state.fail(&ErrorObject::standard("runtime", 500, "journal damaged", detail));
            }
        };
        if position + 1 == self.state.committed_len() {
            let age = self.now.saturating_since(Timestamp(event.at_ms()));
            machine.watch_tasks(self.wants_task_events && age < REPUBLISH_WITHIN);
        }
        self.state.pace.add(record.as_slice().len() as u64);
        self.state.replayed(&event);
        let commands = machine.apply(&event);
        let retry_from = retry_from(&**machine, &event, &commands);
        self.state.add_commands(commands)?;
        self.state.may_retry(retry_from, &event, position);
        self.state.timed_out(machine.is_timed_out());
        Ok(())
    }

    /// Adds the events with which the job continues here.
    pub(super) fn finish(self, progress: &StepProgress) -> Result<(Box<dyn JobMachine>, ExecutionState), Error> {
        let Self { machine, mut state, node, now, .. } = self;
        let Some(mut machine) = machine else { return Ok((Box::new(InertMachine), state)) };
        machine.watch_tasks(self.wants_task_events);
        state.set_listeners(machine.listeners());
        let follows_failure = self.is_new_attempt && !state.is_new();
        let lost = state.lost_effects();
        if !state.is_new() {
            state.announce();
        }
        let scheduled_ms = self.scheduled_at.map(|time| time.0);
        let started = self.is_new_attempt.then_some(Event::Started { at_ms: now.0, scheduled_ms });
        let lost = lost.into_iter().map(|path| Event::EffectLost { path, at_ms: now.0 });
        for applied in apply_events(&mut *machine, node, lost.chain(started).collect(), progress)? {
            state.apply(applied)?;
        }
        if self.means_once {
            state.takeover = Takeover { paths: state.unrecorded_effects(), follows_failure };
        }
        Ok((machine, state))
    }
}

/// Where another attempt can avoid the error, if `event` ended the workflow with one.
fn retry_from(machine: &dyn JobMachine, event: &Event, commands: &[Command]) -> Option<RetryFrom> {
    let has_failed = matches!(commands.last(), Some(Command::Fail { .. }));
    if has_failed { machine.retry_from(event) } else { None }
}

/// Applies new events on `node`.
pub fn apply_events(
    machine: &mut dyn JobMachine,
    node: NodeId,
    events: Vec<Event>,
    progress: &StepProgress,
) -> Result<Vec<AppliedEvent>, Error> {
    let apply = |event| {
        progress.next_step();
        let record = JournalRecord::of_event(Some(node), &event).map_err(Error::store("encode a record"))?;
        let commands = machine.apply(&event);
        Ok(AppliedEvent {
            retry_from: retry_from(&*machine, &event, &commands),
            event,
            record,
            commands,
            is_timed_out: machine.is_timed_out(),
            listeners: machine.listeners(),
            sessions_until: machine.sessions_until(),
        })
    };
    events.into_iter().map(apply).collect()
}

/// The machine of a job that cannot run.
#[derive(Debug)]
pub(super) struct InertMachine;

impl JobMachine for InertMachine {
    fn apply(&mut self, _: &Event) -> Vec<Command> {
        Vec::new()
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        String::new()
    }
}
