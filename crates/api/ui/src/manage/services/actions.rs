//! The buttons that change services and breakers.

use fleet_core::Error;
use fleet_operations::services;
use fleet_operations::services::breakers;
use fleet_operations::services::views::{ServicePlan, ServicePlans};
use maud::{Html, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Current, Open, Reversal};
use crate::address::Address;
use crate::parts::{notice, text};
use crate::visit::Visit;

pub(super) const DEPLOY: Action = Action {
    fields: &["file"],
    more_fields: &["namespace", "emergency"],
    keywords,
    preview: UPDATE.preview,
    ..Action::new(
        "service_deploy",
        &Open(services::DEPLOY, deployed),
        ["Deploy", "Deploy a Compose file", "The rollout has begun"],
    )
};
pub(super) const UPDATE: Action = Action {
    fixable: &["service", "namespace"],
    fields: &["file"],
    more_fields: &["emergency"],
    keywords: update_keywords,
    current: Some(&Current(services::FILE, |found, _| json!({ "file": found.file }))),
    preview: Some(|visit, input| Box::pin(plan(visit, input))),
    ..Action::new(
        "service_update",
        &Open(services::DEPLOY, deployed),
        ["Update", "Update the service", "The rollout has begun"],
    )
};
pub(super) const SCALE: Action = Action {
    fields: &["replicas"],
    ..Action::new("service_scale", &services::SCALE, ["Scale", "Scale the service", "The number of replicas is set"])
};
pub(super) const RESTART: Action = Action {
    reversal: Reversal::Final("New replicas replace all current ones, one after another."),
    ..Action::new("service_restart", &services::RESTART, ["Restart", "Restart the service", "The restart has begun"])
};
pub(super) const ROLL_BACK: Action = Action {
    fixable: &["targetVersion"],
    reversal: Reversal::Final("The earlier version replaces all replicas at once, without a canary."),
    ..Action::new(
        "service_rollback",
        &services::ROLLBACK,
        ["Roll back", "Roll the service back", "The rollback has begun"],
    )
};
pub(super) const PROMOTE: Action = Action {
    reversal: Reversal::Final("The version of the canary replaces all other replicas."),
    ..Action::new("service_promote", &services::PROMOTE, ["Promote", "Promote the canary", "The rollout continues"])
};
pub(super) const REMOVE: Action = Action {
    reversal: Reversal::Final("All replicas stop, and the history and the output are deleted. Volumes stay."),
    ..Action::new(
        "service_remove",
        &Open(services::REMOVE, removed),
        ["Remove", "Remove the service", "The service is being removed"],
    )
};
pub(super) const OPEN_BREAKER: Action = Action {
    fixable: &["service", "host"],
    reversal: Reversal::Final("All requests are refused until somebody closes the breaker."),
    ..Action::new("breaker_open", &breakers::OPEN, ["Open the breaker", "Open the breaker", "The breaker is open"])
};
pub(super) const CLOSE_BREAKER: Action = Action {
    fixable: &["service", "host"],
    ..Action::new(
        "breaker_close",
        &breakers::CLOSE,
        ["Close the breaker", "Close the breaker", "The breaker is closed"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] =
    &[DEPLOY, UPDATE, SCALE, RESTART, ROLL_BACK, PROMOTE, REMOVE, OPEN_BREAKER, CLOSE_BREAKER];

fn keywords() -> Value {
    let description = "Update the preview and read the plan before you deploy.";
    json!({ "file": { "format": "textarea", "title": "Compose file", "description": description }, "required": ["file"] })
}

fn update_keywords() -> Value {
    let mut keywords = keywords();
    keywords["file"]["description"] =
        "Only this service is deployed. If the field is empty, its version needed more than one file; paste the whole file."
            .into();
    keywords
}

/// What a deployment with `input` would change.
async fn plan(visit: &Visit, input: Result<Map<String, Value>, Error>) -> Html {
    // The form itself says what is wrong with its fields.
    let Some(mut input) = input.ok().filter(|input| input.contains_key("file")) else { return html! {} };
    input.insert("dryRun".to_owned(), true.into());
    let plans = match visit.submit(services::DEPLOY, input).await {
        Ok(plans) => plans,
        Err(error) => return notice::error(&error, html! {}),
    };

    html! {
        h2 { "Plan" }
        @for plan in &plans.services {
            p { (text::name(&plan.service)) ": " strong { (plan.change) } }
            @if !plan.details.is_empty() { ul { @for detail in &plan.details { li { (text::message(detail)) } } } }
        }
        @for notice in &plans.notices { p.hint { (text::message(notice)) } }
    }
}

fn deployed(visit: &Visit, plans: &ServicePlans) -> Address {
    match plans.services.as_slice() {
        [only] => super::address(visit, &only.service),
        _ => visit.to("/services"),
    }
}

fn removed(visit: &Visit, _: &ServicePlan) -> Address {
    visit.to("/services")
}
