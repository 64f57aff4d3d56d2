//! The fields of a form (JSON Schema), and the conversion of typed text to their values. Pure.
//!
//! The node checks the data by the whole schema. This module only helps people to enter it.

use serde_json::Value;

/// A field of a form.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Field {
    pub(super) name: String,
    /// Its JSON type; empty if the schema names none or several.
    pub(super) kind: String,
    /// Its title or description; may be empty.
    pub(super) title: String,
    pub(super) choices: Vec<Value>,
    pub(super) default: Option<Value>,
    pub(super) is_required: bool,
}

/// The fields of a form. Empty if its schema describes no object with properties.
pub(super) fn fields(schema: &Value) -> Vec<Field> {
    let required = schema["required"].as_array().map(Vec::as_slice).unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let title = |property: &Value| {
        let titles = [&property["title"], &property["description"]].map(text);
        titles.into_iter().find(|title| !title.is_empty()).unwrap_or_default()
    };
    let field = |(name, property): (&String, &Value)| Field {
        name: name.clone(),
        kind: text(&property["type"]),
        title: title(property),
        choices: property["enum"].as_array().cloned().unwrap_or_default(),
        default: property.get("default").cloned(),
        is_required: required.iter().any(|required| required.as_str() == Some(name.as_str())),
    };
    schema["properties"].as_object().into_iter().flatten().map(field).collect()
}

impl Field {
    /// The question for its value.
    pub(super) fn prompt(&self) -> String {
        let mut notes: Vec<String> =
            [&self.title, &self.kind].into_iter().filter(|text| !text.is_empty()).cloned().collect();
        if !self.choices.is_empty() {
            notes.push(format!("one of {}", self.listed_choices()));
        }
        match &self.default {
            Some(default) => notes.push(format!("default {}", plain(default))),
            None if !self.is_required => notes.push("optional".to_owned()),
            None => {}
        }
        if notes.is_empty() { format!("{}:", self.name) } else { format!("{} ({}):", self.name, notes.join(", ")) }
    }

    fn listed_choices(&self) -> String {
        self.choices.iter().map(plain).collect::<Vec<_>>().join(", ")
    }

    /// The value for a typed `text`; `None` if the field is left out.
    ///
    /// # Errors
    /// What to type instead.
    pub(super) fn read(&self, text: &str) -> Result<Option<Value>, String> {
        let text = text.trim();
        if text.is_empty() {
            return match &self.default {
                None if self.is_required => Err("a value is required".to_owned()),
                default => Ok(default.clone()),
            };
        }
        if !self.choices.is_empty() {
            let choice = self.choices.iter().find(|choice| plain(choice) == text);
            return choice.cloned().map(Some).ok_or_else(|| format!("use one of {}", self.listed_choices()));
        }
        let value = match (self.kind.as_str(), text) {
            ("string", _) => Some(Value::from(text)),
            ("boolean", "y" | "yes" | "true") => Some(Value::Bool(true)),
            ("boolean", "n" | "no" | "false") => Some(Value::Bool(false)),
            ("boolean", _) => return Err("use yes or no".to_owned()),
            ("", _) => Some(serde_json::from_str(text).unwrap_or_else(|_| Value::from(text))),
            _ => serde_json::from_str(text).ok(),
        };
        value.map(Some).ok_or_else(|| format!("`{text}` is not of type {}", self.kind))
    }
}

/// A value as people type it: texts without quotes.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn form() -> Vec<Field> {
        fields(&json!({"required": ["limit"], "properties": {
            "limit": {"type": "integer", "title": "Limit in EUR"},
            "paid": {"type": "boolean", "default": false},
            "plan": {"enum": ["basic", 7]},
            "why": {"type": "string"},
        }}))
    }

    fn field(name: &str) -> Field {
        form().into_iter().find(|field| field.name == name).expect("the form has it")
    }

    #[test]
    fn typed_text_becomes_a_value_of_the_field() {
        for (name, text, expected) in [
            ("limit", " 500 ", Ok(Some(json!(500)))),
            ("limit", "", Err("a value is required")),
            ("limit", "much", Err("`much` is not of type integer")),
            ("paid", "yes", Ok(Some(json!(true)))),
            ("paid", "", Ok(Some(json!(false)))),
            ("paid", "maybe", Err("use yes or no")),
            ("plan", "7", Ok(Some(json!(7)))),
            ("plan", "", Ok(None)),
            ("plan", "8", Err("use one of basic, 7")),
            ("why", "7", Ok(Some(json!("7")))),
        ] {
            assert_eq!(field(name).read(text), expected.map_err(str::to_owned), "{name}: {text}");
        }
    }

    #[test]
    fn prompt_shows_type_choices_and_default() {
        assert_eq!(field("limit").prompt(), "limit (Limit in EUR, integer):");
        assert_eq!(field("paid").prompt(), "paid (boolean, default false):");
        assert_eq!(field("plan").prompt(), "plan (one of basic, 7, optional):");
        assert!(fields(&json!({"type": "integer"})).is_empty());
    }
}
