//! Verification of clients at the TLS handshake: chain to the fleet's root, time, name, revocation, and the protocol's
//! requirements. The permissions of a verified client are decided later, by its identity.
//!
//! Invariants: connections between nodes always require a node's certificate; an expired certificate passes only there,
//! only at its own site, and only for renewal; a revoked one never passes; a site's authority certifies only its own
//! nodes, and no operators.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind, FleetId, SiteName};
use fleet_protocol::chain::{Chain, Issuer, Voucher};
use fleet_protocol::identity::{CertificateFacts, RootFacts, Subject};
use fleet_protocol::tls::{CertificateCell, provider};
use fleet_protocol::validity::unix_time;
use fleet_protocol::{Revocations, ValidityClock};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoServerSessionStorage, ServerConfig, ServerConnection, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::renewal::{CertificateUse, permitted_use};

/// The clients that must have a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// Nodes and admins; a connection without a certificate is anonymous.
    Optional,
    /// Only nodes, always with a certificate.
    Node,
}

/// The fleet's trust data for verification.
#[derive(Clone, Debug)]
pub struct FleetTrust {
    /// The root certificate.
    pub root: CertificateDer<'static>,
    /// The site of this node.
    pub own_site: SiteName,
    /// The site whose nodes are certified by the root itself.
    pub first_site: SiteName,
    /// The revocations.
    pub revocations: Revocations,
    /// The clock that judges certificates.
    pub validity: ValidityClock,
}

impl FleetTrust {
    /// The site whose nodes `issuer` certifies.
    ///
    /// # Errors
    /// `Unauthenticated` for an authority that names the first site: the root signs none for it.
    pub fn site_of(&self, issuer: Issuer) -> Result<SiteName, Error> {
        match issuer {
            Issuer::Root => Ok(self.first_site.clone()),
            Issuer::Site(site) if site != self.first_site => Ok(site),
            Issuer::Site(site) => {
                let message = format!("site `{site}` has no authority but the fleet's root");
                Err(Error::new(ErrorKind::Unauthenticated, message))
            }
        }
    }

    /// The issuer of the certificates of nodes of `site`.
    pub fn issuer_of(&self, site: &SiteName) -> Issuer {
        if *site == self.first_site { Issuer::Root } else { Issuer::Site(site.clone()) }
    }

    /// The TLS of a server for the protocol `alpn`: only version 1.3, without resumption.
    pub fn server_config(
        &self,
        certificate: &CertificateCell,
        demand: Demand,
        alpn: &[u8],
    ) -> Result<Arc<ServerConfig>, Error> {
        let verifier = Arc::new(ClientVerifier::new(self.clone(), demand)?);
        let mut configuration = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|source| Error::new(ErrorKind::Internal, "set up TLS").with_source(source))?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(certificate.clone()));
        configuration.alpn_protocols = vec![alpn.to_vec()];
        configuration.session_storage = Arc::new(NoServerSessionStorage {});
        configuration.send_tls13_tickets = 0;
        Ok(Arc::new(configuration))
    }

    /// The certificate that the client of a verified `connection` has shown, with its signer and its site.
    pub fn read_client(
        &self,
        connection: &ServerConnection,
    ) -> Result<Option<(CertificateFacts, Voucher, SiteName)>, Error> {
        let Some([leaf, shown @ ..]) = connection.peer_certificates() else { return Ok(None) };
        let voucher = Chain::read(leaf, shown, &self.root)?.voucher;
        let site = self.site_of(voucher.issuer.clone())?;
        Ok(Some((CertificateFacts::read(leaf)?, voucher, site)))
    }
}

/// Verifies clients of one protocol.
#[derive(Debug)]
pub struct ClientVerifier {
    chain: Arc<dyn ClientCertVerifier>,
    fleet: FleetId,
    trust: FleetTrust,
    demand: Demand,
}

impl ClientVerifier {
    /// A verifier under `trust` with the requirements of `demand`.
    pub fn new(trust: FleetTrust, demand: Demand) -> Result<Self, Error> {
        let unusable = |source: Box<dyn std::error::Error + Send + Sync>| {
            Error::new(ErrorKind::Internal, "use the root certificate of the fleet").with_source(source)
        };
        let fleet = RootFacts::read(&trust.root)?.fleet;
        let mut roots = RootCertStore::empty();
        roots.add(trust.root.clone()).map_err(|source| unusable(source.into()))?;
        let chain = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider())
            .build()
            .map_err(|source| unusable(source.into()))?;
        Ok(Self { chain, fleet, trust, demand })
    }

    /// The time for judging the chain: now, or the last valid moment of a certificate that may still renew here. A
    /// revoked certificate is also judged by its last moment: a removed node must get the error "revoked" instead of
    /// "expired", or it would retry forever.
    fn judged_at(&self, facts: &CertificateFacts, issuer: &Issuer, is_void: bool) -> UnixTime {
        let now = self.trust.validity.now();
        let is_ours = *issuer == self.trust.issuer_of(&self.trust.own_site);
        let may_renew = is_ours && self.demand == Demand::Node;
        let is_expired = match permitted_use(facts.not_after, now) {
            CertificateUse::Valid => false,
            CertificateUse::RenewalOnly => true,
            CertificateUse::Dead => self.trust.validity.is_reviving(),
        };
        unix_time(if (may_renew && is_expired) || is_void { facts.not_after } else { now })
    }

    /// Whether `issuer` may certify `subject`.
    fn may_vouch(&self, issuer: Issuer, subject: Subject) -> bool {
        match subject {
            Subject::Node(_) => self.trust.site_of(issuer).is_ok(),
            Subject::Admin(_) => issuer == Issuer::Root,
        }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.demand == Demand::Node
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.chain.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let read = CertificateFacts::read(end_entity)
            .and_then(|facts| Ok((facts, Chain::read(end_entity, intermediates, &self.trust.root)?)));
        let Ok((facts, chain)) = read else {
            // A certificate of another fleet, or an invalid one, must get its specific error.
            self.chain.verify_client_cert(end_entity, intermediates, now)?;
            return Err(CertificateError::ApplicationVerificationFailure.into());
        };
        let is_void = self.trust.revocations.cover(&facts, &chain.voucher);
        let at = self.judged_at(&facts, &chain.voucher.issuer, is_void);
        let verified = self.chain.verify_client_cert(end_entity, chain.intermediates(), at)?;
        if is_void {
            return Err(CertificateError::Revoked.into());
        }
        let is_node = matches!(facts.name.subject, Subject::Node(_));
        let is_vouched_for = self.may_vouch(chain.voucher.issuer, facts.name.subject);
        if facts.name.fleet != self.fleet || !is_vouched_for || (self.demand == Demand::Node && !is_node) {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        }
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _cert: &CertificateDer<'_>,
        _dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("TLS 1.2 is not supported".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.chain.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}
