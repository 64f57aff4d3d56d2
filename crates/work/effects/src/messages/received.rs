//! A received message, and its form in the workflow.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use fleet_core::limits::EARLY_RESULT_BYTES_MAX;
use serde_json::{Map, Value};

use crate::secrets::Mask;

/// Largest payload of a message, bytes.
pub(super) const MESSAGE_BYTES_MAX: usize = 704 * 1024;
/// An effect receives no more messages after this number of bytes, as JSON.
pub(super) const BATCH_BYTES_MAX: usize = 60 * 1024;
/// Longest JSON form of a message, bytes. The largest payload as Base64 is shorter.
const MESSAGE_JSON_BYTES_MAX: usize = 960 * 1024;
/// Longest JSON form of a payload, bytes.
const PAYLOAD_JSON_BYTES_MAX: usize = 944 * 1024;
/// Longest JSON form of the headers and the correlation id, bytes. Beside a large payload, there is less room.
const HEADERS_JSON_BYTES_MAX: usize = 256 * 1024;
// An effect that may receive one more message always has room for it in its result.
const _: () = assert!(BATCH_BYTES_MAX + MESSAGE_JSON_BYTES_MAX + 1024 <= EARLY_RESULT_BYTES_MAX);
const _: () = assert!(MESSAGE_BYTES_MAX.div_ceil(3) * 4 + 16 <= PAYLOAD_JSON_BYTES_MAX);

/// A received message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Received {
    /// Its payload.
    pub(super) payload: Bytes,
    /// Its headers. Of several with one name, the last applies.
    pub(super) headers: Vec<(String, String)>,
    /// Its correlation id.
    pub(super) correlation_id: Option<String>,
    /// Why a part of it is missing.
    pub(super) error: Option<String>,
}

impl Received {
    /// Stands for a message with a payload of `bytes`, which no result could hold.
    pub(super) fn too_large(bytes: usize) -> Self {
        let error =
            format!("the payload is left out: it has {bytes} bytes, and at most {MESSAGE_BYTES_MAX} are allowed");
        Self { error: Some(error), ..Self::default() }
    }

    /// `{payload, headers}` and an optional `correlationId`. The payload becomes JSON if possible, else text. Binary
    /// data, and data whose JSON form would be too long, becomes Base64 after `mask` has removed secrets. Headers
    /// beyond the limit are left out, and `error` says so.
    pub(super) fn into_json(self, mask: &Mask) -> Value {
        let payload = match serde_json::from_slice(&self.payload) {
            Ok(value) => Some(value),
            Err(_) if self.payload.is_empty() => Some(Value::Null),
            Err(_) => std::str::from_utf8(&self.payload).ok().map(Value::from),
        };
        let payload = payload.filter(|payload| json_bytes(payload) <= PAYLOAD_JSON_BYTES_MAX).unwrap_or_else(|| {
            let mut bytes = self.payload.to_vec();
            mask.bytes(&mut bytes);
            STANDARD.encode(bytes).into()
        });
        let mut room = HEADERS_JSON_BYTES_MAX.min(MESSAGE_JSON_BYTES_MAX - json_bytes(&payload));
        let mut is_whole = true;
        let mut fits = |value: &Value| {
            let left = room.checked_sub(json_bytes(value));
            room = left.unwrap_or(room);
            is_whole &= left.is_some();
            left.is_some()
        };
        let id = self.correlation_id.map(Value::from).filter(&mut fits);
        let mut headers = Map::new();
        for (name, value) in self.headers {
            let value = Value::from(value);
            if fits(&name.as_str().into()) && fits(&value) {
                headers.insert(name, value);
            }
        }
        let mut message = Map::new();
        message.insert("payload".to_owned(), payload);
        message.insert("headers".to_owned(), headers.into());
        message.extend(id.map(|id| ("correlationId".to_owned(), id)));
        let error =
            self.error.or_else(|| (!is_whole).then(|| "some headers are left out: they are too large".to_owned()));
        message.extend(error.map(|error| ("error".to_owned(), error.into())));
        Value::Object(message)
    }

    /// The message without secrets.
    pub(super) fn masked(mut self, mask: &Mask) -> Self {
        let mut payload = self.payload.to_vec();
        mask.bytes(&mut payload);
        self.payload = payload.into();
        let headers = self.headers.iter_mut().flat_map(|(name, value)| [name, value]);
        headers.chain(&mut self.correlation_id).for_each(|text| mask.text(text));
        self
    }
}

/// The length of a value in the result of an effect, including a separator, bytes.
pub(super) fn json_bytes(value: &Value) -> usize {
    value.to_string().len() + 1
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn payload_becomes_json_text_or_base64() {
        for (payload, seen) in [
            (&br#"{"a": [1]}"#[..], json!({"a": [1]})),
            (b"21.5", json!(21.5)),
            (b"on", json!("on")),
            (b"", json!(null)),
            (b"\xff\x00", json!("/wA=")),
        ] {
            let message = Received { payload: Bytes::from_static(payload), ..Received::default() };
            assert_eq!(message.into_json(&Mask::default()), json!({"payload": seen, "headers": {}}));
        }
        let message = Received {
            headers: vec![("a".into(), "b".into())],
            correlation_id: Some("7".into()),
            ..Received::default()
        };
        let expected = json!({"payload": null, "headers": {"a": "b"}, "correlationId": "7"});
        assert_eq!(message.into_json(&Mask::default()), expected);
    }

    #[test]
    fn every_message_fits_a_result() {
        let longest = MESSAGE_JSON_BYTES_MAX + 1024;
        let nothing = "\0".repeat(MESSAGE_BYTES_MAX);
        let numbers = format!("[{}1]", "1e15,".repeat(MESSAGE_BYTES_MAX / 5 - 1));
        for payload in [&nothing, &numbers] {
            let headers = vec![("a".to_owned(), "b".to_owned()), ("b".to_owned(), nothing.clone())];
            let payload = Bytes::from(payload.clone());
            let message =
                Received { payload: payload.clone(), headers, correlation_id: Some(nothing.clone()), error: None };
            let message = message.into_json(&Mask::default());
            assert!(json_bytes(&message) <= longest);
            let error = "some headers are left out: they are too large";
            assert_eq!(message, json!({"payload": STANDARD.encode(payload), "headers": {"a": "b"}, "error": error}));
        }
    }

    #[test]
    fn secret_is_masked_before_base64_encoding() {
        let mask = Mask::of([json!("hunter2")].iter());
        let message = Received { payload: Bytes::from_static(b"\xffhunter2"), ..Received::default() };
        assert_eq!(message.into_json(&mask)["payload"], STANDARD.encode(b"\xff***"));
    }
}
