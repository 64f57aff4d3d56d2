//! Forms that are generated from a JSON Schema.
//!
//! The name of a field is the JSON pointer of its value, after a prefix. A value that no simple field can hold is typed as JSON
//! or YAML. The browser checks the constraints first; the operation that receives the value checks them again.

mod check;
mod field;
pub(crate) mod public;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use maud::{Html, html};
use serde_json::Value;

pub(crate) use self::check::{problems, validate};
use self::field::{Field, Kind};
use super::{schedule, text};
use crate::fields::{Fields, plain};

/// The keyword of a text with the texts that its list offers. Others are valid too.
pub(crate) const OPTIONS: &str = "x-options";
/// Before the name of a field in [`Filled`]: its error.
const ERROR: char = '!';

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
        self.root.read(filled).map_err(|error| Error::new(ErrorKind::InvalidInput, error.to_string()))
    }

    /// The members whose fields are valid. A new form has required fields that are still empty.
    pub(crate) fn read_valid(&self, filled: &Filled) -> Value {
        let Kind::Group(fields) = &self.root.kind else { return self.read(filled).unwrap_or_default() };
        fields.iter().filter_map(|field| Some((field.key, field.read(filled).ok()?))).collect()
    }

    /// Puts `error` at the field that it is about: the only one whose label, text or name it has. Returns whether there is one.
    pub(crate) fn blame(&self, error: &Error, filled: &mut Filled) -> bool {
        let (fields, message) = (self.root.leaves(), error.message.as_str());
        let entered =
            |field: &Field<'_>| filled.get(&field.name).map(|text| text.trim()).filter(|text| !text.is_empty());
        // The part before the reason names the object, whichever field is wrong.
        let reason = message.split_once(": ").map_or(message, |(_, reason)| reason);
        let words: Vec<&str> = reason.split(|letter: char| !letter.is_alphanumeric()).collect();
        let is_quoted = |text: &str, within: &str| within.contains(&format!("`{text}`"));
        let signs: [&dyn Fn(&Field<'_>) -> bool; 5] = [
            &|field| message.starts_with(&format!("{}: ", field.label)),
            &|field| entered(field).is_some_and(|text| is_quoted(text, reason)),
            &|field| entered(field).is_some_and(|text| text.split(' ').any(|part| is_quoted(part, reason))),
            &|field| entered(field).is_some() && field.name.rsplit('/').next().is_some_and(|key| words.contains(&key)),
            &|field| error.kind == ErrorKind::Conflict && entered(field).is_some_and(|text| is_quoted(text, message)),
        ];
        let only = |sign: &&dyn Fn(&Field<'_>) -> bool| {
            let mut found = fields.iter().filter(|field| sign(field));
            found.next().filter(|_| found.next().is_none()).map(|field| field.name.clone())
        };
        let is_about_input = matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::NotFound | ErrorKind::Conflict);
        let Some(name) = signs.iter().find_map(only).filter(|_| is_about_input) else { return false };
        let next_step = error.next_step.as_deref().map(|step| format!(". {step}")).unwrap_or_default();
        filled.insert(format!("{ERROR}{name}"), text::capital(message) + &next_step);
        true
    }

    /// The fields with their texts. `id` is unique on the page.
    pub(crate) fn render(&self, id: &str, filled: &Filled) -> Html {
        let mut number = 0;
        match &self.root.kind {
            Kind::Group(fields) => html! { @for field in fields { (render(field, id, &mut number, filled)) } },
            _ => render(&self.root, id, &mut number, filled),
        }
    }
}

fn render(field: &Field<'_>, form: &str, number: &mut usize, filled: &Filled) -> Html {
    *number += 1;
    let (id, hint) = (format!("{form}-{number}"), field.hint());
    let error = filled.get(&format!("{ERROR}{}", field.name));
    let hint_id = (!hint.is_empty() || error.is_some()).then(|| format!("{id}-hint"));
    let hint = html! {
        @if let Some(error) = error { p.refusal id=[&hint_id] role="alert" { (text::message(error)) } }
        @else if let Some(id) = &hint_id { p.hint #(id) { (text::message(&hint)) } }
    };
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
                @let control = control(field, &id, hint_id.as_deref(), text, error.map(|_| "true"));
                @if field.schema["format"] == "cron" { (schedule::picker(control)) } @else { (control) }
                (hint)
            }
        },
    }
}

