//! The robot's own journal as a port: the records it stores itself for jobs that continue while it is disconnected.

use std::time::Duration;

use fleet_core::{Error, Timestamp};
use fleet_model::jobs::record::JournalRecord;
use fleet_store::{Evidence, OwnJournal as Head, Store};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use crate::decisions::session::HeldJob;

/// Records read at once.
const RECORDS_PER_READ: usize = 256;

/// Stores records that the group has not committed yet, for jobs that may continue while the robot is disconnected.
pub trait OwnJournal: Send + Sync + 'static {
    /// Writes `records`, starting at position `from`. Completes when they are on the disk.
    fn write(
        &self,
        held_job: HeldJob,
        within: Duration,
        from: u32,
        records: Vec<JournalRecord>,
    ) -> BoxFuture<'static, Result<(), Error>>;
    /// The journals that are not delivered yet.
    fn undelivered(&self) -> BoxFuture<'static, Result<Vec<HeldJob>, Error>>;
    /// A bounded number of consecutive records of `held_job` from position `from`, and the position of the first.
    fn read(&self, held_job: HeldJob, from: u32) -> BoxFuture<'static, Result<(u32, Vec<JournalRecord>), Error>>;
    /// Deletes the journal of `held_job` after the group has committed it.
    fn forget(&self, held_job: HeldJob) -> BoxFuture<'static, Result<(), Error>>;
    /// Keeps the journal of `held_job` as evidence after the group rejected it at `at`. May delete earlier rejected
    /// journals.
    fn refuse(&self, held_job: HeldJob, at: Timestamp) -> BoxFuture<'static, Result<Evidence, Error>>;
}

impl OwnJournal for Store {
    fn write(
        &self,
        HeldJob { job, fence }: HeldJob,
        within: Duration,
        from: u32,
        records: Vec<JournalRecord>,
    ) -> BoxFuture<'static, Result<(), Error>> {
        let finish_within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        let head = Head { job, fence, finish_within_ms, refused_at: None };
        let pending = self.write_own_journal(head, from, &records);
        async move { pending.await.map_err(failed("write the robot's own journal")) }.boxed()
    }

    fn undelivered(&self) -> BoxFuture<'static, Result<Vec<HeldJob>, Error>> {
        let read = self.own_journals().map_err(failed("read the robot's own journals"));
        let undelivered = read.map(|heads| {
            let undelivered = heads.into_iter().filter(|head| head.refused_at.is_none());
            undelivered.map(|Head { job, fence, .. }| HeldJob { job, fence }).collect()
        });
        async move { undelivered }.boxed()
    }

    fn read(
        &self,
        HeldJob { job, fence }: HeldJob,
        from: u32,
    ) -> BoxFuture<'static, Result<(u32, Vec<JournalRecord>), Error>> {
        let read = self
            .own_records::<JournalRecord>(job, fence, from, RECORDS_PER_READ)
            .map_err(failed("read the robot's own journal"));
        let found = read.map(|rows| {
            let first = rows.first().map_or(from, |(position, _)| *position);
            let follows = |((position, _), expected): &(&(u32, JournalRecord), u32)| position == expected;
            let rows: Vec<_> =
                rows.iter().zip(first..).take_while(follows).map(|((_, record), _)| record.clone()).collect();
            (first, rows)
        });
        async move { found }.boxed()
    }

    fn forget(&self, HeldJob { job, fence }: HeldJob) -> BoxFuture<'static, Result<(), Error>> {
        let pending = self.forget_own_journal(job, fence);
        async move { pending.await.map_err(failed("delete the robot's own journal")) }.boxed()
    }

    fn refuse(&self, HeldJob { job, fence }: HeldJob, at: Timestamp) -> BoxFuture<'static, Result<Evidence, Error>> {
        let pending = self.refuse_own_journal(job, fence, at);
        async move { pending.await.map_err(failed("keep a rejected journal")) }.boxed()
    }
}

fn failed(operation: &'static str) -> impl FnOnce(fleet_store::Error) -> Error {
    move |error| Error::new(error.kind(), operation).with_source(error)
}
