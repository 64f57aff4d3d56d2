//! What a job's journal says about each task: all its runs, also those of earlier attempts, and the waits between them. Pure.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use crate::fields::Fields;
use crate::parts::timeline::Span;

/// An effect, a child job, an approval or a wait.
pub(super) struct Run<'a> {
    /// The JSON pointer of its task.
    pub(super) task: &'a str,
    /// The record that ended it, or that began a child job which has not ended.
    pub(super) record: &'a Value,
    pub(super) span: Span,
    /// The id of its child job.
    pub(super) child: Option<&'a str>,
    /// The node that had the job before this run, if it was another one.
    pub(super) earlier_node: Option<&'a str>,
}

impl Run<'_> {
    /// The error; `null` if it has none.
    pub(super) fn error(&self) -> &Value {
        self.record.field("/event/outcome/err")
    }
}

/// The runs of a job, in the order of the journal.
pub(super) struct History<'a> {
    pub(super) records: &'a [Value],
    pub(super) runs: Vec<Run<'a>>,
    /// Positions in `runs`, by task.
    by_task: HashMap<&'a str, Vec<usize>>,
    tasks: HashMap<&'a str, &'a Value>,
    /// All beginnings of the pointers of tasks.
    beginnings: HashSet<&'a str>,
}

impl<'a> History<'a> {
    pub(super) fn of(tasks: &'a [Value], records: &'a [Value]) -> Self {
        let tasks: HashMap<_, _> = tasks.iter().map(|task| (task.text("task"), task)).collect();
        let parts = |pointer: &&'a str| {
            let pointer: &'a str = pointer;
            pointer.match_indices('/').map(move |(end, _)| &pointer[..end]).chain([pointer])
        };
        let beginnings = tasks.keys().flat_map(parts).collect();
        let mut history = Self { records, runs: Vec::new(), by_task: HashMap::new(), tasks, beginnings };
        let (mut previous, mut begun) = (&Value::Null, HashMap::new());
        for record in records {
            history.add(record, previous, &mut begun);
            previous = record;
        }
        for (position, run) in history.runs.iter().enumerate() {
            history.by_task.entry(run.task).or_default().push(position);
        }
        history
    }

    /// `begun` has the positions of the runs of child jobs and approvals, by their ids.
    fn add(&mut self, record: &'a Value, previous: &'a Value, begun: &mut HashMap<&'a str, usize>) {
        let (event, previous_ms) = (&record["event"], previous.number("/event/atMs"));
        let Some(task) = self.task_of(event.text("path")) else { return };
        let (at_ms, id) = (event.number("atMs"), event.text("job"));
        let result = if event.field("/outcome/err").is_null() { "completed" } else { "faulted" };
        let (from_ms, tone, is_wait) = match event.text("event") {
            "effectEnded" => (event.number("startedMs"), result, false),
            "effectLost" => (previous_ms, "faulted", false),
            // The journal has only the end of a wait. The task knows the start of its latest run.
            "timerFired" => {
                let is_retry = event.text("path").rsplit('/').next().is_some_and(|last| last.starts_with("retry"));
                let own = task.time("startedAt").filter(|started| *started < at_ms && !is_retry);
                (own.unwrap_or(previous_ms), "waiting", true)
            }
            "childBegun" => {
                begun.insert(id, self.runs.len());
                (at_ms, if event.text("version").is_empty() { "waiting" } else { "running" }, false)
            }
            kind @ ("childEnded" | "childLeft") => {
                if let Some(run) = begun.remove(id).and_then(|position| self.runs.get_mut(position)) {
                    let tone = if kind == "childLeft" { "pending" } else { result };
                    (run.record, run.span) = (record, Span { to_ms: at_ms, tone, ..run.span });
                }
                return;
            }
            _ => return,
        };
        // An approval has no version.
        let child = (!event.text("version").is_empty()).then_some(id);
        let span = Span { from_ms: if from_ms == 0 { at_ms } else { from_ms }, to_ms: at_ms, tone, is_wait };
        let earlier_node =
            previous["node"].as_str().filter(|node| record["node"].as_str().is_some_and(|own| own != *node));
        self.runs.push(Run { task: task.text("task"), record, span, child, earlier_node });
    }

    /// The task of an effect. Its `path` is the task's pointer with numbers of iterations and attempts, and with encoded names.
    pub(super) fn task_of(&self, path: &str) -> Option<&'a Value> {
        let (mut pointer, mut task) = (String::new(), None);
        for segment in path.split('/').skip(1) {
            let name = segment.split('~').next().unwrap_or_default();
            let name = form_urlencoded::parse(name.as_bytes()).next().unwrap_or_default().0;
            let length = pointer.len();
            pointer.extend(["/", &name.replace('~', "~0").replace('/', "~1")]);
            if self.beginnings.contains(pointer.as_str()) {
                task = self.tasks.get(pointer.as_str()).copied().or(task);
            } else {
                pointer.truncate(length);
            }
        }
        task
    }

    pub(super) fn task(&self, pointer: &str) -> Option<&'a Value> {
        self.tasks.get(pointer).copied()
    }

    pub(super) fn runs_of(&self, pointer: &str) -> impl DoubleEndedIterator<Item = &Run<'a>> + use<'_, 'a> {
        self.by_task.get(pointer).into_iter().flatten().map(|position| &self.runs[*position])
    }

    /// The number of tasks that enclose the task at `pointer`.
    pub(super) fn level(&self, pointer: &str) -> usize {
        pointer.match_indices('/').filter(|(end, _)| self.tasks.contains_key(&pointer[..*end])).count()
    }

    pub(super) fn has_children(&self) -> bool {
        self.runs.iter().any(|run| run.child.is_some())
    }

    /// The nodes that have run the job, in order.
    pub(super) fn nodes(&self) -> Vec<&'a str> {
        let mut seen = HashSet::new();
        self.records.iter().filter_map(|record| record["node"].as_str()).filter(|node| seen.insert(*node)).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn tasks() -> Vec<Value> {
        ["/do/0/each", "/do/0/each/do/0/t", "/do/0/each/do/0/t/try/0/a b~1c", "/do/1/child"]
            .map(|task| json!({ "task": task }))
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
            assert_eq!(history.task_of(path), task.map(|task| &tasks[task]), "{path}");
        }
        assert_eq!(history.level(tasks[2].text("task")), 2);
    }

    #[test]
    fn errors_of_earlier_attempts_and_of_children_are_kept() {
        let call = |path: &str, at: u64, outcome| json!({ "event": "effectEnded", "path": path, "startedMs": at - 1, "atMs": at, "outcome": outcome });
        let records = [
            call("/do/0/each/0/do/0/t/try/0/a%20b%2Fc", 5, json!({ "err": { "status": 503 } })),
            json!({ "event": "timerFired", "path": "/do/0/each/0/do/0/t/retry", "atMs": 9 }),
            call("/do/0/each/0/do/0/t/try~2/0/a%20b%2Fc", 12, json!({ "ok": 1 })),
            json!({ "event": "childBegun", "path": "/do/1/child", "atMs": 13, "job": "c", "version": "1.0.0" }),
            json!({ "event": "childEnded", "path": "/do/1/child", "atMs": 20, "job": "c", "outcome": { "err": { "status": 400 } } }),
        ]
        .map(|event| json!({ "event": event }));
        let tasks = tasks();
        let history = History::of(&tasks, &records);
        let runs: Vec<_> = history
            .runs
            .iter()
            .map(|run| (run.span.from_ms, run.span.to_ms, run.error().number("status"), run.child))
            .collect();
        assert_eq!(runs, [(4, 5, 503, None), (5, 9, 0, None), (11, 12, 0, None), (13, 20, 400, Some("c"))]);
        assert_eq!(history.runs_of(tasks[2].text("task")).count(), 2);
    }
}
