//! Failed jobs of queues: further attempts, and their end as dead letters.

use fleet_core::{Fence, JobId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::children::ChildState;
use fleet_model::jobs::command::{Next, ReleaseCause};
use fleet_model::jobs::record::{Ending, JobState, Reason, StopCause};
use fleet_model::jobs::{chains, children, queue};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{Resolution, ResolutionKind, Retries, RetryStart, Terms, retried, title_of};
use fleet_model::retries::attempts;
use fleet_model::retries::command::DraftCommand;
use fleet_model::retries::record::DraftPlan;
use fleet_model::{jobs, queues, since};
use fleet_store::Content;

use crate::chains::as_new;
use crate::children::{begins, child, leaves, records};
use crate::test_site::{TestSite, check_consistency, complete, job_id, put_queue, record, submission, submit_with};

const DELAY_MS: u64 = 1_000;

/// Two further attempts, from the failed task.
const RETRIES: Retries = Retries {
    max: 2,
    delay_ms: DELAY_MS,
    backoff_percent: 200,
    delay_max_ms: 60_000,
    jitter_percent: 0,
    from: RetryStart::FailedTask,
};

fn error() -> Content {
    Content::inline(r#"{"type":"communication","status":503,"title":"503 Service Unavailable"}"#)
}

fn fault(failed: Option<u32>) -> Next {
    Next::Fault { error: error(), failed }
}

/// A site on which job 1 runs in the queue `q`, with its fence.
fn running(retries: Retries) -> (TestSite, JobId, Fence) {
    let mut site = TestSite::new();
    site.must(put_queue("q"));
    site.must(submit_with(1, Terms { queue: "q".to_owned(), retries, ..Terms::default() }));
    let fence = site.assign(job_id(1), 1, 1);
    (site, job_id(1), fence)
}

impl TestSite {
    /// Waits for the next attempt of `job`, and assigns it.
    fn next_attempt(&mut self, job: JobId, session: u64) -> Fence {
        self.now = self.job(job).wake_at.unwrap_or(self.now);
        self.must(Action::FireTimers);
        self.assign(job, 1, session)
    }
}

#[test]
fn failed_task_runs_again_after_a_delay() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(record(job, fence, 0, &["start", "a", "+x", "-x", "+y"], fault(Some(3))));
    let row = site.job(job);
    let due = Timestamp(site.now.0 + DELAY_MS);
    assert_eq!((row.state, row.wake_at, row.ended_at), (JobState::Queued, Some(due), None));
    assert!(row.in_flight.is_empty(), "a stopped effect is not lost");
    let reason = format!("attempt 2 of 3 starts at {due}, after an error: 503 Service Unavailable");
    assert_eq!(row.reason.unwrap().to_string(), reason);
    let reader = site.reader();
    assert_eq!(jobs::journal(&reader, job, 5, 9).unwrap(), [retried(Some(3), site.now).unwrap()]);
    let attempts = queues::failed_attempts(&reader, job).unwrap();
    assert_eq!((attempts.len(), attempts[0].at, &attempts[0].error), (1, site.now, &error()));
    assert_eq!(queue::next_timer(&reader).unwrap(), Some(due));
    drop(reader);
    check_consistency(&site.reader());

    let fence = site.next_attempt(job, 2);
    site.must(record(job, fence, 6, &["b"], complete()));
    assert_eq!(site.state(job), JobState::Completed);
    assert_eq!(queues::failed_attempts(&site.reader(), job).unwrap().len(), 1, "its history stays");
    check_consistency(&site.reader());
}

#[test]
fn last_failed_attempt_ends_as_a_dead_letter() {
    let (mut site, job, mut fence) = running(RETRIES);
    for failures in 1..=3 {
        let length = site.job(job).journal_length;
        site.must(record(job, fence, length, &["a"], fault(Some(length))));
        assert_eq!(queues::terms_use(&site.reader(), job).unwrap().failures, failures);
        check_consistency(&site.reader());
        if failures < 3 {
            let delay_ms = site.job(job).wake_at.unwrap().0 - site.now.0;
            assert_eq!(delay_ms, DELAY_MS * u64::from(failures), "it doubles");
            fence = site.next_attempt(job, 1 + u64::from(failures));
        }
    }
    let row = site.job(job);
    assert_eq!((row.state, row.reason), (JobState::DeadLettered, Some(Reason::AttemptsFailed { attempts: 3 })));
    let reader = site.reader();
    assert_eq!(jobs::ending(&reader, job).unwrap(), Some(Ending::Error(error())));
    assert_eq!(queues::failed_attempts(&reader, job).unwrap().len(), 2, "the last error is the result");
}

#[test]
fn errors_that_would_repeat_end_the_job() {
    let fail = Next::Fail { error: error() };
    let ended = Some(Reason::ErrorRepeats { attempt: 1, attempts_max: 3 });
    for next in [fail.clone(), fault(None), fault(Some(1))] {
        let (mut site, job, fence) = running(RETRIES);
        site.must(record(job, fence, 0, &["a"], next));
        assert_eq!((site.state(job), site.job(job).reason), (JobState::DeadLettered, ended.clone()));
        assert_eq!(jobs::ending(&site.reader(), job).unwrap(), Some(Ending::Error(error())));
        check_consistency(&site.reader());
    }
    for next in [fail, fault(Some(0))] {
        let (mut site, job, fence) = running(Retries::default());
        site.must(record(job, fence, 0, &["a"], next));
        assert_eq!((site.state(job), site.job(job).reason), (JobState::Failed, None), "its queue has no retries");
        check_consistency(&site.reader());
    }
}

#[test]
fn job_without_terms_fails_as_before() {
    let rows = [Next::Fail { error: error() }, fault(Some(0)), fault(None)].map(|next| {
        let mut site = TestSite::new();
        let job = site.submit(1);
        let fence = site.assign(job, 1, 1);
        site.must(record(job, fence, 0, &["a", "+x"], next));
        assert_eq!(site.state(job), JobState::Failed);
        site.rows()
    });
    assert_eq!(rows[0], rows[1]);
    assert_eq!(rows[0], rows[2]);
}

#[test]
fn repeated_last_batch_is_no_second_failure() {
    let (mut site, job, fence) = running(RETRIES);
    let batch = record(job, fence, 0, &["a"], fault(Some(0)));
    site.must(batch.clone());
    let row = site.job(job);
    assert_eq!(site.must(batch.clone()), Outcome::Recorded { length: 1, state: JobState::Queued });
    assert_eq!(site.job(job), row);
    site.next_attempt(job, 2);
    assert_eq!(site.must(batch), Outcome::Recorded { length: 1, state: JobState::Assigned });
    assert_eq!(queues::terms_use(&site.reader(), job).unwrap().failures, 1);
}

#[test]
fn stopped_job_has_no_further_attempt() {
    let table = [
        (StopCause::Cancel, JobState::Cancelled),
        (StopCause::TimeOut, JobState::TimedOut),
        (StopCause::Pause, JobState::Suspended),
        (StopCause::Drain, JobState::Queued),
    ];
    for (cause, expected) in table {
        let (mut site, job, fence) = running(RETRIES);
        site.must(Action::Stop { job, cause });
        site.must(record(job, fence, 0, &["a"], fault(Some(0))));
        assert_eq!(site.state(job), expected, "{cause:?}");
        check_consistency(&site.reader());
        if expected == JobState::Suspended {
            site.must(Action::Resume { job });
            assert_eq!((site.state(job), site.job(job).wake_at), (JobState::Queued, None), "it starts now");
        }
    }
}

#[test]
fn operator_can_cancel_between_two_attempts() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(record(job, fence, 0, &["a"], fault(Some(0))));
    site.must(Action::Stop { job, cause: StopCause::Cancel });
    assert_eq!(site.state(job), JobState::Cancelled);
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), None);
    check_consistency(&site.reader());
}

