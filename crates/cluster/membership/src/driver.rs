//! The gossip loop: one thread, one socket, two rings. It seals, sends, opens and keeps time. [`Swim`] makes every
//! decision.
//!
//! The loop reads pending packets before it fires timers. So a delayed node processes the replies before it suspects a
//! peer.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::keyring::Keyring;
use crate::metadata::Metadata;
use crate::metrics as names;
use crate::payload::Payload;
use crate::ring::Ring;
use crate::saver::MembershipSaver;
use crate::seal::{Opener, RejectReason, Sealer, ring_of};
use crate::swim::{Effect, Input, Swim};
use crate::view::{MemberState, View};
use crate::wan_transport::{ReceivedWanPacket, WanTransport};

mod probe;
mod wan;

use probe::Probes;
pub(crate) use wan::{WanSelf, inactive_member};

/// Packets read per turn before timers fire.
const PACKETS_PER_TURN: usize = 256;
/// Larger than any valid datagram, so that an oversized one is recognized by its length.
const RECEIVE_BYTES: usize = 2_048;
/// How long no packet could be opened before the keyring counts as stale.
const KEYRING_STALE_AFTER: Duration = Duration::from_secs(5);
/// How many packets must have failed in that time.
const KEYRING_STALE_PACKETS: u64 = 5;
/// Most known addresses in other sites.
const WAN_SEEDS_MAX: usize = 64;
/// Most packets from site links processed per turn.
const LINK_PACKETS_PER_TURN: usize = 64;

/// Commands from the handle.
#[derive(Debug)]
pub(crate) enum Command {
    /// Announce this node to an address.
    Announce(SocketAddr),
    /// Join or leave the ring between sites.
    SetWanParticipation(bool),
    /// Reconnect to other sites: announce to their members that seem down and to these addresses.
    Heal(Vec<SocketAddr>),
    /// Send leave messages, then reply.
    Leave(oneshot::Sender<()>),
    /// Measure the round trip to a node.
    Probe {
        /// The expected node.
        node: NodeId,
        /// Its address.
        address: SocketAddr,
        /// Receives the round trip time.
        answered: oneshot::Sender<Duration>,
    },
}

/// The driver's ends of the handle's channels.
pub(crate) struct DriverChannels {
    pub(crate) commands: mpsc::Receiver<Command>,
    pub(crate) published: watch::Receiver<Metadata>,
    pub(crate) keyring: watch::Receiver<Keyring>,
    pub(crate) banned: watch::Receiver<BTreeSet<NodeId>>,
    pub(crate) view: watch::Sender<Arc<View>>,
    pub(crate) wan_view: watch::Sender<Arc<View>>,
    pub(crate) wan_transport: watch::Receiver<Option<Arc<dyn WanTransport>>>,
    pub(crate) arrived: mpsc::Receiver<ReceivedWanPacket>,
    pub(crate) is_keyring_stale: watch::Sender<bool>,
}

/// This node's membership in one ring.
pub(crate) struct RingMember {
    /// `None` while this node is not in the ring.
    pub(crate) swim: Option<Swim>,
    pub(crate) sealer: Sealer,
    pub(crate) opener: Opener,
    pub(crate) datagram_bytes_max: usize,
}

/// The gossip loop.
pub(crate) struct Driver {
    socket: UdpSocket,
    lan: RingMember,
    wan: Option<RingMember>,
    wan_self: WanSelf,
    wan_seeds: Vec<SocketAddr>,
    channels: DriverChannels,
    saver: MembershipSaver,
    meters: DriverMetrics,
    started: Instant,
    opened_at: Duration,
    failed_since: u64,
    waiting_for_leave: Vec<oneshot::Sender<()>>,
    probes: Probes,
    is_finished: bool,
}

struct DriverMetrics {
    sent: Counter,
    received: Counter,
    turn_seconds: Histogram,
    late_seconds: Histogram,
    suspicion_percent: Gauge,
}

