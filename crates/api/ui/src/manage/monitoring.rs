//! How a site is doing: the health of its nodes, reports, slow steps and event streams. Each is a tab.

mod performance;
mod reports;
mod streams;

use fleet_core::Error;
use fleet_operations::checks::views::{Check, CheckResult, HealthStatus};
use fleet_operations::members::sites::views::SiteState;
use fleet_operations::monitor::views::NodeHealth;
use fleet_operations::monitor::views::reports::percent;
use fleet_operations::monitor::{HEALTH, Nodes, PERF, REPORT, SECURITY, STREAMS};
use fleet_operations::{Declaration, Nothing, Operation};
use fleet_protocol::text::size;
use maud::{Html, html};
use serde_json::json;

use super::{answer, only_here};
use crate::address::Address;
use crate::page::Page;
use crate::parts;
use crate::parts::table::{Column, Table};
use crate::visit::Visit;

/// The value of the parameter `tab`, the label, and the operation. The first tab is the default.
const TABS: [(&str, &str, Declaration); 6] = [
    ("", "Health", HEALTH.declaration),
    ("report", "Report", REPORT.declaration),
    ("capacity", "Capacity", REPORT.declaration),
    ("performance", "Performance", PERF.declaration),
    ("streams", "Streams", STREAMS.declaration),
    ("security", "Security", SECURITY.declaration),
];

/// The content of a tab.
struct Tab {
    title: String,
    details: String,
    content: Html,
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
    // Of a report, a team may read only the counts of its jobs.
    let is_team = visit
        .caller()
        .await
        .is_some_and(|caller| !(caller.scope.namespaces.is_empty() && caller.scope.queues.is_empty()));
    let tabs = TABS.into_iter().filter(|(tab, _, operation)| visit.may(operation) && (tab.is_empty() || !is_team));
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
async fn read<Input, Output: 'static>(
    visit: &Visit,
    operation: Operation<Input, Output>,
    input: Input,
) -> Result<Output, Error> {
    if visit.site().is_some_and(|site| site.state == SiteState::Leaderless) {
        visit.call(operation, input).await
    } else {
        visit.read(operation, input).await
    }
}

async fn health(visit: &Visit) -> Result<Tab, Error> {
    let nodes = read(visit, HEALTH, Nodes { all: true }).await?.nodes;
    let columns = vec![
        Column::new("Node", "node", |row: &NodeHealth| json!(row.node)),
        Column::state("Health", "status", |row: &NodeHealth| json!(row.status)),
        share("Processor", "cpuPercent", |row: &NodeHealth| row.cpu_percent).wide(),
        share("Memory", "memoryPercent", |row: &NodeHealth| row.memory_percent),
        share("Disk", "diskPercent", |row: &NodeHealth| row.disk_percent),
        bytes("Disk free", "diskFreeBytes", |row: &NodeHealth| row.disk_free_bytes).wide(),
    ];
    let table = Table::new(visit, "nodes", columns).link(|node| visit.to("/nodes").below(&node.node));
    let problems = nodes.iter().flat_map(|node| &node.checks).filter(|check| check.result != CheckResult::Ok);
    let notable = [HealthStatus::Degraded, HealthStatus::Unhealthy, HealthStatus::Down];
    let notable =
        notable.each_ref().map(|status| (nodes.iter().filter(|node| node.status == *status).count(), status.as_str()));
    let is_well = nodes.iter().all(|node| node.status == HealthStatus::Healthy);
    Ok(Tab {
        title: answer(nodes.len(), "node", &notable) + if is_well { ", healthy" } else { "" },
        details: "CPU is the average of the last five minutes".to_owned(),
        content: html! { (findings("Problems", problems)) section.sheet { (table.render(&nodes)) } },
    })
}

async fn security(visit: &Visit) -> Result<Tab, Error> {
    let found = visit.read(SECURITY, Nothing {}).await?;
    let warnings = found.findings.iter().filter(|finding| finding.result != CheckResult::Ok).count();
    let content = findings("Findings", &found.findings);
    Ok(Tab { title: answer(warnings, "security warning", &[]), details: String::new(), content })
}

/// A card with checks; nothing if there are none.
fn findings<'a>(title: &str, checks: impl IntoIterator<Item = &'a Check>) -> Html {
    let items = html! { @for check in checks { (super::sites::health::item(check)) } };
    html! { @if !parts::is_empty(&items) { (parts::sheet(title, html! { ul.list { (items) } })) } }
}

fn share<'a, Row: 'a>(label: &'a str, key: &'a str, value: fn(&Row) -> Option<f64>) -> Column<'a, Row> {
    Column::number(label, key, move |row: &Row| json!(value(row))).cell(move |row| html! { (percent(value(row))) })
}

fn bytes<'a, Row: 'a>(label: &'a str, key: &'a str, value: fn(&Row) -> Option<u64>) -> Column<'a, Row> {
    Column::number(label, key, move |row: &Row| json!(value(row)))
        .cell(move |row| html! { (value(row).map(size).unwrap_or_default()) })
}
