//! Writes forms: URL-encoded, or with a part for each field (`multipart/form-data`, RFC 7578).

use serde_json::Value;

use super::Field;
use super::body::MULTIPART;
use super::style::plain;

/// Joins encoded names and values.
pub(super) fn join(pairs: Vec<(String, String)>, separator: &str) -> String {
    pairs.into_iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(separator)
}

/// Writes a multipart form. Returns it with its media type. An array has a part for each item, and an object is JSON.
pub(super) fn multipart<'a>(
    values: impl Iterator<Item = (&'a String, &'a Value)>,
    fields: &[Field],
) -> (String, String) {
    let mut parts = Vec::new();
    for (name, value) in values {
        let field = fields.iter().find(|field| field.name == *name);
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        parts.extend(items.iter().filter(|item| !item.is_null()).map(|item| part(name, item, field)));
    }
    // The same form always has the same boundary, so a repeated request is equal.
    let is_free = |boundary: &String| !parts.iter().any(|part| part.contains(boundary.as_str()));
    let boundary = (0..).map(|number| format!("fleet-form-{number}")).find(is_free).unwrap_or_default();
    let parts: String = parts.iter().map(|part| format!("--{boundary}\r\n{part}\r\n")).collect();
    (format!("{parts}--{boundary}--\r\n"), format!("{MULTIPART}; boundary={boundary}"))
}

fn part(name: &str, value: &Value, field: Option<&Field>) -> String {
    let name = name.replace('"', "%22").replace('\r', "%0D").replace('\n', "%0A");
    let mut head = format!("Content-Disposition: form-data; name=\"{name}\"");
    let is_file = field.is_some_and(|field| field.is_file);
    if is_file {
        head.push_str(&format!("; filename=\"{name}\""));
    }
    let stated = field.and_then(|field| field.media_type.as_deref());
    let default = match value {
        Value::Object(_) | Value::Array(_) => Some("application/json"),
        _ => is_file.then_some("application/octet-stream"),
    };
    if let Some(media_type) = stated.or(default) {
        head.push_str(&format!("\r\nContent-Type: {media_type}"));
    }
    format!("{head}\r\n\r\n{}", plain(value))
}
