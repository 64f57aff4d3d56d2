//! The only thread that writes. It takes all waiting operations, runs them in one transaction, commits once, and then
//! completes each of them. No other code starts a write transaction.
//!
//! - Operations run in the order in which they were queued. Each one sees the writes of earlier ones.
//! - An operation succeeds only after its commit is readable and, on request, synced.
//! - An unsynced commit is synced within [`SYNC_DELAY_MAX`].
//! - The first failure ends the thread: its transaction is dropped, all waiting operations fail, and the handle is
//!   poisoned. No operation succeeds after a failure.

use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use redb::{Database, Durability, ReadableDatabase};

use crate::Error;
use crate::database::Tables;
use crate::open_file::OpenFile;

/// Most operations in one commit.
pub(crate) const BATCH_OPERATIONS_MAX: usize = 512;
/// Size of the content in one commit, bytes.
pub(crate) const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Longest time for which a commit stays unsynced.
pub(crate) const SYNC_DELAY_MAX: Duration = Duration::from_millis(50);

/// From this file size on, bytes, a commit also saves the list of free pages. Commits are slower then, but recovery
/// after a crash does not have to read the whole file.
const QUICK_REPAIR_BYTES: u64 = 512 * 1024 * 1024;
/// Commits between two checks of the file size.
const COMMITS_PER_LOOK: u32 = 64;

/// The file size, checked from time to time.
#[derive(Debug, Default)]
pub(crate) struct FileSize {
    path: Option<PathBuf>,
    is_large: bool,
    commits: u32,
}

impl FileSize {
    /// The size of the file at `path`. Without a path it is never large.
    pub(crate) fn of(path: Option<PathBuf>) -> Self {
        Self { path, is_large: false, commits: 0 }
    }

    /// Whether recovery after a crash would take too long at this size.
    fn is_large(&mut self) -> bool {
        if self.commits.is_multiple_of(COMMITS_PER_LOOK) {
            let size = self.path.as_deref().and_then(|path| std::fs::metadata(path).ok()).map(|file| file.len());
            self.is_large = size.is_some_and(|bytes| bytes >= QUICK_REPAIR_BYTES);
        }
        self.commits = self.commits.wrapping_add(1);
        self.is_large
    }
}

/// The condition under which an operation succeeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// No caller waits. The operation is part of the next commit, after [`SYNC_DELAY_MAX`] at the latest.
    Whenever,
    /// Its commit is readable.
    Readable,
    /// Its commit is synced.
    Synced,
}

/// An operation in a write transaction.
pub(crate) trait Operation: Send {
    /// Runs it.
    fn run(&mut self, tables: &mut Tables<'_>) -> Result<(), Error>;
    /// Receives the result of the commit.
    fn finish(self: Box<Self>, result: Result<(), Error>);
}

/// A queued operation and its requirements.
pub(crate) struct Queued {
    pub(crate) urgency: Urgency,
    pub(crate) bytes: usize,
    pub(crate) operation: Box<dyn Operation>,
}

/// The body of the thread. Returns the failure that ended it, or `None` when every handle was dropped.
pub(crate) fn run(database: &OpenFile, mut size: FileSize, queue: &Receiver<Queued>, poison: impl FnOnce(&Error)) {
    let mut unsynced_since: Option<Instant> = None;
    while let Some(batch) = next_batch(queue, &mut unsynced_since) {
        match commit(database, &mut size, batch, &mut unsynced_since) {
            Ok(()) => {}
            Err((error, failed)) => {
                tracing::error!(error = %fleet_core::error::chain(&error), "the store failed and is closed");
                poison(&error);
                for queued in failed {
                    queued.operation.finish(Err(error.clone()));
                }
                // Operations that were queued before the callers saw the failure must fail too. Callers check the
                // failure first, so this loop ends.
                while let Ok(queued) = queue.recv_timeout(SYNC_DELAY_MAX) {
                    queued.operation.finish(Err(Error::Poisoned { operation: "write to the store" }));
                }
                return;
            }
        }
    }
}

/// Waits for operations. An empty batch requests a sync. `None`: every handle was dropped and all commits are synced.
fn next_batch(queue: &Receiver<Queued>, unsynced_since: &mut Option<Instant>) -> Option<Vec<Queued>> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    let mut urgency = Urgency::Whenever;
    loop {
        let next = match *unsynced_since {
            // A caller waits, or the batch is full: commit now.
            _ if urgency > Urgency::Whenever => queue.try_recv().map_err(|_| RecvTimeoutError::Timeout),
            Some(since) => queue.recv_timeout(SYNC_DELAY_MAX.saturating_sub(since.elapsed())),
            None => queue.recv().map_err(|_| RecvTimeoutError::Disconnected),
        };
        match next {
            Ok(queued) => {
                bytes += queued.bytes;
                urgency = urgency.max(queued.urgency);
                batch.push(queued);
                unsynced_since.get_or_insert_with(Instant::now);
                if batch.len() >= BATCH_OPERATIONS_MAX || bytes >= BATCH_BYTES_MAX {
                    return Some(batch);
                }
            }
            Err(RecvTimeoutError::Timeout) => return Some(batch),
            Err(RecvTimeoutError::Disconnected) if unsynced_since.is_some() => return Some(batch),
            Err(RecvTimeoutError::Disconnected) => return None,
        }
    }
}

