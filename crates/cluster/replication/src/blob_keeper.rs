//! Fetches the blobs that the applied state references and this node does not have. A put stores a blob only on the
//! current voters, so new members and members that were offline must fetch it.
//!
//! Level-triggered: after each change of the state, a pass checks all references page by page, until a pass finds
//! everything. A crash loses only the position in the pass.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Clock, Digest, GroupId};
use fleet_store::tables::BLOB_USES;
use fleet_store::{StateRead, Store};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::blobs::Held;
use crate::error::Error;
use crate::member::Member;
use crate::status::Status;
use crate::{blobs, snapshot};

/// Pause between two checks.
const TICK: Duration = Duration::from_millis(250);
/// Longest pause between two passes.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The pause after a pass is this many times as long as its reads took.
const PAUSE_PER_READING: u32 = 50;
/// References read at a time.
const PAGE: usize = 256;
/// Blobs fetched at a time.
const FETCHES_MAX: usize = 4;

/// The task that fetches missing blobs.
pub(crate) struct BlobKeeper {
    pub(crate) member: Arc<Member>,
    pub(crate) store: Store,
    pub(crate) status: watch::Receiver<Status>,
}

/// Some references of the state, and the missing blobs among them.
struct Page {
    /// The last reference; `None` at the end.
    last: Option<Digest>,
    missing: Vec<Digest>,
}

impl BlobKeeper {
    pub(crate) async fn run(self) {
        let mut pause = TICK;
        loop {
            tokio::time::sleep(pause).await;
            if !self.member.holding.has_copy() {
                self.member.blobs().held = Held::default();
                self.member.holding.until_copy().await;
            }

            pause = TICK;
            if self.status.borrow().is_stopped() {
                return;
            }
            match self.look().await {
                Ok(reading) => pause = (reading * PAUSE_PER_READING).clamp(TICK, PAUSE_MAX),
                // For example, a stalled disk. If the group has failed, its status shows it.
                Err(error) => tracing::warn!(%error, "missing blobs could not be fetched; trying again"),
            }
        }
    }

    /// Runs one pass if it can find anything. Returns how long its reads took.
    async fn look(&self) -> Result<Duration, Error> {
        let operation = "look for missing blobs";
        let held = self.member.blobs().held;
        if held.missing == 0 && held.complete_at.is_some() && held.complete_at == self.status.borrow().last_applied {
            return Ok(Duration::ZERO);
        }
        let reader = self.store.reader(self.member.group).map_err(Error::store(operation))?;
        let applied = snapshot::applied_to(&reader).map_err(|error| Error::consensus(operation, &error))?;
        drop(reader);
        let Some(index) = applied.last.map(|last| last.index) else { return Ok(Duration::ZERO) };
        if held.missing == 0 && held.complete_at == Some(index) {
            return Ok(Duration::ZERO);
        }
        // The pass finds every blob that the state at `index` references, unless the reference is removed first.
        let (missing, reading) = self.walk().await?;
        metrics::gauge!("fleet_group_blobs_missing").set(missing as f64);
        let mut ledger = self.member.blobs();
        let complete_at = if missing == 0 { Some(index) } else { ledger.held.complete_at };
        ledger.held = Held { complete_at, missing };
        Ok(reading)
    }

    /// Fetches missing blobs. Returns how many are still missing but may be on other nodes, and how long the reads
    /// took.
    async fn walk(&self) -> Result<(u64, Duration), Error> {
        let (mut missing, mut reading, mut after) = (0, Duration::ZERO, None);
        loop {
            let (store, group, began) = (self.store.clone(), self.member.group, self.member.clock.boot_now());
            let read = tokio::task::spawn_blocking(move || read_page(&store, group, after));
            let page = read.await.map_err(|_| Error::Stopped { operation: "look for missing blobs" })??;
            reading += self.member.clock.boot_now().saturating_since(began);
            missing += self.fetch(page.missing).await?;
            match page.last {
                Some(last) => after = Some(last),
                None => return Ok((missing, reading)),
            }
        }
    }

    /// Fetches these blobs, a few at a time. Returns how many are still missing but may be on other nodes.
    async fn fetch(&self, digests: Vec<Digest>) -> Result<u64, Error> {
        let mut waiting = digests.into_iter();
        let mut calls = JoinSet::new();
        let mut missing = 0;
        loop {
            while calls.len() < FETCHES_MAX
                && let Some(digest) = waiting.next()
            {
                let (member, store) = (Arc::clone(&self.member), self.store.clone());
                let status = self.status.borrow().clone();
                calls.spawn(async move {
                    let search = blobs::search(&member, &store, &status, digest).await?;
                    if search.is_lost(&status.voter_sets) {
                        tracing::error!(%digest, "a majority of the voters does not have a blob that a job needs");
                        return Ok(true);
                    }
                    Ok::<bool, Error>(search.content.is_some())
                });
            }
            match calls.join_next().await {
                Some(Ok(Ok(true))) => {}
                Some(Ok(Ok(false)) | Err(_)) => missing += 1,
                Some(Ok(Err(error))) => return Err(error),
                None => return Ok(missing),
            }
        }
    }
}

fn read_page(store: &Store, group: GroupId, after: Option<Digest>) -> Result<Page, Error> {
    let operation = "look for missing blobs";
    let reader = store.reader(group).map_err(Error::store(operation))?;
    let rows = reader.scan(&BLOB_USES, &(), after.as_ref(), PAGE).map_err(Error::store(operation))?;
    drop(reader);
    let last = rows.last().map(|(digest, _)| *digest);
    let named = rows.into_iter().filter(|(_, uses)| uses.rows > 0).map(|(digest, _)| digest).collect();
    let missing = store.missing_blobs(named).map_err(Error::store(operation))?;
    Ok(Page { last, missing })
}
