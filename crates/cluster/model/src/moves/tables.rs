//! The tables of moves between sites.

use fleet_core::{GroupId, JobId};
use fleet_store::{Record, StateKey};

use crate::moves::record::{Arrival, Move, Origin, Outgoing, Peer, Serial};
use crate::table::declare_tables;

declare_tables! {
    /// Other groups with which jobs were exchanged.
    PEERS(30, "peers"): GroupId => Peer, backup: All, excerpt: No;
    /// Jobs that were or are being sent to other sites.
    MOVES(31, "moves"): JobId => Move, backup: All, excerpt: No;
    /// Moves that the target has not answered, by (target, number).
    OUTBOX(32, "outbox"): (GroupId, Serial) => Outgoing, backup: All, excerpt: No;
    /// Moves with an unanswered wish, by (target, number).
    WISHES(33, "wishes"): (GroupId, Serial) => Outgoing, backup: All, excerpt: No;
    /// Jobs at other sites, by (state there, 0, number), for lists.
    MIRRORS_BY_STATE(34, "mirrors_by_state"): (u8, u8, u64) => JobId, backup: All, excerpt: No;
    /// Decisions about received moves, by (source, number).
    ARRIVALS(35, "arrivals"): (GroupId, Serial) => Arrival, backup: All, excerpt: No;
    /// The groups that receive reports about each job.
    ORIGINS(36, "origins"): (JobId, GroupId) => Origin, backup: All, excerpt: No;
    /// Reports that the source has not acknowledged, by (source, number).
    REPORTS(37, "reports"): (GroupId, Serial) => Outgoing, backup: All, excerpt: No;
}

impl Record for Peer {
    const NAME: &'static str = "peer";
}

impl Record for Move {
    const NAME: &'static str = "move";
}

impl Record for Outgoing {
    const NAME: &'static str = "outgoing";
}

impl Record for Arrival {
    const NAME: &'static str = "arrival";
}

impl Record for Origin {
    const NAME: &'static str = "origin";
}

impl StateKey for Serial {
    fn encode_into(&self, bytes: &mut Vec<u8>) {
        self.epoch.encode_into(bytes);
        self.number.encode_into(bytes);
    }
    fn decode_from(bytes: &mut &[u8]) -> Option<Self> {
        let (epoch, number) = <(u64, u64)>::decode_from(bytes)?;
        Some(Self { epoch, number })
    }
}
