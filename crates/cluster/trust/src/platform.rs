//! Files that only this user can read (Unix).

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// Creates `path` and its parents, readable by this user only.
///
/// # Errors
/// If the system refuses.
pub fn create_private_dir(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Removes the access rights of other users to the directory `path`. A directory shared by all users, such as `/tmp`,
/// is refused.
///
/// # Errors
/// `PermissionDenied` for a shared directory; otherwise if the system refuses.
pub fn make_private(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & 0o1000 != 0 {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "all users of this machine share the directory"));
    }
    if mode & 0o777 == 0o700 { Ok(()) } else { fs::set_permissions(path, fs::Permissions::from_mode(0o700)) }
}

/// Creates the empty file `path` unless it exists; in both cases only this user can read it.
///
/// # Errors
/// If the system refuses.
pub fn make_secret(path: &Path) -> io::Result<()> {
    create_secret(path, false)?.set_permissions(fs::Permissions::from_mode(0o600))
}

/// Opens `path` for writing; a new file is readable by this user only.
///
/// # Errors
/// If the system refuses.
pub fn create_secret(path: &Path, truncate: bool) -> io::Result<File> {
    OpenOptions::new().create(true).truncate(truncate).write(true).mode(0o600).open(path)
}

/// Locks `file`, or fails at once if another process holds the lock.
///
/// # Errors
/// `WouldBlock` if another process holds the lock.
pub fn lock(file: &File) -> io::Result<()> {
    rustix::fs::flock(file, rustix::fs::FlockOperation::NonBlockingLockExclusive).map_err(io::Error::from)
}
