//! Does the work of tasks, one at a time, so that backups need memory and disk space for only one.

mod creating;
mod opening;
mod timer;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use fleet_archives::{ArchiveName, Origin, Passphrase, Place};
use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use uuid::Uuid;

use crate::Context;
use crate::archive::unwritten;
use crate::plan::Attempt;
use crate::records::Record;
use crate::tasks::{OPEN_MAX, Stage, Task, Tasks};

/// The work of a task.
pub(crate) enum Work {
    /// Create a backup, store it at this place, and verify it.
    Store(Record, Place),
    /// Create a backup for the caller.
    Export(Record, Option<Passphrase>),
    Verify(Source),
    Import(Source),
}

/// An archive to open.
pub(crate) struct Source {
    pub(crate) location: Location,
    pub(crate) passphrase: Option<Passphrase>,
    /// Whether the client gave the passphrase, and so expects an encrypted archive.
    pub(crate) wants_encrypted: bool,
}

/// Where an archive is.
pub(crate) enum Location {
    /// The caller has uploaded it from this place.
    Uploaded(String),
    /// An archive, or a folder whose newest archive is meant.
    Stored(Place),
}

/// The worker and its tasks.
pub(crate) struct Worker {
    pub(crate) context: Arc<Context>,
    pub(crate) tasks: Tasks,
    queue: mpsc::Sender<(Uuid, Work)>,
    started_at_ms: AtomicU64,
    /// This node's last scheduled backup. The site's list may lack it.
    last_attempt: Mutex<Option<Attempt>>,
}

impl Worker {
    /// The worker, and the future that runs it.
    pub(crate) fn start(context: Context) -> (Arc<Self>, impl Future<Output = ()> + Send + 'static) {
        // Before the first task, so that no upload is deleted.
        let _absent = std::fs::remove_dir_all(&context.scratch);
        let (queue, mut waiting) = mpsc::channel(OPEN_MAX);
        let (tasks, context) = (Tasks::new(context.scratch.clone()), Arc::new(context));
        let worker = Arc::new(Self {
            context,
            tasks,
            queue,
            started_at_ms: site_clock().now().0.into(),
            last_attempt: Mutex::default(),
        });
        let own = Arc::clone(&worker);
        let running = async move {
            let working = async {
                while let Some((id, work)) = waiting.recv().await {
                    Box::pin(own.execute(id, work)).await;
                }
            };
            tokio::join!(working, own.keep_time());
        };
        (worker, running)
    }

    /// Queues `work` as the task `id`, unless that was done before.
    pub(crate) fn submit(&self, id: Uuid, work: Work) -> Result<(), Error> {
        let record = match &work {
            Work::Store(record, _) | Work::Export(record, _) => Some(record.clone()),
            Work::Verify(_) | Work::Import(_) => None,
        };
        let is_new = self.tasks.add(id, Task::new(Stage::Working, record))?;
        let end_upload = |task: &mut Task| {
            let was_uploading = task.stage == Stage::Uploading;
            task.stage = if was_uploading { Stage::Working } else { task.stage };
            was_uploading
        };
        if is_new || self.tasks.with(id, end_upload)? {
            // The queue has room for all open tasks.
            self.queue.try_send((id, work)).map_err(|_| Error::new(ErrorKind::Unavailable, "the node stops"))?;
        }
        Ok(())
    }

    /// The record of a backup that starts now.
    pub(crate) fn new_record(&self, id: Uuid, origin: Origin, is_encrypted: bool) -> Record {
        let (started_at, node) = (site_clock().now(), self.context.identity.name.clone());
        let name = self.name_at(started_at, origin).to_string();
        Record { id: id.to_string(), name, node, started_at, is_encrypted, ..Record::default() }
    }

    fn name_at(&self, at: Timestamp, origin: Origin) -> ArchiveName {
        ArchiveName::new(self.context.identity.site.clone(), self.context.identity.group_id, at, origin)
    }

    async fn execute(&self, id: Uuid, work: Work) {
        let mut task = Task::new(Stage::Ended, None);
        let result = match work {
            Work::Store(record, place) => self.store(id, task.record.insert(record), &place).await,
            Work::Export(record, passphrase) => {
                let written = self.write(id, task.record.insert(record), passphrase).await;
                written.map(|()| task.stage = Stage::Downloading)
            }
            Work::Verify(source) => self.verify(id, source).await.map(|report| task.result.report = Some(report)),
            Work::Import(source) => self.import(id, source).await.map(|report| task.result.report = Some(report)),
        };
        if let Err(error) = result {
            tracing::error!(task = %id, error = chain(&error), "a backup task failed");
            task.fail(&error);
        }
        if task.stage == Stage::Ended {
            self.tasks.clean(id).await;
        }
        // A task that works is never deleted.
        let _known = self.tasks.with(id, |known| {
            (known.stage, known.record, known.result) = (task.stage, task.record, task.result);
        });
    }

    /// Creates the directory of a task.
    pub(crate) async fn prepare(&self, id: Uuid) -> Result<(), Error> {
        tokio::fs::create_dir_all(self.tasks.directory(id)).await.map_err(unwritten)
    }
}
