//! The complete output of jobs' processes, on the disk of the robot that ran them: `logs/jobs/JOB/EFFECT.stdout` and
//! `.stderr` in the data directory. The journal contains only the end of the output. `live` stores the output of running
//! processes, and `copies` that of other robots.
//!
//! Invariants: the total size of all files is limited, and the oldest are deleted first; a file's name is derived from
//! job and effect, so that a reader of the journal can find it; the log never delays or fails an effect.

mod copies;
mod live;
mod parts;

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fs, io, thread};

use fleet_core::limits::{
    JOB_LOG_COPIES_BYTES_MAX, JOB_LOG_WRITES_MAX, LIVE_OUTPUT_COPIES_WAITING_MAX, LIVE_OUTPUT_WAITING_MAX,
};
use fleet_core::{Digest, JobId};
use futures_util::future;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};

use copies::{COPIES, CopyOrder, CopyWriter};
pub use live::{NodeOutput, ToCopy};
use live::{Order, Processes, Writer};
pub use parts::{OutputPart, decode, encode};

/// The directory of all logs, in the data directory.
const DIRECTORY: &str = "logs/jobs";
/// File systems may round the time of a change down by this much.
const ROUNDED: Duration = Duration::from_millis(10);
/// Disk space that a file or a directory needs at least.
const BLOCK_BYTES: u64 = 4096;
/// The longest time for which the log delays the result of an effect.
const RESULT_DELAY_MAX: Duration = Duration::from_secs(1);
/// Characters of the digest of an effect's path in a file's name.
const NAME_CHARACTERS: usize = 16;

/// Path of the output of the effect at `path` of `job`, in the data directory of the node that ran it.
pub fn file_of(job: JobId, path: &str, stream: &str) -> String {
    let digest = Digest::of(path.as_bytes()).to_string();
    format!("{DIRECTORY}/{job}/{}.{stream}", digest.chars().take(NAME_CHARACTERS).collect::<String>())
}

/// The logs of one robot. A cheap handle.
#[derive(Clone, Debug)]
pub struct JobLogs {
    data_dir: Arc<Path>,
    kept: Arc<Mutex<Kept>>,
    /// The files with the output of other robots.
    kept_copies: Arc<Mutex<Kept>>,
    /// To the thread that writes live output.
    orders: mpsc::Sender<Order>,
    /// To the thread that writes copies.
    copies: mpsc::Sender<CopyOrder>,
    /// Limits the complete outputs that are being written.
    writes: Arc<Semaphore>,
    processes: Arc<Mutex<Processes>>,
}

/// The existing files.
#[derive(Debug, Default)]
struct Kept {
    /// Each file with its size, by the number of its latest change.
    files: BTreeMap<u64, (Arc<Path>, u64)>,
    /// The number of each file.
    numbers: HashMap<Arc<Path>, u64>,
    latest: u64,
    bytes: u64,
    bytes_max: u64,
}

impl JobLogs {
    /// The logs in `data_dir`, limited to `bytes_max`.
    ///
    /// # Errors
    /// If the directory cannot be created or read.
    pub fn open(data_dir: &Path, bytes_max: u64) -> io::Result<Self> {
        let (kept, latest) = Kept::open(&data_dir.join(DIRECTORY), bytes_max)?;
        let (copied, _) = Kept::open(&data_dir.join(COPIES), JOB_LOG_COPIES_BYTES_MAX)?;
        let (data_dir, logs): (Arc<Path>, _) = (data_dir.into(), Arc::new(Mutex::new(kept)));
        // Positions are times, and must increase even if the clock was set back. File systems round times down.
        let last = latest.duration_since(UNIX_EPOCH).unwrap_or_default() + ROUNDED;
        let last = last.as_micros().try_into().unwrap_or_default();
        let writer = Writer { data_dir: Arc::clone(&data_dir), logs: Arc::clone(&logs), last };
        let kept_copies = Arc::new(Mutex::new(copied));
        let copy_writer = CopyWriter { data_dir: Arc::clone(&data_dir), kept: Arc::clone(&kept_copies) };
        let (orders, waiting) = mpsc::channel(LIVE_OUTPUT_WAITING_MAX);
        let (copies, waiting_copies) = mpsc::channel(LIVE_OUTPUT_COPIES_WAITING_MAX);
        // The threads end when the last handle is dropped.
        thread::Builder::new().name("job-logs".to_owned()).spawn(move || writer.run(waiting))?;
        thread::Builder::new().name("log-copies".to_owned()).spawn(move || copy_writer.run(waiting_copies))?;
        let writes = Arc::new(Semaphore::new(JOB_LOG_WRITES_MAX));
        Ok(Self { data_dir, kept: logs, kept_copies, orders, copies, writes, processes: Arc::default() })
    }

