//! The Model Context Protocol: assistants use operations of the HTTP API as tools.
//!
//! An assistant gets only tools that read, unless its user allows more actions. It can never decide approvals, or change who
//! belongs to the fleet and what they may do.

mod http;
mod message;
mod tools;

use fleet_core::Error;
use fleet_tool_api::protocol::agreed_version;
use serde_json::{Value, json};

use fleet_operations::Calls;
use message::{Refusal, Request};
use tools::Tools;

pub(crate) use http::{PATH, answer};

/// What the model learns about the tools.
const INSTRUCTIONS: &str = "Fleet runs workflows on robots. A deployed workflow is named `namespace/name`, a run of it is a job. \
    Lists have `next` if there are more entries: pass it as `page`. `job_wait` waits until a job ends; then `job_get` shows its tasks \
    and `job_logs` the output of its processes.";
/// How long clients may keep the list of tools, milliseconds.
const TOOLS_KEPT_MS: u32 = 60_000;

/// Responds to the messages of one assistant.
#[derive(Clone)]
pub struct Assistant {
    tools: Tools,
}

/// The response to a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// JSON text on one line.
    pub text: String,
    /// The HTTP status for it.
    pub status: u16,
}

impl Assistant {
    /// An assistant that uses `calls`, and may also do the actions in `allow`, such as `job.submit` or `job.*`.
    ///
    /// # Errors
    /// `InvalidInput` for an unknown action or one that no assistant may do; `Unauthenticated` or `PermissionDenied` if the
    /// caller may use no tool.
    pub fn new(calls: Calls, allow: &[String]) -> Result<Self, Error> {
        Ok(Self { tools: Tools::new(calls, allow)? })
    }

    /// The response to `message`, JSON text. `None` if it expects none.
    pub async fn reply(&self, message: &[u8]) -> Option<Reply> {
        match message::parse(message) {
            Ok(None) => None,
            Ok(Some(request)) => Some(self.reply_to(&request).await),
            Err(refusal) => Some(refusal.reply(&Value::Null, true)),
        }
    }

    async fn reply_to(&self, request: &Request) -> Reply {
        match self.result(request).await {
            Ok(mut result) => {
                // Required since version 2026-07-28; earlier clients ignore it.
                result["resultType"] = json!("complete");
                let text = json!({ "jsonrpc": "2.0", "id": request.id, "result": result }).to_string();
                Reply { text, status: 200 }
            }
            Err(refusal) => refusal.reply(&request.id, request.is_stateless()),
        }
    }

    async fn result(&self, request: &Request) -> Result<Value, Refusal> {
        request.check_version()?;
        let capabilities = json!({ "tools": {} });
        let server = json!({ "name": "fleet", "title": "Fleet", "version": env!("CARGO_PKG_VERSION") });
        match request.method.as_str() {
            "initialize" => Ok(json!({
                "protocolVersion": agreed_version(&request.params["protocolVersion"]),
                "capabilities": capabilities,
                "serverInfo": server,
                "instructions": INSTRUCTIONS,
            })),
            "server/discover" => Ok(json!({
                "supportedVersions": message::versions(),
                "capabilities": capabilities,
                "instructions": INSTRUCTIONS,
                "ttlMs": TOOLS_KEPT_MS,
                "cacheScope": "private",
                "_meta": { "io.modelcontextprotocol/serverInfo": server },
            })),
            "ping" => Ok(json!({})),
            "tools/list" => Ok(json!({ "tools": self.tools.list(), "ttlMs": TOOLS_KEPT_MS, "cacheScope": "private" })),
            "tools/call" => self.tools.call(&request.params).await,
            method => Err(Refusal::unknown_method(method)),
        }
    }
}
