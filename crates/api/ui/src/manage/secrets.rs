//! The secrets that the site stores.

use fleet_core::Error;
use fleet_operations::views::Secret;
use fleet_operations::{Nothing, secrets};
use maud::html;
use serde_json::{Map, Value, json};

use super::answer;
use crate::action::{Action, Look, Reversal};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice};
use crate::visit::Visit;

const SET: Action = Action {
    fields: &["name", "value", "namespaces"],
    keywords: || json!({ "value": { "type": "string", "format": "textarea" } }),
    prepare: trim_value,
    ..Action::new("secret_set", &secrets::SET, ["New secret", "Store the secret", "The secret is stored"])
};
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
pub(super) const ACTIONS: &[Action] = &[SET, ROTATE, DELETE];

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
        _ => secret.namespaces.join(", "),
    };
    let columns = vec![
        Column::new("Name", "name", |secret: &Secret| json!(secret.name)),
        Column::new("Namespaces", "usedBy", |secret: &Secret| json!(used_by(secret))),
        Column::time("Changed", "changedAt", &visit, |secret: &Secret| json!(secret.changed_at)),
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
        section.sheet { (Table::new(&visit, "secrets", columns).empty(empty).render(&rows)) }
        p.quiet { "Values are encrypted and never shown. Secrets in files, variables and Vault are not listed." }
    };
    Ok(Page::new("Secrets", content).live(&[]))
}
