//! The TLS configuration of clients: the trusted root, the expected peer, and our certificate. Servers also use parts
//! of it: the replaceable certificate, the protocol names and the cryptography provider.
//!
//! This module has no sockets and does not verify clients.
//!
//! Invariants: TLS 1.3 only. Sessions are never resumed, so every handshake verifies the peer. A node is identified by
//! the name in its certificate, never by its address.

use std::sync::Arc;

use fleet_core::{Digest, Error, ErrorKind, FleetId, NodeId, Timestamp};
use parking_lot::RwLock;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, OtherError, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};

use crate::chain::{Chain, Issuer, Voucher};
use crate::identity::{CertificateFacts, RootFacts, Subject};
use crate::revocation::Revocations;
use crate::status;
use crate::validity::{ValidityClock, unix_time};

/// gRPC `fleet.v1`, for clients.
pub const ALPN_CLIENT: &[u8] = b"h2";
/// HTTP/1.1, for programs without gRPC.
pub const ALPN_HTTP: &[u8] = b"http/1.1";
/// gRPC `fleet.peer.v1`, between nodes.
pub const ALPN_PEER: &[u8] = b"fleet-peer/1";
/// Actor links between nodes.
pub const ALPN_ACTORS: &[u8] = b"fleet-actors/1";
/// The frames of a link between sites, in a tunnel through a hub.
pub const ALPN_TUNNEL: &[u8] = b"fleet-tunnel/1";

const NODE_EXPIRED_ADVICE: &str = "Check the clocks of both machines. A node renews its certificate within a minute after its start. \
                                   If it was off for more than a year, run `fleetd revive` on a voter of its site.";
const NODE_EARLY_ADVICE: &str = "Correct this machine's clock. If it is right, the fleet was founded with a clock that was ahead: wait \
                                 until the certificate begins, or found a new fleet with `fleetd start` in an empty data directory.";
const OWN_EXPIRED_ADVICE: &str = "Check the clock of that node. If your credential has expired, run `fleetd issue-credential` on a \
                                  voter of the first site, and copy the new `admin.json` from its data directory.";

/// The only cryptography provider of this program.
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// A certificate chain with its key. It can be replaced at renewal: open connections continue, new handshakes use the
/// new certificate.
#[derive(Clone, Debug)]
pub struct CertificateCell(Arc<RwLock<Arc<CertifiedKey>>>);

