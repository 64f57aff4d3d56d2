//! A lock file that exists only while somebody holds it.
//!
//! Windows and network drives cannot lock a folder, but they can lock a file. The operating system releases it when its holder
//! is killed, so nobody has to guess from a clock whether it was abandoned.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

#[derive(Debug)]
pub(super) struct Lock {
    _file: File,
    #[cfg(unix)]
    path: std::path::PathBuf,
}

#[cfg(unix)]
impl Lock {
    /// `None` if another call has the lock, or has just removed its file.
    pub(super) fn try_take(path: &Path) -> io::Result<Option<Self>> {
        use std::io::ErrorKind::{NotFound, ResourceBusy, StaleNetworkFileHandle, WouldBlock};

        match Self::lock_current_file(path) {
            Err(error) if matches!(error.kind(), WouldBlock | ResourceBusy | StaleNetworkFileHandle) => Ok(None),
            Err(error) if error.kind() == NotFound && path.parent().is_some_and(Path::is_dir) => Ok(None),
            other => other,
        }
    }

    fn lock_current_file(path: &Path) -> io::Result<Option<Self>> {
        use std::os::unix::fs::MetadataExt;

        let file = match File::create_new(path) {
            // With reading too, because opening a pipe only for writing can block forever.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                OpenOptions::new().read(true).write(true).open(path)?
            }
            created => created?,
        };
        file.try_lock()?;

        let locked = file.metadata()?;
        let is_current = locked.nlink() > 0 && locked.ino() == path.symlink_metadata()?.ino();
        Ok(is_current.then(|| Self { _file: file, path: path.to_owned() }))
    }
}

#[cfg(unix)]
impl Drop for Lock {
    fn drop(&mut self) {
        // A file that remains does no harm: the next call locks and removes it.
        let _remains = std::fs::remove_file(&self.path);
    }
}

#[cfg(windows)]
impl Lock {
    /// `None` if another call has the lock.
    pub(super) fn try_take(path: &Path) -> io::Result<Option<Self>> {
        use std::os::windows::fs::OpenOptionsExt;

        const DELETE_ON_CLOSE: u32 = 0x0400_0000;
        const SHARING_VIOLATION: i32 = 32;

        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).share_mode(0).custom_flags(DELETE_ON_CLOSE);
        match options.open(path) {
            Ok(file) => Ok(Some(Self { _file: file })),
            Err(error) if error.raw_os_error() == Some(SHARING_VIOLATION) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
