//! Calls that take more than one request: to gRPC services, tool servers and agents.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Authentication, Pairs, Redacted, Uri};

/// An address and the authentication for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The URI.
    pub uri: Redacted<Uri>,
    /// Authentication for the URI.
    pub authentication: Option<Authentication>,
}

/// A gRPC call (DSL reference, "gRPC Call").
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GrpcRequest {
    /// The file that describes the service, at a `file`, `http` or `https` URI.
    pub proto: Address,
    /// Name of the service, with or without its package.
    pub service: String,
    /// Name of the method.
    pub method: String,
    /// Host of the service.
    pub host: String,
    /// Port of the service.
    pub port: u16,
    /// Whether the connection is encrypted.
    pub is_tls: bool,
    /// Authentication for the service.
    pub authentication: Option<Authentication>,
    /// The message, in the JSON form of its type.
    pub arguments: Redacted<Value>,
}

/// A call to a tool server (DSL reference, "MCP Call").
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct McpRequest {
    /// Version of the protocol that the client proposes.
    pub protocol_version: String,
    /// Name and version of the client that the server receives; Fleet's if absent.
    pub client: Option<Value>,
    /// The method.
    pub method: String,
    /// Its parameters, an object.
    pub parameters: Redacted<Option<Value>>,
    /// Longest duration of one run of the call, milliseconds.
    pub timeout_ms: Option<u64>,
    /// How to reach the server.
    pub transport: McpTransport,
}

/// How to reach a tool server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum McpTransport {
    /// By HTTP requests.
    Http {
        /// Address of the server.
        endpoint: Address,
        /// Headers of each request.
        headers: Redacted<Pairs>,
    },
    /// Over the standard streams of a child process that ends with the call.
    Stdio {
        /// Name of the program, looked up in `PATH`, or a path.
        command: String,
        /// Its arguments.
        arguments: Redacted<Vec<String>>,
        /// Variables added to the environment that every process gets.
        environment: Redacted<Pairs>,
    },
}

impl McpTransport {
    pub(super) fn capability(&self) -> &'static str {
        match self {
            Self::Http { .. } => "http",
            // The server can be any program.
            Self::Stdio { .. } => "shell",
        }
    }
}

/// A call to an agent (DSL reference, "A2A Call").
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct A2aRequest {
    /// The agent.
    pub agent: Agent,
    /// The method.
    pub method: String,
    /// Its parameters, an object.
    pub parameters: Redacted<Option<Value>>,
}

/// How to find an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Agent {
    /// Its card is at this address and contains the address of the agent.
    Card(Address),
    /// The agent is at this address.
    Server(Address),
}
