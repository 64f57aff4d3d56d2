//! The handle of membership for the rest of the node. Clones share one gossip thread.

use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::driver::{Command, Driver, DriverChannels, RingMember, WanSelf, inactive_member};
use crate::error::Error;
use crate::identity::{Identity, boot_number, next_boot};
use crate::keyring::Keyring;
use crate::metadata::{Metadata, MetadataItem, MetadataVersion};
use crate::profile::Profile;
use crate::ring::Ring;
use crate::saved::{Persistence, SavedMembership};
use crate::saver::MembershipSaver;
use crate::seal::{Opener, Sealer};
use crate::swim::{Swim, SwimConfig};
use crate::view::View;
use crate::wan_transport::{ReceivedWanPacket, WanPacket, WanTransport};

/// Most queued commands for the gossip thread.
const COMMANDS_MAX: usize = 64;
/// Most queued packets from site links.
const LINK_PACKETS_MAX: usize = 256;
/// Timeout for leaving; sending the leave messages takes much less.
const LEAVE_MAX: Duration = Duration::from_secs(2);
/// Packets per probe, because UDP may lose some.
const PROBE_TRIES: u32 = 3;

/// Configuration of this node's membership.
#[derive(Clone, Debug)]
pub struct MembershipConfig {
    /// This node.
    pub node: NodeId,
    /// Listen address of the gossip socket; port 0 selects a free port.
    pub listen: SocketAddr,
    /// Address for other nodes; `None` means the listen address. Port 0 means the port listened on.
    pub advertise: Option<SocketAddr>,
    /// Addresses to announce to when no member is known, and regularly to detect a split.
    pub seeds: Vec<SocketAddr>,
    /// Keys for packets within the site. No other site has them.
    pub keyring: Keyring,
    /// Keys for packets between sites, shared by the whole fleet. `None` disables gossip between sites.
    pub wan_keyring: Option<Keyring>,
    /// Timing and packet size.
    pub profile: Profile,
    /// This node's initial metadata.
    pub metadata: Metadata,
}

/// A running member. Clones share it. The gossip thread ends after [`Membership::leave`], or without leave messages
/// when the last clone is dropped.
#[derive(Clone)]
pub struct Membership {
    address: SocketAddr,
    incarnation: u64,
    node: NodeId,
    view: watch::Receiver<Arc<View>>,
    wan_view: watch::Receiver<Arc<View>>,
    wan_transport: Arc<watch::Sender<Option<Arc<dyn WanTransport>>>>,
    arrived: mpsc::Sender<ReceivedWanPacket>,
    is_keyring_stale: watch::Receiver<bool>,
    published: Arc<watch::Sender<Metadata>>,
    keyring: Arc<watch::Sender<Keyring>>,
    banned: Arc<watch::Sender<BTreeSet<NodeId>>>,
    commands: mpsc::Sender<Command>,
}

impl Membership {
    /// Loads the saved state, stores a new incarnation, binds the socket and starts the gossip thread.
    ///
    /// Blocks for two calls of `persistence`, so call it before the node serves, or on a thread that may block.
    pub fn start(config: MembershipConfig, persistence: Arc<dyn Persistence>) -> Result<Self, Error> {
        let socket = bind(config.listen)?;
        let bound = socket.local_addr().map_err(|source| Error::Bind { address: config.listen, source })?;
        let address = advertised(config.advertise, bound)?;
        check_metadata(config.node, &config.metadata)?;
        let saved = persistence.load().map_err(|source| Error::Load { source })?;
        let incarnation = next_boot(saved.incarnation);
        let renewed = SavedMembership { incarnation, members: saved.members };
        persistence.save(&renewed).map_err(|source| Error::Save { source })?;

        crate::metrics::describe();
        let rings = rings(&config, boot_number(incarnation))?;
        let saver = MembershipSaver::start(persistence, renewed.clone())?;
        let identity = Identity { node: config.node, address, incarnation };
        let (command_sender, commands) = mpsc::channel(COMMANDS_MAX);
        let (arrived_sender, arrived) = mpsc::channel(LINK_PACKETS_MAX);
        let (published, published_receiver) = watch::channel(config.metadata.clone());
        let (keyring, keyring_receiver) = watch::channel(config.keyring);
        let (banned, banned_receiver) = watch::channel(BTreeSet::new());
        let (wan_transport, wan_transport_receiver) = watch::channel(None);
        let (view_sender, view) = watch::channel(Arc::new(View::default()));
        let (wan_view_sender, wan_view) = watch::channel(Arc::new(View::default()));
        let (stale_sender, is_keyring_stale) = watch::channel(false);
        let channels = DriverChannels {
            commands,
            published: published_receiver,
            keyring: keyring_receiver,
            banned: banned_receiver,
            view: view_sender,
            wan_view: wan_view_sender,
            wan_transport: wan_transport_receiver,
            arrived,
            is_keyring_stale: stale_sender,
        };
        let swim_config = SwimConfig {
            identity,
            profile: config.profile,
            seeds: config.seeds,
            saved: renewed.members,
            metadata: config.metadata,
            random_seed: rand::random(),
        };
        spawn(socket, swim_config, rings, channels, saver)?;
        tracing::info!(node = %config.node, %address, boot = boot_number(incarnation), "gossip started");
        Ok(Self {
            address,
            incarnation,
            node: config.node,
            view,
            wan_view,
            wan_transport: Arc::new(wan_transport),
            arrived: arrived_sender,
            is_keyring_stale,
            published: Arc::new(published),
            keyring: Arc::new(keyring),
            banned: Arc::new(banned),
            commands: command_sender,
        })
    }

