//! Queues, and the terms of their jobs: references, start times, time limits and decisions of operators.

use fleet_core::limits::TIME_LIMITS_PER_ENTRY_MAX;
use fleet_core::{Digest, GroupId, JobId, Timestamp};
use fleet_model::command::{Action, ManagedObject, Outcome, Refusal};
use fleet_model::fsm::Event;
use fleet_model::jobs::command::{Next, ReleaseCause, Submission};
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{JobState, Reason, StopCause};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::PeerSite;
use fleet_model::queues;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules, Resolution, ResolutionKind, Retries, Terms};
use fleet_model::queues::tables::{QUEUE_COUNTERS, TERMS};
use fleet_store::{Content, StateRead};

use crate::test_site::{
    TestSite, check_consistency, job_id, park, put_queue, record, session, submission, submit_with,
};

/// The rows of some jobs, written by the program before jobs could have terms.
const ROWS: &str = include_str!("fixtures/rows-without-terms.txt");

pub(crate) fn command(command: QueueCommand) -> Action {
    Action::Queue(Box::new(command))
}

pub(crate) fn put(name: &str, running_max: u32, is_new: bool) -> Action {
    let rules = QueueRules { running_max: Some(running_max), ..QueueRules::default() };
    command(QueueCommand::Put { name: name.to_owned(), rules, is_new })
}

pub(crate) fn pause(name: &str, is_paused: bool) -> Action {
    command(QueueCommand::Pause { name: name.to_owned(), is_paused })
}

pub(crate) fn delete(name: &str) -> Action {
    command(QueueCommand::Delete { name: name.to_owned() })
}

fn resolve(job: JobId, kind: ResolutionKind) -> Action {
    let resolution = Resolution { kind, by: "ann".to_owned(), at: Timestamp(7), note: "paid by hand".to_owned() };
    command(QueueCommand::Resolve { job, resolution })
}

/// Terms in the queue `q`.
fn terms() -> Terms {
    Terms { queue: "q".to_owned(), ..Terms::default() }
}

fn referenced(reference: &str) -> Terms {
    Terms { reference: Some(reference.to_owned()), ..terms() }
}

/// A site with the queue `q`.
fn site() -> TestSite {
    let mut site = TestSite::new();
    site.must(put_queue("q"));
    site
}

#[test]
fn queue_is_created_changed_paused_and_deleted() {
    let mut site = TestSite::new();
    let (object, name) = (ManagedObject::Queue, "q".to_owned());
    let unknown = Refusal::ObjectUnknown { object, name: name.clone() };
    assert_eq!(site.refused(pause("q", true)), unknown);
    assert_eq!(site.propose(put("q", 3, true)).events, [Event::QueueChanged { name: name.clone() }]);
    let created = queues::queue(&site.reader(), "q").unwrap().unwrap();
    assert_eq!(site.must(put("q", 3, true)), Outcome::Unchanged, "a repeat");
    assert_eq!(site.refused(put("q", 4, true)), Refusal::ObjectExists { object, name });
    site.must(pause("q", true));
    assert_eq!(site.must(pause("q", true)), Outcome::Unchanged);
    site.must(put("q", 4, false));
    let changed = queues::queue(&site.reader(), "q").unwrap().unwrap();
    assert_eq!((changed.rules.running_max, changed.is_paused), (Some(4), true));
    assert_eq!(changed.created_at, created.created_at);
    assert!(changed.changed_at > created.changed_at);
    site.must(delete("q"));
    assert!(queues::all(&site.reader()).unwrap().is_empty());
    assert_eq!(site.refused(delete("q")), unknown);
}

#[test]
fn default_queue_exists_without_a_row() {
    let mut site = TestSite::new();
    site.submit(1);
    site.must(submit_with(2, Terms::default()));
    assert_eq!(site.must(delete(DEFAULT_QUEUE)), Outcome::Unchanged);
    assert!(matches!(site.refused(put(DEFAULT_QUEUE, 1, true)), Refusal::ObjectExists { .. }));
    site.must(pause(DEFAULT_QUEUE, true));
    assert_eq!(queues::counters(&site.reader(), DEFAULT_QUEUE).unwrap().jobs[0], 2);
    assert_eq!(site.must(delete(DEFAULT_QUEUE)), Outcome::Done, "its jobs stay");
    assert!(queues::queue(&site.reader(), DEFAULT_QUEUE).unwrap().is_none());
    check_consistency(&site.reader());
}