    /// Deletes the output of the ended `job`, and the copies of it. May block on the disk.
    pub fn delete(&self, job: JobId) {
        for (directory, kept) in [(DIRECTORY, &self.kept), (COPIES, &self.kept_copies)] {
            let entries = fs::read_dir(self.data_dir.join(directory).join(job.to_string())).into_iter().flatten();
            let files: Vec<Arc<Path>> = entries.flatten().map(|entry| entry.path().into()).collect();
            files.iter().for_each(|file| kept.lock().subtract(file));
            remove(files);
        }
    }

    /// Stores `output`, stdout and stderr, of the ended effect at `path` of `job`, and waits for its live output.
    /// `is_recorded` tells whether the job's journal receives the effect's result. A slow disk delays that by at most
    /// [`RESULT_DELAY_MAX`], and by half of the time that is `left` until the deadline.
    pub(crate) async fn finish(&self, job: JobId, path: &str, output: [Vec<u8>; 2], is_recorded: bool, left: Duration) {
        let stored = future::join(self.ended(job, path, is_recorded), self.keep_all(job, path, output));
        let wait_max = if is_recorded { RESULT_DELAY_MAX.min(left / 2) } else { RESULT_DELAY_MAX };
        if tokio::time::timeout(wait_max, stored).await.is_err() {
            tracing::warn!(%job, path, "the disk is too slow for process output, so a part may be missing");
        }
    }

    async fn keep_all(&self, job: JobId, path: &str, [stdout, stderr]: [Vec<u8>; 2]) {
        if stdout.is_empty() && stderr.is_empty() {
            return;
        }
        // The semaphore is never closed.
        let Ok(permit) = Arc::clone(&self.writes).acquire_owned().await else { return };
        let (logs, path) = (self.clone(), path.to_owned());
        let keep = move || {
            logs.keep(job, &path, &stdout, &stderr);
            drop(permit);
        };
        // A panic here does not change the effect's result.
        let _kept = tokio::task::spawn_blocking(keep).await;
    }

    /// Stores the output of the effect at `path` of `job`. May block on the disk.
    fn keep(&self, job: JobId, path: &str, stdout: &[u8], stderr: &[u8]) {
        for (stream, bytes) in [("stdout", stdout), ("stderr", stderr)] {
            if bytes.is_empty() {
                continue;
            }
            let file = self.data_dir.join(file_of(job, path, stream));
            match write(&file, bytes) {
                Ok(()) => {
                    let old = self.kept.lock().add(&file, bytes.len() as u64);
                    remove(old);
                }
                Err(error) => tracing::warn!(%job, path, stream, %error, "process output was not stored completely"),
            }
        }
    }
}

fn write(file: &Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(directory) = file.parent() {
        fleet_os::private::create_dir(directory)?;
    }
    // An incomplete file would be mistaken for the whole output.
    fs::write(file, bytes).inspect_err(|_| drop(fs::remove_file(file)))
}

impl Kept {
    /// The files of jobs in `directory`, and the time of the latest change.
    fn open(directory: &Path, bytes_max: u64) -> io::Result<(Self, SystemTime)> {
        fleet_os::private::create_dir(directory)?;
        let mut found: Vec<(SystemTime, PathBuf, u64)> = Vec::new();
        for job in fs::read_dir(directory)?.flatten() {
            for file in fs::read_dir(job.path()).into_iter().flatten().flatten() {
                let facts = file.metadata()?;
                found.push((facts.modified()?, file.path(), facts.len()));
            }
        }
        found.sort();
        let latest = found.last().map_or(UNIX_EPOCH, |(modified, ..)| *modified);
        let mut kept = Self { bytes_max, ..Self::default() };
        for (_, path, bytes) in found {
            remove(kept.add(&path, bytes));
        }
        Ok((kept, latest))
    }

    /// Takes a file out of the total.
    fn subtract(&mut self, path: &Path) {
        if let Some(number) = self.numbers.remove(path) {
            self.bytes -= self.files.remove(&number).map_or(0, |(_, bytes)| bytes);
        }
    }

    /// Adds a file to the total, or changes its size. Returns the oldest files beyond the limit, for [`remove`].
    #[must_use]
    fn add(&mut self, path: &Path, bytes: u64) -> Vec<Arc<Path>> {
        let path: Arc<Path> = path.into();
        // Small files need whole blocks, and one for their directory.
        let bytes = bytes.next_multiple_of(BLOCK_BYTES) + BLOCK_BYTES;
        self.latest += 1;
        self.subtract(&path);
        self.numbers.insert(Arc::clone(&path), self.latest);
        self.files.insert(self.latest, (path, bytes));
        self.bytes += bytes;
        let mut old = Vec::new();
        while self.bytes > self.bytes_max
            && let Some((_, (oldest, bytes))) = self.files.pop_first()
        {
            self.bytes -= bytes;
            self.numbers.remove(&oldest);
            old.push(oldest);
        }
        old
    }
}

