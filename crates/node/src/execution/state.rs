//! Decides the next steps of an execution: which effects may start, which records to commit, and when the job is parked
//! or leaves the robot.
//!
//! Invariants: an effect starts only after all earlier records are committed, except a turn of code, which nobody notices. If its robot is disconnected and may
//! continue the job, they must be stored on this robot's disk instead. At most one batch of records is in flight.
//! Nothing starts after the batch with which the job leaves this robot.

mod cancellation;
mod effects;
mod hold;
mod leaving;
mod listening;
mod notices;
mod own_journal;
mod timers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use fleet_core::limits::OUTPUT_BYTES_MAX;
use fleet_core::{Fence, JobId, NodeId, Timestamp};
use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::{JournalMark, JournalRecord, StopCause};
use fleet_store::{Content, Payload};
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Event, LIMIT_PATH, Notice};
use fleet_workflow::machine::retrying::{RetryFrom, earlier_runs_of, ends_with};
use fleet_workflow::machine::{Listener, is_turn};
use serde::Serialize;

use self::cancellation::PendingStops;
use self::effects::WaitingEffect;
pub use self::leaving::Departure;
use self::notices::JournaledNotices;
use super::batch_size::{batch_length, content_bytes};
use super::checkpoint::Pace;
use super::children::Children;
use super::input::AppliedEvent;
use crate::Error;

/// Shorter waits keep their slot, because parking costs three commits.
const PARK_MIN: Duration = Duration::from_millis(500);

/// How long the first batch of a job is delayed if it only reports that the job runs here. If an effect ends within
/// this time, both share a commit. Nothing depends on this report. A batch waits as long for the end of a turn of code.
const BATCH_DELAY: Duration = Duration::from_millis(20);

// The workflow crate has its own constant, because it does not depend on this project's crates.
const _: () = assert!(fleet_workflow::machine::OUTPUT_BYTES_MAX == OUTPUT_BYTES_MAX);

/// An effect to start.
#[derive(Clone, Debug, PartialEq)]
pub struct EffectStart {
    /// Its path.
    pub path: EffectPath,
    /// JSON pointer of its task.
    pub task: String,
    /// What to run.
    pub effect: Effect,
    /// Deadline as wall time.
    pub deadline: Option<Timestamp>,
    /// Number of its runs in earlier attempts of the job whose outcome is known.
    pub earlier_runs: u32,
}

/// A step for the runner.
#[derive(Clone, Debug, PartialEq)]
pub enum ExecutionCommand {
    /// Start this effect if the lease is valid.
    Start(Box<EffectStart>),
    /// Cancel the effect at this path and ignore its result.
    Cancel(EffectPath),
    /// Send these records to the leader for committing.
    Send(Box<Records>),
    /// Store these records in the robot's own journal, because the leader cannot be reached.
    SaveLocally {
        /// Position of the first record.
        from: u32,
        /// The records.
        records: Vec<JournalRecord>,
    },
}

/// The next input of the machine.
#[derive(Clone, Debug, PartialEq)]
pub enum NextInput {
    /// News for one of these listeners: all that wait for site events, or all that wait for requests.
    Events(Vec<Listener>),
    /// Results of child jobs.
    Children,
    /// The due timers at these paths; may be empty.
    Timers(Vec<EffectPath>),
}

/// The result of the workflow.
#[derive(Clone, Debug)]
enum WorkflowEnd {
    Complete(Payload),
    Fail(Payload),
    /// It failed, and another attempt may avoid the error.
    Fault {
        error: Payload,
        /// Position of the record with the failure, if the job may continue there.
        failed: Option<u32>,
    },
}

