//! The events in a job's journal. They are sufficient to replay the job.

use std::collections::BTreeMap;

use fleet_core::text::cut;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::command::EffectPath;
use super::kept::KeptStep;
use crate::cloud_event::CloudEvent;
use crate::expr::Val;

/// An event in a job's history. Every event carries its wall time, the only time that the interpreter knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Event {
    /// The first record: a robot started the job.
    Started {
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// An effect with `onLost: fail` is about to start.
    EffectStarted {
        /// The effect's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// An effect ended.
    EffectEnded {
        /// The effect's path.
        path: EffectPath,
        /// When it began, milliseconds since the epoch.
        started_ms: u64,
        /// When it ended, milliseconds since the epoch.
        at_ms: u64,
        /// Its result or error.
        outcome: Outcome,
        /// Last bytes of its standard output, empty if it has none.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        stdout_tail: String,
        /// Last bytes of its standard error, empty if it has none.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        stderr_tail: String,
        /// The session of a tool server after this call, if the server has responded.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        session: Option<ToolSession>,
        /// The files that it produced.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        files: Vec<JobFile>,
    },
    /// The robot was lost while running an effect with `onLost: fail`.
    EffectLost {
        /// The effect's path.
        path: EffectPath,
        /// When the loss was detected, milliseconds since the epoch.
        at_ms: u64,
    },
    /// A timer has expired.
    TimerFired {
        /// The timer's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// The job emitted an event. It is published by this record.
    EventEmitted {
        /// The effect's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The event.
        cloud_event: CloudEvent,
    },
    /// A listener accepted an event.
    EventReceived {
        /// The listener's path.
        path: EffectPath,
        /// The event's position in the site's log of events, from 1.
        position: u64,
        /// When it was read, milliseconds since the epoch.
        at_ms: u64,
        /// The event.
        cloud_event: CloudEvent,
    },
    /// A listener has read all events up to this position. Those without a record of their own did not fit.
    EventsRead {
        /// The listener's path.
        path: EffectPath,
        /// The position of the last event.
        position: u64,
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// A child job or an approval begins with this record.
    ChildBegun {
        /// The effect's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The id of the child job or approval.
        job: String,
        /// The version of the workflow that the child job runs; empty for an approval.
        version: String,
    },
    /// A child job ended while its parent was waiting for it.
    ChildEnded {
        /// The path of the effect that started it.
        path: EffectPath,
        /// When its end was reported, milliseconds since the epoch.
        at_ms: u64,
        /// The child job's id.
        job: String,
        /// Its result or error.
        outcome: Outcome,
    },
    /// The parent is no longer waiting for a child job, which is cancelled.
    ChildLeft {
        /// The path of the effect that started it.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The child job's id.
        job: String,
    },
    /// The interpreter exceeded its wall time limit: the job fails.
    Overrun {
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// The job continues an ended one. This is the first record, and the one after those of the ended job.
    Continued {
        /// The ended job's id.
        job: String,
        /// When it continues, milliseconds since the epoch; 0 in the first record.
        at_ms: u64,
    },
    /// The job failed, and its queue runs it again. The next attempt begins with [`Event::Started`].
    /// [`effective`](super::retrying::effective) returns the records that still count.
    Retried {
        /// Position of the record with the failure, where the job continues. `None`: it starts from the beginning.
        failed: Option<u32>,
        /// When the attempt failed, milliseconds since the epoch.
        at_ms: u64,
    },
    /// Steps of the ended job that this one continues, for requests that it makes after its first effect. These records
    /// precede [`Event::Started`].
    Kept {
        /// Always 0, because the record precedes the start.
        at_ms: u64,
        /// The steps, in the order of the ended job's journal.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        steps: Vec<KeptStep>,
        /// The names of the tasks that the ended job's workflow did not have.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        inserted: Vec<String>,
        /// The digests of the items in the loops of the ended job.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        items: Vec<String>,
        /// The number of the earlier job since whose acceptance the listeners receive events.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        first_number: Option<u64>,
    },
}

impl Event {
    /// The end of an effect that took no time and has only an outcome.
    pub fn effect_ended(path: EffectPath, at_ms: u64, outcome: Outcome) -> Self {
        let (stdout_tail, stderr_tail, session, files) = Default::default();
        Self::EffectEnded { path, started_ms: at_ms, at_ms, outcome, stdout_tail, stderr_tail, session, files }
    }
}

/// What a tool server holds after a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ToolSession {
    /// The session with this id has state that later calls depend on.
    Open(String),
    /// No later call depends on it.
    Stateless,
}

/// A file that a task produced. Nodes store its content outside of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobFile {
    /// Its name, without a folder or control characters. Several files of a job may have the same name.
    pub name: String,
    /// Its media type, as the tool reported it.
    pub media_type: String,
    /// Its size in bytes.
    pub size: u64,
    /// The SHA-256 of its content, in hexadecimal.
    pub sha256: String,
    /// Whether a majority of the site's voters stores it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replicated: bool,
    /// How long the workflow wants to keep it, milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_ms: Option<u64>,
}

/// The result or error of an effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// The result.
    Ok(Value),
    /// The error. The interpreter adds the instance.
    Err(ErrorObject),
}

/// An error as defined by the DSL: RFC 7807 with the DSL's types.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorObject {
    /// Type URI. [`ErrorObject::standard`] creates those of the DSL.
    #[serde(rename = "type")]
    pub type_uri: String,
    /// HTTP-like status.
    pub status: u16,
    /// JSON pointer of the task that raised it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// Short summary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// Description of this occurrence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The HTTP response that caused it. Jobs pinned to a version before [`RESPONSES_SINCE`] ignore it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response: Option<Box<ErrorResponse>>,
}

