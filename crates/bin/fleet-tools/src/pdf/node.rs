//! Navigates the objects of a file. References are followed, and anything that is missing is null.

use std::io::{self, ErrorKind, Read};

use encoding_rs::Encoding;
use flate2::read::{DeflateDecoder, ZlibDecoder};
use lopdf::{Document, Object, ObjectId, Stream};

use super::unreadable::Unreadable;

/// The deepest nesting of pages, fields or forms. The limit ends a cycle in a damaged file.
pub(super) const DEPTH_MAX: usize = 64;
/// The largest stream after decompression.
pub(super) const STREAM_BYTES_MAX: usize = 256 << 20;
const FLUSH_MARKER: &[u8] = &[0, 0, 0xff, 0xff];
const EMPTY_LAST_BLOCK: &[u8] = &[3, 0];
const UNDECODABLE: Unreadable = Unreadable::Damaged("its data cannot be decompressed");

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

    /// The text in a string or stream.
    pub(super) fn text(self) -> Option<String> {
        let bytes = match self.object {
            Object::String(bytes, _) => bytes.clone(),
            _ => self.data().ok()?,
        };
        // The library's table for single bytes lacks line ends and tabs.
        if bytes.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) {
            return String::from_utf8(bytes).ok();
        }
        // A damaged character becomes U+FFFD, which the result reports.
        if let Some((encoding, _)) = Encoding::for_bom(&bytes) {
            return Some(encoding.decode_with_bom_removal(&bytes).0.into_owned());
        }
        let decode = |bytes: &[u8]| lopdf::decode_text_string(&Object::string_literal(bytes)).ok();
        let lines: Option<Vec<_>> = bytes.split(|byte| b"\r\n\t".contains(byte)).map(decode).collect();
        Some(lines?.join("\n"))
    }

    /// The whole content of a stream.
    pub(super) fn data(self) -> Result<Vec<u8>, Unreadable> {
        let mut stream = self.object.as_stream().map_err(|_| Unreadable::Damaged("a part of it is missing"))?.clone();
        let mut filters: Vec<_> = self.get("Filter").items().map(|filter| filter.object.clone()).collect();
        // The library returns the start of damaged compressed data as if it were all.
        let inflates = !self.get("DecodeParms").items().any(|parameters| parameters.get("Predictor").exists())
            && filters.pop_if(|filter| matches!(filter.as_name(), Ok(b"FlateDecode"))).is_some();
        stream.dict.set("Filter", filters);
        let data = stream.get_plain_content_with_limit(STREAM_BYTES_MAX).map_err(|_| UNDECODABLE)?;
        if inflates && !data.trim_ascii().is_empty() { inflate(&data) } else { Ok(data) }
    }
}

pub(super) fn number(object: &Object) -> Option<f64> {
    object.as_float_f64().ok()
}

fn inflate(data: &[u8]) -> Result<Vec<u8>, Unreadable> {
    fn read(decoder: impl Read) -> io::Result<Vec<u8>> {
        let mut output = Vec::new();
        decoder.take(STREAM_BYTES_MAX as u64 + 1).read_to_end(&mut output).map(|_| output)
    }
    let (blocks, trimmed) = (data.get(2..).unwrap_or(data), data.trim_ascii_end());
    let output = match read(ZlibDecoder::new(data)) {
        // Some programs flush their data, but never close it.
        Err(error) if error.kind() == ErrorKind::UnexpectedEof && trimmed.ends_with(FLUSH_MARKER) => {
            read(DeflateDecoder::new(trimmed[2..].chain(EMPTY_LAST_BLOCK)))
        }
        // Some omit the checksum at the end, or leave it at zero. Any other wrong checksum shows damage.
        Err(error) if error.kind() == ErrorKind::UnexpectedEof || trimmed.ends_with(&[0; 4]) => {
            read(DeflateDecoder::new(blocks))
        }
        output => output,
    };
    Some(output.map_err(|_| UNDECODABLE)?)
        .filter(|output| output.len() <= STREAM_BYTES_MAX)
        .ok_or(Unreadable::TooComplex)
}
