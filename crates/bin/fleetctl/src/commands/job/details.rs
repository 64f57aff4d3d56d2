//! `job get` for people: the job, its failed attempts and its tasks.

use fleet_core::{Clock, SystemClock};
use fleet_operations::jobs::views::{FailedAttempt, Job, Resolution};
use fleet_operations::words;
use serde_json::Value;

use super::listing::took;
use crate::commands::follow::{summary, trace, why};
use crate::{history, render};

/// The properties, failed attempts and tasks of `job`.
pub(super) fn details(job: &Job) -> String {
    let compact = |value: &Value| (!value.is_null()).then(|| value.to_string());
    let rows = [
        ("job", job.job_id.clone()),
        ("workflow", Some(job.workflow.clone())),
        ("site", Some(job.site.clone())),
        ("state", Some(words::state(&job.state))),
        ("retry of", job.retry_of.clone()),
        ("continued from", job.continued_from.clone()),
        ("continued as", job.continued_as.clone()),
        ("current job", job.current_job.clone()),
        ("parent", job.parent.clone()),
        ("unfinished below", job.unfinished_descendants.map(|count| count.to_string())),
        ("queue", job.queue.clone().filter(|queue| queue != "default")),
        ("reference", job.reference.clone()),
        ("row", job.row.as_ref().map(ToString::to_string)),
        ("schedule", job.schedule.clone()),
        ("scheduled for", job.scheduled_at.clone()),
        ("principal", job.principal.clone()),
        ("reason", why(job)),
        ("decision", job.resolution.as_ref().map(decision)),
        ("node", job.node.as_ref().map(|node| format!("{node} (attempt {})", job.attempt))),
        ("created", job.created_at.clone()),
        ("not before", job.not_before.clone()),
        ("deadline", job.deadline.clone()),
        ("started", job.started_at.clone()),
        ("ended", job.ended_at.clone()),
        ("journal deleted", job.deleted_at.clone()),
        ("took", took(job, SystemClock.now())),
        ("input", compact(&job.input)),
        ("output", compact(&job.output)),
        ("workflow state", job.workflow_state.as_ref().map(Value::to_string)),
    ];
    let progress = job.progress.iter().map(|progress| ("progress", render::one_line(&progress.to_string())));
    let rows: Vec<_> = rows.into_iter().filter_map(|(name, value)| Some((name, value?))).chain(progress).collect();
    let mut text = render::list(&rows);
    if let Some(trace) = trace(&job.error) {
        text.push_str("\n\n");
        text.push_str(trace);
    }
    if !job.failed_attempts.is_empty() {
        text.push_str("\n\n");
        text.push_str(&attempts(&job.failed_attempts));
    }
    if !job.tasks.is_empty() {
        text.push_str("\n\n");
        text.push_str(&history::tasks(&job.tasks));
    }
    text
}

fn decision(Resolution { kind, by, note, retried_as, .. }: &Resolution) -> String {
    let job = retried_as.as_ref().map(|job| format!(" as {job}")).unwrap_or_default();
    let note = note.as_ref().map(|note| format!(": {note}")).unwrap_or_default();
    format!("{kind}{job} by {by}{note}")
}

/// A table of the attempts that failed before the current or last one.
fn attempts(attempts: &[FailedAttempt]) -> String {
    let rows = attempts.iter().map(|attempt| {
        let (node, error) = (attempt.node.clone().unwrap_or_default(), summary(&attempt.error).unwrap_or_default());
        vec![attempt.number.to_string(), render::minute(attempt.at.as_deref()), node, error]
    });
    render::table(&["FAILED ATTEMPT", "AT UTC", "NODE", "ERROR"], rows)
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn stack_trace_follows_the_properties() {
        let trace = "TypeError: no\n    at a.ts:4:65";
        let error =
            serde_json::json!({"status": 500, "title": "TypeError", "detail": format!("no (a.ts:4)\n\n{trace}")});
        let text = details(&Job { error, node: Some("one".to_owned()), ..Job::default() });
        assert!(text.ends_with(&format!("TypeError: no (a.ts:4)\nnode      one (attempt 0)\n\n{trace}")), "{text}");
    }

    #[test]
    fn retried_job_shows_its_failures_and_the_decision() {
        let error = br#"{"type":"t","status":503,"title":"Communication Error","detail":"it is down"}"#.to_vec();
        let attempt = v1::FailedAttempt { number: 1, node: "node-1".to_owned(), at_ms: 1_000, error };
        let retried_as = vec![1; 16];
        let resolution = v1::Resolution {
            kind: "retried".to_owned(),
            by: "operator".to_owned(),
            retried_as,
            ..v1::Resolution::default()
        };
        let mut job = v1::Job {
            queue: "orders".to_owned(),
            reference: "order-17".to_owned(),
            failed_attempts: vec![attempt],
            resolution: Some(resolution),
            ..v1::Job::default()
        };
        let text = details(&Job::from(&job));
        for part in
            ["orders", "order-17", "Communication Error: it is down", "retried as 01010101-0101-0101-0101-010101010101"]
        {
            assert!(text.contains(part), "{part} is missing in:\n{text}");
        }
        job.queue = "default".to_owned();
        assert!(!details(&Job::from(&job)).contains("queue"), "the default queue is not worth a line");
    }
}
