//! Builds a [`Val`] from JSON text or from a parsed `Value`, in one pass.
//!
//! Each part is read beside the part that came before it, such as the previous row of a table. Where their keys are equal, they
//! share them. Keys that repeat would otherwise take as much memory as the values.

use std::fmt;
use std::sync::Arc;

use serde::de::{DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::{Array, Members, Object, Val};

/// Text does not tell the size of an object, so it gets the room of the one before it, up to this number of members.
const GUESSED_MEMBERS_MAX: usize = 64;

impl<'de> Deserialize<'de> for Val {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Beside(None).deserialize(deserializer)
    }
}

impl From<&Value> for Val {
    fn from(value: &Value) -> Self {
        // Each kind of JSON value is accepted.
        Self::deserialize(value).unwrap_or_default()
    }
}

impl From<Value> for Val {
    fn from(value: Value) -> Self {
        Self::from(&value)
    }
}

/// Reads a value beside the one before it.
struct Beside<'a>(Option<&'a Val>);

impl<'de> DeserializeSeed<'de> for Beside<'_> {
    type Value = Val;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Val, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Beside<'_> {
    type Value = Val;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON value")
    }

    fn visit_unit<E>(self) -> Result<Val, E> {
        Ok(Val::Null)
    }

    fn visit_none<E>(self) -> Result<Val, E> {
        Ok(Val::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Val, E> {
        Ok(Val::Bool(value))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Val, E> {
        Ok(Val::Int(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Val, E> {
        Ok(i64::try_from(number).map_or(Val::Unsigned(number), Val::Int))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Val, E> {
        Ok(if number.is_finite() { Val::Float(number) } else { Val::Null })
    }

    fn visit_str<E>(self, text: &str) -> Result<Val, E> {
        Ok(Val::text(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Val, A::Error> {
        let first_before = self.0.and_then(Val::as_items).and_then(<[Val]>::last);
        let mut array = Array { items: Vec::with_capacity(items.size_hint().unwrap_or_default()), ..Array::default() };
        while let Some(item) = items.next_element_seed(Beside(array.items.last().or(first_before)))? {
            array.push(item);
        }

        array.items.shrink_to_fit();
        Ok(Val::Arr(Arc::new(array)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Val, A::Error> {
        let before = if let Some(Val::Obj(object)) = self.0 { Some(&object.members) } else { None };
        let count = members.size_hint().or(before.map(|before| before.len().min(GUESSED_MEMBERS_MAX)));
        let mut object = Object { members: Members::with_capacity(count.unwrap_or_default()), ..Object::default() };

        loop {
            let earlier = before.and_then(|before| before.get_index(object.members.len()));
            let Some(key) = members.next_key_seed(Key(earlier.map(|(key, _)| key)))? else {
                return Ok(Val::Obj(Arc::new(object)));
            };

            let same = earlier.filter(|(earlier, _)| Arc::ptr_eq(earlier, &key));
            let value = members.next_value_seed(Beside(same.map(|(_, value)| value)))?;
            object.insert(key, value);
        }
    }
}

/// Reads a key, and shares this one if they are equal.
struct Key<'a>(Option<&'a Arc<str>>);

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = Arc<str>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Arc<str>, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = Arc<str>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a key")
    }

    fn visit_str<E>(self, key: &str) -> Result<Arc<str>, E> {
        Ok(self.0.filter(|earlier| ***earlier == *key).map_or_else(|| Arc::from(key), Arc::clone))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A job reads the text of a result, and its replay reads the parsed journal.
    #[test]
    fn text_gives_the_same_value_as_its_parsed_json() {
        for text in [
            r#"[{"a":1,"b":{"c":[]}},{"a":2,"c":null,"b":{"c":[true]}},{}]"#,
            r#"{"a":"long text","b":2,"a":3}"#,
            r#"[-0,1.0,1e2,-1,9223372036854775808,18446744073709551616,"\u00e9\n"]"#,
        ] {
            let direct: Val = serde_json::from_str(text).unwrap();
            let parsed: Value = serde_json::from_str(text).unwrap();
            assert_eq!(format!("{direct:?}"), format!("{:?}", Val::from(&parsed)));
            assert_eq!(direct.to_json().to_string(), parsed.to_string());
        }
    }

    #[test]
    fn rows_share_their_keys() {
        let rows: Val = serde_json::from_str(r#"[{"id":1},{"id":2}]"#).unwrap();
        let key = |row: usize| Arc::clone(rows.as_items().unwrap()[row].as_members().unwrap().next().unwrap().0);
        assert!(Arc::ptr_eq(&key(0), &key(1)));
    }
}
