//! Traffic and state of a link, for metrics and users. No decision depends on it.

use std::time::Duration;

use crate::ports::SiteTopic;

/// The kind of a message on a link, including gossip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// A call of a topic.
    Topic(SiteTopic),
    /// Gossip packets.
    Gossip,
}

impl Traffic {
    /// All kinds, the most urgent first; same order as [`LinkStats::flows`].
    pub const ALL: [Self; 7] = [
        Self::Gossip,
        Self::Topic(SiteTopic::Courier),
        Self::Topic(SiteTopic::Client),
        Self::Topic(SiteTopic::Tunnel),
        Self::Topic(SiteTopic::Hub),
        Self::Topic(SiteTopic::Registry),
        Self::Topic(SiteTopic::Catalog),
    ];

    /// Its name in metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Gossip => "gossip",
            Self::Topic(SiteTopic::Courier) => "courier",
            Self::Topic(SiteTopic::Client) => "client",
            Self::Topic(SiteTopic::Tunnel) => "tunnel",
            Self::Topic(SiteTopic::Hub) => "hub",
            Self::Topic(SiteTopic::Registry) => "registry",
            Self::Topic(SiteTopic::Catalog) => "catalog",
        }
    }

    const fn place(self) -> usize {
        match self {
            Self::Gossip => 0,
            Self::Topic(SiteTopic::Courier) => 1,
            Self::Topic(SiteTopic::Client) => 2,
            Self::Topic(SiteTopic::Tunnel) => 3,
            Self::Topic(SiteTopic::Hub) => 4,
            Self::Topic(SiteTopic::Registry) => 5,
            Self::Topic(SiteTopic::Catalog) => 6,
        }
    }
}

/// Traffic of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficStats {
    /// Bytes of sent messages, without framing.
    pub sent_bytes: u64,
    /// Bytes of received messages.
    pub received_bytes: u64,
    /// Queued messages, including one that is being sent.
    pub waiting: usize,
}

/// Statistics of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkStats {
    /// Round trip time of the last measured piece; `None` before the first.
    pub round_trip: Option<Duration>,
    /// By kind, in the order of [`Traffic::ALL`].
    pub flows: [TrafficStats; Traffic::ALL.len()],
}

impl LinkStats {
    /// Statistics of one kind.
    pub fn flow(&self, traffic: Traffic) -> &TrafficStats {
        &self.flows[traffic.place()]
    }

    pub(super) fn flow_mut(&mut self, traffic: Traffic) -> &mut TrafficStats {
        &mut self.flows[traffic.place()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_has_a_position_and_a_name() {
        for (place, traffic) in Traffic::ALL.into_iter().enumerate() {
            assert_eq!(traffic.place(), place, "{}", traffic.as_str());
        }
    }
}
