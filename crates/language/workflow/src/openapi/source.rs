//! An AsyncAPI document or a schema as a tree, with a function that follows references.

use serde_json::Value;

use super::DocumentError;
use crate::expr::uri::decode;
use crate::source;

/// Maximum length of a chain of references.
pub(super) const REFERENCES_MAX: usize = 16;
/// Largest document, bytes. The tree needs many times the memory of the text.
const BYTES_MAX: usize = 8 << 20;

/// A document.
pub(crate) struct Source(Value);

impl Source {
    /// Reads JSON or YAML.
    pub(crate) fn read(bytes: &[u8]) -> Result<Self, DocumentError> {
        if bytes.len() > BYTES_MAX {
            return Err(DocumentError::TooLarge(BYTES_MAX));
        }
        // Fast path for JSON: documents are large, and line numbers are not needed.
        if let Ok(value) = serde_json::from_slice(bytes) {
            return Ok(Self(value));
        }
        let tree = source::parse(bytes);
        let tree = tree.map_err(|error| DocumentError::Syntax { line: error.position.line, message: error.message })?;
        Ok(Self(tree.root.to_value()))
    }

    /// The whole document.
    pub(crate) fn into_value(self) -> Value {
        self.0
    }

    /// A member of the document's root.
    pub(crate) fn get(&self, key: &str) -> Option<&Value> {
        self.0.get(key)
    }

    /// Follows the `$ref` of a value, if it has one. References to other documents are not supported.
    pub(crate) fn follow<'a>(&'a self, mut value: &'a Value) -> Result<&'a Value, DocumentError> {
        for _ in 0..REFERENCES_MAX {
            let Some(reference) = value.get("$ref").and_then(Value::as_str) else { return Ok(value) };
            let pointer = reference.strip_prefix('#');
            let found =
                pointer.and_then(|pointer| self.0.pointer(pointer).or_else(|| self.0.pointer(&decode(pointer))));
            value = found.ok_or_else(|| DocumentError::DanglingReference(reference.to_owned()))?;
        }
        Err(DocumentError::CircularReferences)
    }
}

/// The elements of an array; empty for any other value.
pub(crate) fn items(value: Option<&Value>) -> &[Value] {
    value.and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
}

/// The text of a member.
pub(crate) fn text<'a>(value: &'a Value, key: &str) -> Option<&'a str> {
    value.get(key).and_then(Value::as_str)
}

/// Whether a member is present and true.
pub(crate) fn says(value: &Value, key: &str) -> bool {
    value.get(key).and_then(Value::as_bool).unwrap_or(false)
}
