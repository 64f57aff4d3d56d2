//! The HTTP binding of CloudEvents 1.0: an event as a JSON document, an event whose attributes are headers and whose data
//! is the body, or several events as one JSON document. Pure.
//!
//! The specification does not define a body without a content type. It is read as JSON, as in the JSON form of an event.

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::limits::{EVENT_BYTES_MAX, EVENTS_PER_BATCH_MAX};
use fleet_core::media::essence;
use fleet_journal::cloud_event::CloudEvent;
use serde_json::{Map, Value};

/// An event in one document.
const STRUCTURED: &str = "application/cloudevents+json";
/// Several events in one document.
const BATCH: &str = "application/cloudevents-batch+json";
/// Prefix of every content type of the specification.
const ANY: &str = "application/cloudevents";
/// Prefix of headers that are attributes.
const PREFIX: &str = "ce-";

/// The reason why a request has no valid event.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    /// The HTTP status.
    pub(super) status: StatusCode,
    /// The error message.
    pub(super) message: String,
}

fn wrong(message: impl Into<String>) -> Refusal {
    Refusal { status: StatusCode::BAD_REQUEST, message: message.into() }
}

fn unknown_form(message: impl Into<String>) -> Refusal {
    Refusal { status: StatusCode::UNSUPPORTED_MEDIA_TYPE, message: message.into() }
}

/// The events in a request with these headers and this body. Only an empty batch has none.
///
/// # Errors
/// The error of the first invalid event.
pub(super) fn read(headers: &HeaderMap, body: &[u8]) -> Result<Vec<CloudEvent>, Refusal> {
    let content_type = headers.get(CONTENT_TYPE).map(|value| text("Content-Type", value)).transpose()?;
    let media_type = content_type.as_deref().map(essence).unwrap_or_default();
    match media_type.as_str() {
        STRUCTURED => structured(body).map(|event| vec![event]),
        BATCH => batch(body),
        other if other.starts_with(ANY) => {
            Err(unknown_form(format!("unknown event format `{other}`; send {STRUCTURED} or {BATCH}")))
        }
        _ if headers.keys().any(|name| name.as_str().starts_with(PREFIX)) => {
            binary(headers, content_type, &media_type, body).map(|event| vec![event])
        }
        _ => Err(unknown_form(format!(
            "not an event: send {STRUCTURED}, {BATCH}, or the event's attributes as headers `{PREFIX}id`, …"
        ))),
    }
}

/// Whether the sender expects events as the response (`Prefer: reply`), as Knative does.
pub(super) fn prefers_reply(headers: &HeaderMap) -> bool {
    let values = headers.get_all("prefer").iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|preference| preference.trim().eq_ignore_ascii_case("reply"))
}

fn structured(body: &[u8]) -> Result<CloudEvent, Refusal> {
    check_size(body)?;
    let members: Map<String, Value> =
        serde_json::from_slice(body).map_err(|error| wrong(format!("the event is not a JSON object: {error}")))?;
    CloudEvent::new(members).map_err(wrong)
}

fn batch(body: &[u8]) -> Result<Vec<CloudEvent>, Refusal> {
    let events: Vec<Map<String, Value>> =
        serde_json::from_slice(body).map_err(|error| wrong(format!("the batch is not a JSON list: {error}")))?;
    if events.len() > EVENTS_PER_BATCH_MAX {
        let message = format!("the batch has {} events, but may have at most {EVENTS_PER_BATCH_MAX}", events.len());
        return Err(Refusal { status: StatusCode::PAYLOAD_TOO_LARGE, message });
    }
    let read = |(index, members)| {
        CloudEvent::new(members).map_err(|what| wrong(format!("event {index} of the batch, from 0: {what}")))
    };
    events.into_iter().enumerate().map(read).collect()
}