/// Deletes `files`, and the directories that become empty.
fn remove(files: Vec<Arc<Path>>) {
    for file in files {
        if let Err(error) = fs::remove_file(&file) {
            tracing::debug!(file = %file.display(), %error, "an old log was not removed");
        }
        // This fails while the job has other files.
        let _not_empty = file.parent().map(fs::remove_dir);
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;
    use fleet_effects::{OutputReceiver, ProcessRun};
    use fleet_workflow::machine::command::EffectPath;

    use super::*;

    const JOB: JobId = JobId::from_bytes([1; 16]);
    const OTHER: JobId = JobId::from_bytes([2; 16]);

    fn read(root: &Path, job: JobId, path: &str, stream: &str) -> Option<Vec<u8>> {
        fs::read(root.join(file_of(job, path, stream))).ok()
    }

    /// A limit for `files` small files.
    fn room_for(files: u64) -> u64 {
        files * 2 * BLOCK_BYTES
    }

    #[test]
    fn oldest_output_is_deleted_beyond_the_limit() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let logs = JobLogs::open(root.path(), room_for(2)).expect("it can be made");
        logs.keep(JOB, "/do/0/a", &[b'a'; 60], b"");
        logs.keep(OTHER, "/do/0/a", b"", &[b'b'; 30]);
        assert_eq!(read(root.path(), JOB, "/do/0/a", "stdout").map(|bytes| bytes.len()), Some(60));
        assert_eq!(read(root.path(), JOB, "/do/0/a", "stderr"), None, "there was no output");
        logs.keep(OTHER, "/do/1/b", &[b'c'; 40], b"");
        assert_eq!(read(root.path(), JOB, "/do/0/a", "stdout"), None, "the oldest is deleted");
        assert!(!root.path().join(DIRECTORY).join(JOB.to_string()).exists(), "and its directory as well");
        assert_eq!(read(root.path(), OTHER, "/do/0/a", "stderr").map(|bytes| bytes.len()), Some(30));
    }

    #[tokio::test]
    async fn deleted_job_leaves_no_output_and_frees_its_room() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let logs = JobLogs::open(root.path(), room_for(2)).expect("it can be made");
        logs.keep(OTHER, "/do/0/a", b"first", b"");
        logs.keep(JOB, "/do/0/a", b"deleted", b"");
        let part =
            OutputPart { position: 1, started_ms: 1, path: String::new(), stream: String::new(), text: "a".to_owned() };
        logs.copy(JOB, fleet_core::NodeId::default(), vec![part]).await.expect("it is stored");
        let has_folders =
            || [DIRECTORY, COPIES].map(|directory| root.path().join(directory).join(JOB.to_string()).exists());
        assert_eq!(has_folders(), [true, true]);

        logs.delete(JOB);
        assert_eq!(has_folders(), [false, false]);
        logs.keep(OTHER, "/do/1/b", b"second", b"");
        assert!(read(root.path(), OTHER, "/do/0/a", "stdout").is_some());
    }

    #[test]
    fn restarted_robot_finds_its_logs_and_counts_repeats_once() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let logs = JobLogs::open(root.path(), room_for(1)).expect("it can be made");
        for _ in 0..5 {
            logs.keep(JOB, "/do/0/a", &[b'a'; 60], b"");
        }
        assert!(read(root.path(), JOB, "/do/0/a", "stdout").is_some());
        let logs = JobLogs::open(root.path(), room_for(1)).expect("it is there");
        logs.keep(OTHER, "/do/0/a", &[b'b'; 60], b"");
        assert_eq!(read(root.path(), JOB, "/do/0/a", "stdout"), None);
        assert!(read(root.path(), OTHER, "/do/0/a", "stdout").is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn stuck_disk_does_not_keep_the_result_of_a_step() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mut logs = JobLogs::open(root.path(), room_for(9)).expect("it can be made");
        let (orders, _never_read) = mpsc::channel(1);
        logs.orders = orders;
        logs.writes = Arc::new(Semaphore::new(0));
        let run = ProcessRun { job: JOB, path: EffectPath("/do/0/a".to_owned()), started_at: Timestamp(5) };
        for (left, longest) in [(Duration::MAX, RESULT_DELAY_MAX), (RESULT_DELAY_MAX, RESULT_DELAY_MAX / 2)] {
            logs.add(&run, "stdout", "a".to_owned());
            let finished = logs.finish(JOB, "/do/0/a", [b"a".to_vec(), Vec::new()], true, left);
            let waited = tokio::time::timeout(longest + ROUNDED, finished).await;
            assert!(waited.is_ok(), "the result is still waiting after {longest:?}");
        }
    }
}