#[test]
fn lost_robot_is_no_failed_attempt() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
    assert_eq!((site.state(job), site.job(job).wake_at), (JobState::Queued, None));
    assert_eq!(queues::terms_use(&site.reader(), job).unwrap().failures, 0);
}

#[test]
fn children_continue_unless_the_job_starts_from_the_beginning() {
    for (from, expected) in [(RetryStart::FailedTask, JobState::Queued), (RetryStart::Beginning, JobState::Cancelled)] {
        let (mut site, job, fence) = running(Retries { from, ..RETRIES });
        let [first, second] = ["/do/0/a", "/do/0/b"].map(|path| child(job, path, true));
        site.must(records(job, fence, 0, vec![begins(&first), begins(&second)], fault(Some(0))));
        assert_eq!(site.state(job), JobState::Queued);
        assert_eq!(site.state(first.job), expected, "{from:?}");
        let awaited = children::awaited(&site.reader(), job, ChildState::UnderWay, 9).unwrap().len();
        assert_eq!(awaited, if expected == JobState::Queued { 2 } else { 0 });
        let failed = Some(0).filter(|_| from == RetryStart::FailedTask);
        let journal = jobs::journal(&site.reader(), job, 2, 9).unwrap();
        assert_eq!(journal, [retried(failed, site.now).unwrap()]);
        check_consistency(&site.reader());
    }
}

