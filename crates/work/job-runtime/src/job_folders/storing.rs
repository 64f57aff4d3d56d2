//! Stores one layer, part by part, on this node and on the voters.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, SystemClock, site_clock};
use fleet_node::ports::EffectContext;
use tokio::sync::mpsc;

use super::content::FolderError;
use super::open::interruption;
use super::{RETRY_DELAY, Robot, layer};
use crate::job_files::{FOLDER_KEEP_MS, NewFile, on_disk};

/// How long a part waits for voters that refuse it.
const SEND_RETRY_MAX: Duration = Duration::from_secs(5);
/// The share of a step's remaining time for sending a part. The rest is for the copy on this robot.
const SENDING_SHARE: f64 = 0.5;

/// The storing of one layer.
pub(super) struct Storing<'a> {
    pub(super) robot: &'a Robot,
    pub(super) job: JobId,
    /// The step whose result waits for it.
    pub(super) step: Option<&'a EffectContext>,
    /// Whether the voters get it. False after they have failed to.
    pub(super) is_replicated: bool,
    /// The parts that the voters are to delete.
    pub(super) obsolete: Vec<Digest>,
    /// The parts that are stored.
    pub(super) parts: Vec<Digest>,
    /// Their size.
    pub(super) bytes: u64,
}

impl<'a> Storing<'a> {
    /// For a layer of `job` that the voters get.
    pub(super) fn new(robot: &'a Robot, job: JobId) -> Self {
        Self { robot, job, step: None, is_replicated: true, obsolete: Vec::new(), parts: Vec::new(), bytes: 0 }
    }

    /// Stores the archive of `pack` on top of the layer `below`, and returns its head. `pack` works like [`layer::pack`].
    pub(super) async fn store<Packing: Future<Output = io::Result<Vec<u8>>>>(
        &mut self,
        pack: impl FnOnce(mpsc::Sender<Vec<u8>>) -> Packing,
        below: Option<String>,
    ) -> Result<Digest, FolderError> {
        let (sender, mut full_parts) = mpsc::channel::<Vec<u8>>(1);
        let this = &mut *self;
        let keep = async move {
            while let Some(bytes) = full_parts.recv().await {
                this.keep(layer::part(Vec::new(), None, &bytes)?).await?;
            }
            Ok::<_, FolderError>(())
        };

        let (last_bytes, kept) = tokio::join!(pack(sender), keep);
        kept?;
        let parts = self.parts.iter().map(Digest::to_string).collect();
        self.keep(layer::part(parts, below, &last_bytes?)?).await
    }

    /// Stores `part` on this node, and on the voters if they get the layer.
    async fn keep(&mut self, part: Vec<u8>) -> Result<Digest, FolderError> {
        self.bytes += part.len() as u64;
        let files = self.robot.files.clone();
        let job = self.job;
        let put = move || {
            let file = NewFile { job, digest: Digest::of(&part), keep_ms: FOLDER_KEEP_MS, content: Arc::new(part) };
            files.put(&file, site_clock().now()).map(|()| file)
        };
        let file = on_disk(put).await?;
        let digest = file.digest;
        self.parts.push(digest);

        if self.is_replicated
            && let Err(error) = self.replicate(file).await
        {
            tracing::warn!(%job, error = chain(&error), "only this robot has the job's folder");
            self.is_replicated = false;
        }
        Ok(digest)
    }

    async fn replicate(&mut self, part: NewFile) -> Result<(), Error> {
        let obsolete = std::mem::take(&mut self.obsolete);
        let began = SystemClock.boot_now();
        let send = async {
            loop {
                match self.robot.peers.send_part(part.clone(), obsolete.clone()).await {
                    Err(error) if error.kind == ErrorKind::ResourceExhausted => return Err(error),
                    Err(_) if SystemClock.boot_now().saturating_since(began) < SEND_RETRY_MAX => {
                        tokio::time::sleep(RETRY_DELAY).await
                    }
                    sent => return sent,
                }
            }
        };

        let Some(step) = self.step else { return send.await };
        tokio::select! {
            sent = within(step, SENDING_SHARE, send) => sent,
            _ = interruption(step) => Err(Error::new(ErrorKind::Unavailable, "the step was stopped")),
        }
    }
}

/// Gives `work` this `share` of the time that the step of `context` has left. The step has acted, so its result must be in time.
pub(super) async fn within<T, E: From<Error>>(
    context: &EffectContext,
    share: f64,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let Some(deadline) = context.deadline else { return work.await };
    let allowed = deadline.saturating_since(site_clock().now()).mul_f64(share);
    let too_slow = |_| Error::new(ErrorKind::Unavailable, "the copy takes longer than the step's `timeout` allows");
    tokio::time::timeout(allowed, work).await.map_err(too_slow)?
}
