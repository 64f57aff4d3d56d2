//! Calls a tool server over HTTP: opens a session, sends the call and closes the session. If the server
//! has no sessions, it sends the call without one.

use fleet_tool_api::protocol::header_text;
use std::time::Duration;

use fleet_workflow::machine::effect::call::{Address, McpRequest};
use fleet_workflow::machine::effect::{Pairs, Redacted};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::Value;

use super::{CALL, DISCOVER, INITIALIZE, SESSIONLESS};
use super::{call, discover, failed, initialize, initialized, result, sessionless_call};
use crate::http::{HttpClient, Post, Reply};
use crate::rpc;
use crate::secrets::Mask;

/// Header with the id of the session.
pub(super) const SESSION: &str = "Mcp-Session-Id";
/// Header with the version of the protocol that the server chose.
pub(super) const VERSION: &str = "MCP-Protocol-Version";
/// Timeout for closing the session.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A server that is called over HTTP.
pub(crate) struct Server<'a> {
    /// Its address.
    pub(crate) endpoint: &'a Address,
    /// Headers of each request.
    pub(crate) headers: &'a Redacted<Pairs>,
}

impl Server<'_> {
    /// Runs `request` for the effect with this `key`. `mask` removes secrets from errors.
    pub(crate) async fn call(&self, http: &HttpClient, key: &str, request: &McpRequest, mask: &Mask) -> Outcome {
        let called = self.try_call(http, key, request, mask).await;
        called.map_or_else(|error| Outcome::Err(rpc::as_runtime(error)), Outcome::Ok)
    }

    async fn try_call(
        &self,
        http: &HttpClient,
        key: &str,
        request: &McpRequest,
        mask: &Mask,
    ) -> Result<Value, ErrorObject> {
        let (first_key, first) = (format!("{key}/initialize"), initialize(request));
        let rejection = match self.send(http, &first_key, self.headers, &first, Some(INITIALIZE), mask).await {
            Ok(reply) => match rpc::result(self.response(&reply, INITIALIZE)?) {
                Ok(server) => return self.call_in_session(http, key, request, mask, (&reply, &server)).await,
                Err(why) => self.failed(&why),
            },
            // These are the responses of a server without sessions.
            Err(error) if rpc::is_unsupported(&error) => error,
            Err(error) => return Err(error),
        };
        let discovered = self.send_sessionless(http, &format!("{key}/discover"), &discover(request), mask).await;
        let found = discovered.and_then(|reply| self.response(&reply, DISCOVER).map(rpc::result));
        if !matches!(found, Ok(Ok(_))) {
            return Err(rejection);
        }
        let reply = self.send_sessionless(http, key, &sessionless_call(request), mask).await?;
        result(self.response(&reply, CALL)?).map_err(|why| self.failed(&why))
    }

    /// Sends the call in the session that the server opened with this reply and result.
    async fn call_in_session(
        &self,
        http: &HttpClient,
        key: &str,
        request: &McpRequest,
        mask: &Mask,
        (reply, server): (&Reply, &Value),
    ) -> Result<Value, ErrorObject> {
        let version = server.get("protocolVersion").and_then(Value::as_str).unwrap_or(&request.protocol_version);
        let session = reply.headers.get(SESSION).and_then(|session| session.to_str().ok());
        let agreed = [(VERSION, Some(version)), (SESSION, session)];
        let agreed = agreed.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())));
        let headers = self.headers.map(|own| own.iter().cloned().chain(agreed.clone()).collect());
        let called = async {
            self.send(http, &format!("{key}/initialized"), &headers, &initialized(), None, mask).await?;
            let reply = self.send(http, key, &headers, &call(request), Some(CALL), mask).await?;
            result(self.response(&reply, CALL)?).map_err(|why| self.failed(&why))
        };
        let called = called.await;
        if session.is_some() {
            let key = format!("{key}/end");
            let close = Post { key: &key, address: self.endpoint, headers: &headers, message: None, awaits: None };
            // Servers need not support this. Without it, the session expires.
            let _ = tokio::time::timeout(CLOSE_TIMEOUT, http.post(close, mask)).await;
        }
        called
    }

    /// Sends a request without a session. Its headers repeat parts of the message for proxies.
    async fn send_sessionless(
        &self,
        http: &HttpClient,
        key: &str,
        message: &Value,
        mask: &Mask,
    ) -> Result<Reply, ErrorObject> {
        let own = self.headers.expose().iter().cloned();
        // The name may contain a secret.
        let headers = Redacted::hidden(own.chain(routing_headers(message)).collect());
        self.send(http, key, &headers, message, message["id"].as_u64(), mask).await
    }

    async fn send(
        &self,
        http: &HttpClient,
        key: &str,
        headers: &Redacted<Pairs>,
        message: &Value,
        awaits: Option<u64>,
        mask: &Mask,
    ) -> Result<Reply, ErrorObject> {
        http.post(Post { key, address: self.endpoint, headers, message: Some(message), awaits }, mask).await
    }

    fn response<'a>(&self, reply: &'a Reply, id: u64) -> Result<&'a Value, ErrorObject> {
        let response = reply.messages.iter().find(|message| rpc::is_response(message, id));
        response.ok_or_else(|| self.failed("the server did not respond"))
    }

    fn failed(&self, why: &str) -> ErrorObject {
        failed(self.endpoint.uri.public(), why)
    }
}

pub(super) fn routing_headers(message: &Value) -> impl Iterator<Item = (String, String)> {
    let (method, parameters) = (message["method"].as_str().unwrap_or_default(), &message["params"]);
    let name = match method {
        "tools/call" | "prompts/get" => parameters["name"].as_str(),
        "resources/read" => parameters["uri"].as_str(),
        _ => None,
    };
    let headers = [
        (VERSION, Some(SESSIONLESS.to_owned())),
        ("Mcp-Method", Some(method.to_owned())),
        ("Mcp-Name", name.map(header_text)),
    ];
    headers.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)))
}
