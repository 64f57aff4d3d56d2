//! `run: workflow`: which child job is started, what the workflow receives from it, and when it is cancelled.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Event;
use serde_json::{Value, json};

use crate::machine_suite::driver::{Run, result, run_tasks, web};

fn runs(name: &str, more: &str) -> String {
    format!("run: {{workflow: {{namespace: test, name: {name}{more}}}}}")
}

/// The versions that a run requested, by name; `None` is the latest.
fn versions(run: &Run) -> Vec<(String, Option<String>)> {
    let asked = run.commands.iter().filter_map(|command| match command {
        Command::Start { effect: Effect::Workflow(request), .. } => {
            Some((request.name.clone(), request.version.clone()))
        }
        _ => None,
    });
    asked.collect()
}

#[test]
fn child_output_and_error_are_returned_to_the_task() {
    let given = result(
        &format!("- a: {{{}}}", runs("a", ", version: '1.0.0', input: {n: '${ .id + 1 }'}")),
        json!({"id": 1}),
        web,
    );
    assert_eq!(given.unwrap(), json!({"job": "a {\"n\":2}"}));
    let whole = result(&format!("- a: {{{}}}", runs("a", ", version: '1.0.0'")), json!({"id": 1}), web);
    assert_eq!(whole.unwrap(), json!({"job": "a {\"id\":1}"}), "without `input` it gets that of the task");
    for (name, title) in [("fails", "it failed"), ("missing", "workflow not begun")] {
        let task = format!("- a: {{{}}}", runs(name, ", version: '1.0.0'"));
        let error = result(&task, json!({}), web).expect_err(name);
        assert_eq!((error.title.as_deref(), error.instance.as_deref()), (Some(title), Some("/do/0/a")));
        let caught = format!(
            "- t:\n    try:\n      - a: {{{}}}\n    catch: {{do: [{{s: {{set: {{t: '${{ $error.title }}'}}}}}}]}}",
            runs(name, ", version: '1.0.0'")
        );
        assert_eq!(result(&caught, json!({}), web).unwrap(), json!({ "t": title }));
    }
}

#[test]
fn child_without_await_returns_the_task_input() {
    let task = "- a: {run: {await: false, workflow: {namespace: test, name: fails, version: '1.0.0', input: {n: 1}}}}";
    let done = run_tasks(task, &json!({"id": 1}), web);
    assert_eq!(done.result().unwrap(), json!({"id": 1}));
    assert!(
        !done.commands.iter().any(|command| matches!(command, Command::AwaitChild { .. } | Command::Cancel { .. }))
    );
}

#[test]
fn latest_version_is_resolved_once_per_job() {
    let latest = |name| format!("{{{}}}", runs(name, ", version: latest"));
    let tasks = format!("- a: {}\n- b: {}\n- longer: {}\n- c: {}", latest("x"), latest("y"), latest("x"), latest("y"));
    let done = run_tasks(&tasks, &json!({}), web);
    let asked = versions(&done);
    let version = |index: usize| asked[index].1.clone();
    assert_eq!((version(0), version(1)), (None, None));
    let begun = |wanted: &str| {
        let found = done.journal.iter().find_map(|event| match event {
            Event::ChildBegun { path, version, .. } if path.0 == wanted => Some(version.clone()),
            _ => None,
        });
        found.expect(wanted)
    };
    assert_eq!((version(2), version(3)), (Some(begun("/do/0/a")), Some(begun("/do/1/b"))));
}

#[test]
fn first_resolved_version_applies_to_later_children() {
    let latest = runs("x", ", version: latest");
    let branches = format!("[{{a: {{{latest}}}}}, {{longer: {{{latest}}}}}]");
    let done = run_tasks(&format!("- f: {{fork: {{branches: {branches}}}}}\n- c: {{{latest}}}"), &json!({}), web);
    let begun: Vec<&str> = done
        .journal
        .iter()
        .filter_map(|event| match event {
            Event::ChildBegun { version, .. } => Some(version.as_str()),
            _ => None,
        })
        .collect();
    assert_ne!(begun[0], begun[1], "neither knew of the other");
    assert_eq!(begun[2], begun[0]);
}

#[test]
fn unneeded_child_is_cancelled() {
    let slow = runs("slow", ", version: '1.0.0'");
    for tasks in [
        format!("- t: {{try: [{{a: {{timeout: {{after: PT1S}}, {slow}}}}}], catch: {{}}}}"),
        format!("- f: {{fork: {{compete: true, branches: [{{a: {{{slow}}}}}, {{b: {{wait: PT1S}}}}]}}}}"),
    ] {
        let done = run_tasks(&tasks, &json!({}), web);
        done.result().unwrap();
        let position = |wanted: fn(&Command) -> bool| done.commands.iter().position(wanted);
        let awaited = position(|command| matches!(command, Command::AwaitChild { .. })).expect("it is awaited");
        let cancelled = position(|command| matches!(command, Command::Cancel { .. })).expect("it is cancelled");
        assert!(awaited < cancelled, "{tasks}");
    }
}

#[test]
fn secrets_are_refused_in_child_input() {
    let file = format!(
        "document: {{dsl: '1.0.3', namespace: a, name: b, version: '1.0.0'}}\nuse: {{secrets: [k]}}\ndo:\n- a: {{{}}}\n",
        runs("a", ", version: latest, input: {k: '${ $secrets.k }'}")
    );
    let parsed = fleet_workflow::parse(file.as_bytes()).expect("it is valid");
    let refused: Vec<Value> =
        fleet_workflow::unsupported(&parsed.workflow).iter().map(|one| json!(one.pointer)).collect();
    assert_eq!(refused, ["/do/0/a/run/workflow/input/k"]);
}
