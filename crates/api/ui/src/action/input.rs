//! The input of an action: the schema of its form, and the values from address and form. Pure.

use fleet_core::{Error, ErrorKind};
use serde_json::{Map, Value, json};

use crate::fields::Fields;

/// The schema of a form for the members `names` of an operation's `input`. Milliseconds are typed with units.
/// `keywords` is the result of [`Action::keywords`](super::Action::keywords).
pub(super) fn form_schema(input: &Value, names: &[&str], keywords: &Value) -> Value {
    let member = |name: &&str| {
        let mut schema = input["properties"][name].as_object().cloned().unwrap_or_default();
        // These are the defaults of types, such as 0. The description has the real one.
        schema.remove("default");
        if let Some(title) = name.strip_suffix("Ms") {
            let description = input["properties"][name].text("description").replace(", milliseconds", "");
            let words: String = title
                .chars()
                .flat_map(|letter| letter.is_uppercase().then_some(' ').into_iter().chain([letter]))
                .collect();
            let title = crate::parts::text::label(&words.to_lowercase());
            let duration = [("format", "duration-ms".to_owned()), ("title", title), ("description", description)];
            schema.extend(duration.map(|(key, text)| (key.to_owned(), text.into())));
        }
        schema.extend(keywords[name].as_object().cloned().unwrap_or_default());
        ((*name).to_owned(), Value::Object(schema))
    };
    let mut required = [input.items("required"), keywords.items("required")].concat();
    required.retain(|required| names.iter().any(|name| required == name));
    json!({ "type": "object", "required": required, "properties": names.iter().map(member).collect::<Map<_, _>>() })
}

/// The `fixed` parameters with their types in the operation's `input`.
///
/// # Errors
/// `InvalidInput` if one is not fixable, or has a second value that the visitor would not expect.
pub(super) fn typed(
    input: &Value,
    fixed: &[(&str, &str)],
    is_fixable: impl Fn(&str) -> bool,
) -> Result<Map<String, Value>, Error> {
    let mut values = Map::new();
    for (name, text) in fixed {
        if !is_fixable(name) || values.get(*name).is_some_and(|earlier: &Value| !earlier.is_array()) {
            let error =
                Error::new(ErrorKind::InvalidInput, format!("this action does not take this `{name}` in its address"));
            return Err(error.with_next_step("Use the button on the page of the object."));
        }
        let types = input["properties"][name]["type"].to_string();
        if types.contains("array") {
            let items = values.entry(*name).or_insert_with(|| json!([]));
            items.as_array_mut().into_iter().for_each(|items| items.push((*text).into()));
        } else {
            let is_text = !["boolean", "integer", "object"].iter().any(|kind| types.contains(kind));
            let value = serde_json::from_str(text).ok().filter(|_| !is_text);
            values.insert((*name).to_owned(), value.unwrap_or_else(|| (*text).into()));
        }
    }
    Ok(values)
}

/// The members of `entered` that differ from `before`. Those that are missing now are `null`.
pub(super) fn changes(before: &Value, entered: &Value, names: &[&str]) -> Map<String, Value> {
    let is_same = |name: &str| before[name] == entered[name] || (before[name].is_null() && entered[name] == false);
    names.iter().filter(|name| !is_same(name)).map(|name| ((*name).to_owned(), entered[name].clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_fields_are_sent() {
        let (before, entered) =
            (json!({ "a": 1, "b": 2, "c": true }), json!({ "a": 1, "c": false, "d": false, "e": "" }));
        let changed = changes(&before, &entered, &["a", "b", "c", "d", "e"]);
        assert_eq!(Value::Object(changed), json!({ "b": null, "c": false, "e": "" }));
    }

    #[test]
    fn fixed_input_has_the_types_of_the_operation() {
        let input = json!({ "properties": { "a": { "type": "string" }, "b": { "type": ["boolean", "null"] }, "c": { "type": "array" } } });
        let values = typed(&input, &[("a", "1"), ("b", "true"), ("c", "x"), ("c", "y")], |_| true).unwrap();
        assert!(typed(&input, &[("a", "1"), ("a", "2")], |_| true).is_err());
        assert!(typed(&input, &[("a", "1"), ("b", "true")], |name| name == "a").is_err());
        assert_eq!(Value::Object(values), json!({ "a": "1", "b": true, "c": ["x", "y"] }));
    }
}
