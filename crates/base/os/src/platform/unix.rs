//! The functions of this crate on Linux.

mod writers;

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::disk::{FileId, Space};
pub use writers::Writers;

const PRIVATE_FILE: u32 = 0o600;
const PRIVATE_DIR: u32 = 0o700;
const STICKY: u32 = 0o1000;

pub(crate) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

pub(crate) fn description() -> String {
    let names = rustix::system::uname();
    [names.sysname(), names.release(), names.machine()].map(|name| name.to_string_lossy()).join(" ")
}

pub(crate) fn stay_awake(_: &str) -> Option<File> {
    None
}

pub(crate) fn boot_time() -> Duration {
    read_clock(ClockId::Boottime)
}

pub(crate) fn raw_time() -> Duration {
    read_clock(ClockId::MonotonicRaw)
}

fn read_clock(clock: ClockId) -> Duration {
    let reading = clock_gettime(clock);
    Duration::new(u64::try_from(reading.tv_sec).unwrap_or_default(), u32::try_from(reading.tv_nsec).unwrap_or_default())
}

pub(crate) fn space(path: &Path) -> io::Result<Space> {
    let status = rustix::fs::statvfs(path)?;
    let bytes = |blocks: u64| blocks.saturating_mul(status.f_frsize);
    Ok(Space { used: bytes(status.f_blocks.saturating_sub(status.f_bfree)), free: bytes(status.f_bavail) })
}

pub(crate) fn file_id(path: &Path) -> io::Result<FileId> {
    fs::metadata(path).map(|file| FileId { device: file.dev(), index: file.ino() })
}

pub(crate) fn copy_access_list(_: &Path, _: &Path) -> io::Result<()> {
    Ok(())
}

pub(crate) fn changed_at(metadata: &fs::Metadata) -> io::Result<std::time::SystemTime> {
    let seconds = u64::try_from(metadata.ctime()).unwrap_or_default();
    let nanoseconds = u32::try_from(metadata.ctime_nsec()).unwrap_or_default();
    Ok(std::time::UNIX_EPOCH + std::time::Duration::new(seconds, nanoseconds))
}

pub(crate) fn sync_dir(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// An open file stops nobody here.
pub(crate) fn is_in_use(_: &[&Path], _: &io::Error) -> bool {
    false
}

pub(crate) fn has_writer(_: &Path) -> bool {
    false
}

pub(crate) fn create_private_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(PRIVATE_DIR).create(path)
}

pub(crate) fn open_private(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    options.create(true).mode(PRIVATE_FILE).open(path)
}

pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(PRIVATE_FILE).open(path)
}

pub(crate) fn restrict_file(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(PRIVATE_FILE))
}

pub(crate) fn restrict_dir(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.mode();
    if mode & STICKY != 0 {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, "all users of this machine share the directory"));
    }
    if mode & 0o777 == PRIVATE_DIR { Ok(()) } else { fs::set_permissions(path, Permissions::from_mode(PRIVATE_DIR)) }
}

pub(crate) fn is_shared(path: &Path) -> io::Result<bool> {
    Ok(fs::metadata(path)?.mode() & 0o077 != 0)
}
