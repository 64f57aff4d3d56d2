//! Connections between nodes: gRPC channels and actor links, authenticated with our node certificate. There is no pool;
//! callers keep their channels.
//!
//! Invariants: requests are sent only to the expected node, or to any node of the expected site. That is our own site
//! unless the caller names another one. A peer with a revoked certificate receives no requests.

use fleet_core::{Error, NodeId};
use rustls_pki_types::CertificateDer;
use tokio::io::DuplexStream;
use tokio::runtime::Handle;
use tonic::transport::Channel;

use crate::chain::Issuer;
use crate::connect::{Connector, Established, NodeStream, SILENCE_WITHIN_SITE_MAX};
use crate::revocation::Revocations;
use crate::tls::{ALPN_ACTORS, ALPN_PEER, ALPN_TUNNEL, CertificateCell, ClientTls, Trust};
use crate::validity::ValidityClock;

/// Opens connections to other nodes of the fleet. A cheap handle.
#[derive(Clone, Debug)]
pub struct PeerDialer {
    tls: ClientTls,
    root: CertificateDer<'static>,
    certificate: CertificateCell,
}

impl PeerDialer {
    /// A dialer that trusts `root`. Each connection uses the certificate that the cell has at that time.
    pub fn new(
        root: CertificateDer<'static>,
        certificate: CertificateCell,
        revocations: Revocations,
        validity: ValidityClock,
    ) -> Self {
        let tls = ClientTls {
            trust: Trust::Root(root.clone()),
            expected: None,
            issuer: None,
            certificate: Some(certificate.clone()),
            revocations,
            validity,
        };
        Self { tls, root, certificate }
    }

    /// A gRPC channel to `node` at `address`. It connects on use, and again after a failure. Its tasks run on
    /// `runtime`.
    pub fn channel(&self, runtime: &Handle, address: &str, node: NodeId) -> Result<Channel, Error> {
        let _context = runtime.enter();
        self.within_site(Some(node))?.channel_lazy(address)
    }

    /// A gRPC connector to `node`, or to any node, of our site.
    fn within_site(&self, node: Option<NodeId>) -> Result<Connector, Error> {
        let connector = Connector::new(self.towards(node)?, ALPN_PEER, Established::FirstByte)?;
        Ok(connector.with_silence_max(SILENCE_WITHIN_SITE_MAX))
    }

    /// Like [`Self::channel`], to any node of our site.
    pub fn channel_to_any(&self, runtime: &Handle, address: &str) -> Result<Channel, Error> {
        let _context = runtime.enter();
        self.within_site(None)?.channel_lazy(address)
    }

    /// Like [`Self::channel`], to any node of the site of `issuer`.
    pub fn channel_to_site(&self, runtime: &Handle, address: &str, issuer: Issuer) -> Result<Channel, Error> {
        let _context = runtime.enter();
        let tls = ClientTls { issuer: Some(issuer), ..self.tls.clone() };
        Connector::new(tls, ALPN_PEER, Established::FirstByte)?.between_sites().channel_lazy(address)
    }

    /// Starts TLS in a `tunnel` to any node of the site of `issuer`. The caller limits the time.
    pub async fn secure_tunnel(&self, tunnel: DuplexStream, issuer: Issuer) -> Result<NodeStream<DuplexStream>, Error> {
        let tls = ClientTls { issuer: Some(issuer), ..self.tls.clone() };
        // The certificate is judged by its issuer, not by this name.
        let name = std::net::Ipv4Addr::UNSPECIFIED.into();
        Connector::new(tls, ALPN_TUNNEL, Established::FirstByte)?.shake_hands("the end of a tunnel", name, tunnel).await
    }

    /// An actor link to `node` at `address`.
    pub async fn actor_stream(&self, address: &str, node: NodeId) -> Result<NodeStream, Error> {
        Connector::new(self.towards(Some(node))?, ALPN_ACTORS, Established::Handshake)?.dial(address).await
    }

    /// Checks that `node` at `address` accepts our connections.
    ///
    /// # Errors
    /// The reason why the connection failed.
    pub async fn greet(&self, address: &str, node: NodeId) -> Result<(), Error> {
        Connector::new(self.towards(Some(node))?, ALPN_PEER, Established::FirstByte)?.dial(address).await.map(drop)
    }

    /// The TLS configuration for `expected`, or for any node, of our site.
    fn towards(&self, expected: Option<NodeId>) -> Result<ClientTls, Error> {
        let issuer = Some(self.certificate.voucher(&self.root)?.issuer);
        Ok(ClientTls { expected, issuer, ..self.tls.clone() })
    }
}
