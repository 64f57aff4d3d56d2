//! The limit for the values of all running tasks of a job.

use fleet_workflow::machine::event::{Event, Outcome};
use fleet_workflow::machine::{INTERPRETER_VERSION, Machine};
use serde_json::json;

use crate::machine_suite::driver::{Driver, START_MS, context, pinned, run, run_with, web, workflow};

/// A workflow with a text of 5 MB as its data, and 90 iterations of `tasks`, of which `parallel` run at once.
fn loop_of(tasks: &str, parallel: u32) -> String {
    workflow(&format!(
        "- text: {{set: '${{ \"x\" * 5000000 }}'}}\n\
         - all: {{for: {{in: '${{ [range(90)] }}'}}, metadata: {{fleet: {{parallel: {parallel}}}}}, \
                  do: [{tasks}, {{pause: {{wait: PT1S}}}}, {{drop: {{set: {{ok: 1}}}}}}]}}"
    ))
}

fn exceeds_limit(machine: &Machine) -> bool {
    assert!(machine.is_ended());
    let detail = machine.error().map(|error| error.detail.clone().unwrap_or_default());
    detail
        .inspect(|detail| assert!(detail.contains("hold more than") && detail.contains("`parallel`"), "{detail}"))
        .is_some()
}

#[test]
#[ignore = "slow: fills the limit for the values of a job"]
fn values_of_parallel_iterations_have_one_limit() {
    const COPY: &str = "{copy: {set: '${ . + \"y\" }'}}";
    for (tasks, parallel, interpreter, expected) in [
        (COPY, 90, INTERPRETER_VERSION, true),
        ("{join: {set: {text: 'y${ . }'}}}", 90, INTERPRETER_VERSION, true),
        (
            "{send: {call: http, with: {method: post, endpoint: 'http://h/', body: '${ . }'}}}",
            90,
            INTERPRETER_VERSION,
            true,
        ),
        (COPY, 10, INTERPRETER_VERSION, false),
        ("{share: {set: '${ {text: ., own: (. + \"y\" | .[-1:])} }'}}", 90, INTERPRETER_VERSION, false),
        (COPY, 90, 10, false),
    ] {
        let run = run(&pinned(&loop_of(tasks, parallel), interpreter), &json!({}), web);
        assert_eq!(exceeds_limit(&run.machine), expected, "{tasks}, {parallel} at once, interpreter {interpreter}");
    }
}

#[test]
#[ignore = "slow: fills the limit for the values of a job"]
fn try_does_not_hold_the_pages_of_finished_loops() {
    let rows = "{rows: {for: {in: '${ [$context + \"y\"] }'}, do: [{drop: {set: {ok: 1}}}]}}";
    let tasks = format!(
        "- text: {{set: '${{ \"x\" * 5000000 }}', export: {{as: '${{ . }}'}}}}\n\
         - guarded: {{try: [{{pages: {{for: {{in: '${{ [range(90)] }}'}}, do: [{rows}, {{pause: {{wait: PT1S}}}}]}}}}], \
                      catch: {{retry: {{limit: {{attempt: {{count: 2}}}}}}}}}}"
    );
    assert!(!exceeds_limit(&run(&pinned(&workflow(&tasks), INTERPRETER_VERSION), &json!({}), web).machine));
}

#[test]
fn results_exceed_the_limit_at_the_same_record_after_a_restore() {
    let compiled =
        pinned(&loop_of("{get: {call: http, with: {method: get, endpoint: 'http://h/'}}}", 90), INTERPRETER_VERSION);
    let run = run_with(&compiled, &json!({}), Driver::new(START_MS), |_, _| Outcome::Ok(json!("x".repeat(5_000_000))));
    assert!(exceeds_limit(&run.machine));
    let journal: Vec<Event> = run.journal;

    let (first, _) = Machine::replay(compiled, context(), &json!({}), &journal[..5]);
    let mut restored = first.restored(&first.snapshot().expect("it is saved")).expect("it is restored");
    for event in &journal[5..] {
        assert!(!restored.is_ended());
        restored.apply(event);
    }
    assert!(exceeds_limit(&restored));
}
