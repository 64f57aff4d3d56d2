//! Sites as cards, with their nodes as tiles.

use fleet_operations::members::nodes::views::{Node, NodeState};
use fleet_operations::members::sites::views::{Site, SiteState};
use maud::{Html, html};

use crate::address::Address;
use crate::parts::{state, text, time};
use crate::visit::{SITE, Visit};

/// Tiles in one card. Nodes with a problem come first.
const TILES_MAX: usize = 24;

/// All sites that this node knows, its own first.
pub(crate) fn all(visit: &Visit) -> Vec<&Site> {
    let sites = visit.status().into_iter().flat_map(|status| status.site.iter().chain(&status.other_sites));
    sites.filter(|site| site.state != SiteState::Removed).collect()
}

pub(crate) fn is_disconnected(site: &Site) -> bool {
    matches!(site.state, SiteState::Silent | SiteState::Unheard)
}

/// The value of [`SITE`] for `site`.
pub(crate) fn selector(site: &Site) -> &str {
    if site.own { "" } else { &site.name }
}

/// The card of `site`. `nodes` is empty if they are unknown.
pub(crate) fn card(visit: &Visit, site: &Site, nodes: &[Node]) -> Html {
    let mut nodes: Vec<&Node> = nodes.iter().filter(|node| node.state != NodeState::Left).collect();
    nodes.sort_by_key(|node| (node.state == NodeState::Alive, !node.leader, &node.name));
    let troubled: Vec<_> = nodes.iter().filter(|node| node.state != NodeState::Alive).collect();
    let sum = |slots: fn(&Node) -> u32| nodes.iter().map(|node| u64::from(slots(node))).sum::<u64>();
    let list = Address::new("/nodes").with(SITE, selector(site));
    html! {
        article.site.alone[is_disconnected(site)] {
            div.title {
                h2 { a href=(Address::new("/sites").below(&site.name)) { (text::name(&site.name)) } }
                @if site.state != SiteState::Alive { (state::badge(&site.state)) }
                @else if site.held { (state::badge("held")) }
                @else if site.disk_full { span { "disk full" } }
                @else if nodes.is_empty() { span.quiet { (text::count(site.nodes.unwrap_or_default(), "node")) } }
                @else if nodes.iter().any(|node| node.load_is_old) { span.quiet { "load unknown" } }
                @else { span.quiet { (sum(|node| node.slots_busy)) " of " (text::count(sum(|node| node.slots), "slot")) " busy" } }
            }
            div.nodes {
                @for node in nodes.iter().take(TILES_MAX) { (tile(node, list.clone().below(&node.name))) }
                @if nodes.len() > TILES_MAX { a.node.pending href=(list) { (nodes.len() - TILES_MAX) " more" } }
            }
            p.small.quiet {
                @if is_disconnected(site) {
                    @if site.heard_ms.is_some() { "Last contact " (time::relative(site.heard_ms, visit.now_ms())) ". " }
                    "If its nodes run, it works on its own. Jobs for it wait here."
                } @else if site.state == SiteState::Leaderless {
                    "It accepts no jobs until most of its voting nodes are connected. "
                }
                @for node in troubled.iter().take(3) { (text::name(&node.name)) " is " (node.state) ". " }
                @if troubled.len() > 3 { (troubled.len() - 3) " more need attention." }
            }
        }
    }
}

fn tile(node: &Node, address: Address) -> Html {
    let (busy, slots, state) = (node.slots_busy, node.slots, &node.state);
    let role = if node.leader { ", leader" } else { "" };
    let title = format!("{}: {state}{role}, {} of {slots} slots busy", node.name, node.busy_text());
    html! {
        a class={ "node " (state::tone(state)) } href=(address) title=(title) {
            (text::name(&node.name))
            @if node.leader { span aria-hidden="true" { " ★" } span.unseen { (role) } }
            @if *state == NodeState::Alive && !node.load_is_old { meter value=(busy) max=(slots.max(1)) aria-label="Busy slots" {} }
            @else { span.small { (state) } }
        }
    }
}
