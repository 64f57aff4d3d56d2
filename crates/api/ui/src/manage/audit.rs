//! The audit log, the newest entry first, and its verification.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::only_here;
use crate::action::{Action, Look, Then};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// Entries that are searched, sorted and exported at a time.
const ENTRIES_READ: u64 = 1_000;

const VERIFY: Action = Action {
    then: Then::Show(verdict),
    ..Action::new(
        "audit_verify",
        &fleet_operations::audit::VERIFY,
        ["Verify", "Verify the audit log", "Verification of the audit log"],
    )
};
pub(super) const ACTIONS: &[Action] = &[VERIFY];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Audit log") {
        return Ok(page);
    }
    let before = visit.query("page").parse::<u64>().ok();
    let after = before.map(|before| before.saturating_sub(ENTRIES_READ + 1));
    let found = visit.read_json("audit list", json!({ "after": after, "limit": ENTRIES_READ })).await?;
    let is_wanted = |entry: &&Value| before.is_none_or(|before| entry.number("number") < before);
    let rows: Vec<Value> = found.items("entries").iter().filter(is_wanted).rev().cloned().collect();
    let oldest = rows.last().map_or(0, |entry| entry.number("number"));
    let next = Value::from((oldest > 1 && rows.len() as u64 == ENTRIES_READ).then(|| oldest.to_string()));
    let columns = vec![
        Column::new("Action", "action").narrow().cell(|entry| {
            html! { (text::name(entry.text("action"))) @if entry.number("count") > 1 { span.quiet { " ×" (entry.number("count")) } } }
        }),
        Column::new("Object", "object").wide(),
        Column::new("Who", "caller"),
        Column::new("From", "source").narrow().wide(),
        Column::state("Result", "outcome").cell(|entry| match entry.text("outcome") {
            "ok" => state::badge("ok"),
            error => html! { span.state.faulted title=(error) { span.phone { "failed" } span.wide { (state::word(error)) } } },
        }),
        Column::new("Node", "node").narrow().wide(),
        Column::time("When", "at", &visit),
        Column::number("Number", "number").wide(),
        Column::new("Count", "count").hidden(),
        Column::new("Hash", "hash").hidden(),
    ];
    let empty = notice::empty("No entries", "Each change of the site appears here with its caller.", html! {});
    let details = html! {
        @if let Some(newest) = rows.first() {
            span.quiet { "Entries " (text::number(oldest)) " to " (text::number(newest.number("number"))) }
        }
    };
    let content = html! {
        (parts::heading("Audit log", details, VERIFY.button(&visit, &[], Look::Main)))
        section.sheet {
            (Table::new(&visit, "entries", columns).next(&next).empty(empty).render(&rows))
            @if next.is_string() || before.is_some() { p.hint { "Search, sorting and export cover 1,000 entries at a time." } }
        }
    };
    Ok(Page::new("Audit log", content).live(&[]))
}

fn verdict(_: &Visit, result: &Value, _: &Filled) -> Markup {
    let copies = result.items("copies");
    let problems = copies.iter().filter(|copy| copy["problem"].is_string()).count();
    html! {
        @if problems == 0 { p { strong { "No entry was changed or deleted." } } }
        @else { (notice::fault(html! { "The log is wrong or unchecked on " (text::count(problems, "node")) }, html! {}, html! {})) }
        ul.list {
            @for copy in copies {
                li {
                    div {
                        strong { (text::name(copy.text("node"))) } ": "
                        @match copy["problem"].as_str() {
                            Some(problem) => (text::message(problem)),
                            None if copy.number("last") == 0 => "no entries",
                            None => { "entries " (text::number(copy.number("first"))) " to " (text::number(copy.number("last"))) }
                        }
                    }
                    (state::badge(if copy["problem"].is_string() { "failed" } else { "ok" }))
                }
            }
        }
    }
}
