//! Blobs of a group. A majority stores a blob before an entry references it. Nodes fetch missing blobs from each other.
//!
//! When a put ends, it counts the copies of the current voters and of nodes that are about to vote. So a change of
//! voters never leaves a blob on a minority.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::{BootInstant, Clock, Digest, NodeId};
use fleet_store::Store;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::error::Error;
use crate::member::Member;
use crate::network::exchange;
use crate::status::Status;
use crate::wire::{Request, Response};

/// Longest time for one node to store or send a blob.
const BLOB_TIMEOUT: Duration = Duration::from_secs(10);
/// How long after its put an entry may start to reference a blob: the time of another put plus the deadline of a
/// proposal.
pub(crate) const NAMED_WITHIN: Duration = Duration::from_secs(15);
/// Most puts that are remembered. No disk stores more of them within [`NAMED_WITHIN`].
const RECENT_PUTS_MAX: usize = 65_536;

/// The blobs of a node compared with the references in its state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Held {
    /// The latest index of a state whose blobs are all here.
    pub(crate) complete_at: Option<u64>,
    /// Number of blobs that were missing at the last check and may be on other nodes.
    pub(crate) missing: u64,
}

impl Held {
    /// Whether no blob was missing at the last check.
    pub(crate) fn is_complete(&self) -> bool {
        self.missing == 0 && self.complete_at.is_some()
    }
}

/// What this node knows about blobs: its own, and as the leader, recent puts.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// The blobs of this node.
    pub(crate) held: Held,
    /// The future voters, while a change that adds voters is being prepared. Puts must reach a majority of them too.
    joining: Option<BTreeSet<NodeId>>,
    /// Recent puts with their times: an entry may still start to reference them.
    recent: VecDeque<(Digest, BootInstant)>,
}

impl Ledger {
    /// From now on, puts must reach a majority of `voters` too. Returns the puts that ended before.
    pub(crate) fn begin_joining(&mut self, voters: BTreeSet<NodeId>) -> Vec<(Digest, BootInstant)> {
        self.joining = Some(voters);
        self.recent.iter().copied().collect()
    }

    /// The change of voters was abandoned.
    pub(crate) fn end_joining(&mut self) {
        self.joining = None;
    }

    /// All sets of voters of which a majority must store a blob.
    fn sets(&self, voter_sets: &[BTreeSet<NodeId>]) -> Vec<BTreeSet<NodeId>> {
        voter_sets.iter().chain(&self.joining).cloned().collect()
    }

    /// Whether the put of `digest` is complete at `now`, with these `holders`. Remembers complete puts.
    fn finish_put(
        &mut self,
        digest: Digest,
        voter_sets: &[BTreeSet<NodeId>],
        holders: &BTreeSet<NodeId>,
        now: BootInstant,
    ) -> bool {
        if !is_majority(&self.sets(voter_sets), holders) {
            return false;
        }
        let is_old = |(_, at): &(Digest, BootInstant)| now.saturating_since(*at) >= NAMED_WITHIN;
        while self.recent.len() >= RECENT_PUTS_MAX || self.recent.front().is_some_and(is_old) {
            self.recent.pop_front();
        }
        self.recent.push_back((digest, now));
        true
    }
}

/// Whether `holders` contains a majority of every set of voters.
fn is_majority(voter_sets: &[BTreeSet<NodeId>], holders: &BTreeSet<NodeId>) -> bool {
    voter_sets.iter().all(|set| set.intersection(holders).count() > set.len() / 2)
}

/// Stores `content` here and on enough voters for a majority.
pub(crate) async fn put(
    member: &Arc<Member>,
    store: &Store,
    status: &watch::Receiver<Status>,
    content: Bytes,
) -> Result<Digest, Error> {
    let operation = "store a blob";
    let digest = store.put_blob(content.clone()).await.map_err(Error::store(operation))?;
    let mut holders = BTreeSet::from([member.node]);
    let mut asked = holders.clone();
    let mut calls = JoinSet::new();
    loop {
        // Checked each time, because the voters may change during the put.
        let voter_sets = status.borrow().voter_sets.clone();
        let wanted = {
            let mut ledger = member.blobs();
            if ledger.finish_put(digest, &voter_sets, &holders, member.clock.boot_now()) {
                break;
            }
            ledger.sets(&voter_sets)
        };
        for voter in wanted.into_iter().flatten().filter(|voter| asked.insert(*voter)) {
            let (member, content) = (Arc::clone(member), content.clone());
            calls.spawn(
                async move { (voter, exchange(&member, voter, Request::PutBlob { content }, BLOB_TIMEOUT).await) },
            );
        }
        match calls.join_next().await {
            Some(Ok((voter, Ok(Response::BlobKept)))) => {
                holders.insert(voter);
            }
            Some(_) => {}
            None => return Err(Error::NoQuorum { operation }),
        }
    }
    // The other calls may continue: every copy saves a later fetch.
    calls.detach_all();
    Ok(digest)
}

