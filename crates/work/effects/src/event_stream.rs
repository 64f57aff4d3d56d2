//! Finds the events in a growing stream of server-sent events. Pure.
//!
//! The caller owns the bytes and limits their size.

use bytes::{Buf, BytesMut};
use serde_json::Value;

use crate::rpc::Lines;

/// The lines before an empty line.
#[derive(Debug, Default)]
pub(crate) struct Event {
    /// The `data` lines, joined by line breaks. An event without them carries no message.
    pub(crate) data: Option<Vec<u8>>,
    /// The fields `event` and `id`, in order.
    pub(crate) fields: Vec<(String, String)>,
}

/// A position in a stream. It examines each byte once.
#[derive(Debug, Default)]
pub(crate) struct Events {
    /// The position among the lines.
    pub(crate) lines: Lines,
    incomplete: Event,
}

impl Events {
    /// The next complete event of `bytes`, which must begin with the bytes of the previous call.
    pub(crate) fn next(&mut self, bytes: &[u8]) -> Option<Event> {
        loop {
            match self.lines.next(bytes)? {
                [] => return Some(std::mem::take(&mut self.incomplete)),
                line => self.incomplete.add(line),
            }
        }
    }

    /// Like [`Self::next`], but removes the event from `bytes`, so that an endless stream needs bounded memory.
    pub(crate) fn take(&mut self, bytes: &mut BytesMut) -> Option<Event> {
        let event = self.next(bytes)?;
        bytes.advance(std::mem::take(&mut self.lines).position());
        Some(event)
    }

    /// The next event with JSON data. Other events only keep the stream alive.
    pub(crate) fn next_json(&mut self, bytes: &[u8]) -> Option<Value> {
        std::iter::from_fn(|| self.next(bytes)).find_map(|event| serde_json::from_slice(&event.data?).ok())
    }
}

impl Event {
    fn add(&mut self, line: &[u8]) {
        let mut parts = line.splitn(2, |byte| *byte == b':');
        let (name, value) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let value = value.strip_prefix(b" ").unwrap_or(value);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        match (name, &mut self.data) {
            (b"data", None) => self.data = Some(value.to_vec()),
            (b"data", Some(data)) => data.extend(b"\n".iter().chain(value)),
            (b"id", _) if value.contains(&0) => {}
            (b"event" | b"id", _) => self.fields.push((text(name), text(value))),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn stream_gives_the_same_events_for_any_chunk_size() {
        let stream = b": hello\r\nevent: message\r\ndata: {\"a\":\r\ndata: 1}\r\n\r\ndata:\n\ndata: [2]\n\ndata: 3\n";
        for size in 1..=stream.len() {
            let (mut events, mut found) = (Events::default(), Vec::new());
            for end in (size..stream.len()).step_by(size).chain([stream.len()]) {
                found.extend(std::iter::from_fn(|| events.next_json(&stream[..end])));
            }
            assert_eq!(found, [json!({"a": 1}), json!([2])], "without the incomplete last event; chunks of {size}");
        }
    }
}
