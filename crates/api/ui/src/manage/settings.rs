//! The visitor, this node, join tokens, policies, grants and subscriptions; and the frame that keys and users share with them.

mod actions;

use fleet_core::Error;
use fleet_operations::accounts::grants::views::Grant;
use fleet_operations::accounts::policies::views::Policy;
use fleet_operations::accounts::views::Caller;
use fleet_operations::accounts::{grants, keys, policies, users};
use fleet_operations::events::views::Subscription;
use fleet_operations::members::tokens;
use fleet_operations::members::tokens::views::Token;
use fleet_operations::output::time_ms;
use fleet_operations::{Declaration, Nothing, Operation, events};
use fleet_protocol::scope::Scope;
use maud::{Html, html};
use serde::Serialize;
use serde_json::json;

pub(super) use self::actions::ACTIONS;
use self::actions::{
    ADD_GRANT, CHANGE_PASSWORD, DELETE_GRANT, DELETE_POLICY, REVOKE_TOKEN, SET_POLICY, SIGN_OUT, SUBSCRIBE, UNSUBSCRIBE,
};
use super::only_here;
use crate::action::{self, Look};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

/// Label, path and operation.
const TABS: [(&str, &str, &Declaration); 3] = [
    ("General", "/settings", &users::WHOAMI.declaration),
    ("API keys", "/keys", &keys::LIST.declaration),
    ("Users and roles", "/users", &users::ROLE_LIST.declaration),
];

/// The heading and the tabs.
pub(super) fn top(visit: &Visit, title: &str, buttons: Html) -> Html {
    let (here, allowed) = (visit.here(), TABS.into_iter().filter(|(.., operation)| visit.may(operation)));
    html! {
        (parts::heading(title, html! {}, buttons))
        (parts::tabs("Settings", allowed.map(|(label, path, _)| (label, visit.to(path), here.path() == path))))
    }
}

/// What the `scope` of a caller includes.
pub(super) fn scope(scope: &Scope) -> String {
    let lists = [("namespaces", &scope.namespaces), ("queues", &scope.queues), ("sites", &scope.sites)];
    let limited = lists.into_iter().filter(|(_, names)| !names.is_empty());
    let limits: Vec<_> = limited.map(|(kind, names)| format!("{kind}: {}", names.join(", "))).collect();
    if limits.is_empty() { "everything".to_owned() } else { limits.join("; ") }
}

/// A card with a button beside its title.
pub(super) fn section(title: &str, button: Html, content: Html) -> Html {
    html! { section.sheet { div.title { h2 { (title) } div.buttons.end { (button) } } (content) } }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Settings") {
        return Ok(page);
    }
    let (caller, tokens, policies, grants, subscriptions) = tokio::join!(
        Box::pin(visit.call(users::WHOAMI, Nothing {})),
        Box::pin(tokens(&visit)),
        Box::pin(policies(&visit)),
        Box::pin(grants(&visit)),
        Box::pin(subscriptions(&visit)),
    );
    let caller = caller?;
    let has_session = caller.kind == "user" || !visit.token().is_empty();
    let buttons = html! {
        @if caller.kind == "user" { (CHANGE_PASSWORD.button(&visit, &[], Look::Plain)) }
        @if has_session { (SIGN_OUT.button(&visit, &[], Look::Plain)) }
    };
    let content = html! {
        (top(&visit, "Settings", buttons))
        div.columns {
            div.stack { (parts::sheet("You", visitor(&visit, &caller))) (tokens) (policies) (grants) (subscriptions) }
            (parts::sheet("This node", node(&visit)))
        }
    };
    Ok(Page::new("Settings", content).live(&[]))
}

fn visitor(visit: &Visit, caller: &Caller) -> Html {
    let access = match caller.kind.as_str() {
        "user" => "a user's session",
        "key" => "an API key",
        "certificate" => "a certificate",
        "development" => "no sign-in: this is a development fleet",
        other => other,
    };
    parts::facts([
        ("Name", text::name(&caller.name)),
        ("Role", text::name(&caller.role)),
        ("Applies to", text::name(&scope(&caller.scope))),
        ("Access with", html! { (access) }),
        ("Expires", time::relative(time_ms(&caller.expires_at), visit.now_ms())),
    ])
}

fn node(visit: &Visit) -> Html {
    let status = visit.status().cloned().unwrap_or_default();
    let (site, fleet) = (status.site.unwrap_or_default().name, status.fleet_id.unwrap_or_default());
    let facts = [("Name", status.node), ("Site", site), ("Version", status.version), ("Fleet", fleet)];
    html! {
        (parts::facts(facts.map(|(label, value)| (label, text::name(&value)))))
        div.foot { a href="/api/v1/docs" { "HTTP API" } a href="/ui/parts" { "Components of these pages" } }
    }
}

/// The result of an operation without input; `None` if the visitor may not read it.
async fn read<Output: 'static>(visit: &Visit, operation: Operation<Nothing, Output>) -> Option<Result<Output, Error>> {
    if visit.may(&operation) { Some(visit.read(operation, Nothing {}).await) } else { None }
}