#[test]
fn queue_with_unfinished_jobs_is_not_deleted() {
    let mut site = site();
    for number in 1..=2 {
        site.must(submit_with(number, terms()));
    }
    assert_eq!(site.refused(delete("q")), Refusal::QueueInUse { name: "q".to_owned(), jobs: 2 });
    for number in 1..=2 {
        site.must(Action::Stop { job: job_id(number), cause: StopCause::Cancel });
    }
    site.must(delete("q"));
    let reader = site.reader();
    let cancelled = |below| queues::jobs_in(&reader, "q", JobState::Cancelled, below, 9).unwrap();
    assert_eq!(cancelled(None), [(2, job_id(2)), (1, job_id(1))], "ended jobs keep its name, the newest first");
    assert_eq!(cancelled(Some(2)), [(1, job_id(1))]);
    check_consistency(&reader);
    drop(reader);
    assert!(matches!(site.refused(submit_with(3, terms())), Refusal::ObjectUnknown { .. }));
}

#[test]
fn reference_belongs_to_one_job() {
    let mut site = site();
    site.must(put_queue("other"));
    let first = job_id(1);
    assert_eq!(site.must(submit_with(1, referenced("a"))), Outcome::Submitted { job: first, created: true });
    let later = Terms { end_by: Some(Timestamp(900_000)), ..referenced("a") };
    assert_eq!(site.must(submit_with(1, later)), Outcome::Submitted { job: first, created: false }, "a repeat");
    assert_eq!(site.refused(submit_with(1, referenced("b"))), Refusal::JobConflict(first));
    let taken = Refusal::ReferenceTaken { queue: "q".to_owned(), reference: "a".to_owned(), job: first };
    assert_eq!(site.refused(submit_with(2, referenced("a"))), taken);
    site.must(submit_with(2, Terms { queue: "other".to_owned(), ..referenced("a") }));
    let retry = |number| {
        let mut submission = submission(number);
        submission.spec.retry_of = Some(first);
        command(QueueCommand::Submit { submission, terms: referenced("a"), kept_records: None })
    };
    assert_eq!(site.refused(retry(3)), taken, "it has not ended");
    site.must(Action::Stop { job: first, cause: StopCause::Cancel });
    assert_eq!(site.refused(submit_with(3, referenced("a"))), taken, "also after its end");
    site.must(retry(3));
    assert_eq!(queues::by_reference(&site.reader(), "q", "a").unwrap(), Some(job_id(3)));
    check_consistency(&site.reader());
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    assert_eq!(queues::by_reference(&site.reader(), "q", "a").unwrap(), Some(job_id(3)), "the retry keeps it");
    check_consistency(&site.reader());
}

#[test]
fn job_waits_in_its_queue_for_its_start_time() {
    let mut site = site();
    let due = Timestamp(site.now.0 + 1_000);
    let job = job_id(1);
    site.must(submit_with(1, Terms { not_before: Some(due), ..terms() }));
    let row = site.job(job);
    assert_eq!((row.state, row.wake_at, row.reason), (JobState::Queued, Some(due), Some(Reason::TimerRuns { due })));
    let assign = Action::Assign { job, attempt: 0, session: session(1, 1) };
    assert!(matches!(site.refused(assign), Refusal::WrongState { .. }), "a late scheduler cannot start it");
    site.must(Action::Stop { job, cause: StopCause::Pause });
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), None);
    site.must(Action::Resume { job });
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(due), "a pause does not start it earlier");
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 0, more: false });
    site.now = due;
    let applied = site.propose(Action::FireTimers);
    let queued = |event: &Event| {
        matches!(event, Event::JobChanged { from: Some(JobState::Queued), to: JobState::Queued, released: None, .. })
    };
    assert!(matches!(&applied.events[..], [event] if queued(event)), "the leader can place it: {:?}", applied.events);
    assert_eq!(site.job(job).wake_at, None);
    site.assign(job, 1, 1);
    check_consistency(&site.reader());
}

#[test]
fn job_that_does_not_start_in_time_is_dead_lettered() {
    let mut site = site();
    let due = Timestamp(site.now.0 + 1_000);
    let limited = || Terms { start_by: Some(due), ..terms() };
    for number in 1..=3 {
        site.must(submit_with(number, limited()));
    }
    let held = site.assign(job_id(2), 1, 1);
    let started = site.assign(job_id(3), 1, 1);
    site.must(record(job_id(3), started, 0, &["a"], Next::HandBack));
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(due));
    site.now = due;
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 1, more: false });
    let states = [1, 2, 3].map(|number| site.state(job_id(number)));
    assert_eq!(states, [JobState::DeadLettered, JobState::Assigned, JobState::Queued]);
    assert_eq!(site.job(job_id(1)).reason, Some(Reason::NotStarted { due }));
    site.must(Action::Release { job: job_id(2), fence: held, cause: ReleaseCause::Gone });
    site.must(Action::FireTimers);
    assert_eq!(site.state(job_id(2)), JobState::DeadLettered, "its robot did not start it");
    check_consistency(&site.reader());
}

