//! What a job's journal says about each task: all its runs, also those of earlier attempts, and the waits between them. Pure.

use std::collections::{HashMap, HashSet};

use fleet_journal::code_path::StepPath;
use fleet_operations::jobs::views::{JournalRecord, Task};
use fleet_operations::output::time_ms;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::is_turn;
use serde::Deserialize;
use serde_json::Value;

use crate::parts::timeline::Span;

/// A record of the journal.
pub(super) struct Record {
    pub(super) position: u32,
    pub(super) node: Option<String>,
    /// `None` for an event of a later release.
    pub(super) event: Option<Event>,
    /// The event as the journal has it.
    pub(super) json: Value,
}

impl From<JournalRecord> for Record {
    fn from(JournalRecord { position, node, event, .. }: JournalRecord) -> Self {
        Self { position, node, event: Event::deserialize(&event).ok(), json: event }
    }
}

impl Record {
    fn outcome(&self) -> Option<&Outcome> {
        match self.event.as_ref()? {
            Event::EffectEnded { outcome, .. } | Event::ChildEnded { outcome, .. } => Some(outcome),
            _ => None,
        }
    }

    /// Whether it is about a turn of a workflow function.
    pub(super) fn is_turn(&self) -> bool {
        self.event.as_ref().and_then(Event::path).is_some_and(is_turn)
    }

    pub(super) fn result(&self) -> Option<&Value> {
        if let Outcome::Ok(result) = self.outcome()? { Some(result) } else { None }
    }

    pub(super) fn error(&self) -> Option<&ErrorObject> {
        if let Outcome::Err(error) = self.outcome()? { Some(error) } else { None }
    }
}

/// An effect, a child job, an approval or a wait.
pub(super) struct Run<'a> {
    /// The JSON pointer of its task.
    pub(super) task: &'a str,
    /// The record that ended it, or that began a child job which has not ended.
    pub(super) record: &'a Record,
    pub(super) span: Span,
    /// The id of its child job.
    pub(super) child: Option<&'a str>,
    /// The node that had the job before this run, if it was another one.
    pub(super) earlier_node: Option<&'a str>,
}

impl Run<'_> {
    pub(super) fn took_ms(&self) -> u64 {
        self.span.to_ms.saturating_sub(self.span.from_ms)
    }
}

/// The runs of a job, in the order of the journal.
pub(super) struct History<'a> {
    pub(super) records: &'a [Record],
    pub(super) runs: Vec<Run<'a>>,
    /// Positions in `runs`, by task.
    by_task: HashMap<&'a str, Vec<usize>>,
    tasks: HashMap<&'a str, &'a Task>,
    /// All beginnings of the pointers of tasks.
    beginnings: HashSet<&'a str>,
}

impl<'a> History<'a> {
    pub(super) fn of(tasks: &'a [Task], records: &'a [Record]) -> Self {
        let tasks: HashMap<_, _> = tasks.iter().map(|task| (task.task.as_str(), task)).collect();
        let parts = |pointer: &&'a str| {
            let pointer: &'a str = pointer;
            pointer.match_indices('/').map(move |(end, _)| &pointer[..end]).chain([pointer])
        };
        let beginnings = tasks.keys().flat_map(parts).collect();
        let mut history = Self { records, runs: Vec::new(), by_task: HashMap::new(), tasks, beginnings };
        let (mut previous, mut begun) = (None, HashMap::new());
        // A workflow function is shown as one run, like a task with inner tasks.
        for record in records.iter().filter(|record| !record.is_turn()) {
            history.add(record, previous, &mut begun);
            previous = Some(record);
        }
        for (position, run) in history.runs.iter().enumerate() {
            history.by_task.entry(run.task).or_default().push(position);
        }
        history
    }

    /// `begun` has the positions of the runs of child jobs and approvals, by their ids.
    fn add(&mut self, record: &'a Record, previous: Option<&'a Record>, begun: &mut HashMap<&'a str, usize>) {
        let (Some(event), Some(task)) = (&record.event, self.task_in(record)) else { return };
        let previous_ms = previous.and_then(|previous| previous.event.as_ref()).map_or(0, Event::at_ms);
        let (at_ms, result) = (event.at_ms(), if record.error().is_some() { "faulted" } else { "completed" });
        let (from_ms, tone, is_wait, child) = match event {
            Event::EffectEnded { started_ms, .. } => (*started_ms, result, false, None),
            Event::EffectLost { .. } => (previous_ms, "faulted", false, None),
            // The journal has only the end of a wait. The task knows the start of its latest run.
            Event::TimerFired { path, .. } => {
                let is_retry = path.0.rsplit('/').next().is_some_and(|last| last.starts_with("retry"));
                let own = time_ms(&task.started_at).filter(|started| *started < at_ms && !is_retry);
                (own.unwrap_or(previous_ms), "waiting", true, None)
            }
            Event::ChildBegun { job, version, .. } => {
                begun.insert(job, self.runs.len());
                // An approval has no version.
                let child = (!version.is_empty()).then_some(job.as_str());
                (at_ms, if child.is_some() { "running" } else { "waiting" }, false, child)
            }
            Event::ChildEnded { job, .. } | Event::ChildLeft { job, .. } => {
                if let Some(run) = begun.remove(job.as_str()).and_then(|position| self.runs.get_mut(position)) {
                    let tone = if matches!(event, Event::ChildLeft { .. }) { "pending" } else { result };
                    (run.record, run.span) = (record, Span { to_ms: at_ms, tone, ..run.span });
                }
                return;
            }
            _ => return,
        };
        let span = Span { from_ms: if from_ms == 0 { at_ms } else { from_ms }, to_ms: at_ms, tone, is_wait };
        let earlier_node = previous.and_then(|previous| previous.node.as_deref());
        let earlier_node = earlier_node.filter(|node| record.node.as_ref().is_some_and(|own| own != node));
        self.runs.push(Run { task: &task.task, record, span, child, earlier_node });
    }

    /// The task that `record` is about.
    pub(super) fn task_in(&self, record: &Record) -> Option<&'a Task> {
        self.task_of(&record.event.as_ref()?.path()?.0)
    }

    /// The task of an effect. Its `path` is the task's pointer with numbers of iterations and attempts, and with encoded names.
    pub(super) fn task_of(&self, path: &str) -> Option<&'a Task> {
        if let Some(step) = StepPath::of(path) {
            return self.task(&format!("{}/steps/{}", self.task_of(step.code)?.task, token(step.name)));
        }
        let (mut pointer, mut task) = (String::new(), None);
        for segment in path.split('/').skip(1) {
            let length = pointer.len();
            pointer.extend(["/", &token(segment)]);
            if self.beginnings.contains(pointer.as_str()) {
                task = self.tasks.get(pointer.as_str()).copied().or(task);
            } else {
                pointer.truncate(length);
            }
        }
        task
    }

    pub(super) fn task(&self, pointer: &str) -> Option<&'a Task> {
        self.tasks.get(pointer).copied()
    }

    pub(super) fn runs_of(&self, pointer: &str) -> impl DoubleEndedIterator<Item = &Run<'a>> + use<'_, 'a> {
        self.by_task.get(pointer).into_iter().flatten().map(|position| &self.runs[*position])
    }

    /// The number of tasks that enclose the task at `pointer`.
    pub(super) fn level(&self, pointer: &str) -> usize {
        pointer.match_indices('/').filter(|(end, _)| self.tasks.contains_key(&pointer[..*end])).count()
    }

    pub(super) fn children(&self) -> usize {
        self.runs.iter().filter(|run| run.child.is_some()).count()
    }

    /// The nodes that have run the job, in order.
    pub(super) fn nodes(&self) -> Vec<&'a str> {
        let mut seen = HashSet::new();
        self.records.iter().filter_map(|record| record.node.as_deref()).filter(|node| seen.insert(*node)).collect()
    }
}

