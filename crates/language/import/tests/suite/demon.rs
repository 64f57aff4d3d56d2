//! Demon rituals: states, timers, events, compensation and problems.

use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::driver::{self, Run};

const REMINDER: &str = include_str!("../../../../../docs/examples/demon/reminder.yaml");
const TRIP: &str = include_str!("../../../../../docs/examples/demon/trip.yaml");

fn ritual(states: Value) -> String {
    json!({"id": "test", "version": "1.0", "states": states}).to_string()
}

fn action(function: &str, arguments: Value) -> Value {
    json!({"functionRef": {"refName": function, "arguments": arguments}})
}

/// A task state with further keys.
fn task(name: &str, action: Value, mut keys: Value) -> Value {
    (keys["name"], keys["type"], keys["action"]) = (json!(name), json!("task"), action);
    keys
}

/// A state that logs its name.
fn say(name: &str, keys: Value) -> Value {
    task(name, action("echo", json!({"message": name})), keys)
}

fn timer(name: &str, seconds: Value) -> Value {
    task(name, action("scheduleTimer", json!({"delaySeconds": seconds})), json!({"end": false}))
}

fn await_timer(name: &str) -> Value {
    json!({"name": name, "type": "event", "on": [{"eventRef": "timer.fired:v1"}]})
}

fn run_with_events(file: &str, events: &[(&str, Value)]) -> Run {
    let event = |(id, (kind, data)): (usize, &(&str, Value))| {
        let event = json!({"specversion": "1.0", "id": id.to_string(), "source": "/test", "type": kind, "data": data});
        CloudEvent::new(event.as_object().expect("an object").clone()).expect("an event")
    };
    driver::run_with(file, &json!({}), &events.iter().enumerate().map(event).collect::<Vec<_>>(), |_| None)
}

fn converted(file: &str) -> Value {
    fleet_import::convert(file.as_bytes()).expect("a ritual").expect("a valid ritual").workflow
}

#[test]
fn echo_logs_its_message_and_keeps_the_data() {
    let file =
        ritual(json!([task("Greet", action("echo", json!({"message": "Hi ${ .who }!"})), json!({"end": true}))]));
    let run = driver::run(&file, &json!({"who": "Ada"}));
    assert_eq!(run.log(), ["Hi Ada!"]);
    assert_eq!(run.output(), json!({"who": "Ada", "echoed_message": "Hi Ada!"}));
    assert_eq!(driver::run(&file, &Value::Null).output(), json!({"echoed_message": "Hi null!"}));
}

#[test]
fn timer_then_switch_takes_either_way() {
    let file = ritual(json!([
        timer("Schedule", json!(5)),
        {"name": "Wait", "type": "event", "on": [{"eventRef": "timer.fired:v1", "transition": "Check"}], "end": false},
        {"name": "Check", "type": "switch", "defaultCondition": {"transition": "End"},
         "dataConditions": [{"condition": "${ .undo == true }", "transition": "Undo"}]},
        task("Undo", action("compensate", json!({})), json!({"end": false})),
        say("End", json!({"end": true})),
    ]));
    for input in [json!({}), json!({"undo": true})] {
        let run = driver::run(&file, &input);
        assert_eq!((run.log(), run.elapsed_ms), (vec!["End"], 5_010));
        assert_eq!(run.output()["scheduledFor"], "2023-11-14T22:13:25Z");
    }
    let workflow = converted(&file);
    let tasks = workflow["do"].as_array().expect("tasks").iter();
    let names: Vec<&String> = tasks.flat_map(|task| task.as_object().expect("a task").keys()).collect();
    assert_eq!(names, ["Schedule", "Wait", "Check", "Undo", "End"]);
}

#[test]
fn timers_run_from_their_scheduling() {
    let sleep = |duration| json!({"name": "Work", "type": "sleep", "duration": duration});
    let cases = [
        (json!([timer("A", json!(5)), sleep("PT3S"), await_timer("Wait")]), 5_000, json!("A")),
        (json!([timer("A", json!(5)), sleep("PT8S"), await_timer("Wait")]), 8_000, json!("A")),
        (json!([timer("A", json!(9)), timer("B", json!(0.25)), await_timer("Wait")]), 250, json!("B")),
        (json!([timer("A", json!(9)), timer("B", json!("2")), await_timer("1"), await_timer("2")]), 9_000, json!("A")),
        (json!([timer("A", json!("${ 3 + 4 }"))]), 7_000, Value::Null),
    ];
    for (states, elapsed_ms, id) in cases {
        let run = driver::run(&ritual(states.clone()), &json!({}));
        assert_eq!((run.elapsed_ms, &run.output()["timerId"]), (elapsed_ms, &id), "{states}");
    }
    let early = driver::run(&ritual(json!([await_timer("Wait"), timer("A", json!(1))])), &json!({}));
    assert!(early.error().contains("no timer is pending"), "{early:?}");
}

