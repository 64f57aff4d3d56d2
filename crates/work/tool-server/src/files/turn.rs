//! Jobs that change one file take turns. Otherwise two read the same content, and the later one discards the rows of the
//! other.
//!
//! The lock is on the folder, because the file is replaced or does not exist yet. Windows and some network drives cannot lock
//! a folder, and other programs ignore the lock. So the content is also compared just before it is replaced.

use std::fs::{self, File};
use std::path::Path;

use fleet_tables::BYTES_MAX;

use super::disk::{self, refuse};
use crate::Failure;

/// The time from reading a file to replacing it.
#[derive(Debug)]
pub struct Turn<'a> {
    path: &'a Path,
    /// `None` if the file does not exist.
    pub content: Option<Vec<u8>>,
    _lock: Option<File>,
}

impl<'a> Turn<'a> {
    /// Waits for the calls that change a file in the same folder. Each has a time limit.
    ///
    /// # Errors
    /// If the file cannot be read or written.
    pub fn take(path: &'a Path) -> Result<Self, Failure> {
        let target = match disk::writable(path)? {
            Some(_) => fs::canonicalize(path).map_err(disk::cannot("write", path))?,
            None => path.to_owned(),
        };
        let lock = File::open(disk::make_parent(&target)?).ok().filter(|folder| folder.lock().is_ok());
        Ok(Self { path, content: read(path)?, _lock: lock })
    }

    /// Writes the new content, and ends the turn.
    ///
    /// # Errors
    /// If the file has changed since it was read, or cannot be written.
    pub fn replace(self, bytes: &[u8]) -> Result<(), Failure> {
        if read(self.path)? != self.content {
            return Err(refuse("write", self.path, "another job or program has just changed it; repeat the task"));
        }
        disk::write(self.path, bytes)
    }
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    path.exists().then(|| disk::read(path, BYTES_MAX)).transpose()
}
