//! Code that runs on the interpreter's threads: building a machine from its journal, and applying new events to it.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::limits::EVENT_RETENTION;
use fleet_core::{NodeId, Timestamp};
use fleet_journal::event::is_retried;
use fleet_store::record::{JournalRecord, Payload};
use fleet_workflow::machine::Listener;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{ErrorObject, Event};
use fleet_workflow::machine::retrying::{self, Effective, RetryFrom};

use super::interpreter_pool::StepProgress;
use super::runner::AssignedJob;
use super::site_events::Page;
use super::state::ExecutionState;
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

/// Builds the machine and the execution state of `job` by replaying its journal. An invalid definition fails the job.
/// If task events are wanted (`has_audience`), the machine also records those of the last record, because its writer
/// may have stopped before publishing them.
pub fn replay(
    interpreter: &dyn Interpreter,
    job: &AssignedJob,
    node: NodeId,
    now: Timestamp,
    has_audience: bool,
    progress: &StepProgress,
) -> Result<(Box<dyn JobMachine>, ExecutionState), Error> {
    let journal_len = u32::try_from(job.journal.len()).unwrap_or(u32::MAX);
    let mut state = ExecutionState::new(node, job.held_job.job, job.held_job.fence, journal_len);
    let begun = interpreter.begin(job.held_job.job, job.definition.as_slice(), job.interpreter, job.input.as_slice());
    let mut machine = match begun {
        Ok(machine) => machine,
        Err(error) => {
            state.fail(&error)?;
            return Ok((Box::new(InertMachine), state));
        }
    };
    let (events, earlier_runs) = counting_events(&job.journal);
    state.set_earlier_runs(earlier_runs);
    for event in events {
        progress.next_step();
        match event {
            Ok((position, event)) => {
                if position + 1 == journal_len {
                    let age = now.saturating_since(Timestamp(event.at_ms()));
                    machine.watch_tasks(has_audience && age < REPUBLISH_WITHIN);
                }
                state.replayed(&event);
                let commands = machine.apply(&event);
                let retry_from = retry_from(&*machine, &event, &commands);
                state.add_commands(commands)?;
                state.may_retry(retry_from, &event, position);
                state.timed_out(machine.is_timed_out());
            }
            Err(error) => {
                let detail = format!("cannot read a journal record: {error}");
                state.fail(&ErrorObject::standard("runtime", 500, "journal damaged", detail))?;
                return Ok((Box::new(InertMachine), state));
            }
        }
    }
    machine.watch_tasks(has_audience);
    state.set_listeners(machine.listeners());
    let lost = state.lost_effects();
    if !state.is_new() {
        state.announce();
    }
    let is_new_attempt = job.journal.last().is_none_or(|last| is_retried(last.as_slice()));
    let scheduled_ms = job.scheduled_at.map(|time| time.0);
    let started = is_new_attempt.then_some(Event::Started { at_ms: now.0, scheduled_ms });
    let lost = lost.into_iter().map(|path| Event::EffectLost { path, at_ms: now.0 });
    for applied in apply_events(&mut *machine, node, lost.chain(started).collect(), progress)? {
        state.apply(applied)?;
    }
    Ok((machine, state))
}

/// Events with their positions in the journal.
type NumberedEvents<'a> = Box<dyn Iterator<Item = Result<(u32, Event), serde_json::Error>> + 'a>;

/// The events of `journal` that count for the current attempt, and the known earlier runs of each effect.
fn counting_events(journal: &[Payload]) -> (NumberedEvents<'_>, BTreeMap<EffectPath, u32>) {
    let read = |record: &Payload| serde_json::from_slice::<Event>(record.as_slice());
    if !journal.iter().any(|record| is_retried(record.as_slice())) {
        // Reads one record at a time, because the journal can be large.
        let events = (0_u32..).zip(journal).map(move |(position, record)| read(record).map(|event| (position, event)));
        return (Box::new(events), BTreeMap::new());
    }
    match journal.iter().map(read).collect::<Result<Vec<_>, _>>() {
        Ok(events) => {
            let Effective { events, earlier_runs, .. } = retrying::effective(events);
            (Box::new(events.into_iter().map(Ok)), earlier_runs)
        }
        Err(error) => (Box::new(std::iter::once(Err(error))), BTreeMap::new()),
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

/// Applies the events of `page` to a listener while it listens. Returns whether the whole page was processed.
pub(crate) fn apply_page(
    machine: &mut dyn JobMachine,
    node: NodeId,
    listener: &Listener,
    page: Page,
    now: Timestamp,
    progress: &StepProgress,
) -> Result<(Vec<AppliedEvent>, bool), Error> {
    let (path, at_ms) = (&listener.path, now.0);
    let mut applied = Vec::new();
    let mut read = listener.read;
    // Without relevant events nothing is journaled. Events that the job may not receive are journaled as read;
    // otherwise they would wake the job again and again.
    let has_unread = !page.events.is_empty() || page.has_skipped || read == 0;
    for (position, cloud_event) in page.events {
        progress.next_step();
        if !machine.wants(path, position, &cloud_event) {
            continue;
        }
        let event = Event::EventReceived { path: path.clone(), position, at_ms, cloud_event };
        applied.extend(apply_events(machine, node, vec![event], progress)?);
        read = position;
        let listens = |applied: &AppliedEvent| applied.listeners.iter().any(|listener| listener.path == *path);
        if !applied.last().is_some_and(listens) {
            return Ok((applied, false));
        }
    }
    if has_unread && page.upto > read {
        let event = Event::EventsRead { path: path.clone(), position: page.upto, at_ms };
        applied.extend(apply_events(machine, node, vec![event], progress)?);
    }
    Ok((applied, true))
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