    /// The members as this node sees them, with updates. Initially only this node.
    pub fn view(&self) -> watch::Receiver<Arc<View>> {
        self.view.clone()
    }

    /// The current members as this node sees them.
    pub fn current_view(&self) -> Arc<View> {
        Arc::clone(&self.view.borrow())
    }

    /// The members of the ring between sites, with updates. Empty while this node is not in that ring.
    pub fn wan_view(&self) -> watch::Receiver<Arc<View>> {
        self.wan_view.clone()
    }

    /// Joins or leaves the ring between sites. Idempotent.
    pub fn set_wan_participation(&self, is_member: bool) -> Result<(), Error> {
        self.command(Command::SetWanParticipation(is_member))
    }

    /// Announces this node to members of other sites that seem down and to `addresses`, after a link to them was
    /// restored.
    pub fn heal(&self, addresses: Vec<SocketAddr>) -> Result<(), Error> {
        self.command(Command::Heal(addresses))
    }

    /// Sends packets to other sites through `wan_transport` from now on.
    pub fn set_wan_transport(&self, wan_transport: Arc<dyn WanTransport>) {
        self.wan_transport.send_replace(Some(wan_transport));
    }

    /// Handles a packet that a site link received for this node or another one of its site. Dropped if the queue is
    /// full, as with UDP.
    pub fn arrived(&self, packet: WanPacket<'_>) {
        let arrived = ReceivedWanPacket { from: packet.from, to: packet.to, sealed: packet.sealed.to_vec() };
        // Gossip repeats important messages.
        let _taken = self.arrived.try_send(arrived);
    }

    /// The gossip address for other nodes.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The first incarnation of this boot.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Announces this node to `seed` now, and again while no active member has that address.
    pub fn announce(&self, seed: SocketAddr) -> Result<(), Error> {
        self.command(Command::Announce(seed))
    }

    fn command(&self, command: Command) -> Result<(), Error> {
        self.commands.try_send(command).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => Error::QueueFull,
            mpsc::error::TrySendError::Closed(_) => Error::Stopped,
        })
    }

    /// Measures the UDP round trip to `node` at `address`. `None` if there is no valid reply within `timeout`.
    pub async fn probe(&self, node: NodeId, address: SocketAddr, timeout: Duration) -> Option<Duration> {
        for _ in 0..PROBE_TRIES {
            let (answered, answer) = oneshot::channel();
            self.commands.send(Command::Probe { node, address, answered }).await.ok()?;
            if let Ok(Ok(took)) = tokio::time::timeout(timeout / PROBE_TRIES, answer).await {
                return Some(took);
            }
        }
        None
    }

    /// Publishes this node's metadata. Only the latest value counts, so it may be called at every change.
    pub fn publish(&self, metadata: Metadata) -> Result<(), Error> {
        check_metadata(self.node, &metadata)?;
        self.published.send_if_modified(|current| {
            let is_news = *current != metadata;
            *current = metadata;
            is_news
        });
        Ok(())
    }

    /// Uses this keyring within the site from now on.
    pub fn set_keyring(&self, keyring: Keyring) {
        self.keyring.send_replace(keyring);
    }

    /// Ignores these nodes from now on: they were removed from the fleet.
    pub fn ban(&self, nodes: impl IntoIterator<Item = NodeId>) {
        self.banned.send_if_modified(|banned| {
            let before = banned.len();
            banned.extend(nodes.into_iter().filter(|node| *node != self.node));
            banned.len() != before
        });
    }

    /// Whether packets arrive but none can be opened. Then this node missed a key rotation and must fetch the keyring.
    pub fn is_keyring_stale(&self) -> watch::Receiver<bool> {
        self.is_keyring_stale.clone()
    }

    /// Sends leave messages and ends the gossip thread. Returns after two seconds at the latest, so that a blocked
    /// thread does not delay the shutdown. Idempotent.
    pub async fn leave(&self) {
        let leave = async {
            let (done, said) = oneshot::channel();
            if self.commands.send(Command::Leave(done)).await.is_ok() {
                // With or without a reply, the gossip loop has ended.
                let _over = said.await;
            }
        };
        if tokio::time::timeout(LEAVE_MAX, leave).await.is_err() {
            tracing::warn!("gossip leave timed out; peers will mark this node failed");
        }
        // The transport has a clone of this handle, so neither would ever be freed.
        self.wan_transport.send_replace(None);
    }
}

