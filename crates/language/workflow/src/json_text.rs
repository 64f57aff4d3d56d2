//! The parts of a JSON text, without parsing their values. A parsed value takes about ten times the memory of its text.

use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Deserializer;

/// The text of one valid JSON value, without spaces around it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JsonText<'a>(&'a str);

impl<'a> JsonText<'a> {
    /// Checks that `text` is one JSON value.
    ///
    /// # Errors
    /// Its first mistake.
    pub fn new(text: &'a str) -> Result<Self, serde_json::Error> {
        serde_json::from_str::<IgnoredAny>(text).map(|_| Self(text.trim()))
    }

    /// The text.
    pub fn get(self) -> &'a str {
        self.0
    }

    /// The items of an array; none of another value.
    pub fn items(self) -> impl Iterator<Item = Self> {
        let mut rest = self.0.strip_prefix('[').unwrap_or_default();
        std::iter::from_fn(move || take::<IgnoredAny>(&mut rest).map(|(_, item)| item))
    }

    /// The members of an object in their order; none of another value.
    pub fn members(self) -> impl Iterator<Item = (String, Self)> {
        let mut rest = self.0.strip_prefix('{').unwrap_or_default();
        std::iter::from_fn(move || {
            let (name, _) = take::<String>(&mut rest)?;
            take::<IgnoredAny>(&mut rest).map(|(_, value)| (name, value))
        })
    }
}

/// Removes the next value from `rest`, with the separator before it. `None` at the closing bracket.
fn take<'a, T: DeserializeOwned>(rest: &mut &'a str) -> Option<(T, JsonText<'a>)> {
    let text = rest.trim_start_matches([' ', '\t', '\r', '\n', ',', ':']);
    let mut values = Deserializer::from_str(text).into_iter::<T>();
    let value = values.next()?.ok()?;

    let (taken, after) = text.split_at(values.byte_offset());
    *rest = after;
    Some((value, JsonText(taken)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn parts_are_those_of_the_parsed_value() {
        let value = json!({ "a\"}": [1, -2.5e3, "],", {}, [[]], null], "": { "b": true }, "c": 7 });
        let parsed = |part: JsonText<'_>| serde_json::from_str::<Value>(part.get()).unwrap();

        for text in [value.to_string(), format!(" {value:#}\n")] {
            let whole = JsonText::new(&text).unwrap();
            assert_eq!(whole.members().map(|(name, part)| (name, parsed(part))).collect::<Value>(), value);
            let (name, list) = whole.members().next().unwrap();
            assert_eq!(list.items().map(parsed).collect::<Value>(), value[name]);
            assert_eq!((whole.items().count(), list.members().count()), (0, 0));
        }
        assert!(JsonText::new("[1,").is_err());
    }

    /// Any library can enable the feature `raw_value` of `serde_json` for the whole program, and this test then fails.
    #[test]
    fn no_key_changes_the_type_of_an_object() {
        for text in [r#"{"$serde_json::private::RawValue":"[1]"}"#, r#"{"$serde_json::private::Number":"1"}"#] {
            assert_eq!(serde_json::from_str::<Value>(text).unwrap().to_string(), text);
        }
    }
}
