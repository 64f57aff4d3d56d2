//! `call: mcp`: the messages to a tool server, their order, and the meaning of its responses. Pure: the messages are
//! sent over HTTP (`over_http`) or over the streams of a child process (`process/tool_server`).
//!
//! The protocol has two generations. In the first, a session begins with `initialize`. Since version 2026-07-28, there
//! are no sessions: each request describes the protocol and the client. Servers that support both accept `initialize`, so
//! the client begins with it. If the server rejects it, `server/discover` finds out whether the server has the second
//! generation. It has no effects, unlike the call itself.
//!
//! This is a client of our own, because a call takes only a few messages. The official crate reads its messages in tasks
//! of its own, which do not end with the lease, and drops the members of a result that it does not know.

mod over_http;
mod pages;
mod remote_session;

pub(crate) use over_http::Server;
pub(crate) use pages::with_all_pages;
pub(crate) use remote_session::RemoteSession;

use fleet_tool_api::protocol::SESSIONLESS;
use fleet_workflow::machine::effect::call::McpRequest;
use fleet_workflow::machine::event::ErrorObject;
use serde_json::{Map, Value, json};

use crate::rpc::{self, Lines};

/// Ids of the requests.
const INITIALIZE: u64 = 1;
const CALL: u64 = 2;
const DISCOVER: u64 = 3;

/// The first message: the client and the version of the protocol.
pub(crate) fn initialize(request: &McpRequest) -> Value {
    let parameters =
        json!({"protocolVersion": request.protocol_version, "capabilities": {}, "clientInfo": client(request)});
    rpc::request(INITIALIZE, "initialize", Some(&parameters))
}

/// Name and version of the client.
fn client(request: &McpRequest) -> Value {
    let own = || json!({"name": "fleet", "version": env!("CARGO_PKG_VERSION")});
    request.client.clone().unwrap_or_else(own)
}

/// The message that follows the server's response to the first one.
pub(crate) fn initialized() -> Value {
    rpc::notification("notifications/initialized")
}

pub(crate) fn call(request: &McpRequest) -> Value {
    rpc::request(CALL, &request.method, request.parameters.expose().as_ref())
}

/// Tests whether the server accepts requests without a session.
pub(crate) fn discover(request: &McpRequest) -> Value {
    sessionless(request, DISCOVER, "server/discover", Map::new())
}

/// The call without a session.
pub(crate) fn sessionless_call(request: &McpRequest) -> Value {
    let parameters = request.parameters.expose().as_ref().and_then(Value::as_object);
    sessionless(request, CALL, &request.method, parameters.cloned().unwrap_or_default())
}

fn sessionless(request: &McpRequest, id: u64, method: &str, mut parameters: Map<String, Value>) -> Value {
    let mut meta = match parameters.remove("_meta") {
        Some(Value::Object(own)) => own,
        _ => Map::new(),
    };
    for (name, value) in
        [("protocolVersion", SESSIONLESS.into()), ("clientInfo", client(request)), ("clientCapabilities", json!({}))]
    {
        meta.insert(format!("io.modelcontextprotocol/{name}"), value);
    }
    parameters.insert("_meta".to_owned(), meta.into());
    rpc::request(id, method, Some(&parameters.into()))
}

/// The result in the response to the call. If the tool reports a failure, the call fails.
fn result(response: &Value) -> Result<Value, String> {
    let result = rpc::result(response)?;
    if result.get("resultType").is_some_and(|kind| kind == "input_required") {
        return Err("the server requires input, which workflows cannot provide".to_owned());
    }
    if result.get("isError") != Some(&Value::Bool(true)) {
        return Ok(result);
    }
    let content = result.get("content").and_then(Value::as_array);
    let texts = content.into_iter().flatten().filter_map(|item| item.get("text").and_then(Value::as_str));
    let texts: Vec<&str> = texts.collect();
    let colon = if texts.is_empty() { "" } else { ": " };
    Err(format!("the tool failed{colon}{}", texts.join("\n")))
}

/// The error of a call to the server `name`.
pub(crate) fn failed(name: &str, why: &str) -> ErrorObject {
    ErrorObject::standard("runtime", 500, "tool server failed", format!("{name}: {why}"))
}

/// A session with a server that writes each message as a line.
#[derive(Debug)]
pub(crate) struct Session<'a> {
    request: &'a McpRequest,
    lines: Lines,
    /// Id of the last request.
    awaits: u64,
    /// Why the server rejected `initialize`.
    rejection: Option<String>,
    result: Option<Result<Value, String>>,
}

impl<'a> Session<'a> {
    /// A new session.
    pub(crate) fn new(request: &'a McpRequest) -> Self {
        Self { request, lines: Lines::default(), awaits: INITIALIZE, rejection: None, result: None }
    }

    /// The first message.
    pub(crate) fn opening(&self) -> String {
        line(&initialize(self.request))
    }

    /// The messages that follow from new output of the server; `output` must begin with the output of the previous
    /// call. Empty once there is a result.
    pub(crate) fn next_messages(&mut self, output: &[u8]) -> String {
        let mut messages = String::new();
        while self.result.is_none()
            && let Some(text) = self.lines.next(output)
        {
            // Other output, such as a banner, is ignored.
            let Ok(message) = serde_json::from_slice::<Value>(text) else { continue };
            if let (Some(method), Some(id)) = (message.get("method"), message.get("id")) {
                messages.push_str(&line(&serve(method, id)));
            } else if rpc::is_response(&message, self.awaits) {
                messages.extend(self.receive(&message).iter().map(line));
            }
        }
        messages
    }

