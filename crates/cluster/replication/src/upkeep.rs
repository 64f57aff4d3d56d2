//! Regular tasks of a group: snapshots and purges of a large log. The leader also changes the membership as the
//! autopilot decides, and raises the gate of command versions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{BootInstant, Clock, Digest, NodeId};
use fleet_model::command::{Action, COMMAND_VERSION};
use fleet_model::members::record::NodeStanding;
use fleet_model::{jobs, members};
use fleet_store::Store;
use fleet_store::tables::blob_uses;
use openraft::{ChangeMembers, EmptyNode};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::autopilot::{Candidate, Change, Picture};
use crate::blobs::Held;
use crate::consensus::{Raft, StoredError, VoterId, applied_index};
use crate::error::Error;
use crate::leadership::propose_own;
use crate::log_storage::LogMeter;
use crate::member::Member;
use crate::network::exchange;
use crate::promotion::{Promotion, promoted};
use crate::remembered::Remembered;
use crate::site_view::SiteView;
use crate::status::Status;
use crate::wire::{Request, Response};
use crate::{autopilot, gate, snapshot};

/// Time between two checks.
const TICK: Duration = Duration::from_millis(250);
/// Log size that triggers a snapshot and a purge, bytes.
const LOG_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Log size that a purge leaves, bytes, so that a follower that was offline for a moment needs no snapshot.
const LOG_BYTES_KEPT: u64 = 16 * 1024 * 1024;
/// Entries that a learner may be behind the leader when it gets a vote.
const CAUGHT_UP_ENTRIES_MAX: u64 = 64;
/// Longest time for a change of the membership.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest time for a learner's reply about its blobs.
const HELD_TIMEOUT: Duration = Duration::from_secs(1);
/// Time between two sweeps of unused blobs. Much longer than any proposal takes.
const SWEEP_EVERY: Duration = Duration::from_secs(600);
/// Longest time for a snapshot: it only reads one row.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(5);

/// Data from the applied state for the leader's tasks.
#[derive(Clone, Copy, Debug)]
struct Stated {
    /// The gate of command versions.
    gate: u32,
    /// A removed node for which a hold still waits. It will never reconcile.
    unawaited: Option<NodeId>,
}

/// Since when each learner has been behind, as this leader has seen it.
type Behind = BTreeMap<NodeId, BootInstant>;

/// The task.
pub(crate) struct Upkeep {
    pub(crate) member: Arc<Member>,
    pub(crate) raft: Raft,
    pub(crate) meter: LogMeter,
    pub(crate) store: Store,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) site: watch::Receiver<Option<SiteView>>,
}

impl Upkeep {
    pub(crate) async fn run(self) {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut promotion = None;
        let mut stated = Remembered::default();
        let mut behind = Behind::new();
        let mut swept_at = self.member.clock.boot_now();
        loop {
            tick.tick().await;
            if self.status.borrow().is_stopped() {
                return;
            }
            if let Err(error) = self.keep_log_short().await {
                // For example, a stalled disk. If the group has failed, its status shows it.
                tracing::warn!(%error, "the log could not be shortened; trying again");
            }
            let now = self.member.clock.boot_now();
            self.member.lent.lock().close_unused(now);
            if now.saturating_since(swept_at) >= SWEEP_EVERY {
                swept_at = now;
                self.sweep_blobs().await;
            }
            if self.member.serving_term(&self.status).is_some() {
                self.lead(&mut promotion, &mut stated, &mut behind).await;
            } else {
                behind.clear();
                self.abandon(&mut promotion);
            }
            // A node without a copy only sweeps.
            let _has_copy = tokio::time::timeout(SWEEP_EVERY, self.member.holding.until_copy()).await;
        }
    }

    /// The tasks of a leader.
    async fn lead(&self, promotion: &mut Option<Promotion>, stated: &mut Remembered<Stated>, behind: &mut Behind) {
        let applied = applied_index(&self.raft);
        let stated = match stated.get(applied, || self.stated()) {
            Ok(stated) => stated,
            Err(error) => {
                tracing::warn!(%error, "the hold and the gate of versions cannot be read");
                return;
            }
        };

        let picture = self.picture(behind);
        if let Some(picture) = &picture {
            self.member.recipients.lock().without_copy = autopilot::without_copy(picture);
        }
        let term = self.status.borrow().term;
        if picture.as_ref().is_some_and(autopilot::should_step_down) && self.member.step_down(term) {
            return;
        }
        let must_wait = |change: &Change| matches!(change, Change::SetVoters(_)) && self.member.is_solitude_held();
        if let Some(change) = self.next_change(picture, promotion).await.filter(|change| !must_wait(change)) {
            tracing::info!(?change, "the autopilot changes the membership");
            if let Err(error) = change_membership(&self.raft, change).await {
                tracing::warn!(%error, "the autopilot's change failed");
            }
        }

        // A failed proposal is repeated at the next check.
        if let Some(node) = stated.unawaited {
            let _ = propose_own(&self.raft, &self.member, [Action::Reconciled { node }]).await;
        }
        if let Some(version) = self.next_gate(stated.gate) {
            tracing::info!(version, "all members know newer commands");
            let _ = propose_own(&self.raft, &self.member, [Action::Gate { version }]).await;
        }
    }

