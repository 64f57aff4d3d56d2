//! Code that depends on the operating system: Unix.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

/// Opens `path` to read and append. A new file and its new folders are for this user only.
pub(crate) fn open_private(path: &Path) -> io::Result<File> {
    let open = || OpenOptions::new().create(true).read(true).append(true).mode(0o600).open(path);
    match (open(), path.parent()) {
        (Err(error), Some(folder)) if error.kind() == io::ErrorKind::NotFound => {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
            open()
        }
        (opened, _) => opened,
    }
}

/// Whether both paths exist and are on different file systems.
pub(crate) fn are_on_different_disks(one: &Path, other: &Path) -> bool {
    matches!((fs::metadata(one), fs::metadata(other)), (Ok(one), Ok(other)) if one.dev() != other.dev())
}
