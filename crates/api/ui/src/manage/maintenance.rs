//! The page for maintenance: the pauses of all sites, the nodes of one with their stores, and the banner of a pause.

use fleet_core::Error;
use fleet_operations::views::size;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{count_in, extended};
use crate::action::{Action, Look, Reversal, Then};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::{SITE, Visit};

const PATH: &str = "/maintenance";

const ENABLE: Action = Action {
    fields: &["durationMs", "reason"],
    keywords: || json!({ "required": ["durationMs"] }),
    then: Then::Open(|visit, _| visit.to(PATH)),
    ..Action::new(
        "maintenance_enable",
        &fleet_operations::maintenance::MAINTENANCE_ENABLE,
        ["Pause", "Start no jobs for a time", "The pause is set"],
    )
};
const DISABLE: Action = Action {
    then: Then::Open(|visit, _| visit.to(PATH)),
    ..Action::new(
        "maintenance_disable",
        &fleet_operations::maintenance::MAINTENANCE_DISABLE,
        ["End the pause", "End the pause", "The pause has ended"],
    )
};
pub(super) const RESTART: Action = Action {
    fields: &["force"],
    ..Action::new(
        "node_restart",
        &fleet_operations::maintenance::RESTART,
        ["Restart", "Restart the node", "The node is restarting"],
    )
};
pub(super) const ISOLATE: Action = Action {
    reversal: Reversal::Undo("node_resume"),
    ..Action::new(
        "node_isolate",
        &fleet_operations::maintenance::ISOLATE,
        ["Isolate", "Isolate the node", "The node is isolated"],
    )
};
pub(super) const VERIFY: Action = Action::new(
    "node_verify",
    &fleet_operations::maintenance::VERIFY,
    ["Verify", "Verify the node", "The node has passed all checks"],
);
const COMPACT: Action = Action {
    fields: &["force"],
    ..Action::new(
        "store_compact",
        &fleet_operations::maintenance::STORE_COMPACT,
        ["Compact", "Restart the node and compact its store", "The node is restarting"],
    )
};
pub(super) const ACTIONS: &[Action] = &[ENABLE, DISABLE, RESTART, ISOLATE, VERIFY, COMPACT];

/// The buttons of `actions` for `node`. Visitors who may not restart it see none, although they may verify it.
pub(super) fn node_buttons(visit: &Visit, node: &str, actions: &[Action], look: Look) -> Markup {
    html! {
        @if visit.may_json(RESTART.operation().name) { @for action in actions { (action.button(visit, &[("node", node)], look)) } }
    }
}

/// The notice above other pages while the site of this node is paused.
pub(crate) fn banner(visit: &Visit) -> Markup {
    let check = visit.status_json().items("checks").iter().find(|check| check["name"] == "maintenance");
    let Some(check) = check.filter(|_| !visit.is_elsewhere() && visit.here().path() != PATH) else { return html! {} };
    notice::warning(
        html! { "The site is paused for maintenance" },
        html! { (text::capital(check.text("detail"))) },
        html! { @if visit.may_json("maintenance status") { a.button href=(visit.to(PATH)) { "Open maintenance" } } },
    )
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (pauses, versions, stores) = tokio::join!(
        visit.read_json("maintenance status", json!({})),
        visit.glance_json("version", json!({})),
        visit.glance_json("store status", json!({})),
    );
    let pauses = pauses?;
    let sites = pauses.items("sites");
    let paused = count_in(sites, &["paused"]);
    let title =
        if paused == 0 { "No site is paused".to_owned() } else { format!("{} paused", text::count(paused, "site")) };
    let scope = if visit.query(SITE).is_empty() { "The buttons apply to all sites" } else { "Only the selected site" };
    let buttons = html! {
        (ENABLE.labelled(&visit, if paused == 0 { "Pause" } else { "Change the pause" }, &[], Look::Plain))
        @if paused > 0 { (DISABLE.button(&visit, &[], Look::Main)) }
    };
    let content = html! {
        (parts::heading(&title, html! { span.quiet { (scope) } }, buttons))
        @for site in sites.iter().filter(|site| site["error"].is_string()) {
            (notice::warning(
                html! { "Site " (text::name(site.text("site"))) " did not report, and may have missed a change" },
                text::message(site.text("error")),
                html! {},
            ))
        }
        @if versions.flag("mixed") {
            (notice::warning(
                html! { "The nodes run different versions" },
                html! { "A site offers new functions when all its nodes are upgraded." },
                html! {},
            ))
        }
        (parts::sheet("Pauses", pause_table(&visit, sites)))
        @if stores.is_object() { (parts::sheet("Nodes of this site", node_table(&visit, stores.items("nodes")))) }
        @if versions.is_object() { (parts::sheet("Versions", version_table(&visit, versions.items("nodes")))) }
    };
    Ok(Page::new("Maintenance", content).live(&[]))
}

fn pause_table(visit: &Visit, sites: &[Value]) -> Markup {
    let columns = vec![
        Column::new("Site", "site"),
        Column::state("State", "state"),
        Column::time("Began", "since", visit).wide(),
        Column::time("Ends", "until", visit),
        Column::new("Reason", "reason"),
    ];
    Table::new(visit, "pauses", columns).without_search().render(sites)
}

fn node_table(visit: &Visit, stores: &[Value]) -> Markup {
    let rows = extended(stores, |store| json!({ "state": if store["error"].is_null() { "alive" } else { "down" } }));
    let bytes = |label, key| {
        Column::number(label, key)
            .cell(move |store| html! { @if let Some(bytes) = store[key].as_u64() { (size(bytes)) } })
    };
    let buttons = |store: &Value| node_buttons(visit, store.text("node"), &[VERIFY, RESTART, COMPACT], Look::Small);
    let columns = vec![
        Column::new("Node", "node"),
        Column::state("Process", "state").wide(),
        Column::time("Started", "started", visit).wide(),
        bytes("Store", "storeBytes"),
        bytes("Disk free", "freeBytes").wide(),
        Column::buttons(buttons),
    ];
    Table::new(visit, "stores", columns)
        .link(|store| visit.to("/nodes").below(store.text("node")))
        .without_search()
        .render(&rows)
}

fn version_table(visit: &Visit, nodes: &[Value]) -> Markup {
    let columns = vec![
        Column::new("Node", "node"),
        Column::new("Site", "site"),
        Column::new("Version", "version"),
        Column::number("Knows commands", "commandVersion").wide(),
        Column::number("Site uses commands", "gate").wide(),
    ];
    Table::new(visit, "versions", columns).without_search().render(nodes)
}