/// State of one execution.
#[derive(Debug)]
pub struct ExecutionState {
    node: NodeId,
    job: JobId,
    fence: Fence,
    /// Number of committed records.
    committed: u32,
    /// Number of all records.
    written: u32,
    /// The journal length that the next effect start requires.
    gate: u32,
    /// Until when the job keeps its slot for the sessions of its tool servers.
    sessions_until: Option<Timestamp>,
    /// Records that are not committed yet.
    uncommitted: VecDeque<JournalRecord>,
    /// Size of these records and of the contents of child jobs in them.
    uncommitted_bytes: u64,
    /// Journal length after the batch in flight is committed.
    sent: Option<u32>,
    /// Whether the robot is disconnected and continues the job with its own journal.
    is_disconnected: bool,
    /// Whether the robot has kept the job only for its open steps. Then the own journal lets no effect start.
    is_kept_for_steps: bool,
    /// Journal length with the latest result of a step that does not run again.
    unrepeatable_len: u32,
    /// Journal length stored in the robot's own journal, if any.
    saved: u32,
    /// The same after the write in progress.
    saving: Option<u32>,
    waiting: VecDeque<WaitingEffect>,
    required: BTreeSet<EffectPath>,
    /// The required effects that only wait for messages.
    receiving: BTreeSet<EffectPath>,
    /// The required programs that run or are about to.
    programs: BTreeSet<EffectPath>,
    /// The most such programs. The start of a further one is not journaled, so neither a crash nor a drain concerns it.
    pub(super) programs_max: usize,
    timers: BTreeMap<EffectPath, Timestamp>,
    /// While the site's time is on probation: the time after which nothing is due.
    probation_from: Option<Timestamp>,
    /// The due time of the timer for which later events, requests or results wait.
    withheld_after: Option<Timestamp>,
    to_cancel: Vec<EffectPath>,
    /// Effects with a journaled start but no end.
    started: BTreeSet<EffectPath>,
    end: Option<WorkflowEnd>,
    is_timed_out: bool,
    stop: Option<StopCause>,
    /// Whether it must leave this robot between two steps.
    is_leaving: bool,
    cancellation: PendingStops,
    has_left: bool,
    /// Whether the group must still be notified that the job runs here.
    must_announce: bool,
    /// When the delay of the next batch ends; `None` without a delay.
    batch_at: Option<Timestamp>,
    /// Tasks that listen for site events.
    listeners: Vec<Listener>,
    /// For each listener, the revision up to which it has read all events.
    read_at: BTreeMap<EffectPath, u64>,
    /// Whether a listener has got an event since the last turn of code ended.
    has_event_for_turn: bool,
    children: Children,
    /// For effects that run again: see [`EffectStart::earlier_runs`].
    pub(super) earlier_runs: BTreeMap<EffectPath, u32>,
    pub(super) takeover: super::takeover::Takeover,
    /// Events that were journaled here and not applied to the machine yet. A replay applies them, so a checkpoint needs them.
    pub(super) own_events: Vec<Event>,
    pub(super) pace: Pace,
    notices: JournaledNotices,
}

impl ExecutionState {
    /// The state of `job` under `fence` on `node`, with `journal_len` records.
    pub fn new(node: NodeId, job: JobId, fence: Fence, journal_len: u32) -> Self {
        Self {
            node,
            job,
            fence,
            committed: journal_len,
            written: journal_len,
            gate: 0,
            sessions_until: None,
            uncommitted: VecDeque::new(),
            uncommitted_bytes: 0,
            sent: None,
            is_disconnected: false,
            is_kept_for_steps: false,
            unrepeatable_len: 0,
            saved: 0,
            saving: None,
            waiting: VecDeque::new(),
            required: BTreeSet::new(),
            receiving: BTreeSet::new(),
            programs: BTreeSet::new(),
            programs_max: usize::MAX,
            timers: BTreeMap::new(),
            probation_from: None,
            withheld_after: None,
            to_cancel: Vec::new(),
            started: BTreeSet::new(),
            end: None,
            is_timed_out: false,
            stop: None,
            is_leaving: false,
            cancellation: PendingStops::default(),
            has_left: false,
            must_announce: false,
            batch_at: None,
            listeners: Vec::new(),
            read_at: BTreeMap::new(),
            has_event_for_turn: false,
            children: Children::default(),
            earlier_runs: BTreeMap::new(),
            takeover: super::takeover::Takeover::default(),
            own_events: Vec::new(),
            pace: Pace::default(),
            notices: JournaledNotices::default(),
        }
    }

    /// Sets the number of earlier runs with a known outcome, by effect.
    pub fn set_earlier_runs(&mut self, earlier_runs: BTreeMap<EffectPath, u32>) {
        self.earlier_runs = earlier_runs;
    }

    /// Whether the journal is empty, so that the job starts here.
    pub fn is_new(&self) -> bool {
        self.written == 0
    }