/// Runs `batch` in one transaction. On failure returns the operations, so that they can be failed.
fn commit(
    database: &OpenFile,
    size: &mut FileSize,
    mut batch: Vec<Queued>,
    unsynced_since: &mut Option<Instant>,
) -> Result<(), (Error, Vec<Queued>)> {
    let overdue = unsynced_since.is_some_and(|since| since.elapsed() >= SYNC_DELAY_MAX);
    let synced = overdue || batch.is_empty() || batch.iter().any(|queued| queued.urgency == Urgency::Synced);
    let quick_repair = synced && size.is_large();
    // Before the commit too: the database cannot reuse the pages that a view needs.
    database.drop_view();
    let written = write(database, &mut batch, synced, quick_repair);
    database.drop_view();
    if let Err(error) = written {
        return Err((error, batch));
    }
    if synced {
        *unsynced_since = None;
    }
    for queued in batch {
        queued.operation.finish(Ok(()));
    }
    Ok(())
}

fn write(database: &Database, batch: &mut [Queued], synced: bool, quick_repair: bool) -> Result<(), Error> {
    let started = Instant::now();
    let mut transaction =
        database.begin_write().map_err(|error| Error::database("begin a write transaction", error))?;
    transaction
        .set_durability(if synced { Durability::Immediate } else { Durability::None })
        .map_err(|error| Error::database("set the durability of a commit", error))?;
    transaction.set_quick_repair(quick_repair);
    let mut tables = Tables::new(&transaction);
    for queued in batch.iter_mut() {
        queued.operation.run(&mut tables)?;
    }
    drop(tables);
    transaction.commit().map_err(|error| Error::database("commit to the store", error))?;
    metrics::histogram!("fleet_store_commit_seconds").record(started.elapsed().as_secs_f64());
    metrics::histogram!("fleet_store_commit_operations").record(batch.len() as f64);
    Ok(())
}

/// Whether `database` can still start a read transaction. Used when a handle is opened.
pub(crate) fn check_readable(database: &Database) -> Result<(), Error> {
    database.begin_read().map(drop).map_err(|error| Error::database("begin a read transaction", error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_files_pay_for_a_quick_repair() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("fleet.redb");
        let file = std::fs::File::create(&path).unwrap();
        file.set_len(QUICK_REPAIR_BYTES - 1).unwrap();
        let mut size = FileSize::of(Some(path));
        assert!(!size.is_large());
        file.set_len(QUICK_REPAIR_BYTES).unwrap();
        assert!((1..COMMITS_PER_LOOK).all(|_| !size.is_large()), "the size is checked only from time to time");
        assert!(size.is_large());
        assert!(!FileSize::of(None).is_large());
    }
}
