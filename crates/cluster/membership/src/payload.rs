//! The content of an opened packet. The first byte identifies kind and version: a changed kind gets a new byte. Packets
//! with an unknown first byte are dropped and counted.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::identity::Identity;
use crate::wan_transport::WanPacket;

/// A packet of the failure detector (foca, postcard).
const SWIM: u8 = 0x01;
/// Requests the identity of the node at an address, which is needed to join it.
const IDENTITY_REQUEST: u8 = 0x02;
/// The reply with an identity.
const IDENTITY: u8 = 0x03;
/// Requests missing metadata from a member.
const METADATA_REQUEST: u8 = 0x04;
/// The reply with one metadata item.
const METADATA: u8 = 0x05;
/// Notifies a suspect, until it refutes the suspicion.
const SUSPICION: u8 = 0x06;
/// A packet between sites, relayed within the site to or from the node that holds the link.
const RELAY: u8 = 0x07;

/// One opened packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payload<'a> {
    /// For the failure detector.
    Swim(&'a [u8]),
    /// Requests this node's identity.
    IdentityRequest,
    /// The sender's identity.
    Identity(Identity),
    /// Requests this node's metadata.
    MetadataRequest,
    /// The sender's metadata item.
    Metadata(&'a [u8]),
    /// The sender suspects this node.
    Suspicion(SuspicionNotice),
    /// A sealed packet between sites to relay.
    Relay(WanPacket<'a>),
}

/// Notifies a suspect directly. Gossip spreads a suspicion only briefly, so the suspect might miss it and be declared
/// down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SuspicionNotice {
    /// The node that will declare the suspect down.
    pub(crate) accuser: Identity,
    /// The suspect.
    pub(crate) suspect: Identity,
    /// foca's incarnation of the suspect. A refutation must exceed it.
    pub(crate) refutation: u16,
}

impl<'a> Payload<'a> {
    /// Decodes a packet, or returns the reason for dropping it.
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<Self, &'static str> {
        match bytes.split_first() {
            Some((&SWIM, body)) => Ok(Self::Swim(body)),
            Some((&IDENTITY_REQUEST, [])) => Ok(Self::IdentityRequest),
            Some((&IDENTITY, body)) => postcard::from_bytes(body).map(Self::Identity).map_err(|_| "malformed"),
            Some((&METADATA_REQUEST, [])) => Ok(Self::MetadataRequest),
            Some((&METADATA, body)) => Ok(Self::Metadata(body)),
            Some((&SUSPICION, body)) => postcard::from_bytes(body).map(Self::Suspicion).map_err(|_| "malformed"),
            Some((&RELAY, body)) => match postcard::take_from_bytes::<(SocketAddr, SocketAddr)>(body) {
                Ok(((from, to), sealed)) => Ok(Self::Relay(WanPacket { from, to, sealed })),
                Err(_) => Err("malformed"),
            },
            Some((&(IDENTITY_REQUEST | METADATA_REQUEST), _)) | None => Err("malformed"),
            Some(_) => Err("unknown_kind"),
        }
    }

    /// Encodes the packet. `None` if postcard fails, which it does not for a `Vec`.
    pub(crate) fn encode(&self) -> Option<Vec<u8>> {
        let with_body = |kind: u8, body: &[u8]| {
            let mut bytes = Vec::with_capacity(1 + body.len());
            bytes.push(kind);
            bytes.extend_from_slice(body);
            bytes
        };
        match self {
            Self::Swim(body) => Some(with_body(SWIM, body)),
            Self::IdentityRequest => Some(vec![IDENTITY_REQUEST]),
            Self::Identity(identity) => postcard::serialize_with_flavor(identity, vec![IDENTITY]).ok(),
            Self::MetadataRequest => Some(vec![METADATA_REQUEST]),
            Self::Metadata(body) => Some(with_body(METADATA, body)),
            Self::Suspicion(notice) => postcard::serialize_with_flavor(notice, vec![SUSPICION]).ok(),
            Self::Relay(packet) => {
                let mut bytes = postcard::serialize_with_flavor(&(packet.from, packet.to), vec![RELAY]).ok()?;
                bytes.extend_from_slice(packet.sealed);
                Some(bytes)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_round_trip_and_unknown_kinds_are_rejected() {
        let address = std::net::SocketAddr::from(([127, 0, 0, 1], 7000));
        let identity = Identity { node: fleet_core::NodeId::from_bytes([1; 16]), address, incarnation: 1 << 32 };
        let relayed = WanPacket { from: address, to: "[2001:db8::1]:7000".parse().unwrap(), sealed: &[1, 2, 3] };
        for payload in [
            Payload::Swim(&[1, 2, 3]),
            Payload::IdentityRequest,
            Payload::Identity(identity),
            Payload::MetadataRequest,
            Payload::Metadata(&[9]),
            Payload::Relay(relayed),
        ] {
            assert_eq!(Payload::decode(&payload.encode().unwrap()), Ok(payload));
        }
        assert_eq!(Payload::decode(&[0x77, 1]), Err("unknown_kind"));
        assert_eq!(Payload::decode(&[IDENTITY_REQUEST, 1]), Err("malformed"));
        assert_eq!(Payload::decode(&[IDENTITY, 1]), Err("malformed"));
        assert_eq!(Payload::decode(&[]), Err("malformed"));
        assert_eq!(Payload::decode(&[RELAY, 9]), Err("malformed"));
    }

    #[test]
    fn largest_wan_packet_fits_into_a_relay_packet() {
        let address = "[2001:db8:ffff:ffff:ffff:ffff:ffff:ffff]:65535".parse().unwrap();
        let sealed = vec![0; crate::Profile::Wan.datagram_bytes_max()];
        let payload = Payload::Relay(WanPacket { from: address, to: address, sealed: &sealed }).encode().unwrap();
        assert!(payload.len() + crate::seal::OVERHEAD_BYTES <= crate::Profile::Lan.datagram_bytes_max());
    }
}
