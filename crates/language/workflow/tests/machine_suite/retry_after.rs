//! Retries after a response that asks for a delay (`Retry-After`).

use fleet_workflow::machine::Machine;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, ErrorResponse, Event, Outcome};
use serde_json::{Value, json};

use super::driver::{context, run, web};
use super::versions::FIRST_PINNED;
use super::versions::pinned;

const HOUR_MS: u64 = 60 * 60 * 1000;

/// Fails the first attempt. The server asks for the delay in the URI, in milliseconds.
fn busy(effect: &Effect, path: &str) -> Outcome {
    let Effect::Http(request) = effect else { return web(effect, path) };
    if !path.contains("try~2") {
        return too_many(request.uri.public().rsplit('/').next().and_then(|wait| wait.parse().ok()));
    }
    Outcome::Ok(json!("done"))
}

fn too_many(retry_after_ms: Option<u64>) -> Outcome {
    let response = ErrorResponse {
        headers: [("retry-after".to_owned(), "60".to_owned())].into(),
        content: Some(json!({"code": "rate_limited"})),
        retry_after_ms,
    };
    let error = ErrorObject::standard("communication", 429, "429 Too Many Requests", "wait");
    Outcome::Err(ErrorObject { response: Some(Box::new(response)), ..error })
}

/// The result of a call with this retry policy, and the length of the delay if it was retried.
fn called(asked_ms: u64, policy: &str) -> (Value, Option<u64>) {
    let tasks = format!(
        "- t:\n    try:\n      - c:\n          call: http\n          with: {{method: get, endpoint: 'http://h/{asked_ms}'}}\n    catch:\n      retry: {policy}\n      do:\n        - h:\n            set: {{e: '${{ $error }}'}}"
    );
    let done = run(&pinned(&tasks, FIRST_PINNED), &json!({}), busy);
    let failed_ms = done.journal.iter().find_map(|event| match event {
        Event::EffectEnded { at_ms, .. } => Some(*at_ms),
        _ => None,
    });
    let fired_ms = done.journal.iter().find_map(|event| match event {
        Event::TimerFired { at_ms, .. } => Some(*at_ms),
        _ => None,
    });
    (done.result().expect("the error is caught"), fired_ms.zip(failed_ms).map(|(fired, failed)| fired - failed))
}

#[test]
fn retry_waits_at_least_as_long_as_the_server_asks() {
    for (asked_ms, policy, delay_ms) in [
        (60_000, "{delay: PT1S}", 60_000),
        (60_000, "{delay: PT1S, limit: {attempt: {count: 1}, duration: PT2M}}", 60_000),
        (500, "{delay: PT1S}", 1_000),
        (1000 * HOUR_MS, "{delay: PT1S}", 24 * HOUR_MS),
    ] {
        assert_eq!(called(asked_ms, policy), (json!("done"), Some(delay_ms)), "{asked_ms} {policy}");
    }
}

#[test]
fn delay_beyond_the_time_limit_ends_the_retries() {
    let (output, delay_ms) = called(60_000, "{delay: PT1S, limit: {duration: PT30S}}");
    assert_eq!(delay_ms, None);
    assert_eq!(output["e"]["status"], 429);
    let expected = json!({
        "headers": {"retry-after": "60"}, "content": {"code": "rate_limited"}, "retryAfterMs": 60_000,
    });
    assert_eq!(output["e"]["response"], expected);
}

#[test]
fn older_parent_ignores_the_response_in_the_error_of_its_child() {
    let tasks = "- t:\n    try:\n      - c: {run: {workflow: {namespace: test, name: child, version: '1.0.0'}}}\n    catch:\n      do:\n        - h: {set: {asked: '${ $error.response.retryAfterMs }'}}";
    for (version, asked) in [(FIRST_PINNED - 1, json!(null)), (FIRST_PINNED, json!(500))] {
        let mut machine = Machine::start(pinned(tasks, version), context(), &json!({}));
        let begun = machine.apply(&Event::started(1));
        let [Command::Start { path, .. }] = &begun[..] else { panic!("{begun:?}") };
        let (path, job, at_ms) = (path.clone(), "child".to_owned(), 2);
        machine.apply(&Event::ChildBegun {
            path: path.clone(),
            at_ms,
            job: job.clone(),
            version: "1.0.0".to_owned(),
            has_cleanup: false,
        });
        machine.apply(&Event::ChildEnded { path, at_ms, job, outcome: too_many(Some(500)), is_late: false });
        let output = json!({ "asked": asked });
        assert_eq!(machine.ended(), Some(&Command::Complete { output }), "version {version}");
    }
}
