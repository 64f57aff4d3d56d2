//! The output of this robot's running processes, on disk while they run: `logs/jobs/JOB/live.jsonl`.
//!
//! One thread writes all of them, because effects must not wait for the disk. Output beyond a rate that could slow down the
//! node's store is missing here; its end is stored when the process ends.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_core::limits::{LIVE_OUTPUT_BYTES_MAX, LIVE_OUTPUT_BYTES_PER_SECOND_MAX, OUTPUT_OMITTED};
use fleet_core::{Clock, JobId, NodeId, SystemClock, Timestamp};
use fleet_effects::{OutputReceiver, ProcessRun, Progress};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, oneshot};

use super::copies::COPIES;
use super::parts::{OutputPart, decode, encode, newest, page};
use super::{DIRECTORY, JobLogs, Kept, remove};

/// The end of the files' names.
pub(super) const EXTENSION: &str = ".jsonl";
/// Most bytes of a job's output in one copy.
const COPY_BYTES_MAX: usize = 1024 * 1024;
/// Bytes at the end of a file that are read first.
const WINDOW_BYTES: u64 = 64 * 1024;

/// An order to the thread that writes.
pub(super) enum Order {
    /// Store output of a process of this robot.
    Add(JobId, OutputPart),
    /// Confirm that all earlier orders are done.
    Confirm(oneshot::Sender<()>),
}

/// Output of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeOutput {
    /// The parts in order.
    pub parts: Vec<OutputPart>,
    /// Whether the node has more.
    pub has_more: bool,
}

/// The processes of this robot.
#[derive(Debug, Default)]
pub(super) struct Processes {
    /// Those whose output no journal has: by job and path, with whether the process has ended.
    unrecorded: BTreeMap<(JobId, String), bool>,
    /// Streams of running processes whose last output was omitted: job, path, stream.
    omitted: BTreeSet<(JobId, String, &'static str)>,
    /// The last second with output, and the number of bytes in it.
    rate: (u64, usize),
    /// The progress of running functions, by job and path.
    progress: BTreeMap<(JobId, String), Progress>,
}

impl Processes {
    /// Whether `bytes` more are within the limit of the second of `now`.
    fn takes(&mut self, bytes: usize, now: Timestamp) -> bool {
        let second = now.0 / 1_000;
        let before = if self.rate.0 == second { self.rate.1 } else { 0 };
        let is_within = before + bytes <= LIVE_OUTPUT_BYTES_PER_SECOND_MAX;
        self.rate = (second, if is_within { before + bytes } else { before });
        is_within
    }
}

impl OutputReceiver for JobLogs {
    fn set_progress(&self, run: &ProcessRun, progress: Option<Progress>) {
        let key = (run.job, run.path.0.clone());
        let mut processes = self.processes();
        match progress {
            Some(progress) => processes.progress.insert(key, progress),
            None => processes.progress.remove(&key),
        };
    }

    fn add(&self, run: &ProcessRun, stream: &'static str, mut text: String) {
        let path = run.path.0.clone();
        {
            let mut processes = self.processes();
            processes.unrecorded.insert((run.job, path.clone()), false);
            let source = (run.job, path.clone(), stream);
            if !processes.takes(text.len(), SystemClock.now()) {
                processes.omitted.insert(source);
                return;
            }
            if processes.omitted.remove(&source) {
                text.insert_str(0, OUTPUT_OMITTED);
            }
        }
        let part = OutputPart { position: 0, started_ms: run.started_at.0, path, stream: stream.to_owned(), text };
        if self.orders.try_send(Order::Add(run.job, part)).is_err() {
            self.processes().omitted.insert((run.job, run.path.0.clone(), stream));
            tracing::debug!(job = %run.job, path = run.path.0, "the disk is too slow for live output");
        }
    }
}

impl JobLogs {
    fn processes(&self) -> MutexGuard<'_, Processes> {
        self.processes.lock()
    }

