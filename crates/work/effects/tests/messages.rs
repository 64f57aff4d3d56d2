//! Messages to and from real brokers on loopback. For HTTP and WebSocket, small local servers.

mod amqp;
pub(crate) mod broker;
#[cfg(feature = "kafka")]
mod kafka;
mod mqtt;
mod nats;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use fleet_core::{JobId, Timestamp};
use fleet_effects::{EffectContext, Effects, Options};
use fleet_workflow::asyncapi::{Bindings, Protocol};
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::{Authentication, Effect, TokenRequest, TokenSource};
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::message::{MessageRequest, MessageStep};
use fleet_workflow::machine::{CompiledWorkflow, JobContext, Machine};
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_tungstenite::tungstenite::Message;

/// Timeout of everything that must happen.
const BOUND: Duration = Duration::from_secs(20);

/// A robot.
fn robot(allowed_hosts: &[&str]) -> Effects {
    let allowed_hosts = allowed_hosts.iter().map(|host| (*host).to_owned()).collect();
    let allowed = Effect::CAPABILITIES.map(str::to_owned).into();
    Effects::new(Options { allowed, allowed_hosts, ..Options::default() }).expect("clients")
}

/// An effect of the test's only job.
fn context(path: &str) -> EffectContext {
    EffectContext { path: EffectPath(path.to_owned()), ..crate::calls::fixture::context() }
}

/// A channel that a job uses.
#[derive(Clone)]
struct Channel {
    protocol: Protocol,
    server: String,
    address: &'static str,
    exchange: Option<String>,
    bindings: Bindings,
    authentication: Option<Authentication>,
}

impl Channel {
    fn new(protocol: Protocol, server: String, address: &'static str) -> Self {
        Self { protocol, server, address, exchange: None, bindings: Bindings::default(), authentication: None }
    }

    async fn step(&self, robot: &Effects, step: MessageStep) -> Result<Value, ErrorObject> {
        let context = context("/do/0/call/messages/1");
        let effect = Effect::Message(Box::new(MessageRequest {
            protocol: self.protocol,
            server: self.server.clone(),
            address: self.address.to_owned(),
            exchange: self.exchange.clone(),
            bindings: self.bindings.clone(),
            authentication: self.authentication.clone(),
            step,
        }));
        let report = tokio::time::timeout(BOUND, robot.run(context, &effect)).await.expect("it ends in time");
        match report.outcome {
            Ok(Outcome::Ok(value)) => Ok(value),
            Ok(Outcome::Err(error)) => Err(error),
            Err(interruption) => panic!("{interruption:?}"),
        }
    }

    async fn send(&self, robot: &Effects, payload: Value) {
        let headers = vec![("line".to_owned(), "7".to_owned())];
        let headers = if self.protocol == Protocol::WebSocket { Vec::new() } else { headers };
        let sent = self.step(robot, MessageStep::Send { payload: Some(payload).into(), headers: headers.into() }).await;
        assert_eq!(sent, Ok(Value::Null));
    }

    /// Subscribes without waiting for messages.
    async fn subscribe(&self, robot: &Effects) {
        assert_eq!(self.receive(robot, 1, Some(Timestamp(0))).await, Vec::<Value>::new());
    }

    /// The payloads of the next messages.
    async fn receive(&self, robot: &Effects, count_max: u64, until: Option<Timestamp>) -> Vec<Value> {
        let subscription = "/do/0/call".to_owned();
        let step = MessageStep::Receive { subscription, count_max, until_ms: until.map(|until| until.0) };
        let received = self.step(robot, step).await.expect("messages");
        received.as_array().expect("an array").iter().map(|message| message["payload"].clone()).collect()
    }

    async fn acknowledge(&self, robot: &Effects, ends: bool) -> bool {
        let step = MessageStep::Acknowledge { subscription: "/do/0/call".to_owned(), ends };
        self.step(robot, step).await.expect("it never fails") == true
    }
}

#[tokio::test]
#[ignore = "needs mosquitto and nats-server"]
async fn message_has_its_headers_and_the_effect_key() {
    let brokers = [
        (Protocol::Mqtt, "mqtt", Broker::mqtt(None, ""), "Idempotency-Key"),
        (Protocol::Nats, "nats", Broker::nats(""), "Nats-Msg-Id"),
    ];
    for (protocol, scheme, broker, key) in brokers {
        let uri = broker.uri(scheme);
        let channel = Channel::new(protocol, uri, "readings");
        let robot = robot(&["*"]);
        channel.subscribe(&robot).await;
        channel.send(&robot, json!({"a": [1, "é"]})).await;
        let step = MessageStep::Receive { subscription: "/do/0/call".to_owned(), count_max: 1, until_ms: None };
        let received = channel.step(&robot, step).await.expect("a message");
        let id = format!("{}/do/0/call/messages/1", JobId::from_bytes([9; 16]));
        assert_eq!(received, json!([{"payload": {"a": [1, "é"]}, "headers": {"line": "7", (key): id}}]));
    }
}

