//! The interpreter: it receives events and returns commands. The same definition, input, journal and interpreter
//! version always give the same commands, byte for byte.
//!
//! A driver starts a machine, records what happens as events in the journal, applies each event after it is durable,
//! and executes the commands. After a crash it replays the journal and receives exactly the commands that are still
//! outstanding. Unexpected events, such as a duplicate result or a result after a cancellation, have no effect.
//!
//! The interpreter has no clock (events carry the time), no randomness, no I/O, and no knowledge of nodes.

mod cancellation;
pub mod command;
mod continuation;
pub mod effect;
mod engine;
mod evaluation;
pub(crate) mod fault;
pub(crate) mod filter;
mod foreign;
mod hash;
mod hold;
mod holdings;
pub mod kept;
mod lane_context;
mod lifecycle;
pub mod message;
mod order;
mod path;
pub mod plan;
pub mod repetition;
pub mod report;
pub mod retrying;
mod rounding;
pub(crate) mod schema;
pub mod secret;
pub mod snapshot;
pub mod stack;
mod state;
mod tasks;
mod tool_warnings;
pub mod trace;
pub mod variables;
mod waits;

/// The events in a job's journal, and their errors.
pub mod event {
    pub use fleet_journal::cleanup::{CHILD_CANCELLED, LIMIT_PATH};
    pub use fleet_journal::error::{ERROR_TEXT_BYTES_MAX, ErrorObject, ErrorResponse, Exception};
    pub use fleet_journal::event::{Event, JobFile, Outcome, ProcessWarning, ToolSession};
    pub use fleet_journal::notice::{BEFORE_REQUESTS, Notice};

    pub use super::tool_warnings::warnings_of;
}

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::command::{Command, EffectPath, OnLost};
use self::event::{ErrorObject, Event};
use self::state::{Sequence, State};
use crate::expr::Val;

pub use fleet_journal::lifecycle::{TaskMilestone, event_type};

pub use self::path::{is_turn, step_of};
pub use self::plan::{CompileError, CompiledWorkflow};
pub use self::report::{TaskReport, TaskState};
pub use self::snapshot::SnapshotError;
pub use self::stack::on_big_stack;

/// The newest interpreter version. This software supports all versions up to it. A job is pinned to the version that
/// all nodes of its site had at its first start, so every robot with at least that version produces the same commands.
pub const INTERPRETER_VERSION: u32 = 11;

/// Maximum size of a workflow's output as JSON.
pub const OUTPUT_BYTES_MAX: usize = 1 << 20;

/// Data about the job, in addition to the definition and the input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobContext {
    /// The job's id: `$workflow.id`, and the seed of retry jitter.
    pub job_id: String,
    /// The version of the runtime: `$runtime.version`. It must not change on a replay.
    pub runtime_version: String,
}

/// A task that is waiting for events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// Its effect path.
    pub path: EffectPath,
    /// The position of the last event it has read; 0 before the first.
    pub read: u64,
    /// The types of all events it may accept; `None` if it may accept any type.
    pub types: Option<BTreeSet<String>>,
}

impl Listener {
    /// Whether it waits for requests to its job, and not for the site's events.
    #[must_use]
    pub const fn takes_requests(&self) -> bool {
        fleet_journal::notice::is_of_requests(self.read)
    }
}

/// The interpreter of one job.
#[derive(Clone, Debug)]
pub struct Machine {
    workflow: Arc<CompiledWorkflow>,
    context: JobContext,
    state: State,
    /// Commands caused by the current event.
    commands: Vec<Command>,
    /// Steps that remain for the current event, the next one last.
    steps: Vec<engine::Step>,
    /// The number of tasks entered because of the current event.
    entered: u32,
    /// Placeholders of the secrets in the effect that is being created.
    naming: secret::Naming,
    /// Changes of tasks. `None` if there are no subscribers.
    notes: Option<Vec<lifecycle::Note>>,
    /// Compiled schemas from other files, by their index in the definition.
    schemas: BTreeMap<usize, Arc<schema::Schema>>,
    /// The tasks that were entered, with their paths. `None` unless the job is replayed to continue it.
    entered_paths: Option<Vec<(plan::TaskId, String)>>,
    /// The unknown runs that a `try` has retried. `None` unless the job is replayed to continue it.
    retried: Option<repetition::Retried>,
    /// All runs of tasks. `None` unless somebody asks for them.
    trace: Option<Box<trace::Trace>>,
    /// Whether the current event is a result of the job that this one continues.
    is_reusing: bool,
    /// See [`Self::take_expression_steps`].
    expression_steps: u64,
}

