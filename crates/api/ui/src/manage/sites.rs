//! The cards of all sites, and the page of one. That of a disconnected site calls only the site of this node.

pub(super) mod health;
mod outbox;

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_operations::checks::DOCTOR;
use fleet_operations::members::nodes::views::Node;
use fleet_operations::members::sites::views::{Site, SiteState};
use fleet_operations::members::sites::{LIST, RECOVER};
use fleet_operations::members::status::STATUS;
use fleet_operations::members::{nodes, tokens};
use fleet_operations::shortlist::Shortlist;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Look, Open, Reversal};
use crate::address::Address;
use crate::fields::plain;
use crate::page::Page;
use crate::pages::{overview, sites};
use crate::parts::{self, notice, state, text, time};
use crate::visit::{SITE, Visit};

/// A link that has just broken must not delay the page.
const NODES_TIME: Duration = Duration::from_secs(1);

const REMOVE: Action = Action {
    reversal: Reversal::Final(
        "All nodes of the site lose access to the fleet. Remove a site only if it is lost, stolen or no longer needed.",
    ),
    ..Action::new(
        "site_remove",
        &Open(fleet_operations::members::sites::REMOVE, |_, _| Address::new("/sites")),
        ["Remove", "Remove the site", "The site is removed"],
    )
};
pub(super) const ACTIONS: &[Action] = &[REMOVE, outbox::ABANDON];

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    visit.check(&STATUS)?;
    let all = sites::all(&visit);
    let removed = removed(&visit).await;
    let next_step = html! {
        p { "Make each plant or data centre a site. A site keeps working while it is disconnected from the others." }
        p { "Create a token for the new site, and join its nodes with it:" }
        (parts::copyable("fleetctl token create --site NAME --uses 3"))
        p { code { "fleetd join --seed HOST:7000 --token TOKEN --site NAME" } }
    };
    let title = match all[..] {
        [site] if site.state == SiteState::Alive => "1 site working".to_owned(),
        _ => overview::answer(&all),
    };
    let content = html! {
        (parts::heading(&title, html! {}, html! {}))
        section.sites aria-label="Sites" { (overview::cards(&visit).await) }
        @if !removed.is_empty() {
            p.quiet {
                "Removed:"
                @for site in &removed { " " a href=(Address::new("/sites").below(&site.name)) { (text::name(&site.name)) } }
            }
        }
        @if all.len() == 1 && visit.may(&tokens::CREATE) { (parts::sheet("Add a site", next_step)) }
    };
    Ok(Page::new("Sites", content).live(&["node"]))
}

/// The status omits these sites. Jobs may still wait for them.
async fn removed(visit: &Visit) -> Vec<Site> {
    let known = visit.glance(LIST, Shortlist::default()).await;
    known.into_iter().flat_map(|known| known.sites).filter(|site| site.state == SiteState::Removed).collect()
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    visit.check(&STATUS)?;
    let name = visit.segment("name");
    let site = sites::all(&visit).into_iter().find(|site| site.name == name);
    let removed = if site.is_none() { removed(&visit).await } else { Vec::new() };
    let site = site.or_else(|| removed.iter().find(|site| site.name == name));
    let site = site.ok_or_else(|| Error::new(ErrorKind::NotFound, format!("site `{name}` does not exist")))?;
    let (is_own, is_linked) = (site.own, matches!(site.state, SiteState::Alive | SiteState::Leaderless));
    let shows_health = is_own && visit.query("tab") == "health";
    let section = |path: &str| Address::new(path).with(SITE, sites::selector(site));
    let buttons = html! {
        @if is_linked { a.button href=(section("/jobs")) { "Jobs" } a.button href=(section("/nodes")) { "Nodes" } }
        @if !is_own && site.state != SiteState::Removed { (REMOVE.button(&visit, &[("name", name)], Look::Plain)) }
    };
    let tabs = [
        ("State", visit.here().without("tab"), !shows_health),
        ("Health checks", visit.here().with("tab", "health"), shows_health),
    ];
    let content = html! {
        (parts::heading(&format!("Site {name}"), state::badge(&site.state), buttons))
        (situation(&visit, site))
        @if is_own && visit.may(&DOCTOR) { (parts::tabs("Views of the site", tabs)) }
        @if shows_health { (health::checks(&visit).await) }
        @else {
            div.columns {
                div.stack {
                    @if is_linked { (sites::card(&visit, site, &nodes_of(&visit, site).await)) }
                    @if !is_own { (outbox::jobs(&visit, site).await) }
                    @if is_own && site.state != SiteState::Alive && visit.may(&RECOVER) { (health::recovery(name)) }
                }
                (parts::sheet("Details", details(&visit, site)))
            }
        }
    };
    let page = Page::new(format!("Site {name}"), content);
    Ok(if shows_health { page } else { page.live(&["node", "job"]) })
}

async fn nodes_of(visit: &Visit, site: &Site) -> Vec<Node> {
    let reading = visit.submit(nodes::LIST, Map::from_iter([(SITE.to_owned(), json!(site.name))]));
    let found = tokio::time::timeout(NODES_TIME, reading).await;
    found.ok().and_then(Result::ok).map(|found| found.nodes).unwrap_or_default()
}

fn situation(visit: &Visit, site: &Site) -> Html {
    let heard_ms = site.heard_ms;
    let (title, reason) = match site.state {
        SiteState::Silent => (
            html! {
                "Disconnected"
                @if heard_ms.is_some() { " since " (time::exact(heard_ms)) " (" (time::relative(heard_ms, visit.now_ms())) ")" }
            },
            "The site keeps working on its own if its machines are running, and each of its nodes serves these pages. \
             Jobs for it wait here, and are sent when the link is back. `fleetctl doctor` shows why there is no link.",
        ),
        SiteState::Unheard => (
            html! { "This site has never had a link to it" },
            "No hub reports a link to it either. The site works on its own.",
        ),
        SiteState::Leaderless => (
            html! { "The site has no leader" },
            "Running steps continue. It accepts jobs again when most of its voting nodes are connected.",
        ),
        SiteState::Removed => (html! { "The site was removed" }, "Its nodes have no access to the fleet."),
        _ if site.disk_full => {
            (html! { "The disk is almost full" }, "The site accepts no jobs until its leader has space.")
        }
        _ if site.held => (
            html! { "Jobs are on hold after a recovery" },
            "They start when every remaining node has reported, or after `fleetctl site recover --release-hold`.",
        ),
        _ => return html! {},
    };
    notice::warning(title, text::message(reason), html! {})
}

fn details(visit: &Visit, site: &Site) -> Html {
    let member = |value: Value| text::name(&plain(&value));
    let contacts = html! { @for contact in &site.contacts { div { (text::name(contact)) } } };
    parts::facts([
        ("Name", html! { (member(json!(site.name))) @if site.own { " (the site of this node)" } }),
        ("Last contact", time::relative(site.heard_ms, visit.now_ms())),
        ("Through the hub", member(json!(site.through))),
        ("Nodes", member(json!(site.nodes))),
        ("Leader", member(json!(site.leader))),
        ("Voters", member(json!(site.voters))),
        ("Other members", member(json!(site.learners))),
        (if sites::is_disconnected(site) { "Last known addresses" } else { "Addresses" }, contacts),
        ("Epoch", member(json!(site.epoch))),
    ])
}
