//! Functions for single catalog rows: digests, validation, and compression of workflow files.

use fleet_core::limits::{CATALOG_ENTRY_BYTES_MAX, WORKFLOW_FILE_BYTES_MAX};
use fleet_core::{Digest, Error, ErrorKind};
use fleet_store::codec::encode;
use fleet_store::{CatalogContent, CatalogEntry, CatalogKey, Payload, SignedBy};
use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

/// A key and its entry.
pub(super) type Row = (CatalogKey, CatalogEntry);

/// Higher compression levels are much slower and save little.
const DEFLATE_LEVEL: u8 = 6;
/// Most bytes of decompressed files in one message.
pub(super) const FILES_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Longest text in a key, bytes.
const KEY_TEXT_BYTES_MAX: usize = 255;

/// Verifies the signatures of entries.
pub trait SignatureVerifier: Send + Sync + 'static {
    /// Whether `signed_by` is a valid signature over the [`signed_bytes`] of `key`, by the authority that `key`
    /// requires.
    fn is_valid(&self, signed_by: &SignedBy, key: &CatalogKey) -> bool;
}

/// Rejects every signature, so that only unsigned entries are accepted.
#[derive(Clone, Copy, Debug)]
pub struct NoSignatureVerifier;

impl SignatureVerifier for NoSignatureVerifier {
    fn is_valid(&self, _: &SignedBy, _: &CatalogKey) -> bool {
        false
    }
}

/// The bytes that an entry's signature covers. The stamp is not included, so the signature stays valid whichever node
/// forwards the entry.
pub fn signed_bytes(key: &CatalogKey) -> Vec<u8> {
    let mut bytes = b"fleet catalog 1\0".to_vec();
    bytes.extend(key.to_bytes());
    bytes
}

/// Hash of `key`. Collisions within a catalog do not occur by accident.
pub(super) fn hash_of(key: &CatalogKey) -> u64 {
    let digest = Digest::of(&key.to_bytes());
    digest.0.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// The digest of `entry` for the sums, and the encoded size of key and entry.
pub(super) fn measure(key: &CatalogKey, entry: &CatalogEntry) -> Result<(u128, usize), Error> {
    let mut bytes = key.to_bytes();
    let encoded = encode(entry)
        .map_err(|source| Error::new(ErrorKind::Internal, "encode a catalog entry").with_source(source))?;
    bytes.extend(encoded);
    let digest = Digest::of(&bytes);
    Ok((digest.0.first_chunk().map_or(0, |first| u128::from_be_bytes(*first)), bytes.len()))
}

/// Whether a row received from another node is valid.
pub(super) fn is_acceptable((key, entry): &Row, signatures: &dyn SignatureVerifier) -> bool {
    match (key, &entry.content) {
        (CatalogKey::Workflow(name), CatalogContent::Workflow { .. } | CatalogContent::Deleted { .. }) => {
            let texts = [&name.namespace, &name.name, &name.version];
            texts.iter().all(|text| (1..=KEY_TEXT_BYTES_MAX).contains(&text.len()))
                && entry.signed_by == SignedBy::Nobody
                && has_valid_digest(entry)
        }
        (CatalogKey::RevokedNode(..) | CatalogKey::RevokedSerial(..), CatalogContent::Revocation) => {
            let is_short = !matches!(key, CatalogKey::RevokedSerial(.., serial) if serial.len() > KEY_TEXT_BYTES_MAX);
            is_short && signatures.is_valid(&entry.signed_by, key)
        }
        _ => false,
    }
}

/// Whether the content of a workflow matches its digest.
fn has_valid_digest(entry: &CatalogEntry) -> bool {
    match &entry.content {
        CatalogContent::Workflow { digest, file_bytes, deflated } => {
            let file_bytes = *file_bytes as usize;
            // Decompresses at most the declared size, which was counted before, and one byte to detect more.
            deflated.as_slice().len() <= CATALOG_ENTRY_BYTES_MAX
                && file_bytes <= WORKFLOW_FILE_BYTES_MAX
                && decompress_to_vec_with_limit(deflated.as_slice(), file_bytes + 1)
                    .is_ok_and(|file| file.len() == file_bytes && Digest::of(&file) == *digest)
        }
        _ => true,
    }
}

/// Total declared size of the files in `rows`.
pub(super) fn file_bytes(rows: &[Row]) -> u64 {
    let of_row = |(_, entry): &Row| match &entry.content {
        CatalogContent::Workflow { file_bytes, .. } => u64::from(*file_bytes),
        _ => 0,
    };
    rows.iter().map(of_row).sum()
}

/// The entry content of the workflow file `file`.
pub(super) fn workflow(file: &[u8]) -> Result<CatalogContent, Error> {
    let too_large = || {
        let message = format!("a workflow file may have at most {WORKFLOW_FILE_BYTES_MAX} bytes");
        Error::new(ErrorKind::InvalidInput, message)
    };
    let file_bytes = u32::try_from(file.len()).map_err(|_| too_large())?;
    if file.len() > WORKFLOW_FILE_BYTES_MAX {
        return Err(too_large());
    }
    let deflated = Payload::from(compress_to_vec(file, DEFLATE_LEVEL));
    Ok(CatalogContent::Workflow { digest: Digest::of(file), file_bytes, deflated })
}

/// Decompresses a workflow file.
pub(super) fn inflate(deflated: &Payload) -> Result<Vec<u8>, Error> {
    decompress_to_vec_with_limit(deflated.as_slice(), WORKFLOW_FILE_BYTES_MAX)
        .map_err(|source| Error::new(ErrorKind::Internal, "decompress a workflow file").with_source(source.to_string()))
}
