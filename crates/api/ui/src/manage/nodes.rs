//! The list of nodes, and the page of one.

use fleet_core::Error;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::members::nodes;
use fleet_operations::members::nodes::views::{Node, NodeState};
use fleet_operations::shortlist::{Shortlist, problems_first};
use fleet_operations::{jobs, monitor};
use maud::{Html, html};
use serde_json::json;

use super::answer;
use super::maintenance::{ISOLATE, RESTART, VERIFY, node_buttons};
use crate::action::{self, Action, Look, Open, Reversal};
use crate::address::Address;
use crate::page::Page;
use crate::pages;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// The latest running jobs of the site, among which those of a node are searched.
const RUNNING_READ: u32 = 1_000;

const DRAIN: Action = Action {
    reversal: Reversal::Undo("node_resume"),
    ..Action::new("node_drain", &nodes::DRAIN, ["Drain", "Drain the node", "The node gets no new jobs"])
};
const MOVE_JOBS: Action = Action {
    fields: &["deadlineMs"],
    keywords: || {
        let description = "Steps that still run then are interrupted, and their jobs move to other nodes.";
        json!({ "required": ["deadlineMs"], "deadlineMs": { "title": "After this time", "description": description } })
    },
    ..Action::new(
        "node_move_jobs",
        &nodes::DRAIN,
        ["Move its jobs", "Move the node's jobs", "The jobs move after that time"],
    )
};
const RESUME: Action = Action {
    reversal: Reversal::Undo("node_drain"),
    ..Action::new("node_resume", &nodes::RESUME, ["Resume", "Resume the node", "The node gets jobs again"])
};
const REMOVE: Action = Action {
    reversal: Reversal::Final("The node's certificate is revoked. The machine can only join again as a new node."),
    ..Action::new(
        "node_remove",
        &Open(nodes::REMOVE, |visit, _| visit.to("/nodes")),
        ["Remove", "Remove the node", "The node is removed"],
    )
};
pub(super) const ACTIONS: &[Action] = &[DRAIN, MOVE_JOBS, RESUME, REMOVE];

fn role(node: &Node) -> &'static str {
    match node.role() {
        "" => "member",
        role => role,
    }
}

/// What the node works on; for a draining one, how far it is.
fn load(node: &Node) -> String {
    match (&node.state, node.slots_busy) {
        (NodeState::Down | NodeState::Left, _) => "–".to_owned(),
        _ if node.load_is_old => "load unknown".to_owned(),
        (NodeState::Draining, 0) => "drained".to_owned(),
        (NodeState::Draining, busy) => format!("{} left", text::count(busy, "job")),
        (_, busy) => format!("{busy} of {}", node.slots),
    }
}

fn switch(visit: &Visit, node: &Node, look: Look) -> Html {
    let fixed = [("node", node.name.as_str())];
    match node.state {
        NodeState::Draining | NodeState::Isolated => RESUME.button(visit, &fixed, look),
        NodeState::Alive | NodeState::Suspect => DRAIN.button(visit, &fixed, look),
        _ => html! {},
    }
}

