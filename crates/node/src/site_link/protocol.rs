//! One end of a link as a pure state machine. Its inputs are frames, calls, responses and the time; its outputs are
//! commands and frames. Both ends are equal, whichever dialled.
//!
//! An end without calls may *rest*: it announces that its keep-alives are rare now. A caller expects frequent frames all the same,
//! so it notices a dead link as quickly as without the rest.
//!
//! Invariants: no frame is processed before the other side's hello; each call ends exactly once, at the latest with the
//! link; at most [`CALLS_MAX`] calls per topic are pending in each direction.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::floors::LINK_FLOOR;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_store::Payload;

use super::frame::{CallNumber, Failure, Frame, GossipPacket, Hello, Part, Piece, SiteReport};
use super::inbox::{Inbox, PieceResult};
use super::outbox::{Outbox, Withdrawn};
use super::stats::{LinkStats, Traffic};
use crate::ports::SiteTopic;

/// The newest version of the protocol.
pub const LINK_VERSION: u16 = 2;
/// The first version with hubs and rests.
const HUBS_VERSION: u16 = 2;
/// Why a link to a site below [`LINK_FLOOR`] is closed.
pub const BELOW_LINK_FLOOR: &str = "it runs a release before 0.4.0; its jobs wait until it is upgraded";
const _: () = assert!(LINK_FLOOR == 18, "name the new release in `BELOW_LINK_FLOOR`");
/// Largest message, bytes.
pub(super) const MESSAGE_BYTES_MAX: usize = fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
/// Most pending calls per topic and direction.
pub(super) const CALLS_MAX: usize = 16;
/// Most queued rejections per topic; a side that respects [`CALLS_MAX`] causes none.
const REFUSALS_MAX: usize = 4 * CALLS_MAX;
/// A side that has sent nothing for this long sends a keep-alive.
pub(super) const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// A link without received frames for this long is closed.
pub(super) const SILENCE_MAX: Duration = KEEP_ALIVE.saturating_mul(3);
/// How much later than a keep-alive a resting side sends its next frame. Some routers forget a connection after 30 s.
pub(super) const REST: Duration = Duration::from_secs(23);
/// A link that accepts no frame for this long is closed; even a slow link accepts one earlier.
pub(super) const STALLED_MAX: Duration = SILENCE_MAX.saturating_mul(2);

/// Timeout of a call without progress, and its total timeout.
const fn timeouts(topic: SiteTopic) -> (Duration, Duration) {
    match topic {
        SiteTopic::Client => (Duration::from_secs(10), Duration::from_secs(30)),
        SiteTopic::Courier | SiteTopic::Tunnel | SiteTopic::Hub | SiteTopic::Registry | SiteTopic::Catalog => {
            (Duration::from_secs(30), Duration::from_secs(300))
        }
    }
}

/// Commands for the driver.
#[derive(Debug)]
pub enum Command {
    /// The other side identified itself; calls are possible from now on.
    Opened(Hello),
    /// Process this request and pass the response to [`Protocol::answer`].
    Asked {
        /// Number of the call.
        call: u64,
        /// Its topic.
        topic: SiteTopic,
        /// The request.
        message: Payload,
    },
    /// The caller cancelled this call.
    Abandoned {
        /// Its number.
        call: u64,
    },
    /// A call of this side ended.
    Answered {
        /// Its number.
        call: u64,
        /// Its result.
        outcome: Result<Payload, Error>,
    },
    /// The other site sent a report.
    Reported(SiteReport),
    /// A gossip packet arrived.
    Packet(GossipPacket),
    /// Close the link for this reason; always the last command.
    Close(&'static str),
}

/// A pending call of this side.
#[derive(Debug)]
struct Pending {
    topic: SiteTopic,
    began: Duration,
    progress: Duration,
}

/// One end of a link.
#[derive(Debug)]
pub struct Protocol {
    own_site: SiteName,
    /// The site authenticated by the other side's certificate.
    certified_site: SiteName,
    peer: Option<Hello>,
    /// The hello of a side whose release is not known yet. The link opens with its first report.
    unjudged: Option<Hello>,
    pending: BTreeMap<CallNumber, Pending>,
    serving: BTreeMap<CallNumber, SiteTopic>,
    last_call: CallNumber,
    inbox: Inbox,
    outbox: Outbox,
    /// When the other side counts as silent.
    silent_at: Duration,
    /// When this side sends a keep-alive.
    keep_alive_at: Duration,
    may_rest: bool,
    silence_max: Duration,
    is_closed: bool,
    stats: LinkStats,
}

impl Protocol {
    /// Creates an end at `now` that sends `hello` to a node of `certified_site`.
    pub fn new(now: Duration, hello: Hello, certified_site: SiteName) -> Self {
        let own_site = hello.site.clone();
        let mut outbox = Outbox::new();
        outbox.push_control(Frame::Hello(hello));
        Self {
            own_site,
            certified_site,
            peer: None,
            unjudged: None,
            pending: BTreeMap::new(),
            serving: BTreeMap::new(),
            last_call: 0,
            inbox: Inbox::default(),
            outbox,
            silent_at: now + SILENCE_MAX,
            keep_alive_at: now + KEEP_ALIVE,
            may_rest: false,
            silence_max: SILENCE_MAX,
            is_closed: false,
            stats: LinkStats::default(),
        }
    }

