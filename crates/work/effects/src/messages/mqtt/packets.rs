//! The packets of MQTT 3.1.1 and 5. Packets of version 3.1.1 are converted, so that the rest of the client knows only
//! those of version 5. Pure.

use bytes::{Buf, BytesMut};
use rumqttc::mqttbytes::v4;
use rumqttc::mqttbytes::{self, Protocol};
use rumqttc::v5::mqttbytes::v5::{
    ConnAck, ConnectReturnCode, Packet, PingResp, PubAck, PubComp, PubRec, Publish, SubAck, SubscribeReasonCode,
};
use rumqttc::v5::mqttbytes::{Error, QoS};

use super::super::received::MESSAGE_BYTES_MAX;

/// Largest packet that a broker may send with version 5, bytes: a message with its headers.
pub(super) const PACKET_BYTES_MAX: u32 = MESSAGE_BYTES_MAX as u32 + 64 * 1024;
/// Largest packet with version 3.1.1, bytes. Its brokers do not know the limit for messages, so larger ones arrive and
/// are skipped.
const OLD_PACKET_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The beginning of a response to a connection request in version 3.1.1.
const OLD_RESPONSE: [u8; 2] = [0x20, 2];

/// A version of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Version {
    /// 3.1.1.
    Three,
    /// 5.
    Five,
}

impl Version {
    /// Takes the next complete packet from `input`.
    pub(super) fn take(self, input: &mut BytesMut) -> Result<Option<Packet>, String> {
        if self == Self::Five {
            if input.starts_with(&OLD_RESPONSE) {
                // A broker without version 5 rejects it in its own version.
                input.advance(OLD_RESPONSE.len());
                return Ok(Some(Packet::ConnAck(response(ConnectReturnCode::UnsupportedProtocolVersion))));
            }
            return match Packet::read(input, Some(PACKET_BYTES_MAX)) {
                Ok(packet) => Ok(Some(packet)),
                Err(Error::InsufficientBytes(_)) => Ok(None),
                Err(error) => Err(error.to_string()),
            };
        }
        match v4::Packet::read(input, OLD_PACKET_BYTES_MAX) {
            Ok(packet) => upgrade(packet).map(Some),
            Err(mqttbytes::Error::InsufficientBytes(_)) => Ok(None),
            Err(error) => Err(error.to_string()),
        }
    }

    /// The bytes of a packet.
    pub(super) fn bytes(self, packet: &Packet) -> Result<BytesMut, String> {
        let mut output = BytesMut::new();
        match self {
            Self::Five => packet.write(&mut output, None).map_err(|error| error.to_string())?,
            Self::Three => downgrade(packet)?.write(&mut output, usize::MAX).map_err(|error| error.to_string())?,
        };
        Ok(output)
    }
}

fn response(code: ConnectReturnCode) -> ConnAck {
    ConnAck { session_present: false, code, properties: None }
}

/// A packet from a broker as a packet of version 5.
fn upgrade(packet: v4::Packet) -> Result<Packet, String> {
    Ok(match packet {
        v4::Packet::ConnAck(packet) => Packet::ConnAck(response(match packet.code {
            v4::ConnectReturnCode::Success => ConnectReturnCode::Success,
            v4::ConnectReturnCode::RefusedProtocolVersion => ConnectReturnCode::UnsupportedProtocolVersion,
            v4::ConnectReturnCode::BadClientId => ConnectReturnCode::ClientIdentifierNotValid,
            v4::ConnectReturnCode::ServiceUnavailable => ConnectReturnCode::ServerUnavailable,
            v4::ConnectReturnCode::BadUserNamePassword => ConnectReturnCode::BadUserNamePassword,
            v4::ConnectReturnCode::NotAuthorized => ConnectReturnCode::NotAuthorized,
        })),
        v4::Packet::Publish(packet) => Packet::Publish(Publish {
            dup: packet.dup,
            qos: match packet.qos {
                mqttbytes::QoS::AtMostOnce => QoS::AtMostOnce,
                mqttbytes::QoS::AtLeastOnce => QoS::AtLeastOnce,
                mqttbytes::QoS::ExactlyOnce => QoS::ExactlyOnce,
            },
            retain: packet.retain,
            topic: packet.topic.into(),
            pkid: packet.pkid,
            payload: packet.payload,
            properties: None,
        }),
        v4::Packet::PubAck(packet) => Packet::PubAck(PubAck::new(packet.pkid, None)),
        v4::Packet::PubRec(packet) => Packet::PubRec(PubRec::new(packet.pkid, None)),
        v4::Packet::PubComp(packet) => Packet::PubComp(PubComp::new(packet.pkid, None)),
        v4::Packet::SubAck(packet) => {
            let code = |code: &v4::SubscribeReasonCode| match code {
                v4::SubscribeReasonCode::Success(_) => SubscribeReasonCode::Success(QoS::AtLeastOnce),
                v4::SubscribeReasonCode::Failure => SubscribeReasonCode::Failure,
            };
            let return_codes = packet.return_codes.iter().map(code).collect();
            Packet::SubAck(SubAck { pkid: packet.pkid, return_codes, properties: None })
        }
        v4::Packet::PingResp => Packet::PingResp(PingResp),
        other => return Err(format!("the broker sent a packet of a client: {other:?}")),
    })
}

