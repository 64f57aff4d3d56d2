//! Code that depends on the operating system: Unix.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Free bytes for an unprivileged process on the file system of `path` (`statvfs(3)`: `f_bavail × f_frsize`).
pub fn free_bytes(path: &Path) -> io::Result<u64> {
    let status = rustix::fs::statvfs(path)?;
    Ok(status.f_bavail.saturating_mul(status.f_frsize))
}

/// Opens the file at `path` for reading and writing. A missing one is created durably, and only its owner can read it.
pub(crate) fn open_private(path: &Path) -> io::Result<File> {
    let file = File::options().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)?;
    if file.metadata()?.len() == 0 {
        File::open(folder_of(path))?.sync_all()?;
    }
    Ok(file)
}

/// The folder that has the file at `path`.
pub(crate) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
