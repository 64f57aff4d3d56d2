//! Decompresses streams. The library alone would return the start of damaged data as if it were all.

use std::io::{self, ErrorKind, Read};

use flate2::read::{DeflateDecoder, ZlibDecoder};
use lopdf::Object;

use super::node::Node;
use super::unreadable::Unreadable;

/// The largest stream after decompression.
pub(super) const STREAM_BYTES_MAX: usize = 256 << 20;
const UNDECODABLE: Unreadable = Unreadable::Damaged("its data cannot be decompressed");
const HEADER_BYTES: usize = 2;
const FLUSH_MARKER: &[u8] = &[0, 0, 0xff, 0xff];
const EMPTY_LAST_BLOCK: &[u8] = &[3, 0];

pub(super) fn decode(node: Node<'_>) -> Result<Vec<u8>, Unreadable> {
    apply(node, filters_of(node))
}

/// The JPEG file in the stream of an image, if it has one.
pub(super) fn jpeg(node: Node<'_>) -> Option<Vec<u8>> {
    let mut filters = filters_of(node);
    filters.pop_if(|filter| matches!(filter.as_name(), Ok(b"DCTDecode")))?;
    apply(node, filters).ok()
}

fn filters_of(node: Node<'_>) -> Vec<Object> {
    node.get("Filter").items().map(|filter| filter.object.clone()).collect()
}

fn apply(node: Node<'_>, mut filters: Vec<Object>) -> Result<Vec<u8>, Unreadable> {
    let mut stream = node.object.as_stream().map_err(|_| Unreadable::Damaged("a part of it is missing"))?.clone();
    let inflates = !node.get("DecodeParms").items().any(|parameters| parameters.get("Predictor").exists())
        && filters.pop_if(|filter| matches!(filter.as_name(), Ok(b"FlateDecode"))).is_some();
    stream.dict.set("Filter", filters);
    let bytes = stream.get_plain_content_with_limit(STREAM_BYTES_MAX).map_err(|_| UNDECODABLE)?;
    if inflates && !bytes.trim_ascii().is_empty() { inflate(&bytes) } else { Ok(bytes) }
}

fn inflate(data: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let (blocks, trimmed) = (data.get(HEADER_BYTES..).unwrap_or(data), data.trim_ascii_end());
    let bytes = match read(ZlibDecoder::new(data)) {
        Ok(bytes) => Ok(bytes),
        // Some programs flush their data, but never close it.
        Err(error) if error.kind() == ErrorKind::UnexpectedEof && trimmed.ends_with(FLUSH_MARKER) => {
            read(DeflateDecoder::new(trimmed[HEADER_BYTES..].chain(EMPTY_LAST_BLOCK)))
        }
        // Some omit the checksum at the end, or leave it at zero.
        Err(error) if error.kind() == ErrorKind::UnexpectedEof || trimmed.ends_with(&[0; 4]) => {
            read(DeflateDecoder::new(blocks))
        }
        Err(error) => Err(error),
    };
    let bytes = bytes.map_err(|_| UNDECODABLE)?;
    if bytes.len() > STREAM_BYTES_MAX { Err(Unreadable::TooComplex) } else { Ok(bytes) }
}

fn read(decoder: impl Read) -> io::Result<Vec<u8>> {
    let mut output = Vec::new();
    decoder.take(STREAM_BYTES_MAX as u64 + 1).read_to_end(&mut output).map(|_| output)
}