    /// The next change of the membership. A node gets a vote only after it has all blobs that a command may reference.
    async fn next_change(&self, picture: Option<Picture>, promotion: &mut Option<Promotion>) -> Option<Change> {
        let change = picture.as_ref().and_then(autopilot::decide);
        let voters: BTreeSet<NodeId> = self.status.borrow().voters();
        let Some(mut picture) = picture.filter(|_| promoted(change.as_ref(), &voters).is_some()) else {
            self.abandon(promotion);
            return change;
        };
        let ready = picture.candidates.iter().filter(|candidate| candidate.is_alive && candidate.is_caught_up);
        let learners = ready.map(|candidate| candidate.node).filter(|node| !voters.contains(node)).collect();
        let held = self.ask_what_is_held(learners).await;
        for candidate in picture.candidates.iter_mut().filter(|candidate| !voters.contains(&candidate.node)) {
            candidate.is_caught_up &= held.get(&candidate.node).is_some_and(Held::is_complete);
        }
        let change = autopilot::decide(&picture);
        let Some(target) = promoted(change.as_ref(), &voters).cloned() else {
            self.abandon(promotion);
            return change;
        };
        match self.settle(promotion, &target) {
            Ok(Some(index)) => {
                let has_all = |node: &NodeId| held.get(node).is_some_and(|held| held.complete_at >= Some(index));
                change.filter(|_| target.difference(&voters).all(has_all))
            }
            Ok(None) => None,
            Err(error) => {
                tracing::warn!(%error, "a promotion cannot be prepared");
                None
            }
        }
    }

    /// Starts or continues the preparation of `target`. Returns the index at which the blobs of the new voters must be
    /// complete, once it is known.
    fn settle(&self, promotion: &mut Option<Promotion>, target: &BTreeSet<NodeId>) -> Result<Option<u64>, StoredError> {
        let mut current = match promotion.take().filter(|promotion| promotion.target == *target) {
            Some(current) => current,
            None => Promotion::begin(target.clone(), self.member.blobs().begin_joining(target.clone())),
        };
        let reader = self.store.reader(self.member.group)?;
        let applied = snapshot::applied_to(&reader)?.last.map_or(0, |last| last.index);
        let is_named = |digest: Digest| blob_uses(&reader, digest).is_ok_and(|uses| uses > 0);
        let index = current.settle(self.member.clock.boot_now(), applied, is_named);
        *promotion = Some(current);
        Ok(index)
    }

    /// Ends the preparation of a promotion.
    fn abandon(&self, promotion: &mut Option<Promotion>) {
        if promotion.take().is_some() {
            self.member.blobs().end_joining();
        }
    }

    /// Which blobs `nodes` have. Nodes that do not reply are left out.
    async fn ask_what_is_held(&self, nodes: Vec<NodeId>) -> BTreeMap<NodeId, Held> {
        let mut calls = JoinSet::new();
        for node in nodes {
            let member = Arc::clone(&self.member);
            calls.spawn(async move { (node, exchange(&member, node, Request::BlobsHeld, HELD_TIMEOUT).await) });
        }
        let mut held = BTreeMap::new();
        while let Some(call) = calls.join_next().await {
            if let Ok((node, Ok(Response::BlobsHeld(answer)))) = call {
                held.insert(node, answer);
            }
        }
        held
    }

    /// The version to which `gate` can be raised now; `None` if it cannot, or without data from gossip.
    fn next_gate(&self, gate: u32) -> Option<u32> {
        let (status, site) = (self.status.borrow().clone(), self.site.borrow().clone()?);
        let known = site.nodes.iter().filter_map(|node| Some((node.node, node.commands?)));
        let known = known.chain([(self.member.node, COMMAND_VERSION)]).collect();
        let members = &(&status.voters() | &status.learners) | &self.member.recipients.lock().without_copy;
        gate::decide(gate, &members, &known)
    }

