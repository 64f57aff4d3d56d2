//! Failure detection and metadata distribution as a pure state machine: `handle(now, input) -> effects`.
//!
//! It has no socket, no clock and no randomness except its seed, so one thread can simulate a fleet of hundreds.
//! Invariants: timers fire in order of their due times; `now` never decreases; each view has a greater revision than
//! the last; the versions of this node's metadata only grow.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use foca::{AccumulatingRuntime, Foca, OwnedNotification, PostcardCodec};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::health::LocalHealth;
use crate::identity::Identity;
use crate::metadata::{Metadata, MetadataVersion, NodeState};
use crate::payload::Payload;
use crate::profile::{DetectorConditions, Profile};
use crate::saved::SavedMember;
use crate::table::{BroadcastHandler, MetadataTable};
use crate::timers::{TimerKey, TimerQueue};
use crate::view::View;

mod contact;
mod own_metadata;
mod pace;
mod rest;
mod suspicion;
mod view_update;

/// Interval of the checks that foca's timers do not cover.
const HOUSEKEEPING: Duration = Duration::from_millis(100);
/// Detector timers and housekeeping fire at multiples of this, so that an idle node wakes up less often.
const TIMER_ALIGNMENT: Duration = Duration::from_millis(50);
/// How much earlier than requested an aligned timer may fire. Requested times lie slightly past a multiple, because the
/// previous timer fired slightly late.
const EARLY_MAX: Duration = Duration::from_millis(5);
/// How long after the last join the membership counts as unstable.
const UNSTABLE_AFTER_JOIN: Duration = Duration::from_secs(3);
/// When to contact a member again that was reported down. One successful contact ends a false report.
const DOWN_RETRY_DELAYS: [Duration; 3] =
    [Duration::from_millis(300), Duration::from_millis(1_000), Duration::from_millis(3_000)];
/// Number of leave messages.
const LEAVE_MESSAGES: u32 = 4;
/// Interval between leave messages.
const LEAVE_INTERVAL: Duration = Duration::from_millis(30);

/// Initial state of the machine.
#[derive(Clone, Debug)]
pub struct SwimConfig {
    /// This node with its public address and new incarnation.
    pub identity: Identity,
    /// Timing and packet size.
    pub profile: Profile,
    /// Addresses to contact while no member is known.
    pub seeds: Vec<SocketAddr>,
    /// Members saved before the restart.
    pub saved: Vec<SavedMember>,
    /// This node's initial metadata.
    pub metadata: Metadata,
    /// Seed of all random choices.
    pub random_seed: u64,
}

/// Inputs of the machine.
#[derive(Clone, Debug)]
pub enum Input<'a> {
    /// An opened packet arrived.
    Packet {
        /// The sender.
        from: SocketAddr,
        /// Its payload.
        payload: &'a [u8],
    },
    /// Time passed.
    Tick,
    /// Contact this address now and whenever no active member has it.
    Announce(SocketAddr),
    /// Contact members that seem down, because a link to them is back.
    ContactDown,
    /// Ignore these nodes; they were removed from the fleet.
    Ban(BTreeSet<NodeId>),
    /// This node's metadata changed.
    Publish(Box<Metadata>),
    /// Leave the ring.
    Leave,
}

/// Outputs of the machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Seal and send a packet.
    Send {
        /// The destination.
        to: SocketAddr,
        /// Its payload.
        payload: Vec<u8>,
    },
    /// The view changed.
    View(Arc<View>),
    /// Received data was dropped; the reason is for the metrics.
    Dropped(&'static str),
    /// The leave messages are sent; no further effects follow.
    Finished,
}

/// Entries of the timer queue.
#[derive(Debug)]
enum SwimTimer {
    /// A timer of foca.
    Detector(foca::Timer<Identity>),
    /// The suspicion timeout. It is extended if this node was blocked after `started`.
    Suspicion { timer: foca::Timer<Identity>, started: Duration, blocked_before: Duration },
    /// Housekeeping is due.
    Housekeeping,
    /// Contact a member again that was reported down.
    RetryDown { member: Identity, attempt: usize },
    /// Send another leave message.
    LeaveMessage { left: u32 },
}

