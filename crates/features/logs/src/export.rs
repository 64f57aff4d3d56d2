//! The outputs that post to a server: lines as JSON arrays, and lines and traces with OTLP.

pub mod otlp;
mod outbox;

use std::sync::Arc;
use std::time::Duration;

use fleet_core::Error;
use fleet_core::error::chain;
use parking_lot::RwLock;
use reqwest::header::RETRY_AFTER;
use reqwest::{Client, StatusCode};
use serde_json::Value;

use crate::Line;
use crate::settings::Target;

pub use outbox::{Failure, Outbox, WAITING_BYTES_MAX};

/// Time limit of a request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The node that sends.
#[derive(Clone, Debug)]
pub struct Origin {
    /// Its name.
    pub node: String,
    /// Its site; empty until it has joined.
    pub site: String,
    /// The name of the installation, if the settings have one.
    pub service: Option<String>,
}

impl Origin {
    /// The body for the output `http`.
    pub(crate) fn lines(&self, lines: &[Arc<Line>]) -> Value {
        let object = |line: &Arc<Line>| {
            let mut object = line.to_json();
            object["node"] = self.node.as_str().into();
            object["site"] = self.site.as_str().into();
            if let Some(service) = &self.service {
                object["service"] = service.as_str().into();
            }
            object
        };
        lines.iter().map(object).collect()
    }
}

/// The rules of a server for repeated requests.
#[derive(Clone, Copy)]
pub(crate) enum Protocol {
    /// Only a refusal of the content is final. A wrong address or token can be corrected while the lines wait.
    Json,
    /// The specification lists the statuses that allow a retry.
    Otlp,
}

impl Protocol {
    fn allows_retry(self, status: StatusCode) -> bool {
        match self {
            Self::Json => !matches!(status.as_u16(), 400 | 413 | 422),
            Self::Otlp => matches!(status.as_u16(), 429 | 502 | 503 | 504),
        }
    }
}

/// One output. Without a target it ignores all items.
pub(crate) struct Remote<Item> {
    outbox: Outbox<Item>,
    target: RwLock<Option<Target>>,
    protocol: Protocol,
    encode: fn(&Origin, &[Item]) -> Value,
}

impl<Item> Remote<Item> {
    pub(crate) fn new(name: &'static str, protocol: Protocol, encode: fn(&Origin, &[Item]) -> Value) -> Self {
        Self { outbox: Outbox::new(name), target: RwLock::default(), protocol, encode }
    }

    pub(crate) fn outbox(&self) -> &Outbox<Item> {
        &self.outbox
    }

    /// Waiting items go to the new target.
    pub(crate) fn set_target(&self, target: Option<Target>) {
        let is_off = target.is_none();
        *self.target.write() = target;
        if is_off {
            self.outbox.clear();
        }
    }

    pub(crate) fn push(&self, item: Item, bytes: usize) {
        if self.target.read().is_some() {
            self.outbox.push(item, bytes);
        }
    }

    pub(crate) async fn run(&self, client: &impl Fn() -> Result<Client, Error>, origin: &impl Fn() -> Origin) {
        self.outbox.send_all(|batch| self.post(client(), (self.encode)(&origin(), batch))).await;
    }

    async fn post(&self, client: Result<Client, Error>, body: Value) -> Result<(), Failure> {
        let Some(target) = self.target() else { return Ok(()) };
        let temporary = |reason: String| Failure::Temporary { reason, retry_after: None };
        let client = client.map_err(|error| temporary(chain(&error)))?;
        let request = client.post(target.url.clone()).headers(target.headers.clone()).json(&body).timeout(TIMEOUT);
        let response = request.send().await;
        // The output may have been turned off during the request.
        if self.target().is_none() {
            return Ok(());
        }
        let response = response.map_err(|error| temporary(format!("{target}: {}", chain(&error.without_url()))))?;
        let (status, retry_after) = (response.status(), response.headers().get(RETRY_AFTER));
        let reason = format!("{target} responded with {status}");
        if status.is_success() {
            Ok(())
        } else if self.protocol.allows_retry(status) {
            let retry_after = retry_after.and_then(|seconds| seconds.to_str().ok()?.parse().ok());
            Err(Failure::Temporary { reason, retry_after: retry_after.map(Duration::from_secs) })
        } else {
            Err(Failure::Refused(reason))
        }
    }

    fn target(&self) -> Option<Target> {
        self.target.read().clone()
    }
}
