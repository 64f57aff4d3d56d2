//! The form of a poll. A test run of its source provides the choices for the list and the key, so nobody types an expression. Pure.

use std::collections::BTreeSet;

use fleet_editor::form::start::kind::SOURCES;
use fleet_editor::form::{self, Field};
use fleet_editor::member_path;
use fleet_operations::submission::SUBMIT;
use fleet_workflow::dsl::start::SOURCE;
use maud::{Html, html};
use serde_json::Value;

use super::arrivals::Arrivals;
use super::select;
use crate::designer::data;
use crate::designer::field::Context;
use crate::parts::{state, text};
use crate::visit::Visit;

/// The members of an item that are offered as its key.
const COLUMNS_MAX: usize = 100;
/// The key for items whose values have no names.
const WHOLE_ITEM: &str = "[.[]] | tojson";

/// The choice of the source, its fields, and the result of its test run.
pub(super) fn source(visit: &Visit, context: &Context<'_>, arrivals: &Arrivals) -> Html {
    let draft = context.draft;
    let call = draft.file.pointer(SOURCE).and_then(|task| task["call"].as_str()).unwrap_or_default();
    let mut fields = form::fields(&draft.request.source, SOURCE).unwrap_or_default();
    fields.retain(|field| !field.is_common && field.pointer != "/call");
    fields.iter_mut().for_each(|field| field.pointer.insert_str(0, SOURCE));
    let (main, more): (Vec<&Field>, Vec<&Field>) =
        fields.iter().partition(|field| field.is_usual || field.is_required || !field.value.is_empty());

    html! {
        div.field #poll-source-box {
            label for="poll-source" { "Watch" }
            select #poll-source data-command="pollSource" {
                @for (word, label, _) in SOURCES { option value=(word) selected[word == call] { (label) } }
                @if SOURCES.iter().all(|source| source.0 != call) { option value="" selected disabled { "Another task" } }
            }
        }
        @for field in main { (context.render(field)) }
        details #more-source-fields {
            summary { "More settings" }
            div.fields { @for field in more { (context.render(field)) } }
        }
        div #probe {
            @if visit.may(&SUBMIT) { button type="button" data-do="probe" { "Load the items" } }
            div role="status" { (result(arrivals)) }
        }
    }
}

fn result(arrivals: &Arrivals) -> Html {
    let Some(job) = &arrivals.probe else { return html! {} };
    html! {
        @match &arrivals.items {
            Some(Ok(items)) if items.is_empty() && arrivals.example_row().is_none() => p.warning { "The list is empty. Add an item, and load it again." },
            Some(Ok(items)) => p { "Found " (text::count(items.len(), "item")) "." },
            Some(Err(reason)) => p.warning { (text::message(&text::capital(reason))) },
            None if job.error.is_null() => p { (state::badge(&job.state)) " " (text::message(job.reason.as_deref().unwrap_or_default())) },
            None => (data::error(&job.error, false)),
        }
    }
}

/// The choice among the lists in the result of the source. There is none for a source whose result always has the same form.
pub(super) fn list(field: &Field, arrivals: &Arrivals) -> Html {
    let is_usual = field.value != "." && SOURCES.iter().any(|source| source.2 == field.value);
    if is_usual && !matches!(arrivals.items, Some(Err(_))) {
        return html! {};
    }

    let mut options = vec![(".".to_owned(), "The whole result".to_owned())];
    let mut open: Vec<(String, &Value)> = arrivals.probe.iter().map(|job| (String::new(), &job.output)).collect();
    while let Some((path, value)) = open.pop().filter(|_| options.len() < COLUMNS_MAX) {
        match value {
            Value::Object(members) => {
                open.extend(members.iter().rev().map(|(key, inner)| (member_path(&path, key), inner)))
            }
            Value::Array(_) if !path.is_empty() => {
                options.push((path.clone(), path.trim_start_matches('.').to_owned()))
            }
            _ => {}
        }
    }
    select(field, &options)
}

/// The choice among the members of the items. It says which of them cannot tell the present items apart.
pub(super) fn key(field: &Field, arrivals: &Arrivals) -> Html {
    let items: &[Value] = arrivals.items.as_ref().and_then(|items| items.as_deref().ok()).unwrap_or_default();
    let prompt = if arrivals.items.is_none() { "Load the items first…" } else { "Choose a column…" };
    let mut options = vec![(String::new(), prompt.to_owned())];
    let sample = items.last().cloned().or_else(|| arrivals.example_row());
    for (name, _) in sample.as_ref().and_then(Value::as_object).into_iter().flatten().take(COLUMNS_MAX) {
        let values = items.iter().map(|item| &item[name]).filter(|value| !value.is_null() && **value != "");
        let is_unique = values.map(Value::to_string).collect::<BTreeSet<_>>().len() == items.len();
        options.push((
            member_path("", name),
            if is_unique { name.clone() } else { format!("{name} (repeated or empty)") },
        ));
    }
    options.extend(sample.as_ref().map(|sample| all_values(sample, items)));
    select(field, &options)
}

/// The key for items without an id, and its label. It names the columns, so that adding or moving one changes no key.
fn all_values(sample: &Value, items: &[Value]) -> (String, String) {
    let key = match sample.as_object() {
        Some(columns) => {
            let paths: Vec<String> = columns.keys().map(|name| member_path("", name)).collect();
            format!("[{}] | tojson", paths.join(", "))
        }
        None => WHOLE_ITEM.to_owned(),
    };
    let is_unique = items.iter().map(Value::to_string).collect::<BTreeSet<_>>().len() == items.len();
    let note = if is_unique { "at most 256 bytes" } else { "repeated" };
    (key, format!("All its values together ({note})"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn key_of_all_values_names_its_columns_and_reveals_repeats() {
        let row = json!({ "a": 1, "b": 2 });
        let (key, label) = all_values(&row, &[row.clone(), row.clone()]);
        assert_eq!(key, "[.a, .b] | tojson");
        assert_eq!(label, "All its values together (repeated)");
        assert_eq!(all_values(&json!([1, 2]), &[]).0, WHOLE_ITEM);
    }
}
