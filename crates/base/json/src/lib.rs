//! JSON that stays text for as long as nobody looks into it.
//!
//! A table with 100,000 rows passes from a tool through the robot into the journal, and only the interpreter reads its values. As a
//! [`Value`], it would take ten times the memory of its text, and each station would parse, measure and write it again. A [`Json`]
//! carries the text instead. It still reads like a `Value`, which it parses on the first such use.
//!
//! Invariant: the text can be parsed into a `Value`, and has no line break, so it fits into a message of one line.

mod check;

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::OnceLock;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

/// A JSON value, as text or parsed.
#[derive(Clone)]
pub struct Json {
    /// Without it, the value is set.
    text: Option<Box<RawValue>>,
    value: OnceLock<Value>,
}

impl Json {
    /// Keeps `text` from outside. It is parsed at once if it has several lines, whose indentation is not worth storing.
    ///
    /// # Errors
    /// If it is no JSON, or has no `Value`, such as the number `1e999`.
    pub fn parse(text: &str) -> serde_json::Result<Self> {
        let line = text.trim_ascii();
        if line.contains(['\n', '\r']) || !check::is_readable(text) {
            return serde_json::from_str::<Value>(text).map(Self::from);
        }
        RawValue::from_string(line.to_owned()).map(Self::of_text)
    }

    /// Writes `value`, which this program has made, without building a `Value` for it.
    ///
    /// # Errors
    /// If JSON cannot express it.
    pub fn write(value: &impl Serialize) -> serde_json::Result<Self> {
        to_raw_value(value).map(Self::of_text)
    }

    fn of_text(text: Box<RawValue>) -> Self {
        Self { text: Some(text), value: OnceLock::new() }
    }

    /// The text, unless this was made from a `Value` or was changed.
    pub fn text(&self) -> Option<&str> {
        self.text.as_deref().map(RawValue::get)
    }

    /// Reads it as a `T`, without building a `Value` for it.
    ///
    /// # Errors
    /// If it is no `T`.
    pub fn read<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
        self.text().map_or_else(|| T::deserialize(&**self), serde_json::from_str)
    }

    /// The parsed value.
    pub fn into_value(mut self) -> Value {
        std::mem::take(&mut *self)
    }
}

impl From<Value> for Json {
    fn from(value: Value) -> Self {
        Self { text: None, value: OnceLock::from(value) }
    }
}

impl Deref for Json {
    type Target = Value;

    fn deref(&self) -> &Value {
        self.value.get_or_init(|| serde_json::from_str(self.text().unwrap_or_default()).expect("the text was checked"))
    }
}

impl DerefMut for Json {
    /// Gives up the text, which a change would outdate.
    fn deref_mut(&mut self) -> &mut Value {
        let _parsed: &Value = self;
        self.text = None;
        self.value.get_mut().expect("it was just parsed")
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Json {}

impl PartialEq<Value> for Json {
    fn eq(&self, other: &Value) -> bool {
        **self == *other
    }
}

impl fmt::Debug for Json {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, formatter)
    }
}

/// With `{:#}`, it is indented.
impl fmt::Display for Json {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.text() {
            Some(text) if !formatter.alternate() => formatter.write_str(text),
            _ => fmt::Display::fmt(&**self, formatter),
        }
    }
}

/// Only the serializers of `serde_json` can write it.
impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.text {
            Some(text) => text.serialize(serializer),
            None => (**self).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn text_is_written_as_it_came_until_it_is_changed() {
        let mut rows = Json::parse(" {\"a\": [1.50, \"\\u00e9\"]}\n").unwrap();
        assert_eq!(rows, json!({"a": [1.5, "é"]}));
        assert_eq!(serde_json::to_string(&[&rows]).unwrap(), r#"[{"a": [1.50, "\u00e9"]}]"#);

        rows["a"] = json!(2);
        assert_eq!((rows.text(), rows.to_string().as_str()), (None, r#"{"a":2}"#));
    }

    #[test]
    fn text_with_several_lines_becomes_one() {
        for text in ["[1,\n 2]", "[1,\r2]"] {
            assert_eq!(Json::parse(text).unwrap().to_string(), "[1,2]");
        }
    }

    #[test]
    fn text_is_refused_exactly_if_it_has_no_value() {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        let special = r#"{"$serde_json::private::RawValue": "{"}"#;
        let (deep, too_deep) = (nested(127), nested(128));
        for text in
            ["", "1 2", "[1,]", "\u{c}1", "[1e999]", r#"["\ud800"]"#, r#"{"\udc00":1}"#, special, &deep, &too_deep]
        {
            let expected = serde_json::from_str::<Value>(text).map_err(|error| error.to_string());
            assert_eq!(Json::parse(text).map(Json::into_value).map_err(|error| error.to_string()), expected, "{text}");
        }
    }
}
