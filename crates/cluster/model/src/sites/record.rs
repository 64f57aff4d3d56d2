//! Other sites of the fleet. In the group of the first site, these rows are the fleet's registry: it records each
//! founded site once. Other groups have a copy.

use fleet_core::{Digest, GroupId, JobId, NodeId, SiteName, Timestamp};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use crate::members::record::TokenId;

/// The remaining uses of the token with which a site was founded. They continue at the new site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundingToken {
    /// Its id.
    pub id: TokenId,
    /// SHA-256 of its secret.
    pub secret: Digest,
    /// Number of nodes that may still use it.
    pub uses_left: u32,
    /// Time of expiry.
    pub expires_at: Timestamp,
}

/// A site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRecord {
    /// The group that commits its log.
    pub group: GroupId,
    /// The node that founds it. Only this node may repeat the founding.
    pub founder: NodeId,
    /// SHA-256 of the founder's public key. It identifies a repeated founding.
    pub public_key: Digest,
    /// Certificate of the site's authority, DER. Empty for the first site, whose authority is the fleet's root.
    pub authority: Payload,
    /// `host:port` of some of its nodes, as last reported by the site.
    pub contacts: Vec<String>,
    /// Time of that report, by the clock of the site's leader; 0 if the founder reported it.
    pub contacts_at: Timestamp,
    /// Time at which it was recorded.
    pub founded_at: Timestamp,
    /// The remaining uses of its founding token; stored only in the registry.
    pub token: Option<FoundingToken>,
}

/// A site that was removed from the fleet, and the progress of deleting its rows. This row stays: a removed group never
/// returns, even if another site reuses the name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedSite {
    /// Its name.
    pub site: SiteName,
    /// Time at which this group learned of the removal.
    pub at: Timestamp,
    /// The rows to delete next.
    pub sweep: Sweep,
}

/// Rows about a removed site, in the order of their deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sweep {
    /// Jobs that were sent there, after this one.
    Moves(Option<JobId>),
    /// Jobs that came from there, after this one.
    Origins(Option<(JobId, GroupId)>),
    /// Decisions about its moves.
    Arrivals,
    /// All rows are deleted.
    Over,
}
