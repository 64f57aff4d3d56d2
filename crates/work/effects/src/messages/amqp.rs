//! AMQP 0-9-1.
//!
//! This is a client of our own: the maintained clients add about forty crates with another TLS configuration, and this
//! module needs only a dozen methods.
//!
//! A message is acknowledged after its record is durable. Without an acknowledgement, the broker delivers it to the
//! next consumer. If the broker cancels a consumer, the subscription fails, and its job subscribes again.

mod frames;

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use fleet_workflow::expr::uri::decode;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use reqwest::Url;

use self::frames::{FRAME_BYTES_MAX, Frame, HEARTBEAT_FRAME, Limits, Method, Name, Reader, take_frame};
use super::received::{MESSAGE_BYTES_MAX, Received};
use super::wire::Link;
use super::{Failure, Login, Outgoing, Server, Subscription};

/// The usual ports, without and with TLS.
const PORTS: (u16, u16) = (5672, 5671);
/// Longest time without a frame, seconds. Each side sends a heartbeat after half of it. The broker may request a shorter
/// time.
const HEARTBEAT_S: u16 = 60;
/// The only channel of a connection.
const CHANNEL: u16 = 1;
/// Header with the effect's key, as over HTTP.
const KEY_HEADER: &str = "Idempotency-Key";

const START: Name = (10, 10);
const START_OK: Name = (10, 11);
const TUNE: Name = (10, 30);
const TUNE_OK: Name = (10, 31);
const OPEN: Name = (10, 40);
const OPEN_OK: Name = (10, 41);
const CLOSE: Name = (10, 50);
const CLOSE_OK: Name = (10, 51);
const CHANNEL_OPEN: Name = (20, 10);
const CHANNEL_OPEN_OK: Name = (20, 11);
const CHANNEL_CLOSE: Name = (20, 40);
const DECLARE: Name = (50, 10);
const DECLARE_OK: Name = (50, 11);
const BIND: Name = (50, 20);
const BIND_OK: Name = (50, 21);
const QOS: Name = (60, 10);
const QOS_OK: Name = (60, 11);
const CONSUME: Name = (60, 20);
const CONSUME_OK: Name = (60, 21);
const CANCEL: Name = (60, 30);
const PUBLISH: Name = (60, 40);
const RETURN: Name = (60, 50);
const DELIVER: Name = (60, 60);
const ACK: Name = (60, 80);
const REJECT: Name = (60, 90);
const NACK: Name = (60, 120);
const CONFIRM: Name = (85, 10);
const CONFIRM_OK: Name = (85, 11);

struct Connection {
    link: Link,
    /// Largest frame, bytes.
    frame_bytes_max: usize,
}

/// A consumer of a queue.
struct Consumer {
    connection: Connection,
    /// The incomplete message.
    incoming: Option<IncomingMessage>,
    /// Delivery tag of the last returned message, until it is acknowledged.
    unacknowledged: Option<u64>,
}

struct IncomingMessage {
    tag: u64,
    bytes: Option<u64>,
    /// Number of bytes that have arrived.
    received: u64,
    payload: BytesMut,
    message: Received,
}

impl IncomingMessage {
    fn is_complete(&self) -> bool {
        self.bytes.is_some_and(|bytes| self.received >= bytes)
    }
}

fn is_too_large(bytes: Option<u64>) -> bool {
    bytes.is_some_and(|bytes| bytes > MESSAGE_BYTES_MAX as u64)
}

/// Publishes a message to an exchange with the routing key `address`, or to the queue `address`. Waits until the broker
/// has accepted it.
pub(super) async fn send(
    server: &Server,
    exchange: Option<&str>,
    address: &str,
    message: Outgoing<'_>,
) -> Result<(), Failure> {
    let mut connection = connect(server).await?;
    connection.call(Method::new(CONFIRM).byte(0), CONFIRM_OK).await?;
    let mut headers = message.headers.to_vec();
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(KEY_HEADER)) {
        headers.push((KEY_HEADER.to_owned(), message.key.to_owned()));
    }
    // The broker would drop a message to a missing queue silently. An exchange may have no queues.
    let is_mandatory = u8::from(exchange.is_none());
    let publish = Method::new(PUBLISH).short(0).text(exchange.unwrap_or_default()).text(address).byte(is_mandatory);
    let mut output = publish.frame(CHANNEL).map_err(Failure::Broken)?;
    let content = frames::content(CHANNEL, &message.payload, &headers, connection.frame_bytes_max);
    output.extend(content.map_err(Failure::Broken)?);
    connection.link.write(&output).await?;
    loop {
        match connection.method().await? {
            (ACK, _) => break,
            (RETURN, _) => {
                return Err(Failure::Broken("there is no such queue: create it at the broker first".to_owned()));
            }
            (NACK, _) => return Err(Failure::Broken("the broker rejected the message".to_owned())),
            _ => {}
        }
    }
    // The broker has the message, so a failure here does not matter.
    if let Ok(close) = close().frame(0) {
        let _ignored = connection.link.write(&close).await;
    }
    Ok(())
}

