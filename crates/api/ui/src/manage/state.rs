//! The values that jobs share.

use fleet_core::Error;
use fleet_operations::state::views::StateEntry;
use fleet_operations::state::{self, Selection};
use maud::html;
use serde_json::json;

use crate::action::{Action, Look, Reversal};
use crate::page::Page;
use crate::parts::filter::{self, Filter};
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// Longer values are folded.
const SHOWN_CHARACTERS_MAX: usize = 80;

const SET: Action = Action {
    fields: &["namespace", "key", "value", "expiresInMs"],
    keywords: || json!({ "value": { "description": "It replaces the current value." } }),
    ..Action::new("state_set", &state::SET, ["Set a key", "Store the value", "The value is stored"])
};
const DELETE: Action = Action {
    reversal: Reversal::Final("Jobs will no longer find this key."),
    ..Action::new("state_delete", &state::DELETE, ["Delete", "Delete the key", "The key is deleted"])
};
pub(super) const ACTIONS: &[Action] = &[SET, DELETE];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let given = |name: &str| Some(visit.query(name).to_owned()).filter(|text| !text.is_empty());
    let selection =
        Selection { namespace: given("namespace"), prefix: given("prefix"), limit: None, page: given("page") };
    let found = visit.read(state::LIST, selection).await?;

    let columns = vec![
        Column::new("Key", "key", |entry: &StateEntry| json!(entry.key)),
        Column::new("Namespace", "namespace", |entry: &StateEntry| json!(entry.namespace)),
        Column::new("Value", "value", |entry: &StateEntry| entry.value.clone()).cell(|entry| {
            let value = entry.value.to_string();
            let short = text::short(&value, SHOWN_CHARACTERS_MAX);
            html! { @if short == value { (text::name(&value)) } @else { details { summary { (short) } (parts::copyable(&value)) } } }
        }),
        Column::time("Changed", "changedAt", &visit, |entry: &StateEntry| json!(entry.changed_at)).wide(),
        Column::time("Expires", "expiresAt", &visit, |entry: &StateEntry| json!(entry.expires_at)).wide(),
        Column::buttons(|entry: &StateEntry| {
            let fixed = [("namespace", entry.namespace.as_str()), ("key", entry.key.as_str())];
            html! { (SET.labelled(&visit, "Replace", &fixed, Look::Small)) (DELETE.button(&visit, &fixed, Look::Small)) }
        }),
    ];
    let empty = notice::empty("No keys found", "Jobs store values for later jobs with `call: state.set`.", html! {});
    let table = Table::new(&visit, "keys", columns).without_search().next(found.next_page.as_deref()).empty(empty);

    let content = html! {
        (parts::heading("State between jobs", html! {}, SET.button(&visit, &[], Look::Main)))
        (filter::bar(&visit, &[Filter::Text("namespace", "Namespace"), Filter::Text("prefix", "Key begins with")]))
        section.sheet { (table.render(&found.entries)) }
    };
    Ok(Page::new("State", content).live(&[]))
}
