//! Tables of a job's tasks and of its journal. Pure.

use std::time::Duration;

use fleet_operations::jobs::views::{JournalRecord, Task};
use fleet_operations::output::{time, time_ms};
use fleet_operations::words;
use fleet_workflow::explain::without_trace;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use serde::Deserialize;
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
pub(crate) fn tasks(tasks: &[Task]) -> String {
    let rows = tasks.iter().map(|task| {
        vec![
            task.task.clone(),
            words::state(task.current_state()),
            task.runs.to_string(),
            task.attempt.to_string(),
            task.node.clone().unwrap_or_default(),
            render::minute(task.started_at.as_deref()),
            took(task).unwrap_or_default(),
            short(&task.input),
            output(task),
        ]
    });
    let skips = tasks.iter().filter_map(|task| Some(format!("{} was skipped: {}", task.name, task.skipped.as_ref()?)));
    let warnings = tasks.iter().filter_map(warning);
    render::columns(&TASKS, rows)
        + &skips.chain(warnings).map(|line| format!("\n{}", render::plain(&line))).collect::<String>()
}

/// The warning of `task` with its name, if it has one.
pub(crate) fn warning(task: &Task) -> Option<String> {
    Some(format!("Warning for {}: {}", task.name, task.warning.as_ref()?))
}

/// A changed task in one line.
pub(crate) fn line(task: &Task) -> String {
    let mut line = format!("  {:<10} {}", words::state(&task.state), task.task);
    if task.attempt > 1 {
        line.push_str(&format!(" (try {})", task.attempt));
    }
    if let Some(node) = &task.node {
        line.push_str(&format!(" on {node}"));
    }
    if let Some(took) = took(task) {
        line.push_str(&format!(" in {took}"));
    }
    let (input, output) = (short(&task.input), output(task));
    if !input.is_empty() {
        line.push_str(&format!("  {input}"));
    }
    if !output.is_empty() {
        line.push_str(&format!(" → {output}"));
    }
    render::one_line(&line)
}

/// A table of the records of a journal.
pub(crate) fn records(records: &[JournalRecord]) -> String {
    render::columns(&RECORDS, records.iter().map(row))
}

fn row(record: &JournalRecord) -> Vec<String> {
    let event = Event::deserialize(&record.event).ok();
    let took = match &event {
        Some(Event::EffectEnded { started_ms, at_ms, .. }) => {
            length(Duration::from_millis(at_ms.saturating_sub(*started_ms)))
        }
        _ => String::new(),
    };
    vec![
        record.position.to_string(),
        event.as_ref().and_then(|event| time(event.at_ms())).unwrap_or_default(),
        event.as_ref().and_then(Event::path).map(|path| path.0.clone()).unwrap_or_default(),
        words::record(&record.event).to_owned(),
        took,
        record.node.clone().unwrap_or_default(),
        // An event of a later release is shown as JSON.
        event.map_or_else(|| short(&record.event), value),
    ]
}

/// The data of `event` in a few words.
fn value(event: Event) -> String {
    match event {
        Event::EffectEnded { outcome, .. } | Event::ChildEnded { outcome, .. } => match outcome {
            Outcome::Ok(value) => short(&value),
            Outcome::Err(error) => cut(without_trace(&error.summary())),
        },
        Event::EventEmitted { cloud_event, .. } | Event::EventReceived { cloud_event, .. } => {
            short(&cloud_event.to_json())
        }
        Event::EventsRead { position, .. } => format!("up to event {position}"),
        Event::ChildBegun { job, version, .. } if !version.is_empty() => format!("{job}, version {version}"),
        Event::ChildBegun { job, .. }
        | Event::ChildLeft { job, .. }
        | Event::ChildCancelled { job, .. }
        | Event::Continued { job, .. } => job,
        Event::Notice { notice, .. } => short(&serde_json::json!(notice)),
        Event::FolderChanged { folder, .. } => format!("{} bytes", folder.bytes),
        Event::Kept { steps, .. } => steps.len().to_string(),
        Event::Retried { failed: Some(failed), .. } => format!("retry from record {failed}"),
        Event::Retried { failed: None, .. } => "retry from the beginning".to_owned(),
        Event::Started { .. }
        | Event::EffectStarted { .. }
        | Event::EffectLost { .. }
        | Event::TimerFired { .. }
        | Event::Checkpoint { .. }
        | Event::Cancelled { .. }
        | Event::Overrun { .. } => String::new(),
    }
}

