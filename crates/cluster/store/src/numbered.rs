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

use std::mem;
use std::ops::{Deref, DerefMut};

use prost::Message;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use crate::record::Payload;
use crate::record::batch::{AddedBatchFile, RowDigests};
use crate::record::queue::AddedQueueRules;
use crate::record::schedule::AddedScheduleChange;
use crate::record::trigger::AddedFiring;
use crate::since;

/// The numbered fields of all parts of one record or command. Each type with an [`Added`] has a place here.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Additions {
    /// The fields of `QueueRules`.
    #[prost(message, optional, tag = "1")]
    pub queue_rules: Option<AddedQueueRules>,
    /// The fields of `BatchFile`.
    #[prost(message, optional, tag = "9")]
    pub batch_file: Option<AddedBatchFile>,
    /// The fields of the command that opens a batch.
    #[prost(message, optional, tag = "10")]
    pub row_digests: Option<RowDigests>,
    /// The fields of the commands that create, change or pause a schedule.
    #[prost(message, optional, tag = "8")]
    pub schedule_change: Option<AddedScheduleChange>,
    /// The fields of the command that fires a trigger.
    #[prost(message, optional, tag = "7")]
    pub firing: Option<AddedFiring>,
}

impl Additions {
    /// The numbered fields that `value` sets.
    pub fn of<T: Extensible>(value: &T) -> Self {
        // Nearly all values fit, and need no copy.
        if released_size(value).is_some() { Self::default() } else { Extended::of(value.clone()).additions.0 }
    }

    /// The oldest version of commands that knows all these fields; 0 if there are none.
    pub fn version(&self) -> u32 {
        let Self { queue_rules, batch_file, row_digests, schedule_change, firing } = self;
        let versions = [
            queue_rules.as_ref().map(AddedQueueRules::version),
            batch_file.as_ref().map(|_| since::CONTINUED_ROWS),
            row_digests.as_ref().map(|_| since::CONTINUED_ROWS),
            schedule_change.as_ref().map(|_| since::WAITING_STARTS),
            firing.as_ref().map(|_| since::WAITING_STARTS),
        ];
        versions.into_iter().flatten().max().unwrap_or(0)
    }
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

impl<Fields: Default + PartialEq> Added<Fields> {
    /// Exchanges the fields with their `place` in [`Additions`], which stays empty for defaults.
    pub fn swap(&mut self, place: &mut Option<Fields>) {
        let own = mem::replace(&mut self.0, place.take().unwrap_or_default());
        *place = Some(own).filter(|fields| *fields != Fields::default());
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
        let fields = Fields::decode(bytes.as_slice()).map_err(de::Error::custom)?;

        // prost skips a field that it does not know, at any depth. The value then has fewer bytes than it was read from.
        if fields.encoded_len() != bytes.as_slice().len() {
            return Err(de::Error::custom("a field has an unknown number"));
        }
        Ok(Self(fields))
    }
}

/// The encoded form of a value with numbered fields.
#[derive(Debug, Serialize)]
pub struct Extended<T> {
    released: T,
    additions: Numbered<Additions>,
}

impl<T: Extensible> Extended<T> {
    /// Takes the numbered fields out of `value`.
    pub fn of(mut value: T) -> Self {
        let mut additions = Additions::default();
        value.swap_additions(&mut additions);
        Self { released: value, additions: Numbered(additions) }
    }
}

/// A value that was decoded from its [`Extended`] form.
#[derive(Debug)]
pub struct Restored<T>(pub T);

impl<'de, T: Extensible + Deserialize<'de>> Deserialize<'de> for Restored<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (mut value, Numbered(mut additions)) = <(T, Numbered<Additions>)>::deserialize(deserializer)?;
        value.swap_additions(&mut additions);
        if additions != Additions::default() {
            return Err(de::Error::custom("the value has no place for some numbered fields"));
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
