//! WebSocket: each text or binary frame is a message without headers. The server stores nothing: a subscriber receives
//! each message at most once, and only while it is connected.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, SinkExt, StreamExt};
use reqwest::header::AUTHORIZATION;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message};

use super::received::{MESSAGE_BYTES_MAX, Received};
use super::wire::{READ_BYTES, Wire};
use super::{Failure, Outgoing, Server, Subscription};

/// The usual ports, without and with TLS.
const PORTS: (u16, u16) = (80, 443);
/// Send a ping after this time without a frame.
const PING_AFTER: Duration = Duration::from_secs(30);

struct Connection {
    stream: WebSocketStream<Box<dyn Wire>>,
    /// Whether a ping was sent and no frame has arrived since.
    is_pinged: bool,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Http(response) if matches!(response.status().as_u16(), 401 | 403) => {
                Self::Refused(format!("the server returned {}", response.status()))
            }
            other => Self::Broken(other.to_string()),
        }
    }
}

/// Sends a message and waits until the server has read it.
pub(super) async fn send(server: &Server, message: Outgoing<'_>) -> Result<(), Failure> {
    let Connection { mut stream, .. } = connect(server).await?;
    let text = String::from_utf8(message.payload).map_err(|error| Failure::Broken(error.to_string()))?;
    stream.send(Message::text(text)).await?;
    // The server confirms the close frame after it has read the message.
    stream.close(None).await?;
    while let Some(frame) = stream.next().await {
        if let Message::Close(_) = frame? {
            return Ok(());
        }
    }
    Err(Failure::Broken("the server closed the connection before it confirmed the message".to_owned()))
}

/// Connects. Every message that the server sends belongs to the subscription.
pub(super) async fn subscribe(server: &Server) -> Result<Box<dyn Subscription>, Failure> {
    Ok(Box::new(connect(server).await?))
}

async fn connect(server: &Server) -> Result<Connection, Failure> {
    let mut request = server.url.as_str().into_client_request()?;
    request.headers_mut().extend(server.headers.clone());
    if let Some(authorization) = server.authorization()? {
        request.headers_mut().insert(AUTHORIZATION, authorization);
    }
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    let config = config.max_message_size(Some(MESSAGE_BYTES_MAX)).max_frame_size(Some(MESSAGE_BYTES_MAX));
    let wire = server.connect("wss", PORTS).await?;
    let (stream, _) = tokio_tungstenite::client_async_with_config(request, wire, Some(config)).await?;
    Ok(Connection { stream, is_pinged: false })
}

impl Connection {
    async fn next_message(&mut self) -> Result<Received, Failure> {
        loop {
            let Ok(next) = tokio::time::timeout(PING_AFTER, self.stream.next()).await else {
                if std::mem::replace(&mut self.is_pinged, true) {
                    return Err(Failure::Broken("the server stopped responding".to_owned()));
                }
                self.stream.send(Message::Ping(Bytes::new())).await?;
                continue;
            };
            self.is_pinged = false;
            let payload = match next {
                None | Some(Ok(Message::Close(_))) => {
                    return Err(Failure::Broken("the server closed the connection".to_owned()));
                }
                Some(Ok(Message::Text(text))) => Bytes::from(text),
                Some(Ok(Message::Binary(bytes))) => bytes,
                Some(Ok(_)) => continue,
                Some(Err(error)) => return Err(error.into()),
            };
            return Ok(Received { payload, ..Received::default() });
        }
    }
}

impl Subscription for Connection {
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>> {
        self.next_message().boxed()
    }

    fn end(mut self: Box<Self>) -> BoxFuture<'static, ()> {
        async move {
            // The subscription ends with the connection, even if the server does not receive this.
            let _ignored = self.stream.close(None).await;
        }
        .boxed()
    }
}