/// The result of searching for a blob.
pub(crate) struct Search {
    /// The blob, which is now stored here.
    pub(crate) content: Option<Bytes>,
    /// The nodes that do not have it.
    without: BTreeSet<NodeId>,
    /// Whether a node did not reply.
    is_open: bool,
}

impl Search {
    /// Whether a majority of the voters does not have the blob. Then it is lost.
    pub(crate) fn is_lost(&self, voter_sets: &[BTreeSet<NodeId>]) -> bool {
        self.content.is_none() && is_majority(voter_sets, &self.without)
    }
}

/// Searches for a blob on all other members, and stores it here.
pub(crate) async fn search(
    member: &Arc<Member>,
    store: &Store,
    status: &Status,
    digest: Digest,
) -> Result<Search, Error> {
    let others = status.leader.into_iter().chain(status.voters()).chain(status.learners.iter().copied());
    let mut search = Search { content: None, without: BTreeSet::from([member.node]), is_open: false };
    let mut asked = BTreeSet::from([member.node]);
    for other in others.filter(|other| asked.insert(*other)) {
        match exchange(member, other, Request::GetBlob { digest }, BLOB_TIMEOUT).await {
            Ok(Response::Blob(Some(content))) if Digest::of(&content) == digest => {
                store.put_blob(content.clone()).await.map_err(Error::store("keep a blob"))?;
                search.content = Some(content);
                return Ok(search);
            }
            Ok(Response::Blob(_)) => {
                search.without.insert(other);
            }
            Ok(_) | Err(_) => search.is_open = true,
        }
    }
    Ok(search)
}

/// The content with this digest, from this node or from another member. Stores it here too.
pub(crate) async fn get(
    member: &Arc<Member>,
    store: &Store,
    status: &Status,
    digest: Digest,
) -> Result<Option<Bytes>, Error> {
    let operation = "fetch a blob";
    if let Some(content) = store.blob(digest).map_err(Error::store(operation))? {
        return Ok(Some(content.into()));
    }
    let search = search(member, store, status, digest).await?;
    if search.content.is_none() && search.is_open { Err(Error::NoQuorum { operation }) } else { Ok(search.content) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(numbers: &[u8]) -> BTreeSet<NodeId> {
        numbers.iter().map(|number| NodeId::from_bytes([*number; 16])).collect()
    }

    fn at(seconds: u64) -> BootInstant {
        BootInstant(Duration::from_secs(seconds))
    }

    #[test]
    fn put_needs_a_majority_of_the_future_voters() {
        let mut ledger = Ledger::default();
        let (first, second) = (Digest::of(b"first"), Digest::of(b"second"));
        let voters = [set(&[1])];
        assert!(ledger.finish_put(first, &voters, &set(&[1]), at(1)));
        assert_eq!(ledger.begin_joining(set(&[1, 2, 3])), [(first, at(1))], "these may be only on the old voters");
        assert!(!ledger.finish_put(second, &voters, &set(&[1]), at(2)));
        assert!(ledger.finish_put(second, &voters, &set(&[1, 3]), at(2)));
        ledger.end_joining();
        assert!(ledger.finish_put(second, &voters, &set(&[1]), at(3)));
    }

    #[test]
    fn puts_are_remembered_while_an_entry_may_reference_them() {
        let mut ledger = Ledger::default();
        let old = Digest::of(b"old");
        assert!(ledger.finish_put(old, &[set(&[1])], &set(&[1]), at(1)));
        let new = Digest::of(b"new");
        let later = BootInstant(at(1).0 + NAMED_WITHIN);
        assert!(ledger.finish_put(new, &[set(&[1])], &set(&[1]), later));
        assert_eq!(ledger.begin_joining(set(&[1])), [(new, later)]);
    }

    #[test]
    fn blob_is_lost_if_a_majority_does_not_have_it() {
        let search = |without: &[u8]| Search { content: None, without: set(without), is_open: true };
        let voters = [set(&[1, 2, 3])];
        assert!(!search(&[1]).is_lost(&voters), "the other voters may still have it");
        assert!(search(&[1, 2]).is_lost(&voters));
    }
}