    /// Waits until the output of the ended effect at `path` of `job` is stored. `is_recorded` tells whether the job's
    /// journal receives the end of its output.
    pub(super) async fn ended(&self, job: JobId, path: &str, is_recorded: bool) {
        let process = (job, path.to_owned());
        let had_output = {
            let mut processes = self.processes();
            processes.omitted.retain(|(of, omitted, _)| (*of, omitted.as_str()) != (job, path));
            if is_recorded {
                processes.unrecorded.remove(&process).is_some()
            } else {
                processes.unrecorded.get_mut(&process).map(|has_ended| *has_ended = true).is_some()
            }
        };
        if had_output {
            self.written().await;
        }
    }

    /// Waits until all output so far is stored.
    pub(super) async fn written(&self) {
        let (done, confirmed) = oneshot::channel();
        if self.orders.send(Order::Confirm(done)).await.is_ok() {
            // An error means that the thread has ended, which leaves nothing to wait for.
            let _ended = confirmed.await;
        }
    }

    /// The output of `job` that this node, `own`, has: for each node the parts after its position in `after`. May block on
    /// the disk.
    pub fn output(
        &self,
        own: NodeId,
        job: JobId,
        after: &BTreeMap<NodeId, u64>,
        bytes_max: usize,
    ) -> BTreeMap<NodeId, NodeOutput> {
        let copies = fs::read_dir(self.data_dir.join(COPIES).join(job.to_string())).into_iter().flatten().flatten();
        let node = |path: &Path| path.file_name()?.to_str()?.strip_suffix(EXTENSION)?.parse::<NodeId>().ok();
        let copies = copies.filter_map(|entry| Some((node(&entry.path())?, entry.path())));
        let mut output = BTreeMap::new();
        for (node, file) in copies.chain([(own, own_file(&self.data_dir, job))]) {
            let after = after.get(&node).copied().unwrap_or_default();
            // A file that does not exist has no output.
            let (parts, has_more) = page(read_after(&file, after).unwrap_or_default(), bytes_max);
            if !parts.is_empty() {
                output.insert(node, NodeOutput { parts, has_more });
            }
        }
        output
    }

    /// The progress of the functions that `job` runs here.
    #[must_use]
    pub fn progress(&self, job: JobId) -> Vec<Progress> {
        let processes = self.processes();
        let own = processes.progress.range((job, String::new())..).take_while(|((of, _), _)| *of == job);
        own.map(|(_, progress)| progress.clone()).collect()
    }

    /// The jobs with output that no journal has.
    pub fn unrecorded_jobs(&self) -> BTreeSet<JobId> {
        self.processes().unrecorded.keys().map(|(job, _)| *job).collect()
    }

    /// The output of `job` after the position `after` that no journal has. May block on the disk.
    pub fn to_copy(&self, job: JobId, after: u64) -> ToCopy {
        let of_job =
            |((of, path), has_ended): (&(JobId, String), &bool)| (*of == job).then(|| (path.clone(), *has_ended));
        let processes: BTreeMap<String, bool> = self.processes().unrecorded.iter().filter_map(of_job).collect();
        let mut parts = read_after(&own_file(&self.data_dir, job), after).unwrap_or_default();
        parts.retain(|part| processes.contains_key(&part.path));
        let ended = processes.into_iter().filter_map(|(path, has_ended)| has_ended.then_some(path)).collect();
        ToCopy { parts: newest(parts, 0, COPY_BYTES_MAX), ended }
    }

    /// Forgets the ended processes of `job` whose output was `copied`.
    pub fn copied(&self, job: JobId, copied: ToCopy) {
        let unrecorded = &mut self.processes().unrecorded;
        for path in copied.ended {
            let process = (job, path);
            // The effect may run again.
            if unrecorded.get(&process) == Some(&true) {
                unrecorded.remove(&process);
            }
        }
    }
}

