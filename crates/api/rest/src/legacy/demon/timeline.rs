//! The events of a run, derived from a job, its tasks and its approvals. A task in a loop appears once. Pure.

use std::collections::BTreeSet;

use fleet_operations::views::{Approval, Job, Task};
use serde_json::{Value, json};

use crate::legacy::job::{WorkflowName, error_message, has_ended};
use crate::legacy::request::time_ms;

/// Returns each event before the end of a run once.
#[derive(Default)]
pub(super) struct Timeline {
    reported: BTreeSet<(&'static str, String)>,
    /// Name of the task that started last.
    state: Value,
}

impl Timeline {
    /// The new events, oldest first.
    pub(super) fn advance(&mut self, job: &Job, tasks: &[Task], approvals: &[Approval]) -> Vec<Value> {
        let mut events = Vec::new();
        if self.is_new("started", job.job_id.as_deref()) {
            events.push(event(job, "ritual.started", job.created_at.as_deref(), json!({})));
        }
        for approval in approvals {
            if self.is_new("requested", approval.approval_id.as_deref()) {
                let details = json!({ "gateId": gate(approval), "requester": null, "reason": approval.title });
                events.push(event(job, "approval.requested", approval.opened_at.as_deref(), details));
            }
            events.extend(decision(job, approval).filter(|_| self.is_new("decided", approval.approval_id.as_deref())));
        }
        for task in tasks.iter().filter(|task| task.started_at.is_some()) {
            if self.is_new("task", Some(&task.task)) {
                let details = json!({ "toState": task.name });
                events.push(event(job, "ritual.state.transitioned", task.started_at.as_deref(), details));
            }
        }
        events.sort_by_cached_key(|event| time_ms(event["ts"].as_str()));
        for event in events.iter_mut().filter(|event| event.get("toState").is_some()) {
            event["fromState"] = std::mem::replace(&mut self.state, event["toState"].clone());
            // The event schemas and the operator API of Demon use different names.
            event["stateFrom"] = event["fromState"].clone();
            event["stateTo"] = event["toState"].clone();
        }
        events
    }

    fn is_new(&mut self, kind: &'static str, id: Option<&str>) -> bool {
        self.reported.insert((kind, id.unwrap_or_default().to_owned()))
    }
}

/// The last event, if the job has ended.
pub(super) fn end(job: &Job) -> Option<Value> {
    let (name, details) = match job.state.as_str() {
        _ if !has_ended(job) => return None,
        "completed" => ("ritual.completed", json!({ "outputs": job.output })),
        "cancelled" => ("ritual.canceled", json!({})),
        _ => ("ritual.failed", json!({ "error": error_message(job) })),
    };
    Some(event(job, name, job.ended_at.as_deref(), details))
}

/// The event about the decision, if there is one.
pub(super) fn decision(job: &Job, approval: &Approval) -> Option<Value> {
    let (by, note) = (&approval.decided_by, &approval.note);
    let (name, mut details) = match approval.state.as_str() {
        "granted" if approval.overridden => {
            ("approval.override", json!({ "approver": by, "overrideLevel": approval.level + 1, "note": note }))
        }
        "granted" => ("approval.granted", json!({ "approver": by, "note": note })),
        "denied" => ("approval.denied", json!({ "approver": by, "reason": note })),
        "expired" => ("approval.denied", json!({ "approver": "system", "reason": "expired" })),
        _ => return None,
    };
    details["gateId"] = gate(approval).into();
    Some(event(job, name, approval.decided_at.as_deref(), details))
}

/// The id of the gate: the name of the task.
pub(super) fn gate(approval: &Approval) -> &str {
    approval.task.rsplit('/').next().unwrap_or_default()
}

fn event(job: &Job, name: &str, at: Option<&str>, mut event: Value) -> Value {
    let workflow = WorkflowName::parse(&job.workflow);
    event["event"] = format!("{name}:v1").into();
    event["ts"] = at.into();
    event["tenantId"] = workflow.namespace.into();
    event["runId"] = json!(job.job_id);
    event["ritualId"] = workflow.name.into();
    event
}
