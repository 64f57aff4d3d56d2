//! The changes of `live` and the output of `logs` over WebSockets, one JSON object per message. `ping` is answered with `pong`.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use fleet_core::limits::{HTTP_CONNECTION_LIFE_MAX, HTTP_CONNECTIONS_MAX};
use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use fleet_http_server::feed::{Feed, Kind};
use fleet_http_server::problem;
use fleet_operations::Caller;
use fleet_protocol::methods::Method;
use futures_util::stream::BoxStream;
use futures_util::{SinkExt, Stream, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::Semaphore;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};

use crate::live::method;
use crate::logs;
use fleet_operations::Calls;
use fleet_operations::input::{Text, input};
use fleet_operations::{parse, schema};

/// Longest message of a client. Clients only send `ping`.
const MESSAGE_BYTES_MAX: usize = 4_096;
/// Longest reason that a frame can have.
const REASON_BYTES_MAX: usize = 123;
/// The code of a socket that has sent everything.
pub(crate) const NORMAL: u16 = 1000;
/// Open sockets.
static OPEN: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(HTTP_CONNECTIONS_MAX)));

type Socket = WebSocketStream<TokioIo<Upgraded>>;

/// The parameters of `/ws/logs`.
#[derive(Deserialize, JsonSchema)]
struct LogFilter {
    #[serde(default)]
    job: Text,
}

/// The event that closes a socket.
pub(crate) fn closing(code: u16, reason: &str) -> Bytes {
    format!("event: close\ndata: {}\n\n", serde_json::json!([code, reason])).into()
}

/// The routes of all sockets.
pub(crate) fn routes(caller: &Caller, feed: &Feed) -> Router {
    let changes = |kind: Kind| {
        get(move |State((caller, feed)): State<(Caller, Feed)>, request: Request| async move {
            let calls = caller(request.extensions());
            open(&calls, method(kind), feed.follow(vec![kind], calls.scope(), None).boxed(), request)
        })
    };
    let logs = |State((caller, feed)): State<(Caller, Feed)>, request: Request| async move {
        let calls = caller(request.extensions());
        let query = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes()).into_owned();
        match input(&schema::<LogFilter>(), [], query, b"").and_then(|filter| parse(filter.into())) {
            Ok(LogFilter { job }) => {
                open(&calls, Method::FleetGetLiveLogs, logs::follow(&feed, calls.clone(), job.0), request)
            }
            Err(error) => problem(&error),
        }
    };
    Router::new()
        .route("/ws/jobs", changes(Kind::Job))
        .route("/ws/robots", changes(Kind::Node))
        .route("/ws/logs", get(logs))
        .with_state((Arc::clone(caller), feed.clone()))
}

/// Accepts a socket for `events`. A caller without the right to read the objects learns it from the code with which the socket is closed,
/// because browsers hide the status of the response.
fn open(calls: &Calls, method: Method, events: BoxStream<'static, Bytes>, request: Request) -> Response {
    let key = request.headers().get(header::SEC_WEBSOCKET_KEY).map(|key| derive_accept_key(key.as_bytes()));
    let Some(accepted) = key else {
        let error = Error::new(ErrorKind::InvalidInput, "this path is for WebSockets");
        return problem(&error.with_next_step("Use `/api/v1/live` for server-sent events."));
    };
    let Ok(permit) = Arc::clone(&OPEN).try_acquire_owned() else {
        return problem(&Error::new(ErrorKind::ResourceExhausted, "too many WebSockets are open"));
    };
    let (checked, refused) = (calls.check(method), calls.refused(method));
    // The task ends with the socket, at the latest after the longest life of a connection.
    tokio::spawn(async move {
        let _permit = permit;
        let serving = async {
            // An error means that the client has disconnected.
            let Ok(upgraded) = hyper::upgrade::on(request).await else { return };
            let config = WebSocketConfig::default()
                .max_message_size(Some(MESSAGE_BYTES_MAX))
                .max_frame_size(Some(MESSAGE_BYTES_MAX))
                .read_buffer_size(MESSAGE_BYTES_MAX);
            let io = TokioIo::new(upgraded);
            let mut socket = WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await;
            let end = match checked {
                Ok(()) => tokio::select! {
                    end = serve(&mut socket, events) => end,
                    refusal = refused => Some((code(refusal.kind), refusal.message)),
                },
                Err(refusal) => Some((code(refusal.kind), refusal.message)),
            };
            let frame = end.map(|(code, reason)| CloseFrame {
                code: code.into(),
                reason: cut(&reason, REASON_BYTES_MAX).to_owned().into(),
            });
            // The client may have disconnected.
            let _closed = socket.close(frame).await;
        };
        let _in_time = tokio::time::timeout(HTTP_CONNECTION_LIFE_MAX, serving).await;
    });
    let headers = [
        (header::CONNECTION, "upgrade"),
        (header::UPGRADE, "websocket"),
        (header::SEC_WEBSOCKET_ACCEPT, accepted.as_str()),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers, Body::empty()).into_response()
}

/// The code for a refused caller, as earlier systems used it.
pub(crate) fn code(kind: ErrorKind) -> u16 {
    match kind {
        ErrorKind::Unauthenticated => 4001,
        ErrorKind::PermissionDenied => 4003,
        ErrorKind::NotFound | ErrorKind::InvalidInput | ErrorKind::ResourceExhausted => CloseCode::Policy.into(),
        _ => 4503,
    }
}

/// Sends `events` until the socket closes. Returns why this node must close it.
async fn serve(socket: &mut Socket, events: impl Stream<Item = Bytes>) -> Option<(u16, String)> {
    let mut events = std::pin::pin!(events);
    loop {
        let message = tokio::select! {
            received = socket.next() => match received {
                Some(Ok(Message::Text(text))) if text == "ping" => Message::text("pong"),
                Some(Ok(Message::Close(_)) | Err(_)) | None => return None,
                Some(Ok(_)) => continue,
            },
            event = events.next() => match event.as_deref().map(parts) {
                None => return Some((4503, "this node is stopping".to_owned())),
                Some(None) => Message::Ping(Bytes::new()),
                Some(Some(("end", reason))) => return Some((CloseCode::Policy.into(), reason.to_owned())),
                Some(Some(("close", end))) => return serde_json::from_str(end).ok(),
                Some(Some((name, data))) => Message::text(format!("{{\"type\":\"{name}\",\"data\":{data}}}")),
            },
        };
        if socket.send(message).await.is_err() {
            return None;
        }
    }
}

/// Name and data of a server-sent event; `None` for a sign of life.
pub(crate) fn parts(event: &[u8]) -> Option<(&str, &str)> {
    let text = std::str::from_utf8(event).ok()?;
    let line = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
    Some((line("event: ")?, line("data: ")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_a_name_and_data() {
        assert_eq!(parts(b"event: job\nid: 1-2-3\ndata: {}\n\n"), Some(("job", "{}")));
        assert_eq!(parts(b":\n\n"), None);
    }
}
