//! A call of a tool server that the robot keeps running for the job.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Redacted;
use super::call::McpTransport;
pub use crate::dsl::tools::FileRules;

/// A call of a tool.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ToolRequest {
    /// The name of the server in the workflow.
    pub server: String,
    /// How to start or reach the server. `None`: the robot has a server of this name.
    pub transport: Option<McpTransport>,
    /// The name of the tool.
    pub tool: String,
    /// Its arguments, an object.
    pub arguments: Redacted<Value>,
    /// The session in which earlier calls left state. If the robot does not have it, the tool must not run.
    pub session: Option<String>,
    /// The server is stopped after this time without a call, milliseconds.
    pub idle_ms: u64,
    /// The server is stopped this long after its start, milliseconds.
    pub total_ms: u64,
    /// Whether no call depends on an earlier one.
    pub is_stateless: bool,
    /// How to store the files in the result.
    pub files: FileRules,
}
