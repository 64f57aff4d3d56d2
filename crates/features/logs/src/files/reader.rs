//! Reads a log from its newest line to its oldest one, while another thread may write and rotate it.
//!
//! The current file is opened before the rotated ones are listed. After a rotation in between, the list has files whose lines
//! were already read or are newer. Their positions show that, and they are skipped.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use fleet_core::Timestamp;

use super::{Log, listing};
use crate::Entry;

/// Bytes per read.
const CHUNK_BYTES: u64 = 64 * 1024;
/// A longer line is not one of this program.
const LINE_BYTES_MAX: usize = 1024 * 1024;

/// The entries of a log, the newest first.
pub(super) struct Reader {
    file: Option<Backward>,
    /// The files that follow, the oldest first.
    rotated: Vec<PathBuf>,
    /// The lowest position so far.
    lowest: u64,
    /// The lowest position in the files before this one.
    below: u64,
    /// Bytes that were read.
    pub(super) bytes: u64,
}

impl Reader {
    pub(super) fn open(folder: &Path, log: Log) -> io::Result<Self> {
        let file = Backward::open(&folder.join(log.path()))?;
        let rotated = listing::rotated(folder, log)?.into_iter().rev().map(|(_, path)| folder.join(path)).collect();
        Ok(Self { file, rotated, lowest: u64::MAX, below: u64::MAX, bytes: 0 })
    }

    /// The time of the last change of the file that had the last entry.
    pub(super) fn modified(&self) -> Option<Timestamp> {
        self.file.as_ref().map(|file| file.modified)
    }

    pub(super) fn next_entry(&mut self) -> io::Result<Option<Entry>> {
        loop {
            let Some(line) = self.file.as_mut().map_or(Ok(None), Backward::next_line)? else {
                let Some(path) = self.rotated.pop() else { return Ok(None) };
                (self.file, self.below) = (Backward::open(&path)?, self.lowest);
                continue;
            };
            self.bytes += line.len() as u64;
            if let Some(entry) = Entry::parse(&String::from_utf8_lossy(&line))
                && entry.position < self.below
            {
                self.lowest = self.lowest.min(entry.position);
                return Ok(Some(entry));
            }
        }
    }
}

/// The lines of one file, the last one first.
struct Backward {
    file: File,
    modified: Timestamp,
    /// The bytes before this offset are not read yet.
    offset: u64,
    /// The bytes from there to the last returned line.
    buffer: Vec<u8>,
}

impl Backward {
    /// `None` if the file does not exist.
    fn open(path: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let metadata = file.metadata()?;
        Ok(Some(Self { file, modified: listing::modified(&metadata), offset: metadata.len(), buffer: Vec::new() }))
    }

    fn next_line(&mut self) -> io::Result<Option<Vec<u8>>> {
        loop {
            if let Some(end) = self.buffer.iter().rposition(|byte| *byte == b'\n') {
                let line = self.buffer.split_off(end + 1);
                self.buffer.truncate(end);
                return Ok(Some(line));
            }
            if self.offset == 0 || self.buffer.len() > LINE_BYTES_MAX {
                return Ok(Some(std::mem::take(&mut self.buffer)).filter(|line| !line.is_empty()));
            }
            let start = self.offset.saturating_sub(CHUNK_BYTES);
            let mut chunk = Vec::new();
            self.file.seek(SeekFrom::Start(start))?;
            (&self.file).take(self.offset - start).read_to_end(&mut chunk)?;
            chunk.append(&mut self.buffer);
            (self.buffer, self.offset) = (chunk, start);
        }
    }
}
