//! Navigates the objects of a file. References are followed, and anything that is missing is null.

use encoding_rs::Encoding;
use lopdf::{Document, Object, ObjectId, Stream};

use super::stream;
use super::unreadable::Unreadable;

/// The deepest nesting of pages, fields or forms. The limit ends a cycle in a damaged file.
pub(super) const DEPTH_MAX: usize = 64;

#[derive(Clone, Copy)]
pub(super) struct Node<'a> {
    document: &'a Document,
    pub(super) object: &'a Object,
}

impl<'a> Node<'a> {
    pub(super) fn new(document: &'a Document, object: &'a Object) -> Self {
        Self { document, object: document.dereference(object).map_or(&Object::Null, |(_, object)| object) }
    }

    pub(super) fn with_id(document: &'a Document, id: ObjectId) -> Self {
        Self { document, object: document.get_object(id).unwrap_or(&Object::Null) }
    }

    pub(super) fn catalog(document: &'a Document) -> Self {
        Self::new(document, document.trailer.get(b"Root").unwrap_or(&Object::Null))
    }

    /// Another object that may refer to this file.
    pub(super) fn resolve(self, object: &'a Object) -> Self {
        Self::new(self.document, object)
    }

    /// Identifies the object while the document exists.
    pub(super) fn address(self) -> usize {
        std::ptr::from_ref(self.object).addr()
    }

    pub(super) fn exists(self) -> bool {
        !self.object.is_null()
    }

    pub(super) fn or(self, other: Self) -> Self {
        if self.exists() { self } else { other }
    }

    /// An entry of a dictionary or stream, which may be a reference to a missing object.
    pub(super) fn entry(self, key: impl AsRef<[u8]>) -> Option<&'a Object> {
        match self.object {
            Object::Dictionary(entries) | Object::Stream(Stream { dict: entries, .. }) => {
                entries.as_hashmap().get(key.as_ref())
            }
            _ => None,
        }
    }

    pub(super) fn get(self, key: impl AsRef<[u8]>) -> Self {
        self.resolve(self.entry(key).unwrap_or(&Object::Null))
    }

    /// This page or field if it has the entry `key`, or else the nearest node above it that has one.
    pub(super) fn holder_of(self, key: &str) -> Self {
        let ancestors = std::iter::successors(Some(self), |node| Some(node.get("Parent")).filter(|node| node.exists()));
        ancestors.take(DEPTH_MAX).find(|node| node.get(key).exists()).unwrap_or(self)
    }

    pub(super) fn inherited(self, key: &str) -> Self {
        self.holder_of(key).get(key)
    }

    /// The items of an array. Any other object counts as a list of one, and null as an empty list.
    pub(super) fn items(self) -> impl Iterator<Item = Self> {
        let items = match self.object {
            Object::Array(items) => items.as_slice(),
            Object::Null => &[],
            other => std::slice::from_ref(other),
        };
        items.iter().map(move |item| self.resolve(item))
    }

    /// A name, or nothing.
    pub(super) fn name(self) -> &'a [u8] {
        self.object.as_name().unwrap_or_default()
    }

    pub(super) fn is_true(self) -> bool {
        matches!(self.object, Object::Boolean(true))
    }

    pub(super) fn number(self) -> Option<f64> {
        number(self.object)
    }

    pub(super) fn numbers<const COUNT: usize>(self) -> Option<[f64; COUNT]> {
        self.items().map(Self::number).collect::<Option<Vec<_>>>()?.try_into().ok()
    }

    /// Whether a bit of an integer is set. The standard counts them from 1.
    pub(super) fn has_flag(self, bit: u32) -> bool {
        self.object.as_i64().is_ok_and(|flags| flags & (1 << (bit - 1)) != 0)
    }

    /// Left, bottom, right and top of a rectangle that is not empty.
    pub(super) fn rectangle(self) -> Option<[f64; 4]> {
        let [x1, y1, x2, y2] = self.numbers()?;
        (x1 != x2 && y1 != y2).then(|| [x1.min(x2), y1.min(y2), x1.max(x2), y1.max(y2)])
    }

    /// The text in a string or stream. A damaged character becomes U+FFFD.
    pub(super) fn text(self) -> Option<String> {
        let bytes = match self.object {
            Object::String(bytes, _) => bytes.clone(),
            _ => self.data().ok()?,
        };
        let text = match Encoding::for_bom(&bytes) {
            Some((encoding, _)) => encoding.decode_with_bom_removal(&bytes).0.into_owned(),
            None => bytes.into_iter().map(character).collect(),
        };
        // Some programs also write the zero that ends a string in C.
        Some(text.trim_end_matches('\0').to_owned())
    }

    /// The whole content of a stream.
    pub(super) fn data(self) -> Result<Vec<u8>, Unreadable> {
        stream::decode(self)
    }
}

/// The character for a byte in PDFDocEncoding. The library would drop the bytes that it does not define.
fn character(byte: u8) -> char {
    if matches!(byte, 0 | b'\t'..=b'\r' | b' '..=b'~' | 0xad) {
        return byte.into();
    }
    let text = lopdf::decode_text_string(&Object::string_literal([byte])).unwrap_or_default();
    text.chars().next().unwrap_or(char::REPLACEMENT_CHARACTER)
}

pub(super) fn number(object: &Object) -> Option<f64> {
    object.as_float_f64().ok()
}
