//! Warnings about a valid field that will not do what its author expects. Pure.

use fleet_editor::form::Field;
use fleet_editor::form::start::SCHEMA;
use fleet_editor::member_path;
use serde_json::Value;

/// The warning for `field` in the workflow `file`.
pub(super) fn of(field: &Field, file: &Value) -> Option<&'static str> {
    let text = field.value.trim();
    let has_data = text.split("${").skip(1).any(|rest| rest.starts_with([' ', '.', '$']));
    match field.pointer.as_str() {
        "/with/html" if text.contains('\n') && !text.contains('<') => {
            Some("Mail programs ignore these line breaks. Write `<br>` for each.")
        }
        "/with/prompt" if has_upload(text, file) => Some(
            "The model receives only the name of this file. Add “Read the text of a PDF” before it, and pick its text.",
        ),
        _ => field.advice_for_data.filter(|_| has_data),
    }
}

/// Whether `text` inserts an input of the workflow that is a file.
fn has_upload(text: &str, file: &Value) -> bool {
    let inputs = file.pointer(SCHEMA).and_then(|schema| schema["properties"].as_object());
    let uploads = inputs.into_iter().flatten().filter(|(_, schema)| schema["format"] == "file");
    let mut paths = uploads.flat_map(|(name, _)| ["", "$workflow.input"].map(|root| member_path(root, name)));
    paths.any(|path| text.contains(&format!("${{ {path} ")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn misleading_values_get_a_warning() {
        let input = json!({"schema": {"document": {"properties": {"bill": {"format": "file"}, "note": {}}}}});
        for (call, argument, misleading, sound) in [
            ("llm.extract", "prompt", "${ .bill }", "${ .note }"),
            ("email.send", "html", "a\nb", "a<br>\nb"),
            ("sql.query", "sql", "SELECT ${ .note }", "SELECT $1"),
        ] {
            let is_warned = |value: &str| {
                let file = json!({"input": input, "do": [{"a": {"call": call, "with": {argument: value}}}]});
                let fields = fleet_editor::form::fields(&file.to_string(), "/do/0/a").unwrap();
                fields.iter().any(|field| of(field, &file).is_some())
            };
            assert_eq!([misleading, sound].map(is_warned), [true, false], "{call}");
        }
    }
}
