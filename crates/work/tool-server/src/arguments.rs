//! The schema of a tool's arguments, and reading them.
//!
//! An expression returns `null` for missing data. If `null` selected the default, a misspelled member would erase the first sheet or
//! widen a search. So an argument may be `null` only if its tool declares that this means "none", and the schema shows which do.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::Failure;

/// The keywords that list the alternatives of a schema.
const ALTERNATIVES: [&str; 2] = ["anyOf", "oneOf"];

/// The schema of `A`, in which only the `nullable` arguments allow `null`. It has no references, which many clients do not resolve.
pub(crate) fn schema<A: JsonSchema>(nullable: &[&str]) -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.inline_subschemas = true;
        settings.meta_schema = None;
    });
    let settings = settings.with_transform(RecursiveTransform(|schema: &mut schemars::Schema| {
        let members = schema.get_mut("properties").and_then(Value::as_object_mut);
        members.into_iter().flat_map(Map::values_mut).filter_map(Value::as_object_mut).for_each(remove_null);
    }));

    let mut schema = settings.into_generator().into_root_schema_for::<A>();
    schema.remove("title");
    schema.remove("description");
    for name in nullable {
        if let Some(Value::Object(argument)) = schema.pointer_mut(&format!("/properties/{name}")) {
            add_null(argument);
        }
    }
    schema.to_value()
}

/// Removes the `null` that an `Option` adds to the schema of a member.
fn remove_null(member: &mut Map<String, Value>) {
    if let Some(Value::Array(types)) = member.get_mut("type") {
        types.retain(|name| name != "null");
        if let [only] = types.as_slice() {
            member["type"] = only.clone();
        }
    }
    if let Some(Value::Array(choices)) = member.get_mut("enum") {
        choices.retain(|choice| !choice.is_null());
    }
    if let Some(Value::Array(alternatives)) = member.get_mut("anyOf") {
        alternatives.retain(|alternative| alternative["type"] != "null");
    }
    if member.get("default").is_some_and(Value::is_null) {
        member.shift_remove("default");
    }
}

fn add_null(argument: &mut Map<String, Value>) {
    if let Some(Value::Array(alternatives)) = argument.get_mut("anyOf") {
        alternatives.push(json!({"type": "null"}));
    }
    match argument.get_mut("type") {
        Some(Value::Array(types)) => types.push("null".into()),
        Some(only) => *only = json!([only, "null"]),
        None => {}
    }
}

/// Reads `arguments`. One that is `nullable` and `null` counts as omitted.
pub(crate) fn read<A: DeserializeOwned + JsonSchema>(arguments: Value, nullable: &[&str]) -> Result<A, Failure> {
    let mut members = match arguments {
        Value::Object(members) => members,
        Value::Null => Map::new(),
        _ => return Err(Failure::invalid("the arguments must be an object")),
    };
    members.retain(|name, value| !(value.is_null() && nullable.contains(&name.as_str())));
    let arguments = Value::Object(members);

    if has_null(&arguments)
        && let Some(path) = null_member(&arguments, &schema::<A>(nullable))
    {
        let advice = "correct its expression, or end that with a default such as `// \"\"`, or with `| values` to omit an optional argument";
        return Err(Failure::invalid(format!("`{path}` is null, as missing data is; {advice}")));
    }

    serde_path_to_error::deserialize(arguments).map_err(|error| {
        let path = error.path().to_string();
        let cause = error.inner().to_string();
        Failure::invalid(match path.as_str() {
            // A type that reads its members itself names the argument in this form.
            "." if cause.starts_with('`') && cause.contains("`: ") => cause,
            "." => format!("wrong arguments: {cause}"),
            _ => format!("`{path}`: {cause}"),
        })
    })
}

fn has_null(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.iter().any(has_null),
        Value::Object(members) => members.values().any(has_null),
        _ => false,
    }
}

/// The path of a member that `schema` names and that is `null`. Data such as rows has no named members, and may contain `null`.
fn null_member(value: &Value, schema: &Value) -> Option<String> {
    let mut alternatives = ALTERNATIVES.iter().filter_map(|keyword| schema[keyword].as_array()).flatten();
    if let Some(path) = alternatives.find_map(|alternative| null_member(value, alternative)) {
        return Some(path);
    }

    if let (Value::Array(items), Some(item_schema)) = (value, schema.get("items")) {
        return items.iter().find_map(|item| null_member(item, item_schema));
    }
    schema["properties"].as_object()?.iter().find_map(|(name, member_schema)| match value.get(name)? {
        Value::Null => Some(name.clone()),
        member => null_member(member, member_schema).map(|inner| format!("{name}.{inner}")),
    })
}
