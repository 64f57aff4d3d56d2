//! The events of a run, derived from a job, its tasks and its approvals. A task in a loop appears once. Pure.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::legacy::job::{WorkflowName, error_message, has_ended};
use crate::legacy::request::{text, time_ms};

/// Returns each event before the end of a run once.
#[derive(Default)]
pub(super) struct Timeline {
    reported: BTreeSet<(&'static str, String)>,
    /// Name of the task that started last.
    state: Value,
}

impl Timeline {
    /// The new events, oldest first.
    pub(super) fn advance(&mut self, job: &Value, tasks: &[Value], approvals: &[Value]) -> Vec<Value> {
        let mut events = Vec::new();
        if self.is_new("started", &job["jobId"]) {
            events.push(event(job, "ritual.started", &job["createdAt"], json!({})));
        }
        for approval in approvals {
            if self.is_new("requested", &approval["approvalId"]) {
                let details = json!({ "gateId": gate(approval), "requester": null, "reason": approval["title"] });
                events.push(event(job, "approval.requested", &approval["openedAt"], details));
            }
            events.extend(decision(job, approval).filter(|_| self.is_new("decided", &approval["approvalId"])));
        }
        for task in tasks.iter().filter(|task| !task["startedAt"].is_null()) {
            if self.is_new("task", &task["task"]) {
                events.push(event(
                    job,
                    "ritual.state.transitioned",
                    &task["startedAt"],
                    json!({ "toState": task["name"] }),
                ));
            }
        }
        events.sort_by_cached_key(|event| time_ms(&event["ts"]));
        for event in events.iter_mut().filter(|event| event.get("toState").is_some()) {
            event["fromState"] = std::mem::replace(&mut self.state, event["toState"].clone());
            // The event schemas and the operator API of Demon use different names.
            event["stateFrom"] = event["fromState"].clone();
            event["stateTo"] = event["toState"].clone();
        }
        events
    }

    fn is_new(&mut self, kind: &'static str, id: &Value) -> bool {
        self.reported.insert((kind, text(id).to_owned()))
    }
}

/// The last event, if the job has ended.
pub(super) fn end(job: &Value) -> Option<Value> {
    let (name, details) = match text(&job["state"]) {
        _ if !has_ended(job) => return None,
        "completed" => ("ritual.completed", json!({ "outputs": job["output"] })),
        "cancelled" => ("ritual.canceled", json!({})),
        _ => ("ritual.failed", json!({ "error": error_message(job) })),
    };
    Some(event(job, name, &job["endedAt"], details))
}

/// The event about the decision, if there is one.
pub(super) fn decision(job: &Value, approval: &Value) -> Option<Value> {
    let (by, note) = (&approval["decidedBy"], &approval["note"]);
    let (name, mut details) = match text(&approval["state"]) {
        "granted" if approval["override"] == true => {
            let level = approval["level"].as_u64().map(|level| level + 1);
            ("approval.override", json!({ "approver": by, "overrideLevel": level, "note": note }))
        }
        "granted" => ("approval.granted", json!({ "approver": by, "note": note })),
        "denied" => ("approval.denied", json!({ "approver": by, "reason": note })),
        "expired" => ("approval.denied", json!({ "approver": "system", "reason": "expired" })),
        _ => return None,
    };
    details["gateId"] = gate(approval).into();
    Some(event(job, name, &approval["decidedAt"], details))
}

/// The id of the gate: the name of the task.
pub(super) fn gate(approval: &Value) -> &str {
    text(&approval["task"]).rsplit('/').next().unwrap_or_default()
}

fn event(job: &Value, name: &str, at: &Value, mut event: Value) -> Value {
    let workflow = WorkflowName::of(job);
    event["event"] = format!("{name}:v1").into();
    event["ts"] = at.clone();
    event["tenantId"] = workflow.namespace.into();
    event["runId"] = job["jobId"].clone();
    event["ritualId"] = workflow.name.into();
    event
}
