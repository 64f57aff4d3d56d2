//! Approvals: the list of open ones, and the form that decides one.

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Error, ErrorKind};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::jobs::{self, workflow_of};
use crate::action::{Action, BACK, back};
use crate::fields::{Fields, plain};
use crate::page::{Page, respond};
use crate::parts::form::{self, Filled, Form};
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::{DONE, Visit};

const GRANT: Action = Action::new(
    "approval_grant",
    &fleet_operations::approvals::GRANT,
    ["Grant", "Grant the approval", "The approval is granted"],
);
const DENY: Action = Action::new(
    "approval_deny",
    &fleet_operations::approvals::DENY,
    ["Deny", "Deny the approval", "The approval is denied"],
);
pub(super) const ACTIONS: [Action; 2] = [GRANT, DENY];

/// Approvals that one page reads.
const READ_MAX: u32 = 500;

/// Whether `approval` names `caller` or its role. Holders of certificates may decide all approvals.
fn is_for(approval: &Value, caller: &Value) -> bool {
    let approvers = approval.items("approvers");
    let is_named = approvers.contains(&caller["name"]) || approvers.contains(&caller["role"]);
    approvers.is_empty() || is_named || !matches!(caller.text("kind"), "key" | "user")
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("approval list", json!({ "limit": READ_MAX, "page": visit.query("page") })).await?;
    let caller = visit.glance_json("whoami", json!({})).await;
    let shows_all = !visit.query("all").is_empty() || !visit.may_json("approval grant");
    let approvals: Vec<Value> =
        found.items("approvals").iter().filter(|approval| shows_all || is_for(approval, &caller)).cloned().collect();
    let columns = vec![
        Column::new("Question", "title"),
        Column::new("Workflow", "workflow").wide(),
        Column::new("Approvers", "approvers").wide(),
        Column::time("Asked", "openedAt", &visit).wide(),
        Column::time("Due", "dueAt", &visit),
    ];
    let empty = notice::empty("Nothing to decide", "A workflow asks a person with `call: approval`.", html! {});
    let link = |approval: &Value| visit.to("/approvals").below(approval.text("approvalId"));
    let others = found.items("approvals").len() - approvals.len();
    let title = match approvals.len() {
        count if others > 0 => format!("{} for you, {others} for others", text::count(count, "open approval")),
        0 => "No open approvals".to_owned(),
        _ if found["next"].is_string() => "Open approvals".to_owned(),
        count => text::count(count, "open approval"),
    };
    let views = [
        ("For you", visit.to("/approvals"), !shows_all),
        ("All", visit.to("/approvals").with("all", "yes"), shows_all),
    ];
    let content = html! {
        (parts::heading(&title, html! {}, html! {}))
        section.sheet {
            @if visit.may_json("approval grant") { (parts::tabs("Whose approvals", views)) }
            (Table::new(&visit, "approvals", columns).link(link).next(&found["next"]).empty(empty).render(&approvals))
        }
    };
    Ok(Page::new("Approvals", content).live(&["approval"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let approval = visit.read_json("approval get", json!({ "approval": visit.segment("approval") })).await?;
    Ok(page(&visit, &approval, None).live(&["approval"]))
}

fn page(visit: &Visit, approval: &Value, refused: Option<(&Filled, &Error)>) -> Page {
    let job = html! { a.button href=(jobs::address(visit, approval)) { "Open the job" } };
    let content = html! {
        (parts::heading(workflow_of(approval), state::badge(approval.text("state")), job))
        @if approval["state"] == "open" { (card(visit, approval, refused)) }
        @else {
            @if let Some((_, error)) = refused { (notice::error(error, html! {})) }
            section.sheet { (decision(visit, approval)) }
        }
    };
    Page::new(approval.text("title"), content)
}

/// The result of an approval that is no longer open.
pub(super) fn decision(visit: &Visit, approval: &Value) -> Markup {
    html! {
        (text::name(approval.text("title"))) " " (state::badge(approval.text("state")))
        @if let Some(person) = approval["decidedBy"].as_str() { " by " (text::name(person)) }
        @if approval.flag("override") { " as an override" }
        " " span.quiet { (time::relative(approval.time("decidedAt"), visit.now_ms())) }
        @if let Some(note) = approval["note"].as_str() { ": " (text::name(note)) }
    }
}

/// An open approval with its form. `refused` has the fields and the error of the visitor's last attempt.
pub(super) fn card(visit: &Visit, approval: &Value, refused: Option<(&Filled, &Error)>) -> Markup {
    let (id, form) = (approval.text("approvalId"), Form::new(&approval["form"], "data", "Data"));
    let filled = refused.map_or_else(|| form.filled(&Value::Null), |(filled, _)| filled.clone());
    let return_to = if refused.is_some() { back(visit) } else { visit.here() };
    let target = |decision: &str| visit.to("/approvals").below(id).below(decision).with(BACK, &return_to);
    let may_override = refused.is_some_and(|(_, error)| error.kind == ErrorKind::PermissionDenied);
    html! {
        section.notice.waiting.approval #{ "approval-" (id) } {
            h2 { (text::message(approval.text("title"))) }
            @if let Some(description) = approval["description"].as_str() { p.lines { (text::short(description, 10_000)) } }
            p.quiet {
                "Asked " (time::relative(approval.time("openedAt"), visit.now_ms()))
                @if let Some(due) = approval.time("dueAt") { " · due " (time::relative(Some(due), visit.now_ms())) }
                @if !approval.items("approvers").is_empty() { " · for " (text::name(&plain(&approval["approvers"]))) }
            }
            @if let Some((_, error)) = refused { (notice::error(error, html! {})) }
            @if visit.may_json("approval grant") {
                form.fields method="post" action=(target("grant")) data-deliberate {
                    (visit.token_field())
                    @if !approval["form"].is_null() { (form.render(&format!("form-{id}"), &filled)) }
                    label.field { "Note" input name="note" maxlength="4096" value=[filled.get("note")]; }
                    @if may_override { label.choice { input type="checkbox" name="override"; " Decide in place of the approvers (emergency)" } }
                    div.buttons {
                        button.main { (GRANT.label) }
                        button formaction=(target("deny")) formnovalidate { (DENY.label) }
                        span.hint { "The decision is final." }
                    }
                }
            }
        }
    }
}

pub(super) async fn decide(visit: Visit, body: Body) -> Response {
    let read = async {
        let action = match visit.segment("decision") {
            "grant" => GRANT,
            "deny" => DENY,
            _ => return Err(Error::new(ErrorKind::NotFound, "an approval is either granted or denied")),
        };
        let filled = form::posted(&fleet_http_server::read_body(body).await?);
        Ok((action, filled, visit.read_json("approval get", json!({ "approval": visit.segment("approval") })).await?))
    };
    let (action, filled, approval) = match read.await {
        Ok(read) => read,
        Err(error) => return respond(&visit, Err(error)).await,
    };
    let decided = async {
        let mut input = json!({ "approval": approval["approvalId"], "note": filled.get("note"), "override": filled.contains_key("override") });
        if action.id == GRANT.id && !approval["form"].is_null() {
            input["data"] = Form::new(&approval["form"], "data", "Data").read(&filled)?;
        }
        visit.call_json(action.operation().name, input).await
    };
    match decided.await {
        Ok(_) => Redirect::to(&back(&visit).with(DONE, action.id).to_string()).into_response(),
        Err(error) => respond(&visit, Ok(page(&visit, &approval, Some((&filled, &error))).failing(&error))).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_has_the_approvals_of_name_or_role() {
        let caller = |kind: &str| json!({ "kind": kind, "name": "ann", "role": "approver" });
        let by = |approvers: &[&str]| json!({ "approvers": approvers });
        assert!([&[][..], &["ann"], &["bob", "approver"]].iter().all(|names| is_for(&by(names), &caller("user"))));
        assert!(!is_for(&by(&["bob"]), &caller("user")) && is_for(&by(&["bob"]), &caller("certificate")));
    }
}
