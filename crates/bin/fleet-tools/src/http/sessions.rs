//! The open sessions. Tools block, so sessions run and end on blocking threads, one call at a time each.
//!
//! A call continues when its client disconnects. The client can then repeat it with the same idempotency key and
//! receives the stored response.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Bytes;
use fleet_tool_server::Server;
use fleet_tool_server::protocol::{self, IDEMPOTENCY_KEY};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use tokio::task::{JoinError, JoinHandle, spawn_blocking};

use crate::Offer;

const EXPIRY_INTERVAL: Duration = Duration::from_millis(500);

/// The name of a server and the id of a session.
type Key = (&'static str, String);
/// Empty after the end of the session.
type Slot = Arc<tokio::sync::Mutex<Option<Session>>>;

pub(super) struct Sessions {
    open: Mutex<BTreeMap<Key, Slot>>,
    count_max: usize,
    idle_limit: Duration,
}

struct Session {
    server: Box<dyn Server>,
    used_at: Instant,
    /// The idempotency key, tool and arguments of the last call that had a key, and its response.
    last_call: Option<(Value, Value)>,
}

impl Sessions {
    pub(super) fn new(count_max: usize, idle_limit: Duration) -> Self {
        Self { open: Mutex::default(), count_max, idle_limit }
    }

    /// Returns the id of a new session, unless there are too many.
    pub(super) fn start(&self, server: &Offer) -> Option<String> {
        let mut open = self.lock();
        (open.len() < self.count_max).then(|| {
            let id = uuid::Uuid::new_v4().simple().to_string();
            let session = Session { server: (server.start)(), used_at: Instant::now(), last_call: None };
            open.insert((server.name, id.clone()), Arc::new(Some(session).into()));
            id
        })
    }

    /// Handles a message, given as a value and as its bytes. Returns `None` if the session does not exist.
    /// Fails if the tool panics, which ends the session.
    pub(super) async fn respond(
        &self,
        server: &'static str,
        id: &str,
        message: Value,
        bytes: Bytes,
    ) -> Option<Result<Option<String>, JoinError>> {
        let slot = Arc::clone(self.lock().get(&(server, id.to_owned()))?);
        let mut slot = slot.lock_owned().await;
        let respond = move || {
            let session = slot.as_mut()?;
            let response = catch_unwind(AssertUnwindSafe(|| session.respond(server, message, &bytes)));
            // After a panic, the state of the session is unknown.
            slot.take_if(|_| response.is_err());
            Some(response.unwrap_or_else(|panic| resume_unwind(panic)))
        };
        spawn_blocking(respond).await.transpose()
    }

    /// Ends a session after its running call. Returns `None` if it does not exist.
    pub(super) async fn end(&self, server: &'static str, id: &str) -> Option<Result<(), JoinError>> {
        let slot = self.lock().remove(&(server, id.to_owned()))?;
        Some(close(slot).await)
    }

    /// Ends idle sessions. Never completes.
    pub(super) async fn expire(&self) {
        let is_idle = |session: &Session| session.used_at.elapsed() >= self.idle_limit;
        let is_expired = |slot: &Slot| slot.try_lock().is_ok_and(|session| session.as_ref().is_none_or(is_idle));
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            self.lock().retain(|_, slot| {
                let has_expired = is_expired(slot);
                if has_expired {
                    close(Arc::clone(slot));
                }
                !has_expired
            });
        }
    }

    /// Ends all sessions, and waits for that up to `limit`.
    pub(super) async fn end_all(&self, limit: Duration) {
        let closing: Vec<_> = std::mem::take(&mut *self.lock()).into_values().map(close).collect();
        let _in_time = tokio::time::timeout(limit, futures_util::future::join_all(closing)).await;
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Slot>> {
        self.open.lock()
    }
}

/// The runtime owns the task, so it also completes if the caller stops waiting.
fn close(slot: Slot) -> JoinHandle<()> {
    spawn_blocking(move || drop(slot.blocking_lock().take()))
}

impl Session {
    fn respond(&mut self, server: &str, mut message: Value, bytes: &[u8]) -> Option<String> {
        let id = message["id"].clone();
        let has_key = message["method"] == "tools/call" && message["params"]["_meta"][IDEMPOTENCY_KEY].is_string();
        let call = has_key.then(|| {
            let parameters = &mut message["params"];
            Value::from([
                parameters["_meta"][IDEMPOTENCY_KEY].take(),
                parameters["name"].take(),
                parameters["arguments"].take(),
            ])
        });
        let response = match &mut self.last_call {
            Some((last, response)) if call.as_ref() == Some(last) => {
                response["id"] = id;
                Some(response.to_string())
            }
            _ => protocol::respond(server, self.server.as_mut(), bytes).map(|response| {
                let text = response.to_string();
                self.last_call = call.map(|call| (call, response)).or(self.last_call.take());
                text
            }),
        };
        self.used_at = Instant::now();
        response
    }
}

#[cfg(test)]
mod tests {
    use fleet_tool_server::{Call, Description, Failure, Reply};

    use super::*;

    struct Broken;

    impl Server for Broken {
        fn tools(&self) -> Vec<Description> {
            panic!("a defect")
        }

        fn call(&mut self, _: &str, _: Value, _: &Call) -> Result<Reply, Failure> {
            panic!("a defect")
        }

        fn has_state(&self) -> bool {
            false
        }
    }

    #[tokio::test]
    async fn panic_differs_from_an_unknown_session() {
        let sessions = Sessions::new(1, Duration::MAX);
        let session = Session { server: Box::new(Broken), used_at: Instant::now(), last_call: None };
        sessions.lock().insert(("broken", "1".to_owned()), Arc::new(Some(session).into()));
        let message = serde_json::json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/list" });
        let ask = || sessions.respond("broken", "1", message.clone(), Bytes::from(message.to_string()));

        assert!(ask().await.unwrap().unwrap_err().is_panic());
        assert!(ask().await.is_none());
    }
}