fn binary(
    headers: &HeaderMap,
    content_type: Option<String>,
    media_type: &str,
    body: &[u8],
) -> Result<CloudEvent, Refusal> {
    check_size(body)?;
    let mut members = Map::new();
    for (name, value) in headers {
        let Some(attribute) = name.as_str().strip_prefix(PREFIX) else { continue };
        if matches!(attribute, "data" | "data_base64" | "datacontenttype") {
            return Err(wrong(format!("`{name}` is no header: send data as the body, its type as the Content-Type")));
        }
        let decoded = Value::from(decode(name.as_str(), &text(name.as_str(), value)?)?);
        if members.insert(attribute.to_owned(), decoded).is_some() {
            return Err(wrong(format!("`{name}` appears more than once")));
        }
    }
    if !body.is_empty() {
        let (name, data) = data(content_type.is_some(), media_type, body)?;
        members.insert(name.to_owned(), data);
    }
    members.extend(content_type.map(|content_type| ("datacontenttype".to_owned(), Value::from(content_type))));
    CloudEvent::new(members).map_err(wrong)
}

/// The body as a member of an event: JSON and text unchanged, other data in Base64.
fn data(has_type: bool, media_type: &str, body: &[u8]) -> Result<(&'static str, Value), Refusal> {
    let is_json = !has_type || media_type.ends_with("/json") || media_type.ends_with("+json");
    if is_json {
        let data = serde_json::from_slice(body)
            .map_err(|error| wrong(format!("the data is not JSON: {error}; for other data, set the Content-Type")))?;
        return Ok(("data", data));
    }
    match std::str::from_utf8(body) {
        Ok(text) if media_type.starts_with("text/") => Ok(("data", Value::from(text))),
        _ => Ok(("data_base64", Value::from(STANDARD.encode(body)))),
    }
}

/// Refuses a body that is larger than an event may be.
fn check_size(body: &[u8]) -> Result<(), Refusal> {
    if body.len() <= EVENT_BYTES_MAX {
        return Ok(());
    }
    let message = format!("the event has {} bytes, but may have at most {EVENT_BYTES_MAX}", body.len());
    Err(Refusal { status: StatusCode::PAYLOAD_TOO_LARGE, message })
}

fn text(name: &str, value: &HeaderValue) -> Result<String, Refusal> {
    let text = value.to_str().map_err(|_| wrong(format!("`{name}` has characters that must be percent-encoded")))?;
    Ok(text.trim().to_owned())
}

/// The value of an attribute, without its quotes, and percent-decoded once.
fn decode(name: &str, value: &str) -> Result<String, Refusal> {
    let quoted = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    let unquoted = quoted.map_or_else(|| value.to_owned(), unescape);
    let (mut bytes, mut rest) = (Vec::new(), unquoted.as_bytes());
    while let Some((first, more)) = rest.split_first() {
        let encoded = more.first_chunk::<2>().filter(|_| *first == b'%').and_then(|digits| hexadecimal(*digits));
        bytes.push(encoded.unwrap_or(*first));
        rest = if encoded.is_some() { &more[2..] } else { more };
    }
    String::from_utf8(bytes).map_err(|_| wrong(format!("`{name}` is not UTF-8 after percent-decoding")))
}

/// The content of a quoted string, with its backslash escapes resolved.
fn unescape(text: &str) -> String {
    let mut unescaped = String::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        unescaped.push(if character == '\\' { characters.next().unwrap_or('\\') } else { character });
    }
    unescaped
}

