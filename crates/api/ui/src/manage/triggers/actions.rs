//! The actions about triggers.

use fleet_operations::triggers::views::Trigger;
use fleet_operations::triggers::{self, Settings};
use fleet_workflow::cloud_event::TRIGGER_TYPES;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Current, Open, Reversal, Show};
use crate::manage::{restore_defaults, shown_once, workflow_field};
use crate::parts::form::Filled;
use crate::visit::Visit;

const MORE_OF_FILES: &[&str] = &["recursive", "shared", "tags", "stableMs", "cooldownMs", "eventType"];
const MORE_OF_MAIL: &[&str] = &["checkEveryMs", "tags", "cooldownMs", "eventType"];

pub(super) const CREATE_WEBHOOK: Action = Action {
    fields: &["name", "workflow", "input", "auth", "secret", "public"],
    more_fields: &[
        "methods",
        "wait",
        "customResponse",
        "keepHeaders",
        "header",
        "audience",
        "maxBodyBytes",
        "deliveryHeader",
        "cooldownMs",
        "eventType",
    ],
    keywords,
    prepare: complete_webhook,
    ..Action::new(
        "webhook_create",
        &Show(triggers::CREATE, how_to_call),
        ["New webhook", "Create the webhook", "The webhook is created"],
    )
};
pub(super) const CREATE_FILES: Action = Action {
    fields: &["name", "workflow", "directory", "patterns"],
    more_fields: MORE_OF_FILES,
    keywords,
    ..Action::new(
        "files_create",
        &Open(triggers::CREATE, |visit, trigger| visit.to("/triggers").below(&trigger.name)),
        ["Watch a folder", "Create the file trigger", "The trigger is created"],
    )
};
pub(super) const CREATE_MAIL: Action = Action {
    fields: &["name", "workflow", "mail", "folder", "lookBackMs"],
    more_fields: MORE_OF_MAIL,
    keywords: new_mail_keywords,
    ..Action::new(
        "mail_create",
        &Open(triggers::CREATE, |visit, trigger| visit.to("/triggers").below(&trigger.name)),
        ["Watch a mailbox", "Create the mail trigger", "The trigger is created"],
    )
};
pub(super) const CHANGE_WEBHOOK: Action = Action {
    fields: &["workflow", "input", "public", "methods", "wait"],
    more_fields: &["customResponse", "keepHeaders", "maxBodyBytes", "deliveryHeader", "cooldownMs", "eventType"],
    keywords,
    current: Some(&Current(triggers::GET, |trigger, _| settings(&trigger))),
    prepare: reset_emptied_settings,
    ..Action::new("webhook_set", &triggers::SET, ["Change", "Change the trigger", "The trigger is changed"])
};
pub(super) const CHANGE_FILES: Action = Action {
    id: "files_set",
    fields: &["workflow", "directory", "patterns"],
    more_fields: MORE_OF_FILES,
    ..CHANGE_WEBHOOK
};
pub(super) const CHANGE_MAIL: Action =
    Action { id: "mail_set", fields: &["workflow", "mail", "folder"], more_fields: MORE_OF_MAIL, ..CHANGE_WEBHOOK };