    /// The same end in a tunnel, whose frames wait for two other links, and for the next hub if one of them is lost.
    #[must_use]
    pub fn in_tunnel(self) -> Self {
        let longer = SILENCE_MAX * 3;
        Self { silence_max: self.silence_max + longer, silent_at: self.silent_at + longer, ..self }
    }

    /// Sets whether this side rests while there are no calls.
    pub fn allow_rest(&mut self, may_rest: bool) {
        self.may_rest = may_rest;
    }

    fn peer_knows_hubs(&self) -> bool {
        self.peer.as_ref().is_some_and(|peer| peer.version >= HUBS_VERSION)
    }

    /// Calls the other side. The result follows as [`Command::Answered`] with the returned number.
    ///
    /// # Errors
    /// `Unavailable` before the other side's hello, `InvalidInput` for a message that is too large, `ResourceExhausted`
    /// for too many pending calls of the topic, `Unsupported` for a topic that the other side does not know.
    pub fn ask(&mut self, now: Duration, topic: SiteTopic, message: Payload) -> Result<u64, Error> {
        let site = match &self.peer {
            Some(peer) if !self.is_closed => &peer.site,
            _ => return Err(Error::new(ErrorKind::Unavailable, "call another site: the link is not open")),
        };
        if matches!(topic, SiteTopic::Hub | SiteTopic::Tunnel) && !self.peer_knows_hubs() {
            return Err(Error::new(ErrorKind::Unsupported, format!("call site {site}: its release knows no hubs")));
        }
        if message.as_slice().len() > MESSAGE_BYTES_MAX {
            let (bytes, max) = (message.as_slice().len(), MESSAGE_BYTES_MAX);
            return Err(Error::new(
                ErrorKind::InvalidInput,
                format!("call site {site}: the message has {bytes} bytes, the limit is {max}"),
            ));
        }
        if self.pending.values().filter(|call| call.topic == topic).count() >= CALLS_MAX {
            return Err(Error::new(
                ErrorKind::ResourceExhausted,
                format!("call site {site}: {CALLS_MAX} calls are pending"),
            )
            .with_retry_after(Duration::from_secs(1)));
        }

        self.silent_at = self.silent_at.min(now + self.silence_max);
        self.last_call += 1;
        self.pending.insert(self.last_call, Pending { topic, began: now, progress: now });
        self.outbox.push_message(topic, self.last_call, Part::Ask(topic), message);
        Ok(self.last_call)
    }

    /// Cancels a call.
    pub fn cancel(&mut self, call: u64) {
        let Some(pending) = self.pending.remove(&call) else { return };
        self.inbox.drop_response(call);
        if self.outbox.withdraw_request(pending.topic, call) == Withdrawn::Sent {
            self.outbox.push_control(Frame::Cancel { call });
        }
    }

    /// Sends the response to a [`Command::Asked`]. Ignored if the call was cancelled.
    pub fn answer(&mut self, call: u64, answer: Result<Payload, Error>) {
        let Some(topic) = self.serving.get(&call).copied() else { return };
        let (part, bytes) = match answer {
            Ok(bytes) if bytes.as_slice().len() <= MESSAGE_BYTES_MAX => (Part::Answer, bytes),
            Ok(bytes) => {
                let length = bytes.as_slice().len();
                let message =
                    format!("respond to another site: {length} bytes exceed the limit of {MESSAGE_BYTES_MAX}");
                (Part::Refusal, Failure::of(&Error::new(ErrorKind::ResourceExhausted, message)).encode())
            }
            Err(error) => (Part::Refusal, Failure::of(&error).encode()),
        };
        self.outbox.push_message(topic, call, part, bytes);
    }

    /// Sends this site's report.
    pub fn report(&mut self, report: SiteReport) {
        self.outbox.set_report(report);
    }

    /// Queues a gossip packet.
    pub fn packet(&mut self, packet: GossipPacket) {
        self.outbox.push_packet(packet);
    }

