//! Events in the JSON format of CloudEvents 1.0, as emitted by `emit`, received by `listen` and published by clients.
//!
//! Other formats (HTTP headers, batches) are handled by the endpoints that accept them. Duplicates are detected by the
//! storage.

use fleet_core::limits::VALUE_DEPTH_MAX;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::depth;

/// Maximum size of an event as JSON. The specification requires every intermediary to forward events up to this size.
pub const EVENT_BYTES_MAX: usize = 64 * 1024;

/// Maximum length of `type` in bytes. Events are looked up by their type.
pub const EVENT_TYPE_BYTES_MAX: usize = 512;

/// The start of the types of alerts' events.
pub const ALERT_TYPES: &str = "fleet.alert.";

/// The start of the types of events about approvals.
pub const APPROVAL_TYPES: &str = "io.fleet.approval.";

/// The start of the default types of triggers' events.
pub const TRIGGER_TYPES: &str = "io.fleet.trigger.";

/// The starts of the types that only the fleet publishes, each with the subject of these events.
const FLEET_TYPES: [(&str, &str); 5] = [
    (ALERT_TYPES, "alerts"),
    (APPROVAL_TYPES, "approvals"),
    (TRIGGER_TYPES, "triggers"),
    ("io.serverlessworkflow.workflow.", "the fleet's events about jobs"),
    ("io.serverlessworkflow.task.", "the fleet's events about tasks"),
];

/// The supported version of the specification.
const SPEC_VERSION: &str = "1.0";

/// Attributes that must be text if present.
const TEXTS: [&str; 8] = ["id", "source", "type", "specversion", "subject", "time", "datacontenttype", "dataschema"];

/// An event. New events are checked by [`CloudEvent::new`]; stored events are read back without a check.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CloudEvent(Map<String, Value>);

impl CloudEvent {
    /// Creates an event with these attributes and data.
    ///
    /// # Errors
    /// The first invalid attribute, or the problem of the whole event.
    pub fn new(mut members: Map<String, Value>) -> Result<Self, EventError> {
        // An attribute that is `null` is not set. Data may be `null`.
        members.retain(|name, value| name == "data" || !value.is_null());
        for name in ["specversion", "id", "source", "type"] {
            if !members.contains_key(name) {
                return Err(EventError::Missing(name));
            }
        }
        members.iter().try_for_each(|(name, value)| check(name, value))?;
        if members.contains_key("data") && members.contains_key("data_base64") {
            return Err(EventError::TwoKindsOfData);
        }
        let event = Self(members);
        let bytes = serde_json::to_vec(&event.0).map_err(|error| EventError::NotJson(error.to_string()))?.len();
        if bytes > EVENT_BYTES_MAX {
            return Err(EventError::TooLarge(bytes));
        }
        Ok(event)
    }

    /// The event's type. Empty if the value is not an event.
    pub fn type_name(&self) -> &str {
        self.text("type")
    }

    /// The event's source.
    pub fn source(&self) -> &str {
        self.text("source")
    }

    /// The event's id, unique within its source.
    pub fn id(&self) -> &str {
        self.text("id")
    }

    /// The event's subject. Empty if it has none.
    pub fn subject(&self) -> &str {
        self.text("subject")
    }

    /// The whole event as JSON.
    pub fn to_json(&self) -> Value {
        Value::Object(self.0.clone())
    }

    /// Why clients and jobs may not publish it: workflows trust the types that the fleet itself publishes. `None` if they
    /// may.
    pub fn reservation(&self) -> Option<String> {
        let (start, owner) = FLEET_TYPES.into_iter().find(|(start, _)| self.type_name().starts_with(start))?;
        Some(format!("types that begin with `{start}` belong to {owner}"))
    }

    fn text(&self, name: &str) -> &str {
        self.0.get(name).and_then(Value::as_str).unwrap_or_default()
    }
}

/// Why some members are no event.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EventError {
    /// This attribute is required.
    #[error("`{0}` is missing")]
    Missing(&'static str),
    /// This name has other characters.
    #[error("`{0}` is no name for an attribute: it has lower-case letters and digits only")]
    InvalidName(String),
    /// This standard attribute has another type.
    #[error("`{0}` must be text")]
    NotText(String),
    /// This additional attribute has another type.
    #[error("`{0}` must be text, true, false or a whole number of 32 bits")]
    InvalidExtension(String),
    /// This attribute has no text.
    #[error("`{0}` is empty")]
    Empty(String),
    /// This attribute has white space.
    #[error("`{0}` is not a URI")]
    NotUri(String),
    /// This attribute cannot be sent as a header.
    #[error("`{0}` has control characters in it")]
    ControlCharacters(String),
    /// It follows this other version of the specification.
    #[error("`specversion` is `{0}`; {SPEC_VERSION} is known")]
    UnknownVersion(String),
    /// Its time is this text.
    #[error("`time` is `{0}`, not an RFC 3339 time such as 2026-01-31T12:00:00Z")]
    InvalidTime(String),
    /// Its type has this many bytes.
    #[error("`type` has {0} bytes, at most {EVENT_TYPE_BYTES_MAX} are taken")]
    LongType(usize),
    /// It has data in both forms.
    #[error("an event has `data` or `data_base64`, not both")]
    TwoKindsOfData,
    /// Its binary data cannot be decoded.
    #[error("`data_base64` is not Base64")]
    NotBase64,
    /// Its data is above the limit of depth.
    #[error("`data` is nested deeper than {} levels", VALUE_DEPTH_MAX - 1)]
    TooDeep,
    /// It has this many bytes.
    #[error("the event has {0} bytes as JSON, at most {EVENT_BYTES_MAX} are taken")]
    TooLarge(usize),
    /// It cannot be written as JSON, for this reason.
    #[error("{0}")]
    NotJson(String),
}

