//! Converts the fields of protocol messages for views. A view is a JSON object that Fleet returns to people and programs, and
//! that `fleetctl -o json` prints. Each feature has its views beside its operations.
//!
//! Keys are camelCase, times are RFC 3339, and absent values are `null`. The messages in `proto/` describe each
//! field, and a field has a doc comment only if it says something else.
//!
//! Invariant: keys, their order and their nulls are a contract. A test compares each object with
//! `output/tests/expected.txt`, or with a literal in its own module.

pub(crate) mod descriptions;
pub(crate) mod states;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use fleet_core::{Digest, Timestamp};
use serde_json::Value;

/// A time in milliseconds since 1970 as RFC 3339 text; `None` for 0, which means that it is not set.
pub fn time(milliseconds: u64) -> Option<String> {
    (milliseconds > 0).then(|| Timestamp(milliseconds).to_string())
}

/// A time of a view as milliseconds since 1970.
pub fn time_ms(time: &Option<String>) -> Option<u64> {
    time.as_ref()?.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok()
}

/// A JSON document that was sent as bytes; `null` if it is empty, a string if it is not JSON.
pub fn document(bytes: &[u8]) -> Value {
    if bytes.is_empty() {
        return Value::Null;
    }
    serde_json::from_slice(bytes).unwrap_or_else(|_| Value::String(String::from_utf8_lossy(bytes).into_owned()))
}

pub(crate) fn digest(bytes: &[u8]) -> Option<String> {
    Digest::from_slice(bytes).map(|digest| digest.to_string())
}

pub(crate) fn text(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// The state with this `word`; `None` if it is empty.
pub(crate) fn optional_state<State: for<'a> From<&'a str>>(word: &str) -> Option<State> {
    (!word.is_empty()).then(|| word.into())
}

pub(crate) fn all<'a, Message, View: From<&'a Message>>(messages: &'a [Message]) -> Vec<View> {
    messages.iter().map(View::from).collect()
}

/// Numbers by name, sorted by name: the order of a [`HashMap`] changes from run to run.
pub(crate) fn counts<N: Copy + Into<u64>>(numbers: &HashMap<String, N>) -> BTreeMap<String, u64> {
    numbers.iter().map(|(name, number)| (name.clone(), (*number).into())).collect()
}
