//! Appends to the log files, rotates them, and deletes old ones.
//!
//! Each append opens its file again and reads size and day from it. So an operator may move or delete files at any time.

use std::fs::{self, File, TryLockError};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_core::{Timestamp, site_clock};
use fleet_os::{disk, private};

use super::listing::{self, day, modified};
use super::{Log, Query, expired, search};
use crate::Line;
use crate::settings::Setup;

/// Free space that logs leave in addition to the reserve of the store. It exceeds the size of a batch.
const MARGIN_BYTES: u64 = 16 * 1024 * 1024;
/// The growth after which old files are deleted: this size, or a sixteenth of the total limit.
const CLEAN_AFTER_BYTES: u64 = 8 * 1024 * 1024;
/// What a new file counts for that growth.
const NEW_FILE_BYTES: u64 = 4_096;

/// The folder of a node's log files. Only one process can have it open.
pub struct Folder {
    path: PathBuf,
    setup: Setup,
    _lock: File,
    /// The position of the last line.
    position: u64,
    /// Bytes that were written since the last cleanup.
    grown_bytes: u64,
}

impl Folder {
    /// Opens or creates the folder of `setup`.
    ///
    /// # Errors
    /// If it cannot be written, or another process uses it.
    pub fn open(setup: Setup, now: Timestamp) -> io::Result<Self> {
        let path = setup.folder();
        let lock = open_private(&path.join(".fleetd.lock"))?;
        // Some network file systems have no locks.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(io::Error::other("another fleetd writes its logs there"));
        }
        // The time keeps positions increasing if the files were deleted, and the files if the clock was set back.
        let last = search(&path, &Query { limit: 1, ..Query::default() })?.position;
        Ok(Self { path, setup, _lock: lock, position: last.max(now.0.saturating_mul(1_000)), grown_bytes: 0 })
    }

    /// Whether it was opened with `setup`.
    pub(super) fn has(&self, setup: &Setup) -> bool {
        self.setup == *setup
    }

    /// Appends `lines` to `log`.
    ///
    /// # Errors
    /// If a file cannot be written, or the disk is nearly full.
    pub fn append(&mut self, log: Log, lines: &[Arc<Line>], now: Timestamp) -> io::Result<()> {
        let limits = self.setup.outputs.limits;
        let mut has_rotated = self.rotate_old_day(log, now)?;
        let (mut file, mut bytes) = self.open_file(log)?;
        check_room(&self.setup, 0)?;
        for line in lines {
            self.position += 1;
            let text = line.encode(self.position, self.setup.is_json) + "\n";
            if bytes > 0 && bytes + text.len() as u64 > limits.file_bytes {
                file.flush()?;
                self.rotate(log, now)?;
                (file, bytes) = self.open_file(log)?;
                has_rotated = true;
            }
            file.write_all(text.as_bytes())?;
            bytes += text.len() as u64;
            self.grown_bytes += text.len() as u64;
        }
        file.flush()?;
        if has_rotated || self.grown_bytes >= CLEAN_AFTER_BYTES.min(limits.total_bytes / 16) {
            self.delete_expired(now)?;
        }
        Ok(())
    }

    /// Rotates the files of an earlier day, and deletes the files that exceed the limits.
    ///
    /// # Errors
    /// If the folder cannot be changed.
    pub fn clean(&mut self, now: Timestamp) -> io::Result<()> {
        self.delete_expired(now)?;
        for log in Log::OF_NODE {
            self.rotate_old_day(log, now)?;
            self.open_file(log)?;
        }
        Ok(())
    }

    fn delete_expired(&mut self, now: Timestamp) -> io::Result<()> {
        self.grown_bytes = 0;
        let expired =
            expired(listing::all(&self.path)?, &self.setup.outputs.limits, site_clock().believed_part_of(now));
        expired.iter().try_for_each(|path| remove(&self.path.join(path)))
    }

    /// The current file of `log` with its size.
    fn open_file(&mut self, log: Log) -> io::Result<(BufWriter<File>, u64)> {
        let mut file = open_private(&self.path.join(log.path()))?;
        let (bytes, mut last) = (file.metadata()?.len(), *b"\n");
        if bytes == 0 {
            self.grown_bytes += NEW_FILE_BYTES;
        } else {
            file.seek(SeekFrom::End(-1))?;
            file.read_exact(&mut last)?;
        }
        // A crash or a full disk has left a part of a line.
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
        Ok((BufWriter::new(file), bytes))
    }

    /// Returns whether it has rotated the file. The log of a job is not split by day.
    fn rotate_old_day(&self, log: Log, now: Timestamp) -> io::Result<bool> {
        let metadata = fs::metadata(self.path.join(log.path())).ok().filter(|metadata| metadata.len() > 0);
        match metadata.as_ref().map(modified) {
            Some(at) if day(at) != day(now) && !matches!(log, Log::Job(_)) => self.rotate(log, at).map(|()| true),
            _ => Ok(false),
        }
    }

    fn rotate(&self, log: Log, last_change: Timestamp) -> io::Result<()> {
        let newest = listing::rotated(&self.path, log)?.into_iter().next();
        let rotated = match (log, newest) {
            (Log::Job(_), Some((_, path))) => path,
            (_, newest) => {
                let number = newest.map_or(1, |(number, _)| number.saturating_add(1));
                log.path().with_extension(format!("log.{}.{number}", day(last_change)))
            }
        };
        disk::rename(&self.path.join(log.path()), &self.path.join(rotated))
    }
}

/// Opens `path` to read and append. A new file and its new folders are for this user only.
pub(super) fn open_private(path: &Path) -> io::Result<File> {
    let open = || private::open(path, File::options().read(true).append(true));
    match open() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            private::create_dir(disk::folder_of(path))?;
            open()
        }
        opened => opened,
    }
}

/// Fails unless the disk has room for `bytes` besides the reserve of the store.
pub(super) fn check_room(setup: &Setup, bytes: u64) -> io::Result<()> {
    let folder = setup.folder();
    let disks = disk::id(&folder).ok().zip(disk::id(&setup.data_dir).ok());
    let has_own_disk = disks.is_some_and(|(of_logs, of_data)| of_logs.device != of_data.device);
    let reserve = if has_own_disk { 0 } else { setup.reserve_bytes };

    let (free, needed) = (disk::space(&folder)?.free, reserve.saturating_add(MARGIN_BYTES + bytes));
    if free < needed {
        let message = format!("the disk has {} MiB free, and logs need {} MiB", free >> 20, needed >> 20);
        return Err(io::Error::new(io::ErrorKind::StorageFull, message));
    }
    Ok(())
}

/// Deletes a file unless it is gone.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