#[test]
fn job_ends_at_its_deadline_in_every_state() {
    let mut site = site();
    let due = Timestamp(site.now.0 + 1_000);
    for number in 1..=4 {
        site.must(submit_with(number, Terms { end_by: Some(due), ..terms() }));
    }
    let [_, parked, running, cancelled] = [1, 2, 3, 4].map(job_id);
    let fences = [parked, running, cancelled].map(|job| site.assign(job, 1, 1));
    site.must(record(parked, fences[0], 0, &["a"], park(due.0 + 1_000_000)));
    site.must(Action::Stop { job: cancelled, cause: StopCause::Cancel });
    site.now = due;
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 3, more: false });
    let states = [1, 2, 3, 4].map(|number| site.state(job_id(number)));
    assert_eq!(states, [JobState::TimedOut, JobState::TimedOut, JobState::Stopping, JobState::Stopping]);
    assert_eq!(site.job(running).stop, Some(StopCause::TimeOut));
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), None, "it is stopped once");
    site.must(Action::Release { job: running, fence: fences[1], cause: ReleaseCause::Stopped });
    assert_eq!((site.state(running), site.job(running).reason), (JobState::TimedOut, Some(Reason::NotEnded { due })));
    check_consistency(&site.reader());
}

#[test]
fn run_time_counts_only_while_a_robot_has_the_job() {
    let mut site = site();
    let job = job_id(1);
    site.must(submit_with(1, Terms { run_max_ms: Some(100), ..terms() }));
    let fence = site.assign(job, 1, 1);
    let assigned_at = site.now.0;
    site.now = Timestamp(assigned_at + 59);
    site.must(record(job, fence, 0, &["a"], park(assigned_at + 5_000)));
    assert_eq!(queues::terms_use(&site.reader(), job).unwrap().ran_ms, 60);
    site.now = Timestamp(assigned_at + 5_000);
    site.must(Action::FireTimers);
    let fence = site.assign(job, 1, 2);
    let due = Timestamp(site.now.0 + 40);
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(due));
    site.now = due;
    site.must(Action::FireTimers);
    site.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
    assert_eq!((site.state(job), site.job(job).reason), (JobState::TimedOut, Some(Reason::RanTooLong { max_ms: 100 })));
    check_consistency(&site.reader());
}

#[test]
fn many_time_limits_are_enforced_by_several_entries() {
    let mut site = site();
    let due = Timestamp(site.now.0 + 1_000_000);
    let count = u32::try_from(TIME_LIMITS_PER_ENTRY_MAX).unwrap() + 3;
    for number in 0..count {
        let job = JobId::of_child(job_id(1), &number.to_string());
        let submission = Submission { job, ..submission(1) };
        let terms = Terms { start_by: Some(due), ..terms() };
        site.must(command(QueueCommand::Submit { submission, terms, kept_records: None }));
    }
    site.now = due;
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: count - 3, more: true });
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 3, more: false });
}

#[test]
fn manual_retry_continues_and_keeps_its_queue() {
    let mut site = site();
    let ended = job_id(1);
    site.must(submit_with(1, referenced("a")));
    let fence = site.assign(ended, 1, 1);
    site.must(record(ended, fence, 0, &["start", "a", "b"], Next::Fail { error: Content::inline("{}") }));
    let retry = |kept| {
        let mut submission = submission(2);
        submission.spec.retry_of = Some(ended);
        command(QueueCommand::Submit { submission, terms: referenced("a"), kept_records: Some(kept) })
    };
    assert_eq!(site.refused(retry(4)), Refusal::JournalGap { job: ended, length: 3 });
    for created in [true, false] {
        assert_eq!(site.must(retry(2)), Outcome::Submitted { job: job_id(2), created });
    }
    assert_eq!(site.job(job_id(2)).journal_length, 4);
    assert_eq!(queues::by_reference(&site.reader(), "q", "a").unwrap(), Some(job_id(2)));
    check_consistency(&site.reader());
}

