//! The handle to a node's store. It queues writes for the single writer thread. Reads do not wait for the writer.

use std::convert::Infallible;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;

use fleet_core::{GroupId, NodeId};
use parking_lot::{Mutex, RwLock};
use redb::backends::{FileBackend, InMemoryBackend};
use redb::{Database, StorageBackend};

use crate::Error;
use crate::database::{self, Tables};
use crate::failure::Failure;
use crate::log::LogCache;
use crate::lost_entries::{Acceptance, Decide, LostEntries};
use crate::open_file::OpenFile;
use crate::pending::{self, Pending};
use crate::reserve::FreeSpace;
use crate::sweep::UnusedBlobs;
use crate::transaction::{StateReader, StateTransaction};
use crate::write_ahead::{self, WriteAhead};
use crate::writer::{self, Operation, Queued, Urgency};

/// Default size of the database cache, bytes.
pub const CACHE_BYTES_DEFAULT: usize = 64 * 1024 * 1024;
/// Size of the write-ahead file of a store in memory, bytes. Tests fill it quickly.
const MEMORY_AHEAD_BYTES: usize = 64 * 1024;
/// Most operations that may wait for the writer.
const QUEUE_OPERATIONS_MAX: usize = 1_024;

/// A node's store. Clones share it. The file is closed when the last clone is dropped.
#[derive(Clone)]
pub struct Store {
    shared: Arc<OpenStore>,
}

