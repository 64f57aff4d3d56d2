//! The parts of the commands about nodes, join tokens and trust.

use fleet_core::{Digest, NodeId, SiteName, Timestamp};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use crate::members::record::{NodeCertificate, NodeProfile, TokenId, TrustKind};

/// A node to admit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAdmission {
    /// Its id.
    pub node: NodeId,
    /// Its properties.
    pub profile: NodeProfile,
    /// Its certificate. `None` keeps the known one.
    pub certificate: Option<NodeCertificate>,
    /// A node with the same name that is down and is replaced.
    pub replaces: Option<NodeId>,
}

/// A join token to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenGrant {
    /// Its id, random.
    pub token: TokenId,
    /// SHA-256 of its secret.
    pub secret: Digest,
    /// The site that its users join.
    pub site: SiteName,
    /// Number of nodes that may use it.
    pub uses: u32,
    /// Time of expiry.
    pub expires_at: Timestamp,
}

/// The redemption of a join token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redeeming {
    /// The token and the SHA-256 of the presented secret; `None` only in a development fleet.
    pub token: Option<(TokenId, Digest)>,
    /// SHA-256 of the joining node's public key.
    pub public_key: Digest,
    /// The joining node.
    pub admission: NodeAdmission,
    /// The reply to the node, unless an earlier request with this key got another one.
    pub answer: Payload,
}

/// A trust row to write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustEntry {
    /// Its kind.
    pub kind: TrustKind,
    /// Its name within the kind.
    pub name: String,
    /// Its value.
    pub value: Payload,
}