impl Driver {
    /// A loop over `socket`. The clocks of both rings start at `started`.
    pub(crate) fn new(
        socket: UdpSocket,
        rings: (RingMember, Option<RingMember>),
        wan_self: WanSelf,
        channels: DriverChannels,
        saver: MembershipSaver,
        started: Instant,
    ) -> Self {
        let meters = DriverMetrics {
            sent: counter!(names::PACKETS_SENT),
            received: counter!(names::PACKETS_RECEIVED),
            turn_seconds: histogram!(names::TURN_SECONDS),
            late_seconds: histogram!(names::LATE_SECONDS),
            suspicion_percent: gauge!(names::SUSPICION_PERCENT),
        };
        Self {
            socket,
            lan: rings.0,
            wan: rings.1,
            wan_self,
            wan_seeds: Vec::new(),
            channels,
            saver,
            meters,
            started,
            opened_at: Duration::ZERO,
            failed_since: 0,
            waiting_for_leave: Vec::new(),
            probes: Probes::default(),
            is_finished: false,
        }
    }

    /// Runs until this node has left or every handle is dropped.
    pub(crate) async fn run(mut self, first: Vec<Effect>) {
        // tokio sends nothing before the socket was reported writable.
        if let Err(error) = self.socket.writable().await {
            tracing::warn!(%error, "gossip socket is not writable yet");
        }
        self.carry_out(Ring::Lan, first);
        while !self.is_finished {
            let input = self.wait().await;
            let turn = Instant::now();
            self.read_packets();
            self.tick(Ring::Lan);
            self.tick(Ring::Wan);
            self.handle_wake(input);
            self.save_if_due();
            self.meters.turn_seconds.record(turn.elapsed().as_secs_f64());
        }
        // The port is free before anybody learns of the end.
        drop(self.socket);
        for waiting in self.waiting_for_leave {
            // The waiting task may have been cancelled.
            let _told = waiting.send(());
        }
    }

    fn handle_wake(&mut self, input: WakeReason) {
        match input {
            WakeReason::Readiness | WakeReason::Timer => {}
            WakeReason::Command(command) => self.command(command),
            WakeReason::Published => {
                let metadata = self.channels.published.borrow_and_update().clone();
                self.publish_to_other_sites(&metadata);
                self.step(Ring::Lan, Input::Publish(Box::new(metadata)));
            }
            WakeReason::Keyring => self.take_keyring(),
            WakeReason::Banned => {
                let banned = self.channels.banned.borrow_and_update().clone();
                for ring_member in std::iter::once(&mut self.lan).chain(&mut self.wan) {
                    ring_member.opener.ban(&banned);
                }
                self.step(Ring::Wan, Input::Ban(banned.clone()));
                self.step(Ring::Lan, Input::Ban(banned));
            }
            WakeReason::ReceivedWanPacket(first) => {
                self.arrived(&first);
                for _ in 1..LINK_PACKETS_PER_TURN {
                    let Ok(next) = self.channels.arrived.try_recv() else { break };
                    self.arrived(&next);
                }
            }
            WakeReason::Abandoned => self.is_finished = true,
        }
    }

    /// Fires the due timers of `ring`.
    fn tick(&mut self, ring: Ring) {
        let now = self.now();
        let due = self.ring_member(ring).and_then(|ring_member| ring_member.swim.as_ref()?.next_due());
        if let Some(due) = due.filter(|due| *due <= now) {
            self.meters.late_seconds.record((now - due).as_secs_f64());
            self.step(ring, Input::Tick);
        }
    }

    fn save_if_due(&mut self) {
        let now = self.now();
        if let Some(swim) = &self.lan.swim {
            self.saver.save_if_due(now, || swim.saved());
            self.meters.suspicion_percent.set(f64::from(swim.suspicion_percent()));
        }
    }

