//! One replay for all readers of a job.
//!
//! Its interpreter lives while somebody reads or watches the job. The tasks of an ended or costly job are kept for later readers.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use fleet_core::cache::Cache;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs::deletions;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::turns::{Turns, is_large};
use super::{Replay, ReplayedJob, ReplayedTask};

/// Most bytes of the tasks that are kept.
const KEPT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// How long a reader of a whole job waits for its tasks. Clients give up an attempt after 5 s.
const TASKS_WITHIN: Duration = Duration::from_secs(4);
/// How long an interpreter waits for the next reader, if the last one has given up.
const LATE_REPLAY_KEPT: Duration = Duration::from_secs(5 * 60);
/// Most replays that would continue without their readers.
const DETACHED_REPLAYS_MAX: usize = 16;

type Tasks = Arc<Vec<ReplayedTask>>;

/// The replays of a node's readers. A cheap handle; the last one ends the detached replays.
#[derive(Clone)]
pub struct SharedReplays {
    turns: Arc<Turns>,
    kept: Cache<KeptTasks, ReplayKey>,
    open: Arc<Mutex<HashMap<ReplayKey, Weak<SharedReplay>>>>,
    detached: Arc<Mutex<JoinSet<()>>>,
    /// Holds the latest replay that was too slow for its reader, while its job runs.
    late: Arc<Mutex<JoinSet<()>>>,
}

/// A deleted job's id may be used again, and the first assignment may change the interpreter.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
struct ReplayKey {
    job: JobId,
    number: u64,
    interpreter: u32,
}

/// The tasks after so many records.
struct KeptTasks {
    length: u32,
    tasks: Tasks,
}

/// The replay of one job.
pub(crate) struct SharedReplay {
    key: ReplayKey,
    turns: Arc<Turns>,
    kept: Cache<KeptTasks, ReplayKey>,
    /// Empty while a reader advances it, so that an interrupted one leaves nothing half done.
    replay: Arc<tokio::sync::Mutex<Option<Replay>>>,
    /// Whether a short turn was not enough for it.
    is_costly: AtomicBool,
}

impl Default for SharedReplays {
    fn default() -> Self {
        Self {
            turns: Arc::default(),
            kept: Cache::bounded(KEPT_BYTES_MAX),
            open: Arc::default(),
            detached: Arc::default(),
            late: Arc::default(),
        }
    }
}

impl SharedReplays {
    /// The replay of `job`. Its holder keeps the interpreter alive, so that later calls apply only new records.
    pub(crate) fn of(&self, job: &ReplayedJob) -> Arc<SharedReplay> {
        let key = ReplayKey { job: job.id, number: job.row.number, interpreter: job.spec.interpreter };
        let mut open = self.open.lock();
        if let Some(replay) = open.get(&key).and_then(Weak::upgrade) {
            return replay;
        }
        if open.len() == open.capacity() {
            open.retain(|_, replay| replay.strong_count() > 0);
        }

        let replay = Arc::new(SharedReplay {
            key,
            turns: Arc::clone(&self.turns),
            kept: self.kept.clone(),
            replay: Arc::default(),
            is_costly: AtomicBool::new(false),
        });
        open.insert(key, Arc::downgrade(&replay));
        replay
    }

    /// The tasks of `job`; `None` if they take too long.
    pub(crate) async fn tasks_unless_late(&self, job: ReplayedJob) -> Result<Option<Tasks>, Error> {
        tokio::time::timeout(TASKS_WITHIN, self.tasks(self.of(&job), job)).await.ok().transpose()
    }