/// The output of a task, or its error.
fn output(task: &Task) -> String {
    ErrorObject::deserialize(&task.error)
        .map_or_else(|_| short(&task.output), |error| cut(without_trace(&error.summary())))
}

/// The duration of a task's latest run; `None` until it has ended.
fn took(task: &Task) -> Option<String> {
    task.took_ms(time_ms(&task.ended_at)?).map(|ms| length(Duration::from_millis(ms)))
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

    fn task() -> Task {
        Task {
            task: "/do/0/a".to_owned(),
            state: "completed".into(),
            runs: 2,
            attempt: 2,
            node: Some("one".to_owned()),
            started_at: time(1_000),
            ended_at: time(2_250),
            input: json!({"x": 1}),
            output: json!([2]),
            ..Task::default()
        }
    }

    #[test]
    fn task_line_shows_input_output_and_duration() {
        assert_eq!(line(&task()), "  completed  /do/0/a (try 2) on one in 1.2 s  {\"x\":1} → [2]");
        let error = json!({"type": "t", "status": 500, "title": "boom", "detail": "it broke"});
        let failed = Task { error, state: "faulted".into(), ..task() };
        assert!(line(&failed).ends_with("→ boom: it broke"), "{}", line(&failed));
        assert!(line(&failed).starts_with("  failed "), "{}", line(&failed));
        let begun = Task { ended_at: None, output: Value::Null, attempt: 1, ..task() };
        assert_eq!(line(&begun), "  completed  /do/0/a on one  {\"x\":1}");
        let shown = tasks(&[task()]);
        for part in ["/do/0/a", "completed", "1.2 s", "{\"x\":1}", "[2]", "one"] {
            assert!(shown.contains(part), "{part} is missing in {shown}");
        }
    }

    #[test]
    fn journal_rows_describe_their_events() {
        let row = |event: Value| row(&JournalRecord { position: 0, node: None, event, shortened: false });
        let ended = row(json!({
            "event": "effectEnded", "path": "/do/0/a/try~2", "startedMs": 5, "atMs": 9, "outcome": {"ok": {"y": 1}}
        }));
        assert_eq!(ended[2..], ["/do/0/a/try~2", "step completed", "4 ms", "", "{\"y\":1}"]);
        let error = json!({"type": "t", "status": 500, "title": "Error", "detail": "no (a.ts:1)\n\nError: no\n    at a.ts:1:1"});
        let turn = row(json!({
            "event": "effectEnded", "path": "/do/0/a/~turn-2", "startedMs": 5, "atMs": 9, "outcome": {"err": error}
        }));
        assert_eq!(turn[3..], ["code failed", "4 ms", "", "Error: no (a.ts:1)"]);
        for (path, expected) in [
            ("/do/1/w", "wait ended"),
            ("/do/1/timeout", "wait ended"),
            ("/timeout", "timed out"),
            ("/do/1/w/timeout", "timed out"),
            ("/do/1/w/try~2/limit", "attempt timed out"),
            ("/do/1/w/retry~1", "retry delay ended"),
            ("/do/0/a/~steps/nap", "wait ended"),
            ("/do/0/a/~steps/7/timeout", "timed out"),
            ("/do/0/a/~steps/7/retry", "retry delay ended"),
        ] {
            assert_eq!(row(json!({"event": "timerFired", "path": path, "atMs": 9}))[3], expected, "{path}");
        }
        for (failed, expected) in [(json!(3), "retry from record 3"), (json!(null), "retry from the beginning")] {
            let retried = row(json!({"event": "retried", "failed": failed, "atMs": 9}));
            assert_eq!(retried[1..], ["1970-01-01T00:00:00.009Z", "", "attempt failed", "", "", expected]);
        }
        assert_eq!(
            row(json!({"event": "unheardOf"}))[6],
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