/// The interpreter version from which errors contain their HTTP response.
pub const RESPONSES_SINCE: u32 = 6;

/// An HTTP response with an error status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ErrorResponse {
    /// Selected headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The body, if it is JSON and small.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Value>,
    /// How long the server asks to wait before the next request, milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
}

impl ErrorResponse {
    /// The response as a member of `$error`.
    pub(super) fn to_value(&self) -> Val {
        let headers = self.headers.iter().map(|(name, text)| (name.as_str(), Val::text(text.as_str())));
        let mut members = vec![("headers", Val::from_members(headers))];
        members.extend(self.content.as_ref().map(|content| ("content", Val::from(content))));
        let wait = self.retry_after_ms.and_then(|wait| i64::try_from(wait).ok());
        members.extend(wait.map(|wait| ("retryAfterMs", Val::Int(wait))));
        Val::from_members(members)
    }
}

/// Maximum length of one text of an error, such as its detail.
pub const ERROR_TEXT_BYTES_MAX: usize = 16 * 1024;
/// Maximum depth of the content of an error's response.
const CONTENT_DEPTH_MAX: u32 = 32;

impl ErrorObject {
    /// Base of the type URIs that Fleet emits. Three other bases are in use and are treated as equal.
    pub const TYPE_BASE: &'static str = "https://serverlessworkflow.io/spec/1.0.0/errors/";

    /// Its title and detail, or its type if it has neither.
    pub fn summary(&self) -> String {
        let parts = [&self.title, &self.detail].into_iter().flatten().filter(|part| !part.is_empty());
        let parts: Vec<&str> = parts.map(String::as_str).collect();
        if parts.is_empty() { self.type_uri.clone() } else { parts.join(": ") }
    }

    /// An error of the DSL's standard type `slug` (such as `communication`).
    pub fn standard(slug: &str, status: u16, title: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            type_uri: format!("{}{slug}", Self::TYPE_BASE),
            status,
            instance: None,
            title: Some(title.into()),
            detail: Some(detail.into()),
            response: None,
        }
    }

    /// Whether it has the standard type `lost`.
    pub fn is_lost(&self) -> bool {
        self.type_uri.strip_prefix(Self::TYPE_BASE) == Some("lost")
    }

    /// The error of a job whose interpreter exceeded its time limit ([`Event::Overrun`]).
    pub fn overrun() -> Self {
        let error = Self::standard("runtime", 500, "Runtime Error", "the interpreter took too long");
        Self { instance: Some("/".to_owned()), ..error }
    }

    /// Truncates the texts of the error to [`ERROR_TEXT_BYTES_MAX`], and removes larger or deeply nested content.
    #[must_use]
    pub fn bounded(mut self) -> Self {
        let optional = [&mut self.instance, &mut self.title, &mut self.detail];
        for text in optional.into_iter().flatten().chain([&mut self.type_uri]) {
            text.truncate(cut(text, ERROR_TEXT_BYTES_MAX).len());
        }
        if let Some(response) = &mut self.response {
            let fits = |content: &Value| {
                Val::from(content).depth() <= CONTENT_DEPTH_MAX && content.to_string().len() <= ERROR_TEXT_BYTES_MAX
            };
            response.content.take_if(|content| !fits(content));
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_truncated_between_characters() {
        let detail = format!("x{}", "é".repeat(ERROR_TEXT_BYTES_MAX));
        let error = ErrorObject::standard("runtime", 500, "title", detail.clone()).bounded();
        let cut = error.detail.clone().expect("a detail");
        assert_eq!(cut.len(), ERROR_TEXT_BYTES_MAX - 1, "a character of two bytes does not fit in the last one");
        assert!(detail.starts_with(&cut));
        assert_eq!(error.clone().bounded(), error);
        assert_eq!(error.title.as_deref(), Some("title"));
    }

    #[test]
    fn large_or_deep_content_is_removed() {
        let nested = |depth: u32| (0..depth).fold(Value::Null, |inner, _| Value::Array(vec![inner]));
        let large = Value::from("x".repeat(ERROR_TEXT_BYTES_MAX));
        for (content, stays) in [(nested(8), true), (nested(CONTENT_DEPTH_MAX + 1), false), (large, false)] {
            let response = Some(Box::new(ErrorResponse { content: Some(content), ..ErrorResponse::default() }));
            let error = ErrorObject { response, ..ErrorObject::standard("runtime", 500, "t", "d") }.bounded();
            assert_eq!(error.response.is_some_and(|response| response.content.is_some()), stays);
        }
    }
}
