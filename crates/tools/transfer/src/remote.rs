//! The operations that both protocols have. They decide nothing: each does one thing or fails.

use std::fmt::Display;

use fleet_tool_server::{Failure, FailureKind};
use jiff::Timestamp;

use super::path::RemotePath;

/// Most entries in one listing.
pub(super) const ENTRIES_MAX: usize = 100_000;
/// The size of one piece of a file. Every SFTP server must accept it.
pub(super) const CHUNK_BYTES: usize = 32 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    File,
    Folder,
    Other,
}

/// A file, folder or link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) kind: Kind,
    /// `None` if the server does not tell it.
    pub(super) size: Option<u64>,
    pub(super) modified: Option<Timestamp>,
}

/// Takes the pieces of a file.
pub(super) type Sink<'a> = &'a mut dyn FnMut(&[u8]) -> Result<(), Failure>;
/// Gives the pieces of a file, each of at most [`CHUNK_BYTES`], and then empty ones.
pub(super) type Source<'a> = &'a mut dyn FnMut() -> Result<Vec<u8>, Failure>;

/// A server after the login.
pub(super) trait Remote {
    /// Follows links. `None` means that the path does not exist, not that it is forbidden.
    async fn entry(&mut self, path: &RemotePath) -> Result<Option<Entry>, Failure>;

    /// Fails if the latest `None` of [`Self::entry`] was for a `path` that the server may only have hidden.
    fn confirm_absence(&self, _path: &RemotePath) -> Result<(), Failure> {
        Ok(())
    }

    /// The names and entries in a folder, possibly with `.` and `..`. It does not follow links.
    async fn list(&mut self, folder: &RemotePath) -> Result<Vec<(String, Entry)>, Failure>;

    /// The time of a file whose entry has none.
    async fn modified(&mut self, _file: &RemotePath) -> Result<Option<Timestamp>, Failure> {
        Ok(None)
    }

    /// Reads to the end of the file, also if that is not at the expected `size`.
    async fn read(&mut self, file: &RemotePath, size: u64, sink: Sink<'_>) -> Result<(), Failure>;

    async fn write(&mut self, file: &RemotePath, source: Source<'_>) -> Result<(), Failure>;

    /// Unless `replaces`, the caller has seen that `to` does not exist.
    async fn rename(&mut self, from: &RemotePath, to: &RemotePath, replaces: bool) -> Result<(), Failure>;

    async fn remove_file(&mut self, file: &RemotePath) -> Result<(), Failure>;

    async fn remove_folder(&mut self, folder: &RemotePath) -> Result<(), Failure>;

    async fn make_folder(&mut self, folder: &RemotePath) -> Result<(), Failure>;
}

impl Entry {
    pub(super) fn is_folder(self) -> bool {
        self.kind == Kind::Folder
    }
}

/// The failure of `verb` on `path` because of wrong arguments.
pub(super) fn refuse(verb: &str, path: &RemotePath, reason: impl Display) -> Failure {
    Failure::invalid(format!("cannot {verb} `{path}`: {reason}"))
}

pub(super) fn missing(verb: &str, path: &RemotePath) -> Failure {
    Failure::new(FailureKind::NotFound, format!("cannot {verb} `{path}`: it does not exist on the server"))
}

pub(super) fn too_many(folder: &RemotePath) -> Failure {
    refuse("list", folder, format!("it has more than {ENTRIES_MAX} entries; use a subfolder"))
}
