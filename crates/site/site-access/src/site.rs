//! The site's group for services and background tasks. Every command about nodes, sites, tokens, trust and subscriptions is
//! proposed here; commands about jobs go through `fleet-node`. Errors of both look the same to callers.

mod roster;

pub use roster::Roster;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::INLINE_BYTES_MAX;
use fleet_core::{Clock, Error, ErrorKind, NodeId, site_clock};
use fleet_model::command::{Action, Command, Outcome, Refusal};
use fleet_model::jobs::record::CommandId;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_model::{jobs, members};
use fleet_replication::{Group, Remembered, WholeState};
use fleet_store::{Content, Payload, StateReader, Store};
use tokio::sync::{Mutex, MutexGuard};
use uuid::Uuid;

use crate::Peers;
use crate::edits::Edits;

/// The deadline of a proposal. After it, the outcome is unknown.
const PROPOSAL_DEADLINE: Duration = Duration::from_secs(5);
/// The retry delay for a client if a queue or outbox is full.
const FULL_RETRY_AFTER: Duration = Duration::from_secs(1);

/// The group and its nodes. A cheap handle.
#[derive(Clone)]
pub struct Site {
    group: Group,
    store: Store,
    peers: Peers,
    name: Arc<str>,
    removing: Arc<Mutex<()>>,
    edits: Arc<Edits>,
    roster: Arc<parking_lot::Mutex<Remembered<Arc<Roster>>>>,
}

impl Site {
    /// The site called `name`.
    pub fn new(group: Group, store: Store, peers: Peers, name: &str) -> Self {
        Self {
            group,
            store,
            peers,
            name: name.into(),
            removing: Arc::default(),
            edits: Arc::default(),
            roster: Arc::default(),
        }
    }

    /// The group.
    pub fn group(&self) -> &Group {
        &self.group
    }

    /// The node's store.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The site's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The addresses of the site's nodes, and channels to them.
    pub fn peers(&self) -> &Peers {
        &self.peers
    }

    /// The counts of the requests that set variables, queues, schedules and triggers.
    pub fn edits(&self) -> &Edits {
        &self.edits
    }

    /// The lock for checking whether a node may be removed, until the removal is committed.
    pub async fn removing(&self) -> MutexGuard<'_, ()> {
        self.removing.lock().await
    }

    /// Commits `action`, on the leader. [`forward::answer`](crate::forward::answer) brings a client's request there.
    ///
    /// # Errors
    /// The refusal, by its kind; `NotLeader` with a hint on another node; `DeadlineExceeded` if the outcome is unknown.
    pub async fn propose(&self, action: Action) -> Result<Outcome, Error> {
        let command = Command { id: CommandId(Uuid::new_v4().as_u128()), at: site_clock().now(), action };
        let outcome = self.group.propose(command, PROPOSAL_DEADLINE).await.map_err(|error| self.explain(error))?;
        outcome.accepted().map_err(|refusal| refused(&refusal))
    }

    /// The state as applied on this node, which may be old: see [`Site::current_reader`].
    ///
    /// # Errors
    /// If the store failed.
    pub fn reader(&self) -> Result<StateReader, Error> {
        self.group.reader().map_err(|error| self.explain(error))
    }

    /// Like [`Site::reader`], with the jobs also on a node without a copy.
    ///
    /// # Errors
    /// If the store failed.
    pub fn whole_state(&self) -> Result<WholeState, Error> {
        self.group.whole_state().map_err(|error| self.explain(error))
    }

    /// The current state: this node leads, and a quorum has just confirmed it.
    ///
    /// # Errors
    /// `NotLeader` or `Unavailable` if it does not.
    pub async fn current_reader(&self) -> Result<StateReader, Error> {
        self.group.confirm_leadership().await.map_err(|error| self.explain(error))?;
        self.reader()
    }

    /// `payload` for a command: as a blob if it is too large for the log.
    ///
    /// # Errors
    /// If the blob cannot be stored.
    pub async fn store_content(&self, payload: Payload) -> Result<Content, Error> {
        let length = payload.0.len();
        if length <= INLINE_BYTES_MAX {
            return Ok(Content::Inline(payload));
        }
        let digest = self.group().put_blob(payload.0).await.map_err(|error| self.explain(error))?;
        Ok(Content::Blob { digest, length: length as u64 })
    }

    /// The bytes of `content`, from this node or another one.
    ///
    /// # Errors
    /// `Unavailable` if no connected node has its blob.
    pub async fn read(&self, content: Content) -> Result<Vec<u8>, Error> {
        match content {
            Content::Inline(payload) => Ok(payload.as_slice().to_vec()),
            Content::Blob { digest, .. } => {
                let blob = self.group.blob(digest).await.map_err(|error| self.explain(error))?;
                let missing =
                    || Error::new(ErrorKind::Unavailable, format!("read blob {digest}: no connected node has it"));
                Ok(blob.ok_or_else(missing)?.into())
            }
        }
    }

    /// The site's nodes as applied on this node, without removed ones.
    ///
    /// # Errors
    /// If the store failed.
    pub fn nodes(&self) -> Result<Vec<NodeRecord>, Error> {
        let mut nodes = members::nodes(&self.reader()?).map_err(read_failed)?;
        nodes.retain(|node| node.standing != NodeStanding::Removed);
        Ok(nodes)
    }

    /// The nodes and the other sites, as applied on this node. For tasks that check often: the state is read only if it has
    /// changed.
    ///
    /// # Errors
    /// If the store failed.
    pub fn roster(&self) -> Result<Arc<Roster>, Error> {
        let mut roster = self.roster.lock();
        let applied = self.group.applied_index();
        roster.get(applied, || Roster::read(&self.reader()?).map(Arc::new))
    }

    /// Whether an operator has drained this node.
    pub fn is_drained(&self) -> bool {
        let own = self.group.node();
        let is_draining = |node: &NodeRecord| node.id == own && matches!(node.standing, NodeStanding::Draining { .. });
        self.roster().is_ok_and(|roster| roster.nodes.iter().any(is_draining))
    }

    /// The leader as known here, if it is another node.
    pub fn other_leader(&self) -> Option<NodeId> {
        let leader = self.group.status().borrow().leader;
        leader.filter(|leader| *leader != self.group.node())
    }

    /// The error for callers of a failed operation of the group, with the leader's address if this node does not lead.
    pub fn explain(&self, error: fleet_replication::Error) -> Error {
        let kind = error.kind();
        let leader = match &error {
            fleet_replication::Error::NotLeader { leader, .. } => *leader,
            _ => None,
        };
        if matches!(error, fleet_replication::Error::Gate { .. }) {
            return not_upgraded("some nodes of this site may not have a program that supports this")
                .with_source(error);
        }
        let mut explained = Error::new(kind, error.to_string()).with_source(error);
        if let Some(address) = leader.and_then(|leader| self.peers.address(leader)) {
            explained = explained.with_leader_hint(address);
        }
        explained
    }

    /// As [`Site::explain`], for an operation of the node's actors.
    pub fn node_failed(&self, error: fleet_node::Error) -> Error {
        node_failed(error, |named| self.peers.address(named.or_else(|| self.other_leader())?))
    }
}

