//! The result envelope of Demon: the outcome of an operation, with what is known about it.
//!
//! Fleet fills in only some members. The others are here because the schema also judges the envelopes of other programs.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

/// The outcome of an operation, with its messages, figures and origin.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(title = "Result envelope", deny_unknown_fields)]
pub struct Envelope {
    /// The outcome.
    pub result: Outcome,
    /// Messages for people.
    #[serde(default)]
    pub diagnostics: Vec<Diagnostic>,
    /// Proposed next steps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suggestions: Vec<Suggestion>,
    /// Figures about the operation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<Metrics>,
    /// The origin of the result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provenance: Option<Provenance>,
}

impl Envelope {
    /// The envelope of an operation that has returned `data`.
    pub fn success(data: Value) -> Self {
        Self::of(Outcome { success: true, data: Some(data), error: None })
    }

    /// The envelope of an operation that has failed.
    pub fn failure(code: Option<String>, message: String) -> Self {
        Self::of(Outcome { success: false, data: None, error: Some(Fault { code, message, details: None }) })
    }

    fn of(result: Outcome) -> Self {
        Self { result, diagnostics: Vec::new(), suggestions: Vec::new(), metrics: None, provenance: None }
    }

    /// The same with the duration of the operation.
    #[must_use]
    pub fn took(self, total_ms: Option<u64>) -> Self {
        let duration = Some(Duration { total_ms: total_ms.map(Into::into), phases: None });
        Self { metrics: Some(Metrics { duration, ..Metrics::default() }), ..self }
    }

    /// The same with a further message.
    #[must_use]
    pub fn noting(mut self, level: Level, message: String) -> Self {
        self.diagnostics.push(Diagnostic { level, message, timestamp: None, source: None, context: None });
        self
    }
}

/// Whether an operation has worked, and what came of it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Outcome {
    /// Whether it has worked.
    success: bool,
    /// What it has returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<Value>,
    /// Why it has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Fault>,
}

/// The cause of a failure.
#[derive(Clone, Debug, JsonSchema, Serialize)]
struct Fault {
    /// A word for programs.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<String>,
    /// A text for people.
    message: String,
    /// Further facts.
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<Map<String, Value>>,
}

/// A message for people.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
pub struct Diagnostic {
    level: Level,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "date-time"))]
    timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    source: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<Map<String, Value>>,
}

/// The weight of a message.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "with comments, the schema would not be a plain list of words")]
pub enum Level {
    Debug,
    Info,
    Warning,
    Error,
    Fatal,
}

/// A proposed next step.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
pub struct Suggestion {
    #[serde(rename = "type")]
    #[schemars(extend("enum" = ["action", "modification", "configuration", "optimization"]))]
    kind: String,
    description: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    patch: Option<Vec<Patch>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["low", "medium", "high", "critical"]))]
    priority: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rationale: Option<String>,
}

impl Suggestion {
    /// The advice to do what `description` says.
    pub fn action(description: String) -> Self {
        Self { kind: "action".to_owned(), description, patch: None, priority: None, rationale: None }
    }
}

/// An operation of JSON Patch, RFC 6902.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
struct Patch {
    #[schemars(extend("enum" = ["add", "remove", "replace", "move", "copy", "test"]))]
    op: String,
    path: String,
    value: Option<Value>,
    from: Option<String>,
}

/// Figures about an operation.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
pub struct Metrics {
    #[serde(skip_serializing_if = "Option::is_none")]
    duration: Option<Duration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resources: Option<Resources>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counters: Option<BTreeMap<String, i64>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    runtime: Option<Map<String, Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("additionalProperties" = { "type": ["number", "object"] }))]
    counts: Option<Map<String, Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    custom: Option<Map<String, Value>>,
}

/// Times in milliseconds.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
struct Duration {
    #[serde(skip_serializing_if = "Option::is_none")]
    total_ms: Option<serde_json::Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    phases: Option<BTreeMap<String, f64>>,
}

/// What an operation has used.
#[derive(Clone, Debug, JsonSchema, Serialize)]
struct Resources {
    memory_bytes: Option<i64>,
    cpu_percent: Option<f64>,
    io_operations: Option<i64>,
}

/// The origin of a result.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
pub struct Provenance {
    source: Option<System>,
    #[schemars(extend("format" = "date-time"))]
    timestamp: Option<String>,
    trace_id: Option<String>,
    span_id: Option<String>,
    parent_span_id: Option<String>,
    chain: Option<Vec<Step>>,
}

/// A program.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
struct System {
    system: String,
    version: Option<String>,
    instance: Option<String>,
}

/// A station on the way of a result.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(deny_unknown_fields)]
struct Step {
    step: String,
    #[schemars(extend("format" = "date-time"))]
    timestamp: String,
    actor: Option<String>,
    signature: Option<String>,
}
