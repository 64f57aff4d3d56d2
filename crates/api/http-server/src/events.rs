//! `/events`: programs publish events for the site's jobs over HTTP, and operators read them.
//!
//! Access is decided before a request arrives here: on the TLS port by the caller's certificate, on the plain port by the
//! caller's location.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use fleet_core::Error;
use fleet_core::limits::HTTP_BODY_BYTES_MAX;
use fleet_journal::cloud_event::CloudEvent;
use fleet_operations::events::views::Events;
use fleet_protocol::pb::v1;
use futures_util::future::BoxFuture;
use serde_json::json;

use super::body::read_at_most;
use super::cloud_events::{self, Refusal};
use super::response::{body_of, failed, json};
use super::routes::PlainRoutes;

/// The path of events.
pub const PATH: &str = "/events";

/// The name of the client of a request, as an extension of it. Empty for a client without a credential.
#[derive(Clone, Debug, Default)]
pub struct Publisher(pub String);

/// Publishes and reads the site's events.
pub trait EventDoor: Send + Sync + 'static {
    /// Publishes all of `events`, or none. Returns the place of the last one when a majority of the site has them on disk.
    fn publish(&self, events: Vec<CloudEvent>, sender: Publisher) -> BoxFuture<'_, Result<u64, Error>>;

    /// Returns stored events.
    fn read(&self, request: v1::ListEventsRequest) -> BoxFuture<'_, Result<v1::ListEventsResponse, Error>>;
}

/// The route on the TLS port, for operators.
pub fn routes(door: Arc<dyn EventDoor>) -> Router {
    Router::new().route(PATH, post(publish).get(list)).with_state(door)
}

/// The route on the plain port, where callers have no credential. `door` publishes events of callers on this machine; all other
/// callers are refused. Without `door`, every caller is refused.
pub fn plain_routes(door: Option<Arc<dyn EventDoor>>) -> PlainRoutes {
    let remote = Router::new().route(PATH, post(|| async { refuse_stranger() }));
    let local = door.map(|door| Router::new().route(PATH, post(publish_without_credential)).with_state(door));
    PlainRoutes { local: local.unwrap_or_else(|| remote.clone()), remote }
}

async fn publish_without_credential(door: State<Arc<dyn EventDoor>>, request: Request) -> Response {
    // A request with an origin comes from a web page in a browser on this machine, so it may be foreign.
    if request.headers().contains_key(header::ORIGIN) {
        return refuse_stranger();
    }
    if super::nearby::is_from_job(request.headers()) {
        let next_step = "Use an `emit` task, or send the event to the API with an API key.";
        return json(StatusCode::FORBIDDEN, &body_of("this port accepts no events from jobs", Some(next_step)));
    }
    publish(door, request).await
}

fn refuse_stranger() -> Response {
    let message = "this port accepts events only from programs on this machine, and only if `node.http-events` is on";
    let next_step = "Send the event to the node's TLS port (`node.listen`), with an operator's certificate.";
    json(StatusCode::FORBIDDEN, &body_of(message, Some(next_step)))
}

async fn publish(State(door): State<Arc<dyn EventDoor>>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let body = read_at_most(body, HTTP_BODY_BYTES_MAX).await;
    let events = match body.and_then(|body| cloud_events::read(&head.headers, &body)) {
        Ok(events) => events,
        Err(Refusal { status, message }) => return json(status, &body_of(&message, None)),
    };
    let count = events.len();
    let place = match count {
        0 => None,
        _ => match door.publish(events, head.extensions.get().cloned().unwrap_or_default()).await {
            Ok(place) => Some(place),
            Err(error) => return failed(&error),
        },
    };
    // Such a sender takes a body for another event, and repeats the request if it is none.
    if cloud_events::prefers_reply(&head.headers) {
        return StatusCode::ACCEPTED.into_response();
    }
    json(StatusCode::OK, &json!({ "events": count, "place": place }))
}

/// The query is a list of `type=…`, `after=…` and `limit=…`.
async fn list(State(door): State<Arc<dyn EventDoor>>, Query(query): Query<Vec<(String, String)>>) -> Response {
    let mut request = v1::ListEventsRequest::default();
    for (name, value) in query {
        let is_known = match name.as_str() {
            "type" => {
                request.types.push(value);
                true
            }
            "after" => value.parse().map(|after| request.after = after).is_ok(),
            "limit" => value.parse().map(|limit| request.limit = limit).is_ok(),
            _ => false,
        };
        if !is_known {
            let message = format!("invalid parameter `{name}`; use `type`, or `after` and `limit` with a number");
            return json(StatusCode::BAD_REQUEST, &body_of(&message, None));
        }
    }
    match door.read(request).await {
        Ok(answer) => json(StatusCode::OK, &json!(Events::from(&answer))),
        Err(error) => failed(&error),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use axum::body::{Body, to_bytes};
    use fleet_core::ErrorKind;

    use super::*;

    /// Accepts events, or fails with an error of this kind.
    struct Door(Option<ErrorKind>);

    impl EventDoor for Door {
        fn publish(&self, events: Vec<CloudEvent>, _: Publisher) -> BoxFuture<'_, Result<u64, Error>> {
            let result = match self.0 {
                None => Ok(events.len() as u64),
                Some(kind) => Err(Error::new(kind, "publish an event").with_retry_after(Duration::from_secs(7))),
            };
            Box::pin(async move { result })
        }

        fn read(&self, _: v1::ListEventsRequest) -> BoxFuture<'_, Result<v1::ListEventsResponse, Error>> {
            Box::pin(async { Ok(v1::ListEventsResponse::default()) })
        }
    }

    /// Status, `Retry-After` and body of the response to an event with these headers.
    async fn respond(failure: Option<ErrorKind>, more: &[(&str, &str)]) -> (u16, Option<String>, String) {
        let attributes = [("ce-specversion", "1.0"), ("ce-id", "1"), ("ce-source", "/shop"), ("ce-type", "paid")];
        let request = attributes
            .iter()
            .chain(more)
            .fold(axum::http::Request::post(PATH), |request, (name, value)| request.header(*name, *value));
        let request = request.body(Body::empty()).expect("a request");
        let response = publish(State(Arc::new(Door(failure))), request).await;
        let (head, body) = response.into_parts();
        let retry = head.headers.get(header::RETRY_AFTER).map(|value| value.to_str().expect("ASCII").to_owned());
        let body = to_bytes(body, HTTP_BODY_BYTES_MAX).await.expect("a body");
        (head.status.as_u16(), retry, String::from_utf8(body.to_vec()).expect("UTF-8"))
    }

    /// Knative repeats an event after 404, 408, 409, 429, 5xx, and after a body that is no event.
    #[tokio::test]
    async fn knative_repeats_an_event_only_if_that_helps() {
        let knative = [("Prefer", "reply"), ("ce-knativearrivaltime", "2024-01-01T00:00:00Z")];
        assert_eq!(respond(None, &knative).await, (202, None, String::new()));
        let invalid = [("Prefer", "wait=5, reply"), ("ce-time", "noon")];
        assert_eq!(respond(None, &invalid).await.0, 400);
        for (kind, status) in [(ErrorKind::Unavailable, 503), (ErrorKind::ResourceExhausted, 429)] {
            let (found, retry, _) = respond(Some(kind), &knative).await;
            assert_eq!((found, retry.as_deref()), (status, Some("7")));
        }
        let place = r#"{"events":1,"place":1}"#.to_owned();
        assert_eq!(respond(None, &[("Prefer", "wait=5")]).await, (200, None, place), "other programs get the position");
    }
}