fn hexadecimal([high, low]: [u8; 2]) -> Option<u8> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    u8::try_from(digit(high)? * 16 + digit(low)?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().expect("a name"), HeaderValue::from_static(value))).collect()
    }

    const ATTRIBUTES: [(&str, &str); 4] =
        [("ce-specversion", "1.0"), ("ce-id", "1"), ("ce-source", "/shop"), ("ce-type", "order.paid")];

    fn binary_event(more: &[(&'static str, &'static str)], body: &[u8]) -> Result<Value, Refusal> {
        let mut events = read(&headers(&[&ATTRIBUTES, more].concat()), body)?;
        assert_eq!(events.len(), 1);
        Ok(events.remove(0).to_json())
    }

    #[test]
    fn attributes_are_headers_and_data_is_the_body() {
        let json = ("content-type", "application/json; charset=utf-8");
        let event =
            binary_event(&[json, ("ce-subject", "\"a%20\\\"b\\\" %C3%A9 100%\""), ("ce-extra", "x")], b"{\"a\":1}");
        let event = event.expect("a valid event");
        let expected = json!({
            "specversion": "1.0", "id": "1", "source": "/shop", "type": "order.paid", "subject": "a \"b\" é 100%",
            "extra": "x", "data": {"a": 1}, "datacontenttype": "application/json; charset=utf-8",
        });
        assert_eq!(event, expected);
        for (content_type, body, name, data) in [
            (Some("text/plain"), "hi", "data", json!("hi")),
            (Some("application/vnd.x+json"), "[1]", "data", json!([1])),
            (Some("image/png"), "hi", "data_base64", json!("aGk=")),
            (None, "7", "data", json!(7)),
        ] {
            let more: Vec<_> = content_type.into_iter().map(|content_type| ("content-type", content_type)).collect();
            assert_eq!(binary_event(&more, body.as_bytes()).expect("a valid event")[name], data, "{content_type:?}");
        }
        let empty = binary_event(&[], b"").expect("an event needs no data");
        assert_eq!((empty.get("data"), empty.get("datacontenttype")), (None, None));
    }

    #[test]
    fn documents_hold_one_event_or_several() {
        let event = |id: &str| json!({"specversion": "1.0", "id": id, "source": "/shop", "type": "paid"});
        let structured =
            headers(&[("content-type", "Application/CloudEvents+JSON; charset=UTF-8"), ("ce-id", "ignored")]);
        let one = read(&structured, event("7").to_string().as_bytes()).expect("a valid event");
        assert_eq!(one.iter().map(CloudEvent::id).collect::<Vec<_>>(), ["7"]);
        let batch = headers(&[("content-type", BATCH)]);
        let several = read(&batch, json!([event("1"), event("2")]).to_string().as_bytes()).expect("two valid events");
        assert_eq!(several.iter().map(CloudEvent::id).collect::<Vec<_>>(), ["1", "2"]);
        assert_eq!(read(&batch, b"[]"), Ok(Vec::new()));
        let bad = json!([event("1"), {"id": "2"}]).to_string();
        let refusal = read(&batch, bad.as_bytes()).expect_err("the second event is invalid");
        assert!(refusal.message.starts_with("event 1 of the batch, from 0: `specversion` is missing"), "{refusal:?}");
        let many = json!(vec![event("1"); EVENTS_PER_BATCH_MAX + 1]).to_string();
        assert_eq!(read(&batch, many.as_bytes()).expect_err("too many").status, StatusCode::PAYLOAD_TOO_LARGE);
    }

    #[test]
    fn invalid_events_are_refused_with_the_reason() {
        let avro = [("content-type", "application/cloudevents+avro")];
        assert_eq!(read(&headers(&avro), b"").expect_err("unknown").status, StatusCode::UNSUPPORTED_MEDIA_TYPE);
        let plain = [("content-type", "application/json")];
        assert_eq!(read(&headers(&plain), b"{}").expect_err("none").status, StatusCode::UNSUPPORTED_MEDIA_TYPE);
        for (more, body, part) in [
            (("ce-id", "2"), "", "more than once"),
            (("ce-datacontenttype", "a/b"), "", "the Content-Type"),
            (("ce-time", "noon"), "", "RFC 3339"),
            (("ce-subject", "%ff"), "", "not UTF-8"),
            (("content-type", "application/json"), "{", "not JSON"),
        ] {
            let refusal = binary_event(&[more], body.as_bytes()).expect_err(part);
            assert_eq!(refusal.status, StatusCode::BAD_REQUEST);
            assert!(refusal.message.contains(part), "{part} is missing in {refusal:?}");
        }
        let large =
            binary_event(&[("content-type", "text/plain")], &vec![b'x'; EVENT_BYTES_MAX + 1]).expect_err("too large");
        assert_eq!(large.status, StatusCode::PAYLOAD_TOO_LARGE);
    }
}
