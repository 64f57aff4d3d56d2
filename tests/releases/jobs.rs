//! The jobs in the data of a release: how each was left, and how it ends after the data is opened.
//!
//! Each step appends its name to the file in the secret `steps`. So a test sees which steps ran.

use serde_json::{Value, json};

/// Variable with the secret `steps`: the file that lists the steps.
pub(super) const STEPS: &str = "FLEET_SECRET_STEPS";
/// Variable with the secret `pause`: how long a slow step takes, seconds.
pub(super) const PAUSE: &str = "FLEET_SECRET_PAUSE";
/// What the name of a slow step ends with. Such a step was running when its node was killed.
pub(super) const SLOW: &str = "/slow";
/// The text of the job `large`: more than a log entry holds.
const LARGE_BYTES: usize = 40_000;

/// A job.
pub(super) struct Job {
    /// The name of its workflow, and its idempotency key.
    pub(super) name: &'static str,
    /// Flags of `fleetctl submit`.
    pub(super) flags: &'static [&'static str],
    /// Its state in the data.
    pub(super) left: &'static str,
    /// Its last state.
    pub(super) end: &'static str,
    /// Its output; `null` if it has none.
    pub(super) output: Value,
    /// Its workflow.
    pub(super) workflow: Value,
}

/// A task that notes `name` and returns it.
pub(super) fn step(name: &str) -> Value {
    shell(name, r#"echo "$1" >> "$STEPS"; printf %s "$1""#)
}

/// The same for a task that runs for as long as the secret `pause` says.
fn slow(name: &str) -> Value {
    shell(&format!("{name}{SLOW}"), r#"echo "$1" >> "$STEPS"; sleep "$PAUSE"; printf %s "$1""#)
}

pub(super) fn shell(name: &str, command: &str) -> Value {
    let environment = json!({ "STEPS": "${ $secrets.steps }", "PAUSE": "${ $secrets.pause }" });
    json!({ "run": { "shell": { "command": command, "arguments": [name], "environment": environment } } })
}

fn wait(minutes: u32) -> Value {
    json!({ "wait": { "minutes": minutes } })
}

pub(super) fn listen(event: &str) -> Value {
    json!({ "listen": { "to": { "one": { "with": { "type": event } } } } })
}

fn set(text: &str) -> Value {
    json!({ "set": { "is": text } })
}

/// A workflow that runs `tasks` in order.
pub(super) fn workflow(name: &str, tasks: &[Value]) -> Value {
    let tasks: Vec<Value> = (1..).zip(tasks).map(|(number, task)| json!({ format!("task{number}"): task })).collect();
    json!({
        "document": { "dsl": "1.0.3", "namespace": "test", "name": name, "version": "1.0.0" },
        "use": { "secrets": ["steps", "pause"] },
        "do": tasks,
    })
}

/// `workflow` with `value` at the top level key `key`.
pub(super) fn with(mut workflow: Value, key: &str, value: Value) -> Value {
    workflow[key] = value;
    workflow
}

/// `workflow` with `settings` for the fleet.
fn settings(mut workflow: Value, settings: &Value) -> Value {
    workflow["document"]["metadata"] = json!({ "fleet": settings });
    workflow
}

/// The workflow that the job `parent` starts, from the catalog.
pub(super) fn child() -> Value {
    workflow("child", &[listen("grow"), step("child/1")])
}

/// A workflow without effects.
pub(super) fn named(name: &str) -> Value {
    json!({ "document": workflow(name, &[])["document"], "do": [{ "task1": set(name) }] })
}

/// The input of the job `large`.
pub(super) fn large_input() -> Value {
    json!({ "text": "x".repeat(LARGE_BYTES) })
}

/// The jobs that ended before the data was written.
pub(super) fn ended() -> Vec<Job> {
    let error = json!({ "type": "https://example.com/broken", "status": 500, "title": "broken" });
    let emitted = json!({ "emit": { "event": { "with": { "type": "told", "source": "https://example.com/test", "data": { "a": 1 } } } } });
    let job = |name, end, output, workflow| Job { name, flags: &[], left: end, end, output, workflow };
    let brief = json!({ "after": { "milliseconds": 100 } });
    let lost = settings(workflow("lost", &[slow("lost")]), &json!({ "tags": ["second"], "maxLost": 0 }));
    vec![
        job("done", "completed", json!("done/2"), workflow("done", &[step("done/1"), emitted, step("done/2")])),
        job("failed", "failed", Value::Null, workflow("failed", &[json!({ "raise": { "error": error } })])),
        job("cancelled", "cancelled", Value::Null, workflow("cancelled", &[wait(60)])),
        job("late", "timed_out", Value::Null, with(workflow("late", &[wait(60)]), "timeout", brief)),
        job("lost", "dead_lettered", Value::Null, lost),
        Job {
            flags: &["--input", "@large.json"],
            ..job("large", "completed", large_input(), workflow("large", &[json!({ "set": "${ . }" })]))
        },
        Job {
            flags: &["--site", "plant"],
            ..job("sent", "completed", json!("sent/1"), workflow("sent", &[step("sent/1")]))
        },
    ]
}

/// The jobs that wait for a time, an event, a child, an operator or a robot.
pub(super) fn parked() -> Vec<Job> {
    let job = |name, left, output, workflow| Job { name, flags: &[], left, end: "completed", output, workflow };
    let child = json!({ "namespace": "test", "name": "child", "version": "1.0.0" });
    let timer = json!([{ "before": set("before") }, { "wait": wait(5) }, { "after": set("after") }]);
    // Without secrets, so that the first version of the interpreter runs it.
    let timer = json!({ "document": workflow("timer", &[])["document"], "do": timer });
    let loose = with(workflow("loose", &[wait(5), step("loose/1")]), "evaluate", json!({ "mode": "loose" }));
    let queued = settings(workflow("queued", &[step("queued/1")]), &json!({ "tags": ["late"] }));
    vec![
        job("timer", "waiting", json!({ "is": "after" }), timer),
        job("loose", "waiting", json!("loose/1"), loose),
        job(
            "listening",
            "waiting",
            json!("listening/2"),
            workflow("listening", &[step("listening/1"), listen("go"), step("listening/2")]),
        ),
        job("parent", "waiting", json!("child/1"), workflow("parent", &[json!({ "run": { "workflow": child } })])),
        job("paused", "suspended", json!("paused/1"), workflow("paused", &[wait(5), step("paused/1")])),
        job("queued", "queued", json!("queued/1"), queued),
        Job {
            flags: &["--site", "plant"],
            ..job("away", "waiting", json!("away/1"), workflow("away", &[listen("arrive"), step("away/1")]))
        },
    ]
}

/// The jobs that a robot has, or is about to get, when all nodes are killed; and one that is on its way to the other site.
pub(super) fn held() -> Vec<Job> {
    let job = |name, left, output, workflow| Job { name, flags: &[], left, end: "completed", output, workflow };
    let second = |workflow| settings(workflow, &json!({ "tags": ["second"] }));
    let mut fragile = slow("fragile");
    fragile["metadata"] = json!({ "fleet": { "onLost": "fail" } });
    let caught = json!({ "try": [{ "fragile": fragile }], "catch": { "do": [{ "after": set("caught") }] } });
    vec![
        job(
            "running",
            "running",
            json!("running/3"),
            workflow("running", &[step("running/1"), step("running/2"), slow("running"), step("running/3")]),
        ),
        job("fragile", "running", json!({ "is": "caught" }), workflow("fragile", &[caught])),
        Job {
            end: "cancelled",
            ..job("stopping", "stopping", Value::Null, second(workflow("stopping", &[slow("stopping")])))
        },
        Job {
            flags: &["--site", "plant"],
            ..job("moving", "transferring", json!("moving/1"), workflow("moving", &[step("moving/1")]))
        },
        job("assigned", "assigned", json!("assigned/1"), second(workflow("assigned", &[step("assigned/1")]))),
    ]
}
