//! MQTT 5 and 3.1.1 with the packets of `rumqttc`, on a connection of our own: the TLS of `rumqttc` would add a second
//! cryptography library, and a message must not be acknowledged before its record is durable.
//!
//! A subscription is a session that the broker stores for a day after a disconnect, with new and unacknowledged
//! messages. Messages are received with QoS 1: the broker delivers a message again until it is acknowledged.

mod packets;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use fleet_workflow::asyncapi::Bindings;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use rumqttc::v5::mqttbytes::v5::{
    Connect, ConnectProperties, ConnectReturnCode, Disconnect, DisconnectProperties, DisconnectReasonCode, Filter,
    Login as Credentials, Packet, PubAck, PubAckReason, PubRec, PubRecReason, PubRel, Publish, PublishProperties,
    RetainForwardRule, Subscribe, SubscribeReasonCode,
};
use rumqttc::v5::mqttbytes::{self, QoS};

use self::packets::{PACKET_BYTES_MAX, Version};
use super::received::{MESSAGE_BYTES_MAX, Received};
use super::wire::Link;
use super::{Failure, Login, Outgoing, Server, Subscription, short_name};

/// The usual ports, without and with TLS.
const PORTS: (u16, u16) = (1883, 8883);
/// The broker closes a connection that is silent for one and a half times this long, seconds. The client sends a ping
/// after half of it.
const KEEP_ALIVE_S: u16 = 60;
/// A ping.
const PING: &[u8] = b"\xC0\x00";
/// The broker deletes a session this long after its connection was closed, seconds.
const SESSION_KEPT_S: u32 = 24 * 60 * 60;
/// Most unacknowledged messages: one batch.
const UNACKNOWLEDGED_MAX: u16 = 100;
/// Limits for buffered messages with QoS 0, which may be lost: number and bytes.
const EARLY_MAX: usize = 1_000;
const EARLY_BYTES_MAX: usize = 4 * MESSAGE_BYTES_MAX;
/// Most bytes of all buffered messages.
const UNACKNOWLEDGED_BYTES_MAX: usize = 128 << 20;
/// Longest text in a packet, bytes. The length of a longer one would overflow.
const TEXT_BYTES_MAX: usize = u16::MAX as usize;
/// Header with the effect's key, as over HTTP.
const KEY_HEADER: &str = "Idempotency-Key";

/// A connection after its handshake.
struct Connection {
    link: Link,
    version: Version,
    /// The highest QoS that the broker accepts.
    qos_max: QoS,
    /// Number of responses to pings.
    pongs: u64,
}

/// A subscription, with its session at the broker.
struct Session {
    connection: Connection,
    server: Server,
    bindings: Bindings,
    name: String,
    early: EarlyMessages,
    /// Packet ids of the returned messages that are not acknowledged.
    unacknowledged: Vec<u16>,
}

/// Messages that arrived while the client was waiting for another packet.
#[derive(Default)]
struct EarlyMessages {
    messages: VecDeque<Publish>,
    bytes: usize,
}

/// A client of a broker.
enum Client<'a> {
    /// For one message. The name distinguishes it from other clients.
    Sender(&'a str),
    /// For the session with this name.
    Subscriber(&'a str),
}

/// Publishes a message with the QoS of the document, or 1. Waits until the broker has accepted it.
pub(super) async fn send(
    server: &Server,
    topic: &str,
    bindings: &Bindings,
    message: Outgoing<'_>,
) -> Result<(), Failure> {
    let has_headers = !message.headers.is_empty();
    let mut headers = message.headers.to_vec();
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(KEY_HEADER)) {
        headers.push((KEY_HEADER.to_owned(), message.key.to_owned()));
    }
    check_text("the topic", topic)?;
    headers.iter().flat_map(|(name, value)| [name, value]).try_for_each(|text| check_text("a header", text))?;
    let mut connection = connect(server, bindings, &Client::Sender(message.key)).await?;
    if has_headers && connection.version == Version::Three {
        return Err(Failure::Broken("the broker supports only MQTT 3.1.1, which has no `headers`".to_owned()));
    }
    let qos = bindings.qos.and_then(mqttbytes::qos).unwrap_or(QoS::AtLeastOnce);
    let qos = if qos > connection.qos_max { connection.qos_max } else { qos };
    let properties = PublishProperties {
        payload_format_indicator: bindings.payload_format,
        message_expiry_interval: bindings.expiry_s,
        response_topic: bindings.response_topic.clone(),
        content_type: bindings.content_type.clone(),
        user_properties: headers,
        ..PublishProperties::default()
    };
    let publish = Publish {
        pkid: u16::from(qos != QoS::AtMostOnce),
        retain: bindings.retain,
        ..Publish::new(topic, qos, message.payload, Some(properties))
    };
    connection.write(&Packet::Publish(publish)).await?;
    connection.wait_until_accepted(qos).await?;
    // The broker has the message, so a failure here does not matter.
    let _ignored =
        connection.write(&Packet::Disconnect(Disconnect::new(DisconnectReasonCode::NormalDisconnection))).await;
    Ok(())
}

