//! The tasks of the leader, in memory. Each has a directory for its temporary files.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use parking_lot::{Mutex, MutexGuard};
use uuid::Uuid;

use crate::records::Record;

/// Most tasks that have not ended or still have files.
pub(crate) const OPEN_MAX: usize = 8;
/// Most tasks. The oldest ended one makes room.
const TASKS_MAX: usize = 64;
/// A task and its files are deleted after its caller has been silent for this long.
const KEPT_FOR: Duration = Duration::from_secs(10 * 60);

/// How far a task is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The caller uploads its archive.
    Uploading,
    /// It waits for the worker, or runs.
    Working,
    /// The caller downloads its archive.
    Downloading,
    Ended,
}

/// A task.
#[derive(Clone, Debug)]
pub(crate) struct Task {
    pub(crate) stage: Stage,
    /// The backup that it creates.
    pub(crate) record: Option<Record>,
    /// Its error and its report.
    pub(crate) result: v1::BackupTask,
    used_at: Instant,
}

impl Task {
    pub(crate) fn new(stage: Stage, record: Option<Record>) -> Self {
        Self { stage, record, result: v1::BackupTask::default(), used_at: Instant::now() }
    }

    pub(crate) fn fail(&mut self, error: &Error) {
        self.result.error = chain(error);
        self.result.error_kind = error.kind.as_str().to_owned();
        self.result.next_step = error.next_step.clone().unwrap_or_default();
    }
}

/// All tasks.
pub(crate) struct Tasks {
    scratch: PathBuf,
    tasks: Mutex<BTreeMap<Uuid, Task>>,
}

impl Tasks {
    pub(crate) fn new(scratch: PathBuf) -> Self {
        Self { scratch, tasks: Mutex::default() }
    }

    pub(crate) fn directory(&self, id: Uuid) -> PathBuf {
        self.scratch.join(id.to_string())
    }

    /// The archive that the task writes or receives.
    pub(crate) fn archive(&self, id: Uuid) -> PathBuf {
        self.directory(id).join("archive")
    }

    /// Adds `task`, unless `id` exists. Returns whether it was added.
    pub(crate) fn add(&self, id: Uuid, task: Task) -> Result<bool, Error> {
        let mut tasks = self.lock();
        if tasks.contains_key(&id) {
            return Ok(false);
        }
        if tasks.values().filter(|task| task.stage != Stage::Ended).count() >= OPEN_MAX {
            return Err(Error::new(ErrorKind::ResourceExhausted, format!("{OPEN_MAX} backup tasks are in progress"))
                .with_next_step("Try again later. Tasks whose callers are gone end after ten minutes."));
        }
        let ended = tasks.iter().filter(|(_, task)| task.stage == Stage::Ended);
        let oldest = ended.min_by_key(|(_, task)| task.used_at).map(|(id, _)| *id);
        if let Some(oldest) = oldest.filter(|_| tasks.len() >= TASKS_MAX) {
            tasks.remove(&oldest);
        }
        tasks.insert(id, task);
        Ok(true)
    }

    /// Reads or changes a task.
    pub(crate) fn with<T>(&self, id: Uuid, change: impl FnOnce(&mut Task) -> T) -> Result<T, Error> {
        let mut tasks = self.lock();
        let task = tasks.get_mut(&id).ok_or_else(|| {
            Error::new(ErrorKind::NotFound, "the leader does not know this backup task")
                .with_next_step("The site may have a new leader. Run the command again.")
        })?;
        task.used_at = Instant::now();
        Ok(change(task))
    }

    /// The backups that have not ended.
    pub(crate) fn running(&self) -> Vec<Record> {
        let tasks = self.lock();
        tasks.values().filter_map(|task| task.record.clone()).filter(|record| record.ended_at.is_none()).collect()
    }

    /// Deletes the files of a task.
    pub(crate) async fn clean(&self, id: Uuid) {
        // It may have none, and the next start deletes what is left.
        let _deleted = tokio::fs::remove_dir_all(self.directory(id)).await;
    }

    /// Deletes the tasks whose callers are gone.
    pub(crate) async fn expire(&self) {
        let mut expired = Vec::new();
        self.lock().retain(|id, task| {
            let is_kept = task.stage == Stage::Working || task.used_at.elapsed() < KEPT_FOR;
            expired.extend((!is_kept).then_some(*id));
            is_kept
        });
        for id in expired {
            self.clean(id).await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Uuid, Task>> {
        self.tasks.lock()
    }
}
