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
    /// Length of the part of `input` that was already searched for the end of an event.
    searched: usize,
    last_id: Option<String>,
}

/// Subscribes without a request. Errors of the server appear with the first message.
pub(super) fn subscribe(http: HttpClient, server: Server) -> Box<dyn Subscription> {
    Box::new(Poll { http, server, pending: None, response: None, input: BytesMut::new(), searched: 0, last_id: None })
}

impl Poll {
    /// A request for the next messages.
    fn request(&self, pause: Duration) -> Result<Pending, Failure> {
        let mut request = self.http.get(self.server.url.clone()).header(ACCEPT, ACCEPTED);
        if let Some(authorization) = self.server.authorization()? {
            request = request.header(AUTHORIZATION, authorization);
        }
        if let Some(id) = &self.last_id {
            request = request.header(LAST_EVENT_ID, id);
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
                        self.searched = 0;
                        self.response = Some((response, is_stream));
                    }
                    status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
                        return Err(Failure::Refused(format!("the server returned {status}")));
                    }
                    status => return Err(Failure::Broken(format!("the server returned {status}"))),
                }
                continue;
            };
            if *is_stream && let Some((message, id)) = take_event(&mut self.input, &mut self.searched) {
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

/// Takes the next complete event of a stream: its message, if it has data, and its `id`. `searched` is the length of
/// the part of `input` that was already examined.
fn take_event(input: &mut BytesMut, searched: &mut usize) -> Option<(Option<Received>, Option<String>)> {
    // An event ends with an empty line.
    let is_end = |at: &usize| {
        let before = &input[..*at];
        input[*at] == b'\n' && (before.ends_with(b"\n") || before.ends_with(b"\n\r"))
    };
    let Some(end) = (*searched..input.len()).find(is_end) else {
        *searched = input.len();
        return None;
    };
    *searched = 0;
    let event = String::from_utf8_lossy(&input.split_to(end + 1)).into_owned();
    let (mut data, mut headers, mut id) = (Vec::new(), Vec::new(), None);
    for line in event.lines() {
        let (field, value) = line.split_once(':').unwrap_or((line, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "data" => data.push(value),
            "event" => headers.push(("event".to_owned(), value.to_owned())),
            "id" if !value.contains('\0') => {
                headers.push(("id".to_owned(), value.to_owned()));
                id = Some(value.to_owned());
            }
            _ => {}
        }
    }
    let message = Received { payload: data.join("\n").into(), headers, correlation_id: None };
    Some(((!data.is_empty()).then_some(message), id))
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
            let (mut input, mut searched, mut events) = (BytesMut::new(), 0, Vec::new());
            for piece in stream.chunks(size) {
                input.extend_from_slice(piece);
                events.extend(std::iter::from_fn(|| take_event(&mut input, &mut searched)));
                assert_eq!(searched, input.len(), "each byte is examined once");
            }
            let json = |message: Option<Received>| message.map(|message| message.into_json(&Mask::default()));
            let events: Vec<_> = events.into_iter().map(|(message, id)| (json(message), id)).collect();
            let tick = json!({"payload": {"a": 1}, "headers": {"id": "7", "event": "tick"}});
            let last = json!({"payload": "x", "headers": {}});
            assert_eq!(events, [(None, None), (Some(tick), Some("7".to_owned())), (Some(last), None)]);
        }
    }
}