#[test]
fn first_of_event_and_timer_decides() {
    assert_eq!(run_with_events(REMINDER, &[("invoice.paid:v1", json!({"amount": 7}))]).log(), ["Received 7 EUR."]);
    // The timer of another job does not count.
    let late = run_with_events(REMINDER, &[("timer.fired:v1", json!({}))]);
    assert_eq!((late.log(), late.elapsed_ms), (vec!["The invoice is still open."], 1_010));
}

#[test]
fn event_states_run_actions_or_time_out() {
    let states = json!([
        {"name": "Wait", "type": "event", "exclusive": false, "timeouts": {"eventTimeout": "PT1M"}, "transition": "Done",
         "onEvents": [{"eventRefs": ["Paid", "packed"], "actions": [action("echo", json!({"message": "${ .a + .b }"}))]}]},
        say("Skipped", json!({})),
        say("Done", json!({})),
    ]);
    let file = json!({"id": "test", "events": [{"name": "Paid", "type": "shop.paid"}], "states": states}).to_string();
    let events = [("shop.paid", json!({"a": 1})), ("packed", json!({"b": 2}))];
    assert_eq!(run_with_events(&file, &events).log(), ["3", "Done"]);
    let late = run_with_events(&file, &events[..1]);
    assert_eq!((late.log(), late.elapsed_ms), (vec!["Done"], 60_010));
}

#[test]
fn switch_on_events_has_a_default() {
    let file = ritual(json!([
        {"name": "Wait", "type": "switch", "timeouts": {"eventTimeout": "PT5S"}, "defaultCondition": {"end": true},
         "eventConditions": [{"eventRef": "no", "transition": {"nextState": "No"}}, {"eventRef": "yes", "transition": "Yes"}]},
        say("No", json!({"end": {"terminate": true}})),
        say("Yes", json!({})),
    ]));
    assert_eq!(run_with_events(&file, &[("no", json!("text")), ("yes", json!({}))]).log(), ["No"]);
    assert_eq!(run_with_events(&file, &[("yes", json!({}))]).log(), ["Yes"]);
    assert_eq!(run_with_events(&file, &[]).output(), json!({}));
}

#[test]
fn compensations_run_in_reverse_order() {
    assert_eq!(driver::run(TRIP, &json!({})).log(), ["The hotel is cancelled.", "The flight is cancelled."]);
    assert_eq!(driver::run(TRIP, &json!({"budget": 800})).log(), ["Booked for 750 EUR."]);
}

#[test]
fn only_completed_states_are_compensated_once() {
    let on_errors = json!([{"errorRef": "*", "transition": {"nextState": "Again", "compensate": true}}]);
    let file = ritual(json!([
        say("A", json!({"compensatedBy": "Undo A"})),
        task(
            "B",
            action("echo", json!({"message": "${ error }"})),
            json!({"compensatedBy": "Undo B", "onErrors": on_errors})
        ),
        say("Skipped", json!({})),
        task("Again", action("compensate", json!({})), json!({})),
        say("Undo A", json!({"usedForCompensation": true, "transition": "Report"})),
        say("Undo B", json!({"usedForCompensation": true})),
        say("Report", json!({"usedForCompensation": true, "end": true})),
        say("Last", json!({})),
    ]));
    let run = driver::run(&file, &json!({"order": 1}));
    assert_eq!(run.log(), ["A", "Undo A", "Report", "Last"]);
    assert_eq!((&run.output()["order"], &run.output()["error"]["status"]), (&json!(1), &json!(400)));
}

