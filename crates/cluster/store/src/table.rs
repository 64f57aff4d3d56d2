//! The declaration of a table of the state: its number, the types of its rows, and which of them an excerpt has.

use std::marker::PhantomData;

use fleet_core::GroupId;

use crate::Error;
use crate::codec::{self, Record};
use crate::key::StateKey;

/// Bytes before a row's own key: the group, and the number of the table.
pub(crate) const GROUP_AND_NUMBER_BYTES: usize = 17;

/// The rows of a table that a node without a copy keeps in its excerpt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InExcerpt {
    /// None. Such a node asks the leader for them.
    No,
    /// All rows.
    Whole,
    /// The rows whose keys begin with these bytes.
    Prefix(&'static [u8]),
    /// The table's only row. It changes so often that it is sent only together with other changes.
    WithOthers,
}

/// What the store knows about a table, apart from the types of its rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableLayout {
    /// Its number in the file. It is unique in the state, and never reused.
    pub number: u8,
    /// Its name in errors.
    pub name: &'static str,
    /// Its rows in an excerpt.
    pub excerpt: InExcerpt,
}

impl TableLayout {
    /// Whether an excerpt has all rows whose stored keys begin with `stored_key`.
    pub(crate) fn is_in_excerpt(&self, stored_key: &[u8]) -> bool {
        match self.excerpt {
            InExcerpt::No => false,
            InExcerpt::Whole | InExcerpt::WithOthers => true,
            InExcerpt::Prefix(prefix) => {
                stored_key.get(GROUP_AND_NUMBER_BYTES..).is_some_and(|key| key.starts_with(prefix))
            }
        }
    }
}

/// A table of rows with keys `K` and records `V`. Declare it as a constant.
#[derive(Debug)]
pub struct StateTable<K, V> {
    layout: TableLayout,
    content: PhantomData<fn() -> (K, V)>,
}

impl<K: StateKey, V: Record> StateTable<K, V> {
    /// The table with the parts of this [`TableLayout`].
    pub const fn new(number: u8, name: &'static str, excerpt: InExcerpt) -> Self {
        Self { layout: TableLayout { number, name, excerpt }, content: PhantomData }
    }

    /// The table without its types.
    pub const fn layout(&self) -> &TableLayout {
        &self.layout
    }

    /// The table's number.
    pub const fn number(&self) -> u8 {
        self.layout.number
    }

    /// The table's name.
    pub const fn name(&self) -> &'static str {
        self.layout.name
    }

    /// The stored key of the row `key` of `group`.
    pub(crate) fn locate(&self, group: GroupId, key: &impl StateKey) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(48);
        bytes.extend_from_slice(group.as_bytes());
        bytes.push(self.number());
        key.encode_into(&mut bytes);
        bytes
    }

    pub(crate) fn decode_row(&self, (key, value): &(Vec<u8>, Vec<u8>)) -> Result<(K, V), Error> {
        let mut rest = key.get(GROUP_AND_NUMBER_BYTES..).unwrap_or_default();
        match (K::decode_from(&mut rest), rest.is_empty()) {
            (Some(key), true) => Ok((key, codec::decode(value)?)),
            _ => Err(Error::corrupt(self.name(), "a key is malformed")),
        }
    }
}