/// The state machine.
pub struct Swim {
    foca: Foca<Identity, PostcardCodec, StdRng, BroadcastHandler>,
    runtime: AccumulatingRuntime<Identity>,
    timers: TimerQueue<SwimTimer>,
    rest: rest::Rest,
    pace: pace::Pace,
    removals: BTreeMap<NodeId, TimerKey>,
    suspects_to_notify: BTreeSet<NodeId>,
    notify_suspects_at: Duration,
    banned: BTreeSet<NodeId>,
    table: Rc<RefCell<MetadataTable>>,
    health: LocalHealth,
    profile: Profile,
    configured_for: DetectorConditions,
    settled_at: Duration,
    own: own_metadata::OwnMetadata,
    contacts: contact::Contacts,
    random: StdRng,
    /// Each node aligns its timers to its own phase, so that not all nodes act at once.
    timer_phase: Duration,
    view: Arc<View>,
    view_is_stale: bool,
    is_leaving: bool,
}

impl Swim {
    /// Creates the machine at `now` and returns its first effects.
    pub fn new(config: SwimConfig, now: Duration) -> (Self, Vec<Effect>) {
        let table = Rc::new(RefCell::new(MetadataTable::new(config.identity.node)));
        let mut random = StdRng::seed_from_u64(config.random_seed);
        let detector_random = StdRng::seed_from_u64(random.random());
        let configured_for = DetectorConditions { members: 1, suspicion_percent: 100, is_settling: true };
        let foca = Foca::with_custom_broadcast(
            config.identity,
            config.profile.foca_config(configured_for),
            detector_random,
            PostcardCodec,
            BroadcastHandler(Rc::clone(&table)),
        );
        let mut swim = Self {
            foca,
            runtime: AccumulatingRuntime::new(),
            timers: TimerQueue::new(),
            rest: rest::Rest::default(),
            pace: pace::Pace::USUAL,
            removals: BTreeMap::new(),
            suspects_to_notify: BTreeSet::new(),
            notify_suspects_at: Duration::ZERO,
            banned: BTreeSet::new(),
            table,
            health: LocalHealth::default(),
            profile: config.profile,
            configured_for,
            settled_at: now + UNSTABLE_AFTER_JOIN,
            own: own_metadata::OwnMetadata::new(config.metadata),
            contacts: contact::Contacts::new(config.seeds, &config.saved),
            timer_phase: now + TIMER_ALIGNMENT.mul_f64(random.random_range(0.0..1.0)),
            random,
            view: Arc::new(View::new(config.identity.node, 0, BTreeMap::new())),
            view_is_stale: true,
            is_leaving: false,
        };
        let mut effects = Vec::new();
        swim.publish_own(now);
        swim.resume(&config.saved, &mut effects);
        let first = HOUSEKEEPING.mul_f64(swim.random.random_range(0.5..1.5));
        swim.timers.push(now + first, SwimTimer::Housekeeping);
        swim.contact(now, &mut effects);
        swim.finish_input(now, &mut effects);
        (swim, effects)
    }

    /// Processes one input at `now`.
    pub fn handle(&mut self, now: Duration, input: Input<'_>) -> Vec<Effect> {
        let mut effects = Vec::new();
        match input {
            Input::Packet { from, payload } if !self.is_leaving => self.packet(now, from, payload, &mut effects),
            Input::Packet { .. } => {}
            Input::Tick => self.tick(now, &mut effects),
            Input::Announce(address) => {
                self.contacts.add_seed(address);
                self.send(address, Payload::IdentityRequest, &mut effects);
            }
            Input::ContactDown => self.contact_down(&mut effects),
            Input::Ban(nodes) => {
                self.banned = nodes;
                self.view_is_stale = true;
            }
            Input::Publish(metadata) => {
                self.own.set(*metadata);
                self.publish_own_if_due(now);
            }
            Input::Leave if !self.is_leaving => {
                self.is_leaving = true;
                self.own.set_state(NodeState::Left);
                self.publish_own(now);
                self.send_leave(now, LEAVE_MESSAGES, &mut effects);
            }
            Input::Leave => {}
        }
        self.finish_input(now, &mut effects);
        effects
    }

    /// When the next [`Input::Tick`] is due.
    pub fn next_due(&self) -> Option<Duration> {
        self.timers.next_due(|at, timer| self.rest.wake_time(at, timer, self.members()))
    }

    /// The current view.
    pub fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// This node's current identity. Its incarnation grows if other members declared it down.
    pub fn identity(&self) -> &Identity {
        self.foca.identity()
    }

    /// The current suspicion timeout in percent of a healthy node's timeout.
    pub fn suspicion_percent(&self) -> u32 {
        self.health.suspicion_percent().max(100 * self.pace_factor())
    }

    /// The number of active members, including this node.
    fn members(&self) -> usize {
        self.foca.num_members() + 1
    }