    async fn wait(&mut self) -> WakeReason {
        let rings = std::iter::once(&self.lan).chain(&self.wan);
        let due = rings.filter_map(|ring_member| ring_member.swim.as_ref()?.next_due()).min();
        let due = self.started + due.unwrap_or(Duration::from_secs(1));
        let channels = &mut self.channels;
        tokio::select! {
            // A readiness error is reported again, with its cause, by the next read.
            _readiness = self.socket.readable() => WakeReason::Readiness,
            () = tokio::time::sleep_until(due) => WakeReason::Timer,
            command = channels.commands.recv() => command.map_or(WakeReason::Abandoned, WakeReason::Command),
            Some(arrived) = channels.arrived.recv() => WakeReason::ReceivedWanPacket(arrived),
            Ok(()) = channels.published.changed() => WakeReason::Published,
            Ok(()) = channels.keyring.changed() => WakeReason::Keyring,
            Ok(()) = channels.banned.changed() => WakeReason::Banned,
        }
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn ring_member(&mut self, ring: Ring) -> Option<&mut RingMember> {
        match ring {
            Ring::Lan => Some(&mut self.lan),
            Ring::Wan => self.wan.as_mut(),
        }
    }

    /// Passes `input` to `ring`, if this node is in it.
    fn step(&mut self, ring: Ring, input: Input<'_>) {
        let now = self.now();
        if let Some(swim) = self.ring_member(ring).and_then(|ring_member| ring_member.swim.as_mut()) {
            let effects = swim.handle(now, input);
            self.carry_out(ring, effects);
        }
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Announce(address) => self.step(Ring::Lan, Input::Announce(address)),
            Command::SetWanParticipation(takes_part) => self.set_wan_participation(takes_part),
            Command::Heal(addresses) => self.heal(addresses),
            Command::Leave(done) => {
                self.waiting_for_leave.push(done);
                self.step(Ring::Wan, Input::Leave);
                self.step(Ring::Lan, Input::Leave);
            }
            // Bypasses the failure detector: a probe tests whether packets arrive, regardless of the detector's view.
            Command::Probe { node, address, answered } => {
                if let Some(request) = self.probes.start(node, answered) {
                    self.send(Ring::Lan, address, &request);
                }
            }
        }
    }

    fn take_keyring(&mut self) {
        let keyring = self.channels.keyring.borrow_and_update().clone().for_ring(Ring::Lan.byte());
        if let Err(error) = self.lan.sealer.set_keyring(&keyring) {
            tracing::error!(%error, "gossip keeps the old keyring");
            return;
        }
        tracing::info!(ring = keyring.ring(), primary = keyring.primary(), "gossip keyring replaced");
        self.lan.opener.set_keyring(keyring);
    }

    fn read_packets(&mut self) {
        let mut buffer = [0; RECEIVE_BYTES];
        for _ in 0..PACKETS_PER_TURN {
            match self.socket.try_recv_from(&mut buffer) {
                Ok((length, from)) => self.packet(from, buffer.get(..length).unwrap_or_default()),
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return,
                Err(error) => {
                    // Linux reports here that an earlier packet was not delivered. No error of this call affects the
                    // loop.
                    tracing::debug!(%error, "gossip socket reported an error");
                    counter!(names::DROPPED, names::REASON => "receive").increment(1);
                }
            }
        }
    }

    fn packet(&mut self, from: SocketAddr, packet: &[u8]) {
        // A packet of an unknown ring is rejected and counted by the site's own ring.
        let ring = ring_of(packet).and_then(Ring::of_byte).unwrap_or(Ring::Lan);
        self.packet_of(ring, from, packet);
    }