#[test]
fn end_of_a_child_does_not_shorten_the_delay() {
    let (mut site, job, fence) = running(RETRIES);
    let child = child(job, "/do/0/a", true);
    site.must(records(job, fence, 0, vec![begins(&child)], fault(Some(0))));
    let due = site.job(job).wake_at;
    let fence = site.assign(child.job, 2, 1);
    site.must(record(child.job, fence, 0, &["a"], complete()));
    site.must(Action::Deliver { job, event: Content::inline("{}") });
    assert_eq!((site.state(job), site.job(job).wake_at), (JobState::Queued, due));
    check_consistency(&site.reader());
}

#[test]
fn reason_has_a_short_title() {
    assert_eq!(title_of(&error()), "503 Service Unavailable");
    assert_eq!(title_of(&Content::inline("{}")), "error");
    let long = format!(r#"{{"type":"x","status":500,"title":"{}"}}"#, "é".repeat(300));
    assert_eq!(title_of(&Content::inline(long.into_bytes())).chars().count(), 100);
}

#[test]
fn attempts_end_only_if_the_job_has_not_run_again() {
    let (mut site, job, fence) = running(RETRIES);
    let end = |attempt| Action::Queue(Box::new(QueueCommand::EndAttempts { job, attempt }));
    site.refused(end(1));
    site.must(record(job, fence, 0, &["start", "a"], fault(Some(1))));
    site.refused(end(0));

    site.must(end(1));
    assert_eq!(site.state(job), JobState::DeadLettered);
    assert_eq!(jobs::ending(&site.reader(), job).unwrap(), Some(Ending::Error(error())));
    check_consistency(&site.reader());
}

impl TestSite {
    /// Lets `parent` begin a child job, whose first call fails without an effect. Returns that job.
    fn begin_failing_child(&mut self, parent: JobId, fence: Fence) -> JobId {
        let child = child(parent, "/do/0/a", true);
        self.must(records(parent, fence, 0, vec![begins(&child)], Next::Continue));
        let child_fence = self.assign(child.job, 2, 1);
        let error = Content::inline(r#"{"type":"communication","status":503,"title":"connection failed"}"#);
        self.must(record(child.job, child_fence, 0, &["start"], Next::Fail { error }));
        child.job
    }

    /// Writes an empty draft for `job`, which retries `ended` and is job 2 or its child.
    fn draft_retry(&mut self, ended: JobId, job: JobId) {
        let definition = submission(2).spec.definition;
        let plan = DraftPlan { token: 7, root: job_id(2), ended, definition, interpreter: 9 };
        self.must(Action::Draft(Box::new(DraftCommand::Append { job, plan, from: 0, records: Vec::new() })));
    }

    /// Retries `ended` as job 2 with a draft.
    fn retry_with_draft(&mut self, ended: JobId) {
        let terms = queues::terms(&self.reader(), ended).expect("read the terms");
        let mut submission = submission(2);
        submission.spec.retry_of = Some(ended);
        self.draft_retry(ended, job_id(2));
        let begin = DraftCommand::Begin { submission, terms, token: 7, length: 0, is_only_retry: true };
        self.must(Action::Draft(Box::new(begin)));
    }

    /// Retries `ended` as job 2, and notes that with a second command.
    fn retry_with_note(&mut self, ended: JobId) {
        let retry = self.submit(2);
        let resolution = Resolution::of_operator(ResolutionKind::Retried(retry), self.now, String::new());
        self.must(Action::Queue(Box::new(QueueCommand::Resolve { job: ended, resolution })));
    }
}

#[test]
fn retry_of_a_child_ends_its_waiting_parent_once_the_gate_allows_it() {
    for (version, expected) in [(since::TIME - 1, JobState::Queued), (since::TIME, JobState::DeadLettered)] {
        for retry in [TestSite::retry_with_draft, TestSite::retry_with_note] {
            let (mut site, job, fence) = running(RETRIES);
            site.must(Action::Gate { version });
            let child = site.begin_failing_child(job, fence);
            site.must(records(job, fence, 1, vec![leaves(child)], fault(Some(1))));
            assert_eq!(site.state(job), JobState::Queued);

            retry(&mut site, child);
            assert_eq!(site.state(job), expected, "gate {version}");
            check_consistency(&site.reader());
        }
    }
}

#[test]
fn parent_that_fails_after_the_retry_of_its_child_has_no_further_attempt() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(Action::Gate { version: since::TIME });
    let child = site.begin_failing_child(job, fence);
    site.retry_with_draft(child);

    site.must(records(job, fence, 1, vec![leaves(child)], fault(Some(1))));
    assert_eq!(site.state(job), JobState::DeadLettered);
    let reason = site.job(job).reason.unwrap().to_string();
    assert!(reason.contains(&format!("{child}, which was retried as job {}", job_id(2))), "{reason}");
}

#[test]
fn parent_that_continues_its_child_keeps_its_attempts() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(Action::Gate { version: since::TIME });
    let first = site.begin_failing_child(job, fence);
    site.must(records(job, fence, 1, vec![leaves(first)], Next::Fail { error: error() }));

    let continued = job_id(2);
    site.draft_retry(first, JobId::of_child(continued, "/do/0/a"));
    site.retry_with_draft(job);
    let fence = site.assign(continued, 1, 1);
    let second = site.begin_failing_child(continued, fence);
    assert_eq!(queues::retried_as(&site.reader(), first).unwrap(), Some(second));

    site.must(records(continued, fence, 1, vec![leaves(first), leaves(second)], fault(Some(1))));
    assert!(matches!(site.job(continued).reason, Some(Reason::RetryAwaited { attempt: 2, .. })));
}