    fn stated(&self) -> Result<Stated, fleet_store::Error> {
        let reader = self.store.reader(self.member.group)?;
        let site = jobs::site(&reader)?;
        let mut unawaited = None;
        for node in site.hold.into_iter().flat_map(|hold| hold.awaited) {
            if members::node(&reader, node)?.is_none_or(|record| record.standing == NodeStanding::Removed) {
                unawaited = Some(node);
                break;
            }
        }
        Ok(Stated { gate: site.gate, unawaited })
    }

    async fn sweep_blobs(&self) {
        match self.store.sweep_blobs(self.member.group).await {
            Ok(0) => {}
            Ok(count) => tracing::debug!(count, "removed unused blobs"),
            Err(error) => tracing::warn!(%error, "unused blobs could not be removed"),
        }
    }

    async fn keep_log_short(&self) -> Result<(), Error> {
        if !self.member.holding.has_copy() && self.meter.total_bytes() > 0 {
            return shorten_log(&self.raft, None).await;
        }
        if self.meter.total_bytes() < LOG_BYTES_MAX {
            return Ok(());
        }
        shorten_log(&self.raft, self.meter.purge_point(LOG_BYTES_KEPT)).await
    }

    /// The input of the autopilot; `None` without data from gossip.
    fn picture(&self, behind: &mut Behind) -> Option<Picture> {
        let metrics = self.raft.metrics().borrow().clone();
        let (replication, last_log) = (metrics.replication?, metrics.last_log_index?);
        let now = self.member.clock.boot_now();
        let status = self.status.borrow().clone();
        let site = self.site.borrow().clone()?;
        let candidates = site.nodes.iter().map(|node| {
            let matched = replication.get(&VoterId(node.node)).copied().flatten().map(|id| id.index);
            let is_caught_up =
                node.node == self.member.node || matched.is_some_and(|index| index + CAUGHT_UP_ENTRIES_MAX >= last_log);
            if is_caught_up || !status.learners.contains(&node.node) {
                behind.remove(&node.node);
            } else {
                behind.entry(node.node).or_insert(now);
            }
            Candidate {
                node: node.node,
                is_alive: node.down_since.is_none() || node.node == self.member.node,
                down_for: node.down_for(now),
                is_caught_up,
                stuck_for: behind.get(&node.node).map_or(Duration::ZERO, |since| now.saturating_since(*since)),
                is_removed: node.is_removed,
                is_isolated: node.is_isolated,
                declines_vote: node.declines_vote,
            }
        });
        Some(Picture {
            candidates: candidates.collect(),
            voters: status.voter_sets,
            learners: status.learners,
            leader: self.member.node,
        })
    }
}

/// Purges the log up to `through`, or up to the last applied entry.
pub(crate) async fn shorten_log(raft: &Raft, through: Option<u64>) -> Result<(), Error> {
    let operation = "shorten the log";
    let ended = |error| Error::consensus(operation, &error);
    let Some(applied) = applied_index(raft) else { return Ok(()) };
    // The state is its own snapshot: taking one only moves the position up to which the log may be purged.
    raft.trigger().snapshot().await.map_err(ended)?;
    let through = through.unwrap_or(applied).min(applied);
    let wait = raft.wait(Some(SNAPSHOT_TIMEOUT));
    let taken = wait.metrics(
        |metrics| metrics.snapshot.is_some_and(|id| id.index >= through),
        "the snapshot covers the purged entries",
    );
    taken.await.map_err(|_| Error::Deadline { operation })?;
    raft.trigger().purge_log(through).await.map_err(ended)
}

/// Makes `change` through the log.
pub(crate) async fn change_membership(raft: &Raft, change: Change) -> Result<(), Error> {
    let work = async {
        match change {
            Change::AddLearner(node) => raft.add_learner(VoterId(node), EmptyNode {}, false).await,
            Change::RemoveLearner(node) => {
                raft.change_membership(ChangeMembers::RemoveNodes([VoterId(node)].into()), true).await
            }
            Change::SetVoters(voters) => {
                let voters = voters.into_iter().map(VoterId).collect();
                raft.change_membership(ChangeMembers::ReplaceAllVoters(voters), true).await
            }
        }
    };
    match tokio::time::timeout(CHANGE_TIMEOUT, work).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(Error::Membership { problem: error.to_string() }),
        Err(_) => Err(Error::OutcomeUnknown),
    }
}
