//! The visitor, this node, join tokens, policies and subscriptions; and the frame that keys and users share with them.

mod actions;

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

pub(super) use self::actions::ACTIONS;
use self::actions::{DELETE_POLICY, REVOKE_TOKEN, SET_POLICY, SIGN_OUT, SUBSCRIBE, UNSUBSCRIBE};
use super::only_here;
use crate::action::{self, Look};
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

/// Label, path and operation.
const TABS: [[&str; 3]; 3] =
    [["General", "/settings", "whoami"], ["API keys", "/keys", "key list"], ["Users and roles", "/users", "role list"]];

/// The heading and the tabs.
pub(super) fn top(visit: &Visit, title: &str, buttons: Markup) -> Markup {
    let (here, allowed) = (visit.here(), TABS.into_iter().filter(|[.., operation]| visit.may_json(operation)));
    html! {
        (parts::heading(title, html! {}, buttons))
        (parts::tabs("Settings", allowed.map(|[label, path, _]| (label, visit.to(path), here.path() == path))))
    }
}

/// What the `scope` of a caller includes.
pub(super) fn scope(scope: &Value) -> String {
    let limited = ["namespaces", "queues", "sites"].into_iter().filter(|kind| !scope.items(kind).is_empty());
    let limits: Vec<_> = limited.map(|kind| format!("{kind}: {}", plain(&scope[kind]))).collect();
    if limits.is_empty() { "everything".to_owned() } else { limits.join("; ") }
}

/// A card with a button beside its title.
pub(super) fn section(title: &str, button: Markup, content: Markup) -> Markup {
    html! { section.sheet { div.title { h2 { (title) } div.buttons.end { (button) } } (content) } }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Settings") {
        return Ok(page);
    }
    let (caller, tokens, policies, subscriptions) = tokio::join!(
        Box::pin(visit.call_json("whoami", json!({}))),
        Box::pin(tokens(&visit)),
        Box::pin(policies(&visit)),
        Box::pin(subscriptions(&visit)),
    );
    let caller = caller?;
    let has_session = caller["kind"] == "user" || !visit.token().is_empty();
    let sign_out = html! { @if has_session { (SIGN_OUT.button(&visit, &[], Look::Plain)) } };
    let content = html! {
        (top(&visit, "Settings", sign_out))
        div.columns {
            div.stack { (parts::sheet("You", visitor(&visit, &caller))) (tokens) (policies) (subscriptions) }
            (parts::sheet("This node", node(&visit)))
        }
    };
    Ok(Page::new("Settings", content).live(&[]))
}

fn visitor(visit: &Visit, caller: &Value) -> Markup {
    let access = match caller.text("kind") {
        "user" => "a user's session",
        "key" => "an API key",
        "certificate" => "a certificate",
        "development" => "no sign-in: this is a development fleet",
        other => other,
    };
    parts::facts([
        ("Name", text::name(caller.text("name"))),
        ("Role", text::name(caller.text("role"))),
        ("Applies to", text::name(&scope(&caller["scope"]))),
        ("Access with", html! { (access) }),
        ("Expires", time::relative(caller.time("expiresAt"), visit.now_ms())),
    ])
}

fn node(visit: &Visit) -> Markup {
    let facts = [("Name", "node"), ("Site", "/site/name"), ("Version", "version"), ("Fleet", "fleetId")];
    html! {
        (parts::facts(facts.map(|(label, key)| (label, text::name(visit.status_json().text(key))))))
        div.foot { a href="/api/v1/docs" { "HTTP API" } a href="/ui/parts" { "Components of these pages" } }
    }
}

/// The result of an operation without input; `None` if the visitor may not read it.
async fn read(visit: &Visit, operation: &str) -> Option<Result<Value, Error>> {
    if visit.may_json(operation) { Some(visit.read_json(operation, json!({})).await) } else { None }
}

/// The table `name` for the member of that name, or why it could not be read.
fn table(visit: &Visit, name: &str, columns: Vec<Column<'_>>, found: &Result<Value, Error>, none: &str) -> Markup {
    match found {
        Ok(found) => Table::new(visit, name, columns)
            .without_search()
            .empty(html! { p.quiet { (none) } })
            .render(found.items(name)),
        Err(error) => notice::error(error, html! {}),
    }
}

async fn tokens(visit: &Visit) -> Markup {
    let Some(found) = read(visit, "token list").await else { return html! {} };
    let columns = vec![
        Column::new("Token", "tokenId"),
        Column::new("Site", "site").wide(),
        Column::number("Uses left", "usesLeft"),
        Column::time("Expires", "expiresAt", visit),
        Column::buttons(|token| REVOKE_TOKEN.button(visit, &[("token", token.text("tokenId"))], Look::Small)),
    ];
    let table = table(visit, "tokens", columns, &found, "No token is valid. A machine needs one to join the fleet.");
    section("Join tokens", action::button_of("add_machine", visit, &[], Look::Small), table)
}

/// The limits of a policy in words.
fn limits(policy: &Value) -> String {
    let quota = policy["quota"].as_u64();
    let quota =
        quota.map(|most| format!("{} in {}", text::count(most, "start"), time::took(policy.number("periodMs"))));
    let calendar = policy["calendar"].is_object().then(|| format!("calendar {}", policy["calendar"]));
    let slots = policy["slots"].as_u64().map(|most| text::count(most, "slot"));
    let priority = policy["maxPriority"].as_u64().map(|highest| format!("priority up to {highest}"));
    quota.into_iter().chain(slots).chain(priority).chain(calendar).collect::<Vec<_>>().join(", ")
}

async fn policies(visit: &Visit) -> Markup {
    let Some(found) = read(visit, "policy list").await else { return html! {} };
    let columns = vec![
        Column::new("Namespace", "namespace"),
        Column::new("Capability", "capability"),
        Column::new("Limit", "quota").cell(|policy| html! { span.whole { (text::name(&limits(policy))) } }),
        Column::buttons(|policy| {
            DELETE_POLICY.button(visit, &["namespace", "capability"].map(|key| (key, policy.text(key))), Look::Small)
        }),
    ];
    let none = "None. A policy limits how many jobs of a namespace start, and when.";
    section("Policies", SET_POLICY.button(visit, &[], Look::Small), table(visit, "policies", columns, &found, none))
}

async fn subscriptions(visit: &Visit) -> Markup {
    let Some(found) = read(visit, "event subscriptions").await else { return html! {} };
    let columns = vec![
        Column::new("From site", "site"),
        Column::new("Event types", "types"),
        Column::buttons(|row| UNSUBSCRIBE.button(visit, &[("from", row.text("site"))], Look::Small)),
    ];
    let table =
        table(visit, "subscriptions", columns, &found, "None. A subscription brings events of another site here.");
    section("Event subscriptions", SUBSCRIBE.button(visit, &[], Look::Small), table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scope_names_only_its_limits() {
        assert_eq!(scope(&json!({ "namespaces": [], "queues": [] })), "everything");
        assert_eq!(scope(&json!({ "namespaces": ["a", "b"], "sites": ["hq"] })), "namespaces: a, b; sites: hq");
    }
}