/// Consumes the queue `address`. With an exchange, consumes a temporary queue for messages with the routing key
/// `address`. The broker may send `count_max` messages ahead.
pub(super) async fn subscribe(
    server: &Server,
    exchange: Option<&str>,
    address: &str,
    count_max: u64,
) -> Result<Box<dyn Subscription>, Failure> {
    const EXCLUSIVE_AND_DELETED_AFTER: u8 = 0b1100;
    let mut connection = connect(server).await?;
    let queue = match exchange {
        None => address.to_owned(),
        Some(exchange) => {
            let declare = Method::new(DECLARE).short(0).text("").byte(EXCLUSIVE_AND_DELETED_AFTER).table(&[]);
            let declared = connection.call(declare, DECLARE_OK).await?;
            let queue = Reader(&declared).text().unwrap_or_default();
            let bind = Method::new(BIND).short(0).text(&queue).text(exchange).text(address).byte(0).table(&[]);
            connection.call(bind, BIND_OK).await?;
            queue
        }
    };
    let ahead = u16::try_from(count_max).unwrap_or(u16::MAX);
    connection.call(Method::new(QOS).long(0).short(ahead).byte(0), QOS_OK).await?;
    connection.call(Method::new(CONSUME).short(0).text(&queue).text("").byte(0).table(&[]), CONSUME_OK).await?;
    Ok(Box::new(Consumer { connection, incoming: None, unacknowledged: None }))
}

/// Connects and opens a channel.
async fn connect(server: &Server) -> Result<Connection, Failure> {
    // The broker reports rejected credentials instead of only closing the connection, and cancelled consumers.
    const PROPERTIES: &[u8] =
        b"\x0ccapabilitiesF\0\0\0\x38\x1cauthentication_failure_closet\x01\x16consumer_cancel_notifyt\x01";
    let link = Link::new(server.connect("amqps", PORTS).await?, HEARTBEAT_FRAME);
    let mut connection = Connection { link, frame_bytes_max: FRAME_BYTES_MAX };
    connection.link.write(b"AMQP\0\0\x09\x01").await?;
    connection.wait(START).await?;
    let credentials = match &server.login {
        Login::Anonymous => "\0guest\0guest".to_owned(),
        Login::Password { username, password } => format!("\0{username}\0{password}"),
        Login::Token(token) => format!("\0\0{token}"),
    };
    let start = Method::new(START_OK).sized(PROPERTIES).text("PLAIN").sized(credentials.as_bytes()).text("en_US");
    let tune = connection.call_on(0, start, TUNE).await?;
    let limits = Limits::negotiate(&tune, HEARTBEAT_S);
    let limits = limits.ok_or_else(|| Failure::Broken("the broker sent no limits".to_owned()))?;
    let tuned = Method::new(TUNE_OK).short(1).long(limits.frame_bytes as u32).short(limits.heartbeat_s);
    connection.link.write(&tuned.frame(0).map_err(Failure::Broken)?).await?;
    connection.frame_bytes_max = limits.frame_bytes;
    connection.link.keep_alive(Duration::from_secs(u64::from(limits.heartbeat_s)) / 2);
    let open = Method::new(OPEN).text(&virtual_host(&server.url)).text("").byte(0);
    connection.call_on(0, open, OPEN_OK).await?;
    connection.call(Method::new(CHANNEL_OPEN).text(""), CHANNEL_OPEN_OK).await?;
    Ok(connection)
}

/// The virtual host in the path of the address; `/` without a path.
fn virtual_host(url: &Url) -> String {
    let host = decode(url.path().trim_start_matches('/'));
    if host.is_empty() { "/".to_owned() } else { host }
}

impl Connection {
    /// The next frame. If the broker closes the connection, this is an error. Dropping the future loses no frame.
    async fn read(&mut self) -> Result<Frame, Failure> {
        loop {
            match take_frame(&mut self.link.input).map_err(Failure::Broken)? {
                Some(Frame::Method { name: CLOSE, arguments }) => return Err(closed("the connection", &arguments)),
                Some(Frame::Method { name: CHANNEL_CLOSE, arguments }) => {
                    return Err(closed("the channel", &arguments));
                }
                Some(frame) => return Ok(frame),
                None => self.link.read_more().await?,
            }
        }
    }

