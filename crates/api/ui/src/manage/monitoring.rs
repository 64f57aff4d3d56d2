//! How a site is doing: the health of its nodes, reports, slow steps and event streams. Each is a tab.

mod performance;
mod reports;
mod streams;

use fleet_core::Error;
use fleet_operations::views::size;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{answer, only_here};
use crate::address::Address;
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, state, text};
use crate::visit::Visit;

/// The value of the parameter `tab`, the label, and the operation. The first tab is the default.
const TABS: [(&str, &str, &str); 6] = [
    ("", "Health", "health"),
    ("report", "Report", "report"),
    ("capacity", "Capacity", "report"),
    ("performance", "Performance", "perf"),
    ("streams", "Streams", "streams"),
    ("security", "Security", "report security"),
];

/// The content of a tab.
struct Tab {
    title: String,
    details: String,
    content: Markup,
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (current, label, _) = TABS.into_iter().find(|(tab, ..)| *tab == visit.query("tab")).unwrap_or(TABS[0]);
    let Tab { title, details, content } = match current {
        "report" => Box::pin(reports::history(&visit)).await?,
        "capacity" => Box::pin(reports::capacity(&visit)).await?,
        "performance" => Box::pin(performance::tab(&visit)).await?,
        "streams" => Box::pin(streams::tab(&visit)).await?,
        "security" => match only_here(&visit, label) {
            Some(page) => return Ok(page),
            None => Box::pin(security(&visit)).await?,
        },
        _ => Box::pin(health(&visit)).await?,
    };
    let tabs = TABS.into_iter().filter(|(.., operation)| visit.may_json(operation));
    let content = html! {
        (parts::heading(&title, html! { span.quiet { (details) } }, html! {}))
        (parts::tabs("Monitoring", tabs.map(|(tab, label, _)| (label, address(&visit, tab), tab == current))))
        (content)
    };
    let page = Page::new(label, content);
    // The other tabs read too much for regular updates.
    Ok(if current.is_empty() { page.live(&["node"]) } else { page })
}

fn address(visit: &Visit, tab: &str) -> Address {
    let address = visit.to("/monitoring");
    if tab.is_empty() { address } else { address.with("tab", tab) }
}

/// Runs an operation that needs no leader. `read` would give up early without one.
async fn read(visit: &Visit, operation: &str, input: Value) -> Result<Value, Error> {
    if visit.site_json().text("state") == "leaderless" {
        visit.call_json(operation, input).await
    } else {
        visit.read_json(operation, input).await
    }
}

async fn health(visit: &Visit) -> Result<Tab, Error> {
    let found = read(visit, "health", json!({ "all": true })).await?;
    let nodes = found.items("nodes");
    let columns = vec![
        Column::new("Node", "node"),
        Column::state("Health", "status"),
        share("CPU", "cpuPercent").wide(),
        share("Memory", "memoryPercent"),
        share("Disk", "diskPercent"),
        bytes("Disk free", "diskFreeBytes").wide(),
    ];
    let table = Table::new(visit, "nodes", columns).link(|node| visit.to("/nodes").below(node.text("node")));
    let problems = nodes.iter().flat_map(|node| node.items("checks")).filter(|check| check["result"] != "ok");
    let notable = ["degraded", "unhealthy", "down"]
        .map(|status| (nodes.iter().filter(|node| node["status"] == status).count(), status));
    let is_well = nodes.iter().all(|node| node["status"] == "healthy");
    Ok(Tab {
        title: answer(nodes.len(), "node", &notable) + if is_well { ", healthy" } else { "" },
        details: "CPU is the average of the last five minutes".to_owned(),
        content: html! { (findings("Problems", problems)) section.sheet { (table.render(nodes)) } },
    })
}

async fn security(visit: &Visit) -> Result<Tab, Error> {
    let found = visit.read_json("report security", json!({})).await?;
    let warnings = found.items("findings").iter().filter(|finding| finding["result"] != "ok").count();
    let content = findings("Findings", found.items("findings"));
    Ok(Tab { title: answer(warnings, "security warning", &[]), details: String::new(), content })
}

/// A card with checks; nothing if there are none.
fn findings<'a>(title: &str, checks: impl IntoIterator<Item = &'a Value>) -> Markup {
    let items = html! {
        @for check in checks {
            li {
                div {
                    strong { (text::name(&text::capital(check.text("name")))) } " " span.quiet { (text::name(check.text("node"))) }
                    div { (text::message(check.text("detail"))) }
                    div.quiet { (text::message(check.text("nextStep"))) }
                }
                (state::badge(check.text("result")))
            }
        }
    };
    html! { @if !items.0.is_empty() { (parts::sheet(title, html! { ul.list { (items) } })) } }
}

/// `12.5 %`; empty if the share is not known.
fn percent(share: &Value) -> String {
    share.as_f64().map(|share| format!("{share:.1} %")).unwrap_or_default()
}

fn share<'a>(label: &'a str, key: &'a str) -> Column<'a> {
    Column::number(label, key).cell(move |row| html! { (percent(&row[key])) })
}

fn bytes<'a>(label: &'a str, key: &'a str) -> Column<'a> {
    Column::number(label, key).cell(move |row| html! { (row[key].as_u64().map(size).unwrap_or_default()) })
}