#[test]
fn operator_decides_once_about_a_failed_job() {
    let mut site = site();
    let (failed, _) = site.job_in(1, JobState::Failed);
    let (lost, _) = site.job_in(2, JobState::DeadLettered);
    let (completed, _) = site.job_in(3, JobState::Completed);
    for job in [failed, lost] {
        site.must(resolve(job, ResolutionKind::Resolved));
        assert_eq!(site.must(resolve(job, ResolutionKind::Resolved)), Outcome::Unchanged);
        assert_eq!(site.refused(resolve(job, ResolutionKind::Discarded)), Refusal::JobResolved(job));
    }
    assert_eq!(queues::resolution(&site.reader(), lost).unwrap().unwrap().note, "paid by hand");
    assert!(matches!(site.refused(resolve(completed, ResolutionKind::Resolved)), Refusal::WrongState { .. }));
    assert_eq!(site.refused(resolve(job_id(9), ResolutionKind::Resolved)), Refusal::JobUnknown(job_id(9)));
    check_consistency(&site.reader());
}

#[test]
fn all_rows_of_a_job_with_terms_are_deleted() {
    let mut site = site();
    let empty = rows_by_table(&site);
    let retries = Retries { max: 1, ..Retries::default() };
    let end_by = Some(Timestamp(site.now.0 + 1_000_000));
    site.must(submit_with(1, Terms { retries, end_by, run_max_ms: Some(1_000_000), ..referenced("a") }));
    let error = Content::Blob { digest: Digest::of(b"large"), length: 70_000 };
    for session in 1..=2 {
        let fence = site.assign(job_id(1), 1, session);
        let length = site.job(job_id(1)).journal_length;
        site.must(record(job_id(1), fence, length, &["a"], Next::Fault { error: error.clone(), failed: Some(0) }));
    }
    site.must(resolve(job_id(1), ResolutionKind::Discarded));
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    assert_eq!(rows_by_table(&site), empty);
}

#[test]
fn job_of_a_queue_stays_at_its_site() {
    let mut site = site();
    site.must(submit_with(1, terms()));
    let to = PeerSite { group: GroupId::from_bytes([8; 16]), site: "plant".parse().unwrap() };
    let moving = Moving::Begin { job: job_id(1), generation: 0, to, because: String::new() };
    assert_eq!(site.refused(Action::Moving(moving)), Refusal::JobOfQueue(job_id(1)));
}

/// For each table except that of the site: its number, its number of rows, and their digest.
fn rows_by_table(site: &TestSite) -> String {
    let rows = site.rows();
    let tables = rows.chunk_by(|(first, _), (second, _)| first[16] == second[16]).filter(|rows| rows[0].0[16] != 1);
    let line = |rows: &[(Vec<u8>, Vec<u8>)]| {
        let bytes: Vec<u8> = rows.iter().flat_map(|(key, value)| [key.as_slice(), value.as_slice()].concat()).collect();
        format!("{} {} {}\n", rows[0].0[16], rows.len(), Digest::of(&bytes))
    };
    tables.map(line).collect()
}

/// During an upgrade, older members write the rows of these jobs too, so the fixture never changes.
#[test]
fn jobs_without_terms_have_the_same_rows_as_before() {
    let mut site = TestSite::new();
    for (number, state) in (1..).zip(JobState::ALL.into_iter().filter(|state| *state != JobState::Transferring)) {
        site.job_in(number, state);
    }
    let (waiting, _) = site.job_in(20, JobState::Waiting);
    site.must(Action::Deliver { job: waiting, event: Content::inline("{}") });
    let (running, fence) = site.job_in(21, JobState::Running);
    site.must(record(running, fence, 1, &["+x", "b"], Next::HandBack));
    let (parked, fence) = site.job_in(22, JobState::Running);
    site.must(record(parked, fence, 1, &["b"], park(site.now.0 + 50)));
    site.now = Timestamp(site.now.0 + 100);
    site.must(Action::FireTimers);
    let (paused, _) = site.job_in(23, JobState::Suspended);
    site.must(Action::Resume { job: paused });
    let late = site.job_in(24, JobState::Running).0;
    site.must(Action::Stop { job: late, cause: StopCause::TimeOut });
    let fence = site.job(late).assignment.unwrap().fence;
    site.must(Action::Release { job: late, fence, cause: ReleaseCause::Stopped });
    let found = rows_by_table(&site);
    assert_eq!(found, ROWS, "the fixture would be\n{found}");
    let reader = site.reader();
    assert!(reader.scan(&TERMS, &(), None, 1).unwrap().is_empty());
    assert!(reader.scan(&QUEUE_COUNTERS, &(), None, 1).unwrap().is_empty());
}
