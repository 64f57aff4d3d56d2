//! Plans `job retry --from`: which journal records of an ended job the new job keeps. Pure.
//!
//! The kept records end with the one that started the selected task. So the new job is in the same state as the ended one at
//! that time, and nothing else may have been running then.

use fleet_core::limits::CONTINUED_RECORDS_MAX;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::retrying::effective;
use fleet_workflow::machine::{Machine, TaskReport, TaskState};

/// Selects the task that failed.
const FAILED: &str = "failed";

/// The number of records to keep before the latest run of the task `from`: its JSON pointer, its name, or `failed`. At
/// most 1 means that no step was completed before. `machine` is the interpreter before the first of `events`, which are all
/// events of the job, also those of failed attempts.
///
/// # Errors
/// Why the job cannot continue there.
pub(super) fn records_before(machine: &Machine, events: &[Event], from: &str) -> Result<usize, String> {
    // Until the next attempt starts, the job is in the state of the failed one.
    let events = match events {
        [earlier @ .., Event::Retried { .. }] => earlier,
        _ => events,
    };
    let has_retries = events.iter().any(|event| matches!(event, Event::Retried { .. }));
    let after = |length: usize| {
        let mut machine = machine.clone();
        let kept = &events[..length];
        match has_retries {
            true => effective(kept.to_vec()).events.iter().for_each(|(_, event)| drop(machine.apply(event))),
            false => kept.iter().for_each(|event| drop(machine.apply(event))),
        }
        machine
    };
    let ended = after(events.len());
    let task = find(&ended, from)?;
    let pointer = &task.pointer;
    if task.number.is_none() {
        return Err(format!("task {pointer} did not run"));
    }
    let number = |machine: &Machine| machine.tasks().into_iter().find(|task| task.pointer == *pointer)?.number;
    // An attempt that started from the beginning has the same numbers again.
    let is_beginning = |event: &Event| matches!(event, Event::Retried { failed: None, .. });
    let first = events.iter().rposition(is_beginning).map_or(0, |position| position + 1);
    let lengths: Vec<usize> = (first..=events.len()).collect();
    let length = first + lengths.partition_point(|length| number(&after(*length)) != task.number);
    if length > CONTINUED_RECORDS_MAX {
        return Err(format!("{length} records precede task {pointer}, more than {CONTINUED_RECORDS_MAX}"));
    }
    check(&after(length), &task)?;
    Ok(length)
}

/// The task that the user selected.
fn find(machine: &Machine, from: &str) -> Result<TaskReport, String> {
    let tasks = machine.tasks();
    if let Some(task) = tasks.iter().find(|task| task.pointer == from) {
        return Ok(task.clone());
    }
    let is_wanted = |task: &&TaskReport| match machine.ended() {
        _ if from != FAILED => task.name == from,
        Some(Command::Fail { error }) => error.instance.as_ref() == Some(&task.pointer),
        Some(_) => false,
        // The job was ended from outside: the innermost task that was running.
        None => is_open(task) && !tasks.iter().any(|other| is_open(other) && is_below(&other.pointer, &task.pointer)),
    };
    let mut found = tasks.iter().filter(is_wanted);
    match (found.next(), found.next()) {
        (Some(task), None) => Ok(task.clone()),
        (Some(_), Some(_)) => Err(format!("several tasks match `{from}`; use the JSON pointer of one")),
        (None, _) if from == FAILED => Err("no single task failed; name the task to continue with".to_owned()),
        (None, _) => Err(format!("it has no task `{from}`")),
    }
}

/// Checks that `machine` has just started the run `wanted`, and that nothing else is running.
fn check(machine: &Machine, wanted: &TaskReport) -> Result<(), String> {
    let pointer = &wanted.pointer;
    if !machine.tasks().iter().any(|task| task.pointer == *pointer && is_open(task)) {
        return Err(format!("task {pointer} ended without an external effect, so it would end in the same way again"));
    }
    // Its steps that completed later would run again.
    if let Some(task) = wanted.number.and_then(|number| machine.task_beside(number)) {
        return Err(format!("task {task} was running at the same time"));
    }
    let has_effects = machine.outstanding().iter().any(|command| matches!(command, Command::Start { .. }));
    match machine.listeners().len() {
        0 => Ok(()),
        1 if !has_effects => Ok(()),
        _ => Err("another task was waiting for events at the same time".to_owned()),
    }
}

fn is_open(task: &TaskReport) -> bool {
    matches!(task.state, TaskState::Running | TaskState::Waiting)
}

