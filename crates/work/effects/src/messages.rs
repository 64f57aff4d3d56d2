//! Sends and receives messages (`call: asyncapi`). Messages that are sent over HTTP are HTTP calls and not part of this
//! module.
//!
//! Each protocol has its own file with a function that sends a message, and a [`Subscription`].
//!
//! Invariants: no connection goes to a host that is not allowed; messages are acknowledged only by a later effect than
//! the one that received them, which begins after their record is durable; all input is bounded.

mod amqp;
#[cfg(feature = "kafka")]
mod kafka;
#[cfg(not(feature = "kafka"))]
#[path = "messages/kafka_absent.rs"]
mod kafka;
mod masked;
mod mqtt;
mod nats;
mod open;
mod polling;
mod received;
mod websocket;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;
use fleet_core::limits::MESSAGE_SERVER_TIMEOUT;
use fleet_core::{JobId, Timestamp};
use fleet_effect_api::EffectContext;
use fleet_workflow::asyncapi::Protocol;
use fleet_workflow::machine::effect::Authentication;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use fleet_workflow::machine::message::{MessageRequest, MessageStep};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use reqwest::Url;
use reqwest::header::{HeaderMap, HeaderValue};
use rustls::ClientConfig;
use serde_json::Value;
use tokio::time::Instant;

use crate::effects::reached;
use crate::http::tls::TlsClient;
use crate::http::{HttpClient, request};
use crate::secrets::Mask;
use masked::Masked;
use open::OpenSubscriptions;
use received::{BATCH_BYTES_MAX, Received};

/// Time to wait for more messages after the first one. A batch needs only one record.
const BATCH_WAIT: Duration = Duration::from_millis(100);

/// After a connection error, a subscription is renewed only if it lasted this long.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// The clients for all protocols. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Messages {
    http: HttpClient,
    tls: Arc<ClientConfig>,
    open: OpenSubscriptions,
}

/// A subscription to messages of a server.
trait Subscription: Send {
    /// The next message. Dropping the future loses no message.
    fn next(&mut self) -> BoxFuture<'_, Result<Received, Failure>>;

    /// Acknowledges all messages returned so far, if the protocol has acknowledgements.
    fn acknowledge(&mut self) -> BoxFuture<'_, Result<(), Failure>> {
        std::future::ready(Ok(())).boxed()
    }

    /// Whether a token was removed from a message since the last call.
    fn take_replacement(&self) -> bool {
        false
    }

    /// Ends the subscription, so that the server stores no more messages for it. Most servers end it with the
    /// connection.
    fn end(self: Box<Self>) -> BoxFuture<'static, ()> {
        std::future::ready(()).boxed()
    }
}

/// Why an exchange with a server failed.
#[derive(Debug)]
enum Failure {
    /// The server rejected the credentials.
    Refused(String),
    /// Any other reason.
    Broken(String),
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self::Broken(error.to_string())
    }
}

/// Credentials for a server.
enum Login {
    Anonymous,
    Password { username: String, password: String },
    Token(String),
}

/// A server and the settings for connections to it.
struct Server {
    url: Url,
    tls: Arc<ClientConfig>,
    login: Login,
    /// Headers of every request over HTTP.
    headers: HeaderMap,
}

/// A message to send.
struct Outgoing<'a> {
    /// The effect's key.
    key: &'a str,
    payload: Vec<u8>,
    headers: &'a [(String, String)],
}

impl Messages {
    /// Clients that connect only to the allowed hosts of `http`.
    pub(crate) fn new(http: HttpClient, tls: &TlsClient) -> Self {
        Self { http, tls: Arc::new(tls.config(&[])), open: OpenSubscriptions::default() }
    }

    /// Does one step. `mask` removes its secrets from received messages.
    pub(crate) async fn run(&self, context: &EffectContext, request: &MessageRequest, mask: &Mask) -> Outcome {
        self.step(context, request, mask).await.map_or_else(Outcome::Err, Outcome::Ok)
    }

