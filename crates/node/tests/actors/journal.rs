//! A robot's own journal for virtual time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_model::jobs::record::JournalRecord;
use fleet_node::decisions::session::HeldJob;
use fleet_node::ports::OwnJournal;
use fleet_store::{Evidence, Store};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

/// A robot's own journal whose writes take no virtual time.
pub(crate) struct TestJournal {
    pub(crate) store: Store,
    /// Whether reading its records fails.
    pub(crate) is_damaged: Arc<AtomicBool>,
}

impl OwnJournal for TestJournal {
    fn write(
        &self,
        held_job: HeldJob,
        within: Duration,
        from: u32,
        records: Vec<JournalRecord>,
    ) -> BoxFuture<'static, Result<(), Error>> {
        blocking(OwnJournal::write(&self.store, held_job, within, from, records))
    }

    fn undelivered(&self) -> BoxFuture<'static, Result<Vec<HeldJob>, Error>> {
        OwnJournal::undelivered(&self.store)
    }

    fn read(&self, held_job: HeldJob, from: u32) -> BoxFuture<'static, Result<(u32, Vec<JournalRecord>), Error>> {
        if self.is_damaged.load(Ordering::SeqCst) {
            return async { Err(Error::new(ErrorKind::Internal, "read a damaged journal")) }.boxed();
        }
        OwnJournal::read(&self.store, held_job, from)
    }

    fn forget(&self, held_job: HeldJob) -> BoxFuture<'static, Result<(), Error>> {
        blocking(OwnJournal::forget(&self.store, held_job))
    }

    fn refuse(&self, held_job: HeldJob, at: Timestamp) -> BoxFuture<'static, Result<Evidence, Error>> {
        blocking(OwnJournal::refuse(&self.store, held_job, at))
    }
}

/// Runs on a blocking thread, because virtual time advances while a task waits for anything else.
fn blocking<T: Send + 'static>(work: BoxFuture<'static, Result<T, Error>>) -> BoxFuture<'static, Result<T, Error>> {
    let runtime = tokio::runtime::Handle::current();
    async move { tokio::task::spawn_blocking(move || runtime.block_on(work)).await.unwrap() }.boxed()
}
