//! The workflows that the suites submit.

use serde_json::json;

/// Their namespace.
pub(crate) const NAMESPACE: &str = "test";

/// The names of the steps that [`calls`] makes.
pub(crate) fn steps(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|step| format!("{prefix}{step}")).collect()
}

/// The arguments of a call to the recorder. They name the job, because the key in the header does not.
pub(crate) fn recorded(endpoint: &str) -> serde_json::Value {
    json!({ "method": "post", "endpoint": endpoint, "headers": { "X-Job": "${ $workflow.id }" } })
}

/// `steps` calls to the recorder in sequence, each with a response after `ms` milliseconds.
pub(crate) fn calls(recorder: &str, prefix: &str, steps: usize, ms: u64) -> Vec<u8> {
    let tasks: Vec<_> = (0..steps)
        .map(|step| {
            let name = format!("{prefix}{step}");
            let endpoint = format!("{recorder}/{name}?ms={ms}");
            json!({ name: { "call": "http", "with": recorded(&endpoint) } })
        })
        .collect();
    document("calls", &json!(tasks))
}

/// Like [`calls`], and the job's output is the list of its steps as the recorder returned them.
pub(crate) fn calls_with_output(recorder: &str, prefix: &str, steps: usize, ms: u64) -> Vec<u8> {
    let tasks: Vec<_> = (0..steps)
        .map(|step| {
            let name = format!("{prefix}{step}");
            let endpoint = format!("{recorder}/{name}?ms={ms}");
            json!({ name: {
                "call": "http",
                "with": recorded(&endpoint),
                "output": { "as": "${ .step }" },
                "export": { "as": "${ {seen: (($context.seen // []) + [.])} }" },
            } })
        })
        .collect();
    let mut document = fields("calls-with-output", &json!(tasks));
    document["output"] = json!({ "as": "${ $context.seen }" });
    document.to_string().into_bytes()
}

/// One `set` task, without effects.
pub(crate) fn set_only() -> Vec<u8> {
    document("set-only", &json!([{ "answer": { "set": { "answer": 42 } } }]))
}

/// An expression that takes a second or two (it compiles a regular expression for each number), then one call.
pub(crate) fn compute_then_call(recorder: &str, step: &str) -> Vec<u8> {
    let endpoint = format!("{recorder}/{step}");
    let slow = r#"${ [range(3000)] | map(tostring | test("^[0-9]+[a-z]{1,200}$")) | length }"#;
    let tasks = json!([
        { "compute": { "set": { "count": slow } } },
        { "call": { "call": "http", "with": recorded(&endpoint) } },
    ]);
    document("compute-then-call", &tasks)
}

/// A wait, then one call.
pub(crate) fn wait_then_call(recorder: &str, step: &str, wait_ms: u64) -> Vec<u8> {
    let endpoint = format!("{recorder}/{step}");
    let tasks = json!([
        { "pause": { "wait": { "milliseconds": wait_ms } } },
        { "call": { "call": "http", "with": recorded(&endpoint) } },
    ]);
    document("wait-then-call", &tasks)
}

/// A command that posts once to the recorder, with the effect's key and the node's name. It uses Bash, because the start
/// of another HTTP client would take processor time from the nodes.
fn post(recorder: &str, step: &str) -> String {
    let address = recorder.trim_start_matches("http://");
    let head = format!(
        "POST /{step}?node=$FLEET_NODE HTTP/1.1\\r\\nHost: {address}\\r\\nIdempotency-Key: %s\\r\\nContent-Length: 0\\r\\n\\r\\n"
    );
    let socket = format!("/dev/tcp/{}", address.replace(':', "/"));
    format!("bash -c 'exec 3<>{socket} && printf \"{head}\" \"$FLEET_EFFECT_KEY\" >&3 && read -r -t 2 <&3'")
}

/// A shell loop that posts to the recorder every 100 ms, with the effect's key, until its process is ended.
pub(crate) fn shell_loop(recorder: &str, step: &str) -> Vec<u8> {
    let script = format!("while true; do {}; sleep 0.1; done", post(recorder, step));
    repeatable_command("shell-loop", &script)
}

/// Two payments in a `try` with retries. The second has its effect, but its first response has the `fault` of the recorder. The
/// output is `"paid"`.
pub(crate) fn retried_payments(recorder: &str, prefix: &str, fault: u16) -> Vec<u8> {
    let pay = |path: String| json!({ "call": "http", "with": recorded(&format!("{recorder}/{path}")) });
    let payments =
        json!([{ "deposit": pay(format!("{prefix}0?ms=300")) }, { "rest": pay(format!("flaky/{fault}/{prefix}1")) }]);
    let retry = json!({ "delay": { "milliseconds": 200 }, "limit": { "attempt": { "count": 20 } } });
    let tasks =
        json!([{ "pay": { "try": payments, "catch": { "retry": retry } } }, { "done": { "set": "${ \"paid\" }" } }]);
    document("retried-payments", &tasks)
}

/// Lets the robot finish `workflow` while disconnected, for up to `seconds`.
pub(crate) fn finish_when_disconnected(workflow: &[u8], seconds: u32) -> Vec<u8> {
    let mut workflow: serde_json::Value = serde_json::from_slice(workflow).expect("it was written as JSON");
    workflow["document"]["metadata"] = json!({ "fleet": { "onDisconnect": "finish", "finishWithinSeconds": seconds } });
    workflow.to_string().into_bytes()
}

/// A process that posts to the recorder `count` times, 100 ms apart, with the effect's key.
pub(crate) fn shell_posts(recorder: &str, step: &str, count: usize) -> Vec<u8> {
    let script = format!("for round in $(seq {count}); do {}; sleep 0.1; done", post(recorder, step));
    repeatable_command("shell-posts", &script)
}

/// A workflow whose command ends with its robot's lease, and runs again on another robot.
fn repeatable_command(name: &str, script: &str) -> Vec<u8> {
    let task = json!({ "run": { "shell": { "command": script } }, "metadata": { "fleet": { "onLost": "retry" } } });
    document(name, &json!([{ "post": task }]))
}

/// Calls the recorder for each event `reading`, with a response after `ms` milliseconds, until an event `stop` arrives.
/// The job's output is the list of its calls. Its robot may be lost a hundred times.
pub(crate) fn call_for_each_event(recorder: &str, ms: u64) -> Vec<u8> {
    let endpoint = format!(r#"${{ "{recorder}/event-\($event.number)?ms={ms}" }}"#);
    let call = json!({ "call": "http", "with": recorded(&endpoint) });
    let to = json!({ "any": [{ "with": { "type": "reading" } }], "until": { "one": { "with": { "type": "stop" } } } });
    let foreach = json!({ "item": "event", "do": [{ "call": call }], "output": { "as": ".step" } });
    let tasks = json!([{ "each": { "listen": { "to": to }, "foreach": foreach } }]);
    let mut workflow = fields("call-for-each-event", &tasks);
    workflow["document"]["metadata"] = json!({ "fleet": { "maxLost": 100 } });
    workflow.to_string().into_bytes()
}

/// A workflow with these tasks.
pub(crate) fn document(name: &str, tasks: &serde_json::Value) -> Vec<u8> {
    fields(name, tasks).to_string().into_bytes()
}

fn fields(name: &str, tasks: &serde_json::Value) -> serde_json::Value {
    json!({
        "document": { "dsl": "1.0.3", "namespace": NAMESPACE, "name": name, "version": "1.0.0" },
        "do": tasks,
    })
}
