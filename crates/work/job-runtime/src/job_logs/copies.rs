//! Copies of output that other robots send in case they are lost: `logs/copies/JOB/NODE.jsonl`.
//!
//! A copy is much larger than a piece of live output. So copies have a thread and a short queue of their own, and never
//! delay the processes of this robot. A copy is confirmed after it is written.

use std::io;
use std::path::Path;
use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::live::{EXTENSION, append, read_end};
use super::parts::OutputPart;
use super::{JobLogs, Kept, remove};

/// The directory of copies, in the data directory.
pub(super) const COPIES: &str = "logs/copies";

/// An order to store output of a job's processes on another robot.
pub(super) struct CopyOrder {
    job: JobId,
    node: NodeId,
    parts: Vec<OutputPart>,
    stored: oneshot::Sender<io::Result<()>>,
}

impl JobLogs {
    /// Stores copies of the output of `job` on the robot of `node`.
    ///
    /// # Errors
    /// If the disk is too slow or a write fails. The robot then uses another node.
    pub async fn copy(&self, job: JobId, node: NodeId, parts: Vec<OutputPart>) -> Result<(), Error> {
        let (stored, result) = oneshot::channel();
        self.copies.try_send(CopyOrder { job, node, parts, stored }).map_err(|_| {
            Error::new(ErrorKind::ResourceExhausted, "cannot store a copy of live output: too many wait for the disk")
        })?;
        let failed = |kind| Error::new(kind, "cannot store a copy of live output");
        let result = result.await.map_err(|source| failed(ErrorKind::Unavailable).with_source(source))?;
        result.map_err(|source| failed(ErrorKind::Internal).with_source(source))
    }
}

/// The thread that writes the copies.
pub(super) struct CopyWriter {
    pub(super) data_dir: Arc<Path>,
    /// The files in [`COPIES`].
    pub(super) kept: Arc<Mutex<Kept>>,
}

impl CopyWriter {
    /// Writes until all senders of `orders` are dropped.
    pub(super) fn run(self, mut orders: mpsc::Receiver<CopyOrder>) {
        while let Some(CopyOrder { job, node, parts, stored }) = orders.blocking_recv() {
            // An error means that the robot no longer waits.
            let _gone = stored.send(self.write(job, node, parts));
        }
    }

    fn write(&self, job: JobId, node: NodeId, mut parts: Vec<OutputPart>) -> io::Result<()> {
        let file = self.data_dir.join(COPIES).join(job.to_string()).join(format!("{node}{EXTENSION}"));
        // The robot repeats parts if it did not receive the response.
        let known = read_end(&file, |_| true).unwrap_or_default().last().map_or(0, |last| last.position);
        parts.retain(|part| part.position > known);
        if !parts.is_empty() {
            let bytes = append(&file, &parts)?;
            let old = self.kept.lock().add(&file, bytes);
            remove(old);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    #[tokio::test]
    async fn waiting_copies_are_limited_and_delay_no_process() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mut logs = JobLogs::open(root.path(), 1 << 30).expect("it opens");
        // A disk that never responds.
        let (copies, mut waiting) = mpsc::channel(1);
        logs.copies = copies;
        let (job, node) = (JobId::from_bytes([1; 16]), NodeId::from_bytes([2; 16]));
        let mut first = pin!(logs.copy(job, node, Vec::new()));
        assert!(first.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending(), "it is not written yet");
        let refused = logs.copy(job, node, Vec::new()).await.expect_err("the queue is full");
        assert_eq!(refused.kind, ErrorKind::ResourceExhausted);
        logs.written().await;

        let order = waiting.recv().await.expect("the first copy");
        order.stored.send(Ok(())).expect("it is awaited");
        first.await.expect("it is written");
    }
}
