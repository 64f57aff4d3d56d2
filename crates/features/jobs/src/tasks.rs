//! The state of a job's tasks: the interpreter replays the journal, and the job's row adds the rest.
//!
//! The interpreter does not know operators, leases or lost robots. For it, a task of a cancelled job still runs.

mod runs;
mod shared;
mod turns;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::LazyLock;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_job_runtime::InterpreterPort;
use fleet_model::jobs as state;
use fleet_model::jobs::record::{Job, JobSpec, JobState};
use fleet_node::execution::stored_journal::{Attempt, ReadRecord, StoredJournal};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_workflow::expr::InterruptOnDrop;
use fleet_workflow::machine::stack::STACK_BYTES;
use fleet_workflow::machine::{INTERPRETER_VERSION, Machine, TaskReport, TaskState};
use tokio::runtime::{Builder, Runtime};

pub(super) use self::shared::{SharedReplay, SharedReplays};
use crate::contents::{Contents, Names};

/// Only its pool of blocking threads is used. A new thread for each replay would cost more than most replays.
static BIG_STACKS: LazyLock<io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_current_thread().thread_name("replay").thread_stack_size(STACK_BYTES).build());

/// A job as one reader has seen it, and the ways to its definition and journal.
pub(super) struct ReplayedJob {
    pub(super) contents: Contents,
    pub(super) interpreter: InterpreterPort,
    pub(super) reader: StateReader,
    pub(super) id: JobId,
    pub(super) row: Job,
    pub(super) spec: JobSpec,
}

impl ReplayedJob {
    /// The number of records that readers replay. Until the next attempt starts, the job shows the tasks of the failed one.
    fn shown_length(&self) -> Result<u32, Error> {
        let is_between = state::is_retried(&self.reader, self.id, &self.row).map_err(read_failed)?;
        Ok(self.row.journal_length - u32::from(is_between))
    }
}

/// A task as the journal shows it.
pub(super) struct ReplayedTask {
    /// Without its state and node, which also depend on the job's row.
    view: v1::Task,
    state: TaskState,
    /// The node that last changed it.
    node: Option<NodeId>,
}

/// A job's interpreter, with the journal applied up to a position.
struct Replay {
    job: JobId,
    /// The interpreter before the first record. `None` if this version cannot read the definition. Then the job shows no
    /// tasks.
    new_machine: Option<Machine>,
    machine: Option<Machine>,
    /// Number of journal records that were read.
    read: u32,
    /// The size of the journal at that time.
    read_bytes: u64,
    /// The node that wrote each applied record that a task names, by the number of records applied before it.
    nodes: BTreeMap<u64, NodeId>,
}

impl Replay {
    /// The interpreter of `job` before its first record.
    async fn begin(job: &ReplayedJob) -> Result<Self, Error> {
        let id = job.id;
        let definition = state::definition(&job.reader, job.spec.definition).map_err(read_failed)?;
        let input = state::input(&job.reader, id).map_err(read_failed)?;
        let mut machine = None;
        if let (Some(definition), Some(input)) = (definition, input) {
            let definition = job.contents.read(definition).await?;
            let input = job.contents.read(input).await?;
            let interpreter = job.interpreter.clone();
            let rules = job.spec.rules();
            machine = with_big_stack(id, move || interpreter.machine(id, &definition, rules, &input).ok()).await?;
        }
        Ok(Self { job: id, new_machine: machine.clone(), machine, read: 0, read_bytes: 0, nodes: BTreeMap::new() })
    }

