//! Spans from journals, and the bodies of OTLP requests.

use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp, WorkflowName};
use fleet_logs::export::{Origin, otlp};
use fleet_logs::traces::{Span, SpanId, Trace};
use fleet_logs::{Level, Line};
use fleet_model::jobs::record::{Job, JobState};
use serde_json::{Value, json};

const JOB: JobId = JobId::from_bytes([0xab; 16]);
const CHILD: JobId = JobId::from_bytes([0xcd; 16]);

/// The spans of a job from 100 to 900 ms. Each record has the node that wrote it.
fn spans(state: JobState, records: &[(&str, Value)]) -> Vec<Span> {
    let (started_at, ended_at) = (records.first().map(|_| Timestamp(150)), Some(Timestamp(900)));
    let job = Job { state, started_at, ended_at, ..Job::queued(1, 10, Timestamp(100)) };
    let workflow = WorkflowName { namespace: "shop".to_owned(), name: "order".to_owned(), version: "1.0.0".to_owned() };
    let mut trace = Trace::new(JOB, &job, &workflow);
    for (node, event) in records {
        trace.add(&serde_json::from_value(event.clone()).expect("it is an event"), Some(node));
    }
    trace.finish()
}

fn call(path: &str, start_ms: u64, outcome: Value) -> Value {
    json!({ "event": "effectEnded", "path": path, "startedMs": start_ms, "atMs": start_ms + 50, "outcome": outcome })
}

/// Each span as `parent > name start-end`.
fn outline(spans: &[Span]) -> Vec<String> {
    let name = |id| spans.iter().find(|span| Some(span.id) == id).map_or("", |span| span.name.as_str());
    spans.iter().map(|span| format!("{} > {} {}-{}", name(span.parent), span.name, span.start.0, span.end.0)).collect()
}

#[test]
fn one_trace_covers_queue_retries_and_two_robots() {
    let failure = json!({ "err": { "type": "https://errors/communication", "status": 503, "detail": "private" } });
    let child = CHILD.to_string();
    let records = [
        ("a", json!({ "event": "started", "atMs": 150 })),
        ("a", call("/do/0/do/try/0/get%20it", 200, failure)),
        ("a", json!({ "event": "timerFired", "path": "/do/0/do/retry", "atMs": 300 })),
        ("b", call("/do/0/do/try~2/0/get%20it", 400, json!({ "ok": "private" }))),
        ("b", json!({ "event": "retried", "failed": null, "atMs": 500 })),
        ("b", json!({ "event": "started", "atMs": 600 })),
        ("b", json!({ "event": "childBegun", "path": "/do/1/sub", "atMs": 610, "job": child, "version": "1" })),
        ("b", json!({ "event": "childEnded", "path": "/do/1/sub", "atMs": 700, "job": child, "outcome": { "ok": 1 } })),
    ];
    let spans = spans(JobState::Completed, &records);
    let expected = [
        " > shop/order 100-900",
        "shop/order > queued 100-150",
        "shop/order > do 200-450",
        "do > get it 200-250",
        "get it > call 200-250",
        "do > wait 250-300",
        "do > get it 400-450",
        "get it > call 400-450",
        "shop/order > queued 500-600",
        "shop/order > sub 610-700",
        "sub > wait 610-700",
    ];
    assert_eq!(outline(&spans), expected);
    assert_eq!(spans.iter().map(|span| span.id.to_string()).collect::<BTreeSet<_>>().len(), spans.len());
    assert_eq!([4, 7].map(|call| spans[call].attributes[0].1.clone()), ["a", "b"]);
    assert_eq!((spans[4].error.as_deref(), spans[10].child), (Some("503 communication"), Some(CHILD)));
    assert!(!format!("{spans:?}").contains("private"));
}

#[test]
fn continued_job_has_no_spans_of_the_ended_one() {
    let continued = |at_ms: u64| json!({ "event": "continued", "job": CHILD.to_string(), "atMs": at_ms });
    let records = [
        ("a", continued(0)),
        ("a", json!({ "event": "started", "atMs": 10 })),
        ("a", call("/do/0/old", 20, json!({ "ok": 1 }))),
        ("a", continued(100)),
        ("a", call("/do/1/new", 200, json!({ "ok": 1 }))),
    ];
    let expected = ["shop/order > queued 100-150", "shop/order > new 200-250", "new > call 200-250"];
    assert_eq!(outline(&spans(JobState::Completed, &records))[1..], expected);
}

#[test]
fn job_that_never_ran_was_queued_until_its_end() {
    let spans = spans(JobState::TimedOut, &[]);
    assert_eq!(outline(&spans), [" > shop/order 100-900", "shop/order > queued 100-900"]);
    assert_eq!(spans[0].error.as_deref(), Some("timed_out"));
}

/// The specification requires hexadecimal ids, numbers for enums, strings for 64 bits, and keys in lowerCamelCase.
#[test]
fn bodies_follow_the_json_encoding_of_otlp() {
    let origin = Origin { node: "a".to_owned(), site: "plant".to_owned(), service: None };
    let (trace, root) = ("ab".repeat(16), SpanId::of_job(JOB).to_string());
    let text = |key: &str, text: &str| json!({ "key": key, "value": { "stringValue": text } });
    let failure = json!({ "err": { "type": "runtime", "status": 500 } });
    let spans = spans(JobState::Failed, &[("a", call("/do/0/x", 200, failure))]);
    let body = otlp::traces(&origin, &spans);
    assert_eq!(body["resourceSpans"][0]["resource"]["attributes"][0], text("service.name", "fleet"));
    let expected = json!({
        "traceId": trace, "spanId": spans[2].id.to_string(), "parentSpanId": spans[1].id.to_string(),
        "name": "call", "kind": 3, "startTimeUnixNano": "200000000", "endTimeUnixNano": "250000000",
        "attributes": [text("fleet.node", "a")], "status": { "code": 2, "message": "500 runtime" },
    });
    assert_eq!(body["resourceSpans"][0]["scopeSpans"][0]["spans"][2], expected);
    assert_eq!((root.len(), spans[0].id), (16, SpanId::of_job(JOB)));

    let mut line =
        Line { at: Timestamp(7), level: Level::Warn, target: "t".into(), message: "m".into(), ..Line::default() };
    line.fields.extend([("job".to_owned(), JOB.to_string().into()), ("count".to_owned(), 3.into())]);
    let count = json!({ "key": "count", "value": { "intValue": "3" } });
    let expected = json!({
        "timeUnixNano": "7000000", "observedTimeUnixNano": "7000000", "severityNumber": 13, "severityText": "WARN",
        "body": { "stringValue": "m" }, "attributes": [text("job", &JOB.to_string()), count, text("fleet.target", "t")],
        "traceId": trace, "spanId": root,
    });
    assert_eq!(otlp::logs(&origin, &[line.into()])["resourceLogs"][0]["scopeLogs"][0]["logRecords"][0], expected);
}
