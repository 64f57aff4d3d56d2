//! Reads members of JSON that has no type, such as workflow documents and schemas. A missing member gives an empty value.

use serde_json::Value;

/// Members by their key, or by a JSON pointer that begins with `/`.
pub(crate) trait Fields {
    fn field(&self, key: &str) -> &Value;

    fn text(&self, key: &str) -> &str {
        self.field(key).as_str().unwrap_or_default()
    }

    fn items(&self, key: &str) -> &[Value] {
        self.field(key).as_array().map_or(&[], Vec::as_slice)
    }

    fn number(&self, key: &str) -> u64 {
        self.field(key).as_u64().unwrap_or_default()
    }
}

impl Fields for Value {
    fn field(&self, key: &str) -> &Value {
        if key.starts_with('/') { self.pointer(key).unwrap_or(&Value::Null) } else { &self[key] }
    }
}

/// `value` as text for people: strings without quotes, lists with commas, nothing for `null`.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            items.iter().map(plain).collect::<Vec<_>>().join(", ")
        }
        other => other.to_string(),
    }
}
