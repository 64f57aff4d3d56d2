//! Reads the bindings of a document: the settings of one protocol for a server, a channel, an operation or a message.
//!
//! References to other documents are ignored, like unknown bindings.

use std::iter::once;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Protocol;
use super::describe::Found;
use crate::openapi::source::{Source, items, says, text};

/// The settings from the bindings of a document that only the client of a protocol needs. They are stored in journals,
/// so new fields need a default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Bindings {
    /// NATS: the group of subscribers that share the messages. With JetStream, the consumer that they share.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// MQTT: whether the server supports only version 3.1.1.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_mqtt_3: bool,
    /// MQTT: the beginning of the client's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// MQTT: whether the server stores nothing for a client that is not connected.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub clean_session: bool,
    /// MQTT: the longest silence on a connection, seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_alive_s: Option<u16>,
    /// MQTT: the quality of service for sent messages, 0 to 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub qos: Option<u8>,
    /// MQTT: whether the server stores the last sent message for new subscribers.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub retain: bool,
    /// MQTT: how long the server stores a sent message, seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expiry_s: Option<u32>,
    /// MQTT: 1 if the payload is text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub payload_format: Option<u8>,
    /// MQTT: the content type of a sent message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_type: Option<String>,
    /// MQTT: the topic for responses to a sent message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub response_topic: Option<String>,
}

impl Bindings {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The settings for a call of `found` at `server`.
    pub(super) fn read(source: &Source, found: &Found<'_>, server: &Value, protocol: Protocol) -> Self {
        match protocol {
            Protocol::Nats => {
                Self { queue: owned(binding(source, found.operation, "nats"), "queue"), ..Self::default() }
            }
            Protocol::Mqtt => Self::read_mqtt(source, found, server),
            _ => Self::default(),
        }
    }

    fn read_mqtt(source: &Source, found: &Found<'_>, server: &Value) -> Self {
        let version = text(server, "protocolVersion");
        let server = binding(source, server, "mqtt");
        let operation = binding(source, found.operation, "mqtt");
        let message = message(source, found).and_then(|message| binding(source, message, "mqtt"));
        Self {
            queue: None,
            is_mqtt_3: version.or_else(|| text(server?, "mqttVersion")).is_some_and(|version| version.starts_with('3')),
            client_id: owned(server, "clientId").filter(|id| !id.is_empty()),
            clean_session: server.is_some_and(|server| says(server, "cleanSession")),
            keep_alive_s: number(server, "keepAlive"),
            qos: number(operation, "qos").filter(|qos| *qos <= 2),
            retain: operation.is_some_and(|operation| says(operation, "retain")),
            expiry_s: number(operation, "messageExpiryInterval"),
            payload_format: number(message, "payloadFormatIndicator").filter(|format| *format <= 1),
            content_type: owned(message, "contentType"),
            response_topic: owned(message, "responseTopic"),
        }
    }
}

/// The settings of a protocol for a server, channel, operation or message, or for one of its traits.
pub(super) fn binding<'a>(source: &'a Source, holder: &'a Value, protocol: &str) -> Option<&'a Value> {
    once(holder).chain(items(holder.get("traits"))).find_map(|holder| {
        let bindings = source.follow(source.follow(holder).ok()?.get("bindings")?).ok()?;
        source.follow(bindings.get(protocol)?).ok()
    })
}

/// The message of an operation, if there is only one.
fn message<'a>(source: &'a Source, found: &Found<'a>) -> Option<&'a Value> {
    let only = |messages: &'a Value| match messages {
        Value::Array(messages) => messages.first().filter(|_| messages.len() == 1),
        Value::Object(messages) => messages.values().next().filter(|_| messages.len() == 1),
        _ => None,
    };
    // AsyncAPI 2 has `message`. In AsyncAPI 3, an operation without `messages` uses all messages of its channel.
    let message = found.operation.get("message").or_else(|| {
        let messages = found.operation.get("messages").or_else(|| found.channel.get("messages"));
        messages.and_then(only)
    });
    source.follow(message?).ok()
}

fn owned(binding: Option<&Value>, key: &str) -> Option<String> {
    text(binding?, key).map(str::to_owned)
}

fn number<T: TryFrom<u64>>(binding: Option<&Value>, key: &str) -> Option<T> {
    T::try_from(binding?.get(key)?.as_u64()?).ok()
}
