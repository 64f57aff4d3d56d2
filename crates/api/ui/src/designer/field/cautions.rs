//! Warnings about a valid field that will not do what its author expects. Pure.

use fleet_editor::form::Field;
use fleet_editor::form::start::SCHEMA;
use fleet_editor::member_path;
use serde_json::Value;

/// The warning for `field` in the workflow `file`.
pub(super) fn of(field: &Field, file: &Value) -> Option<&'static str> {
    let text = field.value.trim();
    let has_data = text.split("${").skip(1).any(|rest| rest.starts_with([' ', '.', '$']));
    let is_address = matches!(field.pointer.rsplit('/').next(), Some("endpoint" | "uri" | "url"));
    match field.pointer.as_str() {
        "/with/html" if has_unescaped_data(text, &["@html", "as_html_table"]) => Some(
            "A value could add markup to this mail. End its expression with `| @html`, unless it is your own HTML.",
        ),
        "/with/html" if text.contains('\n') && !text.contains('<') => {
            Some("Mail programs ignore these line breaks. Write `<br>` for each.")
        }
        "/with/prompt" if has_upload(text, file) => Some(
            "The model receives only the name of this file. Add “Read the text of a PDF” before it, and pick its text.",
        ),
        // A value that begins an address has the server.
        _ if is_address && has_unescaped_data(text.trim_start_matches("${"), &["@uri"]) => {
            Some("A value with `&`, `/` or `#` would change this address. End its expression with `| @uri`.")
        }
        _ => field.advice_for_data.filter(|_| has_data),
    }
}

/// Whether an expression in `text` begins with data, and has none of the `escapes`.
fn has_unescaped_data(text: &str, escapes: &[&str]) -> bool {
    text.split("${").skip(1).map(str::trim_start).any(|rest| {
        let is_data = rest.starts_with(['.', '$', '(']) && !rest.starts_with("$secrets");
        is_data && !escapes.iter().any(|escape| rest.contains(escape))
    })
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
            ("email.send", "html", "<p>${ .note | nulls |= \"\" }</p>", "<p>${ .note | nulls |= \"\" | @html }</p>"),
            ("email.send", "html", "${ .note } ${ .bill | @html }", "${ .rows | map({id}) | as_html_table }"),
            ("http", "endpoint", "https://erp/?customer=${ .note }", "https://erp/?customer=${ .note | @uri }"),
            ("browser.open", "url", "${ .server }/${ .note }", "${ .server }/${ $secrets.path }"),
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