#[test]
fn child_is_repeated_once_an_attempt_from_before_its_end_has_begun() {
    for (failed, is_repeated) in [(1, true), (2, false)] {
        let (mut site, job, fence) = running(RETRIES);
        site.must(Action::Gate { version: since::TIME });
        let child = site.begin_failing_child(job, fence);
        site.must(records(job, fence, 1, vec![leaves(child)], Next::Continue));
        site.must(record(job, fence, 2, &["later"], fault(Some(failed))));
        assert_eq!(attempts::repeating_above(&site.reader(), child).unwrap(), None);

        let fence = site.next_attempt(job, 2);
        assert_eq!(attempts::repeating_above(&site.reader(), child).unwrap(), is_repeated.then_some(job));
        site.must(record(job, fence, 4, &["start"], complete()));
        assert_eq!(attempts::repeating_above(&site.reader(), child).unwrap(), is_repeated.then_some(job));
    }
}

#[test]
fn retry_of_the_successor_of_a_child_ends_its_waiting_parent() {
    let (mut site, job, fence) = running(Retries { from: RetryStart::Beginning, ..RETRIES });
    site.must(Action::Gate { version: since::TIME });
    let first = child(job, "/do/0/a", true);
    site.must(records(job, fence, 0, vec![begins(&first)], Next::Continue));
    for next in [as_new(), Next::Fail { error: error() }] {
        let current = chains::current(&site.reader(), first.job).unwrap();
        let child_fence = site.assign(current, 2, 1);
        site.must(record(current, child_fence, 0, &[], next));
    }
    site.must(records(job, fence, 1, vec![leaves(first.job)], fault(Some(1))));
    assert_eq!(site.state(job), JobState::Queued);

    let successor = chains::current(&site.reader(), first.job).unwrap();
    site.retry_with_draft(successor);
    assert_eq!(site.state(job), JobState::DeadLettered);
    assert_eq!(children::decided_below(&site.reader(), job, 0).unwrap(), Some((successor, Some(job_id(2)))));
}

