//! The input in the form of a retry: the fields of the workflow's schema, or else JSON. Pure.
//!
//! Only the fields that the visitor changes are taken from the form. So members that the schema lacks stay as they are.

use fleet_core::{Error, ErrorKind};
use maud::{Html, html};
use serde_json::{Value, json};

use crate::address::Address;
use crate::parts::form::{Filled, Form};

/// The name of the field with JSON, and the prefix of the other fields.
pub(super) const INPUT: &str = "input";

/// The input of a job, and its schema, which may be `null`.
pub(super) struct Correction<'a> {
    pub(super) input: &'a Value,
    pub(super) schema: &'a Value,
}

impl Correction<'_> {
    fn form(&self) -> Form<'_> {
        Form::new(self.schema, INPUT, "Input")
    }

    /// Whether fields can show the input. A browser drops line breaks, and text in the field for a number.
    fn fits_fields(&self) -> bool {
        let Some(members) = self.input.as_object().filter(|_| self.schema["properties"].is_object()) else {
            return false;
        };
        let form = self.form();
        let shown = form.filled(self.input);
        let readable = form.read_valid(&shown);
        let fits = |(name, value): (&String, &Value)| {
            self.schema["properties"].get(name).is_none()
                || value == ""
                || readable.get(name).is_some() && !has_line_break(value)
        };
        // The field for a secret is always empty, which would remove its value.
        let schema = self.schema.to_string();
        let has_secret =
            [r#""format":"password""#, "secret-lines", "writeOnly"].iter().any(|word| schema.contains(word));
        !has_secret && !shown.contains_key(INPUT) && members.iter().all(fits)
    }

    /// The corrected input; `None` if nothing was changed.
    pub(super) fn read(&self, filled: &Filled) -> Result<Option<Value>, Error> {
        let mut input = self.input.clone();
        if let Some(text) = filled.get(INPUT) {
            let not_json = |error| Error::new(ErrorKind::InvalidInput, format!("the input is not JSON: {error}"));
            input = serde_json::from_str(text).map_err(not_json)?;
        } else if has_fields(filled) {
            let form = self.form();
            apply_changes(&mut input, &form.read_valid(&form.filled(self.input)), &form.read(filled)?);
        }
        Ok(Some(input).filter(|input| input != self.input))
    }

    /// `as_json` is the address of the same form with JSON.
    pub(super) fn render(&self, filled: &Filled, as_json: &Address) -> Html {
        if filled.contains_key(INPUT) || !self.fits_fields() {
            let text = filled.get(INPUT).cloned().unwrap_or_else(|| format!("{:#}", self.input));
            return html! {
                div.field {
                    label for="retry-input" { "Input" }
                    textarea.code #retry-input name=(INPUT) rows="6" spellcheck="false" { (text) }
                }
            };
        }
        let form = self.form();
        let texts = if has_fields(filled) { filled.clone() } else { form.filled(self.input) };
        html! { (form.render("retry-input", &texts)) p.hint { a href=(as_json) { "Edit the input as JSON" } } }
    }
}

fn has_fields(filled: &Filled) -> bool {
    filled.keys().any(|name| name.starts_with("input/"))
}

fn has_line_break(value: &Value) -> bool {
    match value {
        Value::Object(members) => members.values().any(has_line_break),
        other => other.as_str().is_some_and(|text| text.contains(['\r', '\n'])),
    }
}

/// Changes those members of `input` that differ between `shown` and `entered`.
fn apply_changes(input: &mut Value, shown: &Value, entered: &Value) {
    let Some(members) = input.as_object_mut() else { return };
    for name in [shown, entered].into_iter().filter_map(Value::as_object).flat_map(|members| members.keys()) {
        match (&shown[name], &entered[name]) {
            (before, after) if before == after => {}
            // A checkbox cannot stay empty.
            (Value::Null, Value::Bool(false)) => {}
            (before, after)
                if (after.is_object() || after.is_null()) && members.get(name).is_some_and(Value::is_object) =>
            {
                apply_changes(members.entry(name).or_insert(json!({})), before, after);
            }
            (_, Value::Null) => drop(members.shift_remove(name)),
            (_, after) => drop(members.insert(name.clone(), after.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_fields_are_corrected() {
        let text = json!({ "type": "string" });
        let schema = json!({ "properties": {
            "mail": text, "note": text, "paid": { "type": "boolean" }, "sum": { "type": "number" }, "home": { "properties": { "zip": text } },
        } });
        let input = json!({ "id": 7, "mail": "a", "note": "", "sum": 1, "home": { "zip": "01", "city": "Ulm" } });
        let correction = Correction { input: &input, schema: &schema };
        let mut filled = correction.form().filled(&input);
        filled.insert("input/paid".to_owned(), "false".to_owned());
        assert!(correction.fits_fields());
        assert_eq!(correction.read(&filled).unwrap(), None);

        filled.extend(
            [("mail", "a@b"), ("sum", ""), ("home/zip", "02")]
                .map(|(name, text)| (format!("input/{name}"), text.to_owned())),
        );
        let corrected = json!({ "id": 7, "mail": "a@b", "note": "", "home": { "zip": "02", "city": "Ulm" } });
        assert_eq!(correction.read(&filled).unwrap(), Some(corrected));
        for input in [json!({ "sum": "a lot" }), json!({ "note": "two\nlines" }), json!([1])] {
            assert!(!Correction { input: &input, schema: &schema }.fits_fields(), "{input}");
        }
    }
}