    /// Applies the new records of `job`, and returns its tasks. Another reader may have applied later ones.
    async fn tasks(&mut self, job: &ReplayedJob) -> Result<Vec<ReplayedTask>, Error> {
        self.read_bytes = self.read_bytes.max(job.row.journal_bytes);
        let length = job.shown_length()?;
        let read_blob = |blob| job.contents.payload(blob);
        let journal = StoredJournal { state: &job.reader.clone().into(), read_blob: &read_blob, job: job.id, length };
        let mut is_restarted = self.read == 0;
        let mut attempt = if is_restarted { self.restart(journal).await? } else { Attempt::default() };
        while self.read < length {
            let mut page = journal.page(&mut self.read).await?;
            if !is_restarted && page.iter().any(|record| record.ends_attempt()) {
                (attempt, is_restarted) = (self.restart(journal).await?, true);
                continue;
            }
            page.retain(|record| attempt.counts(record.position));
            self.apply(page).await?;
        }
        let reports = self.machine.as_ref().map(Machine::tasks).unwrap_or_default();
        let named: BTreeSet<u64> = reports.iter().filter_map(|report| report.last_event).collect();
        self.nodes.retain(|event, _| named.contains(event));
        Ok(reports.into_iter().map(|report| ReplayedTask::new(report, &self.nodes)).collect())
    }

    fn interpreter(&self) -> u32 {
        self.new_machine.as_ref().map_or(INTERPRETER_VERSION, Machine::interpreter)
    }

    /// Goes back to the checkpoint of the latest attempt, or to the first record. Returns which records count from there.
    async fn restart(&mut self, journal: StoredJournal<'_>) -> Result<Attempt, Error> {
        (self.machine, self.read, self.nodes) = (self.new_machine.clone(), 0, BTreeMap::new());
        let Some((new, (position, checkpoint))) = self.new_machine.clone().zip(journal.checkpoint().await?) else {
            return journal.attempt(self.interpreter()).await;
        };
        let Ok(machine) = with_big_stack(self.job, move || new.restored(checkpoint.machine.as_slice())).await? else {
            return journal.attempt(self.interpreter()).await;
        };
        // The numbers of events are their positions, unless an earlier attempt has records that do not count.
        if machine.events_applied() == u64::from(position) {
            for event in machine.tasks().into_iter().filter_map(|report| report.last_event) {
                let position = u32::try_from(event).unwrap_or(u32::MAX);
                let record =
                    journal.state.read(|rows| state::journal(rows, journal.job, position, 1).map_err(read_failed));
                self.nodes.extend(record.await?.pop().and_then(|record| Some((event, record.node?))));
            }
        }
        (self.machine, self.read) = (Some(machine), position);
        Ok(Attempt::default())
    }

    async fn apply(&mut self, page: Vec<ReadRecord>) -> Result<(), Error> {
        let Some(mut machine) = self.machine.take() else { return Ok(()) };
        metrics::counter!("fleet_read_replayed_records_total").increment(page.len() as u64);
        let numbered = (machine.events_applied()..).zip(&page);
        self.nodes.extend(numbered.filter_map(|(event, record)| Some((event, record.node?))));
        let applied = with_big_stack(self.job, move || {
            page.iter().try_for_each(|record| record.event().map(|event| drop(machine.apply(&event)))).map(|()| machine)
        });
        self.machine = Some(applied.await??);
        Ok(())
    }
}

/// Runs the interpreter of `job` on a stack that is large enough. Dropping the future interrupts its expressions.
pub async fn with_big_stack<T: Send + 'static>(
    job: JobId,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    let failed = |source: Box<dyn std::error::Error + Send + Sync>| {
        Error::new(ErrorKind::Internal, format!("replay job {job}")).with_source(source)
    };
    let threads = BIG_STACKS.as_ref().map_err(|source| failed(source.to_string().into()))?;
    let waiter = InterruptOnDrop::default();
    let signal = waiter.signal();
    threads.spawn_blocking(|| signal.watch(work)).await.map_err(|source| failed(source.into()))
}

/// The phase of a task by the job's `row`. A task that runs or waits by the interpreter pauses and ends with its job.
fn phase(state: TaskState, row: &Job) -> TaskState {
    match state {
        TaskState::Running | TaskState::Waiting if row.state.is_ended() => TaskState::Cancelled,
        TaskState::Running | TaskState::Waiting if row.state == JobState::Suspended => TaskState::Suspended,
        state => state,
    }
}

