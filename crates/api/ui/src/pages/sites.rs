//! Sites as cards, with their nodes as tiles.

use maud::{Markup, html};
use serde_json::Value;

use crate::address::Address;
use crate::fields::Fields;
use crate::parts::{state, text, time};
use crate::visit::{SITE, Visit};

/// Tiles in one card. Nodes with a problem come first.
const TILES_MAX: usize = 24;

/// All sites that this node knows, its own first.
pub(crate) fn all(visit: &Visit) -> Vec<&Value> {
    let status = visit.status_json();
    let sites = [status.field("site")].into_iter().chain(status.items("otherSites"));
    sites.filter(|site| site.is_object() && site.text("state") != "removed").collect()
}

pub(crate) fn is_disconnected(site: &Value) -> bool {
    matches!(site.text("state"), "silent" | "unheard")
}

/// The value of [`SITE`] for `site`.
pub(crate) fn selector(site: &Value) -> &str {
    if site.flag("own") { "" } else { site.text("name") }
}

/// The card of `site`. `nodes` is empty if they are unknown.
pub(crate) fn card(visit: &Visit, site: &Value, nodes: &[Value]) -> Markup {
    let mut nodes: Vec<&Value> = nodes.iter().filter(|node| node.text("state") != "left").collect();
    nodes.sort_by_key(|node| (node.text("state") == "alive", !node.flag("leader"), node.text("name")));
    let troubled: Vec<_> = nodes.iter().filter(|node| node.text("state") != "alive").collect();
    let sum = |key: &str| nodes.iter().map(|node| node.number(key)).sum::<u64>();
    let list = Address::new("/nodes").with(SITE, selector(site));
    html! {
        article.site.alone[is_disconnected(site)] {
            div.title {
                h2 { a href=(Address::new("/sites").below(site.text("name"))) { (text::name(site.text("name"))) } }
                @if site.text("state") != "alive" { (state::badge(site.text("state"))) }
                @else if site.flag("held") { (state::badge("held")) }
                @else if nodes.is_empty() { span.quiet { (text::count(site.number("nodes"), "node")) } }
                @else { span.quiet { (sum("slotsBusy")) " of " (text::count(sum("slots"), "slot")) " busy" } }
            }
            div.nodes {
                @for node in nodes.iter().take(TILES_MAX) { (tile(node, list.clone().below(node.text("name")))) }
                @if nodes.len() > TILES_MAX { a.node.pending href=(list) { (nodes.len() - TILES_MAX) " more" } }
            }
            p.small.quiet {
                @if is_disconnected(site) {
                    @if site.time("heardAt").is_some() { "Last contact " (time::relative(site.time("heardAt"), visit.now_ms())) ". " }
                    "If its machines run, it works on its own. Jobs for it wait here."
                } @else if site.text("state") == "leaderless" {
                    "It accepts no jobs until most of its voting nodes are connected. "
                }
                @for node in troubled.iter().take(3) { (text::name(node.text("name"))) " is " (node.text("state")) ". " }
                @if troubled.len() > 3 { (troubled.len() - 3) " more need attention." }
            }
        }
    }
}

fn tile(node: &Value, address: Address) -> Markup {
    let (busy, slots, state) = (node.number("slotsBusy"), node.number("slots"), node.text("state"));
    let role = if node.flag("leader") { ", leader" } else { "" };
    let title = format!("{}: {state}{role}, {busy} of {slots} slots busy", node.text("name"));
    html! {
        a class={ "node " (state::tone(state)) } href=(address) title=(title) {
            (text::name(node.text("name")))
            @if node.flag("leader") { span aria-hidden="true" { " ★" } span.unseen { (role) } }
            @if state == "alive" { meter value=(busy) max=(slots.max(1)) aria-label="Busy slots" {} }
            @else { span.small { (state) } }
        }
    }
}
