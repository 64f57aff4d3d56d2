//! The users and roles of the site.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{answer, count_in, extended, only_here, settings, shown_once};
use crate::action::{Action, Look, Reversal, Then};
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::json_table::{Column, Table};
use crate::parts::{notice, text};
use crate::visit::Visit;

const CREATE: Action = Action {
    fields: &["name", "role"],
    more_fields: &["scope"],
    keywords: || {
        let description = "`viewer`, `approver`, `developer`, `operator`, `admin`, or a role of the site.";
        json!({ "role": { "description": description } })
    },
    then: Then::Show(password),
    ..Action::new(
        "user_create",
        &fleet_operations::users::CREATE,
        ["New user", "Create the user", "The user is created"],
    )
};
const CHANGE: Action = Action {
    fields: &["role"],
    more_fields: &["scope"],
    keywords: CREATE.keywords,
    current_json: Some(("user list", |found, fixed| {
        found.items("users").iter().find(|user| user["name"] == fixed["user"]).cloned().unwrap_or_default()
    })),
    prepare: |input| super::restore_defaults(input, &json!({ "scope": {} })),
    ..Action::new("user_set", &fleet_operations::users::SET, ["Change", "Change the user", "The user is changed"])
};
const DISABLE: Action = Action {
    prepare: |input| drop(input.insert("disabled".to_owned(), true.into())),
    reversal: Reversal::Undo("user_enable"),
    ..Action::new(
        "user_disable",
        &fleet_operations::users::SET,
        ["Disable", "Disable the user", "The user cannot sign in"],
    )
};
const ENABLE: Action = Action {
    prepare: |input| drop(input.insert("disabled".to_owned(), false.into())),
    reversal: Reversal::Undo("user_disable"),
    ..Action::new(
        "user_enable",
        &fleet_operations::users::SET,
        ["Enable", "Enable the user", "The user can sign in again"],
    )
};
const RESET: Action = Action {
    reversal: Reversal::Final("The old password stops working, and the user's sessions end."),
    then: Then::Show(password),
    ..Action::new(
        "user_reset",
        &fleet_operations::users::RESET,
        ["New password", "Replace the password", "The password is replaced"],
    )
};
const SET_ROLE: Action = Action {
    fields: &["name", "actions"],
    ..Action::new(
        "role_set",
        &fleet_operations::users::ROLE_SET,
        ["Set a role", "Create or replace the role", "The role is set"],
    )
};
const DELETE_ROLE: Action = Action {
    reversal: Reversal::Final("Existing keys keep the role's actions."),
    ..Action::new(
        "role_delete",
        &fleet_operations::users::ROLE_DELETE,
        ["Delete", "Delete the role", "The role is deleted"],
    )
};
pub(super) const ACTIONS: &[Action] = &[CREATE, CHANGE, DISABLE, ENABLE, RESET, SET_ROLE, DELETE_ROLE];

fn password(_: &Visit, user: &Value, _: &Filled) -> Markup {
    html! { p { "The password of " strong { (text::name(user.text("name"))) } ":" } (shown_once(user.text("password"))) }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Users and roles") {
        return Ok(page);
    }
    let known = visit.read_json("role list", json!({})).await?;
    let found = if visit.may_json("user list") { Some(visit.read_json("user list", json!({})).await?) } else { None };
    let rows = extended(found.as_ref().map_or(&[], |found| found.items("users")), |user| {
        let state = if user.flag("disabled") { "disabled" } else { "active" };
        json!({ "state": state, "appliesTo": settings::scope(&user["scope"]) })
    });
    let title = match found {
        Some(_) => answer(rows.len(), "user", &[(count_in(&rows, &["disabled"]), "disabled")]),
        None => answer(known.items("roles").len(), "role", &[]),
    };
    let content = html! {
        (settings::top(&visit, &title, CREATE.button(&visit, &[], Look::Main)))
        @if found.is_some() { section.sheet { (users(&visit, &rows)) } }
        (settings::section("Roles", SET_ROLE.button(&visit, &[], Look::Small), roles(&visit, known.items("roles"))))
    };
    Ok(Page::new("Users and roles", content).live(&[]))
}

fn users(visit: &Visit, rows: &[Value]) -> Markup {
    let columns = vec![
        Column::new("User", "name"),
        Column::new("Role", "role"),
        Column::new("Applies to", "appliesTo").wide(),
        Column::state("State", "state"),
        Column::time("Created", "createdAt", visit).wide(),
        Column::buttons(|user| {
            let switch = if user.flag("disabled") { ENABLE } else { DISABLE };
            html! { @for action in [CHANGE, switch, RESET] { (action.button(visit, &[("user", user.text("name"))], Look::Small)) } }
        }),
    ];
    let next_step = "A user signs in to these pages with a password.";
    let empty = notice::empty("No users yet", next_step, CREATE.button(visit, &[], Look::Plain));
    Table::new(visit, "users", columns).empty(empty).render(rows)
}

fn roles(visit: &Visit, roles: &[Value]) -> Markup {
    html! {
        ul.list {
            @for role in roles {
                li {
                    details {
                        summary {
                            strong { (text::name(role.text("name"))) } " "
                            span.quiet { (text::count(role.items("actions").len(), "action")) }
                        }
                        p.quiet { (text::message(&plain(&role["actions"]))) }
                    }
                    @if role.flag("builtIn") { span.quiet { "built in" } }
                    @if role.flag("deployedOnly") { span.quiet { "only deployed workflows" } }
                    @else { (DELETE_ROLE.button(visit, &[("name", role.text("name"))], Look::Small)) }
                }
            }
        }
    }
}
