//! Finds the log files in a folder by their names.

use std::fs::{self, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use fleet_core::{JobId, Timestamp};

use super::{ARCHIVE_PREFIX, ARCHIVES, JOBS, Log};

/// A file that this node has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogFile {
    /// Its path in the folder.
    pub path: PathBuf,
    /// Its kind.
    pub kind: Kind,
    /// Its size.
    pub bytes: u64,
    /// Time of its last change.
    pub modified: Timestamp,
}

/// The kind of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The current file of one of the node's logs.
    Current,
    /// A rotated file of that log, with its number.
    Rotated(Log, u64),
    /// A file of a job.
    Job,
    /// An archive.
    Archive,
}

/// All files in `folder`.
pub(super) fn all(folder: &Path) -> io::Result<Vec<LogFile>> {
    let job = |name: &str| {
        let job = name.strip_suffix(".log").or_else(|| name.strip_suffix(".log.1"))?;
        job.parse::<JobId>().is_ok().then_some(Kind::Job)
    };
    let archive = |name: &str| name.starts_with(ARCHIVE_PREFIX).then_some(Kind::Archive);
    Ok([list(folder, "", node_file)?, list(folder, JOBS, job)?, list(folder, ARCHIVES, archive)?].concat())
}

/// The rotated files of `log` with their numbers, the newest first. That of a job may not exist.
pub(super) fn rotated(folder: &Path, log: Log) -> io::Result<Vec<(u64, PathBuf)>> {
    if matches!(log, Log::Job(_)) {
        return Ok(vec![(1, log.path().with_extension("log.1"))]);
    }
    let numbered = list(folder, "", node_file)?.into_iter().filter_map(|file| match file.kind {
        Kind::Rotated(of, number) if of == log => Some((number, file.path)),
        _ => None,
    });
    let mut files: Vec<_> = numbered.collect();
    files.sort_by(|one, other| other.cmp(one));
    Ok(files)
}

/// The time of the last change of a file.
pub(super) fn modified(metadata: &Metadata) -> Timestamp {
    let age = metadata.modified().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    Timestamp(0).saturating_add(age.unwrap_or_default())
}

/// The day of `time` in UTC, such as `2026-12-24`.
pub(super) fn day(time: Timestamp) -> String {
    time.to_string().chars().take_while(|character| *character != 'T').collect()
}

fn node_file(name: &str) -> Option<Kind> {
    Log::OF_NODE.into_iter().find_map(|log| match name.strip_prefix(log.path().to_str()?)? {
        "" => Some(Kind::Current),
        suffix => {
            let (day, number) = suffix.strip_prefix('.')?.split_once('.')?;
            day.parse::<jiff::civil::Date>().ok()?;
            Some(Kind::Rotated(log, number.parse().ok()?))
        }
    })
}

fn list(folder: &Path, below: &str, kind_of: impl Fn(&str) -> Option<Kind>) -> io::Result<Vec<LogFile>> {
    let entries = match fs::read_dir(folder.join(below)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let describe = |entry: fs::DirEntry| {
        let name = entry.file_name();
        let kind = kind_of(name.to_str()?)?;
        // Another thread may have deleted the file.
        let metadata = entry.metadata().ok().filter(Metadata::is_file)?;
        Some(LogFile { path: Path::new(below).join(name), kind, bytes: metadata.len(), modified: modified(&metadata) })
    };
    Ok(entries.flatten().filter_map(describe).collect())
}