#[tokio::test]
#[ignore = "needs mosquitto and nats-server"]
async fn broker_accepts_only_the_right_password() {
    let password = "hunter2-secret";
    let brokers = [
        (Protocol::Mqtt, "mqtt", Broker::mqtt(Some(password), "")),
        (Protocol::Nats, "nats", Broker::nats(&format!("authorization {{user: robot, password: {password}}}"))),
    ];
    for (protocol, scheme, broker) in brokers {
        let uri = broker.uri(scheme);
        let authentication = |password: &str| {
            Some(Authentication::Basic { username: "robot".to_owned().into(), password: password.to_owned().into() })
        };
        let channel = Channel::new(protocol, uri, "readings");
        let robot = robot(&["*"]);
        Channel { authentication: authentication(password), ..channel.clone() }.send(&robot, json!(1)).await;
        for authentication in [None, authentication("wrong-secret")] {
            let channel = Channel { authentication, ..channel.clone() };
            let step = MessageStep::Send { payload: None.into(), headers: Vec::new().into() };
            let error = channel.step(&robot, step).await.expect_err("refused");
            assert_eq!((error.status, error.type_uri.ends_with("/authentication")), (401, true), "{error:?}");
            assert!(!error.detail.expect("a detail").contains("secret"));
        }
    }
}

/// A step that sends a message, and one that receives one.
fn both_ways() -> [MessageStep; 2] {
    let subscription = "/do/0/call".to_owned();
    [
        MessageStep::Send { payload: None.into(), headers: Vec::new().into() },
        MessageStep::Receive { subscription, count_max: 1, until_ms: None },
    ]
}

#[tokio::test]
async fn messages_to_forbidden_hosts_are_rejected() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    server.set_nonblocking(true).expect("it can be set");
    let address = server.local_addr().expect("an address");
    for (protocol, scheme) in
        [(Protocol::Mqtt, "mqtt"), (Protocol::Nats, "tls"), (Protocol::WebSocket, "ws"), (Protocol::Http, "http")]
    {
        let channel = Channel::new(protocol, format!("{scheme}://{address}"), "a");
        for step in both_ways() {
            let error = channel.step(&robot(&["broker.example"]), step).await.expect_err("refused");
            assert_eq!(error.status, 403, "{error:?}");
            assert!(error.detail.expect("a detail").contains("robot.allow.http"));
        }
    }
    assert!(server.accept().is_err(), "no client has connected");
}

/// A WebSocket server. Returns its address, a channel with the messages that it receives, and one for messages that it
/// sends to its client.
async fn websocket_server() -> (String, mpsc::Receiver<String>, mpsc::Sender<&'static str>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let uri = format!("ws://{}/chat", listener.local_addr().expect("an address"));
    let (log, received) = mpsc::channel(16);
    let (sender, mut outgoing) = mpsc::channel::<&str>(16);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mut stream = tokio_tungstenite::accept_async(stream).await.expect("a handshake");
            loop {
                tokio::select! {
                    message = stream.next() => match message {
                        Some(Ok(Message::Text(text))) => log.send(text.to_string()).await.expect("the test runs"),
                        Some(Ok(_)) => {}
                        _ => break,
                    },
                    Some(text) = outgoing.recv() => stream.send(Message::text(text)).await.expect("a client"),
                }
            }
        }
    });
    (uri, received, sender)
}

#[tokio::test]
async fn websocket_sends_and_receives_messages() {
    let (uri, mut received, sender) = websocket_server().await;
    let channel = Channel::new(Protocol::WebSocket, uri, "");
    let robot = robot(&["127.0.0.1"]);
    channel.send(&robot, json!({"text": "hello"})).await;
    assert_eq!(received.recv().await.as_deref(), Some(r#"{"text":"hello"}"#));
    channel.subscribe(&robot).await;
    for text in [r#"{"n":1}"#, "two"] {
        sender.send(text).await.expect("the server runs");
    }
    assert_eq!(channel.receive(&robot, 1, None).await, [json!({"n": 1})]);
    assert_eq!(channel.receive(&robot, 1, None).await, [json!("two")]);
    assert!(channel.acknowledge(&robot, true).await);
}

/// An HTTP server that sends one of these responses on each connection. Returns its address and a channel with the
/// heads of the requests.
async fn http_server(responses: Vec<String>) -> (String, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let uri = format!("http://{}/inbox", listener.local_addr().expect("an address"));
    let (log, heads) = mpsc::channel(16);
    tokio::spawn(async move {
        for response in responses {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.expect("a request"));
            }
            let head = String::from_utf8(head).expect("text");
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().expect("a length"))];
            stream.read_exact(&mut body).await.expect("a body");
            log.send(head).await.expect("the test runs");
            stream.write_all(response.as_bytes()).await.expect("the client reads");
        }
    });
    (uri, heads)
}

