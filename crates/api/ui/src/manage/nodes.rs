//! The list of nodes, and the page of one.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::maintenance::{ISOLATE, RESTART, VERIFY, node_buttons};
use super::{answer, count_in, extended};
use crate::action::{self, Action, Look, Reversal, Then};
use crate::address::Address;
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::pages::jobs;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// The latest running jobs of the site, among which those of a node are searched.
const RUNNING_READ: usize = 1_000;

const DRAIN: Action = Action {
    reversal: Reversal::Undo("node_resume"),
    ..Action::new(
        "node_drain",
        &fleet_operations::nodes::DRAIN,
        ["Drain", "Drain the node", "The node gets no new jobs"],
    )
};
const MOVE_JOBS: Action = Action {
    fields: &["deadlineMs"],
    keywords: || {
        let description = "Jobs that still run then continue on other nodes.";
        json!({ "required": ["deadlineMs"], "deadlineMs": { "title": "After this time", "description": description } })
    },
    ..Action::new(
        "node_move_jobs",
        &fleet_operations::nodes::DRAIN,
        ["Move its jobs", "Move the node's jobs", "The jobs move after that time"],
    )
};
const RESUME: Action = Action {
    reversal: Reversal::Undo("node_drain"),
    ..Action::new(
        "node_resume",
        &fleet_operations::nodes::RESUME,
        ["Resume", "Resume the node", "The node gets jobs again"],
    )
};
const REMOVE: Action = Action {
    reversal: Reversal::Final("The node's certificate is revoked. The machine can only join again as a new node."),
    then: Then::Open(|visit, _| visit.to("/nodes")),
    ..Action::new("node_remove", &fleet_operations::nodes::REMOVE, ["Remove", "Remove the node", "The node is removed"])
};
pub(super) const ACTIONS: &[Action] = &[DRAIN, MOVE_JOBS, RESUME, REMOVE];

fn role(node: &Value) -> &'static str {
    match (node.flag("leader"), node.flag("voter")) {
        (true, _) => "leader",
        (false, true) => "voter",
        (false, false) => "member",
    }
}

/// What the node works on; for a draining one, how far it is.
fn load(node: &Value) -> String {
    match (node.text("state"), node.number("slotsBusy")) {
        ("draining", 0) => "drained".to_owned(),
        ("draining", busy) => format!("{} left", text::count(busy, "job")),
        ("down" | "left", _) => "–".to_owned(),
        (_, busy) => format!("{busy} of {}", node.number("slots")),
    }
}

fn switch(visit: &Visit, node: &Value, look: Look) -> Markup {
    let fixed = [("node", node.text("name"))];
    match node.text("state") {
        "draining" | "isolated" => RESUME.button(visit, &fixed, look),
        "alive" | "suspect" => DRAIN.button(visit, &fixed, look),
        _ => html! {},
    }
}