    async fn step(&self, context: &EffectContext, request: &MessageRequest, mask: &Mask) -> Result<Value, ErrorObject> {
        let job = context.job;
        match &request.step {
            MessageStep::Send { payload, headers } => {
                let payload = match payload.expose() {
                    None => Vec::new(),
                    Some(Value::String(text)) => text.clone().into_bytes(),
                    Some(other) => other.to_string().into_bytes(),
                };
                let key = context.idempotency_key();
                self.send(request, Outgoing { key: &key, payload, headers: headers.expose() }).await
            }
            MessageStep::Receive { subscription, count_max, until_ms } => {
                let mut open = self.open.take(job, subscription);
                if let Some(known) = &mut open
                    && in_time(known.acknowledge()).await.is_err()
                {
                    open = None;
                }
                let mut subscribed_at = open.is_none().then(Instant::now);
                let (open, messages) = loop {
                    let subscribed = match open.take() {
                        Some(open) => open,
                        None => self.subscribe(context, (subscription, *count_max), request).await?,
                    };
                    match receive(subscribed, *count_max, *until_ms, mask).await {
                        Ok(received) => break received,
                        // Connections can break during a long wait. One that breaks at once would break again.
                        Err(Failure::Broken(_)) if subscribed_at.is_none_or(|at| at.elapsed() > STABLE_AFTER) => {
                            subscribed_at = Some(Instant::now());
                        }
                        Err(failure) => return Err(failure.at(request)),
                    }
                };
                if let Some(open) = open {
                    self.open.keep(job, subscription, open, context.lease.clone());
                }
                Ok(Value::Array(messages))
            }
            MessageStep::Acknowledge { subscription, ends } => {
                let Some(mut open) = self.open.take(job, subscription) else { return Ok(false.into()) };
                let is_acknowledged = in_time(open.acknowledge()).await.is_ok();
                if *ends {
                    let _ignored = tokio::time::timeout(MESSAGE_SERVER_TIMEOUT, open.end()).await;
                } else if is_acknowledged {
                    self.open.keep(job, subscription, open, context.lease.clone());
                }
                Ok(is_acknowledged.into())
            }
        }
    }

    async fn send(&self, request: &MessageRequest, message: Outgoing<'_>) -> Result<Value, ErrorObject> {
        let (server, token) = self.server(message.key, request).await?;
        let (address, exchange) = (&request.address, request.exchange.as_deref());
        let sent = in_time(async {
            match request.protocol {
                Protocol::Mqtt => mqtt::send(&server, address, &request.bindings, message).await,
                Protocol::Nats => nats::send(&server, address, message).await,
                Protocol::JetStream => nats::jetstream::send(&server, address, message).await,
                Protocol::WebSocket => websocket::send(&server, message).await,
                Protocol::Kafka => kafka::send(&self.http, &server, address, message).await,
                Protocol::Amqp => amqp::send(&server, exchange, address, message).await,
                Protocol::Http => Err(Failure::Broken("messages over HTTP are sent by HTTP calls".to_owned())),
            }
        });
        sent.await.map(|()| Value::Null).map_err(|failure| self.failed(failure.masked(&token), request))
    }

    async fn subscribe(
        &self,
        context: &EffectContext,
        (subscription, count_max): (&str, u64),
        request: &MessageRequest,
    ) -> Result<Box<dyn Subscription>, ErrorObject> {
        let (server, token) = self.server(&context.key(), request).await?;
        let name = format!("{}{subscription}", context.job);
        let (address, queue) = (&request.address, request.bindings.queue.as_deref());
        let subscribed = in_time(async {
            match request.protocol {
                Protocol::Mqtt => mqtt::subscribe(server, &name, &request.bindings, address).await,
                Protocol::Nats => nats::subscribe(&server, queue, address).await,
                Protocol::JetStream => nats::jetstream::subscribe(&server, &name, queue, address, count_max).await,
                Protocol::Kafka => kafka::subscribe(&self.http, &server, &name, address).await,
                Protocol::WebSocket => websocket::subscribe(&server).await,
                Protocol::Http => Ok(polling::subscribe(self.http.clone(), server)),
                Protocol::Amqp => amqp::subscribe(&server, request.exchange.as_deref(), address, count_max).await,
            }
        });
        match subscribed.await {
            Ok(subscription) => Ok(Box::new(Masked { subscription, token })),
            Err(failure) => Err(self.failed(failure.masked(&token), request)),
        }
    }

    /// The error of `request`. The cause may be its token, so the next attempt gets a new one.
    fn failed(&self, failure: Failure, request: &MessageRequest) -> ErrorObject {
        self.http.forget(request.authentication.as_ref());
        failure.at(request)
    }

