//! The spans of a job, from its journal. Pure.
//!
//! The job is the root. Below it are the times in the queue and the tasks, nested as in the workflow. Below a task are its
//! calls and waits. A task that only evaluates expressions has no record, and so no span.
//!
//! Invariants: ids depend only on the job and its journal. Spans contain no input, output or detail of an error.

use std::collections::HashMap;
use std::fmt;

use fleet_core::text::cut;
use fleet_core::{Digest, JobId, Timestamp, WorkflowName};
use fleet_journal::event::{Event, Outcome};
use fleet_model::jobs::record::{Job, JobState};
use percent_encoding::percent_decode_str;
use serde_json::Value;

/// Segments of a path that begin a list of tasks. The index and the name of a task follow.
const LISTS: [&str; 3] = ["do", "try", "branches"];
/// The names of the spans of effects.
const CALL: &str = "call";
const WAIT: &str = "wait";
/// Longest description of an error.
const ERROR_BYTES_MAX: usize = 200;
/// Memory of a span besides its texts.
const OVERHEAD_BYTES: usize = 512;

/// The id of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SpanId(u64);

impl SpanId {
    /// The id of the root span of `job`.
    pub fn of_job(job: JobId) -> Self {
        Self::of(job, 0)
    }

    fn of(job: JobId, index: usize) -> Self {
        let digest = Digest::of(format!("{job}/{index}").as_bytes());
        Self(digest.0.iter().take(8).fold(0, |id, byte| (id << 8) | u64::from(*byte)))
    }
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A span of the trace of a job.
#[derive(Clone, Debug)]
pub struct Span {
    /// The job, whose id is that of the trace.
    pub job: JobId,
    /// Its id.
    pub id: SpanId,
    /// The enclosing span; `None` for the job itself.
    pub parent: Option<SpanId>,
    /// Its name.
    pub name: String,
    /// Its start.
    pub start: Timestamp,
    /// Its end.
    pub end: Timestamp,
    /// Whether it is a call to a server or a process.
    pub is_call: bool,
    /// Its error, if it failed.
    pub error: Option<String>,
    /// The child job that it waited for.
    pub child: Option<JobId>,
    /// Its attributes.
    pub attributes: Vec<(&'static str, Value)>,
}

impl Span {
    /// An estimate of its memory.
    pub(super) fn bytes(&self) -> usize {
        let texts = self.attributes.iter().filter_map(|(_, value)| value.as_str()).chain(self.error.as_deref());
        OVERHEAD_BYTES + self.name.len() + texts.map(str::len).sum::<usize>()
    }
}

/// Collects the spans of an ended job.
pub struct Trace {
    job: JobId,
    /// The root is the first.
    spans: Vec<Span>,
    /// Indexes of the tasks of the current attempt, by path.
    tasks: HashMap<String, usize>,
    /// Start of the effects that have not ended, by path. Child jobs also have their id.
    begun: HashMap<String, (u64, Option<JobId>)>,
    /// Since when the job waits in the queue.
    queued_ms: Option<u64>,
    /// Time of the last record.
    last_ms: u64,
    /// When the job first ran.
    started_ms: Option<u64>,
    /// The ended job whose copied records are being read. They belong to its own trace.
    continued: Option<String>,
}

impl Trace {
    /// The trace of the job `id`, without its journal.
    pub fn new(id: JobId, job: &Job, workflow: &WorkflowName) -> Self {
        let (start_ms, end_ms) = (job.created_at.0, job.ended_at.unwrap_or(job.created_at).0);
        let (spans, tasks, begun, continued) = Default::default();
        let (queued_ms, started_ms) = (Some(start_ms), job.started_at.map(|at| at.0));
        let mut trace = Self { job: id, spans, tasks, begun, queued_ms, last_ms: start_ms, started_ms, continued };
        let root = trace.push(None, format!("{}/{}", workflow.namespace, workflow.name), start_ms, end_ms);
        root.error = (!matches!(job.state, JobState::Completed | JobState::Cancelled)).then(|| job.state.to_string());
        root.attributes = vec![
            ("fleet.job.id", id.to_string().into()),
            ("fleet.job.state", job.state.as_str().into()),
            ("fleet.job.lost_robots", job.lost.into()),
            ("fleet.workflow", workflow.to_string().into()),
        ];
        trace
    }

