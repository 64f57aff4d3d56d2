//! Moves old log files into a compressed archive.
//!
//! Invariant: a file is deleted only after the complete archive is on disk.

use std::fs::{self, File};
use std::io::{self, BufWriter, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use fleet_core::Timestamp;

use super::folder::{check_room, remove};
use super::listing::{self, day};
use super::{ARCHIVE_PREFIX, ARCHIVES, Kind, LogFile};
use crate::settings::Setup;

/// Size of the files at which an archive is full. So a call ends within its deadline.
const INPUT_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The log of a job that changed within this time may be in use.
const JOB_AGE_MIN: Duration = Duration::from_secs(60);

/// A new archive.
#[derive(Debug)]
pub struct Archived {
    /// Its path.
    pub path: PathBuf,
    /// Its size.
    pub bytes: u64,
    /// Number of its files.
    pub files: usize,
    /// Whether old files remain.
    pub has_more: bool,
}

/// Archives the rotated files and logs of jobs whose last change is at least `older_than` ago. `None` if there are none. Blocks
/// on the disk. Calls must not overlap.
///
/// # Errors
/// If the disk has no room for the archive, or fails.
pub fn archive(setup: &Setup, older_than: Duration, now: Timestamp) -> io::Result<Option<Archived>> {
    let folder = setup.folder();
    let mut files = listing::all(&folder)?;
    files.retain(|file| match file.kind {
        Kind::Rotated(..) => now.saturating_since(file.modified) >= older_than,
        Kind::Job => now.saturating_since(file.modified) >= older_than.max(JOB_AGE_MIN),
        Kind::Current | Kind::Archive => false,
    });
    files.sort_by_key(|file| file.modified);
    let (old, mut bytes) = (files.len(), 0);
    files.retain(|file| {
        let fits = bytes < INPUT_BYTES_MAX;
        bytes += if fits { file.bytes } else { 0 };
        fits
    });
    if files.is_empty() {
        return Ok(None);
    }
    check_room(setup, bytes)?;
    let archives = folder.join(ARCHIVES);
    let (partial, path) = (archives.join(format!("{ARCHIVE_PREFIX}partial")), unused_path(&archives, now));
    remove(&partial)?;
    let bytes = pack(&folder, &files, &partial).inspect_err(|_| drop(remove(&partial)))?;
    fleet_os::disk::rename(&partial, &path)?;
    fleet_os::disk::sync_dir(&archives)?;
    for file in &files {
        let path = folder.join(&file.path);
        // A job may have continued, and the cleanup may have deleted the file.
        if fs::metadata(&path).is_ok_and(|metadata| metadata.len() == file.bytes) {
            remove(&path)?;
        }
    }
    Ok(Some(Archived { path, bytes, files: files.len(), has_more: files.len() < old }))
}

/// Writes the archive `path`, and returns its size.
fn pack(folder: &Path, files: &[LogFile], path: &Path) -> io::Result<u64> {
    let output = super::folder::open_private(path)?;
    let mut tar = tar::Builder::new(BufWriter::new(GzEncoder::new(output, Compression::fast())));
    for file in files {
        let content = match File::open(folder.join(&file.path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            content => content?,
        };
        let mut header = tar::Header::new_gnu();
        header.set_metadata(&content.metadata()?);
        let bytes = header.size()?;
        tar.append_data(&mut header, &file.path, content.take(bytes))?;
    }
    let output = tar.into_inner()?.into_inner().map_err(io::IntoInnerError::into_error)?.finish()?;
    output.sync_all()?;
    Ok(output.metadata()?.len())
}

fn unused_path(archives: &Path, now: Timestamp) -> PathBuf {
    let stem = format!("{ARCHIVE_PREFIX}{}", day(now).replace('-', ""));
    let (mut path, mut number) = (archives.join(format!("{stem}.tar.gz")), 1);
    while path.exists() {
        number += 1;
        path = archives.join(format!("{stem}-{number}.tar.gz"));
    }
    path
}
