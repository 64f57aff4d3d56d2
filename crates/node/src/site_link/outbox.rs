//! Frames to send, by urgency: control frames, then gossip, then messages by topic. Messages are sent in pieces.
//! Messages of a topic take turns, as far as the window allows.
//!
//! The order is strict: a topic is served only if no more urgent one has anything to send. The catalog is last, so it
//! only uses the remaining bandwidth of a slow link. Only the topics of tunnels get a turn in any case, because they carry the
//! keep-alives of other links.

use std::collections::VecDeque;
use std::time::Duration;

use fleet_store::Payload;

use super::frame::{CallNumber, Frame, GossipPacket, PIECE_BYTES_MAX, Part, Piece, SiteReport};
use super::stats::{LinkStats, Traffic};
use super::window::Window;
use crate::ports::SiteTopic;

/// Most queued gossip packets; beyond it the oldest is dropped, like in a full socket buffer.
const PACKETS_MAX: usize = 64;
/// Topics by urgency.
const TOPICS: [SiteTopic; 6] =
    [SiteTopic::Courier, SiteTopic::Client, SiteTopic::Tunnel, SiteTopic::Hub, SiteTopic::Registry, SiteTopic::Catalog];

fn queue_of(topic: SiteTopic) -> usize {
    match topic {
        SiteTopic::Courier => 0,
        SiteTopic::Client => 1,
        SiteTopic::Tunnel => 2,
        SiteTopic::Hub => 3,
        SiteTopic::Registry => 4,
        SiteTopic::Catalog => 5,
    }
}

/// A message being sent.
#[derive(Debug)]
struct Outgoing {
    call: CallNumber,
    part: Part,
    bytes: Payload,
    sent: usize,
}

/// The frames to send on a link.
#[derive(Debug)]
pub(super) struct Outbox {
    control: VecDeque<Frame>,
    received: u32,
    report: Option<SiteReport>,
    packets: VecDeque<GossipPacket>,
    queues: [VecDeque<Outgoing>; TOPICS.len()],
    window: Window,
    /// The topics that go first for one piece, in turn.
    turns: [SiteTopic; 3],
    packets_dropped: u64,
}

impl Outbox {
    pub(super) fn new() -> Self {
        Self {
            control: VecDeque::new(),
            received: 0,
            report: None,
            packets: VecDeque::new(),
            queues: Default::default(),
            window: Window::new(),
            turns: [SiteTopic::Courier, SiteTopic::Tunnel, SiteTopic::Hub],
            packets_dropped: 0,
        }
    }

    /// Adds a frame with the highest priority. There are few: a hello, and a cancel for each call.
    pub(super) fn push_control(&mut self, frame: Frame) {
        self.control.push_back(frame);
    }

    /// Acknowledges `bytes` more to the other side.
    pub(super) fn acknowledge(&mut self, bytes: usize) {
        self.received = self.received.saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
    }

    /// Sets the report to send; replaces one that was not sent yet.
    pub(super) fn set_report(&mut self, report: SiteReport) {
        self.report = Some(report);
    }

    pub(super) fn push_packet(&mut self, packet: GossipPacket) {
        if self.packets.len() >= PACKETS_MAX {
            self.packets.pop_front();
            self.packets_dropped += 1;
        }
        self.packets.push_back(packet);
    }

    /// Number of dropped gossip packets.
    pub(super) fn packets_dropped(&self) -> u64 {
        self.packets_dropped
    }

    /// Sets the round trip time and the queue lengths in `stats`.
    pub(super) fn measure(&self, stats: &mut LinkStats) {
        stats.round_trip = self.window.round_trip();
        stats.flow_mut(Traffic::Gossip).waiting = self.packets.len();
        for topic in TOPICS {
            stats.flow_mut(Traffic::Topic(topic)).waiting = self.queues[queue_of(topic)].len();
        }
    }

    pub(super) fn push_message(&mut self, topic: SiteTopic, call: CallNumber, part: Part, bytes: Payload) {
        self.queues[queue_of(topic)].push_back(Outgoing { call, part, bytes, sent: 0 });
    }

    /// Number of queued rejections of `topic`.
    pub(super) fn rejections(&self, topic: SiteTopic) -> usize {
        self.queues[queue_of(topic)].iter().filter(|message| message.part == Part::Refusal).count()
    }

    /// Drops the unsent rest of a request. Returns whether the other side may have received a part.
    pub(super) fn withdraw_request(&mut self, topic: SiteTopic, call: CallNumber) -> Withdrawn {
        let queue = &mut self.queues[queue_of(topic)];
        let found = queue.iter().position(|message| message.call == call && matches!(message.part, Part::Ask(_)));
        match found.and_then(|at| queue.remove(at)) {
            Some(message) if message.sent == 0 => Withdrawn::Unsent,
            _ => Withdrawn::Sent,
        }
    }

    /// Drops the unsent rest of a response.
    pub(super) fn withdraw_response(&mut self, topic: SiteTopic, call: CallNumber) {
        self.queues[queue_of(topic)].retain(|message| message.call != call || matches!(message.part, Part::Ask(_)));
    }

    /// The other side received `bytes` more. False if that exceeds the sent bytes.
    #[must_use]
    pub(super) fn acknowledged(&mut self, now: Duration, bytes: u32) -> bool {
        self.window.received(now, bytes)
    }

    /// The next frame to send at `now`, if any.
    pub(super) fn pop(&mut self, now: Duration) -> Option<Frame> {
        if let Some(frame) = self.control.pop_front() {
            return Some(frame);
        }
        if self.received > 0 {
            return Some(Frame::Received { bytes: std::mem::take(&mut self.received) });
        }
        if let Some(packet) = self.packets.pop_front() {
            return Some(Frame::Packet(packet));
        }
        if let Some(report) = self.report.take() {
            return Some(Frame::Report(report));
        }
        let mut order = [self.turns[0]].into_iter().chain(TOPICS).map(queue_of);
        let next = order.find(|queue| !self.queues[*queue].is_empty())?;
        if !self.window.has_space() {
            return None;
        }

        self.turns.rotate_left(1);
        let queue = &mut self.queues[next];
        let mut message = queue.pop_front()?;
        let end = message.bytes.0.len().min(message.sent + PIECE_BYTES_MAX);
        let bytes = Payload(message.bytes.0.slice(message.sent..end));
        self.window.sent(now, bytes.as_slice().len());
        let is_last = end == message.bytes.0.len();
        let piece = Piece { call: message.call, part: message.part, is_last, bytes };
        if !is_last {
            message.sent = end;
            queue.push_back(message);
        }
        Some(Frame::Piece(piece))
    }
}

/// How much of a withdrawn request was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Withdrawn {
    /// Nothing.
    Unsent,
    /// At least a part.
    Sent,
}
