//! Carries out the decisions of the [timekeeper](crate::timekeeper): compares the clocks of the members, proposes the
//! commands about time, and sets this node's clock of the site.
//!
//! A node that asks for a time also measures how long the reply takes, and drops a slow reply. Otherwise, a process
//! that was frozen would mistake an old reply for a wrong clock.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::site_clock::Reading;
use fleet_core::{BootInstant, Clock, NodeId};
use fleet_model::command::Action;
use fleet_model::time::command::TimeCommand;
use fleet_store::Store;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::consensus::Raft;
use crate::copies::EXCERPT_SYNC_EVERY;
use crate::leadership::propose_own;
use crate::member::Member;
use crate::network::exchange;
use crate::remembered::Remembered;
use crate::status::Status;
use crate::timekeeper::{LoggedTime, PROBATION, TOLERANCE, Witnesses};
use crate::wire::{Request, Response};

/// Time between two checks of the machine's clock and the log.
const TICK: Duration = Duration::from_millis(250);
/// Time between two rounds.
const ROUND_EVERY: Duration = Duration::from_secs(5);
/// Time between two rounds while the timekeeper has a doubt, such as a gap on probation.
const DOUBTFUL_ROUND_EVERY: Duration = Duration::from_millis(500);
/// Time between two questions to the system's time synchronization.
const SYNCHRONIZATION_EVERY: Duration = Duration::from_secs(10);

/// Asks the system for its time. The result is `None` unless a time server has recently confirmed it.
pub type SynchronizedTime = fn() -> Pin<Box<dyn Future<Output = Option<Reading>> + Send>>;

/// How a group treats wall clocks.
#[derive(Clone, Copy, Debug)]
pub struct TimeConfig {
    /// How long an unconfirmed gap is on probation, so that it fires no timers.
    pub probation: Duration,
    /// The system's time synchronization, if there is a way to ask it.
    pub synchronized_time: Option<SynchronizedTime>,
}

impl Default for TimeConfig {
    fn default() -> Self {
        Self { probation: PROBATION, synchronized_time: None }
    }
}

/// The task that runs the rounds of this node, as the leader or as a follower.
pub(crate) struct Timekeeping {
    pub(crate) member: Arc<Member>,
    pub(crate) raft: Raft,
    pub(crate) store: Store,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) synchronized_time: Option<SynchronizedTime>,
    pub(crate) remembered: Remembered<LoggedTime>,
}

impl Timekeeping {
    pub(crate) async fn run(mut self) {
        let mut last_round: Option<(Roles, BootInstant)> = None;
        let mut synchronization_asked_at = None;
        loop {
            let roles = Roles::of(&self.status.borrow());
            // The node restarts after a failure of its store.
            let Ok(logged) = self.logged() else { return };

            let own = self.member.clock.machine_reading();
            let has_doubt = self.member.timekeeper().has_doubt(own, &logged);
            let pause = if has_doubt { DOUBTFUL_ROUND_EVERY } else { ROUND_EVERY };
            let is_round_due =
                last_round.is_none_or(|(earlier, at)| earlier != roles || own.at.saturating_since(at) >= pause);

            if is_round_due {
                last_round = Some((roles, own.at));
                match roles {
                    Roles { serving_term: Some(term), .. } => {
                        let has_changed = self.lead(term, &mut synchronization_asked_at).await;
                        // One command often makes the next one due.
                        if has_changed {
                            last_round = None;
                            continue;
                        }
                    }
                    Roles { leader: Some(leader), .. } if leader != self.member.node => self.follow(leader).await,
                    _ => {}
                }
            }

            let change = self.status.wait_for(|status| status.is_stopped() || Roles::of(status) != roles);
            let is_stopped = |changed: Result<watch::Ref<'_, Status>, _>| !changed.is_ok_and(|now| !now.is_stopped());
            let tick = if has_doubt || self.member.holding.has_copy() { TICK } else { EXCERPT_SYNC_EVERY };
            if tokio::time::timeout(tick, change).await.is_ok_and(is_stopped) {
                return;
            }
        }
    }

    /// The log's time. An idle site does not read its store for it.
    fn logged(&mut self) -> Result<LoggedTime, fleet_store::Error> {
        let read = || LoggedTime::read(&self.store.reader(self.member.group)?);
        let logged = self.remembered.get(self.member.applied_index(&self.raft), read);
        logged.inspect_err(|error| tracing::error!(%error, "the site's time cannot be read"))
    }

