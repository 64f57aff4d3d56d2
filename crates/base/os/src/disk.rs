//! Disks, and the files on them.

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::platform::system;
pub use crate::platform::system::Writers;

/// How long another program may keep a file open before that is an error. Virus scanners open each new file for a moment.
const IN_USE_WAIT_MAX: Duration = Duration::from_secs(2);
const IN_USE_PAUSE: Duration = Duration::from_millis(50);

/// Used and free bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    /// Used bytes.
    pub used: u64,
    /// Free bytes.
    pub free: u64,
}

impl Space {
    /// All bytes.
    pub fn total(self) -> u64 {
        self.used.saturating_add(self.free)
    }

    /// The used share, to one decimal.
    pub fn percent(self) -> f64 {
        (self.used as f64 * 1_000.0 / self.total().max(1) as f64).round() / 10.0
    }
}

/// What tells a file from all others, whatever its name is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileId {
    /// The number of its file system.
    pub device: u64,
    /// Its number in that file system.
    pub index: u64,
}

/// The space of the file system that has `path`. Like `df`, it leaves out what this user may not use.
pub fn space(path: &Path) -> io::Result<Space> {
    system::space(path)
}

/// The identity of the file or folder to which `path` leads.
pub fn id(path: &Path) -> io::Result<FileId> {
    system::file_id(path)
}

/// On Windows, gives the access list of `from` to the new file `to` in the same folder. Does nothing on Linux.
pub fn copy_access_list(from: &Path, to: &Path) -> io::Result<()> {
    system::copy_access_list(from, to)
}

/// Whether a program has the file open for writing. Only Windows tells, and the check keeps new writers out for a moment.
pub fn has_writer(path: &Path) -> bool {
    system::has_writer(path)
}

/// Makes the names in the directory `path` durable.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    system::sync_dir(path)
}

/// The folder that has the file at `path`.
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Renames a file or folder, and replaces the file at `to`; see [`when_free`].
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    when_free(&[from, to], || std::fs::rename(from, to))
}

/// Runs `operation` on the files at `paths`. On Windows, another program that has one of them open can make it fail. It is
/// then repeated for a moment, and its error names that cause.
pub fn when_free<T>(paths: &[&Path], mut operation: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let start = Instant::now();
    let mut is_first = true;
    loop {
        match operation() {
            Err(error) if system::is_in_use(paths, &error) => {}
            // The other program may have closed the file just now.
            Err(error) if cfg!(windows) && error.kind() == io::ErrorKind::PermissionDenied && is_first => {
                is_first = false;
                continue;
            }
            done => return done,
        }
        if start.elapsed() > IN_USE_WAIT_MAX {
            let reason = "another program has the file open; close it there";
            return Err(io::Error::new(io::ErrorKind::ResourceBusy, reason));
        }
        std::thread::sleep(IN_USE_PAUSE);
    }
}

/// When the content or the mode of a file has last changed. On Linux, no program can set this time.
pub fn changed_at(metadata: &std::fs::Metadata) -> io::Result<std::time::SystemTime> {
    system::changed_at(metadata)
}