/// Whether the task at `pointer` is inside the one at `outer`.
fn is_below(pointer: &str, outer: &str) -> bool {
    pointer.strip_prefix(outer).is_some_and(|rest| rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use fleet_core::JobId;
    use fleet_runtime::InterpreterPort;
    use fleet_workflow::machine::INTERPRETER_VERSION;
    use fleet_workflow::machine::command::EffectPath;
    use fleet_workflow::machine::event::{ErrorObject, Outcome};
    use serde_json::{Value, json};

    use super::*;

    fn call(name: &str) -> Value {
        json!({ name: { "call": "http", "with": { "method": "get", "endpoint": "http://h/x" } } })
    }

    fn machine(tasks: &Value) -> Machine {
        let document = json!({ "dsl": "1.0.3", "namespace": "t", "name": "t", "version": "1.0.0" });
        let definition = json!({ "document": document, "do": tasks }).to_string();
        InterpreterPort::default()
            .machine(JobId::generate(), definition.as_bytes(), INTERPRETER_VERSION, b"{}")
            .unwrap()
    }

    fn ended(path: &str, at_ms: u64, works: bool) -> Event {
        let error = || ErrorObject::standard("communication", 500, "down", "it is down");
        let outcome = if works { Outcome::Ok(json!({})) } else { Outcome::Err(error()) };
        Event::effect_ended(EffectPath(path.to_owned()), at_ms, outcome)
    }

    #[test]
    fn steps_before_the_selected_task_are_kept() {
        let machine = machine(&json!([call("a"), call("b"), { "s": { "set": { "x": 1 } } }, call("c"), call("d")]));
        let events = [
            Event::Started { at_ms: 1 },
            ended("/do/0/a", 2, true),
            ended("/do/1/b", 3, true),
            ended("/do/3/c", 4, false),
        ];
        let before = |from: &str| records_before(&machine, &events, from);
        assert_eq!(before("failed"), Ok(3));
        assert_eq!((before("c"), before("/do/1/b"), before("a")), (Ok(3), Ok(2), Ok(1)));
        assert!(before("d").unwrap_err().contains("did not run"));
        assert!(before("e").unwrap_err().contains("no task `e`"));
        let cancelled = records_before(&machine, &events[..2], "failed");
        assert_eq!(cancelled, Ok(2), "a cancelled job continues with the task that was running");
    }

    #[test]
    fn latest_iteration_of_a_loop_is_repeated() {
        let body = json!([call("a"), call("b")]);
        let machine = machine(&json!([{ "f": { "for": { "each": "x", "in": "${ [1, 2] }" }, "do": body } }]));
        let path = |iteration: u32, task: &str| format!("/do/0/f/{iteration}/do/{task}");
        let events = [
            Event::Started { at_ms: 1 },
            ended(&path(0, "0/a"), 2, true),
            ended(&path(0, "1/b"), 3, true),
            ended(&path(1, "0/a"), 4, true),
            ended(&path(1, "1/b"), 5, false),
        ];
        assert_eq!(records_before(&machine, &events, "failed"), Ok(4));
        assert_eq!(records_before(&machine, &events, "f"), Ok(1), "the whole loop");
    }

    #[test]
    fn latest_attempt_decides_what_is_kept() {
        let machine = machine(&json!([call("a"), call("b"), call("c")]));
        for (failed, expected) in [(Some(2), Ok(2)), (None, Ok(6))] {
            let mut events = vec![
                Event::Started { at_ms: 1 },
                ended("/do/0/a", 2, true),
                ended("/do/1/b", 3, false),
                Event::Retried { failed, at_ms: 3 },
            ];
            assert_eq!(records_before(&machine, &events, "failed"), Ok(2), "cancelled before the next attempt");
            events.push(Event::Started { at_ms: 9 });
            events.extend(failed.is_none().then(|| ended("/do/0/a", 10, true)));
            events.push(ended("/do/1/b", 11, true));
            events.push(ended("/do/2/c", 12, false));
            assert_eq!(records_before(&machine, &events, "failed"), Ok(events.len() - 1), "{failed:?}");
            assert_eq!(records_before(&machine, &events, "b"), expected);
        }
    }

    #[test]
    fn tasks_that_started_together_are_refused() {
        let wait = json!({ "wait": { "milliseconds": 5 } });
        for (other, running) in [
            (call("pay"), "/do/1/f/fork/branches/1/pay"),
            (json!({ "later": { "do": [{ "w": wait }, call("pay")] } }), "/do/1/f/fork/branches/1/later/do/0/w"),
        ] {
            let fork = json!({ "fork": { "branches": [call("a"), other] } });
            let machine = machine(&json!([call("prepare"), { "f": fork }]));
            let events = [
                Event::Started { at_ms: 1 },
                ended("/do/0/prepare", 2, true),
                ended("/do/1/f/fork/branches/1/pay", 3, true),
                ended("/do/1/f/fork/branches/0/a", 4, false),
            ];
            let refused = Err(format!("task {running} was running at the same time"));
            assert_eq!(records_before(&machine, &events, "failed"), refused);
            assert_eq!(records_before(&machine, &events, "f"), Ok(2), "the whole fork");
        }
    }

    #[test]
    fn parallel_and_pure_tasks_are_refused() {
        let branches = json!([call("a"), { "b": { "do": [call("b1"), call("b2")] } }]);
        let fork = machine(&json!([{ "f": { "fork": { "branches": branches } } }]));
        let mut events = vec![Event::Started { at_ms: 1 }];
        let inner = fork.clone().apply(&events[0]);
        let paths: Vec<String> = inner
            .into_iter()
            .filter_map(|command| match command {
                Command::Start { path, .. } => Some(path.0),
                _ => None,
            })
            .collect();
        assert_eq!(paths.len(), 2, "both branches start: {paths:?}");
        events.push(ended(&paths[1], 2, true));
        let next = paths[1].replace("0/b1", "1/b2");
        events.push(ended(&next, 3, false));
        let refused = records_before(&fork, &events, "failed").unwrap_err();
        assert!(refused.contains("was running at the same time"), "{refused}");

        let pure = machine(&json!([call("a"), { "s": { "set": { "x": "${ error(\"no\") }" } } }]));
        let events = [Event::Started { at_ms: 1 }, ended("/do/0/a", 2, true)];
        let refused = records_before(&pure, &events, "failed").unwrap_err();
        assert!(refused.contains("without an external effect"), "{refused}");
    }
}
