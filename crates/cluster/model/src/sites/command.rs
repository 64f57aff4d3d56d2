//! The parts of the commands about other sites.

use fleet_core::{Digest, GroupId, NodeId, SiteName};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use crate::members::record::TokenId;
use crate::moves::record::PeerSite;
use crate::sites::record::SiteRecord;

/// A site to be founded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteFounding {
    /// The site.
    pub site: SiteName,
    /// The token and the SHA-256 of the presented secret; `None` only in a development fleet.
    pub token: Option<(TokenId, Digest)>,
    /// The group that will commit its log.
    pub group: GroupId,
    /// The node that founds it.
    pub founder: NodeId,
    /// SHA-256 of the founder's public key.
    pub public_key: Digest,
    /// Certificate of the site's authority, DER. Not used in a repeat.
    pub authority: Payload,
    /// `host:port` of the founder.
    pub contacts: Vec<String>,
}

/// Data about another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteNote {
    /// The site.
    pub site: SiteName,
    /// The data.
    pub record: SiteRecord,
}

/// A later certificate of another site's authority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRenewal {
    /// The site.
    pub site: PeerSite,
    /// Digest of the certificate in the registry, so that a late repeat has no effect.
    pub replaces: Digest,
    /// Serial number of that certificate, lower-case hexadecimal. It stays valid until it expires or the site is
    /// removed.
    pub serial: String,
    /// The later certificate, DER.
    pub authority: Payload,
}

/// A site to be removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteRemoval {
    /// The site.
    pub site: PeerSite,
    /// Digest of the authority's certificate in the registry. Another one there means that the command is outdated,
    /// because that certificate must be revoked too.
    pub authority: Digest,
    /// Serial number of that certificate, lower-case hexadecimal.
    pub serial: String,
}
