//! Jobs that clean up after a cancellation or a missed deadline.

use fleet_core::{JobId, Timestamp};
use fleet_model::command::Action;
use fleet_model::jobs::command::{Next, ReleaseCause};
use fleet_model::jobs::queue;
use fleet_model::jobs::record::cleanup::has_failed_after_cancellation;
use fleet_model::jobs::record::{JobState, JournalMark, JournalRecord, Reason, StopCause};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{Retries, RetryStart, Terms};
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{Overlap, Timing};
use fleet_model::{jobs, since};
use fleet_store::Content;

use crate::children::{PARKED, begins, child, records};
use crate::schedules;
use crate::test_site::{TestSite, check_consistency, complete, job_id, put_queue, record, submission};

const LIMIT_MS: u64 = 5_000;
const DEADLINE: Timestamp = Timestamp(3_000);
const REPORT: &str = r#"{"type":"https://serverlessworkflow.io/spec/1.0.0/errors/cancelled","status":499,
    "instance":"/","title":"Job cancelled","detail":"the cleanup finished"}"#;

/// A site with a queued job that has a cleanup, retries and a deadline.
fn queued() -> (TestSite, JobId) {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    site.must(put_queue("q"));

    let mut submission = submission(1);
    submission.spec.set_cleanup_ms(Some(LIMIT_MS));
    let retries = Retries { max: 2, from: RetryStart::Beginning, ..Retries::default() };
    let terms = Terms { queue: "q".to_owned(), retries, end_by: Some(DEADLINE), ..Terms::default() };
    site.must(Action::Queue(Box::new(QueueCommand::Submit { submission, terms, kept_records: None })));
    (site, job_id(1))
}

fn cancel(job: JobId) -> Action {
    Action::Stop { job, cause: StopCause::Cancel }
}

fn requests(site: &TestSite, job: JobId) -> usize {
    let journal = jobs::journal(&site.reader(), job, 0, 100).unwrap();
    journal.iter().filter(|record| record.mark == JournalMark::Cancelled).count()
}

/// Fires the next timer, `late_ms` after its time.
fn fire_next(site: &mut TestSite, late_ms: u64) {
    let due = queue::next_timer(&site.reader()).expect("the state is readable").expect("a timer runs");
    site.now = Timestamp(due.0 + late_ms);
    site.must(Action::FireTimers);
}

fn assert_end(site: &TestSite, job: JobId, state: JobState, words: &str) {
    let reason = jobs::reason(&site.reader(), job, &site.job(job)).unwrap();
    assert!(site.state(job) == state && reason.ends_with(words), "{}: {reason}", site.state(job));
    assert_eq!(has_failed_after_cancellation(&site.job(job)), state == JobState::Failed);
    assert_eq!(jobs::cleanup(&site.reader(), job).unwrap(), None);
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), None);
    check_consistency(&site.reader());
}

#[test]
fn job_that_never_started_is_cancelled_at_once() {
    let (mut site, job) = queued();
    site.must(cancel(job));
    assert_end(&site, job, JobState::Cancelled, "cancelled by an operator");
}

#[test]
fn request_reaches_the_journal_once_whenever_the_robot_is_lost() {
    for written in [vec![], vec![JournalRecord::cancelled(Timestamp(1)).unwrap()]] {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        site.must(cancel(job));
        assert_eq!(site.job(job).stop, Some(StopCause::CleanUp));
        site.must(records(job, fence, 0, written, Next::Continue));
        site.must(Action::Release { job, fence, cause: ReleaseCause::Lost });

        site.must(cancel(job));
        site.refused(Action::Stop { job, cause: StopCause::Pause });
        assert_eq!(requests(&site, job), 1);

        let fence = site.assign(job, 2, 1);
        site.must(record(job, fence, 0, &[], Next::Fail { error: Content::inline(REPORT) }));
        assert_end(&site, job, JobState::Cancelled, "cancelled by an operator; the cleanup finished");
    }
}