    /// One round of the leader. Returns whether it has changed the log's time.
    async fn lead(&mut self, term: u64, synchronization_asked_at: &mut Option<BootInstant>) -> bool {
        let without_copy = self.member.recipients.lock().without_copy.clone();
        let others = self.ask_members(&without_copy).await;
        let synchronized = self.ask_synchronization(synchronization_asked_at).await;
        let Ok(logged) = self.logged() else { return false };

        let status = self.status.borrow().clone();
        let witnesses = Witnesses {
            leader: self.member.node,
            own: self.member.clock.machine_reading(),
            voters: status.voters(),
            learners: &status.learners | &without_copy,
            others,
        };
        let verdict = self.member.keep_time(|keeper| keeper.lead(&witnesses, synchronized, &logged));

        let Some(command) = verdict.command else {
            if verdict.hands_over && self.member.step_down(term) {
                tracing::warn!(clock = %witnesses.own.time, "the other voters do not believe this node's clock");
            }
            return false;
        };

        announce(command, &logged, self.member.clock.now());
        // A failed proposal is repeated in the next round.
        let is_applied = propose_own(&self.raft, &self.member, [Action::Time(command)]).await.is_some();

        // The index of the last applied entry may not be published yet.
        self.remembered = Remembered::default();
        is_applied && self.logged().is_ok_and(|later| later.timeline != logged.timeline)
    }

    async fn follow(&mut self, leader: NodeId) {
        let asked_at = self.member.clock.boot_now();
        let reply = exchange(&self.member, leader, Request::SiteTime, self.member.timing().group_lease).await;
        let own = self.member.clock.machine_reading();
        if let (Ok(Response::SiteTime(Some(reply))), Ok(logged)) = (reply, self.logged()) {
            self.member.keep_time(|keeper| keeper.follow(reply, asked_at, own, &logged));
        }
    }

    /// The wall clocks of the members and of the nodes `without_copy` that reply in time.
    async fn ask_members(&self, without_copy: &BTreeSet<NodeId>) -> BTreeMap<NodeId, Reading> {
        let mut members = self.status.borrow().voters();
        members.extend(&self.status.borrow().learners);
        members.extend(without_copy);
        members.remove(&self.member.node);

        let mut calls = JoinSet::new();
        for node in members {
            calls.spawn(ask_clock(Arc::clone(&self.member), node));
        }
        calls.join_all().await.into_iter().flatten().collect()
    }

    async fn ask_synchronization(&self, asked_at: &mut Option<BootInstant>) -> Option<Reading> {
        let ask = self.synchronized_time?;
        let own = self.member.clock.machine_reading();
        let is_recent = asked_at.is_some_and(|at| own.at.saturating_since(at) < SYNCHRONIZATION_EVERY);
        if is_recent || !self.member.timekeeper().needs_confirmation(own) {
            return None;
        }

        *asked_at = Some(own.at);
        ask().await
    }
}

/// The current leader, and the term if that is this node. A change starts a round at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Roles {
    leader: Option<NodeId>,
    serving_term: Option<u64>,
}

impl Roles {
    fn of(status: &Status) -> Self {
        Self { leader: status.leader, serving_term: status.serving_term }
    }
}

/// The wall clock of `node`, dated to the middle of the round trip. `None` if the reply is missing or too slow.
async fn ask_clock(member: Arc<Member>, node: NodeId) -> Option<(NodeId, Reading)> {
    let asked_at = member.clock.boot_now();
    let reply = exchange(&member, node, Request::WallClock, member.timing().group_lease).await;
    let Ok(Response::WallClock(time)) = reply else { return None };

    let uncertainty = member.clock.boot_now().saturating_since(asked_at) / 2;
    (uncertainty < TOLERANCE / 4).then_some((node, Reading { time, at: asked_at.saturating_add(uncertainty) }))
}

/// Logs the commands that an operator should know about.
fn announce(command: TimeCommand, logged: &LoggedTime, now: fleet_core::Timestamp) {
    match (command, logged.timeline.and_then(|timeline| timeline.gap)) {
        (TimeCommand::SetBack { from }, _) => tracing::warn!(%from, to = %now, "the site's time is set back"),
        (TimeCommand::AcceptGap { is_proven, .. }, Some(gap)) => {
            tracing::info!(from = %gap.from, to = %gap.to, confirmed = is_proven, "the site accepts a gap in its time");
        }
        _ => {}
    }
}