/// The table `name`, or why its rows could not be read.
fn table<Row: Serialize>(
    visit: &Visit,
    name: &str,
    columns: Vec<Column<'_, Row>>,
    rows: Result<Vec<Row>, Error>,
    none: &str,
) -> Html {
    match rows {
        Ok(rows) => Table::new(visit, name, columns).without_search().empty(html! { p.quiet { (none) } }).render(&rows),
        Err(error) => notice::error(&error, html! {}),
    }
}

async fn tokens(visit: &Visit) -> Html {
    let Some(found) = read(visit, tokens::LIST).await else { return html! {} };
    let columns = vec![
        Column::new("Token", "tokenId", |token: &Token| json!(token.token_id)),
        Column::new("Site", "site", |token: &Token| json!(token.site)).wide(),
        Column::number("Uses left", "usesLeft", |token: &Token| json!(token.uses_left)),
        Column::time("Expires", "expiresAt", visit, |token: &Token| json!(token.expires_at)),
        Column::buttons(|token: &Token| REVOKE_TOKEN.button(visit, &[("token", &token.token_id)], Look::Small)),
    ];
    let table = table(
        visit,
        "tokens",
        columns,
        found.map(|found| found.tokens),
        "No token is valid. A new node needs one to join the fleet.",
    );
    section("Join tokens", action::button_of("add_machine", visit, &[], Look::Small), table)
}

/// The limits of a policy in words.
fn limits(policy: &Policy) -> String {
    let period = time::took(policy.period_ms.unwrap_or_default());
    let quota = policy.quota.map(|most| format!("{} in {period}", text::count(most, "start")));
    let calendar = policy.calendar.is_object().then(|| format!("calendar {}", policy.calendar));
    let slots = policy.slots.map(|most| text::count(most, "slot"));
    let priority = policy.max_priority.map(|highest| format!("priority up to {highest}"));
    quota.into_iter().chain(slots).chain(priority).chain(calendar).collect::<Vec<_>>().join(", ")
}

async fn policies(visit: &Visit) -> Html {
    let Some(found) = read(visit, policies::LIST).await else { return html! {} };
    let columns = vec![
        Column::new("Namespace", "namespace", |policy: &Policy| json!(policy.namespace)),
        Column::new("Capability", "capability", |policy: &Policy| json!(policy.capability)),
        Column::new("Limit", "quota", |policy: &Policy| json!(policy.quota)).cell(|policy| {
            html! {
                span.whole { (text::name(&limits(policy))) }
                @for warning in &policy.warnings { div.small { (text::message(warning)) } }
            }
        }),
        Column::buttons(|policy: &Policy| {
            let fixed = [("namespace", policy.namespace.as_str()), ("capability", policy.capability.as_str())];
            DELETE_POLICY.button(visit, &fixed, Look::Small)
        }),
    ];
    let none = "None. A policy limits how many jobs of a namespace start, and when.";
    section(
        "Policies",
        SET_POLICY.button(visit, &[], Look::Small),
        table(visit, "policies", columns, found.map(|found| found.policies), none),
    )
}

async fn grants(visit: &Visit) -> Html {
    let Some(found) = read(visit, grants::LIST).await else { return html! {} };
    let columns = vec![
        Column::new("Kind", "kind", |grant: &Grant| json!(grant.kind)),
        Column::new("Name", "name", |grant: &Grant| json!(grant.name)),
        Column::new("From", "from", |grant: &Grant| json!(grant.from)),
        Column::new("To", "to", |grant: &Grant| json!(grant.grantee())),
        Column::buttons(|grant: &Grant| {
            let mut fixed = vec![("kind", grant.kind.as_str()), ("name", grant.name.as_str())];
            let optional = [("from", &grant.from), ("to", &grant.to), ("toSite", &grant.to_site)];
            fixed.extend(optional.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?))));
            DELETE_GRANT.button(visit, &fixed, Look::Small)
        }),
    ];
    let none = "None. A grant shares events, a queue, a secret or a workflow with a team or another site.";
    let table = table(visit, "grants", columns, found.map(|found| found.grants), none);
    section("Grants", ADD_GRANT.button(visit, &[], Look::Small), table)
}

async fn subscriptions(visit: &Visit) -> Html {
    let Some(found) = read(visit, events::SUBSCRIPTIONS).await else { return html! {} };
    let columns = vec![
        Column::new("From site", "site", |subscription: &Subscription| json!(subscription.site)),
        Column::new("Event types", "types", |subscription: &Subscription| json!(subscription.types)).cell(|subscription| {
            html! {
                (text::name(&subscription.types.join(", ")))
                @if let Some(refusal) = &subscription.refusal { div.small { (text::message(&text::capital(refusal))) } }
            }
        }),
        Column::buttons(|subscription: &Subscription| {
            UNSUBSCRIBE.button(visit, &[("from", &subscription.site)], Look::Small)
        }),
    ];
    let table = table(
        visit,
        "subscriptions",
        columns,
        found.map(|found| found.subscriptions),
        "None. A subscription brings events of another site here.",
    );
    section("Event subscriptions", SUBSCRIBE.button(visit, &[], Look::Small), table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scope_names_only_its_limits() {
        assert_eq!(scope(&Scope::default()), "everything");
        let limited = Scope { namespaces: vec!["a".into(), "b".into()], queues: Vec::new(), sites: vec!["hq".into()] };
        assert_eq!(scope(&limited), "namespaces: a, b; sites: hq");
    }
}
