//! Refuses a new workflow that sends a secret over HTTP and names no host. Only its input could choose one, so the call would fail
//! in every job. A version that is already deployed stays readable, and its task fails instead.

use serde_json::Value;

use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::reader::Reader;
use crate::dsl::task::{Task, TaskKind};
use crate::hosts::{Destination, NamedHosts};
use crate::source::Node;

const REFUSAL: &str = "this call sends a secret to a computed address, and the workflow names no host, so whoever starts a job could \
    receive the secret; write the host into the address, list it as in `document.metadata.fleet: {hosts: [api.example]}`, or use a \
    connection";

/// Why `workflow` cannot be deployed, with the pointer of the first such task.
pub fn refusal(workflow: &Workflow) -> Option<String> {
    refused_tasks(workflow).first().map(|task| format!("{}: {REFUSAL}", task.pointer))
}

pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    for task in refused_tasks(workflow) {
        let pointer = format!("{}/with/endpoint", task.pointer);
        let position = root.at(&pointer).unwrap_or(root).position;
        reader.problem_at(pointer, position, REFUSAL.to_owned());
    }
}

fn refused_tasks(workflow: &Workflow) -> Vec<&Task> {
    if workflow.components.secrets.is_empty() || !NamedHosts::of(workflow).is_empty() {
        return Vec::new();
    }
    let is_refused = |task: &&Task| {
        matches!(task.kind, TaskKind::Call(Call::Http(_)))
            && task.connection().is_none()
            && workflow.task_definition(&task.pointer).is_some_and(|call| {
                sends_secret(workflow, &call["with"]) && !has_secret_host(&call["with"]["endpoint"])
            })
    };
    workflow.callable_tasks().into_iter().filter(is_refused).collect()
}

/// Such a task fails for another reason, which its error names.
fn has_secret_host(endpoint: &Value) -> bool {
    endpoint.as_str().or(endpoint["uri"].as_str()).is_some_and(|uri| Destination::of(uri).host.contains("$secrets"))
}

fn sends_secret(workflow: &Workflow, arguments: &Value) -> bool {
    let written = &arguments["endpoint"]["authentication"];
    let policy = written["use"].as_str().map_or(written, |name| &workflow.source["use"]["authentications"][name]);
    let is_secret = policy.as_object().into_iter().flatten().any(|(_, scheme)| scheme["use"].is_string());
    is_secret || mentions_secret(policy) || mentions_secret(arguments)
}

fn mentions_secret(value: &Value) -> bool {
    match value {
        Value::String(text) => text.split("${").skip(1).any(|rest| rest.trim_start().starts_with("$secrets")),
        Value::Array(items) => items.iter().any(mentions_secret),
        Value::Object(members) => members.values().any(mentions_secret),
        _ => false,
    }
}
