//! Reads the page of a form from its workflow. Pure.
//!
//! Tools take the value of a file field as a path, so a visitor must never be able to type it. A schema is refused if it has a file
//! anywhere but in the places where the form puts an upload.

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_http_server::forms::{FileField, FormLayout};
use serde_json::Value;

const FIELDS_MAX: usize = 200;
/// With these keywords, the `properties` do not tell all fields.
const COMBINATIONS: [&str; 7] = ["allOf", "anyOf", "oneOf", "if", "$ref", "enum", "const"];

/// The form for the definition `workflow`.
///
/// # Errors
/// `InvalidInput` if its input schema describes no form.
pub fn layout_of(workflow: &Value) -> Result<FormLayout, Error> {
    let refused = |reason: &str| Error::new(ErrorKind::InvalidInput, format!("the workflow of a form {reason}"));
    let schema = &workflow["input"]["schema"]["document"];
    let is_object = schema.get("type").is_none_or(|kind| kind == "object");
    let members =
        schema["properties"].as_object().filter(|members| is_object && (1..=FIELDS_MAX).contains(&members.len()));
    let Some(members) = members else {
        return Err(refused(&format!("needs 1 to {FIELDS_MAX} input fields, in `input.schema.document.properties`")));
    };
    if let Some(keyword) = COMBINATIONS.iter().find(|keyword| schema.get(keyword).is_some()) {
        return Err(refused(&format!("cannot have `{keyword}` at the top of its input schema")));
    }
    let mut required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    if let Some(key) = required.find(|key| !members.contains_key(*key)) {
        return Err(refused(&format!("requires `{key}`, which is not among its `properties`")));
    }

    let files: BTreeMap<_, _> =
        members.iter().filter_map(|(key, member)| Some((key.clone(), file_field(member)?))).collect();
    if count_files(schema) != files.len() {
        return Err(refused("can have `format: file` only in a top-level field of type string, or in its `items`"));
    }

    let mut types = files.values().filter_map(|field| field.media_type.as_deref());
    if let Some(unknown) = types.find(|wanted| super::file_types::extensions_of(wanted).is_empty()) {
        return Err(refused(&format!("cannot check files of the type `{unknown}`; remove its `contentMediaType`")));
    }

    let text = |own: &str, other: &str| workflow["document"][own].as_str().or(schema[other].as_str());
    Ok(FormLayout {
        title: text("title", "title").unwrap_or("Form").to_owned(),
        summary: text("summary", "description").unwrap_or_default().to_owned(),
        schema: schema.clone(),
        files,
    })
}

fn file_field(member: &Value) -> Option<FileField> {
    let is_list = member["type"] == "array";
    let file = if is_list { &member["items"] } else { member };
    let media_type = file["contentMediaType"].as_str().map(fleet_core::media::essence);
    (file["format"] == "file" && file["type"] == "string").then_some(FileField { is_list, media_type })
}

/// The number of places in `root` that describe a file, or refer to a part that has one.
fn count_files(root: &Value) -> usize {
    let is_file = |part: &Value| part["format"] == "file";
    let refers_to_file = |part: &Value| {
        let Some(reference) = part["$ref"].as_str() else { return false };
        let target = reference.strip_prefix('#').and_then(|pointer| root.pointer(pointer));
        count(target.unwrap_or(root), &is_file) > 0
    };
    count(root, &is_file) + count(root, &refers_to_file)
}

fn count(value: &Value, is_counted: &dyn Fn(&Value) -> bool) -> usize {
    match value {
        Value::Object(members) => {
            usize::from(is_counted(value)) + members.values().map(|member| count(member, is_counted)).sum::<usize>()
        }
        Value::Array(items) => items.iter().map(|item| count(item, is_counted)).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn file_that_a_visitor_could_type_is_refused() {
        let layout =
            |members: Value| layout_of(&json!({ "input": { "schema": { "document": { "properties": members } } } }));
        let file = json!({ "type": "string", "format": "file" });
        assert_eq!(layout(json!({ "a": file, "b": { "type": "array", "items": file } })).unwrap().files.len(), 2);

        for members in [
            json!({ "a": { "properties": { "b": file } } }),
            json!({ "a": { "anyOf": [file, { "type": "null" }] } }),
            json!({ "a": file, "b": { "$ref": "#/properties/a" } }),
        ] {
            assert!(layout(members).unwrap_err().message.contains("top-level"));
        }
    }
}
