//! Nodes of a site, as admitted by its group. Gossip knows which of them are alive.

pub mod token;
pub mod trust;

pub use token::{Redemption, TokenId, TokenRecord};
pub use trust::{GossipKey, Keyring, TrustKind, TrustRow};

use fleet_core::{NodeId, SiteName, Timestamp};
use serde::{Deserialize, Serialize};

/// The properties that a node reports when it joins or starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProfile {
    /// Its name, unique within the site.
    pub name: String,
    /// Its site.
    pub site: SiteName,
    /// `host:port` of its gRPC and gossip.
    pub address: String,
    /// `host:port` of its HTTP listener.
    pub http_address: String,
    /// Its tags, sorted.
    pub tags: Vec<String>,
    /// Number of jobs that it runs at once.
    pub slots: u32,
    /// Capabilities that its configuration allows, such as `http`, sorted.
    pub capabilities: Vec<String>,
    /// Version of its software.
    pub version: String,
}

/// A node's certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCertificate {
    /// Serial number, lower-case hexadecimal.
    pub serial: String,
    /// Time of expiry.
    pub not_after: Timestamp,
}

/// Whether jobs may be placed on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeStanding {
    /// Yes.
    Active,
    /// No new jobs. The deadline, if there is one, moves running jobs.
    Draining {
        /// Time at which running jobs are stopped and moved.
        deadline: Option<Timestamp>,
    },
    /// The node was removed from the fleet permanently.
    Removed,
}

impl NodeStanding {
    /// The deadline of a drain that isolates its node. Older releases see an ordinary drain.
    pub const ISOLATION_DEADLINE: Timestamp = Timestamp(0);
    /// An isolated node: its jobs move at once, and it gives up leadership and vote.
    pub const ISOLATED: Self = Self::Draining { deadline: Some(Self::ISOLATION_DEADLINE) };
}

/// A node of the site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    /// Its id.
    pub id: NodeId,
    /// Its last reported properties.
    pub profile: NodeProfile,
    /// Its newest certificate; `None` in a development fleet without certificates.
    pub certificate: Option<NodeCertificate>,
    /// Whether jobs may be placed on it.
    pub standing: NodeStanding,
    /// Time of its first admission.
    pub joined_at: Timestamp,
}