/// The name in a `segment` of an effect's path, as a part of a JSON pointer.
fn token(segment: &str) -> String {
    let name = segment.split('~').next().unwrap_or_default();
    form_urlencoded::parse(name.as_bytes()).next().unwrap_or_default().0.replace('~', "~0").replace('/', "~1")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn tasks() -> Vec<Task> {
        ["/do/0/each", "/do/0/each/do/0/t", "/do/0/each/do/0/t/try/0/a b~1c", "/do/1/child"]
            .map(|task| Task { task: task.to_owned(), ..Task::default() })
            .into()
    }

    #[test]
    fn path_of_an_effect_names_its_task() {
        let tasks = tasks();
        let history = History::of(&tasks, &[]);
        for (path, task) in [
            ("/do/0/each/0/do/0/t/try~3/0/a%20b%2Fc", Some(2)),
            ("/do/0/each~2/17/do/0/t/retry~2", Some(1)),
            ("/do/1/child/timeout", Some(3)),
            ("/timeout", None),
        ] {
            assert_eq!(history.task_of(path).map(|task| &task.task), task.map(|task| &tasks[task].task), "{path}");
        }
        assert_eq!(history.level(&tasks[2].task), 2);
    }

    #[test]
    fn path_of_a_step_names_that_step_alone() {
        let tasks = ["/do/0/a", "/do/0/a/steps/0", "/do/0/a/steps/b c~1d~0"]
            .map(|task| Task { task: task.to_owned(), ..Task::default() });
        let history = History::of(&tasks, &[]);
        for (path, task) in [
            ("/do/0/a/~turn-3", Some(0)),
            ("/do/0/a/~steps/0/timeout", Some(1)),
            ("/do/0/a/~steps/b%20c%2Fd%7E/try~2/0/b%20c%2Fd%7E", Some(2)),
            ("/do/0/a/~steps/earlier/try/0/earlier", None),
        ] {
            assert_eq!(history.task_of(path).map(|task| &task.task), task.map(|task| &tasks[task].task), "{path}");
        }
    }

    #[test]
    fn errors_of_earlier_attempts_and_of_children_are_kept() {
        let call = |path: &str, at: u64, outcome| json!({ "event": "effectEnded", "path": path, "startedMs": at - 1, "atMs": at, "outcome": outcome });
        let records = [
            call("/do/0/each/0/do/0/t/try/0/a%20b%2Fc", 5, json!({ "err": { "type": "t", "status": 503 } })),
            json!({ "event": "timerFired", "path": "/do/0/each/0/do/0/t/retry", "atMs": 9 }),
            call("/do/0/each/0/do/0/t/try~2/0/a%20b%2Fc", 12, json!({ "ok": 1 })),
            json!({ "event": "childBegun", "path": "/do/1/child", "atMs": 13, "job": "c", "version": "1.0.0" }),
            json!({ "event": "childEnded", "path": "/do/1/child", "atMs": 20, "job": "c", "outcome": { "err": { "type": "t", "status": 400 } } }),
        ]
        .map(|event| Record::from(JournalRecord { position: 0, node: None, event, shortened: false }));
        let tasks = tasks();
        let history = History::of(&tasks, &records);
        let runs: Vec<_> = history
            .runs
            .iter()
            .map(|run| {
                (run.span.from_ms, run.span.to_ms, run.record.error().map_or(0, |error| error.status), run.child)
            })
            .collect();
        assert_eq!(runs, [(4, 5, 503, None), (5, 9, 0, None), (11, 12, 0, None), (13, 20, 400, Some("c"))]);
        assert_eq!(history.runs_of(&tasks[2].task).count(), 2);
    }
}