    /// The server, and a mask for the token that was requested for it.
    async fn server(&self, key: &str, request: &MessageRequest) -> Result<(Server, Mask), ErrorObject> {
        let mut mask = Mask::default();
        let wrong = |detail: String| ErrorObject::standard("configuration", 400, "server not usable", detail);
        let url = Url::parse(&request.server).map_err(|error| wrong(format!("{}: {error}", request.server)))?;
        self.http.check_host(&url)?;
        let login = match &request.authentication {
            None => Login::Anonymous,
            Some(Authentication::Basic { username, password }) => {
                Login::Password { username: username.expose().clone(), password: password.expose().clone() }
            }
            Some(Authentication::Bearer { token }) => Login::Token(token.expose().clone()),
            Some(Authentication::Token(request)) => {
                let (token, _) = self.http.token(key, request).await?;
                mask = Mask::of([token.as_str().into()].iter());
                Login::Token(token)
            }
            Some(Authentication::Digest { .. }) => {
                return Err(wrong(format!(
                    "{} does not support `digest` authentication: use `basic`, `bearer`, `oauth2` or `oidc`",
                    request.server
                )));
            }
        };
        Ok((Server { url, tls: Arc::clone(&self.tls), login, headers: self.http.own_headers().clone() }, mask))
    }

    /// Closes the subscriptions of `job`, or of all jobs. A server delivers their unacknowledged messages to the next
    /// subscriber.
    pub(crate) fn end(&self, job: Option<JobId>) {
        self.open.end(job);
    }
}

impl Server {
    /// The `Authorization` header.
    fn authorization(&self) -> Result<Option<HeaderValue>, Failure> {
        let header = match &self.login {
            Login::Anonymous => return Ok(None),
            Login::Password { username, password } => request::basic(username, password),
            Login::Token(token) => request::bearer(token),
        };
        header
            .map(Some)
            .map_err(|_| Failure::Refused("the credentials have characters that are not valid in a header".to_owned()))
    }
}

/// A name for the server: 23 letters and digits, which every broker accepts as the id of a client.
fn short_name(name: &str) -> String {
    let digest = digest(&SHA256, name.as_bytes());
    let letters = HEXLOWER.encode(&digest.as_ref()[..9]);
    format!("fleet{letters}")
}

/// Receives from `open` at least one message, unless `until_ms` passes, and the messages that follow immediately.
/// Returns the subscription too if it is still usable.
async fn receive(
    mut open: Box<dyn Subscription>,
    count_max: u64,
    until_ms: Option<u64>,
    mask: &Mask,
) -> Result<(Option<Box<dyn Subscription>>, Vec<Value>), Failure> {
    let mut messages: Vec<Value> = Vec::new();
    let mut bytes = 0;
    let mut batch_end = None;
    while (messages.len() as u64) < count_max && bytes < BATCH_BYTES_MAX {
        let is_first = messages.is_empty();
        let wait = async {
            match batch_end {
                None => reached(until_ms.map(Timestamp)).await,
                Some(end) => tokio::time::sleep_until(end).await,
            }
        };
        tokio::select! {
            biased;
            next = open.next() => match next {
                Ok(message) => {
                    if open.take_replacement() {
                        mask.note_replacement();
                    }
                    let message = message.into_json(mask);
                    bytes += received::json_bytes(&message);
                    messages.push(message);
                    batch_end.get_or_insert_with(|| Instant::now() + BATCH_WAIT);
                }
                Err(failure) if is_first => return Err(failure),
                Err(_) => return Ok((None, messages)),
            },
            () = wait => break,
        }
    }
    Ok((Some(open), messages))
}

/// The result of `work` within the timeout for servers.
async fn in_time<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let late = |_| Failure::Broken(format!("the server did not respond within {} s", MESSAGE_SERVER_TIMEOUT.as_secs()));
    tokio::time::timeout(MESSAGE_SERVER_TIMEOUT, work).await.map_err(late)?
}

impl Failure {
    /// The failure without secrets.
    fn masked(mut self, mask: &Mask) -> Self {
        let (Self::Refused(why) | Self::Broken(why)) = &mut self;
        mask.text(why);
        self
    }

    /// The failure as an error of the workflow language.
    fn at(self, request: &MessageRequest) -> ErrorObject {
        let place = format!("{} {}", request.server, request.address);
        let place = place.trim_end();
        match self {
            Self::Refused(why) => {
                ErrorObject::standard("authentication", 401, "credentials not accepted", format!("{place}: {why}"))
            }
            Self::Broken(why) => {
                ErrorObject::standard("communication", 500, "messages not exchanged", format!("{place}: {why}"))
            }
        }
    }
}
