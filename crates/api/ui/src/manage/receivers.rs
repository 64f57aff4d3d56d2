//! The receivers of notifications, and a form for each of their types.

use fleet_operations::alerts;
use fleet_operations::alerts::receivers;
use fleet_operations::alerts::views::{Receiver, TestedReceivers};
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::notifications::{CreateAndNotify, NOTIFICATION};
use crate::action::{Action, Current, Look, Reversal, Show};
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice};
use crate::visit::Visit;

const NEW_SLACK: Action = Action {
    fixable: &[NOTIFICATION],
    fields: &["name", "url"],
    more_fields: &["channel", "severity", "kinds", "escalation"],
    keywords: || new(slack(), &["url"]),
    prepare: |input| of_type(input, "slack"),
    ..Action::new("receiver_slack", &CreateAndNotify, ["Add Slack", "Add a Slack channel", ADDED])
};
const NEW_EMAIL: Action = Action {
    fixable: &[NOTIFICATION],
    fields: &["name", "to", "from", "url", "user", "password"],
    more_fields: &["tls", "severity", "kinds", "escalation"],
    keywords: || new(email(), &["to", "from", "url"]),
    prepare: |input| of_type(input, "email"),
    ..Action::new("receiver_email", &CreateAndNotify, ["Add email", "Add email recipients", ADDED])
};
const NEW_WEBHOOK: Action = Action {
    fixable: &[NOTIFICATION],
    fields: &["name", "url", "token"],
    more_fields: &["severity", "kinds", "escalation"],
    keywords: || new(webhook(), &["url"]),
    prepare: |input| of_type(input, "webhook"),
    ..Action::new("receiver_webhook", &CreateAndNotify, ["Add a webhook", "Add a webhook", ADDED])
};
const NEW_PAGERDUTY: Action = Action {
    fixable: &[NOTIFICATION],
    fields: &["name", "routingKey"],
    more_fields: &["url", "severity", "kinds", "escalation"],
    keywords: || new(pagerduty(), &["routingKey"]),
    prepare: |input| of_type(input, "pagerduty"),
    ..Action::new("receiver_pagerduty", &CreateAndNotify, ["Add PagerDuty", "Add a PagerDuty service", ADDED])
};
const ADDED: &str = "The receiver is added";
/// The settings of a type whose fields start with the stored values.
const SHOWN: [&str; 2] = ["to", "tls"];

const SET_SLACK: Action = Action {
    fields: &["url", "channel", "severity", "kinds"],
    more_fields: &["escalation", "clear"],
    keywords: || changing(slack()),
    current: Some(&Current(alerts::LIST, |found, fixed| {
        let name = fixed.get("name").and_then(Value::as_str);
        json!(found.receivers.iter().find(|one| one.stored && Some(one.name.as_str()) == name))
    })),
    prepare: clear_emptied,
    ..Action::new("receiver_slack_set", &receivers::SET, ["Change", "Change the receiver", "The receiver is changed"])
};
const SET_EMAIL: Action = Action {
    id: "receiver_email_set",
    fields: &["to", "from", "url", "user", "password", "severity", "kinds"],
    more_fields: &["tls", "escalation", "clear"],
    keywords: || changing(email()),
    ..SET_SLACK
};
const SET_WEBHOOK: Action = Action {
    id: "receiver_webhook_set",
    fields: &["url", "token", "severity", "kinds"],
    keywords: || changing(webhook()),
    ..SET_SLACK
};
const SET_PAGERDUTY: Action = Action {
    id: "receiver_pagerduty_set",
    fields: &["routingKey", "url", "severity", "kinds"],
    keywords: || changing(pagerduty()),
    ..SET_SLACK
};
const DELETE: Action = Action {
    reversal: Reversal::Final("Its waiting notifications are dropped."),
    ..Action::new("receiver_delete", &receivers::DELETE, ["Delete", "Delete the receiver", "The receiver is deleted"])
};
const TEST: Action = Action {
    fixable: &["receiver"],
    ..Action::new("alert_test", &Show(alerts::TEST, tested), ["Send a test", "Send a test", "The result of the test"])
};

/// Each type with the actions that create and change its receivers.
const TYPES: [(&str, Action, Action); 4] = [
    ("slack", NEW_SLACK, SET_SLACK),
    ("email", NEW_EMAIL, SET_EMAIL),
    ("webhook", NEW_WEBHOOK, SET_WEBHOOK),
    ("pagerduty", NEW_PAGERDUTY, SET_PAGERDUTY),
];
pub(super) const ACTIONS: &[Action] =
    &[NEW_SLACK, NEW_EMAIL, NEW_WEBHOOK, NEW_PAGERDUTY, SET_SLACK, SET_EMAIL, SET_WEBHOOK, SET_PAGERDUTY, DELETE, TEST];

fn field(title: &str, description: &str) -> Value {
    json!({ "title": title, "description": description })
}

fn hidden(title: &str, description: &str) -> Value {
    json!({ "title": title, "description": description, "format": "password" })
}

fn slack() -> Value {
    json!({
        "url": hidden("Webhook URL", "The incoming webhook of a Slack app. It begins with `https://hooks.slack.com/`."),
        "channel": field("Channel", "Only for legacy webhooks. That of an app always posts to its own channel."),
    })
}

