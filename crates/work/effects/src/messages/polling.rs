//! Receives messages over HTTP: from a stream of server-sent events, or one per response.
//!
//! After a connection error, the client requests the stream from the last event with an `id`; servers may ignore this.
//! A response with status 204 means that there is no message yet.

use std::time::Duration;

use bytes::BytesMut;
use fleet_core::error::chain;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use reqwest::{Response, StatusCode};

use super::received::{MESSAGE_BYTES_MAX, Received};
use super::{Failure, Server, Subscription};
use crate::event_stream::{Event, Events};
use crate::http::HttpClient;

const STREAM: &str = "text/event-stream";
const ACCEPTED: HeaderValue = HeaderValue::from_static("text/event-stream, application/json;q=0.9, */*;q=0.1");
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// Pause before the next request, after an empty response or the end of a stream.
const PAUSE: Duration = Duration::from_secs(1);

/// A request in progress.
type Pending = BoxFuture<'static, Result<Response, Failure>>;

struct Poll {
    http: HttpClient,
    server: Server,
    /// The request in progress. It is kept when a waiting effect ends, because its response may be a message.
    pending: Option<Pending>,
    /// The response that is being read, and whether it is a stream.
    response: Option<(Response, bool)>,
    input: BytesMut,
    events: Events,
    last_id: Option<String>,
}

/// Subscribes without a request. Errors of the server appear with the first message.
pub(super) fn subscribe(http: HttpClient, server: Server) -> Box<dyn Subscription> {
    let (input, events) = Default::default();
    Box::new(Poll { http, server, pending: None, response: None, input, events, last_id: None })
}

impl Poll {
    /// A request for the next messages.
    fn request(&self, pause: Duration) -> Result<Pending, Failure> {
        let mut request = self.http.get(self.server.url.clone()).header(ACCEPT, ACCEPTED);
        if let Some(authorization) = self.server.authorization()? {
            request = request.header(AUTHORIZATION, authorization);
        }
        if let Some(id) = &self.last_id {
            request = request.header(LAST_EVENT_ID, id.as_bytes());
        }
        Ok(async move {
            tokio::time::sleep(pause).await;
            request.send().await.map_err(|error| Failure::Broken(chain(&error.without_url())))
        }
        .boxed())
    }

    async fn next_message(&mut self) -> Result<Received, Failure> {
        let mut pause = Duration::ZERO;
        loop {
            let Some((response, is_stream)) = &mut self.response else {
                let pending = match self.pending.take() {
                    Some(pending) => pending,
                    None => self.request(pause)?,
                };
                let response = self.pending.insert(pending).await;
                self.pending = None;
                let response = response?;
                match response.status() {
                    StatusCode::NO_CONTENT => pause = PAUSE,
                    status if status.is_success() => {
                        let media_type = response.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
                        let is_stream = media_type.is_some_and(|media_type| media_type.starts_with(STREAM));
                        self.input.clear();
                        self.events = Events::default();
                        self.response = Some((response, is_stream));
                    }
                    status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
                        return Err(Failure::Refused(format!("the server returned {status}")));
                    }
                    status => return Err(Failure::Broken(format!("the server returned {status}"))),
                }
                continue;
            };
            if *is_stream && let Some((message, id)) = self.events.take(&mut self.input).map(message_and_id) {
                self.last_id = id.or(self.last_id.take());
                if let Some(message) = message {
                    return Ok(message);
                }
                continue;
            }
            match response.chunk().await {
                Ok(Some(chunk)) => self.input.extend_from_slice(&chunk),
                Ok(None) if !*is_stream => {
                    self.response = None;
                    return Ok(Received { payload: self.input.split().freeze(), ..Received::default() });
                }
                Ok(None) => (self.response, pause) = (None, PAUSE),
                Err(error) => {
                    self.response = None;
                    return Err(Failure::Broken(chain(&error.without_url())));
                }
            }
            if self.input.len() > MESSAGE_BYTES_MAX {
                return Err(Failure::Broken(format!("a message has more than {MESSAGE_BYTES_MAX} bytes")));
            }
        }
    }
}

/// The message of an event, if it has data, and its `id`.
fn message_and_id(Event { data, fields }: Event) -> (Option<Received>, Option<String>) {
    let id = fields.iter().rfind(|(name, _)| name == "id").map(|(_, id)| id.clone());
    let payload = data.map(|data| String::from_utf8_lossy(&data).into_owned().into());
    (payload.map(|payload| Received { payload, headers: fields, correlation_id: None, error: None }), id)
}

impl Subscription for Poll {
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>> {
        self.next_message().boxed()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::secrets::Mask;

    #[test]
    fn complete_events_are_taken_for_any_chunk_size() {
        let stream = b": hello\n\nid: 7\nevent: tick\ndata: {\"a\":\ndata: 1}\n\ndata: x\r\n\r\ndata: more";
        for size in 1..=stream.len() {
            let (mut input, mut parser, mut events) = (BytesMut::new(), Events::default(), Vec::new());
            for piece in stream.chunks(size) {
                input.extend_from_slice(piece);
                events.extend(std::iter::from_fn(|| parser.take(&mut input)).map(message_and_id));
                assert_eq!(parser.lines.position(), input.len(), "each byte is examined once");
            }
            assert_eq!(input, "data: more", "only the incomplete event remains");
            let json = |message: Option<Received>| message.map(|message| message.into_json(&Mask::default()));
            let events: Vec<_> = events.into_iter().map(|(message, id)| (json(message), id)).collect();
            let tick = json!({"payload": {"a": 1}, "headers": {"id": "7", "event": "tick"}});
            let last = json!({"payload": "x", "headers": {}});
            assert_eq!(events, [(None, None), (Some(tick), Some("7".to_owned())), (Some(last), None)]);
        }
    }
}
