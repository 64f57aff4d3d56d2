//! Tables of a job's tasks and of its journal. Pure.

use std::time::Duration;

use fleet_operations::views;
use fleet_protocol::pb::v1;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use serde_json::Value;

use crate::render;
use crate::table::Column;

/// Columns of the tasks of a job. `RESULTS` counts ended runs: a task in a loop has several, and a task that lost its
/// robot has none for that run.
const TASKS: [Column; 9] = [
    Column::text("TASK"),
    Column::whole("STATE"),
    Column::whole("RESULTS").hidden(2),
    Column::whole("TRY").hidden(3),
    Column::name("ROBOT").hidden(1),
    Column::whole("STARTED UTC").hidden(5),
    Column::whole("TOOK"),
    Column::text("INPUT").hidden(4),
    Column::text("OUTPUT"),
];

/// Columns of the records of a journal.
const RECORDS: [Column; 7] = [
    Column::whole("#"),
    Column::whole("AT").hidden(2),
    Column::text("TASK"),
    Column::whole("EVENT"),
    Column::whole("TOOK").hidden(1),
    Column::name("ROBOT").hidden(3),
    Column::text("VALUE"),
];

/// Longest value in a table, in characters. `-o json` prints whole values.
const VALUE_CHARACTERS_MAX: usize = 60;

/// A table of a job's tasks, in the order of the workflow.
pub(crate) fn tasks(tasks: &[v1::Task]) -> String {
    let rows = tasks.iter().map(|task| {
        vec![
            task.task.clone(),
            task.state.clone(),
            task.runs.to_string(),
            task.attempt.to_string(),
            task.node.clone(),
            render::minute(task.started_ms),
            took(task).unwrap_or_default(),
            short(&views::document(&task.input)),
            output(task),
        ]
    });
    render::columns(&TASKS, rows)
}

/// A changed task in one line.
pub(crate) fn line(task: &v1::Task) -> String {
    let mut line = format!("  {:<10} {}", task.state, task.task);
    if task.attempt > 1 {
        line.push_str(&format!(" (try {})", task.attempt));
    }
    if !task.node.is_empty() {
        line.push_str(&format!(" on {}", task.node));
    }
    if let Some(took) = took(task) {
        line.push_str(&format!(" in {took}"));
    }
    let (input, output) = (short(&views::document(&task.input)), output(task));
    if !input.is_empty() {
        line.push_str(&format!("  {input}"));
    }
    if !output.is_empty() {
        line.push_str(&format!(" → {output}"));
    }
    render::one_line(&line)
}

/// A table of the records of a journal.
pub(crate) fn records(records: &[v1::JournalRecord]) -> String {
    let rows = records.iter().map(|record| {
        let Row { at_ms, path, event, took_ms, value } = row(&record.event);
        let took = took_ms.map(|took| length(Duration::from_millis(took))).unwrap_or_default();
        let at = views::time(at_ms).unwrap_or_default();
        vec![record.position.to_string(), at, path, event.to_owned(), took, record.node.clone(), value]
    });
    render::columns(&RECORDS, rows)
}

/// A record of a journal as a row.
#[derive(Debug, Default, PartialEq, Eq)]
struct Row {
    at_ms: u64,
    /// The path of the effect: the task with its iterations and attempts.
    path: String,
    event: &'static str,
    took_ms: Option<u64>,
    value: String,
}

fn row(event: &[u8]) -> Row {
    let Ok(event) = serde_json::from_slice::<Event>(event) else {
        // A later version wrote this event: show its JSON.
        return Row { value: short(&views::document(event)), ..Row::default() };
    };
    let row = |at_ms, path: String, event, value| Row { at_ms, path, event, took_ms: None, value };
    match event {
        Event::Started { at_ms } => row(at_ms, String::new(), "job started", String::new()),
        Event::EffectStarted { path, at_ms } => row(at_ms, path.0, "started", String::new()),
        Event::EffectEnded { path, started_ms, at_ms, outcome, .. } => {
            let (event, value) = result(&outcome);
            Row { took_ms: Some(at_ms.saturating_sub(started_ms)), ..row(at_ms, path.0, event, value) }
        }
        Event::EffectLost { path, at_ms } => row(at_ms, path.0, "lost with its robot", String::new()),
        Event::TimerFired { path, at_ms } => {
            let event = timer(&path.0);
            row(at_ms, path.0, event, String::new())
        }
        Event::EventEmitted { path, at_ms, cloud_event } => {
            row(at_ms, path.0, "emitted", short(&cloud_event.to_json()))
        }
        Event::EventReceived { path, at_ms, cloud_event, .. } => {
            row(at_ms, path.0, "received", short(&cloud_event.to_json()))
        }
        Event::EventsRead { path, position, at_ms } => {
            row(at_ms, path.0, "read events", format!("up to event {position}"))
        }
        // An approval has no version.
        Event::ChildBegun { path, at_ms, job, version } if version.is_empty() => {
            row(at_ms, path.0, "asked for approval", job)
        }
        Event::ChildBegun { path, at_ms, job, version } => {
            row(at_ms, path.0, "started a job", format!("{job}, version {version}"))
        }
        Event::ChildEnded { path, at_ms, outcome, .. } => {
            let (event, value) = result(&outcome);
            row(at_ms, path.0, event, value)
        }
        Event::ChildLeft { path, at_ms, job } => row(at_ms, path.0, "cancelled a job", job),
        Event::Continued { job, at_ms } => row(at_ms, String::new(), "continued a job", job),
        Event::Kept { at_ms, steps, .. } => row(at_ms, String::new(), "kept steps for later", steps.len().to_string()),
        Event::Retried { failed, at_ms } => {
            let from = failed.map_or_else(|| "from the beginning".to_owned(), |failed| format!("from record {failed}"));
            row(at_ms, String::new(), "job retried", from)
        }
        Event::Overrun { at_ms } => row(at_ms, String::new(), "computation timed out", String::new()),
    }
}

