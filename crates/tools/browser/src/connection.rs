//! Exchanges messages with a browser. One thread reads and one writes, so a browser that hangs cannot block a call.
//!
//! The reader also handles events between calls: a dialog or a new tab never waits for the next call. Both threads end
//! when the browser has exited and the connection is dropped.

use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::Instant;

use fleet_tool_server::{Failure, FailureKind};
use parking_lot::{Condvar, Mutex, MutexGuard};
use serde_json::{Value, json};

use super::message::decode;
use super::model::{Command, Model};
use crate::platform::Link;

/// The most commands that wait for the browser to read them.
const COMMANDS_MAX: usize = 4_096;

/// Why a step did not succeed.
pub(super) enum Problem {
    /// The page may still change, so another attempt may succeed. This is the failure if none does.
    Pending(Failure),
    /// Another attempt cannot succeed.
    Final(Failure),
}

impl Problem {
    pub(super) fn pending(kind: FailureKind, message: impl Into<String>) -> Self {
        Self::Pending(Failure::new(kind, message))
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        Self::Final(failure)
    }
}

impl From<Problem> for Failure {
    fn from((Problem::Pending(failure) | Problem::Final(failure)): Problem) -> Self {
        failure
    }
}

#[derive(Clone)]
pub(super) struct Connection {
    shared: Arc<(Mutex<ConnectionState>, Condvar)>,
    outbox: SyncSender<String>,
}

struct ConnectionState {
    model: Model,
    last_id: u64,
    /// Calls run one at a time, so only one response matters.
    awaited_id: u64,
    response: Option<Value>,
    is_closed: bool,
}

impl Connection {
    pub(super) fn start(Link { mut receive, send }: Link, model: Model) -> Self {
        let (outbox, commands) = sync_channel(COMMANDS_MAX);
        std::thread::spawn(move || commands.into_iter().try_for_each(send));
        let shared = ConnectionState { model, last_id: 0, awaited_id: 0, response: None, is_closed: false };
        let connection = Self { shared: Arc::new((Mutex::new(shared), Condvar::new())), outbox };
        let reader = connection.clone();
        std::thread::spawn(move || {
            while let Some(bytes) = receive() {
                if let Some(message) = decode(&bytes) {
                    reader.receive(message);
                }
            }
            reader.lock().is_closed = true;
            reader.shared.1.notify_all();
        });
        connection
    }

    fn receive(&self, message: Value) {
        let mut shared = self.lock();
        if let Some(method) = message["method"].as_str() {
            let session = message["sessionId"].as_str().unwrap_or_default();
            for command in shared.model.apply(session, method, &message["params"]) {
                self.enqueue(&mut shared, command);
            }
        } else if message["id"] == shared.awaited_id {
            shared.response = Some(message);
        }
        self.shared.1.notify_all();
    }

    /// Sends a command and ignores its response.
    pub(super) fn send(&self, command: Command) {
        self.enqueue(&mut self.lock(), command);
    }

    /// Sends a command and returns its result. An error response is `Pending`: the usual cause is a page that has changed.
    pub(super) fn request(&self, command: Command, deadline: Instant) -> Result<Value, Problem> {
        let (session, method) = (command.session.clone(), command.method);
        let mut shared = self.lock();
        self.enqueue(&mut shared, command);
        (shared.awaited_id, shared.response) = (shared.last_id, None);
        drop(shared);
        let response = self.wait_shared(deadline, |shared| {
            let is_gone = !session.is_empty() && !shared.model.is_alive(&session);
            shared.response.take().or_else(|| is_gone.then(|| json!({"error": {"message": "the page has closed"}})))
        })?;
        let mut response = response.ok_or_else(|| Failure::new(FailureKind::Timeout, "the page is not responding"))?;
        match response["error"]["message"].as_str() {
            Some(cause) => {
                Err(Problem::pending(FailureKind::Failed, format!("the browser rejected {method}: {cause}")))
            }
            None => Ok(response["result"].take()),
        }
    }

    /// Waits until `probe` returns a value. The result is `None` at the deadline.
    pub(super) fn wait<T>(
        &self,
        deadline: Instant,
        mut probe: impl FnMut(&mut Model) -> Option<T>,
    ) -> Result<Option<T>, Problem> {
        self.wait_shared(deadline, |shared| probe(&mut shared.model))
    }

    /// Reads or changes the model.
    pub(super) fn model<T>(&self, access: impl FnOnce(&mut Model) -> T) -> T {
        access(&mut self.lock().model)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.lock().is_closed
    }

    fn wait_shared<T>(
        &self,
        deadline: Instant,
        mut probe: impl FnMut(&mut ConnectionState) -> Option<T>,
    ) -> Result<Option<T>, Problem> {
        let mut shared = self.lock();
        loop {
            if shared.is_closed {
                return Err(lost().into());
            }
            let (found, left) = (probe(&mut shared), deadline.saturating_duration_since(Instant::now()));
            if found.is_some() || left.is_zero() {
                return Ok(found);
            }
            self.shared.1.wait_for(&mut shared, left);
        }
    }

    fn enqueue(&self, shared: &mut ConnectionState, Command { session, method, parameters }: Command) {
        shared.last_id += 1;
        let mut message = json!({"id": shared.last_id, "method": method, "params": parameters});
        if !session.is_empty() {
            message["sessionId"] = session.into();
        }
        // If the browser does not read, the caller's wait for the response reports that.
        let _unread = self.outbox.try_send(message.to_string());
    }

    fn lock(&self) -> MutexGuard<'_, ConnectionState> {
        self.shared.0.lock()
    }
}

/// The failure of a call to a browser that has exited.
pub(super) fn lost() -> Failure {
    Failure::new(FailureKind::Lost, "the browser has exited, and its pages are gone; start again with `browser.open`")
}
