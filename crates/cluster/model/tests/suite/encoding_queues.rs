//! The bytes of commands and records about queues; see `encoding`.

use fleet_core::{Fence, Timestamp};
use fleet_model::command::Action;
use fleet_model::jobs::command::Next;
use fleet_model::jobs::record::{Job, Reason};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{
    FailedAttempt, Queue, QueueCounters, QueueRules, Rate, Resolution, ResolutionKind, Retries, RetryStart,
    ScheduledBy, Terms, TermsUse, retried,
};
use fleet_store::Content;

use crate::encoding::{check_commands, check_in};
use crate::test_site::{job_id, node_id, record, submission};

const COMMANDS: &str = include_str!("fixtures/commands-queues.txt");
const RECORDS: &str = include_str!("fixtures/records-queues.txt");

fn retries() -> Retries {
    Retries {
        max: 3,
        delay_ms: 60_000,
        backoff_percent: 200,
        delay_max_ms: 3_600_000,
        jitter_percent: 10,
        from: RetryStart::Beginning,
    }
}

fn rules() -> QueueRules {
    QueueRules {
        workflow: Some("shop/pay".to_owned()),
        priority: Some(15),
        retries: retries(),
        running_max: Some(5),
        per_workflow_max: Some(2),
        key: Some("${ .customer }".to_owned()),
        per_key_max: Some(1),
        rate: Some(Rate { count: 100, per_ms: 60_000 }),
        aging_ms: Some(600_000),
        start_within_ms: Some(1_000),
        run_max_ms: Some(2_000),
        lease_ms: Some(3_000),
        ..QueueRules::default()
    }
}

fn terms() -> Terms {
    Terms {
        queue: "q".to_owned(),
        reference: Some("order-7".to_owned()),
        key: Some("ann".to_owned()),
        retries: retries(),
        not_before: Some(Timestamp(1)),
        start_by: Some(Timestamp(2)),
        end_by: Some(Timestamp(3)),
        run_max_ms: Some(4),
        schedule: Some(ScheduledBy { schedule: "daily".to_owned(), tick: 300 }),
    }
}

fn resolution(kind: ResolutionKind) -> Resolution {
    Resolution { kind, by: "ann".to_owned(), at: Timestamp(300), note: "paid".to_owned() }
}

#[test]
fn queue_commands_keep_their_bytes() {
    let (name, job, resolution) = (|| "q".to_owned(), job_id(1), resolution(ResolutionKind::Retried(job_id(2))));
    let commands = [
        ("put", QueueCommand::Put { name: name(), rules: rules(), is_new: true }),
        ("put-default", QueueCommand::Put { name: name(), rules: QueueRules::default(), is_new: false }),
        ("pause", QueueCommand::Pause { name: name(), is_paused: true }),
        ("delete", QueueCommand::Delete { name: name() }),
        ("submit", QueueCommand::Submit { submission: submission(1), terms: terms(), kept_records: Some(3) }),
        ("resolve", QueueCommand::Resolve { job, resolution }),
    ];
    let mut actions: Vec<_> =
        commands.into_iter().map(|(name, command)| (name, Action::Queue(Box::new(command)))).collect();
    let fault = Next::Fault { error: Content::inline("{}"), failed: Some(3) };
    actions.push(("record-fault", record(job, Fence::mint(2, 300, 4), 2, &[], fault)));
    check_commands(COMMANDS, actions);
}

#[test]
fn queue_records_keep_their_bytes() {
    let queue = Queue { rules: rules(), is_paused: true, created_at: Timestamp(300), changed_at: Timestamp(400) };
    check_in(RECORDS, "queue", &queue);
    check_in(RECORDS, "counters", &QueueCounters { jobs: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 300] });
    check_in(RECORDS, "terms", &terms());
    check_in(RECORDS, "terms-default", &Terms::default());
    let (held_since, due) = (Some(Timestamp(300)), Some(Timestamp(400)));
    check_in(RECORDS, "terms-use", &TermsUse { failures: 2, ran_ms: 500, held_since, due });
    let failed = FailedAttempt { node: Some(node_id(1)), at: Timestamp(300), error: Content::inline("{}") };
    check_in(RECORDS, "failed-attempt", &failed);
    for (name, kind) in [
        ("resolved", ResolutionKind::Resolved),
        ("discarded", ResolutionKind::Discarded),
        ("retried-by", ResolutionKind::Retried(job_id(2))),
    ] {
        check_in(RECORDS, name, &resolution(kind));
    }
    check_in(RECORDS, "retried", &retried(Some(3), Timestamp(5)).unwrap());
    let due = Timestamp(300);
    let reasons = [
        ("retry-awaited", Reason::RetryAwaited { error: "no".to_owned(), attempt: 2, attempts_max: 4, due }),
        ("attempts-failed", Reason::AttemptsFailed { attempts: 4 }),
        ("error-repeats", Reason::ErrorRepeats { attempt: 1, attempts_max: 4 }),
        ("not-started", Reason::NotStarted { due }),
        ("not-ended", Reason::NotEnded { due }),
        ("ran-too-long", Reason::RanTooLong { max_ms: 300 }),
    ];
    for (name, reason) in reasons {
        check_in(RECORDS, name, &Job { reason: Some(reason), ..Job::queued(1, 10, Timestamp(1)) });
    }
    assert_eq!(RECORDS.lines().count(), 16, "a fixture without a test");
}
