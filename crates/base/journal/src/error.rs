//! The errors of tasks and jobs, and what an error tells about the effect that caused it.

use std::collections::BTreeMap;

use fleet_core::text::cut;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::depth;
use crate::trace::split_trace;

/// An error as defined by the DSL: RFC 7807 with the DSL's types.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorObject {
    /// The URI of its type.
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
    /// The HTTP response that caused it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response: Option<Box<ErrorResponse>>,
    /// The exception that the function of a step has raised. It is only for the workflow function of the same job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub exception: Option<Box<Exception>>,
    /// Whether the call or job may have had an effect, whatever its status says.
    #[serde(default, rename = "mayHaveEffect", skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub may_have_effect: bool,
    /// Whether a call that may have had an effect has got no answer. Only a `catch` that names such an error handles it.
    #[serde(default, rename = "unanswered", skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub is_unanswered: bool,
    /// Whether the job has stopped at a step that may have had its effect, and does not run again without an operator's decision.
    #[serde(default, rename = "needsChoice", skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub needs_choice: bool,
}

/// An exception in Python or TypeScript.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Exception {
    /// Its text, without a place or a stack trace.
    pub message: String,
    /// The names of its class and of the base classes.
    pub classes: Vec<String>,
    /// An object with its own attributes.
    pub data: Value,
    /// The HTTP status that it reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// The exceptions that it wraps or groups, or during whose handling it was raised.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
}

/// An exception that has led to another one. It has no free text, which could contain a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cause {
    /// The names of its class and of the base classes.
    pub classes: Vec<String>,
    /// The code of an error of Node.js, such as `ECONNRESET`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The HTTP status that it reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
}

impl Cause {
    /// Whether a usual client of Python or Node.js says with it that a request has got no complete response from its server.
    fn is_broken_exchange(&self) -> bool {
        let is_a = |names: &[&str]| self.classes.iter().any(|own| names.contains(&own.as_str()));
        let is_broken = is_a(&BROKEN_CLASSES)
            || self.code.as_deref().is_some_and(|code| BROKEN_CODES.contains(&code))
            || self.status.is_some_and(is_of_gateway);
        is_broken && !is_a(&REFUSED_CLASSES)
    }
}

/// The classes of exceptions for a lost connection or a timeout.
const BROKEN_CLASSES: [&str; 8] = [
    "AbortError",
    "ClientConnectionError",
    "ClientPayloadError",
    "ConnectionError",
    "IncompleteRead",
    "Timeout",
    "TimeoutError",
    "TransportError",
];
/// Their subclasses for a connection that was never made.
const REFUSED_CLASSES: [&str; 2] = ["ConnectError", "ConnectionRefusedError"];
/// The codes of Node.js for a lost connection or a timeout.
const BROKEN_CODES: [&str; 7] = [
    "ECONNABORTED",
    "ECONNRESET",
    "EPIPE",
    "ETIMEDOUT",
    "UND_ERR_BODY_TIMEOUT",
    "UND_ERR_HEADERS_TIMEOUT",
    "UND_ERR_SOCKET",
];

/// Whether a gateway says with this HTTP `status` that it has got no response.
const fn is_of_gateway(status: u16) -> bool {
    matches!(status, 502 | 504)
}

impl Exception {
    /// The packages stay well below these limits.
    fn is_within_limits(&self) -> bool {
        depth(&self.data) <= CONTENT_DEPTH_MAX
            && serde_json::to_vec(self).is_ok_and(|json| json.len() <= 2 * ERROR_TEXT_BYTES_MAX)
    }
}

/// An HTTP response with an error status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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

/// The bases of standard error types that are in use.
pub const TYPE_BASES: [&str; 4] = [
    ErrorObject::TYPE_BASE,
    "https://serverlessworkflow.io/dsl/errors/types/",
    "https://open-workflow-specification.org/spec/1.0.0/errors/",
    "https://open-workflow-specification.org/dsl/errors/types/",
];

/// Maximum length of one text of an error, such as its detail.
pub const ERROR_TEXT_BYTES_MAX: usize = 16 * 1024;
/// Maximum depth of the content of an error's response.
const CONTENT_DEPTH_MAX: u32 = 32;

impl ErrorObject {
    /// Base of the type URIs that Fleet emits. Three other bases are in use and are treated as equal.
    pub const TYPE_BASE: &'static str = "https://serverlessworkflow.io/spec/1.0.0/errors/";
    /// The title of the error with which a job stops before it repeats a step with another request.
    pub const CHOICE_TITLE: &'static str = "Choice needed";