pub(super) const CREATE_POLLING: Action = Action {
    fields: &["name", "poll", "itemKey", "workflow", "checkEveryMs", "includeExisting"],
    more_fields: &["rememberMs", "eventType"],
    keywords: polling_keywords,
    ..Action::new(
        "polling_create",
        &Open(triggers::CREATE, |visit, trigger| visit.to("/triggers").below(&trigger.name)),
        ["Poll a list", "Create the polling trigger", "The trigger is created"],
    )
};
pub(super) const CHANGE_POLLING: Action = Action {
    id: "polling_set",
    fields: &["poll", "workflow", "checkEveryMs"],
    more_fields: CREATE_POLLING.more_fields,
    keywords: polling_keywords,
    prepare: |_| {},
    ..CHANGE_WEBHOOK
};
pub(super) const CREATE_FORM: Action = Action {
    fields: &["name", "workflow"],
    more_fields: &["perHour", "maxBodyBytes"],
    keywords: form_keywords,
    prepare: |input| drop(input.insert("form".to_owned(), true.into())),
    ..Action::new(
        "form_create",
        &Open(triggers::CREATE, |visit, trigger| visit.to("/triggers").below(&trigger.name)),
        ["New form", "Create the public form", "The form is created"],
    )
};
pub(super) const CHANGE_FORM: Action = Action {
    id: "form_set",
    fields: &["workflow", "perHour", "maxBodyBytes"],
    more_fields: &[],
    keywords: form_keywords,
    prepare: |input| {
        restore_defaults(input, &json!({ "perHour": Settings::PER_HOUR, "maxBodyBytes": Settings::FORM_BYTES }))
    },
    ..CHANGE_WEBHOOK
};
pub(super) const SECRET: Action = Action {
    fixable: &["auth"],
    fields: &["auth", "secret"],
    more_fields: &["header", "audience", "public"],
    keywords,
    reversal: Reversal::Final("The current secret stops working at once."),
    prepare: replace_secret,
    ..Action::new(
        "webhook_secret",
        &Show(triggers::SET, how_to_call),
        ["Change authentication", "Replace the secret", "The webhook is changed"],
    )
};
pub(super) const DISABLE: Action = Action {
    reversal: Reversal::Undo("trigger_enable"),
    ..Action::new("trigger_disable", &triggers::DISABLE, ["Disable", "Disable the trigger", "The trigger is disabled"])
};
pub(super) const ENABLE: Action = Action {
    reversal: Reversal::Undo("trigger_disable"),
    ..Action::new("trigger_enable", &triggers::ENABLE, ["Enable", "Enable the trigger", "The trigger is enabled"])
};
pub(super) const DELETE: Action = Action {
    fixable: &["discard"],
    reversal: Reversal::Final(
        "The trigger and its schedule are deleted, with any waiting events. Jobs that it has started continue.",
    ),
    ..Action::new(
        "trigger_delete",
        &Open(triggers::DELETE, |visit, _| visit.to("/triggers")),
        ["Delete", "Delete the trigger", "The trigger is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] = &[
    CREATE_WEBHOOK,
    CREATE_FILES,
    CREATE_MAIL,
    CHANGE_WEBHOOK,
    CHANGE_FILES,
    CHANGE_MAIL,
    CREATE_POLLING,
    CHANGE_POLLING,
    CREATE_FORM,
    CHANGE_FORM,
    SECRET,
    DISABLE,
    ENABLE,
    DELETE,
];

fn keywords() -> Value {
    let kinds = [["header", "hmac", "basic", "jwt", "none"].as_slice(), &Settings::SENDERS].concat();
    json!({
        "required": ["auth", "directory", "mail"],
        "workflow": workflow_field("The workflow that runs for each event"),
        "auth": {
            "title": "Authentication",
            "enum": kinds,
            "description": "How callers identify themselves. With `header`, they send the secret in `X-API-Key`. \
                            A service such as `github` has its own way, and makes the webhook public.",
        },
        "secret": {
            "description": "Leave it empty to get a random one, unless the service gives you one. `USER:PASSWORD` for `basic`.",
        },
        "input": {
            "title": "Input of the job",
            "enum": [Settings::BODY, Settings::EVENTS],
            "description": "`body`, the default, suits an ordinary workflow. `events` is a list with one event, whose `data` has \
                            the headers, the query and the body.",
        },
        "public": { "description": "Callers on other machines need no API key, only the secret." },
        "customResponse": { "description": "The job's output has `status`, `contentType` and `body` of the response." },
        "keepHeaders": { "title": "Further headers", "description": "The event contains these headers too." },
        "wait": { "title": "Respond with the job's output", "description": "Otherwise the response has the job's id." },
        "directory": { "title": "Folder", "description": "The absolute path on the robots." },
        "patterns": { "description": "Names of files, such as `*.csv`. The default is all files." },
        "mail": {
            "title": "Secret of the mailbox",
            "description": "The name of a secret whose JSON has `server`, `user`, and `password` or `oauth`.",
        },
        "folder": { "description": "The folder in the mailbox. The default is `INBOX`." },
        "lookBackMs": { "description": "Mail that arrived this long ago starts jobs too. By default, only new mail does." },
    })
}

fn new_mail_keywords() -> Value {
    let mut all = keywords();
    all["required"] = json!(["workflow", "mail"]);
    all
}

fn form_keywords() -> Value {
    json!({
        "required": ["workflow"],
        "workflow": workflow_field("The workflow whose input fields everybody may fill in"),
        "perHour": { "title": "Submissions per hour", "description": "The default is 100. One address may use a fifth." },
        "maxBodyBytes": { "title": "Size of files", "description": "Bytes in one submission. The default is 10 MiB." },
    })
}

fn polling_keywords() -> Value {
    json!({
        "required": ["poll", "itemKey", "workflow"],
        "poll": workflow_field("The workflow that returns the list"),
        "itemKey": { "description": "The expression that identifies an item, such as `.id`." },
        "workflow": workflow_field("The workflow that runs for each new item"),
        "checkEveryMs": { "description": "The time between two polls. The default is 5 minutes." },
        "includeExisting": { "description": "The items of the first list start jobs too." },
        "rememberMs": { "description": "An item that was missing for this long is new again. The default is 30 days." },
    })
}

/// The settings of all kinds, named as in the input.
fn settings(trigger: &Trigger) -> Value {
    let parts = [
        json!(trigger),
        json!(trigger.webhook),
        json!(trigger.files),
        json!(trigger.mailbox),
        json!(trigger.polling),
        json!(trigger.form),
    ];
    Value::Object(parts.iter().filter_map(Value::as_object).flat_map(Map::clone).collect())
}

fn reset_emptied_settings(input: &mut Map<String, Value>) {
    let name = input.get("trigger").and_then(Value::as_str).unwrap_or_default();
    let defaults = Settings::defaults(&format!("{TRIGGER_TYPES}{name}"));
    restore_defaults(input, &defaults);
}

/// Gives a new webhook the input that most workflows expect, and a secret.
fn complete_webhook(input: &mut Map<String, Value>) {
    if input.contains_key("workflow") {
        input.entry("input").or_insert(Settings::BODY.into());
    }
    complete_secret(input);
}

/// Refuses to keep the old secret where only the sender can give a new one.
fn replace_secret(input: &mut Map<String, Value>) {
    complete_secret(input);
    if input.get("sender").is_some_and(|sender| sender != "none") {
        input.entry("secret").or_insert(Value::Null);
    }
}

/// Adds a random secret if the webhook needs one and the visitor has entered none. The form offers senders as kinds of
/// authentication.
fn complete_secret(input: &mut Map<String, Value>) {
    let Some(kind) = input.get("auth").and_then(Value::as_str).map(str::to_owned) else { return };
    let is_sender = Settings::SENDERS.contains(&kind.as_str());
    if let Some(secret) = Settings::random_secret(&kind) {
        input.entry("secret").or_insert(secret.into());
    }
    if is_sender {
        input.remove("auth");
    }
    input.insert("sender".to_owned(), if is_sender { kind.into() } else { "none".into() });
}

fn how_to_call(visit: &Visit, trigger: &Trigger, filled: &Filled) -> Html {
    html! {
        @if let Some(secret) = filled.get("secret").filter(|secret| !secret.is_empty()) { h2 { "Secret" } (shown_once(secret)) }
        @if let Some(webhook) = &trigger.webhook { h2 { "Address" } (super::how_to_call(visit, webhook)) }
        p { a href=(visit.to("/triggers").below(&trigger.name)) { "Open the trigger" } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::Fields;

    #[test]
    fn secret_is_generated_only_if_one_is_missing() {
        let secret = |input: Value| {
            let mut input = input.as_object().unwrap().clone();
            complete_secret(&mut input);
            Value::Object(input).text("secret").to_owned()
        };
        assert_eq!(secret(json!({ "auth": "none" })), "");
        assert_eq!(secret(json!({ "auth": "hmac", "secret": "own" })), "own");
        assert!(secret(json!({ "auth": "basic" })).starts_with("webhook:"));
        assert_ne!(secret(json!({ "auth": "header" })), secret(json!({ "auth": "header" })));
    }
}