    fn packet_of(&mut self, ring: Ring, from: SocketAddr, packet: &[u8]) {
        let now = self.now();
        let Some(ring_member) =
            self.ring_member(ring).filter(|ring_member| ring == Ring::Lan || ring_member.swim.is_some())
        else {
            return counter!(names::DROPPED, names::REASON => "no_part").increment(1);
        };
        if packet.len() > ring_member.datagram_bytes_max {
            return counter!(names::DROPPED, names::REASON => "oversize").increment(1);
        }
        match (ring_member.opener.open(now, from.ip(), packet), ring) {
            (Ok(payload), Ring::Wan) => {
                self.meters.received.increment(1);
                self.step(Ring::Wan, Input::Packet { from, payload: &payload });
            }
            (Ok(payload), Ring::Lan) => {
                self.meters.received.increment(1);
                self.opened_at = now;
                self.failed_since = 0;
                self.channels
                    .is_keyring_stale
                    .send_if_modified(|is_keyring_stale| std::mem::replace(is_keyring_stale, false));
                if let Ok(Payload::Relay(packet)) = Payload::decode(&payload) {
                    return self.relay(packet);
                }
                self.probes.complete(&payload);
                self.step(Ring::Lan, Input::Packet { from, payload: &payload });
            }
            (Err(refusal), Ring::Wan) => {
                counter!(names::DECRYPT_FAILS, names::REASON => refusal.as_str()).increment(1);
            }
            (Err(refusal), Ring::Lan) => self.refused(now, refusal),
        }
    }

    fn refused(&mut self, now: Duration, refusal: RejectReason) {
        counter!(names::DECRYPT_FAILS, names::REASON => refusal.as_str()).increment(1);
        if matches!(refusal, RejectReason::UnknownKey | RejectReason::Forged) {
            self.failed_since = self.failed_since.saturating_add(1);
        }
        if self.failed_since >= KEYRING_STALE_PACKETS && now.saturating_sub(self.opened_at) >= KEYRING_STALE_AFTER {
            self.channels
                .is_keyring_stale
                .send_if_modified(|is_keyring_stale| !std::mem::replace(is_keyring_stale, true));
        }
    }

    fn carry_out(&mut self, ring: Ring, effects: Vec<Effect>) {
        for effect in effects {
            match (effect, ring) {
                (Effect::Send { to, payload }, _) => self.send(ring, to, &payload),
                (Effect::View(view), Ring::Lan) => self.publish(view),
                (Effect::View(view), Ring::Wan) => self.publish_wan(view),
                (Effect::Dropped(reason), _) => counter!(names::DROPPED, names::REASON => reason).increment(1),
                (Effect::Finished, Ring::Lan) => self.is_finished = true,
                (Effect::Finished, Ring::Wan) => self.wan_left(),
            }
        }
    }

    fn send(&mut self, ring: Ring, to: SocketAddr, payload: &[u8]) {
        let Some(ring_member) = self.ring_member(ring) else { return };
        let packet = match ring_member.sealer.seal(payload) {
            Ok(packet) => packet,
            Err(error) => {
                tracing::error!(%error, "gossip packet not sent");
                return;
            }
        };
        match ring {
            Ring::Lan => self.send_sealed(to, &packet),
            Ring::Wan => self.send_between_sites(to, &packet),
        }
    }

    fn send_sealed(&mut self, to: SocketAddr, packet: &[u8]) {
        match self.socket.try_send_to(packet, to) {
            Ok(_) => self.meters.sent.increment(1),
            Err(error) => {
                // The buffer is full or the address unreachable. Gossip repeats important messages.
                tracing::trace!(%error, %to, "gossip packet not sent");
                counter!(names::DROPPED, names::REASON => "send").increment(1);
            }
        }
    }

    fn publish(&mut self, view: Arc<View>) {
        for change in view.changes_since(&self.channels.view.borrow()) {
            crate::view::log(&change);
        }
        count(names::MEMBERS, &view);
        self.saver.changed();
        self.channels.view.send_replace(view);
    }

    fn publish_wan(&mut self, view: Arc<View>) {
        count(names::WAN_MEMBERS, &view);
        self.channels.wan_view.send_replace(view);
    }
}

fn count(metric: &'static str, view: &View) {
    use MemberState::{Alive, Down, Draining, Left, Suspect};
    for state in [Alive, Draining, Suspect, Down, Left] {
        let count = view.members().filter(|member| member.state == state).count();
        gauge!(metric, names::STATE => state.as_str()).set(count as f64);
    }
}

/// Why the loop woke up.
enum WakeReason {
    Readiness,
    Timer,
    Command(Command),
    Published,
    Keyring,
    Banned,
    ReceivedWanPacket(ReceivedWanPacket),
    Abandoned,
}
