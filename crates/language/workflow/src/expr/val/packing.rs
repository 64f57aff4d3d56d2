//! Values as bytes, exactly as they are in memory.
//!
//! JSON would repeat each shared part, such as the input that all enclosing tasks have. It would also change what expressions
//! can tell apart: NaN, infinite numbers, and the depth that a container keeps after its deepest part was removed.
//!
//! A value is a tag and its content. Numbers have seven bits per byte. A key or a large part is written
//! once, and named by its number afterwards.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Array, Members, Object, VALUE_DEPTH_MAX, Val};

const NULL: u8 = 0;
const FALSE: u8 = 1;
const TRUE: u8 = 2;
const INTEGER: u8 = 3;
const UNSIGNED: u8 = 4;
const FLOAT: u8 = 5;
const TEXT: u8 = 6;
const ARRAY: u8 = 7;
const OBJECT: u8 = 8;
/// Precedes a value that gets the next number when it ends.
const SHARED: u8 = 9;
/// A shared value by its number.
const REPEATED: u8 = 10;

/// Smaller values are repeated.
pub(super) const SHARED_BYTES_MIN: u64 = 128;
/// Tasks put values of the greatest depth into further arrays, and each level may be shared.
const LEVELS_MAX: u32 = 8 * VALUE_DEPTH_MAX;

/// Writes values. They must live as long as the packer, because it knows them by their addresses.
#[derive(Default)]
pub(crate) struct Packer<'a> {
    pub(crate) bytes: Vec<u8>,
    shared: BTreeMap<usize, u64>,
    keys: BTreeMap<&'a str, u64>,
}

impl<'a> Packer<'a> {
    pub(crate) fn value(&mut self, value: &'a Val) {
        let address = match value {
            _ if value.bytes() < SHARED_BYTES_MIN => None,
            Val::Str(text) => Some(Arc::as_ptr(text).addr()),
            Val::Arr(array) => Some(Arc::as_ptr(array).addr()),
            Val::Obj(object) => Some(Arc::as_ptr(object).addr()),
            _ => None,
        };
        let Some(address) = address else { return self.content(value) };
        if let Some(number) = self.shared.get(&address) {
            return self.tagged(REPEATED, *number);
        }
        self.bytes.push(SHARED);
        self.content(value);
        self.shared.insert(address, self.shared.len() as u64);
    }

    fn content(&mut self, value: &'a Val) {
        match value {
            Val::Null => self.bytes.push(NULL),
            Val::Bool(is_true) => self.bytes.push(if *is_true { TRUE } else { FALSE }),
            Val::Int(number) => self.tagged(INTEGER, number.cast_unsigned()),
            Val::Unsigned(number) => self.tagged(UNSIGNED, *number),
            Val::Float(number) => self.tagged(FLOAT, number.to_bits()),
            Val::Str(text) => {
                self.bytes.push(TEXT);
                self.text(text);
            }
            Val::Arr(array) => {
                self.tagged(ARRAY, array.items.len() as u64);
                self.number(u64::from(array.depth));
                array.items.iter().for_each(|item| self.value(item));
            }
            Val::Obj(object) => {
                self.tagged(OBJECT, object.members.len() as u64);
                self.number(u64::from(object.depth));
                for (key, value) in &object.members {
                    self.key(key);
                    self.value(value);
                }
            }
        }
    }

    /// The next free number announces a new key.
    fn key(&mut self, key: &'a str) {
        let next = self.keys.len() as u64;
        let number = *self.keys.entry(key).or_insert(next);
        self.number(number);
        if number == next {
            self.text(key);
        }
    }

    fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn tagged(&mut self, tag: u8, number: u64) {
        self.bytes.push(tag);
        self.number(number);
    }

    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }
}

/// Reads the values of a [`Packer`]. `None` means that the bytes are damaged.
pub(crate) struct Unpacker<'a> {
    bytes: &'a [u8],
    shared: Vec<Val>,
    keys: Vec<Arc<str>>,
}

impl<'a> Unpacker<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, shared: Vec::new(), keys: Vec::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub(crate) fn value(&mut self) -> Option<Val> {
        self.within(LEVELS_MAX)
    }

    fn within(&mut self, levels: u32) -> Option<Val> {
        let levels = levels.checked_sub(1)?;
        Some(match *self.bytes.split_off_first()? {
            NULL => Val::Null,
            FALSE => Val::Bool(false),
            TRUE => Val::Bool(true),
            INTEGER => Val::Int(self.number()?.cast_signed()),
            UNSIGNED => Val::Unsigned(self.number()?),
            FLOAT => Val::Float(f64::from_bits(self.number()?)),
            TEXT => Val::Str(self.text()?),
            ARRAY => {
                let (count, depth) = self.head()?;
                let mut array = Array { items: Vec::with_capacity(count), bytes: 0, depth };
                for _ in 0..count {
                    array.push(self.within(levels)?);
                }
                Val::Arr(Arc::new(array))
            }
            OBJECT => {
                let (count, depth) = self.head()?;
                let mut object = Object { members: Members::with_capacity(count), bytes: 0, depth };
                for _ in 0..count {
                    object.insert(self.key()?, self.within(levels)?);
                }
                Val::Obj(Arc::new(object))
            }
            SHARED => {
                let value = self.within(levels)?;
                self.shared.push(value.clone());
                value
            }
            REPEATED => {
                let number = self.size()?;
                self.shared.get(number)?.clone()
            }
            _ => return None,
        })
    }

    /// The number of parts and the depth of a container.
    fn head(&mut self) -> Option<(usize, u32)> {
        let count = self.size().filter(|count| *count <= self.bytes.len())?;
        Some((count, u32::try_from(self.number()?).ok().filter(|depth| *depth <= LEVELS_MAX)?))
    }

    fn key(&mut self) -> Option<Arc<str>> {
        let number = self.size()?;
        if number == self.keys.len() {
            let key = self.text()?;
            self.keys.push(key);
        }
        self.keys.get(number).cloned()
    }

    fn text(&mut self) -> Option<Arc<str>> {
        let length = self.size()?;
        std::str::from_utf8(self.bytes.split_off(..length)?).ok().map(Arc::from)
    }

    fn size(&mut self) -> Option<usize> {
        usize::try_from(self.number()?).ok()
    }

    fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = *self.bytes.split_off_first()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn packed(value: &Val) -> Vec<u8> {
        let mut packer = Packer::default();
        packer.value(value);
        packer.bytes
    }

    #[test]
    fn values_return_exactly_and_a_part_of_them_never() {
        let plain = Val::from(json!([null, true, false, -1, i64::MIN, u64::MAX, 1.0, "ü", {"a": {"a": []}, "": {}}]));
        let value = Val::from_items([plain.clone(), plain, Val::Float(f64::NAN), Val::Float(f64::NEG_INFINITY)]);
        let bytes = packed(&value);
        assert_eq!(format!("{:?}", Unpacker::new(&bytes).value().unwrap()), format!("{value:?}"));
        assert!((0..bytes.len()).all(|length| Unpacker::new(&bytes[..length]).value().is_none()));
    }

    #[test]
    fn shared_parts_are_written_and_restored_once() {
        let value = (0..40).fold(Val::text("x".repeat(200)), |part, _| Val::from_items([part.clone(), part]));
        let bytes = packed(&value);
        assert!(bytes.len() < 1_000, "{}", bytes.len());
        assert_eq!(packed(&Unpacker::new(&bytes).value().unwrap()), bytes);
    }
}
