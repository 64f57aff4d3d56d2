//! The format of a layer: a tar archive of changes, cut into parts that fit into memory.
//!
//! An entry of the type FIFO stands for a deletion. Each part begins with a line of JSON, its [`Heading`]. The last part is the
//! *head*: its digest is the name of the layer, and its heading lists the other parts and the layer below. So a small change is
//! one file.
//!
//! Journals name layers, so every later release must read this format.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Component, Path};

use serde::{Deserialize, Serialize};
use tar::{Archive, Builder, EntryType, Header};
use tokio::sync::mpsc;

use super::listing::{Changes, Entry, unless_gone};

/// The most bytes of an archive in one part.
const PART_BYTES: usize = 4 << 20;
/// The mode of every folder. One that is read-only could not get its files.
const FOLDER_MODE: u32 = 0o755;
const OWNER_READS: u32 = 0o400;

/// The first line of a part.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Heading {
    /// Random. So no two parts are equal, and the deletion of one layer never harms another.
    id: String,
    /// In a head: the SHA-256 of the earlier parts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) parts: Vec<String>,
    /// In a head: the name of the layer below, unless this one has the whole folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) below: Option<String>,
}

/// A part with `bytes` of an archive. Only a head has earlier `parts`, or a layer `below`.
pub(super) fn part(parts: Vec<String>, below: Option<String>, bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut part = serde_json::to_vec(&Heading { id: uuid::Uuid::new_v4().to_string(), parts, below })?;
    part.push(b'\n');
    part.extend_from_slice(bytes);
    Ok(part)
}

/// The heading of `part`, and its bytes of the archive.
pub(super) fn split(mut part: Vec<u8>) -> io::Result<(Heading, Vec<u8>)> {
    let end = part.iter().position(|byte| *byte == b'\n').ok_or(io::ErrorKind::InvalidData)?;
    let heading = serde_json::from_slice(&part[..end])?;
    part.drain(..=end);
    Ok((heading, part))
}

/// Archives the `changes` in `folder`. Sends the bytes for each full part to `full_parts`, and returns those for the head. Blocks.
pub(super) fn pack(folder: &Path, changes: &Changes, full_parts: mpsc::Sender<Vec<u8>>) -> io::Result<Vec<u8>> {
    let mut archive = Builder::new(Cutter { pending: Vec::new(), full_parts });
    for path in &changes.removed {
        archive.append_data(&mut header(EntryType::Fifo), path, io::empty())?;
    }

    for (path, entry) in &changes.written {
        match entry {
            Entry::Folder => archive.append_data(&mut header(EntryType::Directory), path, io::empty())?,
            Entry::Link { .. } => {
                let Some(target) = unless_gone(fs::read_link(folder.join(path)))? else { continue };
                archive.append_link(&mut header(EntryType::Symlink), path, target)?;
            }
            Entry::File { size, .. } => {
                let Some(file) = unless_gone(File::open(folder.join(path)))? else { continue };
                // A parallel step may change the size now. The layer of that step then has the whole file.
                append_file(&mut archive, path, &file, *size)?;
            }
        }
    }
    Ok(archive.into_inner()?.pending)
}

/// Like [`pack`], for an archive that has only `file` at `path`.
pub(super) fn pack_file(file: &File, path: &str, size: u64, full_parts: mpsc::Sender<Vec<u8>>) -> io::Result<Vec<u8>> {
    let mut archive = Builder::new(Cutter { pending: Vec::new(), full_parts });
    append_file(&mut archive, Path::new(path), file, size)?;
    Ok(archive.into_inner()?.pending)
}

/// Adds exactly `size` bytes of `file`.
fn append_file(archive: &mut Builder<Cutter>, path: &Path, file: &File, size: u64) -> io::Result<()> {
    let mut header = header(EntryType::Regular);
    header.set_metadata(&file.metadata()?);
    // The owner of a trigger's file may have no right to it, if only its group has.
    header.set_mode(header.mode()? | OWNER_READS);
    header.set_size(size);
    archive.append_data(&mut header, path, file.chain(io::repeat(0)).take(size))
}

/// Applies the archive whose bytes arrive at `parts` to `folder`. Blocks.
pub(super) fn unpack(folder: &Path, parts: mpsc::Receiver<Vec<u8>>) -> io::Result<()> {
    let mut archive = Archive::new(Joiner { current: io::Cursor::default(), parts });
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        if !path.components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(io::Error::other(format!("`{}` is no path in a folder", path.display())));
        }

        if entry.header().entry_type() == EntryType::Fifo {
            unless_gone(remove(&folder.join(path)))?;
        } else {
            entry.unpack_in(folder)?;
        }
    }
    Ok(())
}

fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}

fn header(kind: EntryType) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(FOLDER_MODE);
    header.set_size(0);
    header
}

/// Cuts what is written into parts.
struct Cutter {
    pending: Vec<u8>,
    full_parts: mpsc::Sender<Vec<u8>>,
}

impl Write for Cutter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.pending.len() == PART_BYTES {
            self.full_parts.blocking_send(std::mem::take(&mut self.pending)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        let taken = bytes.len().min(PART_BYTES - self.pending.len());
        self.pending.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads parts as one stream.
struct Joiner {
    current: io::Cursor<Vec<u8>>,
    parts: mpsc::Receiver<Vec<u8>>,
}

impl Read for Joiner {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.current.read(bytes)?;
            if count > 0 || bytes.is_empty() {
                return Ok(count);
            }
            let Some(next) = self.parts.blocking_recv() else { return Ok(0) };
            self.current = io::Cursor::new(next);
        }
    }
}