    /// The tasks of `job` from its `replay`. That continues if its reader gives up, so the next one need not start again.
    pub(crate) async fn tasks(&self, replay: Arc<SharedReplay>, job: ReplayedJob) -> Result<Tasks, Error> {
        if deletions::is_deleted(&job.reader, job.id).map_err(read_failed)? {
            return Ok(Tasks::default());
        }
        let length = job.shown_length()?;
        if let Some(tasks) = replay.kept_tasks(length) {
            return Ok(tasks);
        }
        let mut stored = Arc::clone(&replay.replay).lock_owned().await;
        if let Some(tasks) = replay.kept_tasks(length) {
            return Ok(tasks);
        }

        let id = job.id;
        let (sender, tasks) = oneshot::channel();
        let late = Arc::clone(&self.late);
        let update = async move {
            let has_given_up = sender.send(replay.update(&mut stored, &job, length).await).is_err();
            // The job adds records, so the kept tasks are too old for the next reader, who would start again.
            if has_given_up && !job.row.state.is_ended() {
                let mut holder = JoinSet::new();
                holder.spawn(tokio::time::sleep(LATE_REPLAY_KEPT).map(move |()| drop(replay)));
                *late.lock() = holder;
            }
        };
        if let Some(update) = self.detach(Box::pin(update)) {
            update.await;
        }
        tasks.await.map_err(|source| Error::new(ErrorKind::Internal, format!("replay job {id}")).with_source(source))?
    }

    /// Runs `update` in a task of its own, or returns it if there are too many.
    fn detach(&self, update: BoxFuture<'static, ()>) -> Option<BoxFuture<'static, ()>> {
        let mut detached = self.detached.lock();
        // After a panic, the reader gets an error, and the next one starts again.
        while detached.try_join_next().is_some() {}
        if detached.len() >= DETACHED_REPLAYS_MAX {
            return Some(update);
        }
        detached.spawn(update);
        None
    }

    /// The runs of the tasks of `job`, and the data of the `chosen` one.
    pub(crate) async fn runs(&self, job: &ReplayedJob, chosen: &v1::TaskRunChoice) -> Result<v1::TaskRuns, Error> {
        let replay = || Box::pin(async { Replay::begin(job).await?.runs(job, chosen.clone()).await });
        if !is_large(job.row.journal_bytes)
            && let Some(runs) = self.turns.short(replay()).await
        {
            return runs;
        }
        self.turns.long(replay()).await
    }

    /// Runs a `plan` that replays so many `bytes` of a journal, when it is its turn.
    pub async fn plan<T>(&self, bytes: u64, plan: impl Future<Output = T>) -> T {
        self.turns.plan(bytes, plan).await
    }
}

impl SharedReplay {
    /// The kept tasks, if they are after at least `length` records.
    fn kept_tasks(&self, length: u32) -> Option<Tasks> {
        self.kept.get(self.key).filter(|kept| kept.length >= length).map(|kept| Arc::clone(&kept.tasks))
    }

    /// Brings `replay` to the `length` of the journal of `job`, in a turn.
    async fn update(&self, replay: &mut Option<Replay>, job: &ReplayedJob, length: u32) -> Result<Tasks, Error> {
        let read_bytes = replay.as_ref().map_or(0, |replay| replay.read_bytes);
        let begins_costly = replay.is_none() && self.is_costly.load(Ordering::Relaxed);
        let needs_long_turn = begins_costly || is_large(job.row.journal_bytes.saturating_sub(read_bytes));
        let quick = if needs_long_turn { None } else { self.turns.short(Box::pin(advance(replay, job))).await };
        let is_worth_keeping = quick.is_none() || job.row.state.is_ended();
        let tasks = match quick {
            Some(tasks) => tasks?,
            None => {
                self.is_costly.fetch_or(!needs_long_turn, Ordering::Relaxed);
                self.turns.long(Box::pin(advance(replay, job))).await?
            }
        };

        if is_worth_keeping {
            let bytes = tasks.iter().map(|task| size_of::<ReplayedTask>() + task.view.encoded_len()).sum();
            self.kept.keep(self.key, bytes, Arc::new(KeptTasks { length, tasks: Arc::clone(&tasks) }));
        }
        Ok(tasks)
    }
}

async fn advance(stored: &mut Option<Replay>, job: &ReplayedJob) -> Result<Tasks, Error> {
    let mut replay = match stored.take() {
        Some(replay) => replay,
        None => Replay::begin(job).await?,
    };
    let tasks = replay.tasks(job).await?;
    *stored = Some(replay);
    Ok(Arc::new(tasks))
}
