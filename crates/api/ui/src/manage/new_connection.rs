//! The dialogs for a new connection whose type is known. They ask for its usual settings by name, as `connection_types.yaml`
//! lists them. The page of the connections has the form for all other settings.

use std::sync::LazyLock;

use maud::Html;
use serde_json::{Map, Value, json};

use super::connections::CREATE;
use crate::action::{Action, Look};
use crate::fields::Fields;
use crate::visit::Visit;

static TYPES: LazyLock<Value> =
    LazyLock::new(|| fleet_editor::parse_value(include_str!("connection_types.yaml")).unwrap_or_default());

const ID_PREFIX: &str = "connect_";
const TYPED: Action = Action { fixable: &["type"], more_fields: &[], prepare, ..CREATE };

pub(super) const ACTIONS: &[Action] = &[
    Action { id: "connect_http", keywords: || keywords("http"), ..TYPED },
    Action { id: "connect_email", keywords: || keywords("email"), ..TYPED },
    Action { id: "connect_sql", keywords: || keywords("sql"), ..TYPED },
    Action { id: "connect_sftp", keywords: || keywords("sftp"), ..TYPED },
    Action { id: "connect_ftp", keywords: || keywords("ftp"), ..TYPED },
    Action { id: "connect_llm", keywords: || keywords("llm"), ..TYPED },
    Action { id: "connect_slack", keywords: || keywords("slack"), ..TYPED },
    Action { id: "connect_teams", keywords: || keywords("teams"), fields: &["namespace", "name", "secret"], ..TYPED },
    Action { id: "connect_telegram", keywords: || keywords("telegram"), ..TYPED },
    Action { id: "connect_google", keywords: || keywords("google"), ..TYPED },
    Action { id: "connect_microsoft", keywords: || keywords("microsoft"), ..TYPED },
    Action { id: "connect_s3", keywords: || keywords("s3"), ..TYPED },
];

/// The button that opens the dialog. That asks for the `name` if it is empty.
pub(crate) fn button(visit: &Visit, namespace: &str, kind: &str, name: &str, label: &str) -> Html {
    let typed = ACTIONS.iter().find(|action| action.id.strip_prefix(ID_PREFIX) == Some(kind));
    let mut fixed = vec![("namespace", namespace), ("name", name)];
    fixed.extend(typed.map(|_| ("type", kind)));
    fixed.retain(|(_, value)| !value.is_empty());
    typed.copied().unwrap_or(CREATE).labelled(visit, label, &fixed, Look::Small)
}

fn keywords(kind: &str) -> Value {
    let described = &TYPES[kind];
    let mut settings = described["settings"].as_object().cloned().unwrap_or_default();
    settings.values_mut().for_each(|setting| setting["type"] = "string".into());
    let mut secret = described["secret"].clone();
    secret["type"] = "string".into();
    secret["format"] = "secret-lines".into();

    json!({
        "required": ["settings"],
        "settings": { "description": "", "properties": settings, "required": described.items("required") },
        "secret": secret,
    })
}

fn prepare(input: &mut Map<String, Value>) {
    (CREATE.prepare)(input);
    let kind = input.get("type").and_then(Value::as_str).unwrap_or_default();
    let may_be_anonymous = TYPES[kind]["anonymous"] == true && !input.contains_key("secret");
    if let Some(Value::Object(settings)) = input.get_mut("settings")
        && may_be_anonymous
        && !settings.contains_key("user")
    {
        settings.entry("auth").or_insert("none".into());
    }
}

#[cfg(test)]
mod tests {
    use fleet_workflow::connector::{HTTP, built_in_names};
    use fleet_workflow::dsl::call::connection::CONNECTED_SERVERS;

    use super::*;

    #[test]
    fn every_built_in_type_has_a_dialog() {
        for kind in built_in_names().chain(CONNECTED_SERVERS).chain([HTTP]) {
            let action = ACTIONS.iter().find(|action| action.id == format!("{ID_PREFIX}{kind}")).expect(kind);
            assert_eq!((action.keywords)(), keywords(kind));
            assert!(keywords(kind)["secret"]["title"].is_string(), "{kind}");
        }
    }
}