#[test]
fn workflow_that_ends_first_is_neither_cleaned_up_nor_retried() {
    let fault = Next::Fault { error: Content::inline(r#"{"type":"x","status":503,"title":"busy"}"#), failed: Some(0) };
    for (next, state, words) in
        [(complete(), JobState::Completed, ""), (fault, JobState::Failed, "before its cleanup: busy")]
    {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        site.must(cancel(job));
        site.must(record(job, fence, 0, &["a"], next));
        assert_end(&site, job, state, words);
    }
}

#[test]
fn deadline_begins_a_cleanup_whose_limit_needs_no_robot() {
    let (mut site, job) = queued();
    let fence = site.assign(job, 1, 1);
    site.must(record(job, fence, 0, &["a"], PARKED));
    site.now = DEADLINE;
    site.must(Action::FireTimers);
    assert_eq!((site.state(job), requests(&site, job)), (JobState::Queued, 1));

    site.now = Timestamp(site.now.0 + LIMIT_MS);
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(site.now));
    site.must(Action::FireTimers);
    assert_eq!(site.state(job), JobState::Queued, "it waits a day for a robot");
    fire_next(&mut site, 0);
    assert_end(&site, job, JobState::TimedOut, "the cleanup ran out of time");
}

#[test]
fn cleanup_has_its_whole_limit_after_an_outage() {
    for (cause, is_site_down) in [(ReleaseCause::Lost, true), (ReleaseCause::Lost, false), (ReleaseCause::Gone, false)]
    {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        site.must(cancel(job));
        if is_site_down {
            fire_next(&mut site, 600_000);
        }
        site.must(Action::Release { job, fence, cause });

        site.now = Timestamp(site.now.0 + LIMIT_MS / 2);
        let fence = site.assign(job, 2, 1);
        let resumed_at = site.job(job).assignment.unwrap().at;
        assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(Timestamp(resumed_at.0 + LIMIT_MS)));

        fire_next(&mut site, 0);
        site.must(Action::Release { job, fence, cause: ReleaseCause::Stopped });
        assert_end(&site, job, JobState::Failed, "cancelled by an operator; the cleanup ran out of time");
    }
}

#[test]
fn parent_outlasts_the_stalled_cleanup_of_its_child() {
    let (mut site, job) = queued();
    let fence = site.assign(job, 1, 1);
    let mut child = child(job, "/do/0/a", true);
    child.spec.set_cleanup_ms(Some(LIMIT_MS));
    site.must(records(job, fence, 0, vec![begins(&child)], Next::Continue));
    let of_child = site.assign(child.job, 2, 1);
    site.must(cancel(job));
    site.must(cancel(child.job));
    site.must(Action::Release { job: child.job, fence: of_child, cause: ReleaseCause::Lost });

    fire_next(&mut site, 0);
    assert_eq!((site.job(job).stop, site.state(child.job)), (Some(StopCause::CleanUp), JobState::Queued));
}

#[test]
fn cancelled_job_fails_unless_its_cleanup_has_finished() {
    for (result, state) in [
        ("no cleanup step ran", JobState::Cancelled),
        ("the cleanup finished; the workflow ended with: full", JobState::Cancelled),
        ("the cleanup failed in step `undo-b`: closed", JobState::Failed),
        ("the cleanup is incomplete: the workflow did not wait for step `a`", JobState::Failed),
    ] {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        site.must(cancel(job));
        let error = Content::inline(REPORT.replace("the cleanup finished", result).into_bytes());
        site.must(record(job, fence, 0, &[], Next::Fail { error }));

        assert_end(&site, job, state, result);
        assert_eq!(jobs::ending(&site.reader(), job).unwrap().is_some(), state == JobState::Failed);
    }
}

#[test]
fn force_ends_a_cleanup() {
    let (mut site, job) = queued();
    let fence = site.assign(job, 1, 1);
    site.must(cancel(job));
    site.must(Action::Queue(Box::new(QueueCommand::ForceCancel { job })));
    site.must(cancel(job));
    assert_eq!(site.job(job).stop, Some(StopCause::Cancel));

    site.must(Action::Release { job, fence, cause: ReleaseCause::Stopped });
    assert_end(&site, job, JobState::Cancelled, "forced, so the cleanup did not finish");
}

