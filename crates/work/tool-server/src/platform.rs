//! A lock file that exists only while somebody holds it.
//!
//! Windows and network drives cannot lock a folder, but they can lock a file. The operating system releases it when its holder
//! is killed, so nobody has to guess from a clock whether it was abandoned.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;

#[derive(Debug)]
pub(crate) struct Lock {
    _file: File,
    #[cfg(unix)]
    path: std::path::PathBuf,
}

#[cfg(unix)]
impl Lock {
    /// `None` if another call has the lock, or has just removed its file.
    pub(crate) fn try_take(path: &Path) -> io::Result<Option<Self>> {
        use std::io::ErrorKind::{NotFound, ResourceBusy, StaleNetworkFileHandle};

        match Self::lock_current_file(path) {
            Err(error) if matches!(error.kind(), ResourceBusy | StaleNetworkFileHandle) => Ok(None),
            Err(error) if error.kind() == NotFound && path.parent().is_some_and(Path::is_dir) => Ok(None),
            other => other,
        }
    }

    fn lock_current_file(path: &Path) -> io::Result<Option<Self>> {
        use std::os::unix::fs::MetadataExt;

        let (file, is_new) = match File::create_new(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => (Self::open_existing(path)?, false),
            created => (created?, true),
        };
        match file.try_lock() {
            Ok(()) => {}
            // On a drive without locks, the file belongs to its creator.
            Err(std::fs::TryLockError::Error(_)) if is_new => {}
            Err(_) => return Ok(None),
        }

        let locked = file.metadata()?;
        let is_current = locked.nlink() > 0 && locked.ino() == path.symlink_metadata()?.ino();
        Ok(is_current.then(|| Self { _file: file, path: path.to_owned() }))
    }

    /// NFS locks only a file that is open for writing. The file of another user may allow only reading.
    fn open_existing(path: &Path) -> io::Result<File> {
        if !path.symlink_metadata()?.is_file() {
            return Err(io::Error::other(format!("`{}` is not a regular file; remove it", path.display())));
        }
        OpenOptions::new().write(true).open(path).or_else(|_| File::open(path))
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
    pub(crate) fn try_take(path: &Path) -> io::Result<Option<Self>> {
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