impl std::fmt::Debug for Membership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Membership").field("node", &self.node).field("address", &self.address).finish_non_exhaustive()
    }
}

/// Sealer and opener of one ring.
type Seals = (Sealer, Opener);

/// Sealers and openers of the site's ring and, if configured, the ring between sites.
fn rings(config: &MembershipConfig, boot: u32) -> Result<(Seals, Option<Seals>), Error> {
    let seals = |keyring: Keyring| Ok((Sealer::new(config.node, boot, &keyring)?, Opener::new(keyring)));
    let lan = seals(config.keyring.clone().for_ring(Ring::Lan.byte()))?;
    let wan = config.wan_keyring.clone().map(|keyring| seals(keyring.for_ring(Ring::Wan.byte()))).transpose()?;
    Ok((lan, wan))
}

fn bind(address: SocketAddr) -> Result<UdpSocket, Error> {
    let socket = UdpSocket::bind(address).map_err(|source| Error::Bind { address, source })?;
    socket.set_nonblocking(true).map_err(|source| Error::Bind { address, source })?;
    Ok(socket)
}

fn advertised(wanted: Option<SocketAddr>, bound: SocketAddr) -> Result<SocketAddr, Error> {
    let mut address = wanted.unwrap_or(bound);
    if address.port() == 0 {
        address.set_port(bound.port());
    }
    if address.ip().is_unspecified() {
        return Err(Error::Config {
            reason: "an unspecified address is not reachable from other nodes; set the advertised address",
        });
    }
    Ok(address)
}

/// Rejects metadata that cannot be encoded, before any change.
fn check_metadata(node: NodeId, metadata: &Metadata) -> Result<(), Error> {
    let version = MetadataVersion { incarnation: u64::MAX, counter: u64::MAX };
    MetadataItem { node, version, metadata: metadata.clone() }.encode().map(drop)
}

/// Starts the gossip thread. Returns when its loop is about to run.
fn spawn(
    socket: UdpSocket,
    swim: SwimConfig,
    seals: (Seals, Option<Seals>),
    channels: DriverChannels,
    saver: MembershipSaver,
) -> Result<(), Error> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .enable_time()
        .build()
        .map_err(|source| Error::Thread { source })?;
    let socket = {
        let _entered = runtime.enter();
        tokio::net::UdpSocket::from_std(socket).map_err(|source| Error::Thread { source })?
    };
    let datagram_bytes_max = swim.profile.datagram_bytes_max();
    let run = move || {
        let started = Instant::now();
        let identity = swim.identity;
        let wan_self = WanSelf { node: identity.node, address: identity.address, incarnation: identity.incarnation };
        let (swim, first) = Swim::new(swim, Duration::ZERO);
        let ((sealer, opener), wan) = seals;
        let lan = RingMember { swim: Some(swim), sealer, opener, datagram_bytes_max };
        let driver = Driver::new(socket, (lan, wan.map(inactive_member)), wan_self, channels, saver, started);
        runtime.block_on(driver.run(first));
    };
    let thread = std::thread::Builder::new().name("fleet-gossip".into()).spawn(run);
    thread.map(drop).map_err(|source| Error::Thread { source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn leave_returns_although_the_thread_is_blocked() {
        let (commands, held_up) = mpsc::channel(COMMANDS_MAX);
        let (published, _published) = watch::channel(Metadata::default());
        let (keyring, _keyring) = watch::channel(Keyring::single(crate::keyring::GossipKey::new([1; 32])));
        let membership = Membership {
            address: SocketAddr::from(([127, 0, 0, 1], 7000)),
            incarnation: 1 << 32,
            node: NodeId::from_bytes([1; 16]),
            view: watch::channel(Arc::new(View::default())).1,
            wan_view: watch::channel(Arc::new(View::default())).1,
            wan_transport: Arc::new(watch::channel(None).0),
            arrived: mpsc::channel(1).0,
            is_keyring_stale: watch::channel(false).1,
            published: Arc::new(published),
            keyring: Arc::new(keyring),
            banned: Arc::new(watch::channel(BTreeSet::new()).0),
            commands,
        };
        tokio::time::timeout(LEAVE_MAX * 2, membership.leave()).await.expect("it returns");
        drop(held_up);
    }
}
