//! Interpreter versions: a job keeps the behavior of the version to which it is pinned.

use std::sync::Arc;

use fleet_workflow::Severity;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION};
use serde_json::{Value, json};

use crate::machine_suite::driver::{run, web, workflow};
use crate::machine_suite::fixtures::Fixture;

/// The first interpreter version that the site pins.
pub(crate) const FIRST_PINNED: u32 = 6;
/// The first interpreter version with the exact results of jq.
pub(crate) const FIRST_EXACT: u32 = 10;

/// Workflow files that gave wrong results, without their head.
const LOOP_WITH_EXIT: &str = "- each:\n    for: {each: item, in: '${ [1, 2, 3] }'}\n    do:\n      - see:\n          set: {seen: '${ (.seen // []) + [$item] }'}\n          then: exit\n      - never:\n          set: {wrong: true}";
const KEY_OF_NULL: &str = "- a: {set: {b: '${ .options | has(\"fast\") }'}}";
const ONE_OF: &str = "- a: {set: {open: '${ .state | IN(\"new\", \"open\") }'}}";
const COMMAND: &str = "- a: {run: {shell: {command: '${ \"echo hi\" }'}}}";

pub(crate) fn pinned(tasks: &str, version: u32) -> Arc<CompiledWorkflow> {
    let mut parsed = fleet_workflow::parse_without_advice(workflow(tasks).as_bytes()).expect(tasks);
    parsed.workflow.pin(version);
    Arc::new(CompiledWorkflow::compile(Arc::new(parsed.workflow)).expect(tasks))
}

/// Workflows of the newest version.
pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let tasks = format!(
        "{LOOP_WITH_EXIT}\n- b: {{set: {{open: '${{ \"new\" | IN(\"new\") }}', c: '${{ null | has(\"c\") }}', v: '${{ $runtime.version }}'}}}}\n\
         - c: {{run: {{shell: {{command: '${{ \"echo \\(.v)\" }}'}}}}}}"
    );
    let workflow = pinned(&tasks, FIRST_PINNED);
    let exact = "- a: {set: {check: '${ .id * 13 % 10 }', share: '${ try (.id / 0) catch \"none\" }', \
        code: '${ \"007\" | tonumber }', kept: '${ (.a.b | select(.)) = 1 }'}}\n\
        - t:\n    try: [{b: {call: http, with: {method: delete, endpoint: '${ \"http://h/orders/\" + .id }'}}}]\n    catch: {}";
    let collecting = "- each:\n    for: {in: .}\n    metadata: {fleet: {collect: true}}\n    \
        do: [{get: {call: http, with: {method: get, endpoint: 'http://h/{id}'}}}]\n    output: {as: as_lines}";
    vec![
        Fixture { name: "results of version 6", workflow, input: json!({"id": 7}) },
        Fixture { name: "results of version 10", workflow: pinned(exact, FIRST_EXACT), input: json!({"id": 7}) },
        Fixture { name: "collected", workflow: pinned(collecting, FIRST_EXACT), input: json!([{"id": 7}, {"id": 8}]) },
    ]
}

/// The output of a job that is pinned to a version, or the detail of its error.
fn output(tasks: &str, version: u32) -> Result<Value, String> {
    let result = run(&pinned(tasks, version), &json!({}), web).result();
    result.map_err(|error| error.detail.unwrap_or_default())
}

#[test]
fn jobs_keep_the_results_of_their_version() {
    let older = FIRST_PINNED - 1;
    assert_eq!(output(LOOP_WITH_EXIT, older), Ok(json!({"seen": [1]})));
    assert_eq!(output(LOOP_WITH_EXIT, INTERPRETER_VERSION), Ok(json!({"seen": [1, 2, 3]})));
    assert_eq!(output(KEY_OF_NULL, older), Err("cannot check whether null has the key \"fast\"".to_owned()));
    assert_eq!(output(KEY_OF_NULL, INTERPRETER_VERSION), Ok(json!({"b": false})));
    assert_eq!(output(ONE_OF, INTERPRETER_VERSION), Ok(json!({"open": false})));
}