    /// Notifies the group that the job continues here, with an empty batch if necessary: the first batch of a holder
    /// makes the job `running`.
    pub fn announce(&mut self) {
        self.must_announce = true;
    }

    /// Replays a journaled event. It completes earlier requests of the machine.
    pub fn replayed(&mut self, event: &Event) {
        match event {
            Event::EffectEnded { path, .. } | Event::EffectLost { path, .. } => {
                self.started.remove(path);
                self.remove_effect(path);
                self.has_event_for_turn &= !is_turn(path);
            }
            Event::EventReceived { .. } => self.has_event_for_turn = true,
            Event::EffectStarted { path, .. } => drop(self.started.insert(path.clone())),
            Event::TimerFired { path, .. } => drop(self.timers.remove(path)),
            Event::ChildBegun { path, has_cleanup: true, .. } => {
                self.remove_effect(path);
                self.children.note_cleanup(path);
            }
            Event::EventEmitted { path, .. } | Event::ChildBegun { path, .. } => self.remove_effect(path),
            Event::ChildEnded { path, .. } | Event::ChildLeft { path, .. } => self.children.settle(path),
            Event::Cancelled { .. } => self.cancellation.is_requested = false,
            Event::ChildCancelled { job, .. } => self.cancellation.children.retain(|child| child != job),
            Event::Notice { notice, .. } => self.notices.add(notice),
            Event::Started { .. } => self.notices.state = None,
            Event::Overrun { .. } | Event::EventsRead { .. } | Event::FolderChanged { .. } => {}
            Event::Continued { .. } => self.end_copied_hold(),
            Event::Retried { .. } | Event::Kept { .. } | Event::Checkpoint { .. } => {}
        }
    }

    /// Journals a new event. Later effects wait for its record.
    fn write(&mut self, event: &Event, record: JournalRecord) {
        self.append(record);
        if !matches!(event, Event::Started { .. }) {
            self.gate = self.written;
        }
        if matches!(event, Event::ChildLeft { .. }) {
            self.gate_held_effects();
        }
        if matches!(event, Event::EffectEnded { path, .. } | Event::EventEmitted { path, .. } if self.started.contains(path))
        {
            self.unrepeatable_len = self.written;
        }
        self.replayed(event);
    }

    fn append(&mut self, record: JournalRecord) {
        self.pace.add(record.event.length());
        self.uncommitted_bytes += content_bytes(&record);
        self.uncommitted.push_back(record);
        self.written += 1;
    }

    /// Journals an event that causes no commands.
    pub(super) fn append_own(&mut self, event: Event) -> Result<(), Error> {
        let record = self.record(&event)?;
        self.append(record);
        self.own_events.push(event);
        Ok(())
    }

    /// Journals the `notices` of a turn, except those that the journal has.
    pub(super) fn add_notices(&mut self, notices: Vec<Notice>, at_ms: u64) -> Result<(), Error> {
        for notice in notices {
            if !self.notices.contains(&notice) {
                let event = Event::Notice { at_ms, notice };
                self.replayed(&event);
                self.append_own(event)?;
            }
        }
        Ok(())
    }

    /// Whether to write a checkpoint now. One at the end spares each reader of the job a replay. A further attempt ignores it.
    pub(super) fn wants_checkpoint(&self) -> bool {
        let is_due = if self.end.is_some() { self.pace.is_due_at_end() } else { self.pace.is_due() };
        is_due && self.stop.is_none() && !self.has_left && !self.is_disconnected && self.children.fit_checkpoint()
    }

    /// Adds a new event and the machine's response to it.
    pub fn apply(&mut self, applied: AppliedEvent) -> Result<(), Error> {
        let AppliedEvent { event, mut record, commands, is_timed_out, listeners, retry_from, sessions_until } = applied;
        // The site learns of a cleanup after the workflow's own timeout only by this mark.
        if matches!(event, Event::TimerFired { .. }) && commands.iter().any(cancellation::begins_cleanup) {
            record.mark = JournalMark::Cancelled;
        }

        let position = self.written;
        self.write(&event, record);
        self.add_commands(commands)?;
        self.may_retry(retry_from, &event, position);
        self.is_timed_out = is_timed_out;
        self.sessions_until = sessions_until;
        self.set_listeners(listeners);
        self.release_withheld();
        Ok(())
    }

