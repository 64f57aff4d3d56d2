//! Message channels described by an AsyncAPI document: AsyncAPI 2 (`channel`) and 3 (`operation`).
//!
//! There are two pure steps. A robot reads the document, and [`describe`] extracts what is needed to send or receive
//! messages, so the journal holds a few hundred bytes instead of the document. [`Channel::address`] then combines it
//! with the message.
//!
//! Schemas are not checked, because the receiver itself refuses invalid data. Security definitions are ignored, because
//! a call has its own `authentication`.

mod address;
mod bindings;
mod describe;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::address::AddressError;
pub use self::bindings::Bindings;
pub use self::describe::describe;

/// A protocol for messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Protocol {
    /// AMQP 0-9-1.
    Amqp,
    /// HTTP: one request for each message sent; server-sent events or one response for each message received.
    Http,
    /// Kafka. Only some robots support it, so a call must request it (`protocol: kafka`).
    Kafka,
    /// NATS with JetStream. No document has this protocol: a call requests it for a server with the protocol `nats`.
    JetStream,
    /// MQTT 5 or 3.1.1.
    Mqtt,
    /// NATS, without JetStream.
    Nats,
    /// WebSocket.
    WebSocket,
}

impl Protocol {
    /// Parses the protocol name of a document or call. The second value is whether the name implies TLS.
    pub fn of(word: &str) -> Option<(Self, bool)> {
        Some(match word.to_ascii_lowercase().as_str() {
            "amqp" => (Self::Amqp, false),
            "amqps" => (Self::Amqp, true),
            "http" => (Self::Http, false),
            "https" => (Self::Http, true),
            "kafka" => (Self::Kafka, false),
            "mqtt" | "mqtt5" => (Self::Mqtt, false),
            "mqtts" | "secure-mqtt" => (Self::Mqtt, true),
            "nats" => (Self::Nats, false),
            "ws" => (Self::WebSocket, false),
            "wss" => (Self::WebSocket, true),
            _ => return None,
        })
    }

    /// The URL scheme of its addresses.
    fn scheme(self, is_secure: bool) -> &'static str {
        match (self, is_secure) {
            (Self::Amqp, false) => "amqp",
            (Self::Amqp, true) => "amqps",
            (Self::Http, false) => "http",
            (Self::Http, true) => "https",
            (Self::Kafka, _) => "kafka",
            (Self::Mqtt, false) => "mqtt",
            (Self::Mqtt, true) => "mqtts",
            (Self::Nats | Self::JetStream, false) => "nats",
            (Self::Nats | Self::JetStream, true) => "tls",
            (Self::WebSocket, false) => "ws",
            (Self::WebSocket, true) => "wss",
        }
    }

    /// Whether the channel is part of the server's URL. Otherwise its name is sent to the server.
    pub(crate) fn has_paths(self) -> bool {
        match self {
            Self::Http | Self::WebSocket => true,
            Self::Amqp | Self::JetStream | Self::Kafka | Self::Mqtt | Self::Nats => false,
        }
    }

    /// Whether a broker keeps a message until it is acknowledged.
    pub fn acknowledges(self) -> bool {
        match self {
            Self::Amqp | Self::JetStream | Self::Kafka | Self::Mqtt => true,
            Self::Http | Self::Nats | Self::WebSocket => false,
        }
    }
}

/// The channel that a call selects in a document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Query {
    /// The channel or operation.
    pub target: Target,
    /// Whether the call sends a message; otherwise it receives messages.
    pub sends: bool,
    /// Name of the server; the first suitable one if absent.
    pub server: Option<String>,
    /// Values of the server's variables.
    pub variables: BTreeMap<String, String>,
    /// The required protocol if no server is named.
    pub protocol: Option<Protocol>,
}

/// The channel or operation that a call selects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Target {
    /// A channel (AsyncAPI 2).
    Channel(String),
    /// An operation (AsyncAPI 3).
    Operation(String),
}

/// The destination or source of messages. It is stored in journals, so new fields need a default.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Channel {
    /// The protocol of its server.
    pub protocol: Protocol,
    /// The server's URL: scheme, host, port if it is not the default, and path.
    pub server: String,
    /// Its topic, subject, routing key, queue or path, with a `{name}` for each parameter.
    pub address: String,
    /// Its parameters.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parameters: Vec<Parameter>,
    /// HTTP: the method of a message that is sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub method: Option<String>,
    /// AMQP: the exchange; `None` if the address is a queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exchange: Option<String>,
    /// Settings for the client of the protocol.
    #[serde(default, skip_serializing_if = "Bindings::is_empty")]
    pub bindings: Bindings,
}

impl Channel {
    /// Whether the server is known to keep messages while a subscriber is disconnected.
    pub(crate) fn keeps_messages(&self) -> bool {
        match self.protocol {
            Protocol::JetStream | Protocol::Kafka => true,
            Protocol::Amqp => self.exchange.is_none(),
            Protocol::Mqtt => !self.bindings.clean_session,
            Protocol::Http | Protocol::Nats | Protocol::WebSocket => false,
        }
    }

    /// The same channel, with JetStream.
    pub(crate) fn with_jetstream(self) -> Result<Self, String> {
        match self.protocol {
            Protocol::Nats => Ok(Self { protocol: Protocol::JetStream, ..self }),
            _ => Err("`metadata.fleet.jetstream` requires a server with the protocol `nats`".to_owned()),
        }
    }
}

/// A parameter of a channel's address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Parameter {
    /// Its name.
    pub name: String,
    /// Its default value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default: Option<String>,
    /// The location of its value in a message: `$message.payload#/pointer` or `$message.header#/pointer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
}
