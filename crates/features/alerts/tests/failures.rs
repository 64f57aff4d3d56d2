//! The rules about failed jobs.

use fleet_alerts::failures::{FailedJob, FailureRule, Failures, Subject};
use fleet_core::{JobId, Timestamp};
use fleet_model::jobs::record::JobState;

fn rule(kind: Subject, name: &str) -> FailureRule {
    let (name, receiver, by) = (name.to_owned(), "team".to_owned(), "ann".to_owned());
    FailureRule { kind, name, receiver, by, position: 10, notified_at: None, pause_ms: 0, times_seen: 0 }
}

fn job() -> FailedJob {
    FailedJob {
        id: JobId::generate(),
        state: JobState::DeadLettered,
        workflow: "shop/pay".to_owned(),
        queue: "orders".to_owned(),
        schedule: Some("day & night".to_owned()),
        reference: Some("INV-7".to_owned()),
        other_site: None,
    }
}

/// The second and the count of each message, if jobs fail in these `seconds`.
fn messages(seconds: &[u64]) -> Vec<(u64, u64)> {
    let (mut rule, mut waiting, mut sent) = (rule(Subject::Queue, "orders"), None, Vec::new());
    for second in 0..10_000 {
        let now = Timestamp(second * 1_000);
        if seconds.contains(&second) {
            waiting.get_or_insert_with(|| Failures::new(second, now)).add(&job());
        }
        if let Some(failures) = waiting.take_if(|_| rule.may_notify(now)) {
            rule = rule.notified(&failures, second, now);
            sent.push((second, failures.count));
        }
    }
    sent
}

#[test]
fn rule_matches_only_later_jobs_of_its_subject() {
    for (kind, name) in
        [(Subject::Workflow, "shop/pay"), (Subject::Queue, "orders"), (Subject::Schedule, "day & night")]
    {
        assert!(rule(kind, name).matches(&job(), 11), "{name}");
        assert!(!rule(kind, name).matches(&job(), 10) && !rule(kind, "other").matches(&job(), 11), "{name}");
    }
    assert!(!rule(Subject::Schedule, "orders").matches(&job(), 11));
}

#[test]
fn pauses_grow_while_jobs_fail_and_then_start_again() {
    let fast: Vec<u64> = (0..200).collect();
    assert_eq!(messages(&fast), [(0, 1), (10, 10), (50, 40), (210, 149)]);
    let slow = messages(&(0..200).map(|number| number * 20).collect::<Vec<_>>());
    assert_eq!((slow.len(), slow.iter().map(|(_, count)| count).sum::<u64>()), (9, 200), "{slow:?}");
    assert_eq!(messages(&[0, 1, 11, 5_000, 5_001]), [(0, 1), (10, 1), (50, 1), (5_000, 1), (5_010, 1)]);
}

#[test]
fn clock_that_was_ahead_delays_no_message() {
    let ahead = FailureRule { notified_at: Some(Timestamp(9_000)), pause_ms: 10_000, ..rule(Subject::Queue, "orders") };
    assert!(ahead.may_notify(Timestamp(1_000)) && !ahead.may_notify(Timestamp(9_001)));
}

#[test]
fn summary_describes_five_jobs_and_links_to_their_list() {
    let mut failures = Failures::new(11, Timestamp(0));
    (0..7).for_each(|_| failures.add(&job()));
    let notice =
        rule(Subject::Schedule, "day & night").notice(&failures, &vec!["no funds".to_owned(); 5], Timestamp(0));
    assert_eq!(notice.title, "7 jobs of schedule day & night have failed");
    assert_eq!(notice.page, "/jobs?schedule=day+%26+night");
    assert_eq!(notice.text.matches("Workflow: shop/pay (dead letter)\nReference: INV-7\nError: no funds").count(), 5);
    assert!(notice.text.ends_with("And 2 more."), "{}", notice.text);
}
