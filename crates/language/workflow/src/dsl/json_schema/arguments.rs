//! Converts the schema of evaluated arguments to that of the arguments in a file, where each value may be an expression.

use serde_json::{Map, Value, json};

use super::expression;

/// The schema of `with` for a function with these `arguments`.
pub(super) fn as_written(arguments: &Value, description: &str) -> Value {
    let mut schema = inside(arguments);
    // Functions refuse unknown arguments, also if their schemas do not say so.
    schema["additionalProperties"] = false.into();
    schema["description"] = description.into();
    schema
}

/// `schema`, or an expression.
pub(super) fn or_expression(schema: &Value) -> Value {
    let Some(keywords) = schema.as_object() else { return schema.clone() };
    let mut either = json!({ "anyOf": [inside(schema), expression()] });
    if let Some(description) = keywords.get("description") {
        either["description"] = description.clone();
    }
    either
}

/// `schema` with expressions for the members and items of its value.
fn inside(schema: &Value) -> Value {
    let Some(keywords) = schema.as_object() else { return schema.clone() };
    let convert = |(keyword, value): (&String, &Value)| match (keyword.as_str(), value) {
        ("description" | "format", _) => None,
        ("properties", Value::Object(members)) => {
            let members = members.iter().map(|(name, member)| (name.clone(), or_expression(member)));
            Some((keyword.clone(), Value::Object(members.collect())))
        }
        ("items" | "additionalProperties", _) => Some((keyword.clone(), or_expression(value))),
        // With expressions, a value may fit several alternatives.
        ("anyOf" | "oneOf", Value::Array(others)) => Some(("anyOf".to_owned(), others.iter().map(inside).collect())),
        _ => Some((keyword.clone(), value.clone())),
    };
    keywords.iter().filter_map(convert).collect::<Map<_, _>>().into()
}
