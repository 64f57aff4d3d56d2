//! Messages between nodes about the catalog: a version byte, then postcard. New variants are appended.

use fleet_core::Error;
use fleet_core::encoding::Format;
use fleet_store::Payload;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::row::Row;

const FORMAT: Format = Format::exact("a message about the catalog", 2);
/// Bytes of an entry id: hash of the key and short digest.
const ID_BYTES: usize = 16;

/// A request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Request {
    /// Are the replicas equal?
    Compare {
        /// Sum of the requester's entries.
        root: u128,
        /// Number of hash bits to compare by if they differ.
        bits: u8,
    },
    /// Exchanges rows.
    Exchange(Exchange),
    /// New rows, sent without a request.
    Offer(Vec<Row>),
}

/// One step of syncing two replicas.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Exchange {
    /// The hash range is divided into `2^bits` parts.
    pub(super) bits: u8,
    /// Parts that differ, with the ids of all the requester's entries in them.
    pub(super) parts: Vec<(u16, Payload)>,
    /// Rows that the responder lacks or has in an earlier version.
    pub(super) rows: Vec<Row>,
    /// Approximate limit for the rows in the response, bytes.
    pub(super) room_bytes: u32,
}

/// A response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Answer {
    /// The replicas are equal.
    Same,
    /// The replicas differ.
    Differ {
        /// Number of hash bits of the sums: enough for the larger replica.
        bits: u8,
        /// The sums of all parts, eight bytes each.
        sums: Payload,
    },
    /// The response to [`Request::Exchange`].
    Rows {
        /// Rows that the requester lacks or has in another version.
        rows: Vec<Row>,
        /// How many of the requested parts are complete, counted from the first.
        done: u16,
        /// Hashes of keys in those parts that the responder lacks.
        wanted: Vec<u64>,
    },
    /// The offered rows were processed.
    Taken,
}

/// Encodes `message`.
pub(super) fn encode(message: &impl Serialize) -> Result<Payload, Error> {
    Ok(Payload::from(FORMAT.encode(message)?))
}

/// Decodes `bytes`.
///
/// # Errors
/// `Unsupported` for another version, `InvalidInput` for malformed bytes.
pub(super) fn decode<M: DeserializeOwned>(bytes: &Payload) -> Result<M, Error> {
    Ok(FORMAT.decode(bytes.as_slice())?)
}

/// Encodes entry ids.
pub(super) fn pack(ids: impl Iterator<Item = (u64, u64)>) -> Payload {
    let bytes = ids.flat_map(|(hash, digest)| [hash.to_be_bytes(), digest.to_be_bytes()].concat());
    Payload::from(bytes.collect::<Vec<u8>>())
}

/// Decodes entry ids; ignores an incomplete one at the end.
pub(super) fn unpack(packed: &Payload) -> impl Iterator<Item = (u64, u64)> {
    packed.as_slice().as_chunks::<ID_BYTES>().0.iter().filter_map(|chunk| {
        let (hash, digest) = chunk.split_first_chunk::<8>()?;
        Some((u64::from_be_bytes(*hash), u64::from_be_bytes(digest.try_into().ok()?)))
    })
}

/// Encodes sums.
pub(super) fn pack_sums(sums: &[u64]) -> Payload {
    Payload::from(sums.iter().flat_map(|sum| sum.to_be_bytes()).collect::<Vec<u8>>())
}

/// Decodes sums.
pub(super) fn unpack_sums(packed: &Payload) -> Vec<u64> {
    packed.as_slice().as_chunks().0.iter().copied().map(u64::from_be_bytes).collect()
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;

    use super::*;

    #[test]
    fn version_is_2_and_further_bytes_are_refused() {
        assert_eq!(encode(&300_u32).unwrap().as_slice(), [2, 0xac, 0x02]);
        assert_eq!(decode::<u32>(&Payload::from(vec![2, 0xac, 0x02, 7])).unwrap_err().kind, ErrorKind::InvalidInput);
    }
}
