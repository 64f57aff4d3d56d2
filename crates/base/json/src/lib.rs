//! JSON that stays text for as long as nobody looks into it.
//!
//! A table with 100,000 rows passes from a tool through the robot into the journal, and only the interpreter reads its values. As a
//! [`Value`], it would take ten times the memory of its text, and each station would build, walk and free it again. A [`Json`]
//! carries the text instead. It still reads like a `Value`, which it parses on the first such use.
//!
//! Invariant: the text can be parsed into a `Value`.

mod check;

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::OnceLock;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// A JSON value, as text or parsed.
#[derive(Clone)]
pub struct Json {
    text: Option<Box<Text>>,
    /// It counts only without a text.
    value: Value,
}

#[derive(Clone)]
struct Text {
    json: String,
    parsed: OnceLock<Value>,
}

impl Text {
    /// By the invariant, this cannot fail.
    fn parse(json: &str) -> Value {
        serde_json::from_str(json).unwrap_or_default()
    }
}

impl Json {
    /// Keeps `text` from outside.
    ///
    /// # Errors
    /// If it is no JSON, or has no `Value`, such as the number `1e999`.
    pub fn parse(text: &str) -> serde_json::Result<Self> {
        check::readable(text).map(|()| Self::of_text(text.trim_ascii().to_owned()))
    }

    /// Writes `value`, which this program has made, in one line and without building a `Value` for it.
    ///
    /// # Errors
    /// If JSON cannot express it.
    pub fn write(value: &impl Serialize) -> serde_json::Result<Self> {
        serde_json::to_string(value).map(Self::of_text)
    }

    fn of_text(json: String) -> Self {
        Self { text: Some(Box::new(Text { json, parsed: OnceLock::new() })), value: Value::Null }
    }

    /// The text, unless this was made from a `Value` or was changed.
    pub fn text(&self) -> Option<&str> {
        self.text.as_ref().map(|text| text.json.as_str())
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
        Self { text: None, value }
    }
}

impl Deref for Json {
    type Target = Value;

    fn deref(&self) -> &Value {
        self.text.as_ref().map_or(&self.value, |text| text.parsed.get_or_init(|| Text::parse(&text.json)))
    }
}

impl DerefMut for Json {
    /// Gives up the text, which a change would outdate.
    fn deref_mut(&mut self) -> &mut Value {
        if let Some(Text { json, parsed }) = self.text.take().map(|text| *text) {
            self.value = parsed.into_inner().unwrap_or_else(|| Text::parse(&json));
        }
        &mut self.value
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

/// A text is read and written part by part. `RawValue` could copy it, but its feature lets one key change the type of any object.
impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.text() {
            Some(text) => serde_transcode::transcode(&mut serde_json::Deserializer::from_str(text), serializer),
            None => self.value.serialize(serializer),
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
    fn text_is_written_like_its_value_and_kept_until_a_change() {
        let mut rows = Json::parse(" {\"a\": [1.50, -0,\n 18446744073709551616, \"\\u00e9\", null]}\n").unwrap();
        let value = serde_json::from_str::<Value>(rows.text().unwrap()).unwrap();
        assert_eq!(serde_json::to_string(&rows).unwrap(), value.to_string());
        assert_eq!(rows, value);

        rows["a"] = json!(2);
        assert_eq!((rows.text(), rows.to_string().as_str()), (None, r#"{"a":2}"#));
    }

    #[test]
    fn text_is_refused_exactly_if_it_has_no_value() {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        let (deep, too_deep) = (nested(127), nested(128));
        for text in ["", "1 2", "[1,]", "\u{c}1", "[1e999]", r#"["\ud800"]"#, r#"{"\udc00":1}"#, &deep, &too_deep] {
            let expected = serde_json::from_str::<Value>(text).map_err(|error| error.to_string());
            assert_eq!(Json::parse(text).map(Json::into_value).map_err(|error| error.to_string()), expected, "{text}");
        }
    }
}
