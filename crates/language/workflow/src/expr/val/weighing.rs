//! The estimated size of many values together, in which a shared part counts once.
//!
//! The result must be the same after a snapshot was restored. A snapshot keeps which large parts the values share, but not which of
//! them they share with the definition. So a constant of the definition counts nothing, and a small part counts in each place.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::packing::SHARED_BYTES_MIN;
use super::{MEMBER_BYTES, SCALAR_BYTES, Val};

/// Weighs values. They must live as long as the scale, because it knows them by their addresses.
pub(crate) struct Scale<'a> {
    /// The large parts of the definition, by their sizes.
    constants: BTreeMap<u64, Vec<&'a Val>>,
    weighed: BTreeSet<usize>,
}

impl<'a> Scale<'a> {
    /// A scale for the values of a job with this `definition`.
    pub(crate) fn new(definition: &'a Val) -> Self {
        let mut constants = BTreeMap::<u64, Vec<&Val>>::new();
        let mut parts = vec![definition];
        while let Some(part) = parts.pop() {
            if part.bytes() >= SHARED_BYTES_MIN {
                constants.entry(part.bytes()).or_default().push(part);
                parts.extend(part.as_items().unwrap_or_default());
                parts.extend(part.as_members().into_iter().flatten().map(|(_, member)| member));
            }
        }
        Self { constants, weighed: BTreeSet::new() }
    }

    /// The bytes that `value` adds to the earlier ones.
    pub(crate) fn weigh(&mut self, value: &'a Val) -> u64 {
        if value.bytes() < SHARED_BYTES_MIN {
            return value.bytes();
        }
        if !self.is_first_visit(value) || self.is_constant(value) {
            return SCALAR_BYTES;
        }

        let parts = match value {
            Val::Arr(array) => array.items.iter().map(|item| self.weigh(item)).sum(),
            Val::Obj(object) => {
                object.members.iter().map(|(key, member)| MEMBER_BYTES + key.len() as u64 + self.weigh(member)).sum()
            }
            _ => value.bytes() - SCALAR_BYTES,
        };
        SCALAR_BYTES + parts
    }

    fn is_first_visit(&mut self, value: &Val) -> bool {
        let (owners, address) = match value {
            Val::Str(text) => (Arc::strong_count(text), Arc::as_ptr(text).addr()),
            Val::Arr(array) => (Arc::strong_count(array), Arc::as_ptr(array).addr()),
            Val::Obj(object) => (Arc::strong_count(object), Arc::as_ptr(object).addr()),
            _ => return true,
        };
        // Only one way leads to most parts, so their addresses need no memory.
        owners == 1 || self.weighed.insert(address)
    }

    fn is_constant(&self, value: &Val) -> bool {
        self.constants.get(&value.bytes()).is_some_and(|known| known.iter().any(|known| is_copy(known, value)))
    }
}

/// Whether `value` has the content of `constant`, in the same order. Unlike `==`, this uses no budget.
fn is_copy(constant: &Val, value: &Val) -> bool {
    match (constant, value) {
        (Val::Str(left), Val::Str(right)) => left == right,
        (Val::Arr(left), Val::Arr(right)) => {
            left.items.len() == right.items.len()
                && left.items.iter().zip(&right.items).all(|(left, right)| is_copy(left, right))
        }
        (Val::Obj(left), Val::Obj(right)) => {
            let mut pairs = left.members.iter().zip(&right.members);
            left.members.len() == right.members.len()
                && pairs.all(|(left, right)| left.0 == right.0 && is_copy(left.1, right.1))
        }
        (Val::Str(_) | Val::Arr(_) | Val::Obj(_), _) | (_, Val::Str(_) | Val::Arr(_) | Val::Obj(_)) => false,
        _ => constant.to_json() == value.to_json(),
    }
}

/// The estimated size that `json` would have as a value.
pub(crate) fn json_bytes(json: &serde_json::Value) -> u64 {
    let parts = match json {
        serde_json::Value::String(text) => text.len() as u64,
        serde_json::Value::Array(items) => items.iter().map(json_bytes).sum(),
        serde_json::Value::Object(members) => {
            members.iter().map(|(key, member)| MEMBER_BYTES + key.len() as u64 + json_bytes(member)).sum()
        }
        _ => 0,
    };
    SCALAR_BYTES + parts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::packing::{Packer, Unpacker};
    use super::*;

    #[test]
    fn shared_part_counts_once_and_equal_parts_count_each() {
        let text = || Val::text("x".repeat(1_000));
        let shared = text();
        let weigh = |value: &Val| Scale::new(&Val::Null).weigh(value);

        let copies = Val::from_items([text(), text(), text()]);
        assert_eq!((weigh(&copies), json_bytes(&copies.to_json())), (copies.bytes(), copies.bytes()));
        assert_eq!(weigh(&Val::from_items([shared.clone(), shared.clone(), shared])), 1_000 + 4 * SCALAR_BYTES);
    }

    #[test]
    fn restored_values_weigh_the_same() {
        let source = json!({ "set": { "table": (0..50).collect::<Vec<_>>() } });
        let definition = Val::from(&source);
        let constant = Val::from(&source["set"]);
        let small = Val::text("small");
        let large = Val::text("x".repeat(1_000));
        let live = Val::from_items([constant.clone(), small.clone(), small, large.clone(), large]);

        let mut packer = Packer::default();
        packer.value(&live);
        let restored = Unpacker::new(&packer.bytes).value().unwrap();

        // A later task uses the constant again.
        let weigh = |value: &Val| Scale::new(&definition).weigh(&Val::from_items([value.clone(), constant.clone()]));
        assert_eq!(weigh(&restored), weigh(&live));
    }
}