    fn packet(&mut self, now: Duration, from: SocketAddr, payload: &[u8], effects: &mut Vec<Effect>) {
        match Payload::decode(payload) {
            Ok(Payload::Swim(data)) => match self.foca.handle_data(data, &mut self.runtime) {
                Ok(()) => {
                    if let Some(reply) = self.rest.received(now, data) {
                        self.pace.note(reply);
                    }
                }
                Err(_) => effects.push(Effect::Dropped("swim")),
            },
            Ok(Payload::IdentityRequest) => self.send(from, Payload::Identity(*self.foca.identity()), effects),
            Ok(Payload::Identity(identity)) if identity.node != self.identity().node => {
                self.announce(identity, effects)
            }
            Ok(Payload::Identity(_)) => {}
            Ok(Payload::MetadataRequest) => {
                if let Some(item) = self.own.item() {
                    let item = item.to_vec();
                    self.send(from, Payload::Metadata(&item), effects);
                }
            }
            Ok(Payload::Metadata(item)) => {
                self.table.borrow_mut().receive(item);
            }
            Ok(Payload::Suspicion(notice)) => self.refute(notice, effects),
            // Handled by the driver; invalid between sites.
            Ok(Payload::Relay(_)) => effects.push(Effect::Dropped("pass")),
            Err(reason) => effects.push(Effect::Dropped(reason)),
        }
    }

    fn tick(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        if let Some(due) = self.next_due().filter(|due| *due <= now) {
            self.health.observe(now, now - due);
        }
        while let Some(waiting) = self.timers.pop_due(now) {
            match waiting {
                SwimTimer::Detector(timer) => self.detector_timer(timer, effects),
                SwimTimer::Suspicion { timer, .. } if self.is_refuted(&timer) => self.pace.slow_down(),
                SwimTimer::Suspicion { timer, started, blocked_before } => {
                    let usual = self.profile.suspicion();
                    let by_health = self.health.suspicion_end(started, blocked_before, usual);
                    let ends_at = by_health.max(started + usual * self.pace_factor());
                    if ends_at > now {
                        self.timers.push(ends_at, SwimTimer::Suspicion { timer, started, blocked_before });
                    } else {
                        self.detector_timer(timer, effects);
                    }
                }
                SwimTimer::Housekeeping => {
                    self.timers.push(align(now + HOUSEKEEPING, self.timer_phase), SwimTimer::Housekeeping);
                    self.housekeeping(now, effects);
                }
                SwimTimer::RetryDown { member, attempt } => self.retry_down(now, member, attempt, effects),
                SwimTimer::LeaveMessage { left } => self.send_leave(now, left, effects),
            }
            self.drain(now, effects);
        }
    }

    fn detector_timer(&mut self, timer: foca::Timer<Identity>, effects: &mut Vec<Effect>) {
        if self.foca.handle_timer(timer, &mut self.runtime).is_err() {
            effects.push(Effect::Dropped("timer"));
        }
    }

    fn housekeeping(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        if self.is_leaving {
            return;
        }
        self.publish_own_if_due(now);
        self.repeat_own_if_due(now);
        self.contact_if_due(now, effects);
        self.request_metadata_if_due(now, effects);
        self.contact_down_if_due(now, effects);
        self.notify_suspects_if_due(now, effects);
        // Joins and failures update the view immediately. Metadata changes and suspicions have no notification and are
        // detected here.
        let has_metadata_news = self.table.borrow_mut().take_changed();
        let may_be_outdated = self.rest.begin() || self.foca.num_members() == 0;
        self.view_is_stale |= has_metadata_news || may_be_outdated && self.is_view_outdated();
    }

    /// Executes foca's requests until none are left, then updates the view.
    fn finish_input(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        self.drain(now, effects);
        self.end_rest_for_news(now);
        let rejected = self.table.borrow_mut().take_rejected();
        effects.extend(rejected.into_iter().map(Effect::Dropped));
        if self.view_is_stale {
            self.update_view(effects);
        }
    }

    fn drain(&mut self, now: Duration, effects: &mut Vec<Effect>) {
        while let Some(notification) = self.runtime.to_notify() {
            self.notified(now, notification);
        }
        while let Some((to, data)) = self.runtime.to_send() {
            self.rest.sent(now, &data);
            self.send(to.address, Payload::Swim(&data), effects);
        }
        while let Some((after, timer)) = self.runtime.to_schedule() {
            self.schedule(now, after, timer);
        }
        self.reconfigure(now);
    }

    fn notified(&mut self, now: Duration, notification: OwnedNotification<Identity>) {
        self.view_is_stale = true;
        match notification {
            OwnedNotification::MemberUp(_) => {
                self.own.repeat_soon(now);
                self.contacts.request_metadata_soon(now);
                self.settled_at = now + UNSTABLE_AFTER_JOIN;
            }
            OwnedNotification::MemberDown(member) if !self.is_leaving => {
                self.timers.push(now + DOWN_RETRY_DELAYS[0], SwimTimer::RetryDown { member, attempt: 0 });
            }
            OwnedNotification::Rejoin(_) => {
                self.publish_own(now);
                self.contacts.contact_down_soon(now);
            }
            _ => {}
        }
    }

