//! The navigation: a few areas with their pages, the visitor's name, the search, and the help about keys.

use fleet_operations::accounts::{audit, users};
use fleet_operations::alerts::incidents;
use fleet_operations::members::sites::views::SiteState;
use fleet_operations::members::{nodes, sites, status};
use fleet_operations::{
    Declaration, alerts, approvals, backup, diagnostics, graphs, jobs, maintenance, monitor, queues, schedules,
    schemas, secrets, services, state, submission, triggers, workflows,
};
use maud::{Html, html};

use crate::action::{self, Look};
use crate::address::Address;
use crate::pages::approvals::for_visitor;
use crate::parts::text;
use crate::visit::{SITE, Visit};

/// A link: path, label, the operation that its page needs, and the key after `g`.
pub(crate) type Section = (&'static str, &'static str, &'static Declaration, &'static str);

/// An entry of the navigation. It leads to the first of its pages that the visitor may open.
struct Area {
    label: &'static str,
    /// The outline of its icon, in a square of 16.
    icon: &'static str,
    sections: &'static [Section],
}

/// The areas that phones show at once.
const MAIN_AREAS: usize = 4;
/// The areas of a person who only decides approvals.
const APPROVER_AREAS: usize = 3;
const SEARCH_ICON: &str = "M11 7a4 4 0 1 0-8 0a4 4 0 1 0 8 0M10 10l4 4";

const AREAS: [Area; 9] = [
    Area {
        label: "Overview",
        icon: "M2 8l6-5.5l6 5.5M3.5 7v6.5h9v-6.5",
        sections: &[("/", "Overview", &status::STATUS.declaration, "o")],
    },
    Area {
        label: "Inbox",
        icon: "M2 9l2-6h8l2 6v4h-12zM2 9h3.5l1 2h3l1-2h3.5",
        sections: &[("/approvals", "Inbox", &approvals::LIST.declaration, "a")],
    },
    Area {
        label: "Jobs",
        icon: "M6 4h8M6 8h8M6 12h8M2 4h1M2 8h1M2 12h1",
        sections: &[
            ("/jobs", "Jobs", &jobs::LIST.declaration, "j"),
            ("/queues", "Queues", &queues::LIST.declaration, "q"),
            ("/dead-letters", "Dead letters", &jobs::LIST.declaration, "l"),
        ],
    },
    Area {
        label: "Workflows",
        icon: "M2 2h6v4h-6zM8 10h6v4h-6zM5 6v6h3",
        sections: &[
            ("/workflows", "Workflows", &workflows::LIST.declaration, "w"),
            ("/designer", "Designer", &workflows::GET.declaration, "d"),
            ("/schedules", "Schedules", &schedules::LIST.declaration, "s"),
            ("/triggers", "Triggers", &triggers::LIST.declaration, "t"),
        ],
    },
    Area {
        label: "Services",
        icon: "M8 2l6 3v6l-6 3l-6-3v-6zM2 5l6 3l6-3M8 8v6",
        sections: &[("/services", "Services", &services::LIST.declaration, "v")],
    },
    Area {
        label: "Health",
        icon: "M1 8h3l2-5l4 10l2-5h3",
        sections: &[
            ("/monitoring", "Monitoring", &monitor::HEALTH.declaration, "h"),
            ("/alerts", "Alerts", &alerts::LIST.declaration, "e"),
            ("/incidents", "Incidents", &incidents::LIST.declaration, "r"),
            ("/logs", "Logs", &jobs::LOGS.declaration, "p"),
            ("/diagnostics", "Diagnostics", &diagnostics::CHECKLIST.declaration, "y"),
        ],
    },
    Area {
        label: "Nodes",
        icon: "M2 2h12v5h-12zM2 9h12v5h-12zM4.5 4.5h1M4.5 11.5h1",
        sections: &[
            ("/nodes", "Nodes", &nodes::LIST.declaration, "n"),
            ("/sites", "Sites", &sites::LIST.declaration, "i"),
            ("/maintenance", "Maintenance", &maintenance::STATUS.declaration, "m"),
            ("/backups", "Backups", &backup::LIST.declaration, "b"),
            ("/configuration", "Configuration", &diagnostics::SHOW.declaration, "c"),
        ],
    },
    Area {
        label: "Data",
        icon: "M3 4a5 2 0 1 0 10 0a5 2 0 1 0-10 0v8a5 2 0 0 0 10 0v-8M3 8a5 2 0 0 0 10 0",
        sections: &[
            ("/graph", "Graphs", &graphs::LIST.declaration, "f"),
            ("/state", "State", &state::LIST.declaration, "."),
            ("/contracts", "Contracts", &schemas::LIST.declaration, "z"),
        ],
    },
    Area {
        label: "Settings",
        icon: "M2 5h12M2 11h12M6 3v4M10 9v4",
        sections: &[
            ("/settings", "Settings", &users::WHOAMI.declaration, ","),
            ("/connections", "Connections", &fleet_operations::secrets::connections::LIST.declaration, "."),
            ("/secrets", "Secrets", &secrets::LIST.declaration, "x"),
            ("/variables", "Variables", &fleet_operations::state::variables::LIST.declaration, "="),
            ("/folder", "Export and apply", &fleet_operations::workflows::folders::EXPORT.declaration, ";"),
            ("/audit", "Audit log", &audit::LIST.declaration, "u"),
        ],
    },
];

