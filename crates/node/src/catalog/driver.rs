//! Keeps this node's replica in sync: sends new entries immediately, and compares with one other replica at a time.
//! Every node of a site does this with the others; between sites only the leaders do, over their link.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_store::Payload;
use futures_util::future::BoxFuture;
use futures_util::stream;
use futures_util::stream::StreamExt;
use metrics::counter;
use tokio::time::Instant;

use super::comparison::{Comparison, ComparisonStep};
use super::handle::Catalog;

/// Most nodes that receive new entries immediately; the others get them by comparison.
const PUSH_NODES_MAX: usize = 64;
/// Most concurrent sends of new entries.
const PUSHES_MAX: usize = 8;
/// Timeout for sending new entries to a node.
const PUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a comparison within a site, so that a slow or faulty node does not block the others.
const RUN_TIMEOUT: Duration = Duration::from_secs(60);

/// Intervals and limits for syncing replicas.
#[derive(Clone, Copy, Debug)]
pub struct SyncPolicy {
    /// Interval of comparisons while replicas may differ.
    pub every: Duration,
    /// Interval while all other replicas equal this one.
    pub rest: Duration,
    /// Timeout of one request.
    pub question_timeout: Duration,
    /// Timeout of one comparison. Exchanged rows are kept, and the next comparison continues from there.
    pub run_timeout: Duration,
    /// Approximate size of the rows in one message, bytes.
    pub room_bytes: usize,
    /// Pause between requests in percent of the last round trip, which leaves the link to other traffic.
    pub rest_percent: u32,
}

impl SyncPolicy {
    /// For the nodes of a site.
    pub const SITE: Self = Self {
        every: Duration::from_secs(1),
        rest: Duration::from_secs(15),
        question_timeout: Duration::from_secs(5),
        run_timeout: RUN_TIMEOUT,
        room_bytes: 256 * 1024,
        rest_percent: 0,
    };
}

/// Access to other replicas.
pub trait CatalogPeers: Send + Sync + 'static {
    /// The other reachable nodes.
    fn others(&self) -> Vec<NodeId>;

    /// Those of them that get this node's new entries at once.
    fn notified(&self) -> Vec<NodeId> {
        self.others()
    }

    /// Those with which this node compares its replica.
    fn compared(&self) -> Vec<NodeId> {
        self.others()
    }

    /// Those that no node compares with in turn. This node compares with all of them after each change.
    fn dependents(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Sends a request to `node`.
    fn ask(&self, node: NodeId, message: Payload) -> BoxFuture<'static, Result<Payload, Error>>;
}

/// Keeps the replica in sync with the other nodes of the site until the future is dropped.
pub async fn run(catalog: Catalog, peers: Arc<dyn CatalogPeers>, policy: SyncPolicy) {
    tokio::join!(update_dependents(&catalog, &*peers, policy), compare_in_turn(&catalog, &*peers, policy));
}

/// A dependent that misses a change asks for it after its own rest.
async fn update_dependents(catalog: &Catalog, peers: &dyn CatalogPeers, policy: SyncPolicy) {
    let mut changes = catalog.changes();
    while changes.changed().await.is_ok() {
        let update = |other| async move {
            if let Err(error) = sync(catalog, policy, |message| peers.ask(other, message)).await {
                tracing::debug!(%other, error = fleet_core::error::chain(&error), "catalog update failed");
            }
        };
        stream::iter(peers.dependents()).for_each_concurrent(PUSHES_MAX, update).await;
        tokio::time::sleep(policy.every).await;
    }
}

async fn compare_in_turn(catalog: &Catalog, peers: &dyn CatalogPeers, policy: SyncPolicy) {
    let mut changes = catalog.changes();
    let mut ticks = tokio::time::interval(policy.every);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut rounds, mut compared_at) = (Rounds::default(), None::<Instant>);
    loop {
        tokio::select! {
            changed = changes.changed() => {
                if changed.is_err() {
                    return;
                }
                if let Err(error) = push_changes(catalog, peers).await {
                    tracing::warn!(error = fleet_core::error::chain(&error), "cannot read new catalog entries");
                }
            }
            now = ticks.tick() => {
                let others = peers.compared();
                let revision = *catalog.changes().borrow();
                let rested = compared_at.is_none_or(|at| now.saturating_duration_since(at) >= policy.rest);
                if !rested && rounds.is_complete(&others, revision) {
                    continue;
                }
                compared_at = Some(now);
                if let Err(error) = catalog.remove_old_deletions().await {
                    tracing::warn!(
                        error = fleet_core::error::chain(&error),
                        "cannot remove old deletions from the catalog"
                    );
                }
                let Some(other) = rounds.next(&others) else { continue };
                match sync(catalog, policy, |message| peers.ask(other, message)).await {
                    Ok(is_same) => {
                        counter!("fleet_catalog_syncs_total", "result" => "done").increment(1);
                        // Entries written during the comparison may be missing there.
                        let is_same = is_same && *catalog.changes().borrow() == revision;
                        rounds.compared(other, revision, is_same);
                    }
                    Err(error) => {
                        counter!("fleet_catalog_syncs_total", "result" => "failed").increment(1);
                        tracing::debug!(%other, error = fleet_core::error::chain(&error), "catalog comparison failed");
                    }
                }
            }
        }
    }
}