#[test]
fn definition_determines_the_version_of_older_jobs() {
    for (tasks, version, expected) in [
        (KEY_OF_NULL, 1, 1),
        // A robot of an older release derives version 1 from the definition, whatever the site's robots have in common.
        (KEY_OF_NULL, 5, 1),
        (KEY_OF_NULL, 6, 6),
        (ONE_OF, 6, 6),
    ] {
        assert_eq!(pinned(tasks, version).interpreter(), expected, "{tasks} at {version}");
    }
    let parsed = fleet_workflow::parse(workflow(ONE_OF).as_bytes()).unwrap();
    assert_eq!(parsed.workflow.interpreter, 6, "no older version has `IN`");
}

/// The notes on a workflow as `severity: message`.
fn notes(tasks: &str) -> Vec<String> {
    let parsed = fleet_workflow::parse(workflow(tasks).as_bytes()).expect(tasks);
    let show = |severity| if severity == Severity::Warning { "warning" } else { "note" };
    parsed.notes.iter().map(|note| format!("{}: {}", show(note.severity), note.message)).collect()
}

#[test]
fn shell_and_expressions_are_told_apart() {
    assert_eq!(notes(COMMAND), [""; 0]);
    let command = "- a: {run: {shell: {command: 'echo ${HOME} ${ .a } ${ name }'}}}";
    assert_eq!(
        notes(command),
        [
            "note: the shell receives `${HOME}`; an expression has a space after the brace: `${ .name }`",
            "warning: the shell receives `${ name }`, which is no expression: there is no function `name`",
        ]
    );
    let script = "- a: {run: {script: {language: js, code: 'console.log(`${ name }`)'}}}";
    assert_eq!(notes(script), [""; 0], "JavaScript has such texts of its own");
}

#[test]
fn conditions_for_errors_are_checked() {
    let task = |catch: &str| format!("- a: {{try: [{{b: {{set: {{x: 1}}}}}}], catch: {{{catch}}}}}");
    let warning = |variable: &str| {
        [format!("warning: `.status` is from the input of the `try`; write `${variable}.status` for the error")]
    };
    assert_eq!(notes(&task("exceptWhen: '${ .status == 422 }'")), warning("error"));
    assert_eq!(notes(&task("as: problem, when: '.a and (.status | IN(422))'")), warning("problem"));
    assert_eq!(notes(&task("retry: {when: '${ .status >= 500 }'}")), warning("error"));
    assert_eq!(notes(&task("when: '$error.status == 422 and .retry and ($error | .status > 1)'")), [""; 0]);
}

#[test]
fn exit_in_a_loop_is_explained() {
    assert_eq!(notes(LOOP_WITH_EXIT), ["note: `exit` ends this iteration; use `while` to end the loop"]);
}

#[test]
fn other_expression_languages_are_named() {
    let file = |language: &str| {
        format!("{}evaluate: {{language: {language}}}\n", workflow("- a: {set: {a: '${ $workflow.input?.n ?? 1 }'}}"))
    };
    let parsed = fleet_workflow::parse(file("javascript").as_bytes()).expect("other languages are valid");
    let refused = fleet_workflow::unsupported(&parsed.workflow);
    let messages: Vec<&str> = refused.iter().map(|problem| problem.message.as_str()).collect();
    let expected = "this version does not support `evaluate.language: javascript`; use jq";
    assert_eq!(messages, [expected]);
    let problems = fleet_workflow::parse(file("jq").as_bytes()).expect_err("it is not jq");
    assert!(problems[0].message.contains("write `//` instead of `??`"), "{problems:?}");
}

#[test]
fn durations_of_flags_need_the_newest_version() {
    for (text, version, milliseconds) in [("PT24H", 1, 86_400_000), ("24h", 9, 86_400_000), ("5 min", 9, 300_000)] {
        let tasks = format!("- a: {{wait: {text}}}");
        assert_eq!(fleet_workflow::parse(workflow(&tasks).as_bytes()).unwrap().workflow.interpreter, version, "{text}");
        for tasks in [tasks.as_str(), "- a: {wait: '${ .pause }'}"] {
            let ended = run(&pinned(tasks, 9), &json!({ "pause": text }), web);
            assert_eq!(ended.journal.last().unwrap().at_ms() - ended.journal[0].at_ms(), milliseconds, "{text}");
        }
    }
    let error = run(&pinned("- a: {wait: '${ .pause }'}", 8), &json!({ "pause": "24h" }), web).result().unwrap_err();
    assert_eq!(error.detail.as_deref(), Some("`24h` is not an ISO 8601 duration such as PT30S or P1DT12H"));
}
