//! NATS, with and without JetStream.
//!
//! This is a client of our own, because we need to know that the server has accepted a message. A `PING` shows this:
//! the server responds to it after it has processed everything before it, or sends the error that occurred. The
//! official client only knows that it has written the message, and does not limit the size of received messages.
//!
//! Without JetStream, the server stores nothing: a subscriber receives each message at most once, and only while it is
//! connected.

mod credentials;
mod frames;
pub(super) mod jetstream;

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use serde_json::json;

use self::frames::{Frame, Message, take_frame};
use super::received::Received;
use super::wire::{Link, Wire, read_more};
use super::{Failure, Login, Outgoing, Server, Subscription};

/// The usual port.
const PORT: u16 = 4222;
/// First line of the headers.
const HEADERS_BEGIN: &str = "NATS/1.0\r\n";
/// Header by which JetStream recognizes a repeated message.
const KEY_HEADER: &str = "Nats-Msg-Id";
const PING: &[u8] = b"PING\r\n";
/// Send a `PING` in this interval.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Most messages that are kept while the client waits for a response.
const EARLY_MAX: usize = 100;

/// A connection after its handshake.
struct Connection {
    link: Link,
    /// Largest message that the server accepts, with its headers, bytes.
    payload_bytes_max: u64,
    /// Number of responses to `PING`.
    pongs: u64,
    /// Number of bytes of a message that is too large, to be skipped.
    skipping: usize,
    /// Messages that arrived while the client was waiting for a response.
    early: VecDeque<Message>,
}

/// Publishes a message and waits until the server has processed it.
pub(super) async fn send(server: &Server, subject: &str, message: Outgoing<'_>) -> Result<(), Failure> {
    let headers = write_headers(&message)?;
    let mut connection = connect(server).await?;
    connection.publish(subject, None, &headers, &message.payload).await?;
    connection.confirm().await
}

/// Subscribes to a subject or pattern. The server gives each message to one member of the group `queue`.
pub(super) async fn subscribe(
    server: &Server,
    queue: Option<&str>,
    subject: &str,
) -> Result<Box<dyn Subscription>, Failure> {
    let mut connection = connect(server).await?;
    connection.subscribe(subject, queue, 1).await?;
    connection.confirm().await?;
    Ok(Box::new(connection))
}

/// The headers of a message, with the effect's key.
fn write_headers(message: &Outgoing<'_>) -> Result<String, Failure> {
    let mut headers = HEADERS_BEGIN.to_owned();
    if !message.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(KEY_HEADER)) {
        headers.push_str(&format!("{KEY_HEADER}: {}\r\n", message.key));
    }
    for (name, value) in message.headers {
        if name.is_empty() || name.contains([':', '\r', '\n']) || value.contains(['\r', '\n']) {
            return Err(Failure::Broken("a header has a character that NATS does not allow".to_owned()));
        }
        headers.push_str(&format!("{name}: {value}\r\n"));
    }
    headers.push_str("\r\n");
    Ok(headers)
}

/// Rejects white space: a name ends there, and the rest would be another command.
fn check_name<'a>(what: &str, name: &'a str) -> Result<&'a str, Failure> {
    match name.contains(|part: char| part.is_whitespace() || part.is_control()) {
        true => Err(Failure::Broken(format!("the {what} has white space or control characters"))),
        false => Ok(name),
    }
}

async fn connect(server: &Server) -> Result<Connection, Failure> {
    let mut stream = server.connect_plain(PORT).await?;
    let mut input = BytesMut::new();
    let info = loop {
        match take_frame(&mut input).map_err(Failure::Broken)? {
            Some(Frame::Info(info)) => break info,
            Some(_) => {
                return Err(Failure::Broken("the server is not a NATS server: it did not send `INFO`".to_owned()));
            }
            None => read_more(&mut stream, &mut input).await?,
        }
    };
    let is_secure = server.url.scheme() == "tls" || info["tls_required"] == true;
    if is_secure && !input.is_empty() {
        // An attacker on the network could have sent this, and it would count as sent over TLS.
        return Err(Failure::Broken("the server sent unencrypted data after it requested TLS".to_owned()));
    }
    let wire: Box<dyn Wire> = if is_secure { server.secure(stream).await? } else { Box::new(stream) };
    let mut options = json!({
        "verbose": false, "pedantic": false, "tls_required": is_secure, "headers": true, "no_responders": true,
        "protocol": 1, "name": "fleet", "lang": "rust", "version": env!("CARGO_PKG_VERSION"),
    });
    match &server.login {
        Login::Anonymous => {}
        Login::Password { username, password } => {
            options["user"] = username.as_str().into();
            options["pass"] = password.as_str().into();
        }
        Login::Token(token) => {
            let proof = credentials::prove(token, info["nonce"].as_str().unwrap_or_default());
            match proof.map_err(|why| Failure::Refused(why.to_owned()))? {
                Some(proof) => {
                    for (name, value) in proof {
                        options[name] = value;
                    }
                }
                None => options["auth_token"] = token.as_str().into(),
            }
        }
    }
    let mut link = Link::new(wire, PING);
    link.input = input;
    link.write(format!("CONNECT {options}\r\n").as_bytes()).await?;
    let payload_bytes_max = info["max_payload"].as_u64().unwrap_or(u64::MAX);
    let mut connection = Connection { link, payload_bytes_max, pongs: 0, skipping: 0, early: VecDeque::new() };
    connection.confirm().await?;
    connection.link.keep_alive(PING_INTERVAL);
    Ok(connection)
}