/// Output of a job that another node must have in case this one is lost.
#[derive(Debug, Default)]
pub struct ToCopy {
    /// The parts in order.
    pub parts: Vec<OutputPart>,
    /// Paths of the processes that have ended.
    ended: Vec<String>,
}

fn own_file(data_dir: &Path, job: JobId) -> PathBuf {
    data_dir.join(DIRECTORY).join(job.to_string()).join(format!("live{EXTENSION}"))
}

/// The parts of `file` with a position after `after`.
fn read_after(file: &Path, after: u64) -> io::Result<Vec<OutputPart>> {
    let mut parts = read_end(file, |first| first.position <= after)?;
    parts.retain(|part| part.position > after);
    Ok(parts)
}

/// The last parts of `file`, from one for which `is_early_enough` returns true, or all.
pub(super) fn read_end(file: &Path, is_early_enough: impl Fn(&OutputPart) -> bool) -> io::Result<Vec<OutputPart>> {
    let mut file = File::open(file)?;
    let length = file.metadata()?.len();
    let mut window = WINDOW_BYTES;
    loop {
        let start = length.saturating_sub(window);
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        Read::by_ref(&mut file).take(length - start).read_to_end(&mut bytes)?;
        let parts = decode(&bytes);
        if start == 0 || parts.first().is_some_and(&is_early_enough) {
            return Ok(parts);
        }
        window *= 8;
    }
}

/// The thread that writes the live output of this robot.
pub(super) struct Writer {
    pub(super) data_dir: Arc<Path>,
    /// The files in [`DIRECTORY`].
    pub(super) logs: Arc<Mutex<Kept>>,
    /// The position of the last part.
    pub(super) last: u64,
}

impl Writer {
    /// Writes until all senders of `orders` are dropped.
    pub(super) fn run(mut self, mut orders: mpsc::Receiver<Order>) {
        while let Some(order) = orders.blocking_recv() {
            let written = match order {
                Order::Add(job, part) => self.add(job, part),
                Order::Confirm(done) => {
                    // An error means that the effect no longer waits.
                    let _gone = done.send(());
                    Ok(())
                }
            };
            if let Err(error) = written {
                tracing::debug!(%error, "live output was not stored");
            }
        }
    }

    fn add(&mut self, job: JobId, part: OutputPart) -> io::Result<()> {
        self.last = (self.last + 1).max(SystemClock.now().0.saturating_mul(1_000));
        let file = own_file(&self.data_dir, job);
        let bytes = append(&file, &[OutputPart { position: self.last, ..part }])?;
        let old = self.logs.lock().add(&file, bytes);
        remove(old);
        Ok(())
    }
}

