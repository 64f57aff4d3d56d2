//! Syncs the catalogs of two sites. Their leaders exchange one message at a time over the link between the sites, with
//! pauses, so that jobs have priority on the link.
//!
//! Both leaders may start a sync. Then the site whose name sorts first continues and the other one stops; otherwise
//! every missing row would be sent twice. Leaders dial the links, so of the two nodes at the ends of a link at least
//! one leads its site. That node either receives the other side's requests, or rejects them while its own sync runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::CATALOG_FRAME_BYTES;
use fleet_core::timing::doubled;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_store::Payload;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use metrics::counter;
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior};

use super::driver::{SyncPolicy, sync};
use super::handle::Catalog;
use crate::ports::{KnownSites, SiteServer, SiteTopic, Sites};
use crate::site_link::is_large;

/// Interval between checks for due syncs.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Most concurrent syncs.
const SYNCS_MAX: usize = 16;

/// Intervals between two idle sites, and the share of the link that a sync may use.
const POLICY: SyncPolicy = SyncPolicy {
    every: Duration::from_secs(10),
    rest: Duration::from_secs(10),
    question_timeout: Duration::from_secs(60),
    run_timeout: Duration::from_secs(600),
    room_bytes: CATALOG_FRAME_BYTES,
    rest_percent: 12,
};
/// The interval between two idle sites of a large fleet. It only repairs faults, because changes are sent at once.
const EVERY_IN_LARGE_FLEET: Duration = Duration::from_secs(300);
/// Delay between a contact and a sync of new entries.
const CHANGES_AFTER: Duration = Duration::from_secs(2);
/// How long after its last request the other side counts as syncing; a slow link may delay the next one by that long.
const SYNCING_FOR: Duration = Duration::from_secs(5);

/// Sync state of another site.
#[derive(Clone, Copy, Debug, Default)]
struct PeerSyncState {
    /// When its last request arrived.
    request_at: Option<Instant>,
    /// When this side last started or ended a sync.
    sync_at: Option<Instant>,
    /// Whether this side is syncing.
    is_running: bool,
    /// Revision of this replica at the last successful sync.
    revision: Option<u64>,
    /// Time of the last successful sync.
    synced_at: Option<Instant>,
    /// The number of syncs that have failed since then.
    failures: u32,
}

impl PeerSyncState {
    /// Whether a sync is due at `now`, with this replica at `revision`.
    fn is_due(&self, now: Instant, revision: u64, idle_pause: Duration) -> bool {
        let pause = if self.revision != Some(revision) {
            CHANGES_AFTER
        } else if self.failures > 0 {
            doubled(CHANGES_AFTER, self.failures - 1, idle_pause)
        } else {
            idle_pause
        };
        self.request_at.max(self.sync_at).is_none_or(|last| now.saturating_duration_since(last) >= pause)
    }

    /// Whether the other side is syncing at `now`.
    fn is_syncing(&self, now: Instant) -> bool {
        self.request_at.is_some_and(|last| now.saturating_duration_since(last) < SYNCING_FOR)
    }
}

/// Syncs this site's catalog with other sites. Cheap to clone.
#[derive(Clone)]
pub struct SiteCatalogSync {
    shared: Arc<SiteSyncState>,
}

struct SiteSyncState {
    catalog: Catalog,
    own: SiteName,
    peers: Mutex<BTreeMap<SiteName, PeerSyncState>>,
}

impl SiteCatalogSync {
    /// Syncs `catalog` of site `own`.
    pub fn new(catalog: Catalog, own: SiteName) -> Self {
        Self { shared: Arc::new(SiteSyncState { catalog, own, peers: Mutex::default() }) }
    }

    /// The interval between syncs of unchanged catalogs, for a site that knows this many `others`.
    pub fn idle_pause(others: usize) -> Duration {
        if is_large(others) { EVERY_IN_LARGE_FLEET } else { POLICY.every }
    }

