//! The connection to a tool server, a child process or a server over HTTP, with the handshake before its first call.

use fleet_effect_api::{EffectContext, EffectReport};
use fleet_tool_api::protocol::{IDEMPOTENCY_KEY, OMITS_TEXT};
use fleet_tool_api::reserved;
use fleet_workflow::machine::effect::call::{McpRequest, McpTransport};
use fleet_workflow::machine::effect::tool::ToolRequest;
use fleet_workflow::machine::event::ErrorObject;
use serde_json::{Value, json};

use super::ServerNeeds;
use crate::effects::Options;
use crate::files::LocalFiles;
use crate::http::HttpClient;
use crate::mcp::{self, RemoteSession};
use crate::process::{Guards, Server, ServerProcess};
use crate::rpc;
use crate::secrets::Mask;

/// The version of the protocol that the robot proposes.
const PROTOCOL_VERSION: &str = "2025-06-18";
/// The ids before it belong to the handshake.
const FIRST_CALL: u64 = 10;

/// Starts or reaches servers.
#[derive(Debug)]
pub(super) struct Connector {
    pub(super) options: Options,
    pub(super) http: HttpClient,
    pub(super) guards: Guards,
}

/// Why a request has no response.
pub(super) enum Failure {
    /// The server or its session has ended, for this reason.
    Gone(String),
    /// The remote server no longer has the session, so the call did not run.
    Unknown,
    /// The server was stopped with the lease.
    LeaseEnded,
    /// Any other error.
    Error(ErrorObject),
}

enum Channel {
    Process(Box<ServerProcess>),
    Remote(Box<RemoteSession>),
}

/// The generation of the protocol that the server speaks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Generation {
    WithSessions,
    Sessionless,
}

/// The connection of one session.
pub(super) struct Connection {
    channel: Channel,
    /// `None` before the handshake.
    generation: Option<Generation>,
    next_id: u64,
}

impl Connector {
    /// Starts the server of `request` if it is a process.
    pub(super) async fn connect(
        &self,
        context: &EffectContext,
        request: &ToolRequest,
    ) -> Result<Connection, ErrorObject> {
        let mut needs = ServerNeeds::default();
        let server = match &request.transport {
            Some(McpTransport::Http { endpoint, headers }) => {
                let remote = RemoteSession::new(self.http.clone(), endpoint.clone(), headers.clone(), context.key());
                return Ok(Connection::over(Channel::Remote(Box::new(remote))));
            }
            Some(McpTransport::Stdio { command, arguments, environment }) => {
                Server { command, arguments: arguments.expose(), environment: environment.expose() }
            }
            None => {
                needs = self.options.tools.needs(&request.server, &self.options.environment);
                self.options.tools.server(&request.server)?
            }
        };

        let local = LocalFiles::new(&self.options).at(context.workplace.as_deref());
        local.create_uploads().map_err(|error| mcp::failed(&request.server, &error.to_string()))?;
        let folders = serde_json::to_string(&*local.reach);
        let folders = folders.map_err(|error| mcp::failed(&request.server, &error.to_string()))?;
        let browser =
            (crate::BrowserDefaults::VARIABLE.to_owned(), serde_json::json!(self.options.browser).to_string());
        let environment = [server.environment, &[(reserved::VARIABLE.to_owned(), folders), browser]].concat();
        let server = Server { environment: &environment, ..server };
        let process = ServerProcess::start(&self.options, &self.guards, context, server, needs).await?;
        Ok(Connection::over(Channel::Process(Box::new(process))))
    }
}

impl Connection {
    fn over(channel: Channel) -> Self {
        Self { channel, generation: None, next_id: FIRST_CALL }
    }

    /// Whether the handshake has succeeded.
    pub(super) fn is_open(&self) -> bool {
        self.generation.is_some()
    }

