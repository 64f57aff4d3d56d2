//! CasareRPA's trigger node for mail, with scripted tools.

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};

use crate::casare::single;
use crate::driver::{self, Run};

/// Runs the node with further settings. Returns the run and its calls as `[tool, arguments]`.
fn receive(mut config: Value, input: &Value, is_unread: bool) -> (Run, Vec<Value>) {
    config["server"] = "mail.example".into();
    let mut calls = Vec::new();
    let file = single("EmailTriggerNode", &config, &["sender", "body", "attachments", "received_at"]);
    // Even a file that ignores errors must not go on without its message.
    let mut file: Value = serde_json::from_str(&file).expect("JSON");
    file["settings"]["stop_on_error"] = false.into();
    let run = driver::run_with(&file.to_string(), input, &[], |effect| {
        let Effect::Tool(request) = effect else { return None };
        let arguments = request.arguments.public();
        calls.push(json!([request.tool, arguments]));
        let message = json!({
            "uid": 7, "from": "ada@shop.example", "fromName": "Ada", "to": [], "cc": [], "subject": "Invoice 1", "text": "Hi",
            "unread": is_unread, "attachments": [{"name": "a.pdf", "path": arguments.get("saveTo").map(|_| "in/7-a.pdf")}],
        });
        Some(Outcome::Ok(if request.tool == "read" { json!({"messages": [message]}) } else { json!({"count": 1}) }))
    });
    (run, calls)
}

fn event() -> Value {
    json!([{"data": {"folder": "Bills", "uid": 7, "uidValidity": 3, "receivedAt": "2030-01-02T03:04:05Z"}}])
}

#[test]
fn mail_trigger_reads_saves_and_marks_its_message() {
    let config = json!({"download_attachments": true, "attachment_dir": "in", "filter_subject": "^invoice", "filter_from": "^Ada <"});
    let (run, calls) = receive(config, &event(), true);
    let ports = json!({"sender": "ada@shop.example", "body": "Hi", "attachments": ["in/7-a.pdf"], "received_at": "2030-01-02T03:04:05Z"});
    assert_eq!(run.output(), ports);
    let mark =
        json!({"server": "imaps://mail.example:993", "folder": "Bills", "uid": 7, "uidValidity": 3, "as": "read"});
    assert_eq!(calls.last(), Some(&json!(["mark", mark])));
}

#[test]
fn filtered_message_ends_the_job_and_stays_unchanged() {
    for (config, is_unread) in [(json!({"filter_subject": "Order"}), true), (json!({"filter_from": "@bank"}), false)] {
        let (run, calls) = receive(config, &event(), is_unread);
        assert_eq!((run.output(), calls.len(), run.log().len()), (json!({}), 1, 1));
    }
}

#[test]
fn job_without_a_message_reads_no_other_one() {
    let (run, calls) = receive(json!({}), &json!({}), true);
    assert!(calls.is_empty() && run.error().contains("names no message"), "{run:?}");
}

#[test]
fn retried_job_does_not_complete_without_its_work() {
    let (run, calls) = receive(json!({}), &event(), false);
    assert!(calls.len() == 1 && run.error().contains("already read"), "{run:?}");
    assert_eq!(receive(json!({"unread_only": false}), &event(), false).0.output()["body"], "Hi");
}
