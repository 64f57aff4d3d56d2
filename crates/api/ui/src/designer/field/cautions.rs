//! Warnings about a valid field that will not do what its author expects. Pure.

use fleet_editor::form::Field;
use fleet_editor::form::start::SCHEMA;
use fleet_editor::member_path;
use serde_json::Value;

/// The warning for `field` in the workflow `file`. `input` is that of its task, if known. Call it on a big stack.
pub(super) fn of(field: &Field, file: &Value, input: Option<&Value>) -> Option<&'static str> {
    let text = field.value.trim();
    let has_data = text.split("${").skip(1).any(|rest| rest.starts_with([' ', '.', '$']));
    match field.pointer.as_str() {
        "/with/html" if text.contains('\n') && !text.contains('<') => {
            Some("Mail programs ignore these line breaks. Write `<br>` for each.")
        }
        "/with/rows" | "/with/cells" if has_upload(text, file, input) => Some(
            "The task would fail, because the sheet receives only a reference to the uploaded file, which expires. To keep the file, copy it with `files.copy`, and write that path.",
        ),
        "/with/prompt" if has_upload(text, file, input) => Some(
            "The model receives only the name of this file. Add “Read the text of a PDF” before it, and pick its text.",
        ),
        _ => field.advice_for_data.filter(|_| has_data),
    }
}

/// Whether `text` inserts an input of the workflow that is a file, alone or as a part of the whole input.
fn has_upload(text: &str, file: &Value, input: Option<&Value>) -> bool {
    let inserts = |path: &str, ends: &[&str]| {
        let mut rests = text.split("${").skip(1).filter_map(|body| body.trim_start().strip_prefix(path));
        rests.any(|rest| ends.iter().any(|end| rest.trim_start().starts_with(end)))
    };
    let is_whole = |root: &str| inserts(root, &["}", "| as_rows }", "| nulls"]);
    let is_alone = |root: &str, name: &str| inserts(&member_path(root, name), &["}", "|", "[", "//", "+"]);

    let inputs = file.pointer(SCHEMA).and_then(|schema| schema["properties"].as_object());
    let is_file = |schema: &Value| schema["format"] == "file" || schema["items"]["format"] == "file";
    inputs.into_iter().flatten().filter(|(_, schema)| is_file(schema)).any(|(name, _)| {
        is_alone("", name)
            || is_alone("$workflow.input", name)
            || is_whole("$workflow.input")
            || (is_whole(".") && input.is_some_and(|input| input.get(name).is_some()))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn upload_in_a_sheet_gets_a_warning() {
        let properties = json!({"bill": {"format": "file"}, "scans": {"items": {"format": "file"}}, "billing": {}});
        for (rows, input, is_warned) in [
            (json!([{"File": "${ .bill }"}]), None, true),
            (json!([{"File": "${ $workflow.input.scans[0] }"}]), None, true),
            (json!("${ $workflow.input | as_rows }"), None, true),
            (json!("${ . | as_rows }"), Some(json!({"bill": "a"})), true),
            (json!("${ . | as_rows }"), Some(json!({"total": 1})), false),
            (json!([{"To": "${ $workflow.input.billing }", "Has a file": "${ .bill != null }"}]), None, false),
        ] {
            let task = json!({"call": "sheet.write", "with": {"rows": rows}});
            let file = json!({"input": {"schema": {"document": {"properties": properties}}}, "do": [{"a": task}]});
            let fields = fleet_editor::form::fields(&file.to_string(), "/do/0/a").unwrap();
            assert_eq!(fields.iter().any(|field| of(field, &file, input.as_ref()).is_some()), is_warned, "{rows}");
        }
    }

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
                fields.iter().any(|field| of(field, &file, None).is_some())
            };
            assert_eq!([misleading, sound].map(is_warned), [true, false], "{call}");
        }
    }
}