/// A site creates its own join tokens.
fn add_machine(visit: &Visit) -> Markup {
    action::button_of("add_machine", visit, &[], Look::Main)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("node list", json!({})).await?;
    let mut rows = extended(found.items("nodes"), |node| json!({ "role": role(node) }));
    rows.sort_by_cached_key(|node| (node["state"] == "left", node.text("name").to_owned()));
    let columns = vec![
        Column::new("Node", "name"),
        Column::state("State", "state"),
        Column::new("Role", "role").narrow().wide(),
        Column::new("Tags", "tags").wide(),
        Column::new("Address", "address").wide(),
        Column::new("Version", "version").narrow().wide(),
        Column::number("Busy", "slotsBusy").cell(|node| html! { (load(node)) }),
        Column::new("Slots", "slots").hidden(),
        Column::buttons(|node| switch(&visit, node, Look::Small)),
    ];
    let table = Table::new(&visit, "nodes", columns)
        .link(|node| visit.to("/nodes").below(node.text("name")))
        .empty(notice::empty("No node is known", "Check the site with `fleetctl doctor`.", html! {}));
    let notable = [("down", "down"), ("suspect", "not responding"), ("draining", "draining"), ("isolated", "isolated")];
    let notable = notable.map(|(state, words)| (count_in(&rows, &[state]), words));
    let title = answer(rows.len() - count_in(&rows, &["left"]), "node", &notable);
    let site = html! { @if visit.site_json().is_object() { span.quiet { "at site " (text::name(visit.site_json().text("name"))) } } };
    let content = html! {
        (parts::heading(&title, site, add_machine(&visit)))
        @if let Some(trouble) = visit.trouble() { (notice::error(&trouble, html! {})) }
        section.sheet { (table.render(&rows)) }
    };
    Ok(Page::new("Nodes", content).live(&["node", "job"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let node = visit.read_json("node get", json!({ "node": visit.segment("name") })).await?;
    let (name, site) = (node.text("name"), node.text("site"));
    let input = json!({ "state": ["assigned", "running"], "limit": RUNNING_READ, "partial": true });
    let running = visit.glance_json("job list", input).await;
    let own: Vec<Value> = running.items("jobs").iter().filter(|job| job["node"] == name).cloned().collect();
    let table = jobs::table(&visit).empty(html! { p.quiet { "No job runs on this node." } });
    let buttons = html! {
        (switch(&visit, &node, Look::Main))
        @if !matches!(node.text("state"), "down" | "left") {
            (node_buttons(&visit, name, &[VERIFY, RESTART], Look::Plain))
        }
        @if node["state"] != "isolated" { (ISOLATE.asking_button(&visit, &[("node", name)], Look::Plain)) }
        // The operation has no site, and would remove a node of that name here.
        @if node["state"] != "left" { (REMOVE.button(&visit, &[("node", name)], Look::Plain)) }
    };
    let member = |key: &str| text::name(&plain(&node[key]));
    let facts = parts::facts([
        ("Site", html! { a href=(Address::new("/sites").below(site)) { (text::name(site)) } }),
        ("Role", html! { (role(&node)) }),
        ("Busy slots", html! { (node.number("slotsBusy")) " of " (node.number("slots")) }),
        ("Tags", member("tags")),
        ("Version", member("version")),
        ("Address", member("address")),
        ("HTTP address", member("httpAddress")),
        ("Id", member("nodeId")),
    ]);
    let content = html! {
        (parts::heading(&format!("Node {name}"), state::badge(node.text("state")), buttons))
        (situation(&visit, &node))
        div.columns {
            @if running.is_object() {
                section.sheet {
                    h2 { "Running jobs" }
                    (table.render(&jobs::rows(&visit, &own)))
                    @if running["next"].is_string() { p.hint { "Only the site's latest running jobs were searched." } }
                }
            }
            (parts::sheet("Details", facts))
        }
    };
    Ok(Page::new(format!("Node {name}"), content).live(&["node", "job"]))
}

/// The progress of draining, or what to do about a node that does not respond.
fn situation(visit: &Visit, node: &Value) -> Markup {
    let (busy, slots) = (node.number("slotsBusy"), node.number("slots"));
    match node.text("state") {
        "draining" if busy == 0 => notice::warning(
            html! { "The node is drained" },
            html! { "No job runs on it, so you can stop it. It gets no jobs until it is resumed." },
            html! {},
        ),
        "draining" => notice::warning(
            html! { "Draining: " (load(node)) },
            html! {
                p { "The node gets no new jobs. Running ones finish here, unless you move them." }
                progress value=(slots.saturating_sub(busy)) max=(slots.max(1)) aria-label="Free slots" {}
            },
            MOVE_JOBS.button(visit, &[("node", node.text("name"))], Look::Plain),
        ),
        "isolated" => notice::warning(
            html! { "The node is isolated" },
            html! { "It gets no jobs until it is resumed. It leads and votes only if the site cannot spare it." },
            html! {},
        ),
        "suspect" => notice::warning(html! { "The node does not respond" }, html! { "Check its network." }, html! {}),
        "down" => notice::fault(
            html! { "The node is down" },
            text::message(
                "Start `fleetd` on its machine. If the machine is lost, remove the node and add another one.",
            ),
            html! {},
        ),
        _ => html! {},
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_shows_the_progress_of_draining() {
        let of = |state: &str, busy: u32| load(&json!({ "state": state, "slotsBusy": busy, "slots": 4 }));
        assert_eq!([of("alive", 1), of("draining", 2), of("draining", 0)], ["1 of 4", "2 jobs left", "drained"]);
    }
}
