//! Brings this node's replica up to date before it resolves a name. A node that was down or frozen would otherwise run a
//! version that was replaced or deleted in the meantime.
//!
//! A follower compares its replica with the leader's, also right after a deployment. So the leader has every acknowledged
//! change. The leader compares with half of the other voters, because it may have been away itself before its election.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::driver::{CatalogPeers, SyncPolicy, sync};
use super::handle::Catalog;

/// How long a comparison counts, so that many requests share one.
const VALID_FOR: Duration = Duration::from_millis(250);
/// How long a request that also works without a leader waits for the comparison.
const OPTIONAL_WAIT_MAX: Duration = Duration::from_secs(2);
/// Most nodes beside the witnesses that are asked to confirm a copy.
const FURTHER_NODES_MAX: usize = 2;
/// Most comparisons with one node to confirm a copy. A concurrent change can make one end with a difference.
const CONFIRMATIONS_MAX: usize = 5;

/// The nodes whose replicas count.
pub trait CatalogWitnesses: CatalogPeers {
    /// The leader, or the other voters if this node leads. `None` while no leader is known.
    fn witnesses(&self) -> Option<Vec<NodeId>>;
}

/// A successful comparison.
struct Compared {
    began: Instant,
    /// The revision of the replica at that time. A later change may be unknown to the witnesses.
    revision: u64,
}

/// Compares a replica with its witnesses on request. Cheap to clone.
#[derive(Clone)]
pub struct Freshness {
    catalog: Catalog,
    peers: Arc<dyn CatalogWitnesses>,
    /// Locked during a comparison.
    latest: Arc<Mutex<Option<Compared>>>,
}

impl Freshness {
    /// For `catalog`, whose witnesses `peers` reaches.
    pub fn new(catalog: Catalog, peers: Arc<dyn CatalogWitnesses>) -> Self {
        Self { catalog, peers, latest: Arc::default() }
    }

    /// The replica.
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Exchanges the differences between the replica and its witnesses.
    ///
    /// # Errors
    /// `Unavailable` if no leader is known, or if too few witnesses respond.
    pub async fn require(&self) -> Result<(), Error> {
        self.compare(VALID_FOR).await
    }

    /// The file of a workflow, in `version` or its latest release. Only a comparison that began after this call proves that
    /// the site does not have it.
    ///
    /// # Errors
    /// `NotFound` if the site does not have it; otherwise as [`Self::require`].
    pub async fn file(&self, namespace: &str, name: &str, version: Option<&str>) -> Result<Vec<u8>, Error> {
        let read = || self.catalog.workflow(namespace, name, version).map(|(_, file)| file);
        self.require().await?;
        match read() {
            Err(error) if error.kind == ErrorKind::NotFound => {}
            found => return found,
        }

        self.compare(Duration::ZERO).await?;
        read()
    }

    /// Compares with the witnesses, unless a comparison of this revision is younger than `valid_for`.
    async fn compare(&self, valid_for: Duration) -> Result<(), Error> {
        let asked_at = Instant::now();
        let mut latest = self.latest.lock().await;
        let revision = *self.catalog.changes().borrow();
        if latest.as_ref().is_some_and(|known| known.revision == revision && asked_at < known.began + valid_for) {
            return Ok(());
        }

        let began = Instant::now();
        let witnesses = self.peers.witnesses().ok_or_else(|| unconfirmed("the site has no leader"))?;
        let mut missing = witnesses.len().div_ceil(2);
        let compare = |node| sync(&self.catalog, SyncPolicy::SITE, move |message| self.peers.ask(node, message));
        let mut comparisons: FuturesUnordered<_> = witnesses.into_iter().map(compare).collect();
        while missing > 0 {
            match comparisons.next().await {
                Some(Ok(_)) => missing -= 1,
                Some(Err(error)) => tracing::debug!(%error, "catalog comparison failed"),
                None => return Err(unconfirmed("too few nodes respond")),
            }
        }
        *latest = Some(Compared { began, revision });
        Ok(())
    }

    /// Like [`Self::require`], for requests that also work at a node that is cut off. Later comparisons make up for a failure.
    pub async fn attempt(&self) {
        if !matches!(tokio::time::timeout(OPTIONAL_WAIT_MAX, self.require()).await, Ok(Ok(()))) {
            tracing::debug!("the catalog is used without a comparison");
        }
    }

    /// Like [`Self::attempt`], after a change. Returns whether another node has confirmed that it has the same entries.
    pub async fn spread(&self) -> bool {
        let deadline = Instant::now() + OPTIONAL_WAIT_MAX;
        self.attempt().await;

        // The only voter of a site has no witnesses.
        let mut nodes = self.peers.witnesses().unwrap_or_default();
        nodes.extend(self.peers.notified().into_iter().take(FURTHER_NODES_MAX));
        nodes.sort_unstable();
        nodes.dedup();
        let mut confirmations: FuturesUnordered<_> = nodes.into_iter().map(|node| self.confirms(node)).collect();
        while let Ok(Some(is_confirmed)) = tokio::time::timeout_at(deadline, confirmations.next()).await {
            if is_confirmed {
                return true;
            }
        }
        false
    }

    async fn confirms(&self, node: NodeId) -> bool {
        for _ in 0..CONFIRMATIONS_MAX {
            match sync(&self.catalog, SyncPolicy::SITE, move |message| self.peers.ask(node, message)).await {
                Ok(true) => return true,
                Ok(false) => {}
                Err(error) => {
                    tracing::debug!(%node, %error, "catalog comparison failed");
                    break;
                }
            }
        }
        false
    }
}

fn unconfirmed(cause: &str) -> Error {
    Error::new(ErrorKind::Unavailable, format!("cannot confirm which workflows are deployed: {cause}"))
        .with_retry_after(VALID_FOR)
        .with_next_step("Try again. If the error stays, run `fleetctl doctor`.")
}
