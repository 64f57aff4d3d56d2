//! Lifecycle events of tasks: one for each change, the same on every replay, and none for a job that could receive
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{CompiledWorkflow, Machine, TaskMilestone};
use serde_json::{Value, json};

use crate::machine_suite::driver::{compile, context, run, web, workflow};
use crate::machine_suite::fixtures::all;

/// The task events after each event of a journal, recorded from the event `from` on.
fn task_events(
    workflow: &Arc<CompiledWorkflow>,
    input: &Value,
    journal: &[Event],
    from: usize,
) -> Vec<Vec<CloudEvent>> {
    let mut machine = Machine::start(Arc::clone(workflow), context(), input);
    let mut hear = |(index, event)| {
        machine.watch_tasks(index >= from);
        machine.apply(event);
        machine.task_events("/fleet/main")
    };
    journal.iter().enumerate().map(&mut hear).collect()
}

fn words(events: &[CloudEvent]) -> Vec<(String, String)> {
    let word = |event: &CloudEvent| event.type_name().split('.').nth(3).expect("a word").to_owned();
    let task = |event: &CloudEvent| event.to_json()["data"]["task"].as_str().expect("a task").to_owned();
    events.iter().map(|event| (task(event), word(event))).collect()
}

#[test]
fn every_started_task_has_one_end_event_on_each_replay() {
    for fixture in all() {
        let run = run(&fixture.workflow, &fixture.input, web);
        let whole = task_events(&fixture.workflow, &fixture.input, &run.journal, 0);
        let mut runs: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut ids = BTreeSet::new();
        for event in whole.iter().flatten() {
            assert!(ids.insert(event.id().to_owned()), "{}: duplicate event: {event:?}", fixture.name);
            let (run, word) = event.id().split_once('/').and_then(|(_, rest)| rest.split_once('/')).expect("an id");
            runs.entry(run.to_owned()).or_default().push(word.to_owned());
        }
        for (run, words) in runs {
            let words: Vec<&str> =
                words.iter().map(String::as_str).filter(|word| !word.starts_with("retried")).collect();
            let is_whole =
                matches!(words.as_slice(), ["created"] | ["created", "started", "completed" | "faulted" | "cancelled"]);
            assert!(is_whole, "{}: run {run}: {words:?}", fixture.name);
        }
        for from in 1..run.journal.len() {
            let later = task_events(&fixture.workflow, &fixture.input, &run.journal, from);
            assert_eq!(later[from..], whole[from..], "{}", fixture.name);
        }
    }
}

#[test]
fn task_events_have_the_specified_data() {
    let definition = workflow(
        "- t:\n    try:\n      - c: {call: http, with: {method: get, endpoint: 'http://h/status/503'}}\n    \
         catch: {retry: {delay: PT1S, limit: {attempt: {count: 1}}}, do: [{s: {if: 'false', set: {a: 1}}}]}",
    );
    let compiled = compile(&definition);
    let journal = run(&compiled, &json!({}), web).journal;
    let events: Vec<CloudEvent> = task_events(&compiled, &json!({}), &journal, 0).into_iter().flatten().collect();
    let expected = [
        ("/do/0/t", "created"),
        ("/do/0/t", "started"),
        ("/do/0/t/try/0/c", "created"),
        ("/do/0/t/try/0/c", "started"),
        ("/do/0/t/try/0/c", "faulted"),
        ("/do/0/t", "retried"),
        ("/do/0/t/try/0/c", "created"),
        ("/do/0/t/try/0/c", "started"),
        ("/do/0/t/try/0/c", "faulted"),
        ("/do/0/t/catch/do/0/s", "created"),
        ("/do/0/t", "completed"),
    ];
    assert_eq!(words(&events), expected.map(|(task, word)| (task.to_owned(), word.to_owned())));
    let faulted = events[4].to_json();
    assert_eq!((&faulted["subject"], &faulted["source"]), (&json!("0199-job"), &json!("/fleet/main")));
    assert_eq!(faulted["data"]["workflow"], json!("test-0199-job.test"));
    assert_eq!((&faulted["data"]["faultedAt"], &faulted["data"]["error"]["status"]), (&faulted["time"], &json!(503)));
}

#[test]
fn jobs_that_listen_for_task_events_emit_none() {
    let about_tasks = format!("one: {{with: {{type: {}}}}}", TaskMilestone::Completed.type_name());
    for (to, is_told) in [
        ("one: {with: {type: paid}}", true),
        ("one: {with: {source: 'http://a'}}", false),
        ("any: []", false),
        (&about_tasks, false),
    ] {
        let compiled = compile(&workflow(&format!("- s: {{set: {{a: 1}}}}\n- l: {{listen: {{to: {{{to}}}}}}}")));
        let events = task_events(&compiled, &json!({}), &[Event::started(1)], 0);
        assert_eq!(!events[0].is_empty(), is_told, "{to}");
    }
}

#[test]
fn jobs_that_rely_on_task_events_warn() {
    let about_tasks = TaskMilestone::Faulted.type_name();
    for (awaited, started_by, warns) in
        [(about_tasks.as_str(), "paid", true), ("paid", about_tasks.as_str(), true), ("paid", "paid", false)]
    {
        let task = json!({"listen": {"to": {"one": {"with": {"type": awaited}}}}});
        let compiled = compile(&workflow(&format!("- l: {task}")));
        let mut machine = Machine::start(compiled, context(), &json!([{"type": started_by}]));
        machine.apply(&Event::started(1));

        let warning = machine.tasks().into_iter().find_map(|task| task.warning).unwrap_or_default();
        assert_eq!(warning.contains("task events can be missing"), warns, "{awaited}, {started_by}");
    }
}
