//! The actions about triggers.

use fleet_operations::triggers::{self, Settings};
use fleet_operations::views::Trigger;
use fleet_workflow::cloud_event::TRIGGER_TYPES;
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Current, Open, Reversal, Show};
use crate::manage::{restore_defaults, shown_once, workflow_field};
use crate::parts::form::Filled;
use crate::parts::{self, text};
use crate::visit::Visit;

const MORE_OF_FILES: &[&str] = &["recursive", "shared", "tags", "stableMs", "cooldownMs", "eventType"];

pub(super) const CREATE_WEBHOOK: Action = Action {
    fields: &["name", "workflow", "auth", "secret"],
    more_fields: &[
        "methods",
        "wait",
        "header",
        "audience",
        "maxBodyBytes",
        "deliveryHeader",
        "cooldownMs",
        "eventType",
    ],
    keywords,
    prepare: complete_secret,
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
pub(super) const CHANGE_WEBHOOK: Action = Action {
    fields: &["workflow", "methods", "wait"],
    more_fields: &["maxBodyBytes", "deliveryHeader", "cooldownMs", "eventType"],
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
pub(super) const SECRET: Action = Action {
    fixable: &["auth"],
    fields: &["auth", "secret"],
    more_fields: &["header", "audience"],
    keywords,
    reversal: Reversal::Final("The current secret stops working at once."),
    prepare: complete_secret,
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
    reversal: Reversal::Final("The trigger and its schedule are deleted. Jobs that it has started continue."),
    ..Action::new(
        "trigger_delete",
        &Open(triggers::DELETE, |visit, _| visit.to("/triggers")),
        ["Delete", "Delete the trigger", "The trigger is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] =
    &[CREATE_WEBHOOK, CREATE_FILES, CHANGE_WEBHOOK, CHANGE_FILES, SECRET, DISABLE, ENABLE, DELETE];

fn keywords() -> Value {
    json!({
        "required": ["auth", "directory"],
        "workflow": workflow_field("The workflow that runs for each event"),
        "auth": {
            "title": "Authentication",
            "enum": ["header", "hmac", "basic", "jwt", "none"],
            "description": "How callers identify themselves. With `header`, they send the secret in `X-API-Key`.",
        },
        "secret": { "description": "Leave it empty to get a random one. `USER:PASSWORD` for `basic`." },
        "wait": { "title": "Respond with the job's output", "description": "Otherwise the response has the job's id." },
        "directory": { "title": "Folder", "description": "The absolute path on the robots." },
        "patterns": { "description": "Names of files, such as `*.csv`. The default is all files." },
    })
}

/// The settings of both kinds, named as in the input.
fn settings(trigger: &Trigger) -> Value {
    let parts = [json!(trigger), json!(trigger.webhook), json!(trigger.files)];
    Value::Object(parts.iter().filter_map(Value::as_object).flat_map(Map::clone).collect())
}

fn reset_emptied_settings(input: &mut Map<String, Value>) {
    let name = input.get("trigger").and_then(Value::as_str).unwrap_or_default();
    let defaults = Settings::defaults(&format!("{TRIGGER_TYPES}{name}"));
    restore_defaults(input, &defaults);
}

/// Adds a random secret if the webhook needs one and the visitor has entered none.
fn complete_secret(input: &mut Map<String, Value>) {
    if let Some(secret) = input.get("auth").and_then(Value::as_str).and_then(Settings::random_secret) {
        input.entry("secret").or_insert(secret.into());
    }
}

fn how_to_call(visit: &Visit, trigger: &Trigger, filled: &Filled) -> Markup {
    let webhook = trigger.webhook.clone().map(|webhook| [Some(webhook.path), webhook.auth, webhook.header]);
    let [path, auth, header] = webhook.unwrap_or_default().map(|value| text::name(&value.unwrap_or_default()));
    html! {
        (parts::facts([("Path", path), ("Authentication", auth), ("Header", header)]))
        @if let Some(secret) = filled.get("secret") { h2 { "Secret" } (shown_once(secret)) }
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
