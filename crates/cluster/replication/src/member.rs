//! This node as a member of its group, and the state that its tasks share.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use fleet_core::site_clock::SiteClock;
use fleet_core::timing::Timing;
use fleet_core::{BootInstant, Clock, GroupId, NodeId};
use parking_lot::{Mutex, MutexGuard};

use tokio::sync::watch;

use crate::blobs::Ledger;
use crate::consensus::{self, Raft};
use crate::contact::{Acknowledgements, Contact, Reign};
use crate::copies::EXCERPT_SYNC_EVERY;
use crate::copies::following::Demand;
use crate::copies::holding::Holding;
use crate::copies::lending::LentStates;
use crate::copies::syncing::Recipients;
use crate::handover::Handover;
use crate::network::GroupNetwork;
use crate::status::Status;
use crate::timekeeper::Timekeeper;

/// After this many missed syncs, a node without a copy knows no leader.
const MISSED_SYNCS_MAX: u32 = 3;

/// Proof that a node is the only member of its group. While it exists, no other node gets a vote, so none can lead.
#[derive(Debug)]
pub struct Solitude(#[expect(dead_code, reason = "the member counts its clones")] Arc<()>);

/// This node as a member of its group.
pub(crate) struct Member {
    pub(crate) group: GroupId,
    pub(crate) epoch: u64,
    pub(crate) node: NodeId,
    /// Identifies this run of the process.
    pub(crate) run: u64,
    /// The times of a site without patience.
    pub(crate) base_timing: Timing,
    patience: AtomicU32,
    /// The free bytes below which this node accepts no work.
    reserve_bytes: AtomicU64,
    pub(crate) clock: Arc<SiteClock>,
    timekeeper: Mutex<Timekeeper>,
    solitudes: Arc<()>,
    pub(crate) network: Arc<dyn GroupNetwork>,
    contact: Mutex<Contact>,
    acknowledgements: Mutex<Acknowledgements>,
    blobs: Mutex<Ledger>,
    handover: Mutex<Handover>,
    transfers: AtomicU64,
    highest_epoch: AtomicU64,
    pub(crate) holding: Arc<Holding>,
    pub(crate) recipients: Mutex<Recipients>,
    pub(crate) lent: Mutex<LentStates>,
    pub(crate) demand: Demand,
    /// The nodes that may get entries, each with the term in which this leader has checked its version.
    pub(crate) checked_followers: Mutex<BTreeMap<NodeId, u64>>,
    /// Changes with each message of a leader to a node without a copy.
    pub(crate) synced: watch::Sender<()>,
}

/// The identity of a member.
pub(crate) struct Identity {
    pub(crate) group: GroupId,
    pub(crate) epoch: u64,
    pub(crate) node: NodeId,
    pub(crate) run: u64,
}

impl Member {
    pub(crate) fn new(
        identity: Identity,
        base_timing: Timing,
        clock: Arc<SiteClock>,
        timekeeper: Timekeeper,
        network: Arc<dyn GroupNetwork>,
    ) -> Self {
        let Identity { group, epoch, node, run } = identity;
        let contact = Mutex::new(Contact::new(clock.boot_now()));
        clock.set(timekeeper.site_time());
        Self {
            group,
            epoch,
            node,
            run,
            base_timing,
            patience: AtomicU32::new(1),
            reserve_bytes: AtomicU64::new(0),
            clock,
            timekeeper: Mutex::new(timekeeper),
            solitudes: Arc::default(),
            network,
            contact,
            acknowledgements: Mutex::new(Acknowledgements::default()),
            blobs: Mutex::new(Ledger::default()),
            handover: Mutex::default(),
            transfers: AtomicU64::new(0),
            highest_epoch: AtomicU64::new(epoch),
            holding: Arc::default(),
            recipients: Mutex::default(),
            lent: Mutex::default(),
            demand: Demand::default(),
            checked_followers: Mutex::default(),
            synced: watch::Sender::default(),
        }
    }

    /// Index of the last entry whose changes this node has, in its copy or its excerpt.
    pub(crate) fn applied_index(&self, raft: &Raft) -> Option<u64> {
        self.holding.excerpt_index().or_else(|| consensus::applied_index(raft))
    }

    /// The leader, as a node without a copy knows it.
    pub(crate) fn syncing_leader(&self) -> Option<NodeId> {
        let (leader, heard_at) = self.contact().last_heard()?;
        let silence = self.clock.boot_now().saturating_since(heard_at);
        (silence <= EXCERPT_SYNC_EVERY * MISSED_SYNCS_MAX * self.patience()).then_some(leader)
    }

    /// The times of elections and leases, with the site's patience.
    pub(crate) fn timing(&self) -> Timing {
        self.base_timing.scaled(self.patience())
    }

    pub(crate) fn patience(&self) -> u32 {
        self.patience.load(Ordering::Relaxed)
    }

    pub(crate) fn set_patience(&self, factor: u32) {
        self.patience.store(factor, Ordering::Relaxed);
    }

    pub(crate) fn reserve_bytes(&self) -> u64 {
        self.reserve_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn set_reserve_bytes(&self, reserve_bytes: u64) {
        self.reserve_bytes.store(reserve_bytes, Ordering::Relaxed);
    }

    pub(crate) fn timekeeper(&self) -> MutexGuard<'_, Timekeeper> {
        self.timekeeper.lock()
    }

    /// Changes the timekeeper, and sets the site's clock on this node to the result.
    pub(crate) fn keep_time<T>(&self, change: impl FnOnce(&mut Timekeeper) -> T) -> T {
        let mut keeper = self.timekeeper();
        let result = change(&mut keeper);
        self.clock.set(keeper.site_time());
        result
    }

    /// The proof that this node is the only member according to `status`, if it is.
    pub(crate) fn solitude(&self, status: &watch::Receiver<Status>) -> Option<Solitude> {
        // In this order, because a vote is given only to a node that is a member already.
        let solitude = Solitude(Arc::clone(&self.solitudes));
        status.borrow().is_only_member(self.node).then_some(solitude)
    }

    /// Whether a part of this node relies on being the only member.
    pub(crate) fn is_solitude_held(&self) -> bool {
        Arc::strong_count(&self.solitudes) > 1
    }

    pub(crate) fn contact(&self) -> MutexGuard<'_, Contact> {
        self.contact.lock()
    }

    pub(crate) fn acknowledgements(&self) -> MutexGuard<'_, Acknowledgements> {
        self.acknowledgements.lock()
    }

    pub(crate) fn blobs(&self) -> MutexGuard<'_, Ledger> {
        self.blobs.lock()
    }

    /// Lets the other voters elect a successor of this leader of `term`. Returns false if it has tried that recently.
    pub(crate) fn step_down(&self, term: u64) -> bool {
        let mut handover = self.handover.lock();
        let begins = handover.begin(term, self.clock.boot_now(), self.patience());
        if begins {
            tracing::info!(term, "handing over the leadership");
        }
        begins
    }

    /// Whether this leader of `term` waits for the election of a successor.
    pub(crate) fn is_stepping_down(&self, term: u64) -> bool {
        let handover = self.handover.lock();
        handover.is_silent(term, self.clock.boot_now(), self.patience())
    }

    /// Records that `voter` acknowledged a message that this node sent at `sent_at` as the leader of `term`.
    pub(crate) fn note_acknowledgement(&self, voter: NodeId, term: u64, sent_at: BootInstant) {
        self.acknowledgements().note(voter, term, sent_at);
    }

    /// A number for a transfer, unique on this node.
    pub(crate) fn next_transfer(&self) -> u64 {
        (self.run << 32).wrapping_add(self.transfers.fetch_add(1, Ordering::Relaxed))
    }

    /// The term in which this node serves according to `status`, unless it has pledged itself to a later leader since.
    pub(crate) fn serving_term(&self, status: &watch::Receiver<Status>) -> Option<u64> {
        let term = status.borrow().serving_term?;
        let reign = Reign { term, node: self.node, run: self.run };
        self.contact().forbids(reign).is_none().then_some(term)
    }

    /// Records that another node reported the group's `epoch`.
    pub(crate) fn notice_epoch(&self, epoch: u64) {
        self.highest_epoch.fetch_max(epoch, Ordering::SeqCst);
    }

    /// The later epoch that replaced this group, if one is known.
    pub(crate) fn superseded_by(&self) -> Option<u64> {
        Some(self.highest_epoch.load(Ordering::SeqCst)).filter(|epoch| *epoch > self.epoch)
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("group", &self.group).field("node", &self.node).finish_non_exhaustive()
    }
}