    /// The next method. Ignores content frames.
    async fn method(&mut self) -> Result<(Name, Bytes), Failure> {
        loop {
            if let Frame::Method { name, arguments } = self.read().await? {
                return Ok((name, arguments));
            }
        }
    }

    async fn wait(&mut self, response: Name) -> Result<Bytes, Failure> {
        loop {
            let (name, arguments) = self.method().await?;
            if name == response {
                return Ok(arguments);
            }
        }
    }

    async fn call_on(&mut self, channel: u16, method: Method, response: Name) -> Result<Bytes, Failure> {
        self.link.write(&method.frame(channel).map_err(Failure::Broken)?).await?;
        self.wait(response).await
    }

    async fn call(&mut self, method: Method, response: Name) -> Result<Bytes, Failure> {
        self.call_on(CHANNEL, method, response).await
    }

    /// Closes the connection and waits until the broker has read everything.
    async fn close(&mut self) {
        // The broker may have closed the connection already.
        let _ignored = self.call_on(0, close(), CLOSE_OK).await;
    }
}

fn close() -> Method {
    Method::new(CLOSE).short(200).text("").short(0).short(0)
}

/// The reason in the broker's close method, such as `404 NOT_FOUND - no queue 'jobs' in vhost '/'`.
fn closed(what: &str, arguments: &[u8]) -> Failure {
    const ACCESS_REFUSED: u16 = 403;
    let mut reader = Reader(arguments);
    let (code, text) = (reader.short().unwrap_or_default(), reader.text().unwrap_or_default());
    match code {
        ACCESS_REFUSED => Failure::Refused(text),
        _ => Failure::Broken(format!("the broker closed {what}: {code} {text}")),
    }
}

impl Consumer {
    async fn next_message(&mut self) -> Result<Received, Failure> {
        loop {
            if let Some(IncomingMessage { tag, bytes, payload, message, .. }) =
                self.incoming.take_if(|incoming| incoming.is_complete())
            {
                if !is_too_large(bytes) {
                    self.unacknowledged = Some(tag);
                    return Ok(Received { payload: payload.freeze(), ..message });
                }
                self.reject(tag, bytes).await?;
                continue;
            }
            let frame = self.connection.read().await?;
            self.take(frame)?;
        }
    }

    /// Rejects a message, so that the broker dead-letters or drops it. Else it would deliver the message again and
    /// again.
    async fn reject(&mut self, tag: u64, bytes: Option<u64>) -> Result<(), Failure> {
        const DO_NOT_REQUEUE: u8 = 0;
        tracing::warn!(bytes, limit = MESSAGE_BYTES_MAX, "rejected a message that is too large");
        let rejection = Method::new(REJECT).long_long(tag).byte(DO_NOT_REQUEUE);
        self.connection.link.write(&rejection.frame(CHANNEL).map_err(Failure::Broken)?).await
    }

