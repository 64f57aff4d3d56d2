//! The actions about the session, join tokens, policies, grants and subscriptions.

use fleet_operations::accounts::{grants, policies, users};
use fleet_operations::events;
use fleet_operations::members::tokens;
use maud::html;
use serde_json::json;

use crate::action::{Action, Reversal, Show};

/// Its address is [`fleet_protocol::ui::SIGN_OUT`].
pub(super) const SIGN_OUT: Action = Action::new(
    "logout",
    &Show(users::LOGOUT, |_, _, _| html! { p { "All your sessions have ended." } }),
    ["Sign out", "Sign out", "You are signed out"],
);
pub(super) const CHANGE_PASSWORD: Action = Action {
    fields: &["password", "newPassword", "repeated"],
    keywords: || {
        let hidden = |title: &str, help: &str| json!({ "title": title, "description": help, "format": "password" });
        json!({
            "required": ["repeated"],
            "password": hidden("Current password", "The one with which you signed in."),
            "newPassword": hidden("New password", "At least 12 characters. Several unrelated words are a good choice."),
            "repeated": hidden("New password again", "All your sessions end, and you sign in with the new password."),
        })
    },
    ..Action::new(
        "password_change",
        &Show(users::PASSWORD, |_, _, _| {
            html! { p { "All your sessions have ended. " a href="/auth/login" { "Sign in with the new password" } "." } }
        }),
        ["Change password", "Change your password", "Your password is changed"],
    )
};
pub(super) const REVOKE_TOKEN: Action = Action {
    reversal: Reversal::Final("No more nodes can join with this token. Those that have joined stay."),
    ..Action::new("token_revoke", &tokens::REVOKE, ["Revoke", "Revoke the token", "The token is revoked"])
};
pub(super) const SET_POLICY: Action = Action {
    fields: &["namespace", "capability", "quota", "periodMs", "calendar", "slots", "maxPriority"],
    ..Action::new("policy_set", &policies::SET, ["Set a policy", "Create or replace the policy", "The policy is set"])
};
pub(super) const DELETE_POLICY: Action = Action {
    reversal: Reversal::Final("Jobs that wait because of this policy can start at once."),
    ..Action::new("policy_delete", &policies::DELETE, ["Delete", "Delete the policy", "The policy is deleted"])
};
pub(super) const ADD_GRANT: Action = Action {
    fields: &["kind", "name", "from", "to", "toSite"],
    ..Action::new("grant_add", &grants::ADD, ["Add a grant", "Add the grant", "The grant is added"])
};
pub(super) const DELETE_GRANT: Action = Action {
    reversal: Reversal::Final("Jobs that need this grant fail or miss their events, unless another grant includes it."),
    ..Action::new("grant_delete", &grants::DELETE, ["Delete", "Delete the grant", "The grant is deleted"])
};
pub(super) const SUBSCRIBE: Action = Action {
    fields: &["from", "types"],
    ..Action::new(
        "event_subscribe",
        &events::SUBSCRIBE,
        ["Subscribe", "Subscribe to events", "The site receives these events"],
    )
};
pub(super) const UNSUBSCRIBE: Action = Action {
    reversal: Reversal::Final(
        "Events of that site no longer arrive here. A new subscription does not bring the missed ones.",
    ),
    ..Action::new(
        "event_unsubscribe",
        &events::UNSUBSCRIBE,
        ["End", "End the subscription", "The subscription has ended"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] = &[
    SIGN_OUT,
    CHANGE_PASSWORD,
    REVOKE_TOKEN,
    SET_POLICY,
    DELETE_POLICY,
    ADD_GRANT,
    DELETE_GRANT,
    SUBSCRIBE,
    UNSUBSCRIBE,
];
