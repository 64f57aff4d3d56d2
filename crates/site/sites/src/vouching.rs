//! The signatures of the fleet's root and of the sites' authorities on revocations in the catalog. They are made where the
//! keys are, and every node verifies them before use.

use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use fleet_core::{Digest, Error, ErrorKind, FleetId, SiteName};
use fleet_node::catalog::{SignatureVerifier, signed_bytes};
use fleet_protocol::chain::SiteFacts;
use fleet_protocol::identity::RootFacts;
use fleet_protocol::revocation::Revocation;
use fleet_protocol::{CertificateFacts, Signer, Subject};
use fleet_store::{CatalogKey, Payload, SignedBy};
use fleet_trust::authority::Authority;
use rustls_pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;

/// Verifies signatures of a fleet's authorities.
#[derive(Clone, Debug)]
pub struct AuthoritySignatures {
    fleet: FleetId,
    /// The root's public key, a point on P-256.
    root: Vec<u8>,
}

impl AuthoritySignatures {
    /// For the root with this certificate, and the sites' authorities that it signed.
    ///
    /// # Errors
    /// `InvalidInput` if the certificate is malformed.
    pub fn of(root: &CertificateDer<'_>) -> Result<Self, Error> {
        let fleet = RootFacts::read(root)?.fleet;
        let parsed = parse(root)
            .ok_or_else(|| Error::new(ErrorKind::InvalidInput, "read the root certificate: it is malformed"))?;
        Ok(Self { fleet, root: point(&parsed) })
    }

    /// Whether `certificate` belongs to the authority of `site` and is signed by the root.
    pub fn is_authority(&self, certificate: &Payload, site: &SiteName) -> bool {
        self.site_key(certificate, site).is_some()
    }

    /// Whether the node with the certificate `node` has signed `bytes`. Its issuer must be the `authority` of that site, or
    /// else the root.
    pub(crate) fn is_signed_by_node(
        &self,
        node: &Payload,
        authority: Option<(&Payload, &SiteName)>,
        bytes: &[u8],
        signature: &Payload,
    ) -> bool {
        let issuer = match authority {
            Some((certificate, site)) => self.site_key(certificate, site).map(|(_, point)| point),
            None => Some(self.root.clone()),
        };
        let node = CertificateDer::from(node.as_slice());
        // The root also signs operators and authorities.
        let is_node = CertificateFacts::read(&node).is_ok_and(|facts| matches!(facts.name.subject, Subject::Node(_)));
        let Some((issuer, parsed)) = issuer.zip(parse(&node)).filter(|_| is_node) else { return false };
        is_signed(&issuer, parsed.tbs_certificate.as_ref(), &parsed.signature_value.data)
            && is_signed(&point(&parsed), bytes, signature.as_slice())
    }

    /// The public key of the authority of `site` after its digest, if `certificate` is its and the root signed it.
    fn site_key(&self, certificate: &Payload, site: &SiteName) -> Option<(Digest, Vec<u8>)> {
        let certificate = CertificateDer::from(certificate.as_slice());
        let facts =
            SiteFacts::read(&certificate).ok().filter(|facts| facts.fleet == self.fleet && facts.site == *site)?;
        let parsed = parse(&certificate)?;
        let is_signed = is_signed(&self.root, parsed.tbs_certificate.as_ref(), &parsed.signature_value.data);
        tracing::trace!(%site, is_signed, "signature of a site's authority checked");
        is_signed.then(|| (facts.public_key, point(&parsed)))
    }
}

impl SignatureVerifier for AuthoritySignatures {
    fn is_valid(&self, signed_by: &SignedBy, key: &CatalogKey) -> bool {
        let Some(site) = key.revoking_site() else { return false };
        let bytes = signed_bytes(key);
        match (signed_by, key.signer()) {
            (SignedBy::Root(signature), None) => is_signed(&self.root, &bytes, signature.as_slice()),
            (SignedBy::Site { authority, signature }, Some(signer)) => self
                .site_key(authority, site)
                .is_some_and(|(digest, point)| digest == signer && is_signed(&point, &bytes, signature.as_slice())),
            _ => false,
        }
    }
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    x509_parser::parse_x509_certificate(certificate).ok().map(|(_, parsed)| parsed)
}