/// The JSON of the end of a turn.
fn turn(outcome: &str) -> String {
    format!(r#"{{"event":"effectEnded","path":"/do/0/t/~turn-1","startedMs":1,"atMs":1,"outcome":{outcome}}}"#)
}

#[test]
fn code_has_no_attempt_that_repeats_a_child_with_work_or_a_retry() {
    let failure = turn(r#"{"err":{"type":"runtime","status":500,"instance":"a"}}"#);
    let idle = turn(r#"{"ok":null}"#);
    let handling = turn(r#"{"ok":{"requests":[{}]}}"#);
    for (earlier, is_retried, expected) in [
        (&idle, false, "would repeat work of child job"),
        (&idle, true, "which was retried"),
        (&handling, true, "attempt 2"),
    ] {
        let (mut site, job, fence) = running(RETRIES);
        site.must(Action::Gate { version: since::TIME });
        let child = child(job, "/do/0/a", true);
        site.must(records(job, fence, 0, vec![begins(&child)], Next::Continue));
        let child_fence = site.assign(child.job, 2, 1);
        site.must(record(child.job, child_fence, 0, &["start", "paid", "failed"], Next::Fail { error: error() }));
        site.must(records(job, fence, 1, vec![leaves(child.job)], Next::Continue));
        if is_retried {
            site.retry_with_draft(child.job);
        }

        site.must(record(job, fence, 2, &[earlier.as_str(), failure.as_str()], fault(Some(3))));
        let reason = site.job(job).reason.unwrap().to_string();
        assert!(reason.contains(expected), "{reason}");
    }
}

#[test]
fn code_repeats_the_child_that_has_failed_during_its_last_request() {
    let error = r#"{"err":{"type":"runtime","status":500,"instance":"a b"}}"#;
    let request = turn(r#"{"ok":{"requests":[{}]}}"#);
    let failure = turn(error);
    for (step, expected) in [("a%20b", 1), ("other", 3)] {
        let (mut site, job, fence) = running(RETRIES);
        let child = site.begin_failing_child(job, fence);
        let mut end = leaves(child);
        let place = format!(r#""path":"/do/0/t/~steps/{step}","job":"{child}""#);
        end.event =
            Content::inline(format!(r#"{{"event":"childEnded",{place},"atMs":1,"outcome":{error}}}"#).into_bytes());
        site.must(records(job, fence, 1, vec![end], Next::Continue));
        site.must(record(job, fence, 2, &[request.as_str(), failure.as_str()], Next::Continue));
        assert_eq!(attempts::first_repeated(&site.reader(), job, 3).unwrap(), expected);
    }
}

#[test]
fn child_is_repeated_by_a_new_start_of_its_parent() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(Action::Gate { version: since::TIME });
    let child = site.begin_failing_child(job, fence);
    site.must(records(job, fence, 1, vec![leaves(child)], Next::Fail { error: error() }));
    assert_eq!(attempts::repeating_above(&site.reader(), child).unwrap(), None);

    site.retry_with_draft(job);
    assert_eq!(attempts::repeating_above(&site.reader(), child).unwrap(), Some(job));
}

#[test]
fn new_start_repeats_the_children_of_earlier_jobs_of_a_chain() {
    let (mut site, job, fence) = running(RETRIES);
    site.must(Action::Gate { version: since::TIME });
    let first = child(job, "/do/0/a", true);
    site.must(records(job, fence, 0, vec![begins(&first)], Next::Continue));
    let first_fence = site.assign(first.job, 2, 1);
    let handled = site.begin_failing_child(first.job, first_fence);
    site.must(records(first.job, first_fence, 1, vec![leaves(handled)], as_new()));

    let successor = chains::current(&site.reader(), first.job).unwrap();
    let successor_fence = site.assign(successor, 2, 1);
    site.must(record(successor, successor_fence, 0, &[], Next::Fail { error: error() }));
    site.must(records(job, fence, 1, vec![leaves(first.job)], Next::Fail { error: error() }));
    assert_eq!(children::repeated_by_new_start(&site.reader(), job).unwrap(), [successor, handled]);
}
