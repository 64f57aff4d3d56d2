//! A session with a tool server over HTTP that lasts for many calls.

use fleet_workflow::machine::effect::call::Address;
use fleet_workflow::machine::effect::{Pairs, Redacted};
use fleet_workflow::machine::event::ErrorObject;
use serde_json::Value;

use super::failed;
use super::over_http::{CLOSE_TIMEOUT, SESSION, VERSION, routing_headers};
use crate::http::{HttpClient, Post};
use crate::rpc;
use crate::secrets::Mask;

/// The address of a server and the session that it has opened.
pub(crate) struct RemoteSession {
    http: HttpClient,
    endpoint: Address,
    headers: Redacted<Pairs>,
    /// The key of the first call.
    key: String,
    /// The headers with the version of the protocol and the id of the session.
    agreed: Pairs,
}

impl RemoteSession {
    /// A session that has sent nothing yet.
    pub(crate) fn new(http: HttpClient, endpoint: Address, headers: Redacted<Pairs>, key: String) -> Self {
        Self { http, endpoint, headers, key, agreed: Pairs::new() }
    }

    /// Replaces the headers of the workflow.
    pub(crate) fn set_headers(&mut self, headers: Redacted<Pairs>) {
        self.headers = headers;
    }

    /// Sends `message` and returns the response: `null` for a notification, `None` if the session has ended.
    pub(crate) async fn send(
        &mut self,
        key: &str,
        message: &Value,
        is_sessionless: bool,
        mask: &Mask,
    ) -> Result<Option<Value>, ErrorObject> {
        let headers = self.with(if is_sessionless { routing_headers(message).collect() } else { self.agreed.clone() });
        let awaits = message["id"].as_u64();
        let post = Post { key, address: &self.endpoint, headers: &headers, message: Some(message), awaits };
        let reply = match self.http.post_to_tool(post, mask).await {
            Ok(reply) => reply,
            Err(error) if error.status == 404 && error.response.is_some() && self.has_id() => return Ok(None),
            Err(error) => return Err(error),
        };
        let Some(id) = awaits else { return Ok(Some(Value::Null)) };
        let response = reply.messages.into_iter().find(|message| rpc::is_response(message, id));
        let response = response.ok_or_else(|| failed(self.endpoint.uri.public(), "the server did not respond"))?;
        if message["method"] == "initialize" {
            let session = reply.headers.get(SESSION).and_then(|session| session.to_str().ok());
            let agreed = [(VERSION, response["result"]["protocolVersion"].as_str()), (SESSION, session)];
            let agreed = agreed.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())));
            self.agreed = agreed.collect();
        }
        Ok(Some(response))
    }

    /// Ends the session. Servers need not support this; then it expires.
    pub(crate) async fn close(self, mask: &Mask) {
        if self.has_id() {
            let (key, headers) = (format!("{}/end", self.key), self.with(self.agreed.clone()));
            let close = Post { key: &key, address: &self.endpoint, headers: &headers, message: None, awaits: None };
            let _ = tokio::time::timeout(CLOSE_TIMEOUT, self.http.post(close, mask)).await;
        }
    }

    fn has_id(&self) -> bool {
        self.agreed.iter().any(|(name, _)| name == SESSION)
    }

    fn with(&self, more: Pairs) -> Redacted<Pairs> {
        self.headers.map(|own| own.iter().chain(&more).cloned().collect())
    }
}