/// Subscribes to `filter` in the session `name`, which may exist already.
pub(super) async fn subscribe(
    server: Server,
    name: &str,
    bindings: &Bindings,
    filter: &str,
) -> Result<Box<dyn Subscription>, Failure> {
    check_text("the topic", filter)?;
    let mut connection = connect(&server, bindings, &Client::Subscriber(name)).await?;
    let filter = Filter {
        // Retained messages arrive only once, not again when the session is resumed.
        retain_forward_rule: RetainForwardRule::OnNewSubscribe,
        ..Filter::new(filter, QoS::AtLeastOnce)
    };
    let subscribe = Subscribe { pkid: 1, ..Subscribe::new(filter, None) };
    connection.write(&Packet::Subscribe(subscribe)).await?;
    let mut early = EarlyMessages::default();
    loop {
        match connection.read().await? {
            Packet::SubAck(response) => match response.return_codes.first() {
                Some(SubscribeReasonCode::Success(_)) => break,
                Some(SubscribeReasonCode::NotAuthorized) => {
                    return Err(Failure::Refused(
                        "the broker does not permit this client to subscribe here".to_owned(),
                    ));
                }
                other => return Err(Failure::Broken(format!("the broker rejected the subscription: {other:?}"))),
            },
            Packet::Publish(publish) => early.keep(publish)?,
            _ => {}
        }
    }
    let (bindings, name) = (bindings.clone(), name.to_owned());
    Ok(Box::new(Session { connection, server, bindings, name, early, unacknowledged: Vec::new() }))
}

/// Connects with MQTT 5, or with 3.1.1 if the document requests it or the broker does not support version 5.
async fn connect(server: &Server, bindings: &Bindings, client: &Client<'_>) -> Result<Connection, Failure> {
    if !bindings.is_mqtt_3
        && let Some(connection) = shake_hands(server, bindings, client, Version::Five).await?
    {
        return Ok(connection);
    }
    let connection = shake_hands(server, bindings, client, Version::Three).await?;
    connection.ok_or_else(|| Failure::Broken("the server supports neither MQTT 5 nor MQTT 3.1.1".to_owned()))
}

/// Connects with one version. `None` if the broker does not support it.
async fn shake_hands(
    server: &Server,
    bindings: &Bindings,
    client: &Client<'_>,
    version: Version,
) -> Result<Option<Connection>, Failure> {
    let credentials = match &server.login {
        Login::Anonymous => None,
        Login::Password { username, password } => Some(Credentials::new(username, password)),
        Login::Token(token) => Some(Credentials::new("", token)),
    };
    if let Some(credentials) = &credentials {
        check_text("the user name", &credentials.username)?;
        check_text("the password", &credentials.password)?;
    }
    let has_session = matches!(client, Client::Subscriber(_)) && !bindings.clean_session;
    let keep_alive = bindings.keep_alive_s.filter(|seconds| *seconds > 0).unwrap_or(KEEP_ALIVE_S);
    let link = Link::new(server.connect("mqtts", PORTS).await?, PING);
    let mut connection = Connection { link, version, qos_max: QoS::ExactlyOnce, pongs: 0 };
    let properties = ConnectProperties {
        session_expiry_interval: has_session.then_some(SESSION_KEPT_S),
        receive_maximum: Some(UNACKNOWLEDGED_MAX),
        max_packet_size: Some(PACKET_BYTES_MAX),
        ..ConnectProperties::new()
    };
    let client_id = client_id(client, bindings.client_id.as_deref());
    check_text("the client id", &client_id)?;
    let connect = Connect { keep_alive, client_id, clean_start: !has_session, properties: Some(properties) };
    connection.write(&Packet::Connect(connect, None, credentials)).await?;
    let response = match connection.read().await {
        Ok(Packet::ConnAck(response)) => response,
        Ok(_) => return Err(Failure::Broken("the server is not an MQTT broker".to_owned())),
        // Some brokers without version 5 close the connection.
        Err(_) if version == Version::Five => return Ok(None),
        Err(failure) => return Err(failure),
    };
    match response.code {
        ConnectReturnCode::Success => {}
        ConnectReturnCode::UnsupportedProtocolVersion | ConnectReturnCode::RefusedProtocolVersion => return Ok(None),
        code @ (ConnectReturnCode::BadUserNamePassword
        | ConnectReturnCode::NotAuthorized
        | ConnectReturnCode::BadAuthenticationMethod) => return Err(Failure::Refused(format!("{code:?}"))),
        code => return Err(Failure::Broken(format!("the broker rejected the connection: {code:?}"))),
    }
    let limits = response.properties.as_ref();
    let qos_max = limits.and_then(|limits| limits.max_qos).and_then(mqttbytes::qos);
    connection.qos_max = qos_max.unwrap_or(QoS::ExactlyOnce);
    let keep_alive = limits.and_then(|limits| limits.server_keep_alive).filter(|s| *s > 0).unwrap_or(keep_alive);
    connection.link.keep_alive(Duration::from_secs(u64::from(keep_alive)) / 2);
    Ok(Some(connection))
}

