//! Identifies the state of a file, so that the site recognizes it if several robots see the same folder.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::time::Duration;

use fleet_core::Digest;
use fleet_store::record::SeenFile;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::memory::NewFile;

/// The content that is read, bytes. Larger files are also told apart by their size and time.
const READ_BYTES_MAX: u64 = 1024 * 1024;
/// The longest time that a slow file delays the reports.
const READ_TIME_MAX: Duration = Duration::from_secs(10);

/// The reads that have not ended in time, by path. A thread that hangs on a network file must not be started again.
#[derive(Default)]
pub(super) struct Fingerprints {
    slow: BTreeMap<String, (SeenFile, JoinHandle<io::Result<Digest>>)>,
}

impl Fingerprints {
    /// Forgets the reads of all files but the `new` ones.
    pub(super) fn keep_only(&mut self, new: &[NewFile]) {
        self.slow.retain(|path, (file, _)| new.iter().any(|one| one.path == *path && one.file == *file));
    }

    /// The path of a file that is still being read.
    pub(super) fn slow_path(&self) -> Option<&str> {
        self.slow.keys().next().map(String::as_str)
    }

    /// The files with the digests of their size, time and content. A slow file is left for a later call. One that cannot be
    /// read has no digest; its job then shows the cause.
    pub(super) async fn of<'a>(&mut self, files: &'a [NewFile]) -> Vec<(&'a NewFile, Option<Digest>)> {
        let deadline = Instant::now() + READ_TIME_MAX;
        let mut readings = Vec::new();
        for new in files {
            if self.slow.get(&new.path).is_some_and(|(_, reading)| !reading.is_finished()) {
                continue;
            }
            let NewFile { path, file, .. } = new.clone();
            let reading = match self.slow.remove(&path) {
                Some((_, reading)) => reading,
                None => tokio::task::spawn_blocking(move || read(&path, file)),
            };
            readings.push((new, reading));
        }

        let mut ready = Vec::new();
        for (new, mut reading) in readings {
            match tokio::time::timeout_at(deadline, &mut reading).await {
                Ok(result) => ready.push((new, result.ok().and_then(Result::ok))),
                Err(_) => drop(self.slow.insert(new.path.clone(), (new.file, reading))),
            }
        }
        ready
    }
}

fn read(path: &str, file: SeenFile) -> io::Result<Digest> {
    let mut bytes = [file.bytes.to_be_bytes(), file.modified_ms.to_be_bytes()].concat();
    File::open(path)?.take(READ_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Digest::of(&bytes))
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;

    use super::*;

    #[tokio::test]
    async fn slow_file_is_left_until_its_read_ends() {
        let file = SeenFile { bytes: 1, modified_ms: 2 };
        let files = [NewFile { path: "slow.csv".to_owned(), file, found_at: Timestamp(3) }];
        let digest = Digest::of(b"content");
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let reading = tokio::spawn(async { receiver.await.map_err(io::Error::other) });
        let mut fingerprints = Fingerprints { slow: BTreeMap::from([("slow.csv".to_owned(), (file, reading))]) };

        assert!(fingerprints.of(&files).await.is_empty());
        assert_eq!(fingerprints.slow_path(), Some("slow.csv"));

        sender.send(digest).unwrap();
        while !fingerprints.slow["slow.csv"].1.is_finished() {
            tokio::task::yield_now().await;
        }
        assert_eq!(fingerprints.of(&files).await, [(&files[0], Some(digest))]);
        assert_eq!(fingerprints.slow_path(), None);
    }
}
