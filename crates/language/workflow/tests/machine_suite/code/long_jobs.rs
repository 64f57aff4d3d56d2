//! Requests to a job, detached child jobs and continuing as new.

use std::collections::BTreeSet;

use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::Machine;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{BEFORE_REQUESTS, Event, Outcome};
use serde_json::{Value, json};

use super::{code, request};
use crate::machine_suite::driver::{START_MS, context};

const REQUEST: u64 = BEFORE_REQUESTS + 1;

fn path(step: &str) -> EffectPath {
    EffectPath(format!("/do/0/t/~steps/{step}"))
}

fn end_turn(machine: &mut Machine, number: u32, turn: Value) {
    machine.apply(&Event::effect_ended(EffectPath(format!("/do/0/t/~turn-{number}")), START_MS, Outcome::Ok(turn)));
}

fn asking(requests: &[Value]) -> Machine {
    let mut machine = Machine::start(code(""), context(), &json!({}));
    machine.apply(&Event::started(START_MS));
    end_turn(&mut machine, 1, json!({ "requests": requests }));
    machine
}

fn listener(name: &str, requests: bool) -> Value {
    request(name, json!({ "kind": "listen", "type": "add", "requests": requests }))
}

fn added() -> CloudEvent {
    serde_json::from_value(json!({ "id": "r1", "source": "/s", "type": "add", "data": 1 })).expect("it is valid")
}

fn deliver(machine: &mut Machine, step: &str, position: u64) {
    machine.apply(&Event::EventReceived { path: path(step), position, at_ms: START_MS, cloud_event: added() });
}

fn output(machine: &Machine, step: &str) -> Value {
    json!(machine.tasks().into_iter().find(|task| task.name == step).expect("it exists").output)
}

#[test]
fn request_has_one_receiver_unless_that_loses_a_race() {
    let mut machine = asking(&[listener("a", true), listener("b", true), listener("event", false)]);
    assert!(!machine.wants(&path("event"), REQUEST, &added()) && !machine.wants(&path("a"), 1, &added()));

    deliver(&mut machine, "a", REQUEST);
    assert_eq!(output(&machine, "a"), json!({ "id": "r1", "type": "add", "data": 1 }));
    assert!(!machine.wants(&path("b"), REQUEST, &added()));
    end_turn(&mut machine, 2, json!({ "requests": [], "left": { "a": "lost" } }));
    assert!(machine.wants(&path("b"), REQUEST, &added()));
}

#[test]
fn successor_skips_only_the_events_that_were_read() {
    let mut machine = asking(&[listener("read", false), listener("lost", false), listener("request", true)]);
    for (step, position) in [("read", 4), ("lost", 5), ("request", REQUEST)] {
        deliver(&mut machine, step, position);
    }
    end_turn(&mut machine, 2, json!({ "input": [2], "unread": ["lost"] }));
    assert_eq!(machine.ended(), Some(&Command::Complete { output: json!([2]) }));
    assert_eq!(machine.succession(), Some(&BTreeSet::from([4])));
}

#[test]
fn detached_child_gives_its_id_at_once() {
    let mut machine = asking(&[request("a", json!({ "kind": "detach", "workflow": "t/report", "input": {} }))]);
    machine.apply(&Event::ChildBegun {
        path: path("a"),
        at_ms: START_MS,
        job: "child".to_owned(),
        version: "1.0.0".to_owned(),
        has_cleanup: false,
    });
    assert_eq!(output(&machine, "a"), "child");
}
