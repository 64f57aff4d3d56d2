//! Numbered fields, with which a record or a command grows after its release.
//!
//! Released types are encoded by position, with postcard, so a further field would change the bytes of every value. A type that
//! must grow therefore gets one last field, an [`Added`], which holds a protocol buffer. New fields go there, each with a number.
//!
//! **The value chooses the encoding.** While all numbered fields have their defaults, they take no bytes, and the value keeps its
//! released encoding. So old and new nodes write equal rows, and nothing is rewritten. Any other value is encoded as an
//! [`Extended`]: its released bytes, followed by the [`Additions`] of all its parts.
//!
//! For example, a queue's rules are a part of the record `Queue` and of the command `Put`. If an operator sets a numbered rule,
//! the command gets the version of that rule, so the leader refuses it until all nodes know it. After that, the log entry and the
//! row are both extended. If the operator removes the rule, the row has its released bytes again.
//!
//! Invariants:
//! - No field is lost. Encoding a set field by position fails, and so does decoding a field with an unknown number.
//! - Equal values have equal bytes. So a protocol buffer here has no hash maps.
//!
//! A type that is new needs none of this: it is a protocol buffer from the start, and is stored as [`Numbered`].

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem;
use std::ops::{Deref, DerefMut};

use prost::encoding::DecodeContext;
use prost::{DecodeError, Message, encoding};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use crate::Payload;

/// The numbered fields of all parts of one record or command. It is encoded as a protocol buffer with one field for each place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Additions {
    /// The encoded fields, by their [`AddedFields::PLACE`].
    places: BTreeMap<u32, Vec<u8>>,
    /// The newest version among the fields that were taken out of a value.
    version: u32,
}

impl Additions {
    /// The numbered fields that `value` sets.
    pub fn of<T: Extensible>(value: &T) -> Self {
        // Nearly all values fit, and need no copy.
        if released_size(value).is_some() { Self::default() } else { Extended::of(value.clone()).additions }
    }

    /// The oldest version of commands that knows all these fields; 0 if there are none.
    pub fn version(&self) -> u32 {
        self.version
    }
}

impl Serialize for Additions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        for (place, fields) in &self.places {
            encoding::bytes::encode(*place, fields, &mut bytes);
        }
        serializer.serialize_bytes(&bytes)
    }
}

impl<'de> Deserialize<'de> for Additions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Payload(mut rest) = Payload::deserialize(deserializer)?;

        let mut additions = Self::default();
        while !rest.is_empty() {
            let (place, wire_type) = encoding::decode_key(&mut rest).map_err(de::Error::custom)?;
            let Entry::Vacant(entry) = additions.places.entry(place) else {
                return Err(de::Error::custom("two parts have the same place"));
            };
            let fields = entry.insert(Vec::new());
            encoding::bytes::merge(wire_type, fields, &mut rest, DecodeContext::default())
                .map_err(de::Error::custom)?;
        }
        Ok(additions)
    }
}

/// The protocol buffer in an [`Added`].
pub trait AddedFields: Message + Default + PartialEq {
    /// Its number in [`Additions`]. It never changes, and differs from those of the other parts of the same record or command.
    const PLACE: u32;

    /// The oldest version of commands that knows every field in use. It is asked only if some field is set.
    fn version(&self) -> u32;
}

/// A protocol buffer that is stored as a [`Numbered`] record.
pub trait NumberedRecord: Message + Default + Clone {
    /// Name of the record in errors.
    const NAME: &'static str;
}

/// The fields in `bytes`. prost skips a field that it does not know, at any depth, so the result would have fewer bytes.
fn decode_known<Fields: Message + Default>(bytes: &[u8]) -> Result<Option<Fields>, DecodeError> {
    let fields = Fields::decode(bytes)?;
    Ok((fields.encoded_len() == bytes.len()).then_some(fields))
}

/// The size of `value` in its released encoding; `None` if it sets a numbered field.
pub fn released_size<T: Serialize>(value: &T) -> Option<usize> {
    postcard::serialized_size(value).ok()
}

/// A type that has an [`Added`], in itself or in a part.
pub trait Extensible: Clone + Serialize {
    /// Exchanges the numbered fields of this value with their places in `additions`.
    fn swap_additions(&mut self, additions: &mut Additions);
}

