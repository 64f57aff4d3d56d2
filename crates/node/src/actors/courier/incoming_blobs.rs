//! Assembles blobs received in parts. Pure.
//!
//! An interrupted transfer continues where it stopped while this node leads. Incomplete blobs are bounded: beyond the
//! limit, the blob without a new part for the longest time is dropped and starts again from the beginning.

use std::collections::VecDeque;

use fleet_core::Digest;
use fleet_core::limits::{DEFINITION_BYTES_MAX, INCOMING_BLOB_BYTES_MAX, INPUT_BYTES_MAX, OUTPUT_BYTES_MAX};

use super::wire::Part;

/// Most complete blobs remembered, so that they are not requested again.
const COMPLETE_MAX: usize = 4_096;
/// Most incomplete blobs.
const PARTIAL_MAX: usize = 256;
/// Largest blob of a transfer.
const BLOB_BYTES_MAX: usize = {
    let largest = if DEFINITION_BYTES_MAX > INPUT_BYTES_MAX { DEFINITION_BYTES_MAX } else { INPUT_BYTES_MAX };
    if largest > OUTPUT_BYTES_MAX { largest } else { OUTPUT_BYTES_MAX }
};

/// The result of a part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BlobProgress {
    /// Incomplete; the number of bytes received from the start.
    More(u64),
    /// Complete with a valid digest.
    Complete(Vec<u8>),
    /// Already received.
    Known,
    /// Invalid: too large, or with another digest.
    Invalid,
}

/// Blobs in transfer.
#[derive(Debug, Default)]
pub(super) struct IncomingBlobs {
    /// Ordered by the time of their last part.
    partial: VecDeque<(Digest, Vec<u8>)>,
    bytes: usize,
    complete: VecDeque<Digest>,
}

impl IncomingBlobs {
    /// Adds a part.
    pub(super) fn take(&mut self, part: &Part) -> BlobProgress {
        if self.has(part.digest) {
            return BlobProgress::Known;
        }
        let Some(length) = usize::try_from(part.length).ok().filter(|length| *length <= BLOB_BYTES_MAX) else {
            return BlobProgress::Invalid;
        };
        let at = self.partial.iter().position(|(digest, _)| *digest == part.digest);
        let mut content = at.and_then(|at| self.partial.remove(at)).map(|(_, content)| content).unwrap_or_default();
        self.bytes -= content.len();
        if part.offset == content.len() as u64 {
            content.extend_from_slice(part.bytes.as_slice());
        }
        if content.len() < length {
            let have = content.len() as u64;
            // A part that is not the start of the blob adds nothing to keep.
            if have > 0 {
                self.keep(part.digest, content);
            }
            return BlobProgress::More(have);
        }
        if content.len() == length && Digest::of(&content) == part.digest {
            BlobProgress::Complete(content)
        } else {
            BlobProgress::Invalid
        }
    }

    fn keep(&mut self, digest: Digest, content: Vec<u8>) {
        self.bytes += content.len();
        self.partial.push_back((digest, content));
        while self.bytes > INCOMING_BLOB_BYTES_MAX || self.partial.len() > PARTIAL_MAX {
            let Some((_, dropped)) = self.partial.pop_front() else { return };
            self.bytes -= dropped.len();
        }
    }

    /// Marks a blob as stored on a majority.
    pub(super) fn mark_complete(&mut self, digest: Digest) {
        if !self.has(digest) {
            if self.complete.len() == COMPLETE_MAX {
                self.complete.pop_front();
            }
            self.complete.push_back(digest);
        }
    }

    /// Marks a blob as missing.
    pub(super) fn mark_missing(&mut self, digest: Digest) {
        self.complete.retain(|known| *known != digest);
    }

    /// Whether the blob was received completely.
    pub(super) fn has(&self, digest: Digest) -> bool {
        self.complete.contains(&digest)
    }
}

#[cfg(test)]
mod tests {
    use fleet_store::Payload;

    use super::*;

    fn part(content: &[u8], offset: usize, length: usize) -> Part {
        let bytes = Payload::from(content[offset..(offset + length).min(content.len())].to_vec());
        Part { digest: Digest::of(content), length: content.len() as u64, offset: offset as u64, bytes }
    }

    #[test]
    fn blob_is_complete_after_its_parts_in_order() {
        let content: Vec<u8> = (0..250).collect();
        let mut incoming_blobs = IncomingBlobs::default();
        assert_eq!(incoming_blobs.take(&part(&content, 0, 100)), BlobProgress::More(100));
        assert_eq!(incoming_blobs.take(&part(&content, 0, 100)), BlobProgress::More(100), "a repeat adds nothing");
        assert_eq!(
            incoming_blobs.take(&part(&content, 200, 50)),
            BlobProgress::More(100),
            "a part after a gap is ignored"
        );
        assert_eq!(incoming_blobs.take(&part(&content, 100, 100)), BlobProgress::More(200));
        assert_eq!(incoming_blobs.take(&part(&content, 200, 50)), BlobProgress::Complete(content.clone()));
        incoming_blobs.mark_complete(Digest::of(&content));
        assert_eq!(incoming_blobs.take(&part(&content, 0, 100)), BlobProgress::Known);
        incoming_blobs.mark_missing(Digest::of(&content));
        assert_eq!(incoming_blobs.take(&part(&content, 0, 100)), BlobProgress::More(100));
    }

    #[test]
    fn invalid_blobs_are_rejected_and_partial_ones_bounded() {
        let mut incoming_blobs = IncomingBlobs::default();
        let forged = Part { digest: Digest::of(b"other"), ..part(b"content", 0, 7) };
        assert_eq!(incoming_blobs.take(&forged), BlobProgress::Invalid);
        let large = Part { length: u64::MAX, ..part(b"content", 0, 7) };
        assert_eq!(incoming_blobs.take(&large), BlobProgress::Invalid);
        let longer = Part { length: 3, ..part(b"content", 0, 7) };
        assert_eq!(incoming_blobs.take(&longer), BlobProgress::Invalid);
        for number in 0..20_u8 {
            let content = vec![number; BLOB_BYTES_MAX];
            assert_eq!(
                incoming_blobs.take(&part(&content, 0, BLOB_BYTES_MAX - 1)),
                BlobProgress::More(BLOB_BYTES_MAX as u64 - 1)
            );
            assert!(incoming_blobs.bytes <= INCOMING_BLOB_BYTES_MAX);
        }
        for number in 0..2 * PARTIAL_MAX as u64 {
            let content = [number.to_le_bytes(), [1; 8]].concat();
            assert_eq!(incoming_blobs.take(&part(&content, 8, 8)), BlobProgress::More(0));
            assert!(
                incoming_blobs.partial.iter().all(|(digest, _)| *digest != Digest::of(&content)),
                "no part was kept"
            );
            assert_eq!(incoming_blobs.take(&part(&content, 0, 8)), BlobProgress::More(8));
            assert!(incoming_blobs.partial.len() <= PARTIAL_MAX);
        }
        let kept: usize = incoming_blobs.partial.iter().map(|(_, content)| content.len()).sum();
        assert_eq!(kept, incoming_blobs.bytes);
    }
}
