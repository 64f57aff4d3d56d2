//! Lets an idle node sleep from one probe to the next.
//!
//! Most timers of a quiet ring find nothing to do. They stay in the queue, in their order, and fire with the next timer that has
//! work. News end the rest at once, so they spread as fast as without it.

use std::time::Duration;

use fleet_core::NodeId;
use foca::{Codec, Header, Message, PostcardCodec, ProbeNumber};

use super::{Swim, SwimTimer};
use crate::identity::Identity;

/// The longest delay of a timer without work. A node without peers has no probes that would wake it.
const POSTPONED_MAX: Duration = Duration::from_millis(250);
/// In a larger site, a quiet node pauses after a successful probe. A failure is then detected about that pause later.
const WITHOUT_PAUSE_MEMBERS_MAX: usize = 50;
const PAUSE_AFTER_PROBE: Duration = Duration::from_millis(150);

/// The reply to a probe.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reply {
    After(Duration),
    /// The next probe has begun.
    Late,
}

/// Which timers have work.
#[derive(Debug, Default)]
pub(super) struct Rest {
    /// The probe that waits for its reply.
    open_probe: Option<(NodeId, ProbeNumber)>,
    probed_at: Duration,
    /// Since when there are news to spread, or to show in the view.
    busy_since: Option<Duration>,
}

impl Rest {
    /// Notes a packet of foca to another node.
    pub(super) fn sent(&mut self, now: Duration, packet: &[u8]) {
        if let Some(Header { dst, message: Message::Ping(number), .. }) = header_of(packet) {
            self.open_probe = Some((dst.node, number));
            self.probed_at = now;
        }
    }

    /// Notes a packet that foca has accepted.
    pub(super) fn received(&mut self, now: Duration, packet: &[u8]) -> Option<Reply> {
        let Header { src, message: Message::Ack(number), .. } = header_of(packet)? else { return None };
        let answered = self.open_probe.take_if(|probe| *probe == (src.node, number));
        Some(answered.map_or(Reply::Late, |_| Reply::After(now - self.probed_at)))
    }

    /// Begins to rest, and returns whether there were news since the last call.
    pub(super) fn begin(&mut self) -> bool {
        self.busy_since.take().is_some()
    }

    /// When the node must wake up for `timer`, which is due `at`.
    pub(super) fn wake_time(&self, at: Duration, timer: &SwimTimer, members: usize) -> Duration {
        match timer {
            SwimTimer::Detector(foca::Timer::SendIndirectProbe { .. }) if self.open_probe.is_none() => {
                at + POSTPONED_MAX
            }
            SwimTimer::Detector(foca::Timer::ProbeRandomMember(_))
                if self.open_probe.is_none() && members > WITHOUT_PAUSE_MEMBERS_MAX =>
            {
                at + PAUSE_AFTER_PROBE
            }
            // The time of the rest must not count as lateness, which would be a sign of overload.
            SwimTimer::Detector(foca::Timer::PeriodicGossip(_)) | SwimTimer::Housekeeping => {
                self.busy_since.unwrap_or(Duration::MAX).clamp(at, at + POSTPONED_MAX)
            }
            _ => at,
        }
    }
}

impl Swim {
    pub(super) fn end_rest_for_news(&mut self, now: Duration) {
        let has_news = self.foca.updates_backlog() > 0
            || self.foca.custom_broadcast_backlog() > 0
            || !self.suspects_to_notify.is_empty()
            || self.has_urgent_metadata();
        // Without peers, foca keeps its news forever.
        if has_news && self.foca.num_members() > 0 || self.table.borrow().has_changed() {
            self.rest.busy_since.get_or_insert(now);
        }
    }
}

fn header_of(packet: &[u8]) -> Option<Header<Identity>> {
    PostcardCodec.decode_header(packet).ok()
}