#[tokio::test]
async fn http_messages_come_from_responses_and_streams() {
    let responses = [
        "HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n",
        "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 7\r\nconnection: close\r\n\r\n{\"a\":1}",
        "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\nid: 5\ndata: x\n\n",
        "HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\nconnection: close\r\n\r\ndata: y\n\ndata: z\n\n",
    ];
    let (uri, mut heads) = http_server(responses.map(str::to_owned).into()).await;
    let channel = Channel::new(Protocol::Http, uri, "");
    let robot = robot(&["127.0.0.1"]);
    assert_eq!(channel.receive(&robot, 1, None).await, [json!({"a": 1})]);
    assert_eq!(channel.receive(&robot, 1, None).await, [json!("x")]);
    assert_eq!(channel.receive(&robot, 2, None).await, [json!("y"), json!("z")]);
    for expected in [None, None, None, Some("last-event-id: 5")] {
        let head = heads.recv().await.expect("a request");
        assert!(head.starts_with("GET /inbox HTTP/1.1"), "{head}");
        assert_eq!(head.contains("last-event-id"), expected.is_some(), "{head}");
        assert!(expected.is_none_or(|line| head.contains(line)), "{head}");
    }
}

#[tokio::test]
async fn requested_token_is_masked_in_messages() {
    let responses = [r#"{"access_token": "t0ken-1"}"#, r#"{"echo": "Bearer t0ken-1"}"#].map(|body| {
        let length = body.len();
        format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}")
    });
    let (uri, _heads) = http_server(responses.into()).await;
    let source = TokenSource::Endpoint(uri.clone());
    let (fields, client, issuers) = Default::default();
    let token = TokenRequest { source, fields, client, is_json: false, issuers };
    let mut channel = Channel::new(Protocol::Http, uri, "");
    channel.authentication = Some(Authentication::Token(Box::new(token)));
    assert_eq!(channel.receive(&robot(&["127.0.0.1"]), 1, None).await, [json!({"echo": "Bearer ***"})]);
}

/// Serves an AsyncAPI document to a workflow with four calls.
async fn document_server(document: &Value) -> (String, mpsc::Receiver<String>) {
    let document = document.to_string();
    let response =
        format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{document}", document.len());
    http_server(vec![response; 4]).await
}

/// The output of a workflow whose effects `robot` runs.
async fn run_workflow(text: &str, input: &Value, robot: &Effects) -> Value {
    let workflow = fleet_workflow::parse(text.as_bytes()).expect("valid").workflow;
    let workflow = Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).expect("compiles"));
    let job = JobContext { job_id: "job".to_owned(), runtime_version: "0".to_owned() };
    let mut machine = Machine::start(workflow, job, input);
    let mut commands = VecDeque::from(machine.apply(&Event::started(1)));
    loop {
        match commands.pop_front().expect("it goes on") {
            Command::Start { path, effect, .. } => {
                let run = robot.run(context(&path.0), &effect);
                let outcome = tokio::time::timeout(BOUND, run).await.expect("it ends in time").outcome;
                let outcome = outcome.expect("the effect is not interrupted");
                commands.extend(machine.apply(&Event::effect_ended(path, 1, outcome)));
            }
            Command::Complete { output } => return output,
            other => panic!("{other:?}"),
        }
    }
}

const WORKFLOW: &str = "
document: {dsl: 1.0.3, namespace: test, name: forwards, version: 1.0.0}
do:
  - forward:
      call: asyncapi
      with:
        document: {endpoint: '${ .document }'}
        channel: readings
        subscription:
          filter: ${ .payload.n % 2 == 0 }
          consume: {amount: 3}
          foreach:
            item: reading
            do:
              - tell:
                  call: asyncapi
                  with:
                    document: {endpoint: '${ .document }'}
                    channel: alarms
                    message: {payload: {forwarded: '${ $reading.payload.n }'}}
            output: {as: $reading.payload.n}
";

#[tokio::test]
#[ignore = "needs mosquitto"]
async fn workflow_forwards_messages_in_order() {
    let broker = Broker::mqtt(None, "");
    let document = json!({
        "asyncapi": "2.6.0", "servers": {"plant": {"url": broker.uri("mqtt"), "protocol": "mqtt"}},
        "channels": {"readings": {"subscribe": {}}, "alarms": {"publish": {}}},
    });
    let (uri, _heads) = document_server(&document).await;
    let (robot, plant) = (robot(&["127.0.0.1"]), robot(&["127.0.0.1"]));
    let alarms = Channel::new(Protocol::Mqtt, broker.uri("mqtt"), "alarms");
    alarms.subscribe(&plant).await;
    let readings = Channel::new(Protocol::Mqtt, broker.uri("mqtt"), "readings");
    let publishing = tokio::spawn(async move {
        let robot = self::robot(&["127.0.0.1"]);
        for number in 0..u32::MAX {
            readings.send(&robot, json!({"n": number})).await;
        }
    });
    let output = run_workflow(WORKFLOW, &json!({"document": uri}), &robot).await;
    publishing.abort();
    let first = output[0].as_u64().expect("a number");
    assert_eq!(output, json!([first, first + 2, first + 4]), "no message is missing or repeated");
    assert_eq!(first % 2, 0);
    let expected: Vec<Value> = (0..3).map(|index| json!({"forwarded": first + 2 * index})).collect();
    assert_eq!(alarms.receive(&plant, 3, None).await, expected);
}