fn email() -> Value {
    json!({
        "to": field("Recipients", "Their email addresses."),
        "from": field("Sender", "The email address from which messages come."),
        "url": field("Mail server", "Such as `smtp://mail.example.com:587` or `smtps://mail.example.com`."),
        "user": field("User", "The login at the mail server, if it needs one."),
        "password": hidden("Password", "The password of that login."),
        "tls": { "title": "Require encryption", "description": "Turn it off only if the server has no STARTTLS.", "default": true },
    })
}

fn webhook() -> Value {
    json!({
        "url": hidden("URL", "Each message is posted to this address as JSON."),
        "token": hidden("Token", "Sent as `Authorization: Bearer`, if the server needs one."),
    })
}

fn pagerduty() -> Value {
    json!({
        "routingKey": hidden("Integration key", "The key of an Events API v2 integration of the service."),
        "url": field("URL", "Only for another address than the usual one, such as that of the EU region."),
    })
}

/// `keywords` with those of the fields that all types have.
fn with_filters(mut keywords: Value) -> Value {
    keywords["severity"] =
        field("Lowest severity", "Less severe alerts are not sent. Failures that you ask for always are.");
    keywords["severity"]["enum"] = json!(["info", "warning", "critical"]);
    keywords["kinds"] =
        field("Kinds of messages", "Any of `alert`, `incident`, `approval`, `announcement` and `message`.");
    keywords["escalation"] = field("Escalations", "If not 0, it gets only incidents that were escalated this often.");
    keywords
}

fn new(mut keywords: Value, required: &[&str]) -> Value {
    keywords["name"] = field("Name", "A short name such as `finance-team`: letters, digits, `-`, `_` and `.`.");
    keywords["required"] = json!(required);
    with_filters(keywords)
}

/// No form shows a stored address or credential, so its field starts empty.
fn changing(mut keywords: Value) -> Value {
    for (_, field) in keywords.as_object_mut().into_iter().flatten().filter(|(name, _)| !SHOWN.contains(&name.as_str()))
    {
        let help = field["description"].as_str().unwrap_or_default();
        field["description"] = format!("{help} Leave it empty to keep it.").into();
    }
    keywords["clear"] = field("Settings to remove", "Such as `token`, `channel`, or `user` and `password`.");
    with_filters(keywords)
}

fn of_type(input: &mut Map<String, Value>, name: &str) {
    input.insert("type".to_owned(), name.into());
}

/// Gives the settings whose fields were emptied their defaults.
fn clear_emptied(input: &mut Map<String, Value>) {
    let mut clear = input.remove("clear").and_then(|names| names.as_array().cloned()).unwrap_or_default();
    clear.extend(input.iter().filter(|(_, value)| value.is_null()).map(|(name, _)| json!(name)));
    input.retain(|_, value| !value.is_null());
    input.insert("clear".to_owned(), clear.into());
}

/// A button for each type; nothing if the visitor may not add receivers.
pub(super) fn create_buttons(visit: &Visit, fixed: &[(&str, &str)]) -> Html {
    html! { @for (_, create, _) in &TYPES { (create.button(visit, fixed, Look::Small)) } }
}

pub(super) fn sheet(visit: &Visit, rows: &[Receiver]) -> Html {
    let buttons = |row: &Receiver| {
        let fixed = [("name", row.name.as_str())];
        html! {
            (TEST.labelled(visit, "Test", &[("receiver", &row.name)], Look::Small))
            @for (_, _, set) in TYPES.iter().filter(|(name, ..)| row.stored && *name == row.type_name) {
                (set.button(visit, &fixed, Look::Small))
                (DELETE.button(visit, &fixed, Look::Small))
            }
        }
    };
    let source = |row: &Receiver| json!(if row.stored { "the site" } else { "fleetd.yaml" });
    let columns = vec![
        Column::new("Receiver", "name", |row: &Receiver| json!(row.name)),
        Column::new("Type", "type", |row: &Receiver| json!(row.type_name)).narrow().wide(),
        Column::new("Recipients", "to", |row: &Receiver| json!(row.to.as_ref().map(|to| to.join(", ")))).wide(),
        Column::new("Stored in", "stored", source).narrow().wide(),
        Column::new("Last error", "error", |row: &Receiver| json!(row.error)).wide(),
        Column::number("Waiting", "waiting", |row: &Receiver| json!(row.waiting)).wide(),
        Column::buttons(buttons),
    ];
    let none =
        notice::empty("Nobody is notified", "An administrator can add Slack, email, a webhook or PagerDuty.", html! {});
    let table = Table::new(visit, "receivers", columns).brief().empty(none).render(rows);
    parts::sheet("Receivers", html! { (table) div.buttons.below { (create_buttons(visit, &[])) } })
}

fn tested(_: &Visit, tested: &TestedReceivers, _: &Filled) -> Html {
    let result = |one: &Receiver| html! { (one.error.as_deref().unwrap_or("accepted the test")) };
    parts::facts(tested.receivers.iter().map(|one| (one.name.as_str(), result(one))))
}
