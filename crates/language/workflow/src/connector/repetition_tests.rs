//! When an operation sends a request again.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Action, Connector, Reply, Run, built_in};
use crate::machine::event::ErrorObject;

fn status_error(status: u16) -> ErrorObject {
    ErrorObject { response: Some(Box::default()), ..ErrorObject::standard("communication", status, "failed", "no") }
}

/// What the test of a connection asks of its robot, if every response has this `status` and `content`.
fn actions(connector: &str, status: u16, content: &Value, has_tokens: bool) -> Vec<&'static str> {
    let mut asked = Vec::new();
    let mut perform = |action: Action| {
        let (name, mut reply) = match action {
            Action::Send(_) => ("send", Reply::from(json!({ "status": status, "headers": {}, "content": content }))),
            Action::RenewToken => ("renew", Reply::from(json!(has_tokens))),
            Action::Throttled(_) => ("wait", Reply::from(json!(asked.len() < 30))),
            _ => ("pause", Reply::from(json!(true))),
        };
        reply.status_error = (status >= 400).then(|| status_error(status));
        asked.push(name);
        Ok(reply)
    };

    let connector = built_in(connector).expect("it is built in");
    Run::new(connector, &BTreeMap::new(), 0, &mut perform).test("/test").expect_err("every response is an error");
    asked
}

#[test]
fn token_that_is_refused_in_a_200_is_renewed_once() {
    let expired = json!({ "ok": false, "error": "token_expired" });
    assert_eq!(actions("slack", 200, &expired, true), ["send", "renew", "send"]);
    assert_eq!(actions("slack", 200, &expired, false), ["send", "renew"]);
    assert_eq!(actions("slack", 401, &expired, true), ["send"], "the robot has already renewed it");
    assert_eq!(actions("slack", 200, &json!({ "ok": false, "error": "missing_scope" }), true), ["send"]);
}

#[test]
fn throttled_request_waits_as_long_as_its_task_has_time() {
    let overloaded = json!({ "error": { "message": "Overloaded" } });
    for (connector, status) in [("llm", 529), ("llm", 503), ("google", 429)] {
        assert_eq!(actions(connector, status, &overloaded, false), ["send", "wait"].repeat(16), "{connector} {status}");
    }
    assert_eq!(actions("llm", 500, &overloaded, false), ["send", "pause", "send", "pause", "send"]);
}

/// The addresses that the only operation of a connector with these `steps` requests if each POST gets 503, and its error.
fn requests_in_outage(steps: &str, arguments: Value) -> (Vec<String>, ErrorObject) {
    let file =
        format!("{{name: shop, operations: {{put: {{description: x, input: {{type: object}}, steps: {steps}}}}}}}");
    let connector = Connector::check(file.as_bytes()).expect("it is valid");
    let mut sent = Vec::new();
    let mut perform = |action: Action| {
        let Action::Send(request) = action else { return Ok(Reply::from(json!(true))) };
        let status = if request.method == "POST" { 503 } else { 200 };
        sent.push(request.url);
        let value = json!({ "status": status, "headers": {}, "content": {} });
        Ok(Reply { value, status_error: (status == 503).then(|| status_error(status)) })
    };

    let result = Run::new(&connector, &BTreeMap::new(), 0, &mut perform).call("put", arguments, |_| Ok(()));
    (sent, result.expect_err("the outage lasts"))
}

#[test]
fn write_that_gets_503_is_lost_unless_its_arguments_make_it_repeatable() {
    let steps = "[{request: {method: POST, url: /write, repeatable: '${ .overwrite }'}}]";

    let (sent, error) = requests_in_outage(steps, json!({ "overwrite": false }));
    assert_eq!((sent.len(), error.is_lost()), (1, true));

    let (sent, error) = requests_in_outage(steps, json!({ "overwrite": true }));
    assert_eq!((sent.len(), error.is_lost()), (3, false));
}

#[test]
fn write_by_position_reads_again_before_it_is_repeated() {
    let steps = "[{request: {url: /read}}, {request: {method: POST, url: /write, repeatable: true, startsOver: true}}]";

    assert_eq!(requests_in_outage(steps, json!({})).0, ["/read", "/write"].repeat(3));
}
