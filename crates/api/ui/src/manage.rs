//! The pages for queues, schedules, triggers, services, nodes, sites and access.

pub(crate) mod alerts;
mod audit;
mod backups;
mod configuration;
mod connections;
mod contracts;
mod dead_letters;
mod diagnostics;
mod folder;
mod graphs;
mod incidents;
mod keys;
mod logs;
pub(crate) mod maintenance;
mod monitoring;
pub(crate) mod new_connection;
mod node_logs;
mod nodes;
pub(crate) mod notifications;
pub(crate) mod queues;
mod receivers;
pub(crate) mod schedules;
pub(crate) mod secrets;
pub(crate) mod services;
mod settings;
mod sites;
mod state;
mod triggers;
mod users;
mod variables;

use fleet_operations::workflow_names::without_version;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use crate::action::Action;
use crate::address::Address;
use crate::page::{Page, Routes, show};
use crate::pages::{jobs, workflow};
use crate::parts::{self, notice, text, time};
use crate::visit::{SITE, Visit};

/// Jobs on the page of a queue or schedule.
const LATEST_JOBS: usize = 10;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/queues", show(queues::list))
        .route("/queues/{name}", show(queues::one))
        .route("/queues/{name}/add", show(queues::adding::ask).post(queues::adding::run))
        .route("/queues/{name}/batches", show(queues::batches::list))
        .route("/queues/{name}/batches/{batch}", show(queues::batches::one))
        .route("/queues/{name}/batches/{batch}/file", show(queues::batches::download))
        .route("/dead-letters", show(dead_letters::page))
        .route("/schedules", show(schedules::list))
        .route("/schedules/{name}", show(schedules::one))
        .route("/triggers", show(triggers::list))
        .route("/triggers/{name}", show(triggers::one))
        .route("/services", show(services::list))
        .route("/services/{namespace}/{name}", show(services::one::page))
        .route("/graph", show(graphs::page))
        .route("/state", show(state::page))
        .route("/variables", show(variables::page))
        .route("/folder", show(folder::page))
        .route("/contracts", show(contracts::page))
        .route("/alerts", show(alerts::page))
        .route("/incidents", show(incidents::list))
        .route("/incidents/{incident}", show(incidents::one))
        .route("/maintenance", show(maintenance::page))
        .route("/nodes", show(nodes::list))
        .route("/nodes/{name}", show(nodes::one))
        .route("/monitoring", show(monitoring::page))
        .route("/sites", show(sites::list))
        .route("/sites/{name}", show(sites::one))
        .route("/logs", show(node_logs::page))
        .route("/backups", show(backups::page))
        .route("/configuration", show(configuration::page))
        .route("/diagnostics", show(diagnostics::page))
        .route("/audit", show(audit::page))
        .route("/settings", show(settings::page))
        .route("/connections", show(connections::page))
        .route(connections::RETURN, show(connections::returned))
        .route("/secrets", show(secrets::page))
        .route("/keys", show(keys::page))
        .route("/users", show(users::page))
}

pub(crate) fn actions() -> Vec<Action> {
    let work =
        [queues::ACTIONS, schedules::ACTIONS, triggers::ACTIONS, services::ACTIONS, nodes::ACTIONS, sites::ACTIONS];
    let access =
        [audit::ACTIONS, node_logs::ACTIONS, settings::ACTIONS, keys::ACTIONS, secrets::ACTIONS, users::ACTIONS];
    let operations =
        [alerts::ACTIONS, backups::ACTIONS, configuration::ACTIONS, incidents::ACTIONS, maintenance::ACTIONS];
    [
        work.concat(),
        access.concat(),
        operations.concat(),
        [folder::ACTIONS, variables::ACTIONS].concat(),
        [connections::ACTIONS, new_connection::ACTIONS, notifications::ACTIONS, receivers::ACTIONS, state::ACTIONS]
            .concat(),
    ]
    .concat()
}

/// A heading such as `2 queues, 1 paused`. `notable` has the numbers that are mentioned unless they are 0.
fn answer(count: usize, noun: &str, notable: &[(usize, &str)]) -> String {
    let all = if count == 0 { format!("No {noun}s") } else { text::count(count, noun) };
    notable.iter().filter(|(count, _)| *count > 0).fold(all, |all, (count, words)| format!("{all}, {count} {words}"))
}

/// Gives the members of `input` whose fields were emptied their values in `defaults`.
fn restore_defaults(input: &mut Map<String, Value>, defaults: &Value) {
    for (name, value) in input.iter_mut().filter(|(_, value)| value.is_null()) {
        *value = defaults[name].clone();
    }
}

/// The schema of a field for the name of a workflow.
fn workflow_field(purpose: &str) -> Value {
    json!({ "type": "string", "x-choices": "workflows", "description": format!("{purpose}.") })
}

/// A link to the page of `workflow`, which may have a version; nothing if it is empty.
fn workflow_link(visit: &Visit, workflow: &str) -> Html {
    let address = workflow::address(visit, without_version(workflow));
    html! { @if !workflow.is_empty() { a href=(address) { (text::name(workflow)) } } }
}

/// A duration; nothing if it is missing or 0.
fn milliseconds_or_nothing(ms: impl Into<Option<u64>>) -> Html {
    html! { @if let Some(ms) = ms.into().filter(|ms| *ms > 0) { (time::took(ms)) } }
}

/// A card with the latest jobs whose `condition` has `value`; nothing if the visitor may not read them.
async fn latest_jobs(visit: &Visit, condition: &str, value: &str) -> Html {
    let Ok(conditions) = fleet_operations::parse(json!({ condition: value })) else { return html! {} };
    let Some(found) = jobs::latest(visit, conditions, LATEST_JOBS as u32).await else { return html! {} };
    let table = jobs::table(visit).brief().empty(html! { p.quiet { "It has no recent jobs." } });
    let all = html! { div.foot { a href=(visit.to("/jobs").with(condition, value)) { "All its jobs" } } };
    parts::sheet("Latest jobs", html! { (table.render(&found.jobs)) (all) })
}

/// If another site is selected: the page in place of one whose operations work only at the site of this node.
fn only_here(visit: &Visit, title: &str) -> Option<Page> {
    let here =
        html! { a.button.main href=(Address::new(visit.here().path())) { "Show this page for the site of this node" } };
    let reason = format!("Site {} shows this only on its own nodes", text::short(visit.query(SITE), 63));
    let content = html! {
        (parts::heading(title, html! {}, html! {}))
        section.sheet { (notice::empty(&reason, "Run `fleetctl --endpoint HOST:7000 open` with one of them.", here)) }
    };
    visit.is_elsewhere().then(|| Page::new(title, content))
}

/// A secret that no page shows again.
fn shown_once(secret: &str) -> Html {
    html! { (parts::copyable(secret)) p { strong { "Copy it now." } " It is not shown again." } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heading_mentions_only_what_is_notable() {
        assert_eq!(answer(2, "queue", &[(1, "paused"), (0, "late")]), "2 queues, 1 paused");
        assert_eq!(answer(0, "trigger", &[]), "No triggers");
    }

    #[test]
    fn only_emptied_fields_get_their_defaults() {
        let Value::Object(mut input) = json!({ "a": null, "b": 1, "c": null }) else { unreachable!() };
        restore_defaults(&mut input, &json!({ "a": 0, "b": 0, "d": 0 }));
        assert_eq!(Value::Object(input), json!({ "a": 0, "b": 1, "c": null }));
    }
}
