//! Approvals: the list of open ones, and the form that decides one.

use std::collections::BTreeSet;

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::upload::Upload;
use fleet_core::{Error, ErrorKind};
use fleet_operations::accounts::views::Caller;
use fleet_operations::approvals::views::{Approval, ApprovalState};
use fleet_operations::approvals::{self, Decision, Grant, Which};
use fleet_operations::input::Text;
use fleet_operations::output::time_ms;
use fleet_operations::workflow_names::without_version;
use fleet_workflow::machine::effect::approval::{shown_lines, shown_text};
use maud::{Html, html};
use serde_json::{Value, json};

use super::workflow::test_mark;
use crate::action::{Action, BACK, back};
use crate::address::Address;
use crate::page::{Page, respond};
use crate::parts::form::{self, Filled, Form};
use crate::parts::table::{Column, Table};
use crate::parts::{self, Count, notice, state, text, time};
use crate::visit::{DONE, Visit};

const GRANT: Action =
    Action::new("approval_grant", &approvals::GRANT, ["Grant", "Grant the approval", "The approval is granted"]);
const DENY: Action =
    Action::new("approval_deny", &approvals::DENY, ["Deny", "Deny the approval", "The approval is denied"]);
pub(super) const ACTIONS: [Action; 2] = [GRANT, DENY];
/// The actions by their segments in an address.
const DECISIONS: [(&str, Action); 2] = [("grant", GRANT), ("deny", DENY)];
/// The parameter with the decision that a dialog asks about.
const CONFIRM: &str = "confirm";

/// Approvals that one page reads.
const READ_MAX: u32 = 500;
/// Approvals among which those of the visitor are searched for other pages.
const SEARCHED_MAX: u32 = 100;

/// Characters of details and data in a row of the inbox.
const SUMMARY_MAX: usize = 300;

/// Whether `approval` names `caller` or its role. Holders of certificates may decide all approvals.
fn is_for(approval: &Approval, caller: &Caller) -> bool {
    let is_named = approval.approvers.iter().any(|one| one.eq_ignore_ascii_case(&caller.name) || *one == caller.role);
    approval.approvers.is_empty() || is_named || !matches!(caller.kind.as_str(), "key" | "user")
}

/// The oldest open approvals that the visitor may decide, and whether there may be more.
pub(crate) async fn for_visitor(visit: &Visit) -> Option<(Vec<Approval>, bool)> {
    if visit.trouble().is_some() || !visit.may(&approvals::GRANT) {
        return None;
    }
    let page = approvals::Page { job: Text::default(), limit: SEARCHED_MAX, page: String::new() };
    let mut found = Box::pin(visit.glance(approvals::LIST, page)).await?;
    if !found.approvals.is_empty() {
        let caller = visit.caller().await?;
        found.approvals.retain(|approval| is_for(approval, caller));
    }
    Some((found.approvals, found.next.is_some()))
}

/// The number of jobs with an open approval.
pub(super) async fn waiting_jobs(visit: &Visit) -> Count {
    let page = approvals::Page { job: Text::default(), limit: READ_MAX, page: String::new() };
    let Some(found) = Box::pin(visit.glance(approvals::LIST, page)).await else { return Count::Unknown };
    let jobs: BTreeSet<_> = found.approvals.iter().map(|approval| &approval.job_id).collect();
    Count::of(jobs.len(), found.next.is_some())
}

pub(super) fn address(visit: &Visit, approval: &Approval) -> Address {
    visit.to("/approvals").below(approval.approval_id.as_deref().unwrap_or_default())
}

/// The question, and whether a test run asks it.
pub(super) fn question(approval: &Approval) -> Html {
    html! { (text::name(&approval.title)) " " (test_mark(&approval.workflow)) }
}

/// The details and the shown data on one line.
fn summary(approval: &Approval) -> String {
    let lines = approval.shown.as_ref().map(shown_lines).unwrap_or_default();
    approval.description.as_deref().into_iter().chain(lines.lines()).collect::<Vec<_>>().join(" · ")
}

/// The buttons in the inbox.
fn row_buttons(visit: &Visit, approval: &Approval) -> Html {
    if !approval.form.is_null() {
        return html! { a.button.small href=(address(visit, approval)) { "Review" } };
    }
    let dialog = |decision: &str| address(visit, approval).with(CONFIRM, decision).with(BACK, visit.here());
    html! { @for (decision, action) in DECISIONS { a.button.small href=(dialog(decision)) data-dialog { (action.label) } " " } }
}