fn control(field: &Field<'_>, id: &str, hint: Option<&str>, text: &str, invalid: Option<&str>) -> Html {
    let (name, required) = (&field.name, field.is_required);
    let limit = |key: &str| field.schema.get(key).filter(|value| value.is_number()).map(Value::to_string);
    let (kind, step) = match field.kind {
        Kind::Choice(values) => {
            let are_texts = values.iter().all(|value| value.as_str().is_some_and(|text| !text.is_empty()));
            return html! {
                select #(id) name=(name) required[required] aria-describedby=[hint] aria-invalid=[invalid] {
                    option value="" { @if required { "Select…" } @else { "Not set" } }
                    @for value in values {
                        @let json = value.to_string();
                        option value=(json) selected[json == text] { (text::short(&if are_texts { plain(value) } else { json.clone() }, 100)) }
                    }
                }
            };
        }
        Kind::Text if field.schema[OPTIONS].is_array() => return list(field, id, hint, text, invalid),
        Kind::Lines(_) | Kind::Document | Kind::LongText => {
            // A secret is not sent back after an error, and no spell checker reads it.
            let is_hidden = field.schema["format"] == "secret-lines";
            let is_secret = is_hidden || field.schema["writeOnly"] == true;
            let text = if is_secret { "" } else { text };
            let (rows, is_code) =
                (text.lines().count().clamp(3, 16), is_secret || !matches!(field.kind, Kind::LongText));
            return html! {
                textarea.code[is_code].masked[is_hidden] #(id) name=(name) rows=(rows) required[required] spellcheck=(!is_code)
                    maxlength=[limit("maxLength")] aria-describedby=[hint] aria-invalid=[invalid] { "\n" (text) }
            };
        }
        Kind::Integer => ("number", Some("1")),
        Kind::Number => ("number", Some("any")),
        Kind::Time => ("datetime-local", Some("1")),
        _ => match field.schema.text("format") {
            "email" => ("email", None),
            "uri" => ("url", None),
            "date" => ("date", None),
            "password" => ("password", None),
            _ => ("text", None),
        },
    };
    // A pattern of a schema may match a part of the text, one of HTML must match all.
    let pattern = field.schema["pattern"].as_str().map(|pattern| format!(".*(?:{pattern}).*"));
    let (min, max) = if kind == "number" { (limit("minimum"), limit("maximum")) } else { (None, None) };
    let (text, completion) = if kind == "password" { ("", Some("new-password")) } else { (text, None) };
    html! {
        input #(id) type=(kind) name=(name) value=(text) autocomplete=[completion] aria-invalid=[invalid] required[required] step=[step] min=[min] max=[max] pattern=[pattern]
            minlength=[limit("minLength")] maxlength=[limit("maxLength")] aria-describedby=[hint];
    }
}

/// The list for a text with [`OPTIONS`]. It also has the current text.
fn list(field: &Field<'_>, id: &str, hint: Option<&str>, text: &str, invalid: Option<&str>) -> Html {
    let options: Vec<&str> = field.schema.items(OPTIONS).iter().filter_map(Value::as_str).collect();
    html! {
        select #(id) name=(field.name) required[field.is_required] aria-describedby=[hint] aria-invalid=[invalid]
            data-zone[field.schema["x-choices"] == "zones"] {
            option value="" { @if field.is_required { "Select…" } @else { "Not set" } }
            @if !text.is_empty() && !options.contains(&text) { option value=(text) selected { (text) } }
            @for option in options { option value=(option) selected[option == text] { (option) } }
        }
    }
}
