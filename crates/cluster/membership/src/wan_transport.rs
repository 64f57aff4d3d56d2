//! Transport for gossip packets between sites. Many sites can only dial out and block UDP, so packets use the link to
//! the destination's site if one exists, on this node or another node of its site.

use std::net::SocketAddr;

/// A sealed packet of the ring between sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WanPacket<'a> {
    /// Address of the sender.
    pub from: SocketAddr,
    /// Address of the destination.
    pub to: SocketAddr,
    /// The sealed bytes.
    pub sealed: &'a [u8],
}

/// How a packet reaches its destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketRoute {
    /// It was sent over a link.
    Sent,
    /// Through this node of the site, which holds the link.
    Via(SocketAddr),
    /// By UDP, because there is no link.
    Direct,
}

/// Routes packets to other sites. Called on the gossip thread, so it must not block.
pub trait WanTransport: Send + Sync + 'static {
    /// Sends `packet` over this node's link to its site, or returns another route.
    fn take(&self, packet: WanPacket<'_>) -> PacketRoute;
}

/// An owned packet received over a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReceivedWanPacket {
    pub(crate) from: SocketAddr,
    pub(crate) to: SocketAddr,
    pub(crate) sealed: Vec<u8>,
}
