//! The size and hash of a content, by which a local and a remote file are compared.

use std::io::Read;
use std::path::Path;

use aws_lc_rs::digest::{Context, SHA256};
use data_encoding::HEXLOWER;
use fleet_tool_server::Failure;
use fleet_tool_server::files::disk::cannot;

use super::remote::CHUNK_BYTES;

#[derive(Clone)]
pub(super) struct Fingerprint {
    pub(super) size: u64,
    hash: Context,
}

impl Fingerprint {
    pub(super) fn new() -> Self {
        Self { size: 0, hash: Context::new(&SHA256) }
    }

    /// Of the rest of `reader`. `path` is for messages.
    pub(super) fn of(reader: &mut dyn Read, path: &Path) -> Result<Self, Failure> {
        let mut fingerprint = Self::new();
        while !fingerprint.read_chunk(reader, path)?.is_empty() {}
        Ok(fingerprint)
    }

    pub(super) fn add(&mut self, bytes: &[u8]) {
        self.size += bytes.len() as u64;
        self.hash.update(bytes);
    }

    /// Adds and returns the next piece of `reader`, which is empty at the end.
    pub(super) fn read_chunk(&mut self, reader: &mut dyn Read, path: &Path) -> Result<Vec<u8>, Failure> {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        reader.take(CHUNK_BYTES as u64).read_to_end(&mut chunk).map_err(cannot("read", path))?;
        self.add(&chunk);
        Ok(chunk)
    }

    /// The first 128 bits of the hash, in hexadecimal digits.
    pub(super) fn digits(&self) -> String {
        HEXLOWER.encode(&self.hash.clone().finish().as_ref()[..16])
    }
}

impl PartialEq for Fingerprint {
    fn eq(&self, other: &Self) -> bool {
        self.size == other.size && self.digits() == other.digits()
    }
}
