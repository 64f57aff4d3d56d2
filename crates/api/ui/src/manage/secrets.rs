//! The secrets that the site stores.

use fleet_core::Error;
use maud::html;
use serde_json::{Map, Value, json};

use super::{answer, extended};
use crate::action::{Action, Look, Reversal};
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const SET: Action = Action {
    fields: &["name", "value", "namespaces"],
    keywords: || json!({ "value": { "type": "string", "format": "textarea" } }),
    prepare: trim_value,
    ..Action::new(
        "secret_set",
        &fleet_operations::secrets::SET,
        ["New secret", "Store the secret", "The secret is stored"],
    )
};
const ROTATE: Action = Action {
    fields: &["value"],
    keywords: SET.keywords,
    prepare: trim_value,
    reversal: Reversal::Final("The next call of every job uses the new value. The old one is not kept."),
    ..Action::new(
        "secret_rotate",
        &fleet_operations::secrets::ROTATE,
        ["Rotate", "Replace the value", "The value is replaced"],
    )
};
const DELETE: Action = Action {
    reversal: Reversal::Final("Jobs that need this secret will fail."),
    ..Action::new(
        "secret_delete",
        &fleet_operations::secrets::DELETE,
        ["Delete", "Delete the secret", "The secret is deleted"],
    )
};
pub(super) const ACTIONS: &[Action] = &[SET, ROTATE, DELETE];

/// Removes the line breaks that were pasted after the value.
fn trim_value(input: &mut Map<String, Value>) {
    if let Some(Value::String(value)) = input.get_mut("value") {
        value.truncate(value.trim_end_matches('\n').len());
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("secret list", json!({})).await?;
    let rows = extended(found.items("secrets"), |secret| {
        let is_for_all = secret["namespaces"][0] == "*";
        json!({ "usedBy": if is_for_all { "all".to_owned() } else { plain(&secret["namespaces"]) } })
    });
    let columns = vec![
        Column::new("Name", "name").cell(|secret| text::name(secret.text("name"))),
        Column::new("Namespaces", "usedBy"),
        Column::time("Changed", "changedAt", &visit),
        Column::time("Created", "createdAt", &visit).wide(),
        Column::buttons(|secret| {
            let fixed = [("name", secret.text("name"))];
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