/// A site creates its own join tokens.
fn add_machine(visit: &Visit) -> Html {
    action::button_of("add_machine", visit, &[], Look::Main)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let mut rows = visit.read(nodes::LIST, Shortlist::default()).await?.nodes;
    rows.sort_by_cached_key(|node| (node.state == NodeState::Left, node.name.clone()));
    let rows: Vec<Node> = problems_first(&rows).into_iter().cloned().collect();

    let columns = vec![
        Column::new("Node", "name", |node: &Node| json!(node.name)),
        Column::state("State", "state", |node: &Node| json!(node.state)),
        Column::new("Role", "role", |node: &Node| json!(role(node))).narrow().wide(),
        Column::new("Tags", "tags", |node: &Node| json!(node.tags)).wide(),
        Column::new("Address", "address", |node: &Node| json!(node.address)).wide(),
        Column::new("Version", "version", |node: &Node| json!(node.version)).narrow().wide(),
        Column::number("Busy", "slotsBusy", |node: &Node| json!(node.slots_busy)).cell(|node| html! { (load(node)) }),
        Column::new("Slots", "slots", |node: &Node| json!(node.slots)).hidden(),
        Column::buttons(|node: &Node| switch(&visit, node, Look::Small)),
    ];
    let table = Table::new(&visit, "nodes", columns)
        .link(|node| visit.to("/nodes").below(&node.name))
        .empty(notice::empty("No node is known", "Check the site with `fleetctl doctor`.", html! {}));
    let notable = [
        (NodeState::Down, "down"),
        (NodeState::Suspect, "not responding"),
        (NodeState::Draining, "draining"),
        (NodeState::Isolated, "isolated"),
    ];
    let count = |state: NodeState| rows.iter().filter(|node| node.state == state).count();
    let title =
        answer(rows.len() - count(NodeState::Left), "node", &notable.map(|(state, words)| (count(state), words)));
    let site = html! { @if let Some(site) = visit.site() { span.quiet { "at site " (text::name(&site.name)) } } };
    let content = html! {
        (parts::heading(&title, site, add_machine(&visit)))
        @if let Some(trouble) = visit.trouble() { (notice::error(&trouble, html! {})) }
        section.sheet { (table.render(&rows)) }
    };
    Ok(Page::new("Nodes", content).live(&["node", "job"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let node = visit.read(nodes::GET, nodes::Which { node: visit.segment("name").to_owned() }).await?;
    let (name, site) = (node.name.as_str(), node.site.as_str());
    let (running, health) = tokio::join!(
        Box::pin(running_jobs(&visit, name)),
        Box::pin(visit.glance(monitor::HEALTH, monitor::Nodes { all: true })),
    );
    let health = health.as_ref().and_then(|health| health.nodes.iter().find(|one| one.node == name));
    let used = |percent: Option<f64>| html! { @if let Some(percent) = percent { (format!("{percent:.0} % used")) } };
    let buttons = html! {
        (switch(&visit, &node, Look::Main))
        @if !matches!(node.state, NodeState::Down | NodeState::Left) {
            (node_buttons(&visit, name, &[VERIFY, RESTART], Look::Plain))
        }
        @if node.state != NodeState::Isolated { (ISOLATE.asking_button(&visit, &[("node", name)], Look::Plain)) }
        // The operation has no site, and would remove a node of that name here.
        @if node.state != NodeState::Left { (REMOVE.button(&visit, &[("node", name)], Look::Plain)) }
    };
    let optional = |member: &Option<String>| text::name(member.as_deref().unwrap_or_default());
    let facts = parts::facts([
        ("Site", html! { a href=(Address::new("/sites").below(site)) { (text::name(site)) } }),
        ("Role", html! { (role(&node)) }),
        ("Health", health.map(|health| state::badge(&health.status)).unwrap_or_default()),
        ("Processor", used(health.and_then(|health| health.cpu_percent))),
        ("Memory", used(health.and_then(|health| health.memory_percent))),
        ("Disk", used(health.and_then(|health| health.disk_percent))),
        ("Busy slots", html! { (node.busy_text()) " of " (node.slots) }),
        ("Tags", text::name(&node.tags.join(", "))),
        ("Platform", text::name(&node.platform)),
        ("Version", text::name(&node.version)),
        ("Address", optional(&node.address)),
        ("HTTP address", optional(&node.http_address)),
        ("Id", optional(&node.node_id)),
    ]);
    let content = html! {
        (parts::heading(&format!("Node {name}"), state::badge(&node.state), buttons))
        (situation(&visit, &node))
        div.columns { (running) (parts::sheet("Details", facts)) }
    };
    Ok(Page::new(format!("Node {name}"), content).live(&["node", "job"]))
}

/// A card with the jobs that run on `node`; nothing if the visitor may not read them.
async fn running_jobs(visit: &Visit, node: &str) -> Html {
    let conditions = Conditions { state: vec!["assigned".to_owned(), "running".to_owned()], ..Conditions::default() };
    let page = jobs::Page::latest(conditions, RUNNING_READ);
    let Some(mut running) = visit.glance(jobs::LIST, page).await else { return html! {} };
    running.jobs.retain(|job| job.node.as_deref() == Some(node));
    let table = pages::jobs::table(visit).empty(html! { p.quiet { "No job runs on this node." } });
    let content = html! {
        (table.render(&running.jobs))
        @if running.next.is_some() { p.hint { "Only the site's latest running jobs were searched." } }
    };
    parts::sheet("Running jobs", content)
}

/// The progress of draining, or what to do about a node that does not respond.
fn situation(visit: &Visit, node: &Node) -> Html {
    let (busy, slots) = (node.slots_busy, node.slots);
    match node.state {
        NodeState::Draining if busy == 0 && !node.load_is_old => notice::warning(
            html! { "The node is drained" },
            html! { "No job runs on it, so you can stop it. It gets no jobs until it is resumed." },
            html! {},
        ),
        NodeState::Draining => notice::warning(
            html! { "Draining: " (load(node)) },
            html! {
                p { "The node gets no new jobs. Running ones finish here, unless you move them." }
                @if !node.load_is_old {
                    progress value=(slots.saturating_sub(busy)) max=(slots.max(1)) aria-label="Free slots" {}
                }
            },
            MOVE_JOBS.button(visit, &[("node", node.name.as_str())], Look::Plain),
        ),
        NodeState::Isolated => notice::warning(
            html! { "The node is isolated" },
            html! { "It gets no jobs until it is resumed. It leads and votes only if the site cannot spare it." },
            html! {},
        ),
        NodeState::Suspect => {
            notice::warning(html! { "The node does not respond" }, html! { "Check its network." }, html! {})
        }
        NodeState::Down => notice::fault(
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
        let of =
            |state: &str, busy: u32| load(&Node { state: state.into(), slots_busy: busy, slots: 4, ..Node::default() });
        assert_eq!([of("alive", 1), of("draining", 2), of("draining", 0)], ["1 of 4", "2 jobs left", "drained"]);
    }
}