impl Machine {
    /// A machine in its initial state. Nothing happens before [`Event::Started`] is applied.
    pub fn start(workflow: Arc<CompiledWorkflow>, context: JobContext, input: &serde_json::Value) -> Self {
        let root = Sequence { block: workflow.root, path: "/do".to_owned(), visits: Vec::new() };
        let mut reports = vec![report::Report::default(); workflow.tasks.len()];
        let has_rounded = crate::expr::may_be_rounded(input);
        if let Some(first) = workflow.order.first()
            && has_rounded
        {
            reports[*first].rounded = Some(rounding::Rounded::Input);
        }
        // A schedule passes its events as the input.
        if let Some(first) = workflow.order.first()
            && input.as_array().is_some_and(|events| events.iter().any(lifecycle::is_task_event))
        {
            reports[*first].lossy_source = Some(report::LossySource::TaskEvents);
        }

        let folder = fleet_journal::folder::FolderState::of_trigger(&context.job_id, input).map(Box::new);
        let state = State { raw_input: Val::from(input), root, has_rounded, reports, folder, ..State::default() };
        Self {
            workflow,
            context,
            state,
            commands: Vec::new(),
            steps: Vec::new(),
            entered: 0,
            naming: secret::Naming::default(),
            notes: None,
            schemas: BTreeMap::new(),
            entered_paths: None,
            retried: None,
            trace: None,
            is_reusing: false,
            expression_steps: 0,
        }
    }

    /// A machine for another job with the same workflow. This one must be in its initial state.
    #[must_use]
    pub fn for_job(&self, job_id: String, input: &serde_json::Value) -> Self {
        Self::start(Arc::clone(&self.workflow), JobContext { job_id, ..self.context.clone() }, input)
    }

    /// Applies all events of a journal. Returns the machine and its outstanding commands, for a driver that has no
    /// state of its own. An effect whose start is journaled ([`Machine::is_started`]) must not be started again: the
    /// driver replies to its command with [`Event::EffectLost`].
    pub fn replay(
        workflow: Arc<CompiledWorkflow>,
        context: JobContext,
        input: &serde_json::Value,
        events: &[Event],
    ) -> (Self, Vec<Command>) {
        let mut machine = Self::start(workflow, context, input);
        for event in events {
            machine.apply(event);
        }
        let outstanding = machine.outstanding();
        (machine, outstanding)
    }

    /// Applies the next event of the journal and returns the resulting commands in order.
    pub fn apply(&mut self, event: &Event) -> Vec<Command> {
        if let Event::FolderChanged { folder, .. } = event {
            self.state.folder = Some(folder.clone());
        }
        if matches!(event, Event::Checkpoint { .. } | Event::Notice { .. } | Event::FolderChanged { .. }) {
            self.state.events += 1;
            return Vec::new();
        }
        self.set_clock(event);
        self.take_in(event);
        self.is_reusing = true;
        self.reuse(&mut |machine, _, kept| machine.take_in(kept));
        self.is_reusing = false;
        self.stop_for_choice();
        self.state.events += 1;
        std::mem::take(&mut self.commands)
    }

    /// Runs the tasks that follow from an event of the journal, or from a result of the job that this one continues.
    fn take_in(&mut self, event: &Event) {
        crate::expr::begin_event();
        self.skip_pause(event);
        self.state.now_ms = self.state.now_ms.max(event.at_ms());
        self.entered = 0;
        self.state.needs_choice = false;
        self.state.intakes += 1;
        self.warn_of_stopped_child(event);
        if self.state.ended.is_none() {
            self.warn_of_overtaken_waits(event);
            self.warn_of_late_result(event);
            self.follow_hold(event);
            self.note_reply(event);
            self.dispatch(event);
            self.check_holdings();
            self.run_steps();
            self.spread_cancellation();
            self.warn_of_remaining_rounding();
        }
    }

    /// The job's folder after the latest step that has changed it.
    pub fn folder(&self) -> Option<&fleet_journal::folder::FolderState> {
        self.state.folder.as_deref()
    }

    /// Why this job must not begin on a node: it has a folder of its own, and would lose a file there.
    pub fn lost_file(&self) -> Option<&str> {
        let has_folder = fleet_semantics::Semantics::of(self.workflow.interpreter()).walls;
        self.workflow.lost_file().filter(|_| has_folder)
    }

