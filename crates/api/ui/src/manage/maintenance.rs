//! The page for maintenance: the pauses of all sites, the nodes of one with their stores, and the banner of a pause.

use fleet_core::Error;
use fleet_operations::maintenance::views::{NodeVersion, Pause, PauseState, Store};
use fleet_operations::{Nothing, maintenance};
use fleet_protocol::text::size;
use maud::{Html, html};
use serde_json::json;

use crate::action::{Action, Look, Open, Reversal};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::{SITE, Visit};

const PATH: &str = "/maintenance";

const ENABLE: Action = Action {
    fields: &["durationMs", "reason"],
    keywords: || json!({ "required": ["durationMs"] }),
    ..Action::new(
        "maintenance_enable",
        &Open(maintenance::ENABLE, |visit, _| visit.to(PATH)),
        ["Pause", "Start no jobs for a time", "The pause is set"],
    )
};
const DISABLE: Action = Action::new(
    "maintenance_disable",
    &Open(maintenance::DISABLE, |visit, _| visit.to(PATH)),
    ["End the pause", "End the pause", "The pause has ended"],
);
pub(super) const RESTART: Action = Action {
    fields: &["force"],
    ..Action::new("node_restart", &maintenance::RESTART, ["Restart", "Restart the node", "The node is restarting"])
};
pub(super) const ISOLATE: Action = Action {
    reversal: Reversal::Undo("node_resume"),
    ..Action::new("node_isolate", &maintenance::ISOLATE, ["Isolate", "Isolate the node", "The node is isolated"])
};
pub(super) const VERIFY: Action =
    Action::new("node_verify", &maintenance::VERIFY, ["Verify", "Verify the node", "The node has passed all checks"]);
const COMPACT: Action = Action {
    fields: &["force"],
    ..Action::new(
        "store_compact",
        &maintenance::STORE_COMPACT,
        ["Compact", "Restart the node and compact its store", "The node is restarting"],
    )
};
pub(super) const ACTIONS: &[Action] = &[ENABLE, DISABLE, RESTART, ISOLATE, VERIFY, COMPACT];

/// The buttons of `actions` for `node`. Visitors who may not restart it see none, although they may verify it.
pub(super) fn node_buttons(visit: &Visit, node: &str, actions: &[Action], look: Look) -> Html {
    html! {
        @if visit.may(&maintenance::RESTART) { @for action in actions { (action.button(visit, &[("node", node)], look)) } }
    }
}

/// The notice above other pages while the site of this node is paused.
pub(crate) fn banner(visit: &Visit) -> Html {
    let check = visit.status().and_then(|status| status.checks.iter().find(|check| check.name == "maintenance"));
    let Some(check) = check.filter(|_| !visit.is_elsewhere() && visit.here().path() != PATH) else { return html! {} };
    notice::warning(
        html! { "The site is paused for maintenance" },
        html! { (text::capital(&check.detail)) },
        html! { @if visit.may(&maintenance::STATUS) { a.button href=(visit.to(PATH)) { "Open maintenance" } } },
    )
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (pauses, versions, stores) = tokio::join!(
        visit.read(maintenance::STATUS, Nothing {}),
        visit.glance(maintenance::VERSION, Nothing {}),
        visit.glance(maintenance::STORE_STATUS, Nothing {}),
    );
    let sites = pauses?.sites;
    let paused = sites.iter().filter(|site| site.state == PauseState::Paused).count();
    let title =
        if paused == 0 { "No site is paused".to_owned() } else { format!("{} paused", text::count(paused, "site")) };
    let scope = if visit.query(SITE).is_empty() { "The buttons apply to all sites" } else { "Only the selected site" };
    let buttons = html! {
        (ENABLE.labelled(&visit, if paused == 0 { "Pause" } else { "Change the pause" }, &[], Look::Plain))
        @if paused > 0 { (DISABLE.button(&visit, &[], Look::Main)) }
    };
    let content = html! {
        (parts::heading(&title, html! { span.quiet { (scope) } }, buttons))
        @for (site, error) in sites.iter().filter_map(|pause| Some((&pause.site, pause.error.as_ref()?))) {
            (notice::warning(
                html! { "Site " (text::name(site)) " did not report, and may have missed a change" },
                text::message(error),
                html! {},
            ))
        }
        @if versions.as_ref().is_some_and(|versions| versions.mixed) {
            (notice::warning(
                html! { "The nodes run different versions" },
                html! { "A site offers new functions when all its nodes are upgraded." },
                html! {},
            ))
        }
        (parts::sheet("Pauses", pause_table(&visit, &sites)))
        @if let Some(stores) = &stores { (parts::sheet("Nodes of this site", node_table(&visit, &stores.nodes))) }
        @if let Some(versions) = &versions { (parts::sheet("Versions", version_table(&visit, &versions.nodes))) }
    };
    Ok(Page::new("Maintenance", content).live(&[]))
}

fn pause_table(visit: &Visit, sites: &[Pause]) -> Html {
    let columns = vec![
        Column::new("Site", "site", |pause: &Pause| json!(pause.site)),
        Column::state("State", "state", |pause: &Pause| json!(pause.state)),
        Column::time("Began", "since", visit, |pause: &Pause| json!(pause.since)).wide(),
        Column::time("Ends", "until", visit, |pause: &Pause| json!(pause.until)),
        Column::new("Reason", "reason", |pause: &Pause| json!(pause.reason)),
    ];
    Table::new(visit, "pauses", columns).without_search().render(sites)
}

fn node_table(visit: &Visit, stores: &[Store]) -> Html {
    let state = |store: &Store| if store.error.is_none() { "alive" } else { "down" };
    let bytes = |label, key, of: fn(&Store) -> Option<u64>| {
        Column::number(label, key, move |store: &Store| json!(of(store)))
            .cell(move |store| html! { @if let Some(bytes) = of(store) { (size(bytes)) } })
    };
    let buttons = |store: &Store| node_buttons(visit, &store.node, &[VERIFY, RESTART, COMPACT], Look::Small);
    let columns = vec![
        Column::new("Node", "node", |store: &Store| json!(store.node)),
        Column::state("Process", "state", |store: &Store| json!(state(store))).wide(),
        Column::time("Started", "started", visit, |store: &Store| json!(store.started)).wide(),
        bytes("Store", "storeBytes", |store| store.store_bytes),
        bytes("Disk free", "freeBytes", |store| store.free_bytes).wide(),
        Column::buttons(buttons),
    ];
    Table::new(visit, "stores", columns)
        .link(|store| visit.to("/nodes").below(&store.node))
        .without_search()
        .render(stores)
}

fn version_table(visit: &Visit, nodes: &[NodeVersion]) -> Html {
    let columns = vec![
        Column::new("Node", "node", |node: &NodeVersion| json!(node.node)),
        Column::new("Site", "site", |node: &NodeVersion| json!(node.site)),
        Column::new("Version", "version", |node: &NodeVersion| json!(node.version)),
        Column::number("Newest data format", "commandVersion", |node: &NodeVersion| json!(node.command_version)).wide(),
        Column::number("Format in use", "gate", |node: &NodeVersion| json!(node.gate)).wide(),
    ];
    Table::new(visit, "versions", columns).without_search().render(nodes)
}