/// Adds `parts` to `file`, and removes old parts if it becomes too large. Returns its size.
pub(super) fn append(file: &Path, parts: &[OutputPart]) -> io::Result<u64> {
    if let Some(directory) = file.parent() {
        fleet_os::private::create_dir(directory)?;
    }
    let mut opened = OpenOptions::new().create(true).append(true).open(file)?;
    opened.write_all(&encode(parts))?;
    let length = opened.metadata()?.len();
    if length <= LIVE_OUTPUT_BYTES_MAX as u64 {
        return Ok(length);
    }
    let left = encode(&newest(decode(&fs::read(file)?), LIVE_OUTPUT_BYTES_MAX / 4, LIVE_OUTPUT_BYTES_MAX / 2));
    // Readers see the old file or the new one.
    let new = file.with_extension("new");
    fs::write(&new, &left)?;
    drop(opened);
    fleet_os::disk::rename(&new, file)?;
    Ok(left.len() as u64)
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::command::EffectPath;

    use super::*;

    const JOB: JobId = JobId::from_bytes([1; 16]);
    const OWN: NodeId = NodeId::from_bytes([2; 16]);
    const OTHER: NodeId = NodeId::from_bytes([3; 16]);
    const NOTHING: BTreeMap<NodeId, u64> = BTreeMap::new();

    fn run(path: &str) -> ProcessRun {
        ProcessRun { job: JOB, path: EffectPath(path.to_owned()), started_at: Timestamp(5) }
    }

    fn texts(output: &NodeOutput) -> Vec<&str> {
        output.parts.iter().map(|part| part.text.as_str()).collect()
    }

    #[tokio::test]
    async fn running_output_is_read_from_any_position_after_a_restart() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mut position = 0;
        for round in ["one", "two"] {
            let logs = JobLogs::open(root.path(), 1 << 30).expect("it opens");
            logs.add(&run("/do/0/a"), "stdout", round.to_owned());
            logs.add(&run("/do/0/a"), "stderr", "x".to_owned());
            logs.written().await;
            let output = logs.output(OWN, JOB, &[(OWN, position)].into(), 1 << 20);
            assert_eq!(texts(&output[&OWN]), [round, "x"], "only the new output");
            position = output[&OWN].parts[1].position;
            assert!(logs.output(OWN, JOB, &[(OWN, position)].into(), 1 << 20).is_empty());
        }
        let logs = JobLogs::open(root.path(), 1 << 30).expect("it opens");
        let page = &logs.output(OWN, JOB, &NOTHING, 1)[&OWN];
        assert_eq!((texts(page), page.has_more), (vec!["one"], true));
    }

    #[tokio::test]
    async fn only_output_without_a_journal_is_copied() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let logs = JobLogs::open(root.path(), 1 << 30).expect("it opens");
        for path in ["/recorded", "/cancelled", "/running"] {
            logs.add(&run(path), "stdout", path.to_owned());
        }
        logs.ended(JOB, "/recorded", true).await;
        logs.ended(JOB, "/cancelled", false).await;
        let copied = logs.to_copy(JOB, 0);
        let parts = copied.parts.clone();
        assert_eq!(parts.iter().map(|part| part.path.as_str()).collect::<Vec<_>>(), ["/cancelled", "/running"]);
        logs.copied(JOB, copied);
        assert_eq!(logs.to_copy(JOB, 0).parts, parts[1..], "the running process remains");
        assert_eq!(logs.unrecorded_jobs(), [JOB].into());

        let keeper = tempfile::tempdir().expect("a temporary directory");
        let keeper = JobLogs::open(keeper.path(), 1 << 30).expect("it opens");
        for _ in 0..2 {
            keeper.copy(JOB, OTHER, parts.clone()).await.expect("it is written");
        }
        let output = keeper.output(OWN, JOB, &NOTHING, 1 << 20);
        assert_eq!(output.keys().collect::<Vec<_>>(), [&OTHER]);
        assert_eq!(output[&OTHER].parts, parts, "a repeated copy is stored once");
    }

    #[test]
    fn output_is_limited_in_each_second() {
        let mut processes = Processes::default();
        assert!(processes.takes(LIVE_OUTPUT_BYTES_PER_SECOND_MAX, Timestamp(5_000)));
        assert!(!processes.takes(1, Timestamp(5_999)));
        assert!(processes.takes(1, Timestamp(6_000)));
    }

    #[tokio::test]
    async fn endless_output_stays_within_its_limit() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let logs = JobLogs::open(root.path(), 1 << 30).expect("it opens");
        logs.add(&run("/quiet"), "stdout", "starting".to_owned());
        for _ in 0..(2 * LIVE_OUTPUT_BYTES_MAX / 16_384) {
            logs.add(&run("/busy"), "stdout", "\0".repeat(16_384));
            logs.written().await;
        }
        assert!(own_file(root.path(), JOB).metadata().expect("a file").len() <= LIVE_OUTPUT_BYTES_MAX as u64);
        let output = &logs.output(OWN, JOB, &NOTHING, usize::MAX)[&OWN];
        assert_eq!(output.parts[0].text, "starting");
        assert!(output.parts.len() > 4);
    }
}
