//! The bodies of OTLP/HTTP requests in JSON. Pure.
//!
//! The specification differs from the usual JSON form of protocol buffers: ids are hexadecimal, and enums are numbers.

use std::sync::Arc;

use fleet_core::{JobId, Timestamp};
use serde_json::{Value, json};

use super::Origin;
use crate::traces::{Span, SpanId};
use crate::{Level, Line};

const KIND_INTERNAL: u8 = 1;
const KIND_CLIENT: u8 = 3;
const STATUS_ERROR: u8 = 2;

/// An `ExportLogsServiceRequest`. Lines about a job belong to its trace.
pub fn logs(origin: &Origin, lines: &[Arc<Line>]) -> Value {
    let records: Vec<Value> = lines.iter().map(|line| record(line)).collect();
    json!({ "resourceLogs": [{ "resource": resource(origin), "scopeLogs": [{ "scope": scope(), "logRecords": records }] }] })
}

/// An `ExportTraceServiceRequest`.
pub fn traces(origin: &Origin, spans: &[Span]) -> Value {
    let spans: Vec<Value> = spans.iter().map(span).collect();
    json!({ "resourceSpans": [{ "resource": resource(origin), "scopeSpans": [{ "scope": scope(), "spans": spans }] }] })
}

fn record(line: &Line) -> Value {
    let severity = match line.level {
        Level::Trace => 1,
        Level::Debug => 5,
        Level::Info => 9,
        Level::Warn => 13,
        Level::Error => 17,
    };
    let fields = line.fields.iter().map(|(name, value)| attribute(name, value));
    let attributes: Vec<Value> = fields.chain([attribute("fleet.target", &line.target.as_str().into())]).collect();
    let mut record = json!({
        "timeUnixNano": nanoseconds(line.at),
        "observedTimeUnixNano": nanoseconds(line.at),
        "severityNumber": severity,
        "severityText": line.level.as_str(),
        "body": { "stringValue": line.message },
        "attributes": attributes,
    });
    if let Some(job) = line.job() {
        record["traceId"] = trace_id(job).into();
        record["spanId"] = SpanId::of_job(job).to_string().into();
    }
    record
}

fn span(span: &Span) -> Value {
    let attributes: Vec<Value> = span.attributes.iter().map(|(name, value)| attribute(name, value)).collect();
    let mut object = json!({
        "traceId": trace_id(span.job),
        "spanId": span.id.to_string(),
        "name": span.name,
        "kind": if span.is_call { KIND_CLIENT } else { KIND_INTERNAL },
        "startTimeUnixNano": nanoseconds(span.start),
        "endTimeUnixNano": nanoseconds(span.end),
        "attributes": attributes,
    });
    if let Some(parent) = span.parent {
        object["parentSpanId"] = parent.to_string().into();
    }
    if let Some(error) = &span.error {
        object["status"] = json!({ "code": STATUS_ERROR, "message": error });
    }
    if let Some(child) = span.child {
        object["links"] = json!([{ "traceId": trace_id(child), "spanId": SpanId::of_job(child).to_string() }]);
    }
    object
}

fn resource(origin: &Origin) -> Value {
    let texts = [
        ("service.name", origin.service.as_deref().unwrap_or("fleet")),
        ("service.version", env!("CARGO_PKG_VERSION")),
        ("service.instance.id", origin.node.as_str()),
        ("fleet.site", origin.site.as_str()),
    ];
    json!({ "attributes": texts.map(|(name, text)| attribute(name, &text.into())) })
}

fn scope() -> Value {
    json!({ "name": "fleetd", "version": env!("CARGO_PKG_VERSION") })
}

fn attribute(name: &str, value: &Value) -> Value {
    let value = match value {
        Value::Bool(value) => json!({ "boolValue": value }),
        Value::Number(number) if number.is_i64() => json!({ "intValue": number.to_string() }),
        Value::String(text) => json!({ "stringValue": text }),
        other => json!({ "stringValue": other.to_string() }),
    };
    json!({ "key": name, "value": value })
}

/// The id of a job is also that of its trace.
fn trace_id(job: JobId) -> String {
    job.0.simple().to_string()
}

/// Numbers with 64 bits are strings.
fn nanoseconds(time: Timestamp) -> String {
    time.0.saturating_mul(1_000_000).to_string()
}
