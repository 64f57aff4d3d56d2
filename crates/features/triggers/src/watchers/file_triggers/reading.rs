//! Reads new files before they are reported: for a fingerprint, by which the site recognizes a file that several robots see, and for
//! the copy that its job gets.
//!
//! Each file has a task of its own, because a network share may hang. Its result stays until the report is accepted.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::io::Read;
use std::path::PathBuf;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::upload::file_name;
use fleet_core::{Digest, ErrorKind, JobId, Timestamp};
use fleet_job_runtime::JobFolders;
use fleet_job_runtime::job_folders::FoundFile;
use fleet_journal::folder::FolderState;
use fleet_model::triggers::record::SeenFile;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use tokio::time::Instant;

use super::memory::NewFile;

/// The content that a fingerprint covers, bytes. Larger files are also told apart by their size and time.
const READ_BYTES_MAX: u64 = 1024 * 1024;
/// The longest time that a slow file delays the reports.
const READ_TIME_MAX: Duration = Duration::from_secs(10);
/// The age at which a file that is still not reported is read again. Nodes delete a copy without a job some time later.
const RESULT_AGE_MAX: Duration = Duration::from_secs(20 * 60);
/// The folder of the copy, within that of its job.
const COPY_FOLDER: &str = "input";

/// What reading a file has given. A file that cannot be read has neither part; its job then shows the cause.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Reading {
    /// The digest of its size, time and content.
    pub(super) fingerprint: Option<Digest>,
    pub(super) copy: Option<StoredCopy>,
    /// Whether the voters were out of reach. If the report fails too, the file is read again.
    is_provisional: bool,
}

/// The copy of a file, as its event names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StoredCopy {
    /// Its path in the job's folder.
    pub(super) path: String,
    pub(super) id: String,
}

/// What to do with a file.
pub(super) struct Order {
    pub(super) needs_fingerprint: bool,
    /// The job that gets a copy.
    pub(super) job: Option<JobId>,
    pub(super) namespace: String,
    /// The trigger's directory.
    pub(super) directory: PathBuf,
    pub(super) folders: JobFolders,
}

/// The reads of the files that are not reported yet, by path.
#[derive(Default)]
pub(super) struct Readings(BTreeMap<String, FileRead>);

/// The read of one state of a file.
struct FileRead {
    file: SeenFile,
    found_at: Timestamp,
    began: Instant,
    result: Shared<BoxFuture<'static, Reading>>,
}

impl Readings {
    /// Forgets the reads of all files but the `new` ones, and old results.
    pub(super) fn keep_only(&mut self, new: &[NewFile]) {
        let new: BTreeMap<&str, _> = new.iter().map(|one| (one.path.as_str(), (one.file, one.found_at))).collect();
        self.0.retain(|path, read| {
            let is_old = read.has_ended() && read.began.elapsed() > RESULT_AGE_MAX;
            !is_old && new.get(path.as_str()) == Some(&(read.file, read.found_at))
        });
    }

    /// The path of a file that is still being read.
    pub(super) fn slow_path(&self) -> Option<&str> {
        self.0.iter().find(|(_, read)| !read.has_ended()).map(|(path, _)| path.as_str())
    }

    /// The `files` with their results. `start` begins the read of one that has none. A slow file is left for a later call.
    pub(super) async fn of<'a, Task: Future<Output = Reading> + Send + 'static>(
        &mut self,
        files: &'a [NewFile],
        start: impl Fn(&NewFile) -> Task,
    ) -> Vec<(&'a NewFile, Reading)> {
        for new in files {
            self.0.entry(new.path.clone()).or_insert_with(|| {
                let result = tokio::spawn(start(new)).map(Result::unwrap_or_default).boxed().shared();
                FileRead { file: new.file, found_at: new.found_at, began: Instant::now(), result }
            });
        }

        let mut ready = Vec::new();
        for new in files {
            let read = &self.0[&new.path];
            let result = tokio::time::timeout_at(read.began + READ_TIME_MAX, read.result.clone()).await;
            let Ok(reading) = result else { continue };
            if reading.is_provisional {
                self.0.remove(&new.path);
            }
            ready.push((new, reading));
        }
        ready
    }
}

impl FileRead {
    fn has_ended(&self) -> bool {
        self.result.clone().now_or_never().is_some()
    }
}

impl Order {
    /// Reads the file `new`.
    pub(super) async fn carry_out(self, new: NewFile) -> Reading {
        let mut reading = Reading::default();
        if self.needs_fingerprint {
            let path = new.path.clone();
            let fingerprint = tokio::task::spawn_blocking(move || fingerprint(&path, new.file)).await;
            reading.fingerprint = fingerprint.ok().and_then(Result::ok);
        }

        let Some(job) = self.job else { return reading };
        let path = format!("{COPY_FOLDER}/{}", file_name(new.name()));
        let found = FoundFile {
            namespace: self.namespace,
            directory: self.directory,
            path: new.path.clone().into(),
            seen: new.file,
            copy: path.clone(),
        };
        match self.folders.copy_found_file(job, found).await {
            Ok(layer) => reading.copy = Some(StoredCopy { path, id: FolderState::copy_id(job, layer) }),
            Err(error) => {
                reading.is_provisional = error.kind == ErrorKind::Unavailable;
                tracing::info!(path = new.path, reason = chain(&error), "a file was not copied for its job");
            }
        }
        reading
    }
}

fn fingerprint(path: &str, file: SeenFile) -> io::Result<Digest> {
    let mut bytes = [file.bytes.to_be_bytes(), file.modified_ms.to_be_bytes()].concat();
    File::open(path)?.take(READ_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(Digest::of(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn slow_file_is_read_once_and_left_until_that_ends() {
        let file = SeenFile { bytes: 1, modified_ms: 2 };
        let files = [NewFile { path: "slow.csv".to_owned(), file, found_at: Timestamp(3) }];
        let reading = Reading { fingerprint: Some(Digest::of(b"content")), ..Reading::default() };
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let slow = receiver.map(Result::unwrap).shared();
        let mut readings = Readings::default();

        assert!(readings.of(&files, |_| slow.clone()).await.is_empty());
        assert_eq!(readings.slow_path(), Some("slow.csv"));

        sender.send(reading.clone()).unwrap();
        readings.0["slow.csv"].result.clone().await;
        readings.keep_only(&files);
        assert_eq!(readings.of(&files, |_| async { Reading::default() }).await, [(&files[0], reading)]);
        assert_eq!(readings.slow_path(), None);
    }

    #[tokio::test]
    async fn file_is_read_again_if_the_voters_were_out_of_reach() {
        let file = SeenFile { bytes: 1, modified_ms: 2 };
        let files = [NewFile { path: "a.csv".to_owned(), file, found_at: Timestamp(3) }];
        let mut readings = Readings::default();
        readings.of(&files, |_| async { Reading { is_provisional: true, ..Reading::default() } }).await;
        assert_eq!(readings.of(&files, |_| async { Reading::default() }).await, [(&files[0], Reading::default())]);
    }
}
