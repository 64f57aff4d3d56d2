//! The transition between leading and serving. A new or restarted leader serves only after it has committed and applied
//! an entry of its own. A leader stops serving when no quorum followed it for the length of a group lease.

use std::sync::Arc;

use fleet_core::floors::FLOOR;
use fleet_core::{BootInstant, Clock, NodeId};
use fleet_model::command::{Action, Batch, Command};
use fleet_model::jobs::record::CommandId;
use fleet_store::ExcerptMark;
use openraft::{RaftMetrics, ServerState};
use tokio::sync::{mpsc, watch};

use crate::consensus::{EntryData, Raft, VoterId};
use crate::contact::Reign;
use crate::copies::EXCERPT_SYNC_EVERY;
use crate::member::Member;
use crate::status::{Role, Status};

/// openraft's view of this node.
type Metrics = RaftMetrics<VoterId, openraft::EmptyNode>;

/// Updates the status until the consensus ends.
pub(crate) struct Leadership {
    pub(crate) member: Arc<Member>,
    pub(crate) raft: Raft,
    pub(crate) status: watch::Sender<Status>,
}

impl Leadership {
    pub(crate) async fn run(self) {
        let mut server = self.raft.server_metrics();
        let mut tick = tokio::time::interval(self.member.base_timing.watchdog_tick / 2);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        let (led_sender, mut led) = mpsc::channel(1);
        let mut led_term = None;
        let mut leading_term = None;
        let mut synced = self.member.synced.subscribe();
        // A node without a copy would otherwise have no status until its first sync.
        synced.mark_changed();
        loop {
            let has_copy = self.member.holding.has_copy();
            tokio::select! {
                changed = server.changed() => if changed.is_err() { break },
                _ = tick.tick(), if has_copy => {}
                _ = tokio::time::timeout(EXCERPT_SYNC_EVERY * 3 / 2, synced.changed()), if !has_copy => {}
                () = self.member.holding.until_copy(), if !has_copy => {}
                Some((term, done)) = led.recv() => {
                    leading_term = None;
                    led_term = Some(term).filter(|_| done).or(led_term);
                }
            }
            let metrics = self.raft.metrics().borrow().clone();
            if metrics.running_state.is_err() {
                break;
            }
            let leads = metrics.state == ServerState::Leader;
            if !leads {
                led_term = None;
            } else if led_term != Some(metrics.current_term) && leading_term != Some(metrics.current_term) {
                leading_term = Some(metrics.current_term);
                self.commit_first_entry(metrics.current_term, led_sender.clone());
            }
            self.publish(&metrics, led_term);
        }
        self.stop();
    }

    /// Proposes this leader's first entry, which also raises the gate to the floor. Sends `done` the term, and whether the
    /// entry was applied in it.
    fn commit_first_entry(&self, term: u64, done: mpsc::Sender<(u64, bool)>) {
        let (raft, member) = (self.raft.clone(), Arc::clone(&self.member));
        tokio::spawn(async move {
            let actions = [Action::Lead { node: member.node }, Action::Gate { version: FLOOR }];
            let applied = propose_own(&raft, &member, actions).await.is_some_and(|committed| committed == term);
            // The receiver is gone only after the group has stopped.
            let _ = done.send((term, applied)).await;
        });
    }

    fn publish(&self, metrics: &Metrics, led_term: Option<u64>) {
        let now = self.member.clock.boot_now();
        let excerpt = self.member.holding.excerpt.borrow().clone();
        let status = match excerpt {
            Some(mark) => describe_without_copy(&self.member, mark),
            None => describe(&self.member, metrics, led_term, now),
        };

        let mut was_serving = false;
        let serves = status.serving_term.is_some();
        // A reader that sees the end of serving must also see its recorded time, so both change under this lock.
        let mut contact = self.member.contact();
        self.status.send_if_modified(|current| {
            was_serving = current.serving_term.is_some();
            let changed = *current != status;
            *current = status;
            changed
        });
        if was_serving && !serves {
            contact.stopped_leading(self.member.clock.boot_now());
        }
    }

    fn stop(&self) {
        let mut contact = self.member.contact();
        self.status.send_modify(|status| {
            status.role = Role::Stopped;
            status.serving_term = None;
            status.leader = None;
        });
        contact.stopped_leading(self.member.clock.boot_now());
    }
}

/// Commits and applies an entry with only `actions`. Returns the term in which that happened.
pub(crate) async fn propose_own<const COUNT: usize>(
    raft: &Raft,
    member: &Member,
    actions: [Action; COUNT],
) -> Option<u64> {
    let command = |action| Command { id: CommandId(NodeId::generate().0.as_u128()), at: member.clock.now(), action };
    let bytes = Batch { commands: actions.map(command).into() }.encode().ok()?;
    let write = raft.client_write(EntryData(bytes.into()));
    match tokio::time::timeout(member.timing().group_lease * 2, write).await {
        Ok(Ok(response)) => Some(response.log_id.leader_id.term),
        Ok(Err(error)) => {
            tracing::info!(%error, "an internal entry was not committed");
            None
        }
        Err(_) => None,
    }
}

/// Whether `leader` made contact recently. openraft never forgets a leader, because its election timer is off. Without
/// this check, a lone node would report a dead leader forever.
fn is_heard(member: &Member, leader: NodeId, now: BootInstant) -> bool {
    let heard = member.contact().last_heard();
    heard.is_some_and(|(node, at)| node == leader && now.saturating_since(at) <= member.timing().group_lease * 2)
}

/// The status of a node with the excerpt `mark`. What its own consensus knows is out of date.
fn describe_without_copy(member: &Member, mark: ExcerptMark) -> Status {
    let term = member.contact().last_term().unwrap_or_default();
    Status {
        term,
        leader: member.syncing_leader(),
        epoch: member.epoch,
        superseded_by: member.superseded_by(),
        voter_sets: mark.voter_sets,
        learners: mark.learners,
        last_applied: Some(mark.index),
        ..Status::default()
    }
}

/// The status at `now`.
fn describe(member: &Member, metrics: &Metrics, led_term: Option<u64>, now: BootInstant) -> Status {
    let membership = metrics.membership_config.membership();
    let voter_sets: Vec<_> =
        membership.get_joint_config().iter().map(|set| set.iter().map(|voter| voter.0).collect()).collect();
    let term = metrics.current_term;
    let leads = metrics.state == ServerState::Leader;
    let followed_at = leads.then(|| member.acknowledgements().quorum_at(&voter_sets, member.node, term, now)).flatten();
    let superseded_by = member.superseded_by();
    let pledged_away = member.contact().forbids(Reign { term, node: member.node, run: member.run }).is_some();
    let is_followed = followed_at.is_some_and(|at| now.saturating_since(at) <= member.timing().group_lease);
    let is_leaving = superseded_by.is_some() || pledged_away || member.is_stepping_down(term);
    let serves = leads && is_followed && led_term == Some(term) && !is_leaving;
    Status {
        role: match metrics.state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        },
        term,
        leader: metrics
            .current_leader
            .map(|leader| leader.0)
            .filter(|leader| if *leader == member.node { is_followed } else { is_heard(member, *leader, now) }),
        serving_term: serves.then_some(term),
        epoch: member.epoch,
        superseded_by,
        voter_sets,
        learners: membership.learner_ids().map(|learner| learner.0).collect(),
        last_applied: metrics.last_applied.map(|id| id.index),
        is_followed,
    }
}
