//! Functions in external files and in the fleet's catalog.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use serde_json::{Value, json};

use crate::machine_suite::driver::{Run, result, run, run_tasks, web, with_components};

fn calls(tasks: &str) -> Run {
    run(&with_components(tasks, "{catalogs: {ours: {endpoint: 'http://h/c'}}}"), &json!({"n": 5}), web)
}

/// The addresses that were read.
fn read(run: &Run) -> Vec<&str> {
    let read = run.commands.iter().filter_map(|command| match command {
        Command::Start { effect: Effect::Resource(request), .. } => Some(request.uri.public().as_str()),
        _ => None,
    });
    read.collect()
}

#[test]
fn external_function_is_read_once_per_job() {
    let done = calls("- a: {call: 'double:1.0.0@ours'}\n- b: {call: 'double:1.0.0@ours', with: {n: '${ .n + 1 }'}}");
    assert_eq!(done.result().unwrap(), json!({"n": 22, "of": "${ .n * 2 }"}));
    assert_eq!(read(&done), ["http://h/c/functions/double/1.0.0/function.yaml"]);
    let reports = done.machine.tasks();
    let last = reports.last().expect("there are tasks");
    assert_eq!((last.pointer.as_str(), last.runs), ("/use/functions/double:1.0.0@ours", 2));
}

#[test]
fn functions_with_a_url_need_the_http_capability() {
    for (endpoint, needs) in [
        ("http://h.example/c", &["http", "http:h.example", "unknown-hosts"][..]),
        ("${ .catalog }", &["file", "http", "unknown-hosts"]),
        ("file:///srv/c", &["file", "unknown-hosts"]),
        ("FILE:///srv/c", &["file", "http", "unknown-hosts"]),
    ] {
        let compiled = with_components(
            "- a: {call: 'double:1.0.0@ours'}",
            &format!("{{catalogs: {{ours: {{endpoint: '{endpoint}'}}}}}}"),
        );
        assert_eq!(fleet_workflow::needs(compiled.workflow()), needs, "{endpoint}");
    }
}

#[test]
fn external_functions_can_call_others_by_url() {
    let done = calls("- a: {call: 'calls:1.0.0@ours'}");
    assert_eq!(done.result().unwrap()["n"], 8);
    assert_eq!(read(&done), ["http://h/c/functions/calls/1.0.0/function.yaml", "http://h/double/f.yaml"]);
}

#[test]
fn invalid_or_recursive_function_fails_the_call() {
    for (address, part) in
        [("http://h/wrong/f.yaml", "`command` is missing"), ("http://h/itself/f.yaml", "more than 16 deep")]
    {
        let error = result(&format!("- a: {{call: '{address}'}}"), json!({}), web).expect_err(address);
        assert!(error.type_uri.ends_with("/configuration"), "{error:?}");
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(part)), "{error:?}");
    }
}

#[test]
fn catalog_function_is_a_workflow_of_the_same_namespace() {
    let done = run_tasks("- a: {call: 'count:1.2.0@default', with: {n: '${ .n }'}}", &json!({"n": 5}), web);
    assert_eq!(done.result().unwrap(), json!({"job": "count {\"n\":5}"}));
    let asked: Vec<Value> = done
        .commands
        .iter()
        .filter_map(|command| match command {
            Command::Start { effect: Effect::Workflow(request), .. } => {
                Some(json!([request.namespace, request.version]))
            }
            _ => None,
        })
        .collect();
    assert_eq!(asked, [json!(["test", "1.2.0"])]);
}
