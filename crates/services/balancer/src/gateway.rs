//! The way from a balancer to the replicas of another node, which listen only on their own machine.
//!
//! The balancer connects to the *gateway* of that node, and both prove with TLS that they are nodes of the site. The balancer
//! sends the number of a replica (8 bytes) and its port (2 bytes), the highest byte first. The gateway responds with one byte,
//! and then copies between both.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use fleet_service_spec::ReplicaId;
use fleet_service_spec::routes::{self, Backend};
use rustls::{ClientConfig, ServerConfig};
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use crate::listening::Acceptor;
use crate::stream::{self, Usage, connect_directly};

/// The time for the handshake and the response. Either node may be busy.
const OPENING_MAX: Duration = Duration::from_secs(5);

/// The responses of a gateway.
const CONNECTED: u8 = 0;
const REFUSED: u8 = 1;
const BUSY: u8 = 2;

/// Says whether a verified chain of certificates is that of a node of the site.
pub type MemberCheck = Box<dyn Fn(&[CertificateDer<'_>]) -> bool + Send + Sync>;

/// The settings of TLS between the nodes of a site.
pub struct PeerTls {
    /// For connections to each node.
    pub clients: BTreeMap<NodeId, Arc<ClientConfig>>,
    /// For connections from other nodes.
    pub server: Arc<ServerConfig>,
    /// Who may make those.
    pub is_member: MemberCheck,
}

/// These settings as they change.
pub type Peers = watch::Receiver<Option<Arc<PeerTls>>>;

/// The ports of the replicas of one node, by replica and reported port.
pub type Destinations = BTreeMap<(ReplicaId, u16), Backend>;

/// Opens a connection to `replica` through its `gateway`.
pub(crate) async fn connect(
    peers: &Peers,
    gateway: &routes::Gateway,
    replica: ReplicaId,
    usage: Usage,
) -> io::Result<TlsStream<TcpStream>> {
    let opening = async {
        let mut tunnel = handshake(peers, gateway, usage).await?;
        tunnel.write_all(&[replica.0.to_be_bytes().as_slice(), &gateway.port.to_be_bytes()].concat()).await?;
        tunnel.flush().await?;
        match tunnel.read_u8().await? {
            CONNECTED => Ok(tunnel),
            BUSY => Err(io::ErrorKind::TimedOut.into()),
            _ => Err(io::ErrorKind::ConnectionRefused.into()),
        }
    };
    tokio::time::timeout(OPENING_MAX, opening).await?
}

/// Whether `gateway` lets a handshake time out.
pub(crate) async fn is_silent(peers: &Peers, gateway: &routes::Gateway) -> bool {
    match tokio::time::timeout(OPENING_MAX, handshake(peers, gateway, Usage::Brief)).await {
        Ok(result) => result.is_err_and(|error| error.kind() == io::ErrorKind::TimedOut),
        Err(_) => true,
    }
}

async fn handshake(peers: &Peers, gateway: &routes::Gateway, usage: Usage) -> io::Result<TlsStream<TcpStream>> {
    let config = peers.borrow().as_ref().and_then(|tls| tls.clients.get(&gateway.node).cloned());
    let connector = TlsConnector::from(config.ok_or_else(|| io::Error::other("its node is unknown"))?);
    let socket = stream::open(TcpStream::connect(gateway.address.as_str()), usage).await?;
    // The certificate names the node, and not its address.
    let name = ServerName::from(socket.peer_addr()?.ip());
    Ok(connector.connect(name, socket).await?.into())
}

/// A gateway. Dropping it closes its port.
pub struct Gateway {
    destinations: watch::Sender<Destinations>,
    _acceptor: Acceptor,
}

impl Gateway {
    /// Listens at `address`.
    ///
    /// # Errors
    /// If that is taken.
    pub fn start(address: SocketAddr, peers: Peers) -> io::Result<Self> {
        let (destinations, current) = watch::channel(Destinations::new());
        let acceptor = Acceptor::start(address, false, move |socket, _| serve(socket, peers.clone(), current.clone()))?;
        Ok(Self { destinations, _acceptor: acceptor })
    }

    /// Offers `destinations` from now on.
    pub fn set(&self, destinations: Destinations) {
        self.destinations.send_replace(destinations);
    }
}

async fn serve(socket: TcpStream, peers: Peers, destinations: watch::Receiver<Destinations>) {
    let Some(tls) = peers.borrow().clone() else { return };
    // The other node counts the failure, and a stranger needs no explanation.
    if let Ok(Ok((mut tunnel, mut replica))) = tokio::time::timeout(OPENING_MAX, admit(socket, tls, destinations)).await
    {
        stream::join(&mut tunnel, &mut replica).await;
    }
}

/// Reads the request of another node, and connects to the replica that it names.
async fn admit(
    socket: TcpStream,
    tls: Arc<PeerTls>,
    destinations: watch::Receiver<Destinations>,
) -> io::Result<(TlsStream<TcpStream>, TcpStream)> {
    let mut tunnel = TlsAcceptor::from(Arc::clone(&tls.server)).accept(socket).await?;
    if !tunnel.get_ref().1.peer_certificates().is_some_and(&tls.is_member) {
        return Err(io::ErrorKind::PermissionDenied.into());
    }

    let wanted = (ReplicaId(tunnel.read_u64().await?), tunnel.read_u16().await?);
    let backend = destinations.borrow().get(&wanted).cloned();
    let connected = match backend {
        Some(backend) => stream::open(connect_directly(&backend), Usage::Long).await,
        None => Err(io::ErrorKind::NotFound.into()),
    };

    let response = match &connected {
        Ok(_) => CONNECTED,
        Err(error) if error.kind() == io::ErrorKind::TimedOut => BUSY,
        Err(_) => REFUSED,
    };
    tunnel.write_u8(response).await?;
    tunnel.flush().await?;
    Ok((tunnel.into(), connected?))
}