impl CertificateCell {
    /// A cell with `chain`, leaf first, and the leaf's `key`.
    pub fn new(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<Self, Error> {
        Ok(Self(Arc::new(RwLock::new(Arc::new(certified_key(chain, key)?)))))
    }

    /// Replaces the chain and the key.
    pub fn replace(&self, chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<(), Error> {
        let fresh = Arc::new(certified_key(chain, key)?);
        *self.0.write() = fresh;
        Ok(())
    }

    /// The current chain and key.
    pub fn current(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.0.read())
    }

    /// The contents of the leaf.
    pub fn facts(&self) -> Result<CertificateFacts, Error> {
        match self.current().cert.first() {
            Some(leaf) => CertificateFacts::read(leaf),
            None => Err(Error::new(ErrorKind::Internal, "the certificate chain is empty")),
        }
    }

    /// The issuer of the leaf, below `root`.
    pub fn voucher(&self, root: &CertificateDer<'_>) -> Result<Voucher, Error> {
        let current = self.current();
        match current.cert.split_first() {
            Some((leaf, shown)) => Ok(Chain::read(leaf, shown, root)?.voucher),
            None => Err(Error::new(ErrorKind::Internal, "the certificate chain is empty")),
        }
    }
}

impl ResolvesClientCert for CertificateCell {
    fn resolve(&self, _root_hint_subjects: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl ResolvesServerCert for CertificateCell {
    fn resolve(&self, _client_hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current())
    }
}

fn certified_key(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<CertifiedKey, Error> {
    let unusable = |source: rustls::Error| {
        Error::new(ErrorKind::InvalidInput, "the certificate and the key do not belong together").with_source(source)
    };
    if chain.is_empty() {
        return Err(Error::new(ErrorKind::InvalidInput, "the certificate chain is empty"));
    }
    let key = provider().key_provider.load_private_key(key).map_err(unusable)?;
    let certified = CertifiedKey::new(chain, key);
    certified.keys_match().map_err(unusable)?;
    Ok(certified)
}

/// The trusted root certificate.
#[derive(Clone, Debug)]
pub enum Trust {
    /// This certificate.
    Root(CertificateDer<'static>),
    /// The certificate with this SHA-256, from a join token. The node must send it.
    RootDigest(Digest),
    /// The certificate that the node sends. Only for development fleets on this machine.
    Shown,
}

/// The TLS configuration for connections to a node.
#[derive(Clone, Debug)]
pub struct ClientTls {
    /// The trusted root.
    pub trust: Trust,
    /// The expected node. None means any node of the fleet.
    pub expected: Option<NodeId>,
    /// The expected issuer of the node's certificate. None means any issuer of the fleet.
    pub issuer: Option<Issuer>,
    /// Our certificate, if the client authenticates itself.
    pub certificate: Option<CertificateCell>,
    /// Certificates that are refused.
    pub revocations: Revocations,
    /// The clock for the validity of certificates.
    pub validity: ValidityClock,
}

impl ClientTls {
    /// A configuration for any node below `trust`, without a client certificate.
    pub fn new(trust: Trust) -> Self {
        Self {
            trust,
            expected: None,
            issuer: None,
            certificate: None,
            revocations: Revocations::new(),
            validity: ValidityClock::system(),
        }
    }

    /// Reads the leaf of the peer's certificates, and its issuer. Does not verify them.
    pub(crate) fn read(&self, sent: &[CertificateDer<'_>]) -> Result<(CertificateFacts, Voucher), Error> {
        let missing = || Error::new(ErrorKind::Unauthenticated, "the node sent no certificate");
        let (leaf, others) = sent.split_first().ok_or_else(missing)?;
        let root = trusted_root(&self.trust, others)?;
        Ok((CertificateFacts::read(leaf)?, Chain::read(leaf, others, &root)?.voucher))
    }

    /// The rustls configuration for one protocol.
    pub fn config(&self, alpn: &[u8]) -> Result<ClientConfig, Error> {
        let builder = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|source| Error::new(ErrorKind::Internal, "set up TLS").with_source(source))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(NodeVerifier::new(self.clone())));
        let mut config = match &self.certificate {
            Some(cell) => builder.with_client_cert_resolver(Arc::new(cell.clone())),
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![alpn.to_vec()];
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        Ok(config)
    }
}

/// Verifies the certificate of a node: chain, validity, name and revocation.
#[derive(Debug)]
struct NodeVerifier {
    tls: ClientTls,
    algorithms: WebPkiSupportedAlgorithms,
}

impl NodeVerifier {
    fn new(tls: ClientTls) -> Self {
        Self { tls, algorithms: provider().signature_verification_algorithms }
    }

    fn verify_chain(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), rustls::Error> {
        let root = trusted_root(&self.tls.trust, intermediates).map_err(refused)?;
        let chain = Chain::read(leaf, intermediates, &root);
        let mut now = self.tls.validity.now();
        if matches!(self.tls.trust, Trust::RootDigest(_)) {
            // A machine whose clock was reset can still join: the pinned root proves that its start of validity has
            // passed.
            now = now.max(RootFacts::read(&root).map_err(refused)?.not_before);
        }
        let fleet = RootFacts::read(&root).map_err(refused)?.fleet;
        let mut roots = RootCertStore::empty();
        roots.add(root)?;
        let parsed = ParsedCertificate::try_from(leaf)?;
        // For an invalid chain, verification returns the more precise error. If verification passes, the chain is
        // refused below.
        let intermediates = chain.as_ref().map_or(intermediates, Chain::intermediates);
        let time = unix_time(now);
        verify_server_cert_signed_by_trust_anchor(&parsed, &roots, intermediates, time, self.algorithms.all)?;
        let chain = chain.map_err(refused)?;
        if self.tls.issuer.as_ref().is_some_and(|expected| *expected != chain.voucher.issuer) {
            let message = "the node at this address belongs to another site";
            return Err(refused(Error::new(ErrorKind::Unavailable, message)).into());
        }
        self.verify_name(leaf, fleet, &chain.voucher)?;
        Ok(())
    }

    fn verify_name(
        &self,
        leaf: &CertificateDer<'_>,
        fleet: FleetId,
        voucher: &Voucher,
    ) -> Result<(), CertificateError> {
        let facts = CertificateFacts::read(leaf).map_err(refused)?;
        if facts.name.fleet != fleet {
            let message = format!("{} belongs to another fleet", facts.name);
            return Err(refused(Error::new(ErrorKind::Unauthenticated, message)));
        }
        let Subject::Node(node) = facts.name.subject else {
            let message = format!("{} is not a node", facts.name);
            return Err(refused(Error::new(ErrorKind::Unauthenticated, message)));
        };
        if let Some(expected) = self.tls.expected.filter(|expected| *expected != node) {
            return Err(refused(Error::new(
                ErrorKind::Unavailable,
                format!("node {node} answered at the address of node {expected}"),
            )));
        }
        if self.tls.revocations.cover(&facts, voucher) {
            return Err(CertificateError::Revoked);
        }
        Ok(())
    }
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.verify_chain(end_entity, intermediates)?;
        Ok(ServerCertVerified::assertion())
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
        verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The trusted root, taken from the peer's certificates if necessary.
fn trusted_root(trust: &Trust, sent: &[CertificateDer<'_>]) -> Result<CertificateDer<'static>, Error> {
    match trust {
        Trust::Root(root) => Ok(root.clone()),
        Trust::RootDigest(digest) => sent
            .iter()
            .find(|certificate| Digest::of(certificate) == *digest)
            .map(|certificate| certificate.clone().into_owned())
            .ok_or_else(|| {
                Error::new(
                    ErrorKind::Unauthenticated,
                    "the node belongs to another fleet than the join token or API key",
                )
                .with_next_step("Create it on the fleet of this node: `fleetctl token create`, `fleetctl key create`. A development fleet needs \
                         neither: unset `FLEET_API_KEY`.")
            }),
        Trust::Shown => sent
            .last()
            .map(|certificate| certificate.clone().into_owned())
            .ok_or_else(|| Error::new(ErrorKind::Unauthenticated, "the node sent no root certificate")),
    }
}

/// Wraps `refusal` in an error of rustls. [`error_of_tls`] unwraps it.
fn refused(refusal: Error) -> CertificateError {
    CertificateError::Other(OtherError(Arc::new(refusal)))
}

/// Whether a connection failed because an authenticated node reports that our certificate is revoked.
pub fn is_revoked_here(error: &Error) -> bool {
    matches!(tls_cause(error), Some(rustls::Error::AlertReceived(rustls::AlertDescription::CertificateRevoked)))
}

/// Whether a connection failed because the node belongs to another fleet.
pub fn is_other_fleet(error: &Error) -> bool {
    matches!(tls_cause(error), Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)))
}

fn tls_cause(error: &Error) -> Option<&rustls::Error> {
    std::error::Error::source(error).and_then(|source| source.downcast_ref())
}

fn timestamp(time: UnixTime) -> Timestamp {
    Timestamp(time.as_secs().saturating_mul(1_000))
}

/// The error for a failed handshake or a broken TLS connection to `address`.
pub fn error_of_tls(address: &str, error: &rustls::Error) -> Error {
    use rustls::AlertDescription as Alert;
    let denied = |message: String| Error::new(ErrorKind::Unauthenticated, message);
    match error {
        rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(cause))) => {
            match cause.downcast_ref::<Error>() {
                Some(ours) => status::copy(ours),
                None => denied(format!("verify the node at {address}: {cause}")),
            }
        }
        rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
            denied(format!("the node at {address} belongs to another fleet"))
                .with_next_step("Use the credential of that node's fleet.")
                .with_source(error.clone())
        }
        rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { time, not_after }) => {
            let (now, end) = (timestamp(*time), timestamp(*not_after));
            denied(format!("the certificate of the node at {address} has expired: it ended at {end}, and this machine's clock shows {now}"))
                .with_next_step(NODE_EXPIRED_ADVICE)
        }
        rustls::Error::InvalidCertificate(CertificateError::NotValidYetContext { time, not_before }) => {
            let (now, start) = (timestamp(*time), timestamp(*not_before));
            denied(format!("the certificate of the node at {address} is not valid yet: it begins at {start}, and this machine's clock shows {now}"))
                .with_next_step(NODE_EARLY_ADVICE)
        }
        rustls::Error::InvalidCertificate(CertificateError::Revoked) => {
            denied(format!("the node at {address} was removed from the fleet"))
        }
        rustls::Error::InvalidCertificate(cause) => denied(format!("verify the node at {address}: {cause}")),
        rustls::Error::AlertReceived(Alert::CertificateExpired) => {
            denied(format!("the node at {address} refused our certificate: it has expired or is not valid yet, or that node's clock is wrong"))
                .with_next_step(OWN_EXPIRED_ADVICE)
        }
        rustls::Error::AlertReceived(Alert::CertificateRevoked) => {
            let message = format!("the node at {address} refused our certificate: it was revoked");
            denied(message).revoked().with_source(error.clone())
        }
        rustls::Error::AlertReceived(Alert::CertificateRequired) => {
            denied(format!("the node at {address} requires a certificate"))
        }
        rustls::Error::AlertReceived(Alert::UnknownCA) => {
            denied(format!("the node at {address} refused our certificate: it is of another fleet"))
        }
        rustls::Error::AlertReceived(Alert::BadCertificate | Alert::CertificateUnknown | Alert::AccessDenied) => {
            denied(format!("the node at {address} refused our certificate"))
        }
        rustls::Error::AlertReceived(Alert::NoApplicationProtocol) => {
            Error::new(ErrorKind::Unsupported, format!("the node at {address} does not speak this protocol"))
        }
        other => Error::new(ErrorKind::Unavailable, format!("TLS with {address} failed: {other}")),
    }
}