/// The data that the task has chosen for the approvers.
fn shown(visit: &Visit, approval: &Approval) -> Html {
    // A stranger may have written the value, so it decides neither the target nor the text of the link.
    let files = || visit.to("/jobs").below(approval.job_id.as_deref().unwrap_or_default()).with("tab", "files");
    let cell = |value: &Value| {
        let is_reference = value.as_str().and_then(Upload::parse).is_some();
        html! { bdi.lines { (shown_text(value)) } @if is_reference { " · " a href=(files()) { "Files of this job" } } }
    };
    let Some(data) = &approval.shown else { return html! {} };
    html! { div.shown { (parts::facts(data.iter().map(|(label, value)| (label.as_str(), cell(value))))) } }
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let page = approvals::Page { job: Text::default(), limit: READ_MAX, page: visit.query("page").to_owned() };
    let found = visit.read(approvals::LIST, page).await?;
    let caller = visit.caller().await;
    let shows_all = !visit.query("all").is_empty() || !visit.may(&approvals::GRANT);
    let mut approvals = found.approvals.clone();
    approvals.retain(|approval| shows_all || caller.is_none_or(|caller| is_for(approval, caller)));
    let columns = vec![
        Column::new("Question", "title", |row: &Approval| json!(row.title)).cell(|row| {
            html! { (question(row)) bdi.data.quiet { (text::short(&summary(row), SUMMARY_MAX)) } }
        }),
        Column::new("Workflow", "workflow", |row: &Approval| json!(row.workflow)).wide(),
        Column::new("Approvers", "approvers", |row: &Approval| json!(row.approvers)).wide(),
        Column::time("Asked", "openedAt", &visit, |row: &Approval| json!(row.opened_at)).wide(),
        Column::time("Due", "dueAt", &visit, |row: &Approval| json!(row.due_at)).wide(),
        Column::buttons(|row: &Approval| {
            html! { @if visit.may(&approvals::GRANT) && caller.is_none_or(|caller| is_for(row, caller)) { (row_buttons(&visit, row)) } }
        }),
    ];
    let empty = notice::empty("Nothing to decide", "A workflow asks a person with `call: approval`.", html! {});
    let link = |approval: &Approval| address(&visit, approval);
    let others = found.approvals.len() - approvals.len();
    let title = match approvals.len() {
        count if others > 0 => format!("{} for you, {others} for others", text::count(count, "open approval")),
        0 => "No open approvals".to_owned(),
        _ if found.next.is_some() => "Open approvals".to_owned(),
        count => text::count(count, "open approval"),
    };
    let own = found.approvals.iter().filter(|approval| caller.is_none_or(|caller| is_for(approval, caller))).count();
    let is_part = found.next.is_some() || !visit.query("page").is_empty();
    let views = [
        (Count::of(own, is_part).behind("For you"), visit.to("/approvals"), !shows_all),
        (Count::of(found.approvals.len(), is_part).behind("All"), visit.to("/approvals").with("all", "yes"), shows_all),
    ];
    let content = html! {
        (parts::heading(&title, html! {}, html! {}))
        section.sheet {
            @if visit.may(&approvals::GRANT) { (parts::tabs("Whose approvals", views)) }
            (Table::new(&visit, "approvals", columns).link(link).next(found.next.as_deref()).empty(empty).render(&approvals))
        }
    };
    Ok(Page::new("Inbox", content).live(&["approval"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let approval = visit.read(approvals::GET, Which { approval: visit.segment("approval").to_owned() }).await?;
    let is_simple = approval.state == ApprovalState::Open && approval.form.is_null() && visit.may(&approvals::GRANT);
    if let Some((decision, action)) =
        DECISIONS.iter().find(|(decision, _)| is_simple && *decision == visit.query(CONFIRM))
    {
        return Ok(confirmation(&visit, &approval, decision, action));
    }
    Ok(page(&visit, &approval, None).await.live(&["approval"]))
}

/// The dialog for a button of the inbox. It repeats the question, because rows can move under the pointer.
fn confirmation(visit: &Visit, approval: &Approval, decision: &str, action: &Action) -> Page {
    let content = html! {
        form.ask method="post" action=(address(visit, approval).below(decision).with(BACK, back(visit))) {
            (visit.token_field())
            h1 { (text::message(&approval.title)) " " (test_mark(&approval.workflow)) }
            @if let Some(description) = &approval.description { p.lines { (description) } }
            (shown(visit, approval))
            label.field { "Note" input name="note" maxlength="4096"; }
            div.buttons {
                button.main { (action.title) }
                a.button href=(back(visit)) data-close { "Back" }
                span.hint { "The decision is final." }
            }
        }
    };
    Page::new(action.title, content)
}

async fn page(visit: &Visit, approval: &Approval, refused: Option<(&Filled, &Error)>) -> Page {
    let job = html! { a.button href=(visit.to("/jobs").below(approval.job_id.as_deref().unwrap_or_default())) { "Open the job" } };
    let (others, has_more) = for_visitor(visit).await.unwrap_or((Vec::new(), true));
    let next = others.iter().find(|other| other.approval_id != approval.approval_id);
    let buttons = html! {
        @if let Some(next) = next { a.button.main[approval.state != ApprovalState::Open] href=(address(visit, next)) { "Next approval" } }
        (job)
    };
    let content = html! {
        (parts::heading(without_version(&approval.workflow), state::badge(&approval.state), buttons))
        @if approval.state == ApprovalState::Open { (card(visit, approval, refused).await) }
        @else {
            @if let Some((_, error)) = refused { (notice::error(error, html! {})) }
            section.sheet { (decision(visit, approval)) (shown(visit, approval)) }
            @if next.is_none() {
                p.quiet { @if has_more { a href=(visit.to("/approvals")) { "Open the inbox" } } @else { "No other approval waits for you." } }
            }
        }
    };
    Page::new(&approval.title, content)
}

/// The result of an approval that is no longer open.
pub(super) fn decision(visit: &Visit, approval: &Approval) -> Html {
    html! {
        (text::name(&approval.title)) " " (state::badge(&approval.state))
        @if let Some(person) = &approval.decided_by { " by " (visit.person(person)) }
        @if approval.overridden { " as an override" }
        " " span.quiet { (time::relative(time_ms(&approval.decided_at), visit.now_ms())) }
        @if let Some(note) = &approval.note { ": " (text::name(note)) }
    }
}

/// An open approval with its form. `refused` has the fields and the error of the visitor's last attempt.
pub(super) async fn card(visit: &Visit, approval: &Approval, refused: Option<(&Filled, &Error)>) -> Html {
    let (id, form) = (approval.approval_id.as_deref().unwrap_or_default(), Form::new(&approval.form, "data", "Data"));
    let filled = refused.map_or_else(|| form.filled(&Value::Null), |(filled, _)| filled.clone());
    let return_to = if refused.is_some() { back(visit) } else { visit.here() };
    let target = |decision: &str| visit.to("/approvals").below(id).below(decision).with(BACK, &return_to);
    let other = visit.caller().await.filter(|caller| !is_for(approval, caller));
    let may_override = other.is_some_and(|caller| matches!(caller.role.as_str(), "operator" | "admin"));
    html! {
        section.notice.waiting.approval #{ "approval-" (id) } {
            h2 { (text::message(&approval.title)) " " (test_mark(&approval.workflow)) }
            @if let Some(description) = &approval.description { p.lines { (description) } }
            (shown(visit, approval))
            p.quiet {
                "Asked " (time::relative(time_ms(&approval.opened_at), visit.now_ms()))
                @if let Some(due) = time_ms(&approval.due_at) { " · due " (time::relative(Some(due), visit.now_ms())) }
                @if !approval.approvers.is_empty() { " · for " (text::name(&approval.approvers.join(", "))) }
            }
            @if let Some((_, error)) = refused { (notice::error(error, html! {})) }
            @if other.is_some() && !may_override { p { "Only its approvers can decide it." } }
            @else if visit.may(&approvals::GRANT) {
                form.fields method="post" action=(target("grant")) data-deliberate {
                    (visit.token_field())
                    @if !approval.form.is_null() { (form.render(&format!("form-{id}"), &filled)) }
                    label.field { "Note" input name="note" maxlength="4096" value=[filled.get("note")]; }
                    @if may_override { label.choice { input type="checkbox" name="override" required; " Decide in place of the approvers (emergency)" } }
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
        Ok((
            action,
            filled,
            visit.read(approvals::GET, Which { approval: visit.segment("approval").to_owned() }).await?,
        ))
    };
    let (action, filled, approval) = match read.await {
        Ok(read) => read,
        Err(error) => return respond(&visit, Err(error)).await,
    };
    let decided = async {
        let (id, note) =
            (approval.approval_id.clone().unwrap_or_default(), filled.get("note").cloned().unwrap_or_default());
        let decision = Decision { approval: id, note, is_override: filled.contains_key("override") };
        if action.id == DENY.id {
            return visit.call(approvals::DENY, decision).await;
        }
        let data = if approval.form.is_null() {
            Value::Null
        } else {
            Form::new(&approval.form, "data", "Data").read(&filled)?
        };
        visit.call(approvals::GRANT, Grant { decision, data: Some(data).filter(|data| !data.is_null()) }).await
    };
    match decided.await {
        Ok(_) => Redirect::to(&back(&visit).with(DONE, action.id).to_string()).into_response(),
        Err(error) => respond(&visit, Ok(page(&visit, &approval, Some((&filled, &error))).await.failing(&error))).await,
    }
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn list_has_the_approvals_of_name_or_role() {
        let caller = |kind: &str| {
            Caller::from(&v1::Caller {
                kind: kind.into(),
                name: "ann".into(),
                role: "approver".into(),
                ..v1::Caller::default()
            })
        };
        let by = |approvers: &[&str]| Approval {
            approvers: approvers.iter().map(|name| (*name).to_owned()).collect(),
            ..Approval::default()
        };
        assert!([&[][..], &["ann"], &["bob", "approver"]].iter().all(|names| is_for(&by(names), &caller("user"))));
        assert!(!is_for(&by(&["bob"]), &caller("user")) && is_for(&by(&["bob"]), &caller("certificate")));
    }
}