    /// Number of dropped gossip packets.
    pub fn packets_dropped(&self) -> u64 {
        self.outbox.packets_dropped()
    }

    /// Traffic and state of the link.
    pub fn stats(&self) -> LinkStats {
        let mut stats = self.stats;
        self.outbox.measure(&mut stats);
        stats
    }

    /// Kind and size of the message part in `frame`; `None` for control frames. `served` states whether its responses
    /// are from this side.
    fn traffic(&self, frame: &Frame, served: bool) -> Option<(Traffic, u64)> {
        match frame {
            Frame::Packet(packet) => Some((Traffic::Gossip, packet.sealed.as_slice().len() as u64)),
            Frame::Piece(piece) => {
                let topic = match piece.part {
                    Part::Ask(topic) => Some(topic),
                    _ if served => self.serving.get(&piece.call).copied(),
                    _ => self.pending.get(&piece.call).map(|call| call.topic),
                };
                Some((Traffic::Topic(topic?), piece.bytes.as_slice().len() as u64))
            }
            _ => None,
        }
    }

    /// Processes a frame from the other side.
    pub fn take(&mut self, now: Duration, frame: Frame) -> Vec<Command> {
        if self.is_closed {
            return Vec::new();
        }
        let is_resting = frame == Frame::Resting && self.pending.is_empty();
        self.silent_at = now + self.silence_max + if is_resting { REST } else { Duration::ZERO };
        if let Some((traffic, bytes)) = self.traffic(&frame, false) {
            self.stats.flow_mut(traffic).received_bytes += bytes;
        }
        let mut commands = Vec::new();
        match (&self.peer, frame) {
            (None, Frame::Hello(hello)) => self.opened(hello, &mut commands),
            (None, _) => self.close("the first frame is not a hello", &mut commands),
            (Some(_), Frame::Hello(_)) => self.close("received a second hello", &mut commands),
            (Some(_), Frame::Report(report)) => self.reported(report, &mut commands),
            (Some(_), Frame::Piece(piece)) => self.piece(now, &piece, &mut commands),
            (Some(_), Frame::Received { bytes }) => {
                if !self.outbox.acknowledged(now, bytes) {
                    self.close("the other side acknowledged more than was sent", &mut commands);
                }
            }
            (Some(_), Frame::Cancel { call }) => {
                self.inbox.drop_request(call);
                if let Some(topic) = self.serving.remove(&call) {
                    self.outbox.withdraw_response(topic, call);
                    commands.push(Command::Abandoned { call });
                }
            }
            (Some(_), Frame::Packet(packet)) => commands.push(Command::Packet(packet)),
            (Some(_), Frame::KeepAlive | Frame::Resting) => {}
        }
        commands
    }

    fn opened(&mut self, hello: Hello, commands: &mut Vec<Command>) {
        if hello.site == self.own_site {
            self.close("the other side belongs to this site", commands);
        } else if hello.site != self.certified_site {
            self.close("the hello names another site than the certificate", commands);
        } else {
            self.peer = Some(hello.clone());
            // Releases 0.1.0 to 0.4.0 have the same hello. Only their first report tells them apart.
            if self.peer_knows_hubs() { commands.push(Command::Opened(hello)) } else { self.unjudged = Some(hello) }
        }
    }

    fn reported(&mut self, report: SiteReport, commands: &mut Vec<Command>) {
        if report.command_version() < LINK_FLOOR {
            return self.close(BELOW_LINK_FLOOR, commands);
        }
        commands.extend(self.unjudged.take().map(Command::Opened));
        commands.push(Command::Reported(report));
    }

    fn piece(&mut self, now: Duration, piece: &Piece, commands: &mut Vec<Command>) {
        self.outbox.acknowledge(piece.bytes.as_slice().len());
        if !matches!(piece.part, Part::Ask(_)) {
            // Pieces of cancelled calls are ignored.
            let Some(pending) = self.pending.get_mut(&piece.call) else { return };
            pending.progress = now;
        }
        match (self.inbox.take(piece), piece.part) {
            (PieceResult::Incomplete, _) => {}
            (PieceResult::Violation(reason), _) => self.close(reason, commands),
            (PieceResult::Complete(message), Part::Ask(topic)) => self.asked(piece.call, topic, message, commands),
            (PieceResult::Discarded, Part::Ask(topic)) => self.refuse(piece.call, topic, commands),
            (taken, part) => {
                let outcome = match (taken, part) {
                    (PieceResult::Complete(message), Part::Answer) => Ok(message),
                    (PieceResult::Complete(message), _) => Err(Failure::decode(message.as_slice())),
                    _ => Err(Error::new(ErrorKind::ResourceExhausted, "call another site: no space for the response")),
                };
                self.pending.remove(&piece.call);
                commands.push(Command::Answered { call: piece.call, outcome });
            }
        }
    }