    /// The messages that follow from the response to the last request.
    fn receive(&mut self, response: &Value) -> Vec<Value> {
        let (awaits, next) = match (self.awaits, rpc::result(response)) {
            (INITIALIZE, Ok(_)) => (CALL, vec![initialized(), call(self.request)]),
            (INITIALIZE, Err(why)) => {
                self.rejection = Some(why);
                (DISCOVER, vec![discover(self.request)])
            }
            (DISCOVER, Ok(_)) => (CALL, vec![sessionless_call(self.request)]),
            (DISCOVER, Err(_)) => {
                self.result = self.rejection.take().map(Err);
                return Vec::new();
            }
            _ => {
                self.result = Some(result(response));
                return Vec::new();
            }
        };
        self.awaits = awaits;
        next
    }

    /// Whether there is a result.
    pub(crate) fn is_done(&self) -> bool {
        self.result.is_some()
    }

    /// The result of the call, if the server sent a response.
    pub(crate) fn result(self) -> Option<Result<Value, String>> {
        // A server that rejected `initialize` need not respond to the next request.
        let rejection = self.rejection.filter(|_| self.awaits == DISCOVER).map(Err);
        self.result.or(rejection)
    }
}

/// The response to a request of the server. The client supports only `ping`.
pub(crate) fn serve(method: &Value, id: &Value) -> Value {
    if method == "ping" {
        return json!({"jsonrpc": "2.0", "id": id, "result": {}});
    }
    json!({"jsonrpc": "2.0", "id": id, "error": {"code": -32601, "message": "method not found"}})
}

pub(crate) fn line(message: &Value) -> String {
    format!("{message}\n")
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::effect::call::McpTransport;

    use super::*;

    fn request() -> McpRequest {
        McpRequest {
            protocol_version: "2025-06-18".to_owned(),
            client: None,
            method: "tools/call".to_owned(),
            parameters: Some(json!({"name": "add"})).into(),
            timeout_ms: None,
            transport: McpTransport::Stdio {
                command: "x".to_owned(),
                arguments: Vec::new().into(),
                environment: Vec::new().into(),
            },
        }
    }

    #[test]
    fn session_initializes_calls_and_responds_to_pings() {
        let request = request();
        let mut session = Session::new(&request);
        assert!(session.opening().contains(r#""protocolVersion":"2025-06-18""#));
        let mut output = b"Welcome!\n".to_vec();
        assert_eq!(session.next_messages(&output), "");
        output.extend_from_slice(b"{\"id\": 9, \"method\": \"ping\"}\n{\"id\": 1, \"result\": {}}\n");
        let sent = session.next_messages(&output);
        let sent: Vec<Value> = sent.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(sent[0], json!({"jsonrpc": "2.0", "id": 9, "result": {}}));
        assert_eq!(sent[1], json!({"jsonrpc": "2.0", "method": "notifications/initialized"}));
        assert_eq!(sent[2]["params"], json!({"name": "add"}));
        output.extend_from_slice(b"{\"id\": 2, \"result\": {\"content\": []}}\n{\"id\": 3, \"method\": \"ping\"}\n");
        assert!(!session.is_done());
        assert_eq!(session.next_messages(&output), "", "the session is done");
        assert_eq!(session.result(), Some(Ok(json!({"content": []}))));
    }

    #[test]
    fn server_without_sessions_is_called_without_one() {
        let request = request();
        let mut session = Session::new(&request);
        let mut output = b"{\"id\": 1, \"error\": {\"code\": -32601, \"message\": \"no initialize\"}}\n".to_vec();
        let first: Value = serde_json::from_str(&session.next_messages(&output)).unwrap();
        assert_eq!(first["method"], "server/discover");
        let mut refused = Session::new(&request);
        refused.next_messages(&output);
        let rejection = Some(Err("error -32601: no initialize".to_owned()));
        assert_eq!(refused.result(), rejection, "an old server that does not respond to the second request");
        output.extend_from_slice(b"{\"id\": 3, \"result\": {\"supportedVersions\": [\"2026-07-28\"]}}\n");
        let sent: Value = serde_json::from_str(&session.next_messages(&output)).unwrap();
        let meta = &sent["params"]["_meta"];
        assert_eq!((&sent["method"], &sent["params"]["name"]), (&json!("tools/call"), &json!("add")));
        assert_eq!(meta["io.modelcontextprotocol/protocolVersion"], "2026-07-28");
        assert_eq!(meta["io.modelcontextprotocol/clientInfo"]["name"], "fleet");
        output.extend_from_slice(b"{\"id\": 2, \"result\": {\"resultType\": \"complete\"}}\n");
        assert_eq!(session.next_messages(&output), "");
        assert_eq!(session.result(), Some(Ok(json!({"resultType": "complete"}))));
    }

    #[test]
    fn failed_tool_fails_the_call() {
        let failure = json!({"id": 2, "result": {"isError": true, "content": [{"type": "text", "text": "no disk"}]}});
        assert_eq!(result(&failure).unwrap_err(), "the tool failed: no disk");
        let question = json!({"id": 2, "result": {"resultType": "input_required", "inputRequests": {}}});
        assert!(result(&question).unwrap_err().contains("requires input"));
        let fine = json!({"id": 2, "result": {"isError": false}});
        assert_eq!(result(&fine), Ok(json!({"isError": false})));
    }
}
