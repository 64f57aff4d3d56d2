//! The secrets that the site stores.

use fleet_core::{Error, ErrorKind};
use fleet_operations::secrets::views::Secret;
use fleet_operations::{Declaration, Nothing, secrets};
use futures_util::future::BoxFuture;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::answer;
use crate::action::{Action, Look, Outcome, Reversal, Runs};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const SET: Action = Action {
    fields: &["name", "value", "namespaces"],
    keywords: || {
        let value = "A password, token or key. It is stored encrypted, and nobody can read it afterwards.";
        json!({
            "name": { "title": "Name", "description": "The name that workflows list in `use.secrets`, such as `db-password`." },
            "value": { "title": "Value", "description": value, "type": "string", "format": "secret-lines" },
            "namespaces": { "title": "Namespaces", "description": "Only their jobs may use it. If it is empty, a new secret is for the workflows of callers without a scope." },
        })
    },
    prepare: trim_value,
    ..Action::new("secret_set", &secrets::SET, ["New secret", "Store the secret", "The secret is stored"])
};
/// The designer's action, for the namespace of its workflow.
const ADD: Action =
    Action { id: "secret_add", runs: &AddSecret, fixable: &["namespaces"], fields: &["name", "value"], ..SET };
const ROTATE: Action = Action {
    fields: &["value"],
    keywords: SET.keywords,
    prepare: trim_value,
    reversal: Reversal::Final("The next call of every job uses the new value. The old one is not kept."),
    ..Action::new("secret_rotate", &secrets::ROTATE, ["Rotate", "Replace the value", "The value is replaced"])
};
const DELETE: Action = Action {
    reversal: Reversal::Final("Jobs that need this secret will fail."),
    ..Action::new("secret_delete", &secrets::DELETE, ["Delete", "Delete the secret", "The secret is deleted"])
};
pub(super) const ACTIONS: &[Action] = &[SET, ADD, ROTATE, DELETE];

/// Stores a secret for a namespace, unless the name is taken. The designer does not show the secrets of other namespaces.
pub(crate) async fn add(visit: &Visit, namespace: &str, name: &str, value: Value) -> Result<(), Error> {
    // Both would open the secret to other namespaces.
    if matches!(namespace, "" | "*") {
        return Err(Error::new(ErrorKind::InvalidInput, "give the workflow a namespace first"));
    }
    if visit.read(secrets::LIST, Nothing {}).await?.secrets.iter().any(|secret| secret.name == name) {
        let message = format!("secret `{name}` already exists, perhaps for another namespace; choose another name");
        return Err(Error::new(ErrorKind::Conflict, message));
    }

    let new = secrets::NewValue { which: secrets::Which { name: name.to_owned() }, value };
    visit.call(secrets::SET, secrets::NewSecret { new, namespaces: vec![namespace.to_owned()] }).await.map(drop)
}

struct AddSecret;

impl Runs for AddSecret {
    fn declaration(&self) -> &Declaration {
        SET.operation()
    }

    fn run<'a>(
        &'a self,
        visit: &'a Visit,
        input: Map<String, Value>,
        _: &'a Filled,
    ) -> BoxFuture<'a, Result<Outcome, Error>> {
        Box::pin(async move {
            let input = Value::Object(input);
            let [namespace, name] =
                [&input["namespaces"][0], &input["name"]].map(|text| text.as_str().unwrap_or_default());
            add(visit, namespace, name, input["value"].clone()).await.map(|()| Outcome::Back)
        })
    }
}

/// Removes the line breaks that were pasted after the value.
fn trim_value(input: &mut Map<String, Value>) {
    if let Some(Value::String(value)) = input.get_mut("value") {
        value.truncate(value.trim_end_matches('\n').len());
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let rows = visit.read(secrets::LIST, Nothing {}).await?.secrets;
    let used_by = |secret: &Secret| match secret.namespaces.first() {
        Some(first) if first == "*" => "all".to_owned(),
        _ => secret.namespaces_text(),
    };
    let columns = vec![
        Column::new("Name", "name", |secret: &Secret| json!(secret.name)),
        Column::new("Namespaces", "usedBy", |secret: &Secret| json!(used_by(secret))).wide(),
        Column::new("Robots that may use it", "robots", |secret: &Secret| json!(secret.robots_text())),
        Column::time("Changed", "changedAt", &visit, |secret: &Secret| json!(secret.changed_at)).wide(),
        Column::time("Created", "createdAt", &visit, |secret: &Secret| json!(secret.created_at)).wide(),
        Column::buttons(|secret: &Secret| {
            let fixed = [("name", secret.name.as_str())];
            html! { (ROTATE.button(&visit, &fixed, Look::Small)) (DELETE.button(&visit, &fixed, Look::Small)) }
        }),
    ];
    let next_step = "Store passwords and tokens here. Workflows use them by name.";
    let empty = notice::empty("No secrets yet", next_step, SET.button(&visit, &[], Look::Plain));
    let content = html! {
        (parts::heading(&answer(rows.len(), "secret", &[]), html! {}, SET.button(&visit, &[], Look::Main)))
        (without_robots(&visit, &rows))
        @if let Some(warning) = Secret::unanswered_warning(&rows) {
            (notice::warning(html! { "Some robots were not checked" }, text::message(&text::capital(&warning)), html! {}))
        }
        @for warning in rows.iter().filter_map(Secret::hiding_warning) {
            (notice::warning(html! { "Some robots use another value" }, text::message(&text::capital(&warning)), html! {}))
        }
        (change_notice(&rows))
        section.sheet { (Table::new(&visit, "secrets", columns).empty(empty).render(&rows)) }
        p.quiet { "Values are encrypted and never shown. Secrets in files, variables and Vault are not listed." }
    };
    Ok(Page::new("Secrets", content).live(&[]))
}

/// The warning about what new values of `secrets` do to services.
fn change_notice(secrets: &[Secret]) -> Html {
    let warnings: Vec<&String> = secrets.iter().flat_map(|secret| &secret.change_warnings).collect();
    if warnings.is_empty() {
        return html! {};
    }

    let effects = html! { @for warning in warnings { p { (text::message(&text::capital(warning))) } } };
    notice::warning(html! { "A new value affects services" }, effects, html! {})
}

/// The warning about the secrets that no robot may use.
fn without_robots(visit: &Visit, secrets: &[Secret]) -> Html {
    let names: Vec<&str> = secrets.iter().filter(|one| one.is_unusable()).map(|one| one.name.as_str()).collect();
    let title = match names[..] {
        [] => return html! {},
        [name] => format!("No robot may use the secret `{name}`"),
        _ => format!("No robot may use {} of the secrets", names.len()),
    };
    let next_step = format!(
        "Jobs that need such a secret stay queued. On a node that should run them, add `{}` to `robot.allow.secrets` in \
         fleetd.yaml, and reload the configuration. No restart is needed.",
        names.join(", ")
    );
    let reload = html! { a.button href=(visit.to("/configuration")) { "Open the configuration" } };
    notice::warning(text::message(&title), text::message(&next_step), reload)
}
