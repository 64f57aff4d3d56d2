//! Jobs that change one file take turns. Otherwise two read the same content, and the later one discards the rows of the
//! other.
//!
//! The lock is a file in the same folder, because the changed file is replaced or does not exist yet. Other programs ignore the
//! lock, so the content is also compared just before it is replaced.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use fleet_tables::BYTES_MAX;

use super::disk::{self, Replacement, refuse};
use crate::Failure;
use crate::platform::Lock;

const LOCK_NAME: &str = ".fleet-lock";
const WAIT_MAX: Duration = Duration::from_secs(600);
const TRY_EVERY: Duration = Duration::from_millis(20);

/// The time from reading a file to replacing it.
#[derive(Debug)]
pub struct Turn<'a> {
    path: &'a Path,
    /// `None` if the file does not exist.
    pub content: Option<Vec<u8>>,
    _lock: Lock,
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
        let lock = wait_for_lock(path, &disk::make_parent(&target)?.join(LOCK_NAME))?;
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

fn wait_for_lock(path: &Path, lock_file: &Path) -> Result<Lock, Failure> {
    let began = Instant::now();
    while began.elapsed() < WAIT_MAX {
        match Lock::try_take(lock_file) {
            Ok(Some(lock)) => return Ok(lock),
            Ok(None) => {}
            // If the folder can be written, the lock belongs to another user, or Windows is just removing it.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => drop(Replacement::begin(path)?),
            Err(error) => return Err(disk::cannot("write", path)(error)),
        }
        thread::sleep(TRY_EVERY);
    }

    let reason = format!("`{}` stays locked; remove it if no job writes to that folder", lock_file.display());
    Err(disk::cannot("write", path)(io::Error::new(io::ErrorKind::TimedOut, reason)))
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    path.exists().then(|| disk::read(path, BYTES_MAX)).transpose()
}
