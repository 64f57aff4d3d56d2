//! The fleet's catalog: keys, entries and their order. Each node has a copy.
//!
//! `fleet-node` decides between two entries of one key, and exchanges entries between nodes.

use fleet_core::{Digest, NodeId, SiteName, Timestamp, WorkflowName};
use serde::{Deserialize, Serialize};

use crate::codec::Record;
use crate::key::StateKey;
use crate::{Error, Payload};

/// The subject of an entry. The order of the variants is stored: never change it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CatalogKey {
    /// A version of a workflow.
    Workflow(WorkflowName),
    /// A node that this site removed: all certificates that the site's authority issued for it are void. The digest of
    /// its public key identifies the authority; the fleet's root has none. A later site may reuse a name, and must not
    /// revoke in place of the earlier one.
    RevokedNode(SiteName, Option<Digest>, NodeId),
    /// A void certificate that this site's authority issued, by its serial number (lower-case hexadecimal). The
    /// authority is identified in the same way.
    RevokedSerial(SiteName, Option<Digest>, String),
}

impl CatalogKey {
    const WORKFLOW: u8 = 1;
    // Never use 2 to 4: the first release skips rows of these kinds.
    const REVOKED_NODE: u8 = 5;
    const REVOKED_SERIAL: u8 = 6;

    /// The site whose certificates are void; `None` for a workflow.
    pub fn revoking_site(&self) -> Option<&SiteName> {
        match self {
            Self::RevokedNode(site, ..) | Self::RevokedSerial(site, ..) => Some(site),
            Self::Workflow(_) => None,
        }
    }

    /// Digest of the public key of the authority that signs the entry; `None` for the root and for unsigned entries.
    pub fn signer(&self) -> Option<Digest> {
        match self {
            Self::RevokedNode(_, signer, _) | Self::RevokedSerial(_, signer, _) => *signer,
            Self::Workflow(_) => None,
        }
    }

    /// The key as bytes, for the store and for signatures.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(64);
        match self {
            Self::Workflow(name) => {
                bytes.push(Self::WORKFLOW);
                for part in [&name.namespace, &name.name, &name.version] {
                    part.encode_into(&mut bytes);
                }
            }
            Self::RevokedNode(site, signer, node) => {
                bytes.push(Self::REVOKED_NODE);
                site.as_str().to_owned().encode_into(&mut bytes);
                signer.encode_into(&mut bytes);
                node.encode_into(&mut bytes);
            }
            Self::RevokedSerial(site, signer, serial) => {
                bytes.push(Self::REVOKED_SERIAL);
                site.as_str().to_owned().encode_into(&mut bytes);
                signer.encode_into(&mut bytes);
                serial.encode_into(&mut bytes);
            }
        }
        bytes
    }

    /// The key in `bytes`.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let malformed = || Error::corrupt("key of the catalog", "it is malformed");
        let (kind, mut rest) = bytes.split_first().ok_or_else(malformed)?;
        let key = match *kind {
            Self::WORKFLOW => <(String, String, String)>::decode_from(&mut rest)
                .map(|(namespace, name, version)| Self::Workflow(WorkflowName { namespace, name, version })),
            Self::REVOKED_NODE => <(String, Option<Digest>, NodeId)>::decode_from(&mut rest)
                .and_then(|(site, signer, node)| Some(Self::RevokedNode(site.parse().ok()?, signer, node))),
            Self::REVOKED_SERIAL => <(String, Option<Digest>, String)>::decode_from(&mut rest)
                .and_then(|(site, signer, serial)| Some(Self::RevokedSerial(site.parse().ok()?, signer, serial))),
            _ => None,
        };
        key.filter(|_| rest.is_empty()).ok_or_else(malformed)
    }
}

/// A hybrid time: the writer's wall clock, or the time of the replaced entry if that is later, and a counter within the
/// millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CatalogTime {
    /// Wall time.
    pub at: Timestamp,
    /// Distinguishes writes with the same wall time.
    pub count: u32,
}

/// The order of all writes to one key: by corrections, then time, then node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CatalogStamp {
    /// Number of times that the key was written over an entry whose time is still in the future. So a correction wins
    /// over the write of a wrong clock.
    pub corrections: u64,
    /// Later than the time of the entry that the writer knew. So a write wins over the writes it was based on. Between
    /// independent writes, the clocks decide.
    pub time: CatalogTime,
    /// The writer.
    pub node: NodeId,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatalogContent {
    /// A workflow file.
    Workflow {
        /// SHA-256 of the file.
        digest: Digest,
        /// Size of the file, bytes.
        file_bytes: u32,
        /// The file, deflated (RFC 1951).
        deflated: Payload,
    },
    /// The subject is void, permanently.
    Revocation,
    /// The workflow was deleted. The entry is kept for longer than any node with a copy of the workflow may be offline.
    Deleted {
        /// SHA-256 of the deleted file.
        digest: Digest,
    },
}

/// The signature of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SignedBy {
    /// Unsigned: as trustworthy as the node that sent it.
    Nobody,
    /// Signature of the fleet's root.
    Root(Payload),
    /// Signed by the authority of a site.
    Site {
        /// Its certificate, DER.
        authority: Payload,
        /// Its signature.
        signature: Payload,
    },
}

/// An entry of the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogEntry {
    /// Its position in the order of writes to the key.
    pub stamp: CatalogStamp,
    /// Its content.
    pub content: CatalogContent,
    /// Its signature.
    pub signed_by: SignedBy,
}

impl Record for CatalogEntry {
    const NAME: &'static str = "catalog entry";
    const VERSION: u8 = 2;
}