    /// The catalog of this node.
    pub fn catalog(&self) -> &Catalog {
        &self.shared.catalog
    }

    /// Syncs with the direct neighbours in `sites`, and with those whose own word is needed,
    /// while `leads` returns true, until the future is dropped.
    pub async fn run(self, sites: Arc<dyn Sites>, leads: impl Fn() -> bool + Send) {
        let mut ticks = tokio::time::interval(CHECK_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut running = FuturesUnordered::new();
        let mut known = sites.known();
        loop {
            let is_alone = known.borrow_and_update().is_empty();
            tokio::select! {
                Some(()) = running.next() => {}
                changed = known.changed(), if is_alone => if changed.is_err() { return },
                _ = ticks.tick(), if !is_alone => {}
            }
            if !leads() {
                // The new leader continues from the current state.
                running.clear();
                continue;
            }

            let now_known = known.borrow().clone();
            for site in self.due(&now_known, SYNCS_MAX.saturating_sub(running.len())) {
                running.push(self.clone().sync_with(Arc::clone(&sites), RunningSync::begin(&self, site)));
            }
        }
    }

    /// Time since this node last compared the catalogs of this site and `site`.
    pub fn compared(&self, site: &SiteName) -> Option<Duration> {
        let peers = self.shared.peers.lock();
        let peer = peers.get(site)?;
        peer.synced_at.max(peer.request_at).map(|at| Instant::now().saturating_duration_since(at))
    }

    /// At most `count_max` sites with a due sync, those with the oldest one first.
    fn due(&self, known: &KnownSites, count_max: usize) -> Vec<SiteName> {
        let now = Instant::now();
        let revision = *self.shared.catalog.changes().borrow();
        let idle_pause = Self::idle_pause(known.len());

        let mut peers = self.shared.peers.lock();
        let mut due = Vec::new();
        for (site, known) in known {
            if known.is_neighbour() || (known.is_linked && self.shared.catalog.needs_word_of(site)) {
                let idle_pause = if self.shared.catalog.is_witness(site) { CHANGES_AFTER } else { idle_pause };
                let peer = peers.get(site).copied().unwrap_or_default();
                if !peer.is_running && peer.is_due(now, revision, idle_pause) && !self.defers_to(site, &peer, now) {
                    due.push((peer.sync_at, site));
                }
            } else if let Some(peer) = peers.get_mut(site) {
                // The site may return with another copy.
                peer.revision = None;
            }
        }
        due.sort_unstable();
        due.into_iter().take(count_max).map(|(_, site)| site.clone()).collect()
    }

    /// Syncs with the site of `running`.
    async fn sync_with(self, sites: Arc<dyn Sites>, running: RunningSync) {
        let site = &running.site;
        // Read before the sync, so that changes during the sync are sent next time.
        let revision = *self.shared.catalog.changes().borrow();
        let ask = |message| self.ask(&sites, site, message);
        let outcome = sync(&self.shared.catalog.facing(site.clone()), POLICY, ask).await;
        let (result, is_synced) = match &outcome {
            Ok(_) => ("done", true),
            // The other side's sync has the same result.
            Err(error) if error.kind == ErrorKind::Conflict => ("left", true),
            Err(_) => ("failed", false),
        };
        if is_synced {
            self.shared.catalog.heard_from(site);
        }
        counter!("fleet_catalog_site_syncs_total", "result" => result).increment(1);
        self.peer(site, |peer| {
            peer.sync_at = Some(Instant::now());
            if outcome.is_ok() {
                peer.revision = Some(revision);
            }
            if is_synced {
                peer.synced_at = peer.sync_at;
                peer.failures = 0;
            } else {
                peer.failures = peer.failures.saturating_add(1);
            }
        });
        if let Err(error) = outcome {
            tracing::debug!(%site, error = fleet_core::error::chain(&error), "catalog sync with another site failed");
        }
    }

    /// Whether `site` is syncing at `now` and has priority.
    fn defers_to(&self, site: &SiteName, peer: &PeerSyncState, now: Instant) -> bool {
        *site < self.shared.own && peer.is_syncing(now)
    }

    fn ask(
        &self,
        sites: &Arc<dyn Sites>,
        site: &SiteName,
        message: Payload,
    ) -> BoxFuture<'static, Result<Payload, Error>> {
        if self.peer(site, |peer| self.defers_to(site, peer, Instant::now())) {
            return Box::pin(std::future::ready(Err(already_syncing(site))));
        }
        counter!("fleet_catalog_site_bytes_sent_total").increment(message.as_slice().len() as u64);
        sites.ask(site.clone(), SiteTopic::Catalog, message)
    }