/// The message, for callers that only show it.
impl From<EventError> for String {
    fn from(error: EventError) -> Self {
        error.to_string()
    }
}

/// Checks a member of an event.
fn check(name: &str, value: &Value) -> Result<(), EventError> {
    match (name, value) {
        ("data", _) if depth(value) >= VALUE_DEPTH_MAX => Err(EventError::TooDeep),
        ("data", _) => Ok(()),
        ("data_base64", Value::String(text)) if is_base64(text) => Ok(()),
        ("data_base64", _) => Err(EventError::NotBase64),
        (name, Value::String(text)) if TEXTS.contains(&name) => check_text(name, text),
        (name, _) if TEXTS.contains(&name) => Err(EventError::NotText(name.to_owned())),
        (name, _)
            if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit()) =>
        {
            Err(EventError::InvalidName(name.to_owned()))
        }
        (name, Value::String(text)) => no_controls(name, text),
        (_, Value::Bool(_)) => Ok(()),
        (_, Value::Number(number)) if number.as_i64().is_some_and(|whole| i32::try_from(whole).is_ok()) => Ok(()),
        (name, _) => Err(EventError::InvalidExtension(name.to_owned())),
    }
}

fn check_text(name: &str, text: &str) -> Result<(), EventError> {
    match name {
        _ if text.is_empty() => Err(EventError::Empty(name.to_owned())),
        "specversion" if text != SPEC_VERSION => Err(EventError::UnknownVersion(text.to_owned())),
        "time" if text.parse::<jiff::Timestamp>().is_err() => Err(EventError::InvalidTime(text.to_owned())),
        "type" if text.len() > EVENT_TYPE_BYTES_MAX => Err(EventError::LongType(text.len())),
        "source" | "dataschema" if text.contains(char::is_whitespace) => Err(EventError::NotUri(name.to_owned())),
        _ => no_controls(name, text),
    }
}

fn no_controls(name: &str, text: &str) -> Result<(), EventError> {
    if text.contains(char::is_control) { Err(EventError::ControlCharacters(name.to_owned())) } else { Ok(()) }
}

fn is_base64(text: &str) -> bool {
    let body = text.trim_end_matches('=');
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'+' || byte == b'/';
    text.len().is_multiple_of(4) && text.len() - body.len() <= 2 && body.bytes().all(is_digit)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::lifecycle::{TaskMilestone, event_type};

    fn with(more: Value) -> Result<CloudEvent, String> {
        let mut members = json!({"specversion": "1.0", "id": "1", "source": "/shop", "type": "order.paid"});
        for (name, value) in more.as_object().expect("members") {
            members[name] = value.clone();
        }
        CloudEvent::new(members.as_object().expect("an object").clone()).map_err(String::from)
    }

    #[test]
    fn valid_events_are_accepted() {
        let event = with(json!({"data": {"a": 1}, "subject": null, "extra": 5, "time": "2026-01-31T12:00:00Z"}));
        let event = event.expect("it is good");
        assert_eq!((event.id(), event.source(), event.type_name()), ("1", "/shop", "order.paid"));
        assert_eq!(event.to_json().get("subject"), None, "an attribute that is null is not set");
        let text = serde_json::to_string(&event).expect("JSON");
        assert_eq!(serde_json::from_str::<CloudEvent>(&text).expect("an event"), event);
    }

    #[test]
    fn only_the_types_of_the_fleet_are_reserved() {
        let is_reserved = |name: &str| with(json!({"type": name})).expect("it is good").reservation().is_some();
        let of_tasks = TaskMilestone::ALL.map(TaskMilestone::type_name);
        assert!(of_tasks.iter().all(|name| is_reserved(name)));
        assert!(is_reserved(&event_type("workflow", "faulted")));
        assert!(
            ["fleet.alert.firing", "io.fleet.approval.granted.v1", "io.fleet.trigger.pay"].into_iter().all(is_reserved)
        );
        assert!(
            !["order.paid", "io.serverlessworkflow.samples.greeted.v1", "io.fleet.bootstrap"]
                .into_iter()
                .any(is_reserved)
        );
    }

    #[test]
    fn invalid_events_are_refused_with_the_reason() {
        for (more, part) in [
            (json!({"type": null}), "`type` is missing"),
            (json!({"id": 5}), "`id` must be text"),
            (json!({"source": ""}), "`source` is empty"),
            (json!({"source": "a b"}), "not a URI"),
            (json!({"specversion": "0.3"}), "1.0 is known"),
            (json!({"time": "noon"}), "RFC 3339"),
            (json!({"Extra": 1}), "no name for an attribute"),
            (json!({"extra": 1.5}), "whole number"),
            (json!({"extra": {}}), "must be text, true"),
            (json!({"extra": "a\u{7}"}), "control characters"),
            (json!({"type": "t".repeat(600)}), "at most 512"),
            (json!({"data": 1, "data_base64": "AA=="}), "not both"),
            (json!({"data_base64": "A"}), "not Base64"),
            (json!({"data": "x".repeat(EVENT_BYTES_MAX)}), "at most 65536"),
        ] {
            let refusal = with(more.clone()).expect_err(part);
            assert!(refusal.contains(part), "{part} is missing in {refusal}");
        }
    }
}