    /// Whether the machine still accepts events.
    fn accepts_input(&self) -> bool {
        self.end.is_none() && self.stop.is_none() && !self.has_left
    }

    /// The interpreter exceeded its time limit, so the job fails with a record of this. The event that caused it is not
    /// journaled, so that a replay does not hang again.
    pub fn overran(&mut self, now: Timestamp) -> Result<(), Error> {
        self.waiting.clear();
        self.required.clear();
        self.timers.clear();
        let event = Event::Overrun { at_ms: now.0 };
        let record = self.record(&event)?;
        self.write(&event, record);
        self.fail(&ErrorObject::overrun())
    }

    /// Number of records known to be committed.
    pub fn committed_len(&self) -> u32 {
        self.committed
    }

    /// Whether the first `journal_len` records are on a disk, from where they are delivered.
    pub(super) fn has_stored(&self, journal_len: u32) -> bool {
        journal_len <= self.committed.max(self.saved)
    }

    /// Number of all records.
    pub fn written_len(&self) -> u32 {
        self.written
    }

    /// Sets whether the workflow ended by its own timeout.
    pub fn timed_out(&mut self, is_timed_out: bool) {
        self.is_timed_out = is_timed_out;
    }

    /// Processes the machine's commands.
    pub fn add_commands(&mut self, commands: Vec<Command>) -> Result<(), Error> {
        for command in commands {
            match command {
                // Requested again when the journal is replayed.
                Command::Start { .. } if self.stop.is_some() => {}
                Command::Start { path, task, effect, on_lost, deadline_ms } => {
                    let earlier_runs = earlier_runs_of(&self.earlier_runs, &path);
                    let deadline = deadline_ms.map(Timestamp);
                    self.queue_effect(EffectStart { path, task, effect, deadline, earlier_runs }, on_lost);
                }
                Command::AwaitChild { path, job } => self.children.wait_for(path, job),
                Command::Cancel { path } => self.cancel_child_or_effect(path),
                Command::Interrupt { path, due_ms } => self.ask_to_stop(path, Timestamp(due_ms)),

                // The site limits a cleanup, because only it knows about outages.
                Command::SetTimer { path, .. } if path.0 == LIMIT_PATH => {}
                Command::SetTimer { path, due_ms } => {
                    self.timers.insert(path, Timestamp(due_ms));
                }
                Command::CancelTimer { path } => {
                    self.timers.remove(&path);
                }

                Command::Complete { output } => {
                    self.end = Some(WorkflowEnd::Complete(to_json("encode the output", &output)?));
                }
                Command::Fail { error } => self.fail(&error)?,
            }
        }
        Ok(())
    }

    /// Fails the job with `error`.
    pub fn fail(&mut self, error: &ErrorObject) -> Result<(), Error> {
        self.end = Some(WorkflowEnd::Fail(to_json("encode an error", error)?));
        Ok(())
    }

    /// The workflow failed because of `event`, the record at `position`. `from`: where another attempt can avoid that.
    pub fn may_retry(&mut self, from: Option<RetryFrom>, event: &Event, position: u32) {
        let (Some(from), Some(WorkflowEnd::Fail(error))) = (from, &self.end) else { return };
        let failed = (from == RetryFrom::Failure).then_some(position);
        self.end = Some(WorkflowEnd::Fault { error: error.clone(), failed });
        if failed.is_some() {
            // Other child jobs continue, so that the next attempt has their results. The log stops them if the job
            // ends.
            self.children.retain_abandoned(|path| ends_with(event, path));
            self.spare_parallel_children(event);
        }
    }

    /// Whether the batch with which the job leaves this robot was sent.
    pub fn has_left(&self) -> bool {
        self.has_left
    }

    /// Records up to `journal_len` are committed.
    pub fn committed(&mut self, journal_len: u32) {
        if self.sent.is_some_and(|sent| journal_len >= sent) {
            let known = journal_len.saturating_sub(self.committed) as usize;
            let known = self.uncommitted.drain(..known.min(self.uncommitted.len()));
            self.uncommitted_bytes -= known.map(|record| content_bytes(&record)).sum::<u64>();
            self.committed = journal_len;
            self.sent = None;
        }
    }