struct OpenStore {
    node: NodeId,
    path: Option<PathBuf>,
    log_cache: LogCache,
    unused_blobs: UnusedBlobs,
    free_space: FreeSpace,
    /// Empty after a failure, so that the file can be opened again.
    database: RwLock<Option<Arc<OpenFile>>>,
    queue: Mutex<Option<SyncSender<Queued>>>,
    failure: Failure,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Store {
    /// Opens the store at `path`, or creates it. Its write-ahead file has the same name with the extension `wal`.
    pub fn open(path: &Path) -> Result<Self, Error> {
        Self::open_with_cache(path, CACHE_BYTES_DEFAULT)
    }

    /// Like [`Self::open`], with a cache of `cache_bytes`.
    pub fn open_with_cache(path: &Path, cache_bytes: usize) -> Result<Self, Error> {
        Self::open_deciding(path, cache_bytes, |_| Ok(None))
    }

    /// Like [`Self::open_with_cache`]. If acknowledged log entries may be lost, the store opens only if `decide` accepts that.
    pub fn open_deciding(
        path: &Path,
        cache_bytes: usize,
        mut decide: impl FnMut(&LostEntries<'_>) -> Result<Option<Acceptance>, Error>,
    ) -> Result<Self, Error> {
        let database = redb::Builder::new()
            .set_cache_size(cache_bytes)
            .create(path)
            .map_err(|error| Error::database("open the store", error))?;
        let ahead = write_ahead::open_file(&path.with_extension("wal"))
            .map_err(|error| Error::io("open the write-ahead file", error))?;
        Self::start(database, Box::new(FileBackend::new(ahead)), Some(path.to_owned()), &mut decide)
    }

    /// A store in memory.
    pub fn in_memory() -> Result<Self, Error> {
        Self::with_backends(InMemoryBackend::new(), InMemoryBackend::new())
    }

    pub(crate) fn with_backends(backend: impl StorageBackend, ahead: impl StorageBackend) -> Result<Self, Error> {
        let database = redb::Builder::new()
            .set_cache_size(CACHE_BYTES_DEFAULT)
            .create_with_backend(backend)
            .map_err(|error| Error::database("open the store", error))?;
        Self::start(database, Box::new(ahead), None, &mut |_| Ok(None))
    }

    fn start(
        mut database: Database,
        ahead: Box<dyn StorageBackend>,
        path: Option<PathBuf>,
        decide: Decide<'_>,
    ) -> Result<Self, Error> {
        let node = database::prepare(&database)?;
        let capacity = if path.is_some() { write_ahead::FILE_BYTES } else { MEMORY_AHEAD_BYTES };
        let ahead = WriteAhead::recover(&database, ahead, capacity, decide)?;
        crate::compaction::run_if_requested(&mut database)?;
        writer::check_readable(&database)?;

        let database = Arc::new(OpenFile::new(database));
        let writer_path = path.clone();
        let (sender, receiver) = sync_channel(QUEUE_OPERATIONS_MAX);
        let shared = Arc::new(OpenStore {
            node,
            path,
            log_cache: LogCache::default(),
            unused_blobs: UnusedBlobs::default(),
            free_space: FreeSpace::default(),
            database: RwLock::new(Some(Arc::clone(&database))),
            queue: Mutex::new(Some(sender)),
            failure: Failure::default(),
            thread: Mutex::new(None),
        });

        // The writer ends when every handle was dropped, so it must not hold one itself.
        let weak = Arc::downgrade(&shared);
        let write = move || {
            let poison = |cause: &Error| {
                if let Some(shared) = weak.upgrade() {
                    shared.failure.set(cause);
                    shared.release();
                }
            };
            writer::run(&database, ahead, writer_path.as_deref(), &receiver, poison);
        };

        let builder = std::thread::Builder::new().name("store-writer".to_owned());
        let thread = builder.spawn(write).map_err(|error| Error::io("start the store's writer", error))?;
        *shared.thread.lock() = Some(thread);
        Ok(Self { shared })
    }

    /// The id of this node. It was created with the file.
    pub fn node_id(&self) -> NodeId {
        self.shared.node
    }

    /// Whether an earlier failure closed this handle.
    pub fn is_poisoned(&self) -> bool {
        self.shared.failure.cause().is_some()
    }

    /// The failure that closed this handle, if there was one.
    pub fn failure(&self) -> Option<Error> {
        self.shared.failure.cause().cloned()
    }

    /// Completes with the failure that closes this handle, also if no caller waits for the failed operation. It is meant for
    /// the owner of the store: each call keeps a little memory until the store fails or is dropped.
    pub fn failed(&self) -> Pending<Infallible> {
        self.shared.failure.wait()
    }

    /// The state of `group` as of the last commit.
    pub fn reader(&self, group: GroupId) -> Result<StateReader, Error> {
        metrics::counter!("fleet_store_reads_total").increment(1);
        Ok(StateReader::new(group, self.database("read the state")?.state()?))
    }

    /// Runs `work` on the state of `group` in the next commit. The result arrives when that commit is readable; the
    /// sync follows within a second. An error of `work` poisons the store, because the state must remain a prefix of the
    /// log.
    pub fn apply<T: Send + 'static>(
        &self,
        group: GroupId,
        work: impl FnOnce(&mut StateTransaction<'_>) -> Result<T, Error> + Send + 'static,
    ) -> Pending<T> {
        self.submit("apply to the state", Urgency::Readable, 0, move |tables| work(tables.state(group)?))
    }

    /// Queues `work`. The result arrives after its commit.
    pub(crate) fn submit<T: Send + 'static>(
        &self,
        operation: &'static str,
        urgency: Urgency,
        bytes: usize,
        work: impl FnOnce(&mut Tables<'_>) -> Result<T, Error> + Send + 'static,
    ) -> Pending<T> {
        let (delivery, pending) = pending::pending(operation);
        self.submit_with(operation, urgency, bytes, work, move |result| delivery.fill(result));
        pending
    }

    /// Queues `work`. `done` receives its result on the writer's thread, after the commit. It must not block:
    /// operations that it queues must have [`Urgency::Whenever`]. Other callers wait while the queue is full.
    pub(crate) fn submit_with<T: Send + 'static>(
        &self,
        operation: &'static str,
        urgency: Urgency,
        bytes: usize,
        work: impl FnOnce(&mut Tables<'_>) -> Result<T, Error> + Send + 'static,
        done: impl FnOnce(Result<T, Error>) + Send + 'static,
    ) {
        let step = Step { work: Some(work), value: None, done, operation };
        let queued = Queued { urgency, bytes, operation: Box::new(step) };
        if self.is_poisoned() {
            return queued.operation.finish(Err(Error::Poisoned { operation }));
        }
        let sender = self.shared.queue.lock().clone();
        let Some(sender) = sender else {
            return queued.operation.finish(Err(Error::Closed { operation }));
        };
        match sender.try_send(queued) {
            Ok(()) => {}
            Err(TrySendError::Full(queued)) if urgency > Urgency::Whenever => {
                // The caller waits for the result, so it can wait for space too. Callers are limited at their entry
                // points.
                if let Err(refused) = sender.send(queued) {
                    refused.0.operation.finish(Err(Error::Poisoned { operation }));
                }
            }
            Err(TrySendError::Full(queued)) => queued.operation.finish(Err(Error::QueueFull { operation })),
            Err(TrySendError::Disconnected(queued)) => queued.operation.finish(Err(Error::Poisoned { operation })),
        }
    }

    /// The open database, or an error if the store failed or was closed.
    pub(crate) fn database(&self, operation: &'static str) -> Result<Arc<OpenFile>, Error> {
        let database = self.shared.database.read();
        database.clone().ok_or(if self.is_poisoned() {
            Error::Poisoned { operation }
        } else {
            Error::Closed { operation }
        })
    }

    /// The recent log entries.
    pub(crate) fn log_cache(&self) -> &LogCache {
        &self.shared.log_cache
    }

    /// The blobs that were unused at the last sweep.
    pub(crate) fn unused_blobs(&self) -> &UnusedBlobs {
        &self.shared.unused_blobs
    }

    /// The last measurement of the disk.
    pub(crate) fn free_space(&self) -> &FreeSpace {
        &self.shared.free_space
    }

    /// Path of the file; `None` in memory.
    pub(crate) fn path(&self) -> Option<&Path> {
        self.shared.path.as_deref()
    }

    /// Writes and syncs all queued operations, and closes the file for every clone of this handle.
    pub fn close(&self) {
        self.shared.release();
        self.shared.join();
    }
}

impl OpenStore {
    /// Drops the queue and the database. The writer ends after the queued operations.
    fn release(&self) {
        self.queue.lock().take();
        self.database.write().take();
    }

    /// Waits for the writer, unless this is the writer's thread.
    fn join(&self) {
        let thread = self.thread.lock().take();
        if let Some(thread) = thread
            && thread.thread().id() != std::thread::current().id()
            && thread.join().is_err()
        {
            tracing::error!("the store's writer panicked");
        }
    }
}

impl Drop for OpenStore {
    fn drop(&mut self) {
        self.release();
        self.join();
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("node", &self.shared.node).field("poisoned", &self.is_poisoned()).finish()
    }
}

/// One operation and the receiver of its result.
struct Step<W, T, D> {
    work: Option<W>,
    value: Option<T>,
    done: D,
    operation: &'static str,
}

impl<W, T, D> Operation for Step<W, T, D>
where
    W: FnOnce(&mut Tables<'_>) -> Result<T, Error> + Send,
    T: Send,
    D: FnOnce(Result<T, Error>) + Send,
{
    fn run(&mut self, tables: &mut Tables<'_>) -> Result<(), Error> {
        if let Some(work) = self.work.take() {
            self.value = Some(work(tables)?);
        }
        Ok(())
    }

    fn finish(self: Box<Self>, result: Result<(), Error>) {
        let Self { value, done, operation, .. } = *self;
        done(result.and_then(|()| value.ok_or(Error::Closed { operation })));
    }
}