#[test]
fn parent_waits_for_the_child_that_it_has_cancelled() {
    let (mut site, job) = queued();
    let fence = site.assign(job, 1, 1);
    let child = child(job, "/do/0/a", true);
    site.must(records(job, fence, 0, vec![begins(&child)], Next::Continue));
    let of_child = site.assign(child.job, 2, 1);

    let cancels = JournalRecord { mark: JournalMark::ChildCancelled(child.job), ..begins(&child) };
    site.must(records(job, fence, 1, vec![cancels], PARKED));
    assert_eq!([site.state(job), site.state(child.job)], [JobState::Waiting, JobState::Stopping]);
    site.must(Action::Release { job: child.job, fence: of_child, cause: ReleaseCause::Stopped });
    assert_eq!([site.state(job), site.state(child.job)], [JobState::Queued, JobState::Cancelled]);
}

#[test]
fn reasons_tell_that_a_parent_has_stopped_its_child() {
    for has_begun in [false, true] {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        let mut child = child(job, "/do/0/a", true);
        child.spec.set_cleanup_ms(Some(LIMIT_MS));
        site.must(records(job, fence, 0, vec![begins(&child)], Next::Continue));
        if has_begun {
            site.assign(child.job, 2, 1);
        }

        let cancels = JournalRecord { mark: JournalMark::ChildCancelled(child.job), ..begins(&child) };
        site.must(records(job, fence, 1, vec![cancels], PARKED));
        let reason = jobs::reason(&site.reader(), child.job, &site.job(child.job)).unwrap();
        assert!(reason.starts_with(&Reason::LeftByParent { job }.to_string()), "{reason}");

        let waits = Reason::Text(format!("waits for child {} to clean up", child.job));
        let expected = if has_begun { (JobState::Waiting, Some(waits)) } else { (JobState::Queued, None) };
        assert_eq!((site.state(job), site.job(job).reason), expected);
    }
}