/// The order of comparisons, and which replicas were equal. Pure.
#[derive(Debug, Default)]
struct Rounds {
    turn: usize,
    /// Revision of this replica when those in `same` were equal.
    revision: u64,
    same: BTreeSet<NodeId>,
}

impl Rounds {
    /// Whether all of `others` equal this replica at `revision`. A node that missed new entries gets them from a node
    /// that has them, because that node's round is not complete yet.
    fn is_complete(&self, others: &[NodeId], revision: u64) -> bool {
        (revision == self.revision || others.is_empty()) && others.iter().all(|other| self.same.contains(other))
    }

    /// The next node to compare with.
    fn next(&mut self, others: &[NodeId]) -> Option<NodeId> {
        self.turn = self.turn.wrapping_add(1);
        self.same.retain(|node| others.contains(node));
        others.get(self.turn % others.len().max(1)).copied()
    }

    /// Records whether `other` equalled this replica at `revision`.
    fn compared(&mut self, other: NodeId, revision: u64, is_same: bool) {
        if revision != self.revision {
            self.same.clear();
            self.revision = revision;
        }
        if is_same {
            self.same.insert(other);
        } else {
            self.same.remove(&other);
        }
    }
}

/// Sends this node's new entries to the [notified](CatalogPeers::notified) nodes. A node that misses them gets them by comparison.
async fn push_changes(catalog: &Catalog, peers: &dyn CatalogPeers) -> Result<(), Error> {
    let Some(changes) = catalog.take_unsent()? else { return Ok(()) };
    let calls = peers.notified().into_iter().take(PUSH_NODES_MAX).map(|other| {
        let call = peers.ask(other, changes.clone());
        async move {
            if let Ok(Err(error)) = tokio::time::timeout(PUSH_TIMEOUT, call).await {
                tracing::debug!(%other, %error, "cannot send new catalog entries");
            }
        }
    });
    stream::iter(calls).buffer_unordered(PUSHES_MAX).collect::<()>().await;
    Ok(())
}

/// Syncs this replica with the one behind `ask` until the timeout. Returns whether they are equal.
pub(super) async fn sync<Ask>(catalog: &Catalog, policy: SyncPolicy, ask: Ask) -> Result<bool, Error>
where
    Ask: Fn(Payload) -> BoxFuture<'static, Result<Payload, Error>>,
{
    tokio::time::timeout(policy.run_timeout, run_comparison(catalog, policy, ask)).await.map_err(|source| {
        Error::new(ErrorKind::DeadlineExceeded, "compare catalogs: timed out; the next comparison continues")
            .with_source(source)
    })?
}

async fn run_comparison<Ask>(catalog: &Catalog, policy: SyncPolicy, ask: Ask) -> Result<bool, Error>
where
    Ask: Fn(Payload) -> BoxFuture<'static, Result<Payload, Error>>,
{
    let (mut comparison, mut question) = Comparison::begin(catalog.clone(), policy.room_bytes)?;
    loop {
        let asked_at = Instant::now();
        let answer = tokio::time::timeout(policy.question_timeout, ask(question)).await.map_err(|source| {
            Error::new(ErrorKind::DeadlineExceeded, "compare catalogs: no response").with_source(source)
        })??;
        let rest = asked_at.elapsed() * policy.rest_percent / 100;
        question = match comparison.handle_response(&answer).await? {
            ComparisonStep::Next(next) => next,
            ComparisonStep::Done { is_same } => return Ok(is_same),
        };
        if !rest.is_zero() {
            tokio::time::sleep(rest).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_ends_when_all_are_equal_and_restarts_on_change() {
        let nodes: Vec<NodeId> = (1..=3).map(|byte| NodeId::from_bytes([byte; 16])).collect();
        let mut rounds = Rounds::default();
        assert!(rounds.is_complete(&[], 7), "a single node has no peers");
        assert!(!rounds.is_complete(&nodes[..2], 7));
        for _ in 0..2 {
            let other = rounds.next(&nodes[..2]).unwrap();
            rounds.compared(other, 7, true);
        }
        assert!(rounds.is_complete(&nodes[..2], 7));
        assert!(!rounds.is_complete(&nodes[..2], 8), "this copy has changed");
        assert!(!rounds.is_complete(&nodes, 7), "a node joined");
        rounds.compared(nodes[0], 7, false);
        assert!(!rounds.is_complete(&nodes[..2], 7), "one of them has changed");
        rounds.compared(nodes[0], 8, true);
        assert!(!rounds.is_complete(&nodes[..2], 8), "the other one equalled the previous revision");
        rounds.next(&nodes[1..]);
        rounds.compared(nodes[1], 8, true);
        assert!(!rounds.is_complete(&nodes[..2], 8), "a node that returns may have different entries");
    }
}