/// The event of a timer, by the path that the interpreter gives it.
fn timer(path: &str) -> &'static str {
    let mut parts = path.rsplit('/');
    let (last, parent) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    // The path of a task ends with its position and its name.
    let is_task = parent.parse::<usize>().is_ok();
    match last {
        _ if is_task => "wait ended",
        "timeout" => "timed out",
        "limit" => "attempt timed out",
        _ => "retry delay ended",
    }
}

fn result(outcome: &Outcome) -> (&'static str, String) {
    match outcome {
        Outcome::Ok(value) => ("completed", short(value)),
        Outcome::Err(error) => ("faulted", cut(&error.summary())),
    }
}

/// The output of a task, or its error.
fn output(task: &v1::Task) -> String {
    match serde_json::from_slice::<ErrorObject>(&task.error) {
        Ok(error) => cut(&error.summary()),
        Err(_) => short(&views::document(&task.output)),
    }
}

/// The duration of a task's latest run; `None` until it has ended.
fn took(task: &v1::Task) -> Option<String> {
    let has_ended = task.started_ms > 0 && task.ended_ms > 0;
    has_ended.then(|| length(Duration::from_millis(task.ended_ms.saturating_sub(task.started_ms))))
}

/// A duration for people.
pub(crate) fn length(span: Duration) -> String {
    let seconds = span.as_secs();
    match seconds {
        0 => format!("{} ms", span.as_millis()),
        1..60 => format!("{seconds}.{} s", span.subsec_millis() / 100),
        60..3_600 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", seconds / 3_600, seconds / 60 % 60),
    }
}

/// A shortened value; empty for `null`, which also means absent.
fn short(value: &Value) -> String {
    if value.is_null() { String::new() } else { cut(&value.to_string()) }
}

fn cut(text: &str) -> String {
    match text.char_indices().nth(VALUE_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn task() -> v1::Task {
        v1::Task {
            task: "/do/0/a".to_owned(),
            state: "completed".to_owned(),
            runs: 2,
            attempt: 2,
            node: "one".to_owned(),
            started_ms: 1_000,
            ended_ms: 2_250,
            input: br#"{"x":1}"#.to_vec(),
            output: b"[2]".to_vec(),
            ..v1::Task::default()
        }
    }

    #[test]
    fn task_line_shows_input_output_and_duration() {
        assert_eq!(line(&task()), "  completed  /do/0/a (try 2) on one in 1.2 s  {\"x\":1} → [2]");
        let error = json!({"type": "t", "status": 500, "title": "boom", "detail": "it broke"}).to_string();
        let failed = v1::Task { error: error.into_bytes(), state: "faulted".to_owned(), ..task() };
        assert!(line(&failed).ends_with("→ boom: it broke"), "{}", line(&failed));
        let begun = v1::Task { ended_ms: 0, output: Vec::new(), attempt: 1, ..task() };
        assert_eq!(line(&begun), "  completed  /do/0/a on one  {\"x\":1}");
        let shown = tasks(&[task()]);
        for part in ["/do/0/a", "completed", "1.2 s", "{\"x\":1}", "[2]", "one"] {
            assert!(shown.contains(part), "{part} is missing in {shown}");
        }
    }

    #[test]
    fn journal_rows_describe_their_events() {
        let row = |event: Value| row(event.to_string().as_bytes());
        let ended = row(json!({
            "event": "effectEnded", "path": "/do/0/a/try~2", "startedMs": 5, "atMs": 9, "outcome": {"ok": {"y": 1}}
        }));
        assert_eq!((ended.event, ended.took_ms, ended.value.as_str()), ("completed", Some(4), "{\"y\":1}"));
        assert_eq!(ended.path, "/do/0/a/try~2");
        for (path, expected) in [
            ("/do/1/w", "wait ended"),
            ("/do/1/timeout", "wait ended"),
            ("/timeout", "timed out"),
            ("/do/1/w/timeout", "timed out"),
            ("/do/1/w/try~2/limit", "attempt timed out"),
            ("/do/1/w/retry~1", "retry delay ended"),
        ] {
            assert_eq!(row(json!({"event": "timerFired", "path": path, "atMs": 9})).event, expected, "{path}");
        }
        for (failed, expected) in [(json!(3), "from record 3"), (json!(null), "from the beginning")] {
            let retried = row(json!({"event": "retried", "failed": failed, "atMs": 9}));
            assert_eq!((retried.event, retried.at_ms, retried.value.as_str()), ("job retried", 9, expected));
        }
        assert_eq!(
            row(json!({"event": "unheardOf"})).value,
            "{\"event\":\"unheardOf\"}",
            "an unknown event is shown as JSON"
        );
    }

    #[test]
    fn spans_and_values_are_short() {
        for (ms, expected) in
            [(0, "0 ms"), (999, "999 ms"), (1_999, "1.9 s"), (61_000, "1 min 1 s"), (7_260_000, "2 h 1 min")]
        {
            assert_eq!(length(Duration::from_millis(ms)), expected);
        }
        assert_eq!(short(&json!("é".repeat(100))).chars().count(), VALUE_CHARACTERS_MAX + 1);
    }
}
