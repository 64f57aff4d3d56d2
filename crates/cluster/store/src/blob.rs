//! Content-addressed blobs: content that is too large for a log entry, stored under its SHA-256.
//!
//! A blob is written completely or not at all. The replicated state counts its uses, not this module.

use fleet_core::Digest;
use redb::ReadableTable;

use crate::database::{self, BLOBS};
use crate::pending::Pending;
use crate::writer::Urgency;
use crate::{Error, Store};

/// Version of a stored part: this byte precedes its content.
const PART_VERSION: u8 = 1;
/// The content of a part, bytes. The size of a page is a power of two, and a page also has the key and a header. Readers accept
/// parts of any size.
const PART_BYTES: usize = 128 * 1024 - 256;

pub(crate) fn part_key(digest: Digest, part: u32) -> [u8; 36] {
    let mut key = [0; 36];
    key[..32].copy_from_slice(&digest.0);
    key[32..].copy_from_slice(&part.to_be_bytes());
    key
}

impl Store {
    /// Stores `content`. Returns its digest after the sync.
    pub fn put_blob(&self, content: bytes::Bytes) -> Pending<Digest> {
        let digest = Digest::of(&content);
        let unused = self.unused_blobs().clone();

        self.submit("store a blob", Urgency::Synced, content.len(), move |tables| {
            unused.note_stored(digest, std::time::Instant::now());

            let fail = |error| Error::database("store a blob", error);
            let mut rows = tables.other(BLOBS)?;
            let is_stored = rows.get(part_key(digest, 0).as_slice()).map_err(fail)?.is_some();
            if is_stored {
                return Ok(digest);
            }

            // Empty content has one empty part, so that the blob exists.
            let empty_part = content.is_empty().then_some([].as_slice());
            for (number, part) in (0..).zip(content.chunks(PART_BYTES).chain(empty_part)) {
                let value = [&[PART_VERSION], part].concat();
                rows.insert(part_key(digest, number).as_slice(), value.as_slice()).map_err(fail)?;
            }
            Ok(digest)
        })
    }

    /// The content with this digest, if it is stored here.
    pub fn blob(&self, digest: Digest) -> Result<Option<Vec<u8>>, Error> {
        let fail = |error| Error::database("read a blob", error);
        let rows = database::read_table(&*self.database("read a blob")?, BLOBS)?;
        let (start, end) = (part_key(digest, 0), part_key(digest, u32::MAX));
        let mut content = None;
        for row in rows.range(start.as_slice()..=end.as_slice()).map_err(fail)? {
            let part = row.map_err(fail)?.1;
            match part.value().split_first() {
                Some((&PART_VERSION, bytes)) => content.get_or_insert_with(Vec::new).extend_from_slice(bytes),
                _ => return Err(Error::corrupt("blob", "a part has an unknown version")),
            }
        }
        match &content {
            Some(bytes) if Digest::of(bytes) != digest => {
                Err(Error::corrupt("blob", "its content does not match its digest"))
            }
            _ => Ok(content),
        }
    }

    /// Whether the content with this digest is stored here.
    pub fn has_blob(&self, digest: Digest) -> Result<bool, Error> {
        let rows = database::read_table(&*self.database("look for a blob")?, BLOBS)?;
        let found = rows.get(part_key(digest, 0).as_slice());
        Ok(found.map_err(|error| Error::database("look for a blob", error))?.is_some())
    }

    /// The `digests` whose content is not stored here, as of one read transaction.
    pub fn missing_blobs(&self, digests: Vec<Digest>) -> Result<Vec<Digest>, Error> {
        let rows = database::read_table(&*self.database("look for blobs")?, BLOBS)?;
        let mut missing = Vec::new();
        for digest in digests {
            let found = rows.get(part_key(digest, 0).as_slice());
            if found.map_err(|error| Error::database("look for blobs", error))?.is_none() {
                missing.push(digest);
            }
        }
        Ok(missing)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn blobs_of_every_size_come_back_whole() {
        let store = Store::in_memory().unwrap();
        for size in [0, 1, PART_BYTES, PART_BYTES + 1, 3 * PART_BYTES] {
            let content = Bytes::from(vec![7; size]);
            let digest = store.put_blob(content.clone()).wait().unwrap();
            assert_eq!(store.blob(digest).unwrap(), Some(content.to_vec()));
            let absent = Digest::of(b"never stored");
            assert_eq!(store.missing_blobs(vec![digest, absent]).unwrap(), [absent]);
            assert!(store.has_blob(digest).unwrap());
        }
        assert_eq!(store.blob(Digest::of(b"never stored")).unwrap(), None);
    }

    #[test]
    fn blob_takes_little_more_space_than_its_content() {
        let store = Store::in_memory().unwrap();
        let content = Bytes::from(vec![7; 4_000_000]);
        store.put_blob(content.clone()).wait().unwrap();

        let stats = store.database("test").unwrap().begin_write().unwrap().stats().unwrap();
        let used_bytes = stats.allocated_pages() * stats.page_size() as u64;
        assert!(used_bytes < content.len() as u64 * 5 / 4, "{used_bytes}");
    }
}