fn point(certificate: &X509Certificate<'_>) -> Vec<u8> {
    certificate.public_key().subject_public_key.data.to_vec()
}

fn is_signed(key: &[u8], bytes: &[u8], signature: &[u8]) -> bool {
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, key).verify(bytes, signature).is_ok()
}

/// The signature of `authority` for `key`.
///
/// # Errors
/// If signing fails.
pub fn vouch(authority: &Authority, key: &CatalogKey) -> Result<SignedBy, Error> {
    let signature = Payload::from(authority.sign(&signed_bytes(key))?);
    Ok(match authority.chain() {
        [own, _root] => SignedBy::Site { authority: Payload::from(own.to_vec()), signature },
        _ => SignedBy::Root(signature),
    })
}

/// The catalog's key for `revocation` by `signer`, the authority of `site`. `None` for a person's revocation, which the
/// catalog does not support, and for revocations that came from the catalog.
pub fn key_of(revocation: &Revocation, site: &SiteName, signer: Signer) -> Option<CatalogKey> {
    let signer = match signer {
        Signer::Root => None,
        Signer::Site(public_key) => Some(public_key),
    };
    match revocation {
        Revocation::Subject(Subject::Node(node)) => Some(CatalogKey::RevokedNode(site.clone(), signer, *node)),
        Revocation::Serial(serial) => Some(CatalogKey::RevokedSerial(site.clone(), signer, serial.clone())),
        Revocation::Subject(Subject::Admin(_)) | Revocation::NodeOf(..) | Revocation::SerialOf(..) => None,
    }
}

