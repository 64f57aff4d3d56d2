//! The requests for data that the scripts of one document have open. It does no I/O.
//!
//! An open request may bring the rows of a table, so `table` waits for it.

use std::collections::BTreeMap;

use serde_json::Value;

use super::model::text;

const REQUESTS_MAX: usize = 1_000;

#[derive(Clone, Copy, PartialEq)]
enum State {
    Awaited,
    /// The number of received parts of the response to a `fetch`. If no script reads it, it may never end.
    Answered(usize),
}

#[derive(Default)]
pub(super) struct Requests {
    open: BTreeMap<String, State>,
}

impl Requests {
    /// Applies an event of the domain `Network`. Only the start of a request names its frame.
    pub(super) fn apply(&mut self, frame: &str, method: &str, event: &Value) {
        let id = text(&event["requestId"]);
        let is_for_data = event["type"] == "XHR" || event["type"] == "Fetch";
        let is_stream = event["response"]["mimeType"] == "text/event-stream";
        match (method, self.open.get_mut(&id)) {
            ("Network.requestWillBeSent", None) if is_for_data && event["frameId"] == frame => self.add(id),
            ("Network.responseReceived", _) if is_stream => drop(self.open.remove(&id)),
            ("Network.responseReceived", Some(state)) if event["type"] == "Fetch" => *state = State::Answered(1),
            ("Network.dataReceived", Some(State::Answered(parts))) => *parts += 1,
            ("Network.loadingFinished" | "Network.loadingFailed", _) => drop(self.open.remove(&id)),
            _ => {}
        }
    }

    pub(super) fn has_awaited(&self) -> bool {
        self.open.values().any(|state| *state == State::Awaited)
    }

    /// A number that grows while an unfinished response arrives.
    pub(super) fn progress(&self) -> usize {
        self.open.values().map(|state| if let State::Answered(parts) = state { *parts } else { 0 }).sum()
    }

    fn add(&mut self, id: String) {
        if self.open.len() == REQUESTS_MAX {
            self.open.retain(|_, state| *state == State::Awaited);
        }
        if self.open.len() < REQUESTS_MAX {
            self.open.insert(id, State::Awaited);
        }
    }
}