/// The error for callers of a failed operation of the node's actors. `leader` returns the leader's address.
fn node_failed(error: fleet_node::Error, leader: impl FnOnce(Option<NodeId>) -> Option<String>) -> Error {
    let named = match &error {
        fleet_node::Error::NotLeader { leader, .. } => *leader,
        _ => None,
    };
    let kind = error.kind();
    let (next_step, job) = match &error {
        fleet_node::Error::Refused { refusal: Refusal::JobConflict(job), .. } => (None, Some(*job)),
        fleet_node::Error::Refused { refusal, .. } => (refusal.next_step(), None),
        _ => (None, None),
    };
    let mut failed = Error::new(kind, fleet_core::error::chain(&error)).with_source(error);
    failed.next_step = next_step.map(str::to_owned);
    failed.job = job.map(Box::new);
    if kind == ErrorKind::ResourceExhausted {
        failed.retry_after = Some(FULL_RETRY_AFTER);
    }
    match (kind == ErrorKind::NotLeader).then(|| leader(named)).flatten() {
        Some(address) => failed.with_leader_hint(address),
        None => failed,
    }
}

/// The error for callers of a refused command.
pub fn refused(refusal: &Refusal) -> Error {
    let error = Error::new(refusal.kind(), refusal.to_string());
    match refusal.next_step() {
        Some(next_step) => error.with_next_step(next_step),
        None => error,
    }
}

/// A failed read of the store.
pub fn read_failed(error: fleet_store::Error) -> Error {
    Error::new(error.kind(), "read the site's state").with_source(error)
}

/// Checks that every node of the site knows `version` of the commands, which `operation` needs; `can` describes such a program
/// in the error. After the fleet was founded or upgraded, this takes some seconds.
///
/// # Errors
/// `Unavailable` if a node may not know it.
pub fn check_gate(state: &StateReader, version: u32, can: &str, operation: &str) -> Result<(), Error> {
    if jobs::site(state).map_err(read_failed)?.gate >= version {
        return Ok(());
    }
    Err(not_upgraded(&format!("{operation}: some nodes of this site may not have a program that {can}")))
}

fn not_upgraded(message: &str) -> Error {
    Error::new(ErrorKind::Unavailable, message.to_owned())
        .with_next_step("Upgrade fleetd on all nodes, and start or remove nodes that are down.")
}

/// Refuses new work if the disk has less free space than the reserve. Accepted jobs continue.
///
/// # Errors
/// `ResourceExhausted` in that case.
pub fn check_reserve(site: &Site, reserve_bytes: u64) -> Result<(), Error> {
    if !site.store().is_below_reserve(reserve_bytes).map_err(read_failed)? {
        return Ok(());
    }

    let node = crate::nodes::name_of(&site.nodes()?, site.group().node());
    let message = format!("accept work: less than {reserve_bytes} bytes are free on the leader's disk, at node {node}");
    let next_step =
        "Free space on that disk. In a site with three voters, try again: another one with space takes over.";
    let error = Error::new(ErrorKind::ResourceExhausted, message).with_retry_after(Duration::from_secs(10));
    Err(error.with_next_step(next_step))
}

/// The version of the commands that all nodes of the site know.
///
/// # Errors
/// If the store failed.
pub fn gate(state: &StateReader) -> Result<u32, Error> {
    Ok(jobs::site(state).map_err(read_failed)?.gate)
}

/// The error for an object that does not exist.
pub fn not_found(what: &str, name: &str) -> Error {
    Error::new(ErrorKind::NotFound, format!("{what} `{name}` does not exist"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_does_not_lead_says_who_does() {
        let leader = NodeId::generate();
        let error = fleet_node::Error::NotLeader { operation: "submit a job", leader: Some(leader) };
        let failed = node_failed(error, |named| named.filter(|node| *node == leader).map(|_| "host:7000".to_owned()));
        assert_eq!((failed.kind, failed.leader_hint.as_deref()), (ErrorKind::NotLeader, Some("host:7000")));
        let other = node_failed(fleet_node::Error::JobUnknown("a".to_owned()), |_| Some("host:7000".to_owned()));
        assert_eq!((other.kind, other.leader_hint), (ErrorKind::NotFound, None));
    }
}
