//! The links to all sections, and the help about keys.

use fleet_operations::{
    Declaration, alerts, approvals, audit, backups, contracts, diagnostics, graphs, incidents, jobs, maintenance,
    monitor, nodes, queues, schedules, secrets, services, sites, status, triggers, users, workflows,
};
use maud::{Markup, html};
use serde_json::Map;

use crate::address::Address;
use crate::visit::{SITE, Visit};

/// Open approvals that are counted.
const APPROVALS_COUNTED_MAX: u64 = 20;

/// A link: path, label, the operation that its page needs, and the key after `g`.
type Section = (&'static str, &'static str, &'static Declaration, &'static str);

/// The sections that phones show at once.
const MAIN: [Section; 4] = [
    ("/", "Overview", &status::STATUS.declaration, "o"),
    ("/jobs", "Jobs", &jobs::LIST.declaration, "j"),
    ("/workflows", "Workflows", &workflows::LIST.declaration, "w"),
    ("/approvals", "Approvals", &approvals::LIST.declaration, "a"),
];
/// The other sections, in groups with a title.
const MORE: [(&str, &[Section]); 4] = [
    (
        "Automation",
        &[
            ("/designer", "Designer", &workflows::GET.declaration, "d"),
            ("/schedules", "Schedules", &schedules::LIST.declaration, "s"),
            ("/triggers", "Triggers", &triggers::LIST.declaration, "t"),
            ("/queues", "Queues", &queues::LIST.declaration, "q"),
            ("/dead-letters", "Dead letters", &jobs::LIST.declaration, "l"),
            ("/graph", "Graphs", &graphs::LIST.declaration, "f"),
            ("/contracts", "Contracts", &contracts::LIST.declaration, "z"),
        ],
    ),
    (
        "Health",
        &[
            ("/alerts", "Alerts", &alerts::LIST.declaration, "e"),
            ("/incidents", "Incidents", &incidents::LIST.declaration, "r"),
            ("/logs", "Logs", &jobs::LOGS.declaration, "p"),
            ("/monitoring", "Monitoring", &monitor::HEALTH.declaration, "h"),
            ("/diagnostics", "Diagnostics", &diagnostics::CHECKLIST.declaration, "y"),
        ],
    ),
    (
        "Machines",
        &[
            ("/services", "Services", &services::LIST.declaration, "v"),
            ("/nodes", "Nodes", &nodes::LIST.declaration, "n"),
            ("/sites", "Sites", &sites::LIST.declaration, "i"),
            ("/maintenance", "Maintenance", &maintenance::STATUS.declaration, "m"),
            ("/backups", "Backups", &backups::LIST.declaration, "b"),
            ("/configuration", "Configuration", &diagnostics::SHOW.declaration, "c"),
        ],
    ),
    (
        "Access",
        &[
            ("/secrets", "Secrets", &secrets::LIST.declaration, "x"),
            ("/audit", "Audit log", &audit::LIST.declaration, "u"),
            ("/settings", "Settings", &users::WHOAMI.declaration, ","),
        ],
    ),
];

/// The number of open approvals, and whether there are more; `None` if they are unknown.
async fn open_approvals(visit: &Visit) -> Option<(usize, bool)> {
    if visit.trouble().is_some() || !visit.may(&approvals::LIST) {
        return None;
    }
    let page = Map::from_iter([("limit".to_owned(), APPROVALS_COUNTED_MAX.into())]);
    let found = visit.in_time(visit.submit(approvals::LIST, page)).await.ok()?;
    Some((found.approvals.len(), found.next.is_some()))
}

pub(super) async fn rail(visit: &Visit) -> Markup {
    let (open, has_more) = Box::pin(open_approvals(visit)).await.unwrap_or_default();
    let here = visit.here();
    let first = here.path().split('/').nth(1).unwrap_or_default();
    let current = if matches!(first, "keys" | "users") { "settings" } else { first };
    let link = |(path, label, operation, key): Section| {
        html! {
            @if visit.may(operation) {
                a href=(visit.to(path)) data-key=(key) aria-current=[(path[1..] == *current).then_some("page")] {
                    (label)
                    @if path == "/approvals" && open > 0 {
                        " " i { (open) @if has_more { "+" } span.unseen { " open" } }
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
                    @if sections.iter().any(|(_, _, operation, _)| visit.may(operation)) { small { (title) } }
                    @for section in sections { (link(*section)) }
                }
                div.end {
                    (site_choice(visit))
                    button.plain.scripted type="button" data-theme-switch { "Light or dark" }
                    button.plain.scripted.wide type="button" data-help { "Shortcuts " kbd { "?" } }
                }
            }
        }
    }
}

/// The selected site, with links to the same section at the others.
fn site_choice(visit: &Visit) -> Markup {
    let Some(status) = visit.status() else { return html! {} };
    let here = visit.here();
    let section =
        Address::new(&format!("/{}", here.path().split('/').nth(1).filter(|first| *first != "ui").unwrap_or("")));
    let others: Vec<_> = status.other_sites.iter().filter(|site| site.state != "removed").collect();
    html! {
        @if !others.is_empty() {
            details #site-choice {
                summary { "Site " strong { @if let Some(site) = visit.site() { (site.name) } } }
                a href=(section) { @if let Some(own) = &status.site { (own.name) } " (here)" }
                @for site in others {
                    a href=(section.clone().with(SITE, &site.name)) { (site.name) }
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