impl Connection {
    async fn publish(
        &mut self,
        subject: &str,
        reply: Option<&str>,
        headers: &str,
        payload: &[u8],
    ) -> Result<(), Failure> {
        let subject = check_name("subject", subject)?;
        let bytes = headers.len() + payload.len();
        if bytes as u64 > self.payload_bytes_max {
            let limit = self.payload_bytes_max;
            return Err(Failure::Broken(format!(
                "the message has {bytes} bytes with its headers, but the server accepts only {limit}: increase its \
                 `max_payload`"
            )));
        }
        let reply = reply.map(|reply| format!("{reply} ")).unwrap_or_default();
        let mut output = match headers.len() {
            0 => format!("PUB {subject} {reply}{bytes}\r\n"),
            header_bytes => format!("HPUB {subject} {reply}{header_bytes} {bytes}\r\n{headers}"),
        }
        .into_bytes();
        output.extend_from_slice(payload);
        output.extend_from_slice(b"\r\n");
        self.link.write(&output).await
    }

    /// Subscribes with the number `subscription`.
    async fn subscribe(&mut self, subject: &str, queue: Option<&str>, subscription: u64) -> Result<(), Failure> {
        let subject = check_name("subject", subject)?;
        let queue = check_name("queue", queue.unwrap_or_default())?;
        self.link.write(format!("SUB {subject} {queue} {subscription}\r\n").as_bytes()).await
    }

    /// Waits until the server has processed everything so far.
    async fn confirm(&mut self) -> Result<(), Failure> {
        let pong = self.link.beat().await?;
        while self.pongs < pong {
            if let Some(message) = self.read().await? {
                self.keep(message);
            }
        }
        Ok(())
    }

    /// Buffers a message. Drops it if there are too many; JetStream delivers it again.
    fn keep(&mut self, message: Message) {
        if self.early.len() < EARLY_MAX {
            self.early.push_back(message);
        }
    }

    /// The next message. `None` after another frame. Dropping the future loses no message.
    async fn read(&mut self) -> Result<Option<Message>, Failure> {
        loop {
            let skipped = self.skipping.min(self.link.input.len());
            self.link.input.advance(skipped);
            self.skipping -= skipped;
            let frame = if self.skipping == 0 { take_frame(&mut self.link.input) } else { Ok(None) };
            match frame.map_err(Failure::Broken)? {
                None => self.link.read_more().await?,
                Some(Frame::Message(message)) => return Ok(Some(message)),
                Some(Frame::TooLarge { subscription, reply, bytes }) => {
                    self.skipping = bytes;
                    let content = Received::too_large(bytes - "\r\n".len());
                    return Ok(Some(Message { subscription, reply, status: None, content }));
                }
                Some(Frame::Error(why)) => return Err(failure(why)),
                Some(Frame::Ping) => self.link.write(b"PONG\r\n").await?,
                Some(Frame::Pong) => {
                    self.pongs += 1;
                    return Ok(None);
                }
                Some(Frame::Info(_) | Frame::Ok) => {}
            }
        }
    }

    async fn next_message(&mut self) -> Result<Message, Failure> {
        loop {
            if let Some(message) = self.early.pop_front() {
                return Ok(message);
            }
            if let Some(message) = self.read().await? {
                return Ok(message);
            }
        }
    }
}

fn failure(why: String) -> Failure {
    match why.starts_with("Authorization") || why.starts_with("Permissions") || why.starts_with("Authentication") {
        true => Failure::Refused(why),
        false => Failure::Broken(why),
    }
}

impl Subscription for Connection {
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>> {
        async move { self.next_message().await.map(|message| message.content) }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::super::received::MESSAGE_BYTES_MAX;
    use super::super::wire::tests::server_with_output;
    use super::*;

    #[tokio::test]
    async fn unencrypted_data_after_a_tls_request_is_rejected() {
        let output = b"INFO {\"tls_required\": true}\r\nPONG\r\n".to_vec();
        let failure = connect(&server_with_output("nats", output).await).await.err();
        assert!(matches!(&failure, Some(Failure::Broken(why)) if why.contains("unencrypted")), "{failure:?}");
    }

    #[tokio::test]
    async fn message_after_a_too_large_one_is_received() {
        let mut output = b"INFO {}\r\nPONG\r\nPONG\r\n".to_vec();
        output.extend(format!("MSG a 1 {}\r\n", MESSAGE_BYTES_MAX + 1).into_bytes());
        output.resize(output.len() + MESSAGE_BYTES_MAX + 1, b'x');
        output.extend(b"\r\nMSG a 1 4\r\nfits\r\n");
        let server = server_with_output("nats", output).await;
        let mut subscription = subscribe(&server, None, "a").await.unwrap();
        assert_eq!(subscription.next().await.unwrap(), Received::too_large(MESSAGE_BYTES_MAX + 1));
        assert_eq!(subscription.next().await.unwrap().payload, "fits");
    }
}
