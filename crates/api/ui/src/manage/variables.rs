//! The plain settings that jobs read.

use fleet_core::Error;
use fleet_operations::state::variables::views::Variable;
use fleet_operations::state::variables::{self, Selection};
use maud::html;
use serde_json::json;

use crate::action::{Action, Current, Look, Reversal};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

const SHOWN_CHARACTERS_MAX: usize = 200;

const SET: Action = Action {
    fields: &["namespace", "name", "value"],
    keywords: || json!({ "value": { "description": "It is not encrypted. Put a text such as '01234' in quotes." } }),
    ..Action::new("variable_set", &variables::SET, ["New variable", "Store the variable", "The variable is stored"])
};
const EDIT: Action = Action {
    id: "variable_edit",
    label: "Edit",
    fields: &["value"],
    current: Some(&Current(variables::GET, |variable, _| json!({ "value": variable.value }))),
    ..SET
};
const DELETE: Action = Action {
    reversal: Reversal::Final("Jobs that read this variable will fail."),
    ..Action::new("variable_delete", &variables::DELETE, ["Delete", "Delete the variable", "The variable is deleted"])
};
pub(super) const ACTIONS: &[Action] = &[SET, EDIT, DELETE];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let found = visit.read(variables::LIST, Selection::default()).await?.variables;

    let columns = vec![
        Column::new("Name", "name", |one: &Variable| json!(one.name)),
        Column::new("Namespace", "namespace", |one: &Variable| json!(one.namespace)),
        Column::new("Value", "value", |one: &Variable| one.value.clone())
            .cell(|one| html! { span.whole { (text::short(&one.text(), SHOWN_CHARACTERS_MAX)) } }),
        Column::time("Changed", "changedAt", &visit, |one: &Variable| json!(one.changed_at)).wide(),
        Column::buttons(|one: &Variable| {
            let fixed = [("namespace", one.namespace.as_str()), ("name", one.name.as_str())];
            html! { (EDIT.button(&visit, &fixed, Look::Small)) (DELETE.button(&visit, &fixed, Look::Small)) }
        }),
    ];
    let advice =
        "A variable holds a setting of this site, such as an address. Jobs read it with `call: state.variables`.";
    let table = Table::new(&visit, "variables", columns).empty(notice::empty("No variables yet", advice, html! {}));

    let content = html! {
        (parts::heading("Variables", html! {}, SET.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(&found)) }
    };
    Ok(Page::new("Variables", content).live(&[]))
}
