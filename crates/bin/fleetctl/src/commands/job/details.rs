//! `job get` for people: the job, its failed attempts and its tasks.

use fleet_core::{Clock, SystemClock};
use fleet_operations::views;
use fleet_protocol::pb::v1;
use serde_json::Value;

use super::listing::took;
use crate::commands::follow::{why, words};
use crate::{history, render};

/// The properties, failed attempts and tasks of `job`.
pub(super) fn details(job: &v1::Job) -> String {
    let mut rows = vec![
        ("job", views::job_id(&job.job_id).unwrap_or_default()),
        ("workflow", job.workflow.clone()),
        ("site", job.site.clone()),
        ("state", job.state.clone()),
    ];
    let text = |text: &String| (!text.is_empty()).then(|| text.clone());
    let optional = [
        ("retry of", views::job_id(&job.retry_of)),
        ("parent", views::job_id(&job.parent)),
        ("queue", text(&job.queue).filter(|queue| queue != "default")),
        ("reference", text(&job.reference)),
        ("schedule", text(&job.schedule)),
        ("principal", text(&job.principal)),
        ("reason", why(job)),
        ("decision", job.resolution.as_ref().map(decision)),
        ("node", (!job.node.is_empty()).then(|| format!("{} (attempt {})", job.node, job.attempt))),
        ("created", views::time(job.created_ms)),
        ("not before", views::time(job.not_before_ms)),
        ("deadline", views::time(job.deadline_ms)),
        ("started", views::time(job.started_ms)),
        ("ended", views::time(job.ended_ms)),
        ("took", took(job, SystemClock.now())),
        ("input", compact(&job.input)),
        ("output", compact(&job.output)),
    ];
    rows.extend(optional.into_iter().filter_map(|(name, value)| value.map(|value| (name, value))));
    let mut text = render::list(&rows);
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

fn decision(resolution: &v1::Resolution) -> String {
    let mut text = resolution.kind.clone();
    if let Some(job) = views::job_id(&resolution.retried_as) {
        text.push_str(&format!(" as {job}"));
    }
    text.push_str(&format!(" by {}", resolution.by));
    if !resolution.note.is_empty() {
        text.push_str(&format!(": {}", resolution.note));
    }
    text
}

/// A table of the attempts that failed before the current or last one.
fn attempts(attempts: &[v1::FailedAttempt]) -> String {
    let rows = attempts.iter().map(|attempt| {
        let error = words(&attempt.error).unwrap_or_default();
        vec![attempt.number.to_string(), render::minute(attempt.at_ms), attempt.node.clone(), error]
    });
    render::table(&["FAILED ATTEMPT", "AT UTC", "NODE", "ERROR"], rows)
}

fn compact(bytes: &[u8]) -> Option<String> {
    match views::document(bytes) {
        Value::Null => None,
        value => Some(value.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let text = details(&job);
        for part in
            ["orders", "order-17", "Communication Error: it is down", "retried as 01010101-0101-0101-0101-010101010101"]
        {
            assert!(text.contains(part), "{part} is missing in:\n{text}");
        }
        job.queue = "default".to_owned();
        assert!(!details(&job).contains("queue"), "the default queue is not worth a line");
    }
}