#[test]
fn failed_compensation_resumes_without_repeating_others() {
    let undo = json!({"usedForCompensation": true});
    let fragile = action("echo", json!({"message": "${ if .error then \"Undo B\" else error end }"}));
    let on_errors = json!({"onErrors": [{"errorRef": "*", "transition": "Again"}], "end": true});
    let file = ritual(json!([
        say("A", json!({"compensatedBy": "Undo A"})),
        say("B", json!({"compensatedBy": "Undo B"})),
        say("C", json!({"compensatedBy": "Undo C"})),
        task("Cancel", action("compensate", json!({})), on_errors),
        say("Again", json!({"end": {"compensate": true}})),
        say("Undo A", undo.clone()),
        task("Undo B", fragile, undo.clone()),
        say("Undo C", undo),
    ]));
    assert_eq!(driver::run(&file, &json!({})).log(), ["A", "B", "C", "Undo C", "Again", "Undo B", "Undo A"]);
}

#[test]
fn state_with_a_skipped_action_still_takes_its_way() {
    let mut never = action("echo", json!({"message": "never"}));
    never["condition"] = json!("${ false }");
    let handlers = json!([{"eventRef": "go", "actions": [never], "transition": "C"}, {"eventRef": "other"}]);
    for (state, expected) in [
        (task("A", never.clone(), json!({"end": true})), vec![]),
        (task("A", never.clone(), json!({"transition": "C"})), vec!["C"]),
        (task("A", never, json!({"compensatedBy": "Undo", "end": {"compensate": true}})), vec!["Undo"]),
        (json!({"name": "A", "type": "event", "on": handlers}), vec!["C"]),
    ] {
        let undo = say("Undo", json!({"usedForCompensation": true}));
        let file = ritual(json!([state, say("B", json!({})), say("C", json!({})), undo]));
        assert_eq!(run_with_events(&file, &[("go", json!({}))]).log(), expected, "{state}");
    }
}

/// A switch whose cases each need a task that is named after the state.
fn wide_switch(name: &str, count: usize) -> Value {
    let cases = vec![json!({"condition": ".a", "end": {"compensate": true}}); count];
    json!({"name": name, "type": "switch", "dataConditions": cases})
}

#[test]
fn numbered_tasks_avoid_the_names_of_states() {
    let workflow = converted(&ritual(json!([wide_switch("A", 3), say("leave A 2", json!({}))])));
    let tasks = workflow["do"].as_array().expect("tasks").iter();
    let names: Vec<&String> = tasks.flat_map(|task| task.as_object().expect("a task").keys()).collect();
    assert_eq!(names, ["A", "leave A", "leave A 3", "leave A 4", "leave A 2"]);
}

#[test]
fn oversized_rituals_are_refused_with_the_limit() {
    let (longest, long) = ("a".repeat(240), "a".repeat(241));
    converted(&ritual(json!([wide_switch(&longest, 1_000)])));
    let with = |key: &str, item: Value| json!({"id": "test", "states": [say("A", json!({}))], key: [item]}).to_string();
    for (file, expected) in [
        (ritual(json!([wide_switch(&longest, 5_000)])), "more than 5000 states"),
        (ritual(json!([wide_switch(&long, 1)])), "`name` has more than 240 bytes"),
        (with("events", json!({"name": "E", "type": long})), "`type` has more than 240 bytes"),
        (with("errors", json!({"name": "E", "code": [long]})), "`code` has more than 240 bytes"),
    ] {
        let messages = driver::refusal(&file);
        assert!(messages.len() == 1 && messages[0].contains(expected), "{expected}: {messages:?}");
    }
}

#[test]
fn approval_gates_continue_or_take_the_error_way() {
    let gate = action("approval", json!({"gateId": "release", "approvers": ["ops"], "ttlSeconds": 60}));
    let on_errors = json!({"onErrors": [{"errorRef": "Approval denied", "end": true}]});
    let file = ritual(json!([task("Gate", gate, on_errors), say("Release", json!({}))]));
    let with = json!({"title": "release", "by": ["ops"], "within": "PT60S"});
    assert_eq!(converted(&file)["do"][0]["Gate"]["try"][0]["run"]["with"], with);
    let decide = |outcome: Outcome| {
        let script = |effect: &Effect| matches!(effect, Effect::Approval(_)).then(|| outcome.clone());
        driver::run_with(&file, &json!({"build": 4}), &[], script)
    };
    let refuse = |title| decide(Outcome::Err(ErrorObject::standard("authorization", 403, title, "no")));
    assert_eq!(decide(Outcome::Ok(Value::Null)).output(), json!({"build": 4, "echoed_message": "Release"}));
    let denied = refuse("Approval denied");
    assert_eq!((denied.log().len(), &denied.output()["error"]["status"]), (0, &json!(403)));
    assert!(refuse("Approval expired").error().starts_with("Approval expired"));
}

