//! Join tokens and their redemptions. Secrets are stored only as digests.

use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

use fleet_core::{Digest, NodeId, SiteName, Timestamp};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

/// Public identifier of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TokenId(pub u64);

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for TokenId {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

/// A join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRecord {
    /// SHA-256 of its secret.
    pub secret: Digest,
    /// The site that its users join.
    pub site: SiteName,
    /// Number of nodes that may still use it.
    pub uses_left: u32,
    /// Time of expiry.
    pub expires_at: Timestamp,
    /// Time of its creation.
    pub created_at: Timestamp,
    /// Whether an operator revoked it.
    pub revoked: bool,
}

/// The reply to a joining node, stored under its public key, so that a repeated request gets the same reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redemption {
    /// The node that joined.
    pub node: NodeId,
    /// Time of the redemption.
    pub at: Timestamp,
    /// The reply, such as the certificate chain. This crate does not interpret it.
    pub answer: Payload,
}