    fn schedule(&mut self, now: Duration, after: Duration, timer: foca::Timer<Identity>) {
        let at = now + after;
        match timer {
            foca::Timer::RemoveDown(member) => {
                let key = self.timers.push(at, SwimTimer::Detector(foca::Timer::RemoveDown(member)));
                if let Some(earlier) = self.removals.insert(member.node, key) {
                    self.timers.cancel(earlier);
                }
            }
            timer @ foca::Timer::ChangeSuspectToDown { member_id: suspect, .. } => {
                self.suspects_to_notify.insert(suspect.node);
                let blocked_before = self.health.blocked();
                self.timers.push(at, SwimTimer::Suspicion { timer, started: now, blocked_before });
            }
            timer => {
                let paced = now + after * self.pace_factor();
                self.timers.push(align(paced, self.timer_phase), SwimTimer::Detector(timer));
            }
        }
    }

    /// Adapts foca's configuration to the number of members and this node's health.
    fn reconfigure(&mut self, now: Duration) {
        let conditions = DetectorConditions {
            members: self.members(),
            suspicion_percent: self.health.suspicion_percent(),
            is_settling: now < self.settled_at,
        };
        let is_news = conditions != self.configured_for;
        if is_news && self.foca.set_config(self.profile.foca_config(conditions)).is_ok() {
            self.configured_for = conditions;
        }
    }

    fn retry_down(&mut self, now: Duration, member: Identity, attempt: usize, effects: &mut Vec<Effect>) {
        let is_still_down = self.foca.iter_membership_state().any(|known| {
            known.id().node == member.node
                && known.id().incarnation == member.incarnation
                && known.state() == foca::State::Down
        });
        if !is_still_down || self.is_leaving {
            return;
        }
        self.announce(member, effects);
        if let Some(pause) = DOWN_RETRY_DELAYS.get(attempt + 1) {
            self.timers.push(now + *pause, SwimTimer::RetryDown { member, attempt: attempt + 1 });
        }
    }

    fn send_leave(&mut self, now: Duration, left: u32, effects: &mut Vec<Effect>) {
        self.add_own_broadcast();
        if left == 0 || self.foca.leave_cluster(&mut self.runtime).is_err() {
            effects.push(Effect::Finished);
        } else {
            self.timers.push(now + LEAVE_INTERVAL, SwimTimer::LeaveMessage { left: left - 1 });
        }
    }

    fn send(&self, to: SocketAddr, payload: Payload<'_>, effects: &mut Vec<Effect>) {
        effects.extend(payload.encode().map(|payload| Effect::Send { to, payload }));
    }

    fn announce(&mut self, member: Identity, effects: &mut Vec<Effect>) {
        if self.banned.contains(&member.node) {
            return;
        }
        if self.foca.announce(member, &mut self.runtime).is_err() {
            effects.push(Effect::Dropped("announce"));
        }
    }

    fn own_version(&self, counter: u64) -> MetadataVersion {
        MetadataVersion { incarnation: self.identity().incarnation, counter }
    }

    /// A random duration near `pause`, so that nodes started together do not act in step.
    fn jittered(&mut self, pause: Duration) -> Duration {
        pause.mul_f64(self.random.random_range(0.8..1.2))
    }
}

/// The aligned due time of a timer requested for `at`, in the phase of `first`.
fn align(at: Duration, first: Duration) -> Duration {
    let steps = at.saturating_sub(first + EARLY_MAX).as_micros().div_ceil(TIMER_ALIGNMENT.as_micros());
    first + TIMER_ALIGNMENT * u32::try_from(steps).unwrap_or(u32::MAX)
}

impl std::fmt::Debug for Swim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Swim").field("identity", self.identity()).field("members", &self.foca.num_members()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_are_aligned_and_at_most_slightly_early() {
        let micros = Duration::from_micros;
        for (at, due) in
            [(0, 0), (50_000, 50_000), (50_300, 50_000), (55_000, 50_000), (55_001, 100_000), (80_000, 100_000)]
        {
            assert_eq!(align(micros(at), Duration::ZERO), micros(due), "{at}");
            assert_eq!(align(micros(at + 7), micros(7)), micros(due + 7), "{at}");
        }
        let month = Duration::from_secs(30 * 24 * 3_600);
        assert_eq!(align(month, Duration::ZERO), month);
    }
}