    fn asked(&mut self, call: CallNumber, topic: SiteTopic, message: Payload, commands: &mut Vec<Command>) {
        if self.serving.contains_key(&call) {
            return self.close("the other side used a call number twice", commands);
        }
        if self.serving.values().filter(|served| **served == topic).count() >= CALLS_MAX {
            return self.refuse(call, topic, commands);
        }
        self.serving.insert(call, topic);
        commands.push(Command::Asked { call, topic, message });
    }

    fn refuse(&mut self, call: CallNumber, topic: SiteTopic, commands: &mut Vec<Command>) {
        if self.outbox.rejections(topic) >= REFUSALS_MAX {
            return self.close("the other side exceeds the call limit and accepts no responses", commands);
        }
        let error = Error::new(ErrorKind::ResourceExhausted, "respond to another site: too many concurrent calls")
            .with_retry_after(Duration::from_secs(1));
        self.outbox.push_message(topic, call, Part::Refusal, Failure::of(&error).encode());
    }

    /// Ends calls that timed out, and closes a silent link.
    pub fn tick(&mut self, now: Duration) -> Vec<Command> {
        let mut commands = Vec::new();
        if self.is_closed {
            return commands;
        }
        if now >= self.silent_at {
            self.close("the other side is silent", &mut commands);
            return commands;
        }
        if now >= self.stalled_at() {
            self.close("the other side accepts no frames", &mut commands);
            return commands;
        }
        let expired: Vec<_> = self.pending.iter().filter(|(_, call)| due(call) <= now).map(|(call, _)| *call).collect();
        for call in expired {
            self.cancel(call);
            let outcome = Err(Error::new(ErrorKind::DeadlineExceeded, "call another site: timed out"));
            commands.push(Command::Answered { call, outcome });
        }
        commands
    }

    /// The next frame to send at `now`, if any.
    pub fn next_frame(&mut self, now: Duration) -> Option<Frame> {
        let rests = self.may_rest && self.peer_knows_hubs() && self.pending.is_empty() && self.serving.is_empty();
        let keep_alive = if rests { Frame::Resting } else { Frame::KeepAlive };
        let frame = self.outbox.pop(now).or((now >= self.keep_alive_at).then_some(keep_alive))?;
        self.keep_alive_at = now + KEEP_ALIVE + if frame == Frame::Resting { REST } else { Duration::ZERO };

        if let Some((traffic, bytes)) = self.traffic(&frame, true) {
            self.stats.flow_mut(traffic).sent_bytes += bytes;
        }
        if let Frame::Piece(piece) = &frame {
            match piece.part {
                Part::Ask(_) => {
                    if let Some(pending) = self.pending.get_mut(&piece.call) {
                        pending.progress = now;
                    }
                }
                Part::Answer | Part::Refusal if piece.is_last => drop(self.serving.remove(&piece.call)),
                Part::Answer | Part::Refusal => {}
            }
        }
        Some(frame)
    }

    /// When to call [`Self::tick`] next without another event. With `can_send`, also [`Self::next_frame`].
    pub fn next_due(&self, can_send: bool) -> Duration {
        let silent = self.silent_at.min(self.stalled_at());
        let ends = self.pending.values().map(due).fold(silent, Duration::min);
        if can_send { ends.min(self.keep_alive_at) } else { ends }
    }

    fn stalled_at(&self) -> Duration {
        self.keep_alive_at + STALLED_MAX.saturating_sub(KEEP_ALIVE)
    }

    /// Ends all calls of this side, because the link has ended.
    pub fn end(&mut self) -> Vec<Command> {
        self.is_closed = true;
        let site = self.peer.as_ref().map_or_else(|| "another site".to_owned(), |peer| format!("site {}", peer.site));
        let link_ended =
            || Error::new(ErrorKind::Unavailable, format!("call site {site}: the link broke before the response"));
        std::mem::take(&mut self.pending)
            .into_keys()
            .map(|call| Command::Answered { call, outcome: Err(link_ended()) })
            .collect()
    }

    fn close(&mut self, reason: &'static str, commands: &mut Vec<Command>) {
        commands.extend(self.end());
        commands.push(Command::Close(reason));
    }
}

/// When `call` times out.
fn due(call: &Pending) -> Duration {
    let (silence_max, time_max) = timeouts(call.topic);
    (call.progress + silence_max).min(call.began + time_max)
}