/// The id of a client. It begins with the id in the document, but is never equal to it: a broker closes the connection
/// of another client with the same id, which may be the documented application.
fn client_id(client: &Client<'_>, prefix: Option<&str>) -> String {
    match (client, prefix) {
        // The broker chooses one.
        (Client::Sender(_), None) => String::new(),
        // Every broker accepts this one.
        (Client::Subscriber(name), None) => short_name(name),
        (Client::Sender(name) | Client::Subscriber(name), Some(prefix)) => format!("{prefix}-{}", short_name(name)),
    }
}

fn check_text(what: &str, text: &str) -> Result<(), Failure> {
    match text.len() > TEXT_BYTES_MAX {
        true => Err(Failure::Broken(format!("{what} has more than {TEXT_BYTES_MAX} bytes, the limit of MQTT"))),
        false => Ok(()),
    }
}

impl EarlyMessages {
    /// Buffers a message. Excess messages with QoS 0 are dropped. Excess messages with a higher QoS are an error of the
    /// broker.
    fn keep(&mut self, message: Publish) -> Result<(), Failure> {
        let is_full = self.messages.len() >= EARLY_MAX || self.bytes >= EARLY_BYTES_MAX;
        if is_full && message.qos == QoS::AtMostOnce {
            return Ok(());
        }
        if self.messages.len() >= EARLY_MAX + usize::from(UNACKNOWLEDGED_MAX) || self.bytes >= UNACKNOWLEDGED_BYTES_MAX
        {
            return Err(Failure::Broken("the broker sent more unacknowledged messages than permitted".to_owned()));
        }
        self.bytes += message.size();
        self.messages.push_back(message);
        Ok(())
    }

    fn next(&mut self) -> Option<Publish> {
        let message = self.messages.pop_front()?;
        self.bytes -= message.size();
        Some(message)
    }
}

impl Connection {
    async fn write(&mut self, packet: &Packet) -> Result<(), Failure> {
        let output = self.version.bytes(packet).map_err(Failure::Broken)?;
        self.link.write(&output).await
    }

    /// The next packet. If the broker ends the connection, this is an error. Dropping the future loses no packet.
    async fn read(&mut self) -> Result<Packet, Failure> {
        loop {
            match self.version.take(&mut self.link.input).map_err(Failure::Broken)? {
                Some(Packet::Disconnect(packet)) => {
                    let why = format!("the broker closed the connection: {:?}", packet.reason_code);
                    return Err(Failure::Broken(why));
                }
                Some(packet) => {
                    self.pongs += u64::from(matches!(packet, Packet::PingResp(_)));
                    return Ok(packet);
                }
                None => self.link.read_more().await?,
            }
        }
    }