    /// Adds the next record of the journal, which `node` wrote.
    pub fn add(&mut self, event: &Event, node: Option<&str>) {
        match event {
            Event::Continued { job, .. } if self.continued.as_ref() == Some(job) => {
                self.continued = None;
                if let Some(at_ms) = self.started_ms {
                    self.leave_queue(at_ms);
                }
            }
            _ if self.continued.is_some() => {}
            Event::Continued { job, .. } => self.continued = Some(job.clone()),
            Event::Started { at_ms, .. } => self.leave_queue(*at_ms),
            Event::Retried { at_ms, .. } => {
                self.tasks.clear();
                self.queued_ms = Some(*at_ms);
            }
            Event::EffectStarted { path, at_ms } => drop(self.begun.insert(path.0.clone(), (*at_ms, None))),
            Event::ChildBegun { path, at_ms, job, version, .. } => {
                // An approval has no version.
                self.begun.insert(path.0.clone(), (*at_ms, job.parse().ok().filter(|_| !version.is_empty())));
            }
            Event::EffectEnded { path, started_ms, at_ms, outcome, .. } => {
                self.begun.insert(path.0.clone(), (*started_ms, None));
                self.step(CALL, &path.0, *at_ms, error_of(outcome), node);
            }
            Event::EffectLost { path, at_ms } => self.step(CALL, &path.0, *at_ms, Some("robot lost".to_owned()), node),
            Event::ChildEnded { path, at_ms, outcome, .. } => self.step(WAIT, &path.0, *at_ms, error_of(outcome), node),
            Event::TimerFired { path, at_ms }
            | Event::EventReceived { path, at_ms, .. }
            | Event::ChildLeft { path, at_ms, .. } => self.step(WAIT, &path.0, *at_ms, None, node),
            Event::EventEmitted { path, at_ms, .. } => self.step("emit", &path.0, *at_ms, None, node),
            Event::EventsRead { .. }
            | Event::Overrun { .. }
            | Event::Cancelled { .. }
            | Event::ChildCancelled { .. }
            | Event::Kept { .. }
            | Event::Notice { .. }
            | Event::FolderChanged { .. }
            | Event::Checkpoint { .. } => {}
        }
    }

    /// All spans. Each follows its parent.
    pub fn finish(mut self) -> Vec<Span> {
        self.leave_queue(self.spans[0].end.0);
        self.spans
    }

    fn leave_queue(&mut self, at_ms: u64) {
        if let Some(since_ms) = self.queued_ms.take() {
            self.push(Some(0), "queued".to_owned(), since_ms, at_ms);
            self.last_ms = at_ms;
        }
    }

    /// Adds the effect at `path`, and extends its tasks. Without a record of its start, it began with the previous record.
    fn step(&mut self, name: &str, path: &str, end_ms: u64, error: Option<String>, node: Option<&str>) {
        let (start_ms, child) = self.begun.remove(path).unwrap_or((self.last_ms.min(end_ms), None));
        self.last_ms = end_ms;
        let mut parent = 0;
        for (task_path, task_name) in tasks_of(path) {
            let next = self.spans.len();
            let index = *self.tasks.entry(task_path.to_owned()).or_insert(next);
            if index == next {
                self.push(Some(parent), task_name, start_ms, end_ms)
                    .attributes
                    .push(("fleet.task.path", task_path.into()));
            }
            let task = &mut self.spans[index];
            (task.start, task.end) = (task.start.min(Timestamp(start_ms)), task.end.max(Timestamp(end_ms)));
            parent = index;
        }
        let span = self.push(Some(parent), name.to_owned(), start_ms, end_ms);
        (span.is_call, span.error, span.child) = (name == CALL, error, child);
        span.attributes.extend(node.map(|node| ("fleet.node", node.into())));
    }

    fn push(&mut self, parent: Option<usize>, name: String, start_ms: u64, end_ms: u64) -> &mut Span {
        let (job, index) = (self.job, self.spans.len());
        self.spans.push(Span {
            job,
            id: SpanId::of(job, index),
            parent: parent.map(|parent| SpanId::of(job, parent)),
            name,
            start: Timestamp(start_ms),
            // The two times may come from the clocks of different nodes.
            end: Timestamp(end_ms.max(start_ms)),
            is_call: false,
            error: None,
            child: None,
            attributes: Vec::new(),
        });
        &mut self.spans[index]
    }
}

/// Path and name of the tasks around the effect at `path`, the outermost first. `~` marks the number of a repeat.
fn tasks_of(path: &str) -> Vec<(&str, String)> {
    let segments: Vec<&str> = path.split('/').collect();
    let plain = |segment: &str| {
        percent_decode_str(segment.split('~').next().unwrap_or_default()).decode_utf8_lossy().into_owned()
    };
    let (mut tasks, mut next) = (Vec::new(), 0);
    while let Some([list, index, name]) = segments.get(next..next + 3) {
        if LISTS.contains(&plain(list).as_str()) && index.parse::<u32>().is_ok() {
            next += 3;
            let length = segments[..next].iter().map(|segment| segment.len() + 1).sum::<usize>() - 1;
            tasks.push((&path[..length], plain(name)));
        } else {
            next += 1;
        }
    }
    tasks
}

/// The status and the last part of the type of an error, such as `503 communication`.
fn error_of(outcome: &Outcome) -> Option<String> {
    let Outcome::Err(error) = outcome else { return None };
    Some(format!("{} {}", error.status, cut(error.type_uri.rsplit('/').next().unwrap_or_default(), ERROR_BYTES_MAX)))
}