/// A packet of the client as a packet of version 3.1.1, without its properties.
fn downgrade(packet: &Packet) -> Result<v4::Packet, String> {
    let qos = |qos: QoS| match qos {
        QoS::AtMostOnce => mqttbytes::QoS::AtMostOnce,
        QoS::AtLeastOnce => mqttbytes::QoS::AtLeastOnce,
        QoS::ExactlyOnce => mqttbytes::QoS::ExactlyOnce,
    };
    Ok(match packet {
        Packet::Connect(packet, _, login) => v4::Packet::Connect(v4::Connect {
            protocol: Protocol::V4,
            keep_alive: packet.keep_alive,
            client_id: packet.client_id.clone(),
            clean_session: packet.clean_start,
            last_will: None,
            login: login.as_ref().map(|login| {
                // This version allows no password without a user name.
                let username = if login.username.is_empty() { "token" } else { &login.username };
                v4::Login::new(username, &login.password)
            }),
        }),
        Packet::Publish(packet) => v4::Packet::Publish(v4::Publish {
            dup: packet.dup,
            qos: qos(packet.qos),
            retain: packet.retain,
            topic: String::from_utf8_lossy(&packet.topic).into_owned(),
            pkid: packet.pkid,
            payload: packet.payload.clone(),
        }),
        Packet::Subscribe(packet) => {
            let filters = packet.filters.iter();
            let filters = filters.map(|filter| v4::SubscribeFilter::new(filter.path.clone(), qos(filter.qos)));
            v4::Packet::Subscribe(v4::Subscribe { pkid: packet.pkid, filters: filters.collect() })
        }
        Packet::PubAck(packet) => v4::Packet::PubAck(v4::PubAck::new(packet.pkid)),
        Packet::PubRel(packet) => v4::Packet::PubRel(v4::PubRel::new(packet.pkid)),
        Packet::Disconnect(_) => v4::Packet::Disconnect,
        other => return Err(format!("MQTT 3.1.1 has no packet for {other:?}")),
    })
}

#[cfg(test)]
mod tests {
    use rumqttc::v5::mqttbytes::v5::{Connect, Filter, PingReq, Subscribe};

    use super::*;

    #[test]
    fn both_versions_carry_a_message() {
        let publish = Publish { pkid: 7, ..Publish::new("a/b", QoS::AtLeastOnce, "x", None) };
        for version in [Version::Three, Version::Five] {
            let written = version.bytes(&Packet::Publish(publish.clone())).unwrap();
            let (mut input, mut packets) = (BytesMut::new(), Vec::new());
            for byte in written {
                input.extend_from_slice(&[byte]);
                packets.extend(version.take(&mut input).unwrap());
            }
            assert_eq!(packets, [Packet::Publish(publish.clone())], "{version:?}");
            assert!(input.is_empty());
        }
    }

    #[test]
    fn rejection_in_the_old_version_is_understood() {
        for (version, length) in [(Version::Five, 4), (Version::Three, 4)] {
            let mut input = BytesMut::from(&b"\x20\x02\x00\x01"[..length]);
            let Some(Packet::ConnAck(response)) = version.take(&mut input).unwrap() else { panic!("{version:?}") };
            assert_eq!(response.code, ConnectReturnCode::UnsupportedProtocolVersion);
        }
    }

    #[test]
    fn subscription_in_the_old_version_has_its_filter() {
        let subscribe = Subscribe { pkid: 1, ..Subscribe::new(Filter::new("a/+", QoS::AtLeastOnce), None) };
        let written = Version::Three.bytes(&Packet::Subscribe(subscribe)).unwrap();
        assert_eq!(written, &b"\x82\x08\x00\x01\x00\x03a/+\x01"[..]);
        let connect = Connect { keep_alive: 60, client_id: "c".to_owned(), clean_start: true, properties: None };
        let written = Version::Three.bytes(&Packet::Connect(connect, None, None)).unwrap();
        assert_eq!(written, &b"\x10\x0d\x00\x04MQTT\x04\x02\x00\x3c\x00\x01c"[..]);
        assert!(Version::Three.bytes(&Packet::PingReq(PingReq)).is_err());
    }
}