/// The numbered fields of a released type. They take no bytes in its encoding by position.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Added<Fields>(pub Fields);

impl<Fields: AddedFields> Added<Fields> {
    /// Exchanges the fields with their place in `additions`, which stays empty for defaults. A place with unknown fields is left as
    /// it is, so that the decoding fails.
    pub fn swap(&mut self, additions: &mut Additions) {
        let stored = additions.places.get(&Fields::PLACE).map_or(&[][..], Vec::as_slice);
        let Ok(Some(stored)) = decode_known(stored) else { return };

        let own: Fields = mem::replace(&mut self.0, stored);
        if own == Fields::default() {
            additions.places.remove(&Fields::PLACE);
        } else {
            additions.version = additions.version.max(own.version());
            additions.places.insert(Fields::PLACE, own.encode_to_vec());
        }
    }
}

impl<Fields> Deref for Added<Fields> {
    type Target = Fields;

    fn deref(&self) -> &Fields {
        &self.0
    }
}

impl<Fields> DerefMut for Added<Fields> {
    fn deref_mut(&mut self) -> &mut Fields {
        &mut self.0
    }
}

impl<Fields: Default + PartialEq> Serialize for Added<Fields> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0 != Fields::default() {
            return Err(ser::Error::custom("numbered fields have no encoding by position"));
        }
        serializer.serialize_unit()
    }
}

impl<'de, Fields: Default> Deserialize<'de> for Added<Fields> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        <()>::deserialize(deserializer).map(|()| Self::default())
    }
}

/// A protocol buffer as a record, or as a part of a record or command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Numbered<Fields>(pub Fields);

impl<Fields: Message> Serialize for Numbered<Fields> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0.encode_to_vec())
    }
}

impl<'de, Fields: Message + Default> Deserialize<'de> for Numbered<Fields> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = Payload::deserialize(deserializer)?;
        let fields = decode_known(bytes.as_slice()).map_err(de::Error::custom)?;
        fields.map(Self).ok_or_else(|| de::Error::custom("a field has an unknown number"))
    }
}

/// The encoded form of a value with numbered fields.
#[derive(Debug, Serialize)]
pub struct Extended<T> {
    released: T,
    additions: Additions,
}

impl<T: Extensible> Extended<T> {
    /// Takes the numbered fields out of `value`.
    pub fn of(mut value: T) -> Self {
        let mut additions = Additions::default();
        value.swap_additions(&mut additions);
        Self { released: value, additions }
    }
}

/// A value that was decoded from its [`Extended`] form.
#[derive(Debug)]
pub struct Restored<T>(pub T);

impl<'de, T: Extensible + Deserialize<'de>> Deserialize<'de> for Restored<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (mut value, mut additions) = <(T, Additions)>::deserialize(deserializer)?;
        value.swap_additions(&mut additions);
        if !additions.places.is_empty() {
            return Err(de::Error::custom("some numbered fields are unknown or damaged"));
        }
        Ok(Self(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, PartialEq, Message)]
    struct First {
        #[prost(string, tag = "1")]
        name: String,
    }

    /// [`First`] in a later release.
    #[derive(Clone, PartialEq, Message)]
    struct Later {
        #[prost(string, tag = "1")]
        name: String,
        #[prost(uint32, tag = "2")]
        count: u32,
    }

    fn read_as<Fields: Message + Default>(written: impl Message) -> Option<Fields> {
        let bytes = postcard::to_vec(&Numbered(written)).unwrap();
        postcard::from_bytes(&bytes).ok().map(|Numbered(fields)| fields)
    }

    #[test]
    fn new_type_gains_a_field_that_is_never_dropped() {
        let first = First { name: "a".to_owned() };
        let unset = Later { name: "a".to_owned(), count: 0 };
        assert_eq!(read_as::<Later>(first.clone()), Some(unset.clone()));
        assert_eq!(read_as::<First>(unset.clone()), Some(first));

        let set = Later { count: 7, ..unset };
        assert_eq!(read_as::<Later>(set.clone()), Some(set.clone()));
        assert!(read_as::<First>(set).is_none());
    }
}
