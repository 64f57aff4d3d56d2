//! Servers that receive notifications: a real SMTP server, and HTTP routes that follow the documentation of each service.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Path as Segments, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use fleet_fixtures::Json;
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};

use crate::harness::cluster::{START_BOUND, free_port};
use crate::harness::wait::until;

/// Part of every address, and the key for PagerDuty.
pub(super) const SECRET: &str = "s3cr3t0123456789abcdef0123456789";

/// The HTTP receivers. They live as long as the test's runtime.
#[derive(Default)]
pub(super) struct Receivers {
    base: String,
    /// Whether `webhook` responds with 503.
    pub(super) is_failing: AtomicBool,
    /// The accepted messages by receiver, and those of the failing webhook as `refused`.
    messages: Mutex<Vec<(String, Value)>>,
}

impl Receivers {
    pub(super) async fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let base = format!("http://{}", listener.local_addr().expect("an address"));
        let receivers = Arc::new(Self { base, ..Self::default() });
        let routes = Router::new().route("/{name}/{secret}", post(receive)).with_state(Arc::clone(&receivers));
        tokio::spawn(async move { axum::serve(listener, routes).await });
        receivers
    }

    /// The address of `webhook`, `slack`, `pagerduty`, or `silent`, which never responds.
    pub(super) fn url(&self, name: &str) -> String {
        format!("{}/{name}/{SECRET}", self.base)
    }

    /// The messages of a receiver whose JSON contains all `parts`.
    pub(super) fn with(&self, name: &str, parts: &[&str]) -> Vec<Value> {
        let messages = self.messages.lock().expect("no panic");
        let is_wanted = |message: &Value| parts.iter().all(|part| message.to_string().contains(part));
        messages.iter().filter(|(to, message)| to == name && is_wanted(message)).map(|(_, one)| one.clone()).collect()
    }

    /// Waits for the first such message.
    pub(super) async fn until(&self, name: &str, parts: &[&str]) -> Value {
        until(&format!("{parts:?} at {name}"), START_BOUND * 2, || async {
            self.with(name, parts).into_iter().next().ok_or_else(|| format!("{:?}", self.with(name, &[])))
        })
        .await
    }
}

async fn receive(
    State(receivers): State<Arc<Receivers>>,
    Segments((name, _)): Segments<(String, String)>,
    headers: HeaderMap,
    Json(message): Json<Value>,
) -> Response {
    let has_token = headers.get("authorization").is_some_and(|value| *value == format!("Bearer {SECRET}"));
    let (name, status) = match name.as_str() {
        "silent" => std::future::pending().await,
        "webhook" if receivers.is_failing.load(Ordering::SeqCst) => ("refused", StatusCode::SERVICE_UNAVAILABLE),
        "webhook" if message["title"] == "Unwanted" => return StatusCode::UNPROCESSABLE_ENTITY.into_response(),
        "webhook" if has_token => ("webhook", StatusCode::NO_CONTENT),
        "slack" if message["text"].as_str().is_some_and(|text| !text.is_empty()) => ("slack", StatusCode::OK),
        "pagerduty" if is_pagerduty_event(&message) => ("pagerduty", StatusCode::ACCEPTED),
        "pagerduty" if message["routing_key"] != SECRET => {
            return (StatusCode::BAD_REQUEST, "Invalid routing key").into_response();
        }
        _ => return StatusCode::BAD_REQUEST.into_response(),
    };
    receivers.messages.lock().expect("no panic").push((name.to_owned(), message));
    status.into_response()
}

/// The required members of the Events API v2.
fn is_pagerduty_event(event: &Value) -> bool {
    let fits =
        |value: &Value, bytes_max: usize| value.as_str().is_some_and(|text| (1..=bytes_max).contains(&text.len()));
    let payload = &event["payload"];
    let is_complete = match event["event_action"].as_str() {
        Some("trigger") => {
            let is_known = ["critical", "error", "warning", "info"].iter().any(|name| payload["severity"] == *name);
            is_known && fits(&payload["summary"], 1_024) && fits(&payload["source"], 255)
        }
        action => matches!(action, Some("acknowledge" | "resolve")),
    };
    is_complete && event["routing_key"] == SECRET && fits(&event["dedup_key"], 255)
}

/// A running `aiosmtpd`.
pub(super) struct MailServer {
    pub(super) port: u16,
    output: PathBuf,
    process: Child,
}

impl MailServer {
    /// Starts it with further `arguments`.
    pub(super) async fn start(folder: &Path, arguments: &[&str]) -> Self {
        let python = || Command::new("/usr/bin/python3");
        let imported = python().args(["-c", "import aiosmtpd"]).output();
        assert!(imported.is_ok_and(|output| output.status.success()), "aiosmtpd is not installed; run .ci/install");
        let (port, output) = (free_port(), folder.join("mails.txt"));
        let process = python()
            .args(["-u", "-m", "aiosmtpd", "-n", "-l", &format!("127.0.0.1:{port}")])
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(std::fs::File::create(&output).expect("the folder is writable"))
            .spawn()
            .expect("python starts");
        let server = Self { port, output, process };
        let connect = || async { TcpStream::connect(("127.0.0.1", port)).await.map_err(|error| error.to_string()) };
        until("the SMTP server", START_BOUND, connect).await;
        server
    }

    /// Waits until a mail contains `part`, and returns all mails.
    pub(super) async fn until(&self, part: &str) -> String {
        until(part, START_BOUND, || async {
            let mails = std::fs::read_to_string(&self.output).unwrap_or_default();
            if mails.contains(part) { Ok(mails) } else { Err(mails) }
        })
        .await
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        drop(self.process.kill().and_then(|()| self.process.wait()));
    }
}