#[test]
fn own_timeout_is_a_cleanup_for_the_site_and_the_children() {
    let (mut site, job) = queued();
    let fence = site.assign(job, 1, 1);
    let child = child(job, "/do/0/a", true);
    let marked = |mark| JournalRecord { mark, ..begins(&child) };
    let written = vec![begins(&child), marked(JournalMark::Cancelled), marked(JournalMark::ChildCancelled(child.job))];
    site.must(records(job, fence, 0, written, Next::Continue));

    site.refused(Action::Stop { job, cause: StopCause::Pause });
    assert_eq!(site.job(child.job).reason.unwrap().to_string(), format!("its parent {job} is being stopped"));

    let words = "the workflow took longer than its timeout; the cleanup finished";
    let error = format!(r#"{{"type":"x","status":408,"instance":"/","detail":"{words}"}}"#);
    site.must(record(job, fence, 3, &[], Next::TimeOut { error: Content::inline(error.into_bytes()) }));
    assert_eq!((site.state(job), site.job(job).reason.unwrap().to_string()), (JobState::TimedOut, words.to_owned()));
    assert!(jobs::ending(&site.reader(), job).unwrap().is_some());
}

#[test]
fn attempt_from_the_beginning_cleans_up_only_if_it_has_had_a_robot() {
    for had_robot in [false, true] {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        let error = Content::inline(r#"{"type":"x","status":503}"#);
        site.must(record(job, fence, 0, &["a"], Next::Fault { error, failed: None }));
        site.must(Action::Stop { job, cause: StopCause::Pause });
        if had_robot {
            site.must(Action::Resume { job });
            let fence = site.assign(job, 1, 1);
            site.must(Action::Release { job, fence, cause: ReleaseCause::Gone });
        }

        site.must(cancel(job));
        assert_eq!((site.state(job).is_ended(), requests(&site, job)), (!had_robot, usize::from(had_robot)));
    }
}

#[test]
fn attempt_from_the_beginning_does_not_repeat_an_unfinished_child_with_a_cleanup() {
    for (limit_ms, expected) in [(None, JobState::Queued), (Some(LIMIT_MS), JobState::DeadLettered)] {
        let (mut site, job) = queued();
        let fence = site.assign(job, 1, 1);
        let mut child = child(job, "/do/0/a", true);
        child.spec.set_cleanup_ms(limit_ms);
        let event =
            format!(r#"{{"event":"childBegun","path":"/do/0/a","atMs":1,"job":"{}","version":"1"}}"#, child.job);
        let begun = JournalRecord { event: Content::inline(event.into_bytes()), ..begins(&child) };
        site.must(records(job, fence, 0, vec![begun], Next::Continue));

        let error = Content::inline(r#"{"type":"x","status":503}"#);
        let of_child = site.assign(child.job, 2, 1);
        site.must(record(child.job, of_child, 0, &["start", "book", "undo"], Next::Fail { error: error.clone() }));
        site.must(record(job, fence, 1, &["a"], Next::Fault { error, failed: None }));
        assert_eq!(site.state(job), expected);
    }
}

#[test]
fn latest_tick_starts_after_the_cleanup_of_the_job_that_it_replaces() {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    let mut plan = schedules::plan(Timing::Every(1_000), Overlap::CancelPrevious);
    plan.spec.set_cleanup_ms(Some(LIMIT_MS));
    site.must(schedules::put(plan, Some(2_000), true));
    site.now = Timestamp(4_000);

    let [first, second, third] = [2_000, 3_000, 4_000].map(|tick| JobId::of_tick(schedules::ID, tick));
    let started = |site: &TestSite| [second, third].map(|job| jobs::job(&site.reader(), job).unwrap().is_some());
    site.must(schedules::tick(2_000, Some(3_000)));
    let fence = site.assign(first, 1, 1);
    site.must(schedules::tick(3_000, Some(4_000)));
    site.must(schedules::tick(4_000, Some(5_000)));
    assert_eq!((site.job(first).stop, started(&site)), (Some(StopCause::CleanUp), [false, false]));

    site.must(record(first, fence, 0, &[], Next::Fail { error: Content::inline(REPORT) }));
    assert_eq!(started(&site), [false, true]);
}

#[test]
fn job_of_an_event_waits_for_an_extended_cleanup() {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    let mut plan = schedules::plan(schedules::on(&["paid"]), Overlap::CancelPrevious);
    plan.spec.set_cleanup_ms(Some(LIMIT_MS));
    site.must(schedules::put(plan, None, true));

    let [first, second] = [1, 2].map(|place| JobId::of_tick(schedules::ID, place));
    site.must(schedules::publish(1));
    site.must(schedules::events(0, 1, &[1]));
    let fence = site.assign(first, 1, 1);
    site.must(schedules::publish(2));
    site.must(schedules::events(1, 2, &[2]));

    fire_next(&mut site, 600_000);
    assert!(site.job(second).wake_at > Some(site.now));
    site.must(Action::Stop { job: second, cause: StopCause::Pause });
    site.must(Action::Resume { job: second });
    assert!(site.job(second).wake_at > Some(site.now));
    check_consistency(&site.reader());

    site.must(record(first, fence, 0, &[], Next::Fail { error: Content::inline(REPORT) }));
    fire_next(&mut site, 0);
    site.assign(second, 1, 1);
}

#[test]
fn job_of_an_operator_waits_for_a_cleanup_only_with_cancel_previous() {
    for (overlap, waits) in [(Overlap::CancelPrevious, true), (Overlap::Allow, false)] {
        let mut site = TestSite::new();
        site.must(Action::Gate { version: since::TIME });
        let mut plan = schedules::plan(schedules::on(&["paid"]), overlap);
        plan.spec.set_cleanup_ms(Some(LIMIT_MS));
        site.must(schedules::put(plan, None, true));

        let trigger = |job| schedules::command(ScheduleCommand::Trigger { name: schedules::NAME.to_owned(), job });
        let [first, second] = [1, 2].map(job_id);
        site.must(trigger(first));
        let fence = site.assign(first, 1, 1);
        site.must(cancel(first));
        site.must(trigger(second));
        assert_eq!(site.job(second).wake_at > Some(site.now), waits);
        check_consistency(&site.reader());

        site.must(record(first, fence, 0, &[], Next::Fail { error: Content::inline(REPORT) }));
        if waits {
            fire_next(&mut site, 0);
        }
        site.assign(second, 1, 1);
    }
}
