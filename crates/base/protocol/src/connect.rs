//! TLS connections to nodes, and gRPC channels over them. Retries are decided elsewhere.
//!
//! Invariants:
//! - A gRPC connection counts as established after the first byte from the node inside TLS. In TLS 1.3 the client
//!   finishes the handshake first, so an earlier success would hide a refused certificate.
//! - Without a known root certificate, only nodes on loopback are trusted.
//! - A connection closes as soon as the certificate of its peer is revoked.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout_at;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::cut::CutStream;
use crate::platform;
use crate::reach::{first_to_finish, recent};
use crate::tls::{ALPN_HTTP, ClientTls, Trust, error_of_tls, is_revoked_here};

/// Timeout for a new connection: TCP, TLS and the first byte from the node.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval of HTTP/2 keep-alive probes.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// The same between sites. Their links have keep-alives of their own, and their traffic may be expensive.
pub const KEEPALIVE_BETWEEN_SITES: Duration = Duration::from_secs(120);
/// Timeout for replies to probes and for acknowledgements of sent bytes.
pub const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Timeout for acknowledgements between nodes of a site. TCP repeats lost packets after 0.2, 0.6, 1.4, 3 and 6.2 s, so
/// after a network failure an old connection could stay silent for seconds although the network works again. A new
/// connection is faster. Idle connections have no unacknowledged bytes and are not closed.
pub const SILENCE_WITHIN_SITE_MAX: Duration = Duration::from_secs(2);
/// Maximum size of response headers in bytes. An error with many problems needs long headers.
const HEADER_LIST_BYTES_MAX: u32 = 128 * 1024;

/// A TLS connection to a node. It closes when the node's certificate is revoked.
pub type NodeStream<Transport = TcpStream> = CutStream<BufReader<TlsStream<Transport>>>;

/// The condition for an established connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Established {
    /// The TLS handshake has finished on this side.
    Handshake,
    /// The first byte from the node has arrived inside TLS. HTTP/2 servers always send first.
    FirstByte,
}

/// Sets the socket options of every connection: no delay, keep-alive probes, timeout for acknowledgements.
pub fn tune_socket(stream: &TcpStream, silence_max: Duration) -> io::Result<()> {
    platform::tune(stream, silence_max)
}

/// Ends the system's probes of a connection between sites. See [`KEEPALIVE_BETWEEN_SITES`].
pub fn stop_probes(stream: &TcpStream) -> io::Result<()> {
    socket2::SockRef::from(stream).set_keepalive(false)
}

/// Connects to nodes with one protocol and one TLS configuration.
#[derive(Clone, Debug)]
pub struct Connector {
    tls: ClientTls,
    config: Arc<ClientConfig>,
    established: Established,
    timeout: Duration,
    silence_max: Duration,
    is_between_sites: bool,
}

impl Connector {
    /// A connector for the protocol `alpn`.
    pub fn new(tls: ClientTls, alpn: &[u8], established: Established) -> Result<Self, Error> {
        let config = Arc::new(tls.config(alpn)?);
        Ok(Self {
            tls,
            config,
            established,
            timeout: CONNECT_TIMEOUT,
            silence_max: SILENCE_MAX,
            is_between_sites: false,
        })
    }

    /// A connector with the same credential, for HTTP.
    pub(crate) fn for_http(&self) -> Result<Self, Error> {
        Self::new(self.tls.clone(), ALPN_HTTP, Established::Handshake)
    }

    /// The same connector with another connect timeout.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// The same connector with another timeout for acknowledgements.
    #[must_use]
    pub fn with_silence_max(mut self, silence_max: Duration) -> Self {
        self.silence_max = silence_max;
        self
    }

    /// The same connector with rare probes.
    #[must_use]
    pub(crate) fn between_sites(mut self) -> Self {
        self.is_between_sites = true;
        self
    }

    /// Connects to `address`, `host:port`. If only the handshake is too slow, the cause of the error is `TimedOut`.
    pub async fn dial(&self, address: &str) -> Result<NodeStream, Error> {
        let deadline = tokio::time::Instant::now() + self.timeout;
        let timed_out = || {
            let message = format!("connect to {address}: timed out after {} ms", self.timeout.as_millis());
            Error::new(ErrorKind::Unavailable, message)
        };
        let slow = || io::Error::new(io::ErrorKind::TimedOut, "the node has accepted the connection, but is silent");

        let tcp = timeout_at(deadline, self.open_socket(address)).await.map_err(|_| timed_out())??;
        let name = ServerName::from(tcp.peer_addr().map_err(|source| not_connected(address, source))?.ip());
        timeout_at(deadline, self.shake_hands(address, name, tcp)).await.map_err(|_| timed_out().with_source(slow()))?
    }

    async fn open_socket(&self, address: &str) -> Result<TcpStream, Error> {
        let unreachable = |source: io::Error| not_connected(address, source);
        let resolved: Vec<SocketAddr> = tokio::net::lookup_host(address).await.map_err(unreachable)?.collect();
        if matches!(self.tls.trust, Trust::Shown) && !resolved.iter().all(|target| target.ip().is_loopback()) {
            return Err(needs_credential(address));
        }
        let tcp = first_to_finish(|| TcpStream::connect(&resolved[..])).await.map_err(unreachable)?;
        tune_socket(&tcp, self.silence_max).map_err(unreachable)?;
        if self.is_between_sites {
            stop_probes(&tcp).map_err(unreachable)?;
        }
        Ok(tcp)
    }

