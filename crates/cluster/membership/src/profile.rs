//! Timing and packet size of gossip, derived from the profile, the number of members and this node's health.
//!
//! Why a killed node is known to all within 2 s (LAN): each survivor probes one member every 150 ms, in rounds. With
//! three nodes, the dead one is probed within three periods and the probe fails one period later. With fifty nodes, one
//! of 49 probes reaches it within four periods in 98 of 100 cases. A live node then has 1 s to refute the suspicion.
//! After that the news spreads: every 50 ms each informed node informs three others.

use std::num::{NonZeroU8, NonZeroUsize};
use std::time::Duration;

use crate::seal::OVERHEAD_BYTES;

/// Retention of members that are down; longer than a site may be disconnected.
const REMOVE_DOWN_AFTER: Duration = Duration::from_secs(30 * 24 * 3_600);
/// How often members that seem down are contacted. This limits how long a healed split stays undetected.
const ANNOUNCE_TO_DOWN_EVERY: Duration = Duration::from_secs(2);
/// Members that probe on this node's behalf.
const INDIRECT_PROBES: NonZeroUsize = NonZeroUsize::MIN.saturating_add(2);

/// Quality of the links between members. All members of a ring use the same profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Profile {
    /// Round trips below 50 ms; datagrams of 1,400 bytes. Up to 50 members all detect a killed node within 2 s.
    #[default]
    Lan,
    /// Round trips below 300 ms; datagrams of 1,200 bytes, which fit every IPv6 path and most tunnels.
    Wan,
}

impl Profile {
    /// Largest datagram, bytes of UDP payload.
    pub const fn datagram_bytes_max(self) -> usize {
        match self {
            Self::Lan => 1_400,
            Self::Wan => 1_200,
        }
    }

    /// Interval between probes.
    pub const fn probe_period(self) -> Duration {
        match self {
            Self::Lan => Duration::from_millis(150),
            Self::Wan => Duration::from_millis(1_000),
        }
    }

    /// How long a healthy node waits for a suspect's refutation.
    pub const fn suspicion(self) -> Duration {
        match self {
            Self::Lan => Duration::from_millis(1_000),
            Self::Wan => Duration::from_secs(4),
        }
    }

    /// How often a node repeats its metadata. Rare between sites to save bandwidth; a member that missed it requests
    /// it.
    ///
    /// In a large site, a repetition also has the node's new load, which every node passes on. So the interval grows with the
    /// number of `others`.
    pub(crate) fn repeat_every(self, others: usize) -> Duration {
        match self {
            Self::Lan => Duration::from_secs((others as u64).max(10)),
            Self::Wan => Duration::from_secs(120),
        }
    }

    /// How often suspects are notified. Less often between sites, because a disconnect makes many suspects at once.
    pub(crate) const fn notify_suspects_every(self) -> Duration {
        match self {
            Self::Lan => Duration::from_millis(100),
            Self::Wan => Duration::from_millis(1_000),
        }
    }

    /// foca's configuration under `conditions`.
    pub(crate) fn foca_config(self, conditions: DetectorConditions) -> foca::Config {
        let lan = self == Self::Lan;
        let millis = |lan_ms, wan_ms| Duration::from_millis(if lan { lan_ms } else { wan_ms });
        let announce_every = if conditions.is_settling { millis(500, 2_000) } else { millis(5_000, 10_000) };
        let swim_bytes_max = self.datagram_bytes_max() - OVERHEAD_BYTES - 1;
        foca::Config {
            probe_period: self.probe_period(),
            probe_rtt: millis(50, 350),
            num_indirect_probes: INDIRECT_PROBES,
            max_transmissions: transmissions(conditions.members),
            suspect_to_down_after: self.suspicion() * conditions.suspicion_percent / 100,
            remove_down_after: Some(REMOVE_DOWN_AFTER),
            max_packet_size: NonZeroUsize::MIN.saturating_add(swim_bytes_max - 1),
            notify_down_members: true,
            periodic_announce: Some(periodic(announce_every, 1)),
            periodic_announce_to_down_members: Some(periodic(ANNOUNCE_TO_DOWN_EVERY, 3)),
            periodic_gossip: Some(periodic(millis(50, 250), if lan { 3 } else { 4 })),
        }
    }
}

/// Inputs of the failure detector's configuration besides the profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DetectorConditions {
    /// Active members, this node included.
    pub(crate) members: usize,
    /// The suspicion timeout in percent of a healthy node's timeout.
    pub(crate) suspicion_percent: u32,
    /// Whether members joined recently; then this node requests member lists more often.
    pub(crate) is_settling: bool,
}

fn periodic(frequency: Duration, members: usize) -> foca::PeriodicParams {
    let num_members = NonZeroUsize::MIN.saturating_add(members.saturating_sub(1));
    foca::PeriodicParams { frequency, num_members }
}

/// How often each node forwards an update: `3 ln(n + 1) + 2`. So the share of nodes that an update misses (about
/// `e^-transmissions`) stays below `1 / n³`. A node that misses one must detect the change itself, which takes seconds.
fn transmissions(members: usize) -> NonZeroU8 {
    let wanted = (3.0 * (members as f64 + 1.0).ln()).ceil().clamp(1.0, 60.0);
    NonZeroU8::MIN.saturating_add(wanted as u8 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transmissions_grow_with_member_count() {
        let counts: Vec<_> = [1, 3, 10, 50, 300].into_iter().map(|members| transmissions(members).get()).collect();
        assert_eq!(counts, [5, 7, 10, 14, 20]);
    }

    #[test]
    fn sealed_packets_fit_their_datagram() {
        for profile in [Profile::Lan, Profile::Wan] {
            let config =
                profile.foca_config(DetectorConditions { members: 50, suspicion_percent: 100, is_settling: false });
            assert_eq!(config.max_packet_size.get() + 1 + OVERHEAD_BYTES, profile.datagram_bytes_max());
            assert!(config.probe_rtt * 2 < config.probe_period, "there must be time for an indirect probe");
            assert!(crate::metadata::ITEM_BYTES_MAX + 120 < config.max_packet_size.get());
        }
    }
}