    /// Whether it is an exception that says, itself or by a cause, that a request has got no response.
    pub fn is_broken_exchange(&self) -> bool {
        let Some(exception) = &self.exception else { return false };
        let own = Cause {
            classes: exception.classes.iter().chain(&self.title).cloned().collect(),
            code: exception.data["code"].as_str().map(str::to_owned),
            status: exception.status,
        };
        exception.message == "fetch failed" || exception.causes.iter().chain([&own]).any(Cause::is_broken_exchange)
    }

    /// Appends `advice`, which begins with a semicolon, to its detail, unless that ends with it.
    pub fn advise(&mut self, advice: &str) {
        let detail = self.detail.get_or_insert_default();
        if detail.is_empty() {
            detail.push_str(&self.type_uri);
        }
        if !detail.ends_with(advice) {
            detail.push_str(advice);
        }
    }

    /// Its title and detail, or its type if it has neither. The title of an HTTP error, such as `404 Not Found`, is left out
    /// if the detail repeats it.
    pub fn summary(&self) -> String {
        let is_repeated = |title: &&String| {
            title.starts_with(&format!("{} ", self.status))
                && self.detail.as_ref().is_some_and(|detail| detail.contains(title.as_str()))
        };
        let title = self.title.as_ref().filter(|title| !is_repeated(title));
        let parts = [title, self.detail.as_ref()].into_iter().flatten().filter(|part| !part.is_empty());
        let parts: Vec<&str> = parts.map(String::as_str).collect();
        if parts.is_empty() { self.type_uri.clone() } else { parts.join(": ") }
    }

    /// Its detail or its title. A detail with a stack trace is replaced by the exception's class and message.
    pub fn message(&self) -> Option<String> {
        match (self.detail.as_deref().map(split_trace), &self.title) {
            (Some((message, Some(_))), Some(title)) => Some(format!("{title}: {message}")),
            _ => self.detail.clone().or_else(|| self.title.clone()),
        }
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
            exception: None,
            may_have_effect: false,
            is_unanswered: false,
            needs_choice: false,
        }
    }

    /// Whether it has the standard type `lost`.
    pub fn is_lost(&self) -> bool {
        self.type_uri.strip_prefix(Self::TYPE_BASE) == Some("lost")
    }

    /// The error of a job whose interpreter exceeded its time limit ([`Event::Overrun`](crate::event::Event::Overrun)).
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
                depth(content) <= CONTENT_DEPTH_MAX && content.to_string().len() <= ERROR_TEXT_BYTES_MAX
            };
            response.content.take_if(|content| !fits(content));
        }
        self.exception.take_if(|exception| !exception.is_within_limits());
        self
    }
}

/// Replaces the base of a standard error type by [`ErrorObject::TYPE_BASE`].
pub fn canonical_type(type_uri: &str) -> String {
    let slug = TYPE_BASES.iter().find_map(|base| type_uri.strip_prefix(base));
    slug.map_or_else(|| type_uri.to_owned(), |slug| format!("{}{slug}", ErrorObject::TYPE_BASE))
}

/// Whether a call that ended with `error` may have had its effect. It had none if it was refused or never sent, and a
/// process or tool that reports an error has ended in a known way.
pub fn is_uncertain(error: &ErrorObject) -> bool {
    if error.may_have_effect {
        return true;
    }
    if error.response.is_some() {
        return is_of_gateway(error.status);
    }
    let is_unanswered = is_type(error, "communication") && error.status >= 499 && !is_unsent(error);
    is_type(error, "timeout") || error.is_lost() || is_unanswered
}

/// Whether a call ended with `error` before it reached its server.
pub fn is_unsent(error: &ErrorObject) -> bool {
    error.response.is_none() && matches!(error.title.as_deref(), Some("connection failed" | "secret not available"))
}

/// Whether `error` has this type of the DSL.
pub fn is_type(error: &ErrorObject, slug: &str) -> bool {
    canonical_type(&error.type_uri).strip_prefix(ErrorObject::TYPE_BASE) == Some(slug)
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
    fn message_has_no_stack_trace() {
        let message = |detail: &str| ErrorObject::standard("runtime", 500, "KeyError", detail).message();
        assert_eq!(message("'x' (a.py:3)\n\nTraceback:\n  File \"a.py\", line 3").unwrap(), "KeyError: 'x' (a.py:3)");
        assert_eq!(message("refused\n\nby the server").unwrap(), "refused\n\nby the server");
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