    pub(crate) async fn shake_hands<Transport: AsyncRead + AsyncWrite + Unpin>(
        &self,
        address: &str,
        name: ServerName<'static>,
        transport: Transport,
    ) -> Result<NodeStream<Transport>, Error> {
        let broken = |source: io::Error| broken_tls(address, source);
        let unproven = |source: io::Error| without_revocation(address, broken_tls(address, source));
        let stream = TlsConnector::from(Arc::clone(&self.config)).connect(name, transport).await.map_err(unproven)?;
        let (facts, voucher) = self.tls.read(stream.get_ref().1.peer_certificates().unwrap_or_default())?;
        if stream.get_ref().1.alpn_protocol() != self.config.alpn_protocols.first().map(Vec::as_slice) {
            let message = format!("the server at {address} does not speak this protocol");
            return Err(Error::new(ErrorKind::Unsupported, message));
        }
        let mut stream = BufReader::new(stream);
        if self.established == Established::FirstByte && stream.fill_buf().await.map_err(broken)?.is_empty() {
            return Err(Error::new(ErrorKind::Unavailable, format!("the node at {address} closed the connection")));
        }
        let revocations = self.tls.revocations.clone();
        Ok(CutStream::new(stream, (), async move {
            revocations.revoked(facts, voucher).await;
            "the node was removed from the fleet"
        }))
    }

    /// A connected gRPC channel to `address`.
    pub async fn channel(&self, address: &str) -> Result<Channel, Error> {
        let endpoint = endpoint(address, self.is_between_sites)?;
        let connector = self.service(address);
        endpoint
            .connect_with_connector(connector)
            .await
            .map_err(|error| crate::status::error_of(&tonic::Status::from_error(Box::new(error))))
    }

    /// A gRPC channel to `address` that connects on use, and again after a failure. Needs a tokio runtime.
    pub fn channel_lazy(&self, address: &str) -> Result<Channel, Error> {
        Ok(endpoint(address, self.is_between_sites)?.connect_with_connector_lazy(self.service(address)))
    }

    fn service(&self, address: &str) -> Dialling {
        Dialling { connector: self.clone(), address: Arc::from(address) }
    }
}

/// A connector to one address, for gRPC channels. It ignores the URI of the channel.
struct Dialling {
    connector: Connector,
    address: Arc<str>,
}

impl tower::Service<Uri> for Dialling {
    type Response = TokioIo<NodeStream>;
    type Error = Error;
    type Future = Pin<Box<dyn Future<Output = Result<TokioIo<NodeStream>, Error>> + Send>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _uri: Uri) -> Self::Future {
        let (connector, address) = (self.connector.clone(), Arc::clone(&self.address));
        Box::pin(recent(move || {
            let (connector, address) = (connector.clone(), Arc::clone(&address));
            async move { connector.dial(&address).await.map(TokioIo::new) }
        }))
    }
}

fn not_connected(address: &str, source: io::Error) -> Error {
    Error::new(ErrorKind::Unavailable, format!("connect to {address}")).with_source(source)
}

/// The error for a missing credential.
pub(crate) fn needs_credential(address: &str) -> Error {
    Error::new(ErrorKind::Unauthenticated, format!("a credential is required for {address}")).with_next_step(
        "Set `FLEET_API_KEY`. Or copy `admin.json` from the data directory of the fleet's first node to `~/.config/fleet/credential.json` \
             (mode 0600), or select it with `--credential FILE`.",
    )
}

fn endpoint(address: &str, is_between_sites: bool) -> Result<Endpoint, Error> {
    let refused = |source: tonic::transport::Error| {
        Error::new(ErrorKind::InvalidInput, format!("`{address}` is not an address of the form host:port"))
            .with_source(source)
    };
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(refused)?;
    // Only the connector has a timeout. A timeout of the endpoint would expire while no call waits, and fail the next call.
    Ok(endpoint
        .http2_keep_alive_interval(if is_between_sites { KEEPALIVE_BETWEEN_SITES } else { KEEPALIVE_INTERVAL })
        .keep_alive_timeout(SILENCE_MAX)
        .keep_alive_while_idle(true)
        .http2_max_header_list_size(HEADER_LIST_BYTES_MAX))
}

fn broken_tls(address: &str, source: io::Error) -> Error {
    match source.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(tls) => error_of_tls(address, tls),
        None => Error::new(ErrorKind::Unavailable, format!("TLS with {address} failed")).with_source(source),
    }
}

/// The error of an unfinished handshake. A node refuses our certificate only after it has authenticated itself. An
/// earlier refusal is unauthenticated plain text, so it must not be taken as proof that our certificate was revoked.
fn without_revocation(address: &str, error: Error) -> Error {
    if !is_revoked_here(&error) {
        return error;
    }
    Error::new(ErrorKind::Unavailable, format!("TLS with {address} failed before the node had authenticated itself"))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::pb::v1;

    #[tokio::test]
    async fn call_does_not_receive_the_failure_of_a_dropped_call() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connector = Connector::new(ClientTls::new(Trust::Shown), ALPN_HTTP, Established::FirstByte).unwrap();
        let channel = connector.channel_lazy(&listener.local_addr().unwrap().to_string()).unwrap();
        let mut client = v1::fleet_client::FleetClient::new(channel);
        let mut drop_call_while_it_connects = async || {
            tokio::select! {
                result = client.get_status(v1::GetStatusRequest {}) => panic!("the call did not connect: {result:?}"),
                accepted = listener.accept() => accepted.unwrap().0,
            }
        };
        let unanswered = drop_call_while_it_connects().await;
        // The attempt times out while no call waits for it.
        tokio::time::sleep(CONNECT_TIMEOUT + Duration::from_secs(1)).await;
        drop(unanswered);
        drop_call_while_it_connects().await;
    }
}