    /// Waits until the broker has accepted the only message of this connection.
    async fn wait_until_accepted(&mut self, qos: QoS) -> Result<(), Failure> {
        let forbidden = || Failure::Refused("the broker does not permit this client to publish here".to_owned());
        // A message with QoS 0 has no response, but the broker reads packets in order.
        let pong = if qos == QoS::AtMostOnce { self.link.beat().await? } else { u64::MAX };
        while self.pongs < pong {
            match self.read().await? {
                Packet::PubAck(PubAck {
                    reason: PubAckReason::Success | PubAckReason::NoMatchingSubscribers, ..
                })
                | Packet::PubComp(_) => return Ok(()),
                Packet::PubRec(PubRec {
                    reason: PubRecReason::Success | PubRecReason::NoMatchingSubscribers,
                    pkid,
                    ..
                }) => self.write(&Packet::PubRel(PubRel::new(pkid, None))).await?,
                Packet::PubAck(PubAck { reason: PubAckReason::NotAuthorized, .. })
                | Packet::PubRec(PubRec { reason: PubRecReason::NotAuthorized, .. }) => return Err(forbidden()),
                Packet::PubAck(PubAck { reason, .. }) => {
                    return Err(Failure::Broken(format!("the broker rejected the message: {reason:?}")));
                }
                Packet::PubRec(PubRec { reason, .. }) => {
                    return Err(Failure::Broken(format!("the broker rejected the message: {reason:?}")));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Disconnects and deletes the session. Waits until the broker has read this.
    async fn disconnect(&mut self) {
        let properties = DisconnectProperties {
            session_expiry_interval: Some(0),
            reason_string: None,
            user_properties: Vec::new(),
            server_reference: None,
        };
        let reason_code = DisconnectReasonCode::NormalDisconnection;
        let disconnect = Packet::Disconnect(Disconnect { reason_code, properties: Some(properties) });
        let mut result = self.write(&disconnect).await;
        // Closing the connection while data arrives could reset it before the broker has read the packet.
        while result.is_ok() {
            self.link.input.clear();
            result = self.link.read_more().await;
        }
    }
}

impl Session {
    async fn next_publish(&mut self) -> Result<Publish, Failure> {
        if let Some(publish) = self.early.next() {
            return Ok(publish);
        }
        loop {
            if let Packet::Publish(publish) = self.connection.read().await? {
                return Ok(publish);
            }
        }
    }
}

impl Subscription for Session {
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>> {
        async move {
            let publish = self.next_publish().await?;
            self.unacknowledged.extend((publish.qos != QoS::AtMostOnce).then_some(publish.pkid));
            if publish.payload.len() > MESSAGE_BYTES_MAX {
                return Ok(Received::too_large(publish.payload.len()));
            }

            let properties = publish.properties.unwrap_or_default();
            let text = |bytes: Bytes| String::from_utf8_lossy(&bytes).into_owned();
            Ok(Received {
                payload: publish.payload,
                headers: properties.user_properties,
                correlation_id: properties.correlation_data.map(text),
                error: None,
            })
        }
        .boxed()
    }

    fn acknowledge(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        async move {
            if self.unacknowledged.is_empty() {
                return Ok(());
            }
            for packet in std::mem::take(&mut self.unacknowledged) {
                self.connection.write(&Packet::PubAck(PubAck::new(packet, None))).await?;
            }
            // Acknowledgements have no response of their own, but the broker reads packets in order.
            let pong = self.connection.link.beat().await?;
            while self.connection.pongs < pong {
                if let Packet::Publish(publish) = self.connection.read().await? {
                    self.early.keep(publish)?;
                }
            }
            Ok(())
        }
        .boxed()
    }

    /// If this does not reach the broker, it deletes the session after a day. With version 3.1.1, the broker has its
    /// own limit.
    fn end(mut self: Box<Self>) -> BoxFuture<'static, ()> {
        async move {
            self.connection.disconnect().await;
            if self.connection.version == Version::Three && !self.bindings.clean_session {
                // In this version, only a new connection can delete a session.
                let bindings = Bindings { clean_session: true, is_mqtt_3: true, ..self.bindings.clone() };
                if let Ok(mut connection) = connect(&self.server, &bindings, &Client::Subscriber(&self.name)).await {
                    connection.disconnect().await;
                }
            }
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::super::wire::tests::server_with_output;
    use super::*;

    #[test]
    fn buffer_for_early_messages_is_bounded() {
        let message = |qos, bytes: usize| Publish::new("t", qos, vec![0; bytes], None);
        let mut early = EarlyMessages::default();
        for _ in 0..2 * EARLY_MAX {
            early.keep(message(QoS::AtMostOnce, 1)).unwrap();
        }
        assert_eq!(early.messages.len(), EARLY_MAX);
        for _ in 0..UNACKNOWLEDGED_MAX {
            early.keep(message(QoS::AtLeastOnce, 1)).unwrap();
        }
        assert!(early.keep(message(QoS::AtLeastOnce, 1)).is_err());
        while early.next().is_some() {}
        assert_eq!(early.bytes, 0);
        for _ in 0..10 {
            early.keep(message(QoS::AtMostOnce, MESSAGE_BYTES_MAX)).unwrap();
        }
        assert_eq!(early.messages.len(), 4);
    }

    #[tokio::test]
    async fn text_beyond_the_limit_of_mqtt_is_rejected() {
        let long = "x".repeat(TEXT_BYTES_MAX + 1);
        let mut server = server_with_output("mqtt", Vec::new()).await;
        let bindings = Bindings::default();
        for (topic, name, value) in [(&long[..], "", ""), ("t", &long, ""), ("t", "", &long)] {
            let headers = [(name.to_owned(), value.to_owned())];
            let message = Outgoing { key: "k", payload: Vec::new(), headers: &headers };
            let sent = send(&server, topic, &bindings, message).await;
            assert!(matches!(&sent, Err(Failure::Broken(why)) if why.contains("65535")), "{sent:?}");
        }
        server.login = Login::Token(long.clone());
        assert!(subscribe(server, "s", &bindings, "t").await.is_err());
        let server = server_with_output("mqtt", Vec::new()).await;
        assert!(subscribe(server, "s", &bindings, &long).await.is_err());
    }
}
