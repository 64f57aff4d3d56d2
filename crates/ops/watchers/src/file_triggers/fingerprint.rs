//! Identifies the state of a file, so that the site recognizes it if several robots see the same folder.

use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;

use fleet_core::Digest;
use fleet_store::record::SeenFile;

use super::memory::NewFile;

/// The content that is read, bytes. Larger files are also told apart by their size and time.
const READ_BYTES_MAX: u64 = 1024 * 1024;
/// The longest time that a slow file delays the reports.
const READ_TIME_MAX: Duration = Duration::from_secs(10);

/// The digest of the size, time and content of `new`. `None` if it cannot be read; its job then shows the cause.
pub(super) async fn of(new: &NewFile) -> Option<Digest> {
    let NewFile { path, file, .. } = new.clone();
    let reading = tokio::task::spawn_blocking(move || read(&path, file));
    tokio::time::timeout(READ_TIME_MAX, reading).await.ok()?.ok()?.ok()
}

fn read(path: &str, file: SeenFile) -> io::Result<Digest> {
    let mut bytes = [file.bytes.to_be_bytes(), file.modified_ms.to_be_bytes()].concat();
    File::open(path)?.take(READ_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Digest::of(&bytes))
}
