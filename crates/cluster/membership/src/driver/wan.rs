//! The driver's part for the ring between sites: joining, leaving and packet routing.

use std::net::SocketAddr;
use std::sync::Arc;

use fleet_core::NodeId;
use metrics::counter;

use super::{Driver, RingMember};
use crate::identity::Identity;
use crate::metadata::Metadata;
use crate::metrics as names;
use crate::payload::Payload;
use crate::ring::Ring;
use crate::swim::{Input, Swim, SwimConfig};
use crate::view::View;
use crate::wan_transport::{PacketRoute, ReceivedWanPacket, WanPacket};

/// This node's identity for its next membership in the ring between sites.
#[derive(Clone, Debug)]
pub(crate) struct WanSelf {
    pub(crate) node: NodeId,
    pub(crate) address: SocketAddr,
    /// Incremented after each membership.
    pub(crate) incarnation: u64,
}

impl Driver {
    /// Joins or leaves the ring between sites.
    pub(super) fn set_wan_participation(&mut self, should_join: bool) {
        let is_member = self.wan.as_ref().is_some_and(|wan| wan.swim.is_some());
        if !should_join && is_member {
            self.step(Ring::Wan, Input::Leave);
        } else if should_join && !is_member && self.wan.is_some() {
            let config = SwimConfig {
                identity: Identity {
                    node: self.wan_self.node,
                    address: self.wan_self.address,
                    incarnation: self.wan_self.incarnation,
                },
                profile: Ring::Wan.profile(),
                seeds: self.wan_seeds.clone(),
                saved: Vec::new(),
                metadata: self.channels.published.borrow().for_other_sites(),
                random_seed: rand::random(),
            };
            let (swim, first) = Swim::new(config, self.now());
            if let Some(wan) = &mut self.wan {
                wan.swim = Some(swim);
            }
            self.carry_out(Ring::Wan, first);
        }
    }

    /// This node has left the ring between sites.
    pub(super) fn wan_left(&mut self) {
        let last = self.wan.as_mut().and_then(|wan| wan.swim.take());
        if let Some(last) = last {
            self.wan_self.incarnation = last.identity().incarnation + 1;
        }
        self.channels.wan_view.send_replace(Arc::new(View::default()));
    }

    /// Announces this node to members of other sites that seem down and to `addresses`.
    pub(super) fn heal(&mut self, addresses: Vec<SocketAddr>) {
        let own = self.wan_self.address;
        for address in addresses.into_iter().filter(|address| *address != own) {
            if !self.wan_seeds.contains(&address) && self.wan_seeds.len() < super::WAN_SEEDS_MAX {
                self.wan_seeds.push(address);
            }
            self.step(Ring::Wan, Input::Announce(address));
        }
        self.step(Ring::Wan, Input::ContactDown);
    }

    pub(super) fn publish_to_other_sites(&mut self, metadata: &Metadata) {
        self.step(Ring::Wan, Input::Publish(Box::new(metadata.for_other_sites())));
    }

    /// Sends a packet to another site over a link, through another node of this site, or by UDP.
    pub(super) fn send_between_sites(&mut self, to: SocketAddr, sealed: &[u8]) {
        let packet = WanPacket { from: self.wan_self.address, to, sealed };
        let wan_transport = self.channels.wan_transport.borrow().clone();
        match wan_transport.map_or(PacketRoute::Direct, |wan_transport| wan_transport.take(packet)) {
            PacketRoute::Sent => self.meters.sent.increment(1),
            PacketRoute::Via(holder) => self.relay_via(holder, packet),
            PacketRoute::Direct => self.send_sealed(to, sealed),
        }
    }

    /// Handles a packet received over a site link, for this node or another node of the site.
    pub(super) fn arrived(&mut self, arrived: &ReceivedWanPacket) {
        if arrived.to == self.wan_self.address {
            self.packet_of(Ring::Wan, arrived.from, &arrived.sealed);
        } else if self.is_in_site(arrived.to) {
            let packet = WanPacket { from: arrived.from, to: arrived.to, sealed: &arrived.sealed };
            self.relay_via(arrived.to, packet);
        } else {
            counter!(names::DROPPED, names::REASON => "not_of_this_site").increment(1);
        }
    }

    /// Handles a packet relayed by another node of the site: it is for this node, or for the link that this node holds.
    pub(super) fn relay(&mut self, packet: WanPacket<'_>) {
        if packet.to == self.wan_self.address {
            return self.packet_of(Ring::Wan, packet.from, packet.sealed);
        }
        let wan_transport = self.channels.wan_transport.borrow().clone();
        // A packet is relayed only once, so that it cannot loop.
        if wan_transport.is_none_or(|wan_transport| wan_transport.take(packet) != PacketRoute::Sent) {
            counter!(names::DROPPED, names::REASON => "no_link").increment(1);
        }
    }

    fn is_in_site(&self, address: SocketAddr) -> bool {
        let swim = self.lan.swim.as_ref();
        swim.is_some_and(|swim| swim.view().active_peers().any(|member| member.address == address))
    }

    /// Sends `packet` through the node at `by`, within the site's own ring.
    fn relay_via(&mut self, by: SocketAddr, packet: WanPacket<'_>) {
        match Payload::Relay(packet).encode() {
            Some(payload) => self.send(Ring::Lan, by, &payload),
            None => counter!(names::DROPPED, names::REASON => "pass").increment(1),
        }
    }
}

/// The ring between sites before this node joins it.
pub(crate) fn inactive_member(seals: (crate::seal::Sealer, crate::seal::Opener)) -> RingMember {
    RingMember {
        swim: None,
        sealer: seals.0,
        opener: seals.1,
        datagram_bytes_max: Ring::Wan.profile().datagram_bytes_max(),
    }
}