    /// The steps to execute now.
    pub fn next(&mut self, now: Timestamp) -> Result<Vec<ExecutionCommand>, Error> {
        self.sessions_until.take_if(|until| *until <= now);
        self.stop_between_steps(now);

        let mut commands: Vec<ExecutionCommand> = self.to_cancel.drain(..).map(ExecutionCommand::Cancel).collect();
        if self.has_left {
            commands.extend(self.save_locally());
            return Ok(commands);
        }
        for (path, job) in self.children.take_abandoned() {
            self.append_own(Event::ChildLeft { path, at_ms: now.0, job, warning: None })?;
        }
        self.journal_child_cancellations(now)?;
        self.start_ready_effects(now, &mut commands)?;
        commands.extend(self.save_locally());
        if self.sent.is_none() && !self.delays_batch(now) {
            let length = batch_length(&self.uncommitted);
            let records: Vec<JournalRecord> = self.uncommitted.iter().take(length).cloned().collect();
            let left = self.uncommitted.len() - length;
            // Only the last batch contains the end of the job.
            let next = if left == 0 { self.next_state(now) } else { Next::Continue };
            if next != Next::Continue || !records.is_empty() || self.must_announce {
                self.must_announce = false;
                self.has_left = next != Next::Continue;
                let from = self.committed;
                let left = u32::try_from(left).unwrap_or(u32::MAX);
                self.sent = Some(self.written.saturating_sub(left));
                commands.push(ExecutionCommand::Send(Box::new(Records {
                    job: self.job,
                    fence: self.fence,
                    from,
                    records,
                    next,
                })));
            }
        }
        Ok(commands)
    }

    /// Whether to delay the batch because it only reports that the job runs here, or because only a turn is running.
    fn delays_batch(&mut self, now: Timestamp) -> bool {
        let has_more = self.gate > 0 || self.uncommitted.iter().any(|record| record.mark != JournalMark::Plain);
        let is_first_batch = self.committed == 0 && !self.uncommitted.is_empty() || self.must_announce;
        let is_in_turn = !self.uncommitted.is_empty() && self.required.len() == 1 && self.required.iter().all(is_turn);
        let may_wait = is_in_turn || is_first_batch && !has_more;
        if !may_wait || self.stop.is_some() || self.next_state(now) != Next::Continue {
            self.batch_at = None;
            return false;
        }
        let until = *self.batch_at.get_or_insert(now.saturating_add(BATCH_DELAY));
        // A clock that was set back does not extend the delay.
        if now < until && until <= now.saturating_add(BATCH_DELAY) {
            return true;
        }
        self.batch_at = None;
        false
    }

    fn next_state(&self, now: Timestamp) -> Next {
        if self.is_on_hold() {
            return self.next_state_on_hold(now);
        }

        let is_idle = self.required.is_empty();
        match &self.end {
            Some(WorkflowEnd::Complete(output)) => Next::Complete { output: Content::Inline(output.clone()) },
            Some(WorkflowEnd::Fail(error)) if self.is_timed_out => {
                Next::TimeOut { error: Content::Inline(error.clone()) }
            }
            Some(WorkflowEnd::Fail(error)) => Next::Fail { error: Content::Inline(error.clone()) },
            Some(WorkflowEnd::Fault { error, failed }) => {
                Next::Fault { error: Content::Inline(error.clone()), failed: *failed }
            }
            None if !is_idle => Next::Continue,
            None if self.stop.is_some() => Next::HandBack,
            None if self.is_disconnected || self.has_unread() || self.sessions_until.is_some() => Next::Continue,
            None => self.park_unless_due(now),
        }
    }

    /// Parks an idle job, unless a timer is due soon.
    fn park_unless_due(&self, now: Timestamp) -> Next {
        let wake_at = self.active_timers().map(|(_, due)| *due).min();
        match wake_at {
            Some(due) if due < now.saturating_add(PARK_MIN) && !self.is_on_probation(due) => Next::Continue,
            _ => self.park(wake_at),
        }
    }

    fn record(&self, event: &Event) -> Result<JournalRecord, Error> {
        JournalRecord::of_event(Some(self.node), event).map_err(Error::store("encode a record"))
    }
}

fn to_json(operation: &'static str, value: &impl Serialize) -> Result<Payload, Error> {
    serde_json::to_vec(value).map(Payload::from).map_err(Error::json(operation))
}

#[cfg(test)]
#[path = "state_tests.rs"]
pub(super) mod tests;
