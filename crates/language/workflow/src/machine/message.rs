//! Requests to a message broker or another message server (DSL reference, "AsyncAPI Call").

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::effect::{Authentication, Pairs, Redacted};
use crate::asyncapi::{Bindings, Protocol};

/// One step of a message exchange.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageRequest {
    /// The server's protocol.
    pub protocol: Protocol,
    /// The server: `SCHEME://HOST`, with a port if it is not the default. For HTTP and WebSocket, the complete address.
    pub server: String,
    /// Topic, subject, routing key or queue.
    pub address: String,
    /// AMQP: the exchange; `None` if the address is a queue.
    pub exchange: Option<String>,
    /// Settings for the client of the protocol.
    #[serde(default, skip_serializing_if = "Bindings::is_empty")]
    pub bindings: Bindings,
    /// Authentication for the server.
    pub authentication: Option<Authentication>,
    /// The step.
    pub step: MessageStep,
}

/// A step on a message channel. All steps of one subscription share its path.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum MessageStep {
    /// Sends a message. The result is `null`.
    Send {
        /// Its payload: a string is sent as it is, any other value as JSON; empty if absent.
        payload: Redacted<Option<Value>>,
        /// Its headers.
        headers: Redacted<Pairs>,
    },
    /// Subscribes if necessary, acknowledges previously received messages, and waits for new ones. The result is an
    /// array of `{payload, headers, correlationId}`. It is empty only if the time limit was reached.
    Receive {
        /// The subscription.
        subscription: String,
        /// Maximum number of messages to receive, at least one.
        count_max: u64,
        /// When to stop waiting, milliseconds since the epoch.
        until_ms: Option<u64>,
    },
    /// Acknowledges received messages. The result is whether the broker was still connected. If not, it will deliver
    /// the same messages again.
    Acknowledge {
        /// The subscription.
        subscription: String,
        /// Whether the subscription ends.
        ends: bool,
    },
}