/// The pages that the visitor may open.
pub(crate) fn sections(visit: &Visit) -> impl Iterator<Item = &'static Section> {
    AREAS.iter().flat_map(|area| area.sections).filter(|(_, _, operation, _)| visit.may(operation))
}

fn icon(outline: &str) -> Html {
    html! { svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(outline) {} } }
}

/// The entry of `area`, and its further pages. `badge` follows its label.
fn area(visit: &Visit, area: &Area, badge: &Html) -> (Html, Html) {
    let here = visit.here();
    let first = here.path().split('/').nth(1).unwrap_or_default();
    let current = if matches!(first, "keys" | "users") { "settings" } else { first };
    let mut sections: Vec<&Section> =
        area.sections.iter().filter(|(_, _, operation, _)| visit.may(operation)).collect();
    let Some(main) = sections.first().copied() else { return (html! {}, html! {}) };
    let is_open = sections.iter().any(|(path, ..)| path[1..] == *current);
    let link = |(path, _, _, key): &Section, is_current: bool, label: Html| {
        html! { a href=(visit.to(path)) data-key=(key) aria-current=[is_current.then_some("page")] { (label) } }
    };
    sections.retain(|(_, label, ..)| *label != area.label);
    let is_current = main.1 == area.label && main.0[1..] == *current;
    let pages = html! {
        @if !sections.is_empty() {
            div.pages.open[is_open] { @for section in sections { (link(section, section.0[1..] == *current, html! { (section.1) })) } }
        }
    };
    (link(main, is_current, html! { (icon(area.icon)) (area.label) (badge) }), pages)
}

pub(super) async fn rail(visit: &Visit) -> Html {
    let (open, caller) = tokio::join!(Box::pin(for_visitor(visit)), Box::pin(visit.caller()));
    let (open, has_more) = open.unwrap_or_default();
    let badge = html! { @if !open.is_empty() || has_more { " " i { (open.len()) @if has_more { "+" } span.unseen { " open" } } } };
    let is_approver = visit.may(&approvals::GRANT) && !visit.may(&submission::SUBMIT) && !visit.may(&nodes::DRAIN);
    let (shown, none) = (AREAS.iter().take(if is_approver { APPROVER_AREAS } else { AREAS.len() }), html! {});
    let entries: Vec<_> =
        shown.map(|one| area(visit, one, if one.label == "Inbox" { &badge } else { &none })).collect();
    html! {
        nav #rail aria-label="Sections" {
            b { "Fleet" }
            a.find.wide href=(visit.to("/ui/search")) data-search { (icon(SEARCH_ICON)) "Search" kbd { "Ctrl K" } }
            @for (entry, pages) in entries.iter().take(MAIN_AREAS) { (entry) div.wide { (pages) } }
            button.more type="button" popovertarget="more" { (icon("M2 4h12M2 8h12M2 12h12")) "More" }
            div #more popover {
                div.phone {
                    a href=(visit.to("/ui/search")) { (icon(SEARCH_ICON)) "Search" }
                    @for (one, (_, pages)) in AREAS.iter().zip(&entries).take(MAIN_AREAS) {
                        @if !crate::parts::is_empty(pages) { p.area { (icon(one.icon)) (one.label) } (pages) }
                    }
                }
                @for (entry, pages) in entries.iter().skip(MAIN_AREAS) { (entry) (pages) }
                div.end {
                    (site_choice(visit))
                    a href=(visit.to("/ui/help")) { "Help" }
                    button.plain.scripted type="button" data-theme-switch { "Light or dark" }
                    @if let Some(caller) = caller {
                        div.person {
                            a href="/settings" { (text::name(&caller.name)) }
                            @if caller.kind == "user" || !visit.token().is_empty() { (action::button_of("logout", visit, &[], Look::Small)) }
                        }
                    }
                }
            }
        }
    }
}

/// The selected site, with links to the same section at the others.
fn site_choice(visit: &Visit) -> Html {
    let Some(status) = visit.status() else { return html! {} };
    let here = visit.here();
    let section =
        Address::new(&format!("/{}", here.path().split('/').nth(1).filter(|first| *first != "ui").unwrap_or("")));
    let others: Vec<_> = status.other_sites.iter().filter(|site| site.state != SiteState::Removed).collect();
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

/// The dialogs of every page: the search, and the help about keys.
pub(super) fn dialogs(visit: &Visit) -> Html {
    let keys = [
        ("Ctrl K", "Search everything"),
        ("/", "Search on this page"),
        ("j", "Next row"),
        ("k", "Previous row"),
        ("?", "This help"),
    ];
    html! {
        dialog #finder aria-label="Search" {
            form action="/ui/search" {
                @if let Some(site) = visit.selected_site() { input type="hidden" name=(SITE) value=(site); }
                input type="search" name="q" placeholder="Reference, workflow, error, id or page" aria-label="Search everything" autocomplete="off";
            }
            div #found {}
        }
        dialog #help aria-labelledby="help-title" {
            h2 #help-title { "Keyboard shortcuts" }
            dl.keys {
                @for (key, label) in keys { dt { kbd { (key) } } dd { (label) } }
                @for (_, label, _, key) in sections(visit) { dt { kbd { "g" } " " kbd { (key) } } dd { (label) } }
            }
            label.choice { input #keys-on type="checkbox" checked; " Use these shortcuts" }
            form.buttons method="dialog" { button { "Close" } }
        }
    }
}