    /// Why this job must not begin: its workflow has a mistake that only the rules of earlier releases allow.
    pub fn refusal(&self) -> Option<String> {
        let workflow = self.workflow.workflow();
        workflow.refusal().filter(|_| workflow.value_rules() >= crate::expr::ValueRules::Encoded)
    }

    /// The namespace of its workflow.
    pub fn namespace(&self) -> &str {
        &self.workflow.workflow.document.namespace
    }

    /// All commands without a reply, in the order in which they were issued, or the command that ended the workflow.
    pub fn outstanding(&self) -> Vec<Command> {
        if let Some(ended) = &self.state.ended {
            return vec![ended.clone()];
        }
        let mut waiting: Vec<_> = self.state.waiting.values().collect();
        waiting.sort_by_key(|waiting| waiting.number);
        waiting.into_iter().map(|waiting| waiting.command.clone()).chain(self.interruptions()).collect()
    }

    /// Whether the workflow ended.
    pub fn is_ended(&self) -> bool {
        self.state.ended.is_some()
    }

    /// How the workflow ended: [`Command::Complete`] or [`Command::Fail`].
    pub fn ended(&self) -> Option<&Command> {
        self.state.ended.as_ref()
    }

    /// If the workflow continues as new: the positions of the events that it has read. The output of [`Command::Complete`] is then
    /// the input of its successor.
    #[must_use]
    pub fn succession(&self) -> Option<&BTreeSet<u64>> {
        self.state.succession.as_ref()
    }

    /// The error with which the workflow ended, if it did.
    pub fn error(&self) -> Option<&ErrorObject> {
        match &self.state.ended {
            Some(Command::Fail { error }) => Some(error),
            _ => None,
        }
    }

    /// Whether the workflow ended because of its own timeout.
    pub fn is_timed_out(&self) -> bool {
        self.error().is_some_and(|error| error.instance.as_deref() == Some("/") && error.status == 408)
    }

    /// Whether the job is only waiting for a timer. No effect is running, so the job needs no robot until
    /// [`Machine::next_due_ms`].
    pub fn is_waiting_for_time(&self) -> bool {
        let waiting = &self.state.waiting;
        !self.is_ended() && !waiting.is_empty() && waiting.values().all(|waiting| waiting.purpose.is_timer())
    }

    /// When the earliest timer is due, milliseconds since the epoch.
    pub fn next_due_ms(&self) -> Option<u64> {
        let due = |command: &Command| match command {
            Command::SetTimer { due_ms, .. } => Some(*due_ms),
            _ => None,
        };
        self.state.waiting.values().filter_map(|waiting| due(&waiting.command)).min()
    }

    /// Whether the start of the outstanding effect at this path is journaled.
    pub fn is_started(&self, path: &EffectPath) -> bool {
        self.state.waiting.get(path).is_some_and(|waiting| waiting.started)
    }

    /// Whether the outstanding effect at this path has `onLost: fail`.
    fn fails_if_lost(&self, path: &EffectPath) -> bool {
        let command = self.state.waiting.get(path).map(|waiting| &waiting.command);
        matches!(command, Some(Command::Start { on_lost: OnLost::Fail, .. }))
    }

    /// The workflow's namespace, name and version, as `namespace/name:version`.
    pub fn workflow_name(&self) -> String {
        let document = &self.workflow.workflow.document;
        format!("{}/{}:{}", document.namespace, document.name, document.version)
    }

    /// The interpreter version that the job is pinned to.
    pub fn interpreter(&self) -> u32 {
        self.workflow.interpreter()
    }

    /// The number of events applied.
    pub fn events_applied(&self) -> u64 {
        self.state.events
    }

    /// One report for each task of the definition, in the order of the file.
    pub fn tasks(&self) -> Vec<TaskReport> {
        // The tasks around the current one, each with the number of the first run in its current round.
        let mut around: Vec<(&str, u64)> = Vec::new();
        let report = |id: &usize| {
            let (task, report) = (&self.workflow.tasks[*id], &self.state.reports[*id]);
            around.retain(|(outer, _)| task.pointer.strip_prefix(outer).is_some_and(|rest| rest.starts_with('/')));
            let first = around.last().map_or(0, |(_, first)| *first);
            around.push((&task.pointer, first.max(report.first_inner())));
            report.public(&task.pointer, &task.name, first)
        };
        self.workflow.order.iter().map(report).collect()
    }
}