#[test]
fn other_functions_run_deployed_workflows() {
    let file = ritual(json!([task("Price", action("get_price", json!({"item": "${ .item }"})), json!({}))]));
    assert!(driver::warnings(&file)[0].contains("the workflow `get-price`"));
    for (result, expected) in [(json!({"price": 3}), "price"), (json!(3), "result")] {
        let run = driver::run_with(&file, &json!({"item": "tea"}), &[], |_| Some(Outcome::Ok(result.clone())));
        assert_eq!(run.output(), json!({"item": "tea", expected: 3}));
    }
}

#[test]
fn start_loops_and_reserved_names_work() {
    let states = json!([
        say("end", json!({"end": true})),
        {"name": "Count", "type": "inject", "data": {"n": "${ .n + 1 }"}},
        {"name": "More", "type": "switch", "dataConditions": [{"condition": ".n < 3", "transition": "Count"}],
         "default": {"transition": "end"}},
    ]);
    let file = json!({"id": "my_loop", "version": 2, "start": "Count", "states": states}).to_string();
    assert_eq!(driver::run(&file, &json!({})).output(), json!({"n": 3, "echoed_message": "end"}));
    let document = &converted(&file)["document"];
    assert_eq!((&document["name"], &document["version"]), (&json!("my-loop"), &json!("2.0.0")));
}

#[test]
fn actions_have_conditions_modes_and_time_limits() {
    let echo = |message| action("echo", json!({"message": message}));
    let (mut never, slow) = (echo("never"), action("scheduleTimer", json!({"delaySeconds": 4})));
    never["condition"] = json!("${ .missing }");
    let run = |mode, timeouts| {
        let actions = json!([echo("new"), never, slow, slow]);
        let state =
            json!({"name": "A", "type": "operation", "actionMode": mode, "actions": actions, "timeouts": timeouts});
        driver::run(&ritual(json!([state])), &json!({"echoed_message": "old"}))
    };
    for (mode, elapsed_ms) in [("sequential", 8_010), ("parallel", 4_000)] {
        let run = run(mode, json!({"actionExecTimeout": "PT5S"}));
        assert_eq!((run.output(), run.elapsed_ms), (json!({"echoed_message": "new"}), elapsed_ms));
    }
    assert_eq!(run("sequential", json!({"stateExecTimeout": "PT5S"})).result.expect_err("a timeout").status, 408);
}

#[test]
fn invalid_states_are_refused_with_the_cause() {
    let cases = [
        (json!([]), "at least one state"),
        (json!([say("A", json!({})), say("A", json!({}))]), "two states are named `A`"),
        (json!([say("A", json!({"transition": "B"}))]), "no state is named `B`"),
        (json!([say("A", json!({"compensatedBy": "A"}))]), "needs `usedForCompensation: true`"),
        (json!([say("A", json!({"stateDataFilter": {}}))]), "`stateDataFilter` is not supported"),
        (json!([{"name": "A", "type": "foreach"}]), "type `foreach` are not supported"),
        (json!([{"name": "A", "type": "task"}]), "`action` is missing"),
        (json!([{"name": "A", "type": "event"}]), "needs `on`"),
        (json!([{"name": "A", "type": "switch"}]), "needs either"),
        (json!([{"name": "A", "type": "sleep", "duration": "5 minutes"}]), "not an ISO 8601 duration"),
        (json!([timer("A", json!(-1))]), "at least 0"),
        (json!([task("A", action("approval", json!({})), json!({}))]), "needs `reason` or `gateId`"),
        (json!(["A"]), "`name` is missing"),
    ];
    for (states, expected) in cases {
        let messages = driver::refusal(&ritual(states));
        assert!(messages.len() == 1 && messages[0].contains(expected), "{expected}: {messages:?}");
    }
}

#[test]
fn problems_have_the_positions_of_the_ritual() {
    let file = "id: a\nstates:\n  - name: A\n    type: switch\n    dataConditions:\n      - condition: ${ .a == }\n        \
        transition: B\n";
    let problems = fleet_import::convert(file.as_bytes()).expect("a ritual").expect_err("a warning and two errors");
    let places: Vec<_> = problems.iter().map(|problem| (problem.line, problem.column, &*problem.pointer)).collect();
    assert_eq!(
        places,
        [
            (3, 5, "/states/0"),
            (6, 20, "/states/0/dataConditions/0/condition"),
            (7, 21, "/states/0/dataConditions/0/transition")
        ]
    );
}
