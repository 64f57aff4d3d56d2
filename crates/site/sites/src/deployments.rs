//! The signatures with which sites state that they have deployed a workflow. Any node signs for its site with its own key,
//! so a deployment needs no leader. A signature stays valid after the node's certificate has expired or was revoked.

use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::catalog::DeploymentKeys;
use fleet_protocol::tls::CertificateCell;
use fleet_store::Payload;
use rustls_pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

use crate::vouching::AuthoritySignatures;

/// A signature with the certificates that lead to the root. postcard: it never changes.
#[derive(Serialize, Deserialize)]
struct Proof {
    signature: Payload,
    /// The certificate of the node, DER.
    node: Payload,
    /// The certificate of its site's authority, DER; `None` at the first site.
    authority: Option<Payload>,
}

/// Signs with the key of this node, and verifies the signatures of all nodes of the fleet.
pub struct NodeSignatures {
    certificate: CertificateCell,
    root: CertificateDer<'static>,
    authorities: AuthoritySignatures,
    first_site: SiteName,
}

impl NodeSignatures {
    /// For the node with `certificate` in the fleet with this `root`, which signs the nodes of `first_site`.
    ///
    /// # Errors
    /// `InvalidInput` if the root's certificate is malformed.
    pub fn new(
        certificate: CertificateCell,
        root: CertificateDer<'static>,
        first_site: SiteName,
    ) -> Result<Self, Error> {
        Ok(Self { certificate, authorities: AuthoritySignatures::of(&root)?, root, first_site })
    }
}

impl DeploymentKeys for NodeSignatures {
    fn sign(&self, bytes: &[u8]) -> Result<Payload, Error> {
        let failed = || Error::new(ErrorKind::Internal, "sign a deployment");
        let (signature, chain) = fleet_trust::node_key::sign(&self.certificate, bytes)?;
        let mut chain = chain.iter().filter(|one| **one != self.root).map(|one| Payload::from(one.to_vec()));
        let proof =
            Proof { signature: signature.into(), node: chain.next().ok_or_else(failed)?, authority: chain.next() };
        postcard::to_vec(&proof).map(Payload::from).map_err(|source| failed().with_source(source))
    }

    fn is_signed(&self, site: &SiteName, bytes: &[u8], proof: &Payload) -> bool {
        let Ok(Proof { signature, node, authority }) = postcard::from_bytes(proof.as_slice()) else { return false };
        let authority = authority.as_ref().map(|authority| (authority, site));
        (authority.is_some() || *site == self.first_site)
            && self.authorities.is_signed_by_node(&node, authority, bytes, &signature)
    }
}
