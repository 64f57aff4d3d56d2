//! JSON-RPC over HTTP: posts a message and reads the response, which is one message or a stream of events.

use fleet_workflow::machine::effect::call::Address;
use fleet_workflow::machine::effect::{HttpOutput, HttpRequest, Pairs, Redacted};
use fleet_workflow::machine::event::ErrorObject;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use serde_json::Value;

use super::request::{self, Form};
use super::response::HttpResponse;
use super::{HttpClient, Purpose, response};
use crate::event_stream::Events;
use crate::rpc;
use crate::secrets::Mask;

/// A message to a server.
#[derive(Clone, Copy)]
pub(crate) struct Post<'a> {
    /// Key of this message only: a server may repeat its response to a known key.
    pub(crate) key: &'a str,
    /// Address of the server.
    pub(crate) address: &'a Address,
    /// Headers.
    pub(crate) headers: &'a Redacted<Pairs>,
    /// The message. Without one, this closes the session.
    pub(crate) message: Option<&'a Value>,
    /// Stop reading after the response to this request; without it, read everything.
    pub(crate) awaits: Option<u64>,
}

/// The response to a [`Post`].
#[derive(Debug)]
pub(crate) struct Reply {
    /// Its messages in order.
    pub(crate) messages: Vec<Value>,
    /// Headers.
    pub(crate) headers: HeaderMap,
}

impl HttpClient {
    /// Sends a message and follows redirects within the server. `mask` removes secrets from errors.
    ///
    /// # Errors
    /// If the status is not a success, or the response has no valid messages.
    pub(crate) async fn post(&self, post: Post<'_>, mask: &Mask) -> Result<Reply, ErrorObject> {
        self.post_for(Purpose::SecretCall, post, mask).await
    }

    /// As [`Self::post`], with room for files in the response.
    pub(crate) async fn post_to_tool(&self, post: Post<'_>, mask: &Mask) -> Result<Reply, ErrorObject> {
        self.post_for(Purpose::ToolCall, post, mask).await
    }

    async fn post_for(&self, purpose: Purpose, post: Post<'_>, mask: &Mask) -> Result<Reply, ErrorObject> {
        let accept = ("Accept".to_owned(), "application/json, text/event-stream".to_owned());
        let request = HttpRequest {
            method: if post.message.is_some() { "POST" } else { "DELETE" }.to_owned(),
            uri: post.address.uri.clone(),
            headers: post.headers.map(|own| [std::slice::from_ref(&accept), own.as_slice()].concat()),
            query: Redacted::default(),
            body: Redacted::hidden(post.message.cloned()),
            output: HttpOutput::Content,
            redirect: false,
            authentication: None,
            files: Default::default(),
        };
        let public = request::prepare(post.key, &request, Form::Public)?;
        let prepared = request::prepare(post.key, &request, Form::Exposed).map_err(|_| public.unfit())?;
        let mut prepared = prepared.named_as(&public);
        prepared.awaits = post.awaits;
        let authentication = post.address.authentication.as_ref();
        let response = self.exchange(post.key, &prepared, authentication, purpose, mask).await?;
        response::check_status(&prepared, &response, false, mask)?;
        let messages = messages(&response).map_err(|error| {
            let detail = format!("the response to {prepared} is not JSON: {error}");
            ErrorObject::standard("communication", 500, "invalid response", detail)
        })?;
        Ok(Reply { messages, headers: response.headers })
    }
}

/// Finds the awaited response in a stream of events.
pub(super) struct AwaitedResponse {
    id: u64,
    events: Events,
}

impl AwaitedResponse {
    /// Finds the response to the request `id`.
    pub(super) fn new(id: u64) -> Self {
        Self { id, events: Events::default() }
    }

    /// Whether `body` contains the response. `body` must begin with the bytes of the previous call.
    pub(super) fn is_in(&mut self, body: &[u8]) -> bool {
        std::iter::from_fn(|| self.events.next_json(body)).any(|message| rpc::is_response(&message, self.id))
    }
}

fn messages(response: &HttpResponse) -> Result<Vec<Value>, serde_json::Error> {
    let content_type = response.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if content_type.starts_with("text/event-stream") {
        let mut events = Events::default();
        return Ok(std::iter::from_fn(|| events.next_json(&response.body)).collect());
    }
    match response.body.trim_ascii() {
        [] => Ok(Vec::new()),
        body => serde_json::from_slice(body).map(|message| vec![message]),
    }
}
