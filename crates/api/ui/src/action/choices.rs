//! Fills the form of an action with what the fleet has: lists of names, and the inputs of the chosen workflow.

use fleet_operations::accounts::users;
use fleet_operations::workflow_names::without_version;
use fleet_operations::{Nothing, alerts, workflows};
use serde_json::{Value, json};

use crate::fields::Fields;
use crate::pages::workflow;
use crate::parts::form::OPTIONS;
use crate::parts::schedule;
use crate::visit::Visit;

/// The keyword with the kind of object that a field names.
const CHOICES: &str = "x-choices";
/// A longer list is no help, so its field stays a text.
const NAMES_MAX: usize = 2_000;

/// The names of all objects of a `kind`; `None` if they are unknown.
async fn names(visit: &Visit, kind: &str) -> Option<Vec<String>> {
    Some(match kind {
        "zones" => schedule::zones(),
        "roles" => visit.glance(users::ROLE_LIST, Nothing {}).await?.roles.into_iter().map(|role| role.name).collect(),
        "queues" => visit.glance_at_queues().await?.queues.into_iter().map(|queue| queue.name).collect(),
        "receivers" => {
            let found = visit.glance(alerts::LIST, alerts::Listing { local: true }).await?;
            found.receivers.into_iter().map(|receiver| receiver.name).collect()
        }
        "workflows" => {
            let versions = visit.glance(workflows::LIST, workflows::List::default()).await?.workflows;
            let exact = versions.iter().map(|one| one.workflow.as_str());
            workflows::names(&versions).into_iter().chain(exact).map(str::to_owned).collect()
        }
        _ => return None,
    })
}

/// Gives each field of `schema` that names an object the list of their names.
pub(super) async fn offer(visit: &Visit, schema: &mut Value) {
    for member in schema["properties"].as_object_mut().into_iter().flat_map(|members| members.values_mut()) {
        let found = Box::pin(names(visit, member.text(CHOICES))).await;
        if let Some(names) = found.filter(|names| (1..=NAMES_MAX).contains(&names.len())) {
            member[OPTIONS] = json!(names);
        }
    }
}

/// Gives the field `input` of `schema` the input schema of the deployed workflow `name`. Returns whether it has one.
pub(super) async fn ask_for_inputs(visit: &Visit, schema: &mut Value, name: &str) -> bool {
    let ((namespace, rest), version) =
        (without_version(name).split_once('/').unwrap_or_default(), name.split_once(':').unwrap_or_default().1);
    let which =
        workflows::Which { namespace: namespace.to_owned(), name: rest.to_owned(), version: version.to_owned() };
    if rest.is_empty() || schema["properties"].get("input").is_none() {
        return false;
    }
    let Some(deployed) = Box::pin(visit.glance(workflows::GET, which)).await else { return false };
    let document = workflow::document(&deployed).await.unwrap_or_default();
    let mut inputs = workflow::input_schema(&document).clone();
    // References are relative to the whole schema, so they would lead elsewhere inside the form's.
    let fits = inputs["properties"].is_object() && !inputs.to_string().contains("\"$ref\"");
    if fits {
        inputs["title"] = json!("Input");
        schema["properties"]["input"] = inputs;
    }
    fits
}
