//! The revoked certificates. All TLS handshakes share this set. It is filled from the group's state and from the
//! catalog, and is not durable itself.
//!
//! Invariant: revocations are never removed. A holder that is admitted again gets a new id.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_core::NodeId;
use tokio::sync::watch;

use crate::chain::{Signer, Voucher};
use crate::identity::{CertificateFacts, Subject};

/// A revocation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Revocation {
    /// Every certificate of this holder.
    Subject(Subject),
    /// The certificate with this serial number, lower-case hexadecimal.
    Serial(String),
    /// Every certificate that this authority issued to this node.
    NodeOf(Signer, NodeId),
    /// The certificate with this serial number that this authority issued.
    SerialOf(Signer, String),
}

/// A cheap handle to the set of revocations.
#[derive(Clone, Debug)]
pub struct Revocations(Arc<watch::Sender<BTreeSet<Revocation>>>);

impl Revocations {
    /// An empty set.
    pub fn new() -> Self {
        Self(Arc::new(watch::Sender::new(BTreeSet::new())))
    }

    /// Whether `certificate`, issued by `voucher`, is revoked.
    pub fn cover(&self, certificate: &CertificateFacts, voucher: &Voucher) -> bool {
        covers(&self.0.borrow(), certificate, voucher)
    }

    /// Whether the API key with this `serial`, issued by `signer`, is revoked.
    pub fn cover_serial(&self, signer: Signer, serial: &str) -> bool {
        is_serial_revoked(&self.0.borrow(), signer, serial)
    }

    /// Adds `revocations`. Open connections with revoked certificates are closed.
    pub fn extend(&self, revocations: impl IntoIterator<Item = Revocation>) {
        self.0.send_if_modified(|set| {
            let before = set.len();
            set.extend(revocations);
            set.len() != before
        });
    }

    /// Completes when `certificate`, issued by `voucher`, is revoked.
    pub async fn revoked(self, certificate: CertificateFacts, voucher: Voucher) {
        let mut changes = self.0.subscribe();
        if changes.wait_for(|set| covers(set, &certificate, &voucher)).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

fn covers(set: &BTreeSet<Revocation>, certificate: &CertificateFacts, voucher: &Voucher) -> bool {
    if set.is_empty() {
        return false;
    }
    let signer = voucher.signer();
    let subject = certificate.name.subject;
    let is_node_revoked = match subject {
        Subject::Node(node) => set.contains(&Revocation::NodeOf(signer, node)),
        Subject::Admin(_) => false,
    };
    is_node_revoked
        || set.contains(&Revocation::Subject(subject))
        || is_serial_revoked(set, signer, &certificate.serial)
        // Revoking the certificate of an authority also revokes everything that it issued. The root issued that
        // certificate.
        || voucher.authority.as_ref().is_some_and(|authority| is_serial_revoked(set, Signer::Root, &authority.serial))
}

fn is_serial_revoked(set: &BTreeSet<Revocation>, signer: Signer, serial: &str) -> bool {
    let serial = || serial.to_owned();
    set.contains(&Revocation::Serial(serial())) || set.contains(&Revocation::SerialOf(signer, serial()))
}

impl Default for Revocations {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, FleetId, NodeId, Timestamp};

    use super::*;
    use crate::chain::{AuthorityMark, Issuer};
    use crate::identity::CertificateName;

    /// The authority of the site `plant` with this key, by its certificate with this serial number.
    fn voucher(key: &str, serial: &str) -> Voucher {
        let mark = AuthorityMark { serial: serial.to_owned(), public_key: Digest::of(key.as_bytes()) };
        Voucher { issuer: Issuer::Site("plant".parse().unwrap()), authority: Some(mark) }
    }

    fn certificate(serial: &str) -> CertificateFacts {
        CertificateFacts {
            name: CertificateName { fleet: FleetId::default(), subject: Subject::Node(NodeId::generate()) },
            serial: serial.to_owned(),
            not_before: Timestamp(0),
            not_after: Timestamp(1),
        }
    }

    #[tokio::test]
    async fn wait_ends_when_the_certificate_is_revoked() {
        let set = Revocations::new();
        let (mine, other) = (certificate("01"), certificate("02"));
        let waiting = tokio::spawn(set.clone().revoked(mine.clone(), Voucher::ROOT));
        set.extend([Revocation::Subject(other.name.subject)]);
        let covers = |facts| set.cover(facts, &Voucher::ROOT);
        assert!(covers(&other) && !covers(&mine) && !waiting.is_finished());
        set.extend([Revocation::Serial("01".to_owned())]);
        waiting.await.unwrap();
        assert!(covers(&mine) && covers(&other));
    }

    #[tokio::test]
    async fn authority_revokes_only_certificates_it_issued() {
        let (plant, new_site) = (voucher("removed", "0a"), voucher("new site", "0b"));
        for by_serial in [true, false] {
            let set = Revocations::new();
            let facts = certificate("01");
            let Subject::Node(node) = facts.name.subject else { unreachable!() };
            let waits = [&plant, &new_site].map(|by| tokio::spawn(set.clone().revoked(facts.clone(), by.clone())));
            set.extend([if by_serial {
                Revocation::SerialOf(plant.signer(), facts.serial.clone())
            } else {
                Revocation::NodeOf(plant.signer(), node)
            }]);
            let [of_plant, of_new_site] = waits;
            of_plant.await.unwrap();
            assert!(set.cover(&facts, &plant) && !of_new_site.is_finished());
            assert!(set.cover(&facts, &voucher("removed", "0c")), "a later certificate of the same authority");
            assert!(!set.cover(&facts, &new_site) && !set.cover(&facts, &Voucher::ROOT));
            of_new_site.abort();
        }
    }

    #[tokio::test]
    async fn revoked_authority_revokes_all_its_certificates() {
        let (plant, serial) = (voucher("key", "0a"), || "0a".to_owned());
        for revocation in [Revocation::Serial(serial()), Revocation::SerialOf(Signer::Root, serial())] {
            let set = Revocations::new();
            let facts = certificate("01");
            let waiting = tokio::spawn(set.clone().revoked(facts.clone(), plant.clone()));
            set.extend([Revocation::SerialOf(plant.signer(), serial())]);
            assert!(!set.cover(&facts, &plant), "an authority cannot revoke itself or another one");
            set.extend([revocation]);
            waiting.await.unwrap();
            assert!(!set.cover(&facts, &voucher("another", "0b")), "a new site with the same name");
            assert!(!set.cover(&facts, &Voucher::ROOT));
        }
    }
}