/// The revocation under `key` of the catalog. It covers only certificates of the authority in `key`, not all of the
/// site's name: the authority of a removed site cannot revoke certificates of a later site with the same name.
pub fn revocation_of(key: &CatalogKey) -> Option<Revocation> {
    let signer = key.signer().map_or(Signer::Root, Signer::Site);
    match key {
        CatalogKey::RevokedNode(.., node) => Some(Revocation::NodeOf(signer, *node)),
        CatalogKey::RevokedSerial(.., serial) => Some(Revocation::SerialOf(signer, serial.clone())),
        CatalogKey::Workflow(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{NodeId, Timestamp};
    use fleet_trust::authority::SigningRequest;
    use fleet_trust::node_key::NodeKey;

    use super::*;

    const NOW: Timestamp = Timestamp(1_800_000_000_000);

    fn found() -> Authority {
        Authority::found(FleetId::generate(), NOW).unwrap()
    }

    fn plant() -> SiteName {
        "plant".parse().unwrap()
    }

    /// The authority of the site `plant` under `root`.
    fn site(root: &Authority) -> Authority {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let request = rcgen::CertificateParams::default().serialize_request(&key).unwrap();
        let request = SigningRequest::parse(request.der()).unwrap();
        let own = root.issue_site(&request, &plant(), NOW).unwrap();
        Authority::from_parts(vec![own, root.root().clone()], &key.serialize_der()).unwrap()
    }

    /// Whether an entry under `key` with this signature is valid under `root`.
    fn is_believed(root: &Authority, signed: &SignedBy, key: &CatalogKey) -> bool {
        AuthoritySignatures::of(root.root()).unwrap().is_valid(signed, key)
    }

    /// The name of `authority` in keys.
    fn named(authority: &Authority) -> Option<Digest> {
        SiteFacts::read(&authority.chain()[0]).ok().map(|facts| facts.public_key)
    }

    /// The removal of a node of the plant, by `authority`.
    fn removal(authority: &Authority) -> CatalogKey {
        CatalogKey::RevokedNode(plant(), named(authority), NodeId::generate())
    }

    #[test]
    fn node_signs_deployments_only_for_its_own_site() {
        use fleet_node::catalog::DeploymentKeys;

        let (root, first) = (found(), SiteName::default());
        let keys = |authority: &Authority, is_node: bool| {
            let cell = fleet_fixtures::cell(|request| match is_node {
                true => authority.issue_node(request, NodeId::generate(), NOW).unwrap(),
                false => authority.issue_admin(request, Default::default(), NOW).unwrap(),
            });
            crate::deployments::NodeSignatures::new(cell, authority.root().clone(), first.clone()).unwrap()
        };
        let verifier = keys(&root, true);
        for (signer, expected) in [
            (keys(&root, true), [true, false]),
            (keys(&site(&root), true), [false, true]),
            (keys(&root, false), [false, false]),
            (keys(&found(), true), [false, false]),
            (keys(&site(&found()), true), [false, false]),
        ] {
            let proof = signer.sign(b"file").unwrap();
            assert_eq!([&first, &plant()].map(|site| verifier.is_signed(site, b"file", &proof)), expected);
            assert!([&first, &plant()].iter().all(|site| !verifier.is_signed(site, b"other", &proof)));
        }
    }

    #[test]
    fn only_signatures_of_the_fleets_authorities_are_valid() {
        let (root, other) = (found(), found());
        for authority in [&root, &site(&root)] {
            let key = removal(authority);
            let signed = vouch(authority, &key).unwrap();
            assert!(is_believed(&root, &signed, &key), "{authority:?}");
            assert!(!is_believed(&root, &signed, &removal(authority)), "{authority:?}");
        }
        for stranger in [&other, &site(&other)] {
            let key = removal(stranger);
            assert!(!is_believed(&root, &vouch(stranger, &key).unwrap(), &key), "{stranger:?}");
        }
        assert!(!is_believed(&root, &SignedBy::Nobody, &removal(&root)));
    }

    #[test]
    fn authority_cannot_sign_for_another_authority() {
        let root = found();
        let (plant, anew) = (site(&root), site(&root));
        for (signer, other) in [(&plant, &anew), (&plant, &root), (&root, &plant)] {
            let key = removal(other);
            assert!(!is_believed(&root, &vouch(signer, &key).unwrap(), &key), "{signer:?}");
        }
    }

    #[test]
    fn site_signs_only_for_itself_and_the_root_for_all() {
        let root = found();
        for of in [SiteName::default(), "shop".parse().unwrap()] {
            let plant = site(&root);
            for (authority, may) in [(&plant, false), (&root, true)] {
                let keys = [
                    CatalogKey::RevokedNode(of.clone(), named(authority), NodeId::generate()),
                    CatalogKey::RevokedSerial(of.clone(), named(authority), "0a".to_owned()),
                ];
                for key in keys {
                    assert_eq!(is_believed(&root, &vouch(authority, &key).unwrap(), &key), may, "{key:?}");
                }
            }
        }
    }

    #[test]
    fn node_signatures_are_invalid() {
        let root = found();
        let node_key = NodeKey::generate().unwrap();
        let request = SigningRequest::parse(&node_key.signing_request().unwrap()).unwrap();
        let issued = root.issue_node(&request, NodeId::generate(), NOW).unwrap();
        let key = CatalogKey::RevokedNode(SiteName::default(), None, NodeId::generate());
        // Its certificate is not that of an authority.
        let certificate = Payload::from(issued.chain[0].to_vec());
        let signatures = AuthoritySignatures::of(root.root()).unwrap();
        assert!(signatures.site_key(&certificate, &SiteName::default()).is_none());
        let signed = SignedBy::Site { authority: certificate, signature: Payload::default() };
        assert!(!is_believed(&root, &signed, &key));
    }

    #[test]
    fn revocation_covers_only_certificates_of_its_signer() {
        let root = found();
        let (plant, anew) = (site(&root), site(&root));
        let key_digest = |authority: &Authority| SiteFacts::read(&authority.chain()[0]).unwrap().public_key;
        let node = NodeId::generate();
        let (void, serial) = (Revocation::Subject(Subject::Node(node)), Revocation::Serial("0a".to_owned()));
        for (authority, site, signer) in [
            (&root, SiteName::default(), Signer::Root),
            (&plant, self::plant(), Signer::Site(key_digest(&plant))),
            (&anew, self::plant(), Signer::Site(key_digest(&anew))),
        ] {
            let of = |void| {
                let key = key_of(void, &site, signer)?;
                assert!(is_believed(&root, &vouch(authority, &key).unwrap(), &key), "{key:?} names its signer");
                revocation_of(&key)
            };
            assert_eq!(of(&void), Some(Revocation::NodeOf(signer, node)));
            assert_eq!(of(&serial), Some(Revocation::SerialOf(signer, "0a".to_owned())));
        }
        assert_ne!(key_digest(&plant), key_digest(&anew), "two authorities of one name are independent");
    }
}
