//! The users and roles of the site.

use fleet_core::Error;
use fleet_operations::Nothing;
use fleet_operations::accounts::users;
use fleet_operations::accounts::views::{ChangedUser, Role, User};
use maud::{Html, html};
use serde_json::{Value, json};

use super::{answer, only_here, settings, shown_once};
use crate::action::{Action, Current, Look, Reversal, Show};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{notice, text};
use crate::visit::Visit;

const CREATE: Action = Action {
    fields: &["name", "role"],
    more_fields: &["scope"],
    keywords: || {
        json!({
            "name": { "title": "Name or email address", "description": "The person signs in with it, such as `ann@example.com`." },
            "role": { "title": "Role", "description": "It decides what the person may do.", "x-choices": "roles" },
            "scope": { "title": "Limits", "description": "The role applies only to these. Empty means everything." },
        })
    },
    ..Action::new("user_create", &Show(users::CREATE, password), ["New user", "Create the user", "The user is created"])
};
const CHANGE: Action = Action {
    fields: &["role"],
    more_fields: &["scope"],
    keywords: CREATE.keywords,
    current: Some(&Current(users::LIST, |found, fixed| {
        let name = fixed.get("user").and_then(Value::as_str);
        json!(found.users.iter().find(|user| Some(user.name.as_str()) == name))
    })),
    prepare: |input| super::restore_defaults(input, &json!({ "scope": {} })),
    ..Action::new("user_set", &users::SET, ["Change", "Change the user", "The user is changed"])
};
const DISABLE: Action = Action {
    prepare: |input| drop(input.insert("disabled".to_owned(), true.into())),
    reversal: Reversal::Undo("user_enable"),
    ..Action::new("user_disable", &users::SET, ["Disable", "Disable the user", "The user cannot sign in"])
};
const ENABLE: Action = Action {
    prepare: |input| drop(input.insert("disabled".to_owned(), false.into())),
    reversal: Reversal::Undo("user_disable"),
    ..Action::new("user_enable", &users::SET, ["Enable", "Enable the user", "The user can sign in again"])
};
const RESET: Action = Action {
    reversal: Reversal::Final("The old password stops working, and the user's sessions end."),
    ..Action::new(
        "user_reset",
        &Show(users::RESET, password),
        ["New password", "Replace the password", "The password is replaced"],
    )
};
const USE_PROVIDER: Action = Action {
    prepare: |input| drop(input.insert("useProvider".to_owned(), true.into())),
    reversal: Reversal::Final(
        "The password stops working, and the user's sessions end. The provider then sets the role.",
    ),
    ..Action::new(
        "user_use_provider",
        &users::SET,
        ["Use single sign-on", "Move the user to the OpenID provider", "The user signs in at the provider"],
    )
};
const SET_ROLE: Action = Action {
    fields: &["name", "actions"],
    keywords: || {
        json!({
            "name": { "title": "Name", "description": "Lower-case letters, digits, `-`, `_` and `.`." },
            "actions": { "title": "Allowed actions", "description": "Such as `job.submit`, or `job.*` for all about jobs." },
        })
    },
    ..Action::new("role_set", &users::ROLE_SET, ["Set a role", "Create or replace the role", "The role is set"])
};
const DELETE_ROLE: Action = Action {
    reversal: Reversal::Final("Existing keys keep the role's actions."),
    ..Action::new("role_delete", &users::ROLE_DELETE, ["Delete", "Delete the role", "The role is deleted"])
};
pub(super) const ACTIONS: &[Action] = &[CREATE, CHANGE, DISABLE, ENABLE, RESET, USE_PROVIDER, SET_ROLE, DELETE_ROLE];

fn password(_: &Visit, ChangedUser { user, password }: &ChangedUser, _: &Filled) -> Html {
    let password = password.as_deref().unwrap_or_default();
    html! { p { "The password of " strong { (text::name(&user.name)) } ":" } (shown_once(password)) }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    if let Some(page) = only_here(&visit, "Users and roles") {
        return Ok(page);
    }
    let known = visit.read(users::ROLE_LIST, Nothing {}).await?.roles;
    let found = if visit.may(&users::LIST) { Some(visit.read(users::LIST, Nothing {}).await?.users) } else { None };
    let title = match &found {
        Some(rows) => answer(rows.len(), "user", &[(rows.iter().filter(|user| user.disabled).count(), "disabled")]),
        None => answer(known.len(), "role", &[]),
    };
    let content = html! {
        (settings::top(&visit, &title, CREATE.button(&visit, &[], Look::Main)))
        @if let Some(rows) = &found { section.sheet { (table(&visit, rows)) } }
        (settings::section("Roles", SET_ROLE.button(&visit, &[], Look::Small), roles(&visit, &known)))
    };
    Ok(Page::new("Users and roles", content).live(&[]))
}

fn table(visit: &Visit, rows: &[User]) -> Html {
    let columns = vec![
        Column::new("User", "name", |user: &User| json!(user.name)),
        Column::new("Role", "role", |user: &User| json!(user.role)),
        Column::new("Applies to", "appliesTo", |user: &User| json!(settings::scope(&user.scope))).wide(),
        Column::state("State", "state", |user: &User| json!(user.state())),
        Column::time("Created", "createdAt", visit, |user: &User| json!(user.created_at)).wide(),
        Column::buttons(|user: &User| {
            let switch = if user.disabled { ENABLE } else { DISABLE };
            let may_move = user.name.contains('@') && !user.uses_provider;
            let actions = [CHANGE, switch, RESET].into_iter().chain(may_move.then_some(USE_PROVIDER));
            html! { @for action in actions { (action.button(visit, &[("user", &user.name)], Look::Small)) } }
        }),
    ];
    let next_step = "A user signs in to these pages with a password.";
    let empty = notice::empty("No users yet", next_step, CREATE.button(visit, &[], Look::Plain));
    Table::new(visit, "users", columns).empty(empty).render(rows)
}

fn roles(visit: &Visit, roles: &[Role]) -> Html {
    html! {
        ul.list {
            @for role in roles {
                li {
                    details {
                        summary {
                            strong { (text::name(&role.name)) } " "
                            span.quiet { (text::count(role.actions.len(), "action")) }
                        }
                        p.quiet { (text::message(&role.actions.join(", "))) }
                    }
                    @if role.deployed_only { span.quiet { "only deployed workflows" } }
                    @if role.built_in { span.quiet { "built in" } }
                    @else { (DELETE_ROLE.button(visit, &[("name", &role.name)], Look::Small)) }
                }
            }
        }
    }
}