    /// The response of the server to the call of a tool.
    pub(super) async fn call(
        &mut self,
        context: &EffectContext,
        request: &ToolRequest,
        mask: &Mask,
    ) -> Result<Value, Failure> {
        match (&mut self.channel, &request.transport) {
            (Channel::Process(process), _) => process.begin_call(context, mask),
            // A secret in a header may have changed.
            (Channel::Remote(remote), Some(McpTransport::Http { headers, .. })) => remote.set_headers(headers.clone()),
            (Channel::Remote(_), _) => {}
        }
        let key = context.idempotency_key();
        let call = as_mcp(request, &key);
        if self.generation.is_none() {
            self.generation = Some(self.handshake(&call, &request.server, &key, mask).await?);
        }
        let is_sessionless = self.generation == Some(Generation::Sessionless);
        let mut message = if is_sessionless { mcp::sessionless_call(&call) } else { mcp::call(&call) };
        message["params"]["arguments"] = request.arguments.expose().clone();
        if request.transport.is_none() {
            message["params"]["_meta"][OMITS_TEXT] = true.into();
        }
        message["id"] = self.next_id.into();
        self.next_id += 1;
        self.send(&key, &message, is_sessionless, mask).await
    }

    async fn handshake(
        &mut self,
        call: &McpRequest,
        name: &str,
        key: &str,
        mask: &Mask,
    ) -> Result<Generation, Failure> {
        let rejection = match self.send(&format!("{key}/initialize"), &mcp::initialize(call), false, mask).await {
            Ok(response) => match rpc::result(&response) {
                Ok(_) => {
                    self.send(&format!("{key}/initialized"), &mcp::initialized(), false, mask).await?;
                    return Ok(Generation::WithSessions);
                }
                Err(why) => mcp::failed(name, &why),
            },
            Err(Failure::Error(error)) if rpc::is_unsupported(&error) => error,
            Err(failure) => return Err(failure),
        };
        match self.send(&format!("{key}/discover"), &mcp::discover(call), true, mask).await {
            Ok(response) if rpc::result(&response).is_ok() => Ok(Generation::Sessionless),
            _ => Err(Failure::Error(rejection)),
        }
    }

    /// Sends `message` and returns the response; `null` for a notification.
    async fn send(&mut self, key: &str, message: &Value, is_sessionless: bool, mask: &Mask) -> Result<Value, Failure> {
        match &mut self.channel {
            Channel::Process(process) => {
                let sent = process.send(message, mask).await;
                sent.map_err(|why| if process.has_lost_lease() { Failure::LeaseEnded } else { Failure::Gone(why) })
            }
            Channel::Remote(remote) => match remote.send(key, message, is_sessionless, mask).await {
                Ok(Some(response)) => Ok(response),
                Ok(None) => Err(Failure::Unknown),
                Err(error) => Err(Failure::Error(error)),
            },
        }
    }

    /// Completes with the reason when the process has exited. Cancel safe.
    pub(super) async fn exited(&mut self, mask: &Mask) -> String {
        match &mut self.channel {
            Channel::Process(process) => process.exited(mask).await,
            Channel::Remote(_) => std::future::pending().await,
        }
    }

    /// Adds what the process has written to its standard error since the last call.
    pub(super) fn report_output(&mut self, report: &mut EffectReport, mask: &Mask) {
        if let Channel::Process(process) = &mut self.channel {
            process.end_call(report, mask);
        }
    }

    /// Kills the process and waits until it has exited.
    pub(super) async fn kill(&mut self) {
        if let Channel::Process(process) = &mut self.channel {
            process.kill().await;
        }
    }

    /// Ends the session, and gives the server time to release what it has opened.
    /// Returns the last standard error, unmasked, or `None` if the process has failed or was killed.
    pub(super) async fn close(self, mask: &Mask) -> Option<String> {
        match self.channel {
            Channel::Process(process) => process.close().await,
            Channel::Remote(remote) => {
                remote.close(mask).await;
                Some(String::new())
            }
        }
    }
}

/// The call as `call: mcp` would send it, but without the arguments, which may be too large to copy. Its transport is not used.
fn as_mcp(request: &ToolRequest, key: &str) -> McpRequest {
    McpRequest {
        protocol_version: PROTOCOL_VERSION.to_owned(),
        client: None,
        method: "tools/call".to_owned(),
        parameters: Some(json!({"name": request.tool, "arguments": null, "_meta": {IDEMPOTENCY_KEY: key}})).into(),
        timeout_ms: None,
        transport: McpTransport::Stdio {
            command: String::new(),
            arguments: Vec::new().into(),
            environment: Vec::new().into(),
        },
    }
}
