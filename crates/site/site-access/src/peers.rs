//! The addresses of other nodes, and an open channel to each. An address comes from gossip, or else from the node's admission.
//!
//! Addresses need not be trusted: each connection checks the node's certificate. The operating system closes a connection on
//! which no bytes arrive (`fleet_protocol::connect::SILENCE_WITHIN_SITE_MAX`).

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::limits::PEER_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::PeerDialer;
use fleet_protocol::pb::peer::peer_client::PeerClient;
use fleet_protocol::rpc::Stub;
use fleet_protocol::tls::CertificateCell;
use fleet_trust::node_key::NodeKey;
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Handle;
use tonic::transport::Channel;

/// The largest number of open channels. A leader has up to three for each node.
const CHANNELS_MAX: usize = 8_192;

/// The purpose of a connection. The robot link has connections of its own, so that work never delays a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// The group's log and everything else.
    Group,
    /// Heartbeats of the robot.
    Heartbeats,
    /// The robot's work.
    Work,
    /// Clients' requests that are forwarded to the leader.
    Forward,
    /// The catalog: large transfers that are not urgent.
    Catalog,
}

/// Channels to peers. A cheap handle.
#[derive(Clone)]
pub struct Peers {
    shared: Arc<PeerConnections>,
}

struct PeerConnections {
    dialer: PeerDialer,
    runtime: Handle,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    addresses: BTreeMap<NodeId, String>,
    /// Each connects to the node's address in `addresses`.
    channels: BTreeMap<(NodeId, Purpose), Channel>,
}

impl Peers {
    /// Peers dialled by `dialer`, whose connections run on `runtime`.
    pub fn new(dialer: PeerDialer, runtime: Handle) -> Self {
        Self { shared: Arc::new(PeerConnections { dialer, runtime, known: Mutex::new(Known::default()) }) }
    }

    /// Updates the addresses of these nodes. Others keep theirs.
    pub fn learn(&self, addresses: impl IntoIterator<Item = (NodeId, String)>) {
        let mut known = self.known();
        for (node, address) in addresses {
            if known.addresses.get(&node) != Some(&address) {
                known.channels.retain(|(channel_node, _), _| *channel_node != node);
                known.addresses.insert(node, address);
            }
        }
    }

    /// The address of `node`, if known.
    pub fn address(&self, node: NodeId) -> Option<String> {
        self.known().addresses.get(&node).cloned()
    }

    /// The node with this `address`, if known.
    pub fn node_at(&self, address: &str) -> Option<NodeId> {
        let known = self.known();
        known.addresses.iter().find(|(_, at)| at.as_str() == address).map(|(node, _)| *node)
    }

    /// The channel to `node` for `purpose`; it connects on use and again after a loss.
    ///
    /// # Errors
    /// `Unavailable` if the node's address is not known.
    pub fn channel(&self, node: NodeId, purpose: Purpose) -> Result<Channel, Error> {
        let mut known = self.known();
        if let Some(channel) = known.channels.get(&(node, purpose)) {
            return Ok(channel.clone());
        }
        let address = known.addresses.get(&node).cloned().ok_or_else(|| {
            Error::new(ErrorKind::Unavailable, format!("reach node {node}: its address is not known yet"))
        })?;
        if known.channels.len() >= CHANNELS_MAX {
            known.channels.clear();
        }
        let channel = self.shared.dialer.channel(&self.shared.runtime, &address, node)?;
        known.channels.insert((node, purpose), channel.clone());
        Ok(channel)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.shared.known.lock()
    }

    /// Drops every channel, so that new ones present the current certificate. Running calls continue.
    pub fn forget_channels(&self) {
        self.known().channels.clear();
    }

    /// A client of the peer service of `node` for `purpose`.
    ///
    /// # Errors
    /// `Unavailable` if the node's address is not known.
    pub fn client(&self, node: NodeId, purpose: Purpose) -> Result<PeerClient, Error> {
        Ok(PeerClient::new(self.channel(node, purpose)?).max_decoding_message_size(PEER_MESSAGE_BYTES_MAX))
    }

    /// A client of the peer service of any node of the fleet at `address`. Its connection is not reused.
    ///
    /// # Errors
    /// `InvalidInput` if `address` is malformed.
    pub fn client_at(&self, address: &str) -> Result<PeerClient, Error> {
        Ok(PeerClient::over(self.shared.dialer.channel_to_any(&self.shared.runtime, address)?))
    }

    /// The runtime on which the connections run.
    pub fn runtime(&self) -> &Handle {
        &self.shared.runtime
    }

    /// The dialer, for streams of other protocols.
    pub fn dialer(&self) -> &PeerDialer {
        &self.shared.dialer
    }
}

/// Presents `key`'s certificate on new connections, and drops the old ones: peers identify this node by the certificate at
/// connection time, so they would refuse its calls after that certificate expired.
///
/// # Errors
/// If the key has no certificate.
pub fn put_to_use(key: &NodeKey, certificate: &CertificateCell, peers: &Peers) -> Result<(), Error> {
    key.install(certificate)?;
    peers.forget_channels();
    Ok(())
}
