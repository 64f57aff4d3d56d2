//! The demo's external system: a slow HTTP service that counts requests by `Idempotency-Key`.
//!
//! It shares no state with the fleet, so its counts are independent evidence of repeated effects.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::IntoResponse;
use axum::routing::post;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

/// Most keys that the recorder stores; a demo needs fewer.
const KEYS_MAX: usize = 10_000;

/// Request counts of one key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Seen {
    /// Received requests.
    pub(super) started: u32,
    /// Completed requests.
    pub(super) answered: u32,
}

#[derive(Default)]
struct SeenCalls {
    seen: Mutex<BTreeMap<(String, String), Seen>>,
}

impl SeenCalls {
    fn note(&self, step: &str, key: &str, change: impl FnOnce(&mut Seen)) {
        let mut seen = self.seen.lock();
        let entry = (step.to_owned(), key.to_owned());
        if seen.len() < KEYS_MAX || seen.contains_key(&entry) {
            change(seen.entry(entry).or_default());
        }
    }
}

/// A running recorder; dropping it stops the service.
pub(super) struct Recorder {
    shared: Arc<SeenCalls>,
    address: SocketAddr,
    server: JoinHandle<()>,
}

impl Recorder {
    /// Starts a recorder on a free loopback port; each response is sent after `delay`.
    ///
    /// # Errors
    /// If no port is free.
    pub(super) async fn start(delay: Duration) -> std::io::Result<Self> {
        let shared = Arc::new(SeenCalls::default());
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let address = listener.local_addr()?;
        let routes = Router::new().route("/{step}", post(take)).with_state((Arc::clone(&shared), delay));
        let server = tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, routes).await {
                tracing::error!(%error, "recorder stopped");
            }
        });
        Ok(Self { shared, address, server })
    }

    /// `http://address`, without a trailing slash.
    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The counts so far, by (step, key).
    pub(super) fn seen(&self) -> BTreeMap<(String, String), Seen> {
        self.shared.seen.lock().clone()
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn take(
    State((shared, delay)): State<(Arc<SeenCalls>, Duration)>,
    Path(step): Path<String>,
    headers: HeaderMap,
) -> impl IntoResponse {
    let key = headers.get("idempotency-key").and_then(|key| key.to_str().ok()).unwrap_or("(no key)").to_owned();
    shared.note(&step, &key, |seen| seen.started += 1);
    tokio::time::sleep(delay).await;
    shared.note(&step, &key, |seen| seen.answered += 1);
    fleet_http_server::json(axum::http::StatusCode::OK, &serde_json::json!({ "step": step, "done": true }))
}