impl ReplayedTask {
    fn new(report: TaskReport, nodes: &BTreeMap<u64, NodeId>) -> Self {
        let json =
            |value: Option<serde_json::Value>| value.map(|value| value.to_string().into_bytes()).unwrap_or_default();
        let view = v1::Task {
            task: report.pointer,
            name: report.name,
            state: String::new(),
            runs: u32::try_from(report.runs).unwrap_or(u32::MAX),
            attempt: report.attempt,
            node: String::new(),
            started_ms: report.started_ms.unwrap_or(0),
            ended_ms: report.ended_ms.unwrap_or(0),
            input: json(report.input),
            output: json(report.output),
            error: report.error.and_then(|error| serde_json::to_vec(&error).ok()).unwrap_or_default(),
            skipped: report.skipped.unwrap_or_default(),
            outdated: report.is_outdated,
            kept: report.is_kept,
            warning: report.warning.unwrap_or_default(),
            iteration: report.iteration.unwrap_or_default().0,
            iterations: report.iteration.unwrap_or_default().1,
        };
        Self { view, state: report.state, node: report.last_event.and_then(|event| nodes.get(&event).copied()) }
    }

    /// The task in the job with this `row`.
    pub(super) fn view(&self, row: &Job, names: &Names) -> v1::Task {
        // A running task is on the node that has the job.
        let node = if self.state == TaskState::Running { row.node.or(self.node) } else { self.node };
        let state = phase(self.state, row);
        let cut_off = row.ended_at.filter(|_| state != self.state && self.view.ended_ms == 0);
        v1::Task {
            state: state.as_str().to_owned(),
            node: names.of_some(node),
            ended_ms: cut_off.map_or(self.view.ended_ms, |at| at.0),
            ..self.view.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;

    use super::*;

    const US: NodeId = NodeId::from_bytes([1; 16]);

    fn report(state: TaskState) -> TaskReport {
        TaskReport {
            pointer: "/do/0/a".to_owned(),
            name: "a".to_owned(),
            state,
            runs: 0,
            attempt: 1,
            number: None,
            started_ms: Some(1),
            ended_ms: None,
            input: None,
            output: None,
            error: None,
            last_event: Some(0),
            skipped: None,
            warning: None,
            is_outdated: false,
            is_kept: false,
            iteration: None,
        }
    }

    fn shown(state: TaskState, job: JobState) -> v1::Task {
        let ended_at = job.is_ended().then_some(Timestamp(9));
        let row = Job { state: job, ended_at, node: Some(US), ..Job::queued(1, 10, Timestamp(1)) };
        ReplayedTask::new(report(state), &BTreeMap::new()).view(&row, &Names::default())
    }

    #[test]
    fn tasks_of_ended_or_paused_jobs_do_not_run() {
        for job in [JobState::Cancelled, JobState::TimedOut, JobState::DeadLettered, JobState::Failed] {
            for state in [TaskState::Running, TaskState::Waiting] {
                let task = shown(state, job);
                assert_eq!((task.state.as_str(), task.ended_ms), ("cancelled", 9), "{state:?} of {job:?}");
            }
            assert_eq!(shown(TaskState::Completed, job).state, "completed");
            assert_eq!(shown(TaskState::Pending, job).state, "pending");
        }
        let task = shown(TaskState::Running, JobState::Suspended);
        assert_eq!((task.state.as_str(), task.ended_ms), ("suspended", 0));
        assert_eq!(shown(TaskState::Waiting, JobState::Waiting).state, "waiting");
    }

    #[test]
    fn whoever_has_the_job_runs_what_runs() {
        assert_eq!(shown(TaskState::Running, JobState::Running).node, US.to_string());
        assert_eq!(shown(TaskState::Completed, JobState::Running).node, "", "an ended task keeps the journal's node");
    }
}
