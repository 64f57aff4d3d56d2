//! The links to all sections, and the help about keys.

use maud::{Markup, html};
use serde_json::json;

use crate::address::Address;
use crate::fields::Fields;
use crate::visit::{SITE, Visit};

/// Open approvals that are counted.
const APPROVALS_COUNTED_MAX: u64 = 20;

/// A link: path, label, the operation that its page needs, and the key after `g`.
type Section = (&'static str, &'static str, &'static str, &'static str);

/// The sections that phones show at once.
const MAIN: [Section; 4] = [
    ("/", "Overview", "status", "o"),
    ("/jobs", "Jobs", "job list", "j"),
    ("/workflows", "Workflows", "workflow list", "w"),
    ("/approvals", "Approvals", "approval list", "a"),
];
/// The other sections, in groups with a title.
const MORE: [(&str, &[Section]); 4] = [
    (
        "Automation",
        &[
            ("/designer", "Designer", "workflow get", "d"),
            ("/schedules", "Schedules", "schedule list", "s"),
            ("/triggers", "Triggers", "trigger list", "t"),
            ("/queues", "Queues", "queue list", "q"),
            ("/dead-letters", "Dead letters", "job list", "l"),
        ],
    ),
    (
        "Health",
        &[
            ("/alerts", "Alerts", "alert list", "e"),
            ("/incidents", "Incidents", "incident list", "r"),
            ("/logs", "Logs", "job logs", "p"),
            ("/monitoring", "Monitoring", "health", "h"),
            ("/diagnostics", "Diagnostics", "checklist", "y"),
        ],
    ),
    (
        "Machines",
        &[
            ("/nodes", "Nodes", "node list", "n"),
            ("/sites", "Sites", "site list", "i"),
            ("/maintenance", "Maintenance", "maintenance status", "m"),
            ("/backups", "Backups", "backup list", "b"),
            ("/configuration", "Configuration", "config show", "c"),
        ],
    ),
    (
        "Access",
        &[
            ("/secrets", "Secrets", "secret list", "x"),
            ("/audit", "Audit log", "audit list", "u"),
            ("/settings", "Settings", "whoami", ","),
        ],
    ),
];

pub(super) async fn rail(visit: &Visit) -> Markup {
    let approvals = match visit.trouble() {
        None => visit.glance_json("approval list", json!({ "limit": APPROVALS_COUNTED_MAX })).await,
        Some(_) => json!({}),
    };
    let open = approvals.items("approvals").len();
    let here = visit.here();
    let first = here.path().split('/').nth(1).unwrap_or_default();
    let current = if matches!(first, "keys" | "users") { "settings" } else { first };
    let link = |(path, label, operation, key): Section| {
        html! {
            @if visit.may_json(operation) {
                a href=(visit.to(path)) data-key=(key) aria-current=[(path[1..] == *current).then_some("page")] {
                    (label)
                    @if path == "/approvals" && open > 0 {
                        " " i { (open) @if approvals["next"].is_string() { "+" } span.unseen { " open" } }
                    }
                }
            }
        }
    };
    html! {
        nav #rail aria-label="Sections" {
            b { "Fleet" }
            @for section in MAIN { (link(section)) }
            button.more type="button" popovertarget="more" { "More" }
            div #more popover {
                @for (title, sections) in MORE {
                    @if sections.iter().any(|(_, _, operation, _)| visit.may_json(operation)) { small { (title) } }
                    @for section in sections { (link(*section)) }
                }
                div.end {
                    (sites(visit))
                    button.plain.scripted type="button" data-theme-switch { "Light or dark" }
                    button.plain.scripted.wide type="button" data-help { "Shortcuts " kbd { "?" } }
                }
            }
        }
    }
}

/// The selected site, with links to the same section at the others.
fn sites(visit: &Visit) -> Markup {
    let (status, here) = (visit.status_json(), visit.here());
    let section =
        Address::new(&format!("/{}", here.path().split('/').nth(1).filter(|first| *first != "ui").unwrap_or("")));
    let others: Vec<_> = status.items("otherSites").iter().filter(|site| site.text("state") != "removed").collect();
    html! {
        @if !others.is_empty() {
            details #site-choice {
                summary { "Site " strong { (visit.site_json().text("name")) } }
                a href=(section) { (status.text("/site/name")) " (here)" }
                @for site in others {
                    a href=(section.clone().with(SITE, site.text("name"))) { (site.text("name")) }
                }
            }
        }
    }
}

pub(super) fn help() -> Markup {
    let keys = [("/", "Search on this page"), ("j", "Next row"), ("k", "Previous row"), ("?", "This help")];
    let sections = MAIN.iter().chain(MORE.iter().flat_map(|(_, sections)| *sections));
    html! {
        dialog #help aria-labelledby="help-title" {
            h2 #help-title { "Keyboard shortcuts" }
            dl.keys {
                @for (key, label) in keys { dt { kbd { (key) } } dd { (label) } }
                @for (_, label, _, key) in sections { dt { kbd { "g" } " " kbd { (key) } } dd { (label) } }
            }
            label.choice { input #keys-on type="checkbox" checked; " Use these shortcuts" }
            form.buttons method="dialog" { button { "Close" } }
        }
    }
}
