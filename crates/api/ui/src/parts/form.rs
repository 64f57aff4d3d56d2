//! Forms that are generated from a JSON Schema.
//!
//! The name of a field is the JSON pointer of its value, after a prefix. A value that no simple field can hold is typed as JSON
//! or YAML. The browser checks the constraints first; the operation that receives the value checks them again.

mod check;
mod field;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use maud::{Markup, html};
use serde_json::Value;

pub(crate) use self::check::validate;
use self::field::{Field, Kind};
use super::text;
use crate::fields::{Fields, plain};

/// The text of each field, by its name.
pub(crate) type Filled = BTreeMap<String, String>;

/// The fields of a posted form. Of a repeated field, the last text counts.
pub(crate) fn posted(body: &[u8]) -> Filled {
    form_urlencoded::parse(body).into_owned().collect()
}

/// The fields for one value.
pub(crate) struct Form<'a> {
    root: Field<'a>,
}

impl<'a> Form<'a> {
    /// `prefix` begins the names of all fields. `label` names the value if it is no object with members.
    pub(crate) fn new(schema: &'a Value, prefix: &str, label: &str) -> Self {
        Self { root: Field::root(schema, prefix, label) }
    }

    /// The texts for `value`, with the defaults of the schema for what it lacks.
    pub(crate) fn filled(&self, value: &Value) -> Filled {
        let mut filled = Filled::new();
        self.root.write(value, &mut filled);
        filled
    }

    /// The value in the fields; `null` if all are empty.
    ///
    /// # Errors
    /// `InvalidInput` with the label of the wrong field.
    pub(crate) fn read(&self, filled: &Filled) -> Result<Value, Error> {
        self.root.read(filled).map_err(|message| Error::new(ErrorKind::InvalidInput, message))
    }

    /// The fields with their texts. `id` is unique on the page.
    pub(crate) fn render(&self, id: &str, filled: &Filled) -> Markup {
        let mut number = 0;
        match &self.root.kind {
            Kind::Group(fields) => html! { @for field in fields { (render(field, id, &mut number, filled)) } },
            _ => render(&self.root, id, &mut number, filled),
        }
    }
}

fn render(field: &Field<'_>, form: &str, number: &mut usize, filled: &Filled) -> Markup {
    *number += 1;
    let (id, hint) = (format!("{form}-{number}"), field.hint());
    let hint_id = (!hint.is_empty()).then(|| format!("{id}-hint"));
    let hint = html! { @if let Some(id) = &hint_id { p.hint #(id) { (text::message(&hint)) } } };
    let (name, text) = (&field.name, filled.get(&field.name).map_or("", String::as_str));
    match &field.kind {
        Kind::Group(fields) => html! {
            fieldset { legend { (text::name(&field.label)) } (hint) @for field in fields { (render(field, form, number, filled)) } }
        },
        Kind::Flag => html! {
            div.field {
                input type="hidden" name=(name) value="false";
                label.choice {
                    input type="checkbox" name=(name) value="true" checked[text == "true"] aria-describedby=[&hint_id];
                    " " (text::name(&field.label))
                }
                (hint)
            }
        },
        _ => html! {
            div.field {
                label for=(id) { (text::name(&field.label)) @if field.is_required { span.quiet aria-hidden="true" { " (required)" } } }
                (control(field, &id, hint_id.as_deref(), text))
                (hint)
            }
        },
    }
}

fn control(field: &Field<'_>, id: &str, hint: Option<&str>, text: &str) -> Markup {
    let (name, required) = (&field.name, field.is_required);
    let limit = |key: &str| field.schema.get(key).filter(|value| value.is_number()).map(Value::to_string);
    let (kind, step) = match field.kind {
        Kind::Choice(values) => {
            let are_texts = values.iter().all(|value| value.as_str().is_some_and(|text| !text.is_empty()));
            return html! {
                select #(id) name=(name) required[required] aria-describedby=[hint] {
                    option value="" { @if required { "Select…" } @else { "Not set" } }
                    @for value in values {
                        @let json = value.to_string();
                        option value=(json) selected[json == text] { (text::short(&if are_texts { plain(value) } else { json.clone() }, 100)) }
                    }
                }
            };
        }
        Kind::Lines(_) | Kind::Document | Kind::LongText => {
            // A secret is not sent back after an error, and no spell checker reads it.
            let is_secret = field.schema["writeOnly"] == true;
            let text = if is_secret { "" } else { text };
            let (rows, is_code) =
                (text.lines().count().clamp(3, 16), is_secret || !matches!(field.kind, Kind::LongText));
            return html! {
                textarea.code[is_code] #(id) name=(name) rows=(rows) required[required] spellcheck=(!is_code)
                    maxlength=[limit("maxLength")] aria-describedby=[hint] { "\n" (text) }
            };
        }
        Kind::Integer => ("number", Some("1")),
        Kind::Number => ("number", Some("any")),
        Kind::Time => ("datetime-local", Some("1")),
        _ => match field.schema.text("format") {
            "email" => ("email", None),
            "uri" => ("url", None),
            "date" => ("date", None),
            _ => ("text", None),
        },
    };
    // A pattern of a schema may match a part of the text, one of HTML must match all.
    let pattern = field.schema["pattern"].as_str().map(|pattern| format!(".*(?:{pattern}).*"));
    let (min, max) = if kind == "number" { (limit("minimum"), limit("maximum")) } else { (None, None) };
    html! {
        input #(id) type=(kind) name=(name) value=(text) required[required] step=[step] min=[min] max=[max] pattern=[pattern]
            minlength=[limit("minLength")] maxlength=[limit("maxLength")] aria-describedby=[hint];
    }
}