    fn take(&mut self, frame: Frame) -> Result<(), Failure> {
        match (frame, &mut self.incoming) {
            (Frame::Method { name: DELIVER, arguments }, _) => {
                let mut reader = Reader(&arguments);
                let tag = reader.text().and_then(|_| reader.long_long());
                let tag = tag.ok_or_else(|| Failure::Broken("the broker sent a delivery without a tag".to_owned()))?;
                let (payload, message) = (BytesMut::new(), Received::default());
                self.incoming = Some(IncomingMessage { tag, bytes: None, received: 0, payload, message });
            }
            (Frame::Method { name: CANCEL, .. }, _) => {
                let why = "the broker cancelled the subscription: its queue was deleted or is moving to another node";
                return Err(Failure::Broken(why.to_owned()));
            }
            (Frame::Header { bytes, headers, correlation_id }, Some(incoming)) => {
                incoming.bytes = Some(bytes);
                incoming.message = Received { headers, correlation_id, ..Received::default() };
            }
            (Frame::Body(part), Some(incoming)) => {
                incoming.received += part.len() as u64;
                if incoming.received > incoming.bytes.unwrap_or_default() {
                    return Err(Failure::Broken("a message is longer than its header states".to_owned()));
                }
                if !is_too_large(incoming.bytes) {
                    incoming.payload.extend_from_slice(&part);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl Subscription for Consumer {
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>> {
        self.next_message().boxed()
    }

    fn acknowledge(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        const AND_ALL_BEFORE: u8 = 1;
        async move {
            let Some(tag) = self.unacknowledged.take() else { return Ok(()) };
            let acknowledgement = Method::new(ACK).long_long(tag).byte(AND_ALL_BEFORE);
            self.connection.link.write(&acknowledgement.frame(CHANNEL).map_err(Failure::Broken)?).await
        }
        .boxed()
    }

    /// The broker returns unacknowledged messages to the queue.
    fn end(mut self: Box<Self>) -> BoxFuture<'static, ()> {
        async move { self.connection.close().await }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::super::wire::tests::server_with_output;
    use super::*;

    /// The output of a broker until its channel is open.
    fn handshake(tune: Method) -> Vec<u8> {
        let methods = [Method::new(START), tune, Method::new(OPEN_OK), Method::new(CHANNEL_OPEN_OK)];
        methods.iter().flat_map(|method| method.frame(0).unwrap()).collect()
    }

    fn tune() -> Method {
        Method::new(TUNE).short(0).long(0).short(0)
    }

    #[tokio::test]
    async fn broker_without_limits_is_an_error() {
        for tune in [Method::new(TUNE), Method::new(TUNE).byte(0), Method::new(TUNE).short(0).short(0)] {
            let server = server_with_output("amqp", handshake(tune)).await;
            assert!(matches!(connect(&server).await, Err(Failure::Broken(why)) if why.contains("no limits")));
        }
    }

    #[tokio::test]
    async fn message_is_sent_when_the_broker_confirms_it() {
        let mut output = handshake(tune());
        for method in [Method::new(CONFIRM_OK), Method::new(ACK).long_long(1).byte(0)] {
            output.extend(method.frame(CHANNEL).unwrap());
        }
        let server = server_with_output("amqp", output).await;
        let message = Outgoing { key: "k", payload: b"x".to_vec(), headers: &[] };
        let sent = tokio::time::timeout(Duration::from_secs(10), send(&server, None, "q", message)).await;
        assert!(matches!(sent, Ok(Ok(()))), "{sent:?}");
    }

    #[tokio::test]
    async fn message_longer_than_its_header_states_is_an_error() {
        let content = frames::content(CHANNEL, b"xyz", &[], FRAME_BYTES_MAX).unwrap();
        let body = frames::content(CHANNEL, b"xyz", &[], FRAME_BYTES_MAX).unwrap().split_off(content.len() - 3 - 8);
        let short = frames::content(CHANNEL, b"xy", &[], FRAME_BYTES_MAX).unwrap();
        let short = &short[..short.len() - 2 - 8];
        for (incoming, is_received) in [(content, true), (body.clone(), false), ([short, &body].concat(), false)] {
            let mut output = handshake(tune());
            for method in [Method::new(QOS_OK), Method::new(CONSUME_OK), Method::new(DELIVER).text("").long_long(1)] {
                output.extend(method.frame(CHANNEL).unwrap());
            }
            output.extend(incoming);
            let server = server_with_output("amqp", output).await;
            let mut consumer = subscribe(&server, None, "q", 1).await.unwrap();
            let next = tokio::time::timeout(Duration::from_secs(10), consumer.next()).await.expect("it ends in time");
            assert_eq!(next.is_ok(), is_received, "{next:?}");
        }
    }

    #[tokio::test]
    async fn too_large_message_is_rejected_and_the_next_one_received() {
        let mut output = handshake(tune());
        output.extend(Method::new(QOS_OK).frame(CHANNEL).unwrap());
        output.extend(Method::new(CONSUME_OK).frame(CHANNEL).unwrap());
        for (tag, payload) in [(1, vec![b'x'; MESSAGE_BYTES_MAX + 1]), (2, b"fits".to_vec())] {
            output.extend(Method::new(DELIVER).text("").long_long(tag).frame(CHANNEL).unwrap());
            output.extend(frames::content(CHANNEL, &payload, &[], FRAME_BYTES_MAX).unwrap());
        }
        let server = server_with_output("amqp", output).await;
        let mut consumer = subscribe(&server, None, "q", 1).await.unwrap();
        let next = tokio::time::timeout(Duration::from_secs(10), consumer.next()).await.expect("it ends in time");
        assert_eq!(next.unwrap().payload, "fits");
    }

    #[test]
    fn path_gives_the_virtual_host() {
        for (uri, host) in [
            ("amqp://h", "/"),
            ("amqp://h:1/", "/"),
            ("amqp://h/plant", "plant"),
            ("amqp://h/%2f", "/"),
            ("amqp://h/a%20b%", "a b%"),
        ] {
            assert_eq!(virtual_host(&Url::parse(uri).unwrap()), host, "{uri}");
        }
    }
}