    /// Reads or updates the sync state of `site`.
    fn peer<T>(&self, site: &SiteName, access: impl FnOnce(&mut PeerSyncState) -> T) -> T {
        let mut peers = self.shared.peers.lock();
        access(peers.entry(site.clone()).or_default())
    }
}

/// Marks a site as syncing until it is dropped, also when the sync is cancelled because another node leads.
struct RunningSync {
    site_sync: SiteCatalogSync,
    site: SiteName,
}

impl RunningSync {
    fn begin(site_sync: &SiteCatalogSync, site: SiteName) -> Self {
        site_sync.peer(&site, |peer| (peer.sync_at, peer.is_running) = (Some(Instant::now()), true));
        Self { site_sync: site_sync.clone(), site }
    }
}

impl Drop for RunningSync {
    fn drop(&mut self) {
        self.site_sync.peer(&self.site, |peer| peer.is_running = false);
    }
}

fn already_syncing(site: &SiteName) -> Error {
    Error::new(ErrorKind::Conflict, format!("sync catalogs: site {site} is already syncing"))
}

impl SiteServer for SiteCatalogSync {
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let is_running = self.peer(&from, |peer| {
            peer.request_at = Some(Instant::now());
            peer.is_running
        });
        if is_running && self.shared.own < from {
            return Box::pin(std::future::ready(Err(already_syncing(&self.shared.own))));
        }
        let catalog = self.shared.catalog.facing(from);
        Box::pin(async move { catalog.answer(&message).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn failed_sync_of_an_unchanged_catalog_is_repeated_soon() {
        let begin = Instant::now();
        for (failures, pause) in [(0, 300), (1, 2), (3, 8), (40, 300)] {
            let peer = PeerSyncState { sync_at: Some(begin), revision: Some(7), failures, ..PeerSyncState::default() };
            let is_due = |seconds| peer.is_due(begin + Duration::from_secs(seconds), 7, EVERY_IN_LARGE_FLEET);
            assert!(is_due(pause) && !is_due(pause - 1), "after {failures} failures");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn sync_is_soon_after_changes_and_rare_without() {
        let begin = Instant::now();
        let at = |seconds| begin + Duration::from_secs(seconds);
        let mut peer = PeerSyncState::default();
        assert!(peer.is_due(begin, 0, POLICY.every), "no contact yet");
        peer.sync_at = Some(begin);
        assert!(peer.is_due(at(2), 0, POLICY.every) && !peer.is_due(at(1), 0, POLICY.every), "after a failed sync");
        peer.revision = Some(7);
        assert!(!peer.is_due(at(9), 7, POLICY.every) && peer.is_due(at(10), 7, POLICY.every), "without new entries");
        assert!(peer.is_due(at(2), 8, POLICY.every), "with new entries");
        peer.request_at = Some(at(100));
        assert!(peer.is_syncing(at(101)) && !peer.is_due(at(101), 8, POLICY.every), "the other site is syncing");
        assert!(peer.is_syncing(at(104)) && !peer.is_syncing(at(105)) && peer.is_due(at(102), 8, POLICY.every));
    }
}
