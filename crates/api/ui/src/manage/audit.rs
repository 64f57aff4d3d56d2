//! The audit log, the newest entry first, and its verification.

use fleet_core::Error;
use fleet_operations::accounts::audit;
use fleet_operations::accounts::audit::views::{AuditCopies, AuditEntry};
use maud::{Html, html};
use serde_json::json;

use super::only_here;
use crate::action::{Action, Look, Show};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// Entries that are searched, sorted and exported at a time.
const ENTRIES_READ: u32 = 1_000;

const VERIFY: Action = Action::new(
    "audit_verify",
    &Show(audit::VERIFY, verdict),
    ["Verify", "Verify the audit log", "Verification of the audit log"],
);
pub(super) const ACTIONS: &[Action] = &[VERIFY];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Audit log") {
        return Ok(page);
    }
    let before = visit.query("page").parse::<u64>().ok();
    let after = before.map(|before| before.saturating_sub(u64::from(ENTRIES_READ) + 1));
    let mut rows = visit.read(audit::LIST, audit::Page { after, limit: ENTRIES_READ }).await?.entries;
    rows.retain(|entry| before.is_none_or(|before| entry.number < before));
    rows.reverse();
    let oldest = rows.last().map_or(0, |entry| entry.number);
    let next = (oldest > 1 && rows.len() == ENTRIES_READ as usize).then(|| oldest.to_string());
    let columns = vec![
        Column::new("Action", "action", |entry: &AuditEntry| json!(entry.action)).narrow().cell(|entry| {
            html! { (text::name(&entry.action)) @if entry.count > 1 { span.quiet { " ×" (entry.count) } } }
        }),
        Column::new("Object", "object", |entry: &AuditEntry| json!(entry.object)).wide(),
        Column::new("Who", "caller", |entry: &AuditEntry| json!(entry.caller)),
        Column::new("From", "source", |entry: &AuditEntry| json!(entry.source)).narrow().wide(),
        Column::state("Result", "outcome", |entry: &AuditEntry| json!(entry.outcome)).cell(|entry| match entry.outcome.as_str() {
            "ok" => state::badge("ok"),
            error => html! { span.state.faulted title=(error) { span.phone { "failed" } span.wide { (state::word(error)) } } },
        }),
        Column::new("Node", "node", |entry: &AuditEntry| json!(entry.node)).narrow().wide(),
        Column::time("When", "at", &visit, |entry: &AuditEntry| json!(entry.at)),
        Column::number("Number", "number", |entry: &AuditEntry| json!(entry.number)).wide(),
        Column::new("Count", "count", |entry: &AuditEntry| json!(entry.count)).hidden(),
        Column::new("Hash", "hash", |entry: &AuditEntry| json!(entry.hash)).hidden(),
    ];
    let empty = notice::empty("No entries", "Each change of the site appears here with its caller.", html! {});
    let details = html! {
        @if let Some(newest) = rows.first() {
            span.quiet { "Entries " (text::number(oldest)) " to " (text::number(newest.number)) }
        }
    };
    let content = html! {
        (parts::heading("Audit log", details, VERIFY.button(&visit, &[], Look::Main)))
        section.sheet {
            (Table::new(&visit, "entries", columns).next(next.as_deref()).empty(empty).render(&rows))
            @if next.is_some() || before.is_some() { p.hint { "Search, sorting and export cover 1,000 entries at a time." } }
        }
    };
    Ok(Page::new("Audit log", content).live(&[]))
}

fn verdict(_: &Visit, AuditCopies { copies }: &AuditCopies, _: &Filled) -> Html {
    let problems = copies.iter().filter(|copy| copy.problem.is_some()).count();
    html! {
        @if problems == 0 { p { strong { "No entry was changed or deleted." } } }
        @else { (notice::fault(html! { "The log is wrong or unchecked on " (text::count(problems, "node")) }, html! {}, html! {})) }
        ul.list {
            @for copy in copies {
                li {
                    div {
                        strong { (text::name(&copy.node)) } ": "
                        @match &copy.problem {
                            Some(problem) => (text::message(problem)),
                            None if copy.last == 0 => "no entries",
                            None => { "entries " (text::number(copy.first)) " to " (text::number(copy.last)) }
                        }
                    }
                    (state::badge(if copy.problem.is_some() { "failed" } else { "ok" }))
                }
            }
        }
    }
}
