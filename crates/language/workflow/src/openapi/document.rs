//! A large document, of which only the needed parts are parsed. So a document of many megabytes needs little more
//! memory than its text.

use std::borrow::Cow;

use fleet_semantics::Semantics;
use serde_json::Value;

use super::source::{REFERENCES_MAX, text};
use super::{DocumentError, yaml};
use crate::expr::uri::decode;
use crate::json_text::JsonText;

/// Largest part of a document that is parsed, bytes of JSON. An operation with all its schemas has a few hundred KiB.
const PART_BYTES_MAX: usize = 4 << 20;

/// The text of a document as JSON. The content decides whether it is JSON or YAML.
pub(super) fn json_of(document: &[u8]) -> Result<Cow<'_, str>, DocumentError> {
    let text = std::str::from_utf8(document).map_err(|_| DocumentError::NotText)?;
    let text = text.trim_start_matches('\u{feff}').trim_start();
    let first = text.strip_prefix('{').map(str::trim_start);
    let is_json = first.is_some_and(|first| first.is_empty() || first.starts_with(['"', '}']));
    if is_json { Ok(Cow::Borrowed(text)) } else { yaml::to_json(text).map(Cow::Owned).map_err(DocumentError::NotYaml) }
}

/// An object whose values are not parsed, in the order of the document.
pub(super) struct Members<'a>(Vec<(String, JsonText<'a>)>);

impl<'a> Members<'a> {
    /// The members of a value; none if it is no object.
    pub(super) fn of(value: JsonText<'a>) -> Self {
        Self(value.members().collect())
    }

    pub(super) fn get(&self, key: &str) -> Option<JsonText<'a>> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| *value)
    }

    /// The parsed value of a member.
    pub(super) fn parsed(&self, key: &str) -> Result<Option<Value>, DocumentError> {
        self.get(key).map(parse).transpose()
    }
}

impl<'a> IntoIterator for Members<'a> {
    type Item = (String, JsonText<'a>);
    type IntoIter = std::vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

/// A document.
pub(super) struct Document<'a> {
    root: Members<'a>,
    /// Whether the job lacks [`Semantics::openapi_formats`].
    pub(super) is_for_older: bool,
}

impl<'a> Document<'a> {
    /// Reads a document from its JSON text, for a job that is pinned to the version `interpreter`.
    pub(super) fn read(json: &'a str, interpreter: u32) -> Result<Self, DocumentError> {
        let root = JsonText::new(json).map_err(|error| DocumentError::NotJson(error.to_string()))?;
        Ok(Self { root: Members::of(root), is_for_older: !Semantics::of(interpreter).openapi_formats })
    }

    /// The members of the document's root.
    pub(super) fn root(&self) -> &Members<'a> {
        &self.root
    }

    /// A member of `operation`, or that of the document's root if the operation does not override it.
    pub(super) fn setting(&self, operation: &Value, key: &str) -> Result<Option<Value>, DocumentError> {
        match operation.get(key) {
            Some(own) => Ok(Some(own.clone())),
            None => self.root.parsed(key),
        }
    }

    /// Follows the `$ref` of a value, if it has one. References to other documents are not supported.
    pub(super) fn follow<'v>(&self, value: &'v Value) -> Result<Cow<'v, Value>, DocumentError> {
        match text(value, "$ref") {
            Some(reference) => parse(self.follow_raw(self.find(reference)?)?).map(Cow::Owned),
            None => Ok(Cow::Borrowed(value)),
        }
    }

    /// As [`Self::follow`], for a value that is not parsed.
    pub(super) fn follow_raw(&self, mut value: JsonText<'a>) -> Result<JsonText<'a>, DocumentError> {
        for _ in 0..REFERENCES_MAX {
            let Some(reference) = Members::of(value).get("$ref") else { return Ok(value) };
            value = self.find(parse(reference)?.as_str().unwrap_or_default())?;
        }
        Err(DocumentError::CircularReferences)
    }

    fn find(&self, reference: &str) -> Result<JsonText<'a>, DocumentError> {
        let found =
            reference.strip_prefix("#/").and_then(|pointer| self.at(pointer).or_else(|| self.at(&decode(pointer))));
        found.ok_or_else(|| DocumentError::DanglingReference(reference.to_owned()))
    }

    /// The value at a JSON pointer without its first slash.
    pub(super) fn at(&self, pointer: &str) -> Option<JsonText<'a>> {
        let mut keys = pointer.split('/').map(|key| key.replace("~1", "/").replace("~0", "~"));
        let first = self.root.get(&keys.next()?)?;
        keys.try_fold(first, |value, key| match value.get().starts_with('[') {
            true => value.items().nth(key.parse().ok()?),
            false => Members::of(value).get(&key),
        })
    }
}

/// Parses a part of a document.
pub(super) fn parse(part: JsonText<'_>) -> Result<Value, DocumentError> {
    if part.get().len() > PART_BYTES_MAX {
        return Err(DocumentError::PartTooLarge(PART_BYTES_MAX));
    }
    serde_json::from_str(part.get()).map_err(|error| DocumentError::NotJson(error.to_string()))
}
