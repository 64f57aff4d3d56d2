//! Requests to jobs, and jobs that continue as new.

use std::collections::BTreeSet;

use fleet_core::{Digest, Fence, JobId, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::record::{Awaited, EventPlace};
use fleet_model::jobs::chains;
use fleet_model::jobs::command::{Next, Succession};
use fleet_model::jobs::record::chain::{BEFORE_REQUESTS, OPEN_REQUESTS_MAX, SentRequest};
use fleet_model::jobs::record::{JobState, JournalMark, JournalRecord, StopCause};
use fleet_model::jobs::tables::{
    CHAIN_LINKS, CHAINS, CONSUMED_EVENTS, OPEN_REQUESTS, REQUEST_RECEIPTS, TAKEN_REQUESTS, WORKFLOW_STATES,
};
use fleet_model::time::command::TimeCommand;
use fleet_model::{jobs, since};
use fleet_store::{Content, StateRead};

use crate::children::{PARKED, begins, child, records};
use crate::test_site::{TestSite, check_consistency, complete, job_id, journal_record, record, submission};

fn running(cleanup_ms: Option<u64>) -> (TestSite, JobId, Fence) {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    let mut submission = submission(1);
    submission.spec.set_cleanup_ms(cleanup_ms);
    site.must(Action::Submit(Box::new(submission)));
    let fence = site.assign(job_id(1), 1, 1);
    (site, job_id(1), fence)
}

fn id(key: u32) -> Digest {
    Digest::of(&key.to_be_bytes())
}

fn send(job: JobId, key: u32, data: &'static str) -> Action {
    let request = SentRequest { id: id(key), digest: Digest::of(data.as_bytes()), content: Content::inline(data) };
    Action::Send { job, request: Box::new(request) }
}

fn marked(mark: JournalMark, text: &str) -> JournalRecord {
    JournalRecord { mark, ..journal_record(text) }
}

pub(crate) fn as_new() -> Next {
    Next::ContinueAsNew(Box::new(Succession::new(Content::inline("2"), None, &BTreeSet::from([3, 7]))))
}

fn current(site: &TestSite, job: JobId) -> JobId {
    chains::current(&site.reader(), job).unwrap()
}

fn unread(site: &TestSite, job: JobId) -> Vec<Digest> {
    let open = chains::open_requests(&site.reader(), job, BEFORE_REQUESTS, 9).unwrap();
    open.into_iter().map(|(_, request)| request.id).collect()
}

#[test]
fn request_is_stored_once_and_keeps_its_job_from_parking() {
    let (mut site, job, fence) = running(None);
    let awaited = vec![Awaited { type_name: "add".to_owned(), read: EventPlace(BEFORE_REQUESTS) }];
    let listen = Next::Listen { wake_at: None, awaited };
    site.must(record(job, fence, 0, &[], listen.clone()));
    assert_eq!(site.state(job), JobState::Waiting);

    site.must(send(job, 0, "a"));
    assert_eq!(site.must(send(job, 0, "a")), Outcome::Unchanged);
    assert_eq!(site.refused(send(job, 0, "b")), Refusal::RequestConflict);
    let fence = site.assign(job, 1, 1);
    site.must(record(job, fence, 0, &[], listen));
    assert_eq!(site.state(job), JobState::Queued);

    let commands = (1..OPEN_REQUESTS_MAX).map(|key| site.command(send(job, key, "a"))).collect();
    site.commit(commands);
    assert_eq!(site.refused(send(job, u32::MAX, "a")), Refusal::TooManyRequests(OPEN_REQUESTS_MAX));
}

#[test]
fn first_id_reaches_the_chain_until_its_last_job_is_deleted() {
    let (mut site, first, fence) = running(None);
    site.must(send(first, 1, "a"));
    site.must(send(first, 2, "b"));
    let news = vec![
        marked(JournalMark::StateSet, "state"),
        marked(JournalMark::RequestTaken(id(1)), "taken"),
        marked(JournalMark::RequestAnswered(id(1)), "yes"),
        marked(JournalMark::RequestAnswered(id(1)), "no"),
    ];
    site.must(records(first, fence, 0, news, as_new()));
    let second = current(&site, first);
    let fence = site.assign(second, 1, 1);
    site.must(record(second, fence, 0, &[], as_new()));

    let forget = Action::Forget { before: Timestamp(u64::MAX) };
    site.must(forget.clone());
    site.must(send(first, 3, "c"));
    let third = current(&site, first);
    assert_eq!(jobs::job(&site.reader(), second).unwrap(), None);
    assert_eq!(unread(&site, third), [id(2), id(3)]);
    assert_eq!(chains::consumed(&site.reader(), first, 1, 7).unwrap(), [3, 7]);
    assert_eq!(chains::workflow_state(&site.reader(), third).unwrap(), Some(Content::inline("state")));
    assert_eq!(chains::receipt(&site.reader(), third, id(1)).unwrap().unwrap().response, Some(Content::inline("yes")));
    check_consistency(&site.reader());

    site.must(Action::Stop { job: first, cause: StopCause::Cancel });
    assert_eq!(site.refused(send(first, 4, "d")), Refusal::JobEnded { job: third, state: JobState::Cancelled });
    site.must(forget.clone());
    site.must(forget);
    let reader = site.reader();
    let left = [
        reader.scan(&CHAIN_LINKS, &(), None, 1).unwrap().len(),
        reader.scan(&CHAINS, &(), None, 1).unwrap().len(),
        reader.scan(&CONSUMED_EVENTS, &(), None, 1).unwrap().len(),
        reader.scan(&OPEN_REQUESTS, &(), None, 1).unwrap().len(),
        reader.scan(&REQUEST_RECEIPTS, &(), None, 1).unwrap().len(),
        reader.scan(&TAKEN_REQUESTS, &(), None, 1).unwrap().len(),
        reader.scan(&WORKFLOW_STATES, &(), None, 1).unwrap().len(),
    ];
    assert_eq!(left, [0; 7]);
}

#[test]
fn key_of_a_request_outlasts_any_retention_for_a_day() {
    const DAY_MS: u64 = 86_400_000;

    let (mut site, first, fence) = running(None);
    site.must(record(first, fence, 0, &[], as_new()));
    site.must(send(first, 1, "a"));
    let second = current(&site, first);
    let fence = site.assign(second, 1, 1);
    site.must(records(second, fence, 0, vec![marked(JournalMark::RequestTaken(id(1)), "taken")], as_new()));

    site.must(Action::Time(TimeCommand::Count { from_ms: 0, added_ms: 0 }));
    for (from_ms, added_ms, expected) in [(0, DAY_MS - 1, Outcome::Unchanged), (DAY_MS - 1, 1, Outcome::Done)] {
        site.must(Action::Time(TimeCommand::Count { from_ms, added_ms }));
        site.must(Action::Forget { before: Timestamp(u64::MAX) });
        assert_eq!(site.must(send(first, 1, "a")), expected);
    }
}

#[test]
fn stop_at_the_boundary_is_not_lost() {
    for (cleanup_ms, cause, expected) in [
        (None, StopCause::Cancel, JobState::Cancelled),
        (None, StopCause::Pause, JobState::Suspended),
        (Some(5_000), StopCause::Cancel, JobState::Queued),
    ] {
        let (mut site, job, fence) = running(cleanup_ms);
        site.must(Action::Stop { job, cause });
        site.must(record(job, fence, 0, &["a"], as_new()));

        let last = current(&site, job);
        assert_eq!(site.state(last), expected);
        assert_eq!(jobs::cleanup(&site.reader(), last).unwrap().is_some(), cleanup_ms.is_some());
        check_consistency(&site.reader());
    }
}

#[test]
fn parent_waits_for_the_last_successor() {
    let (mut site, parent, fence) = running(None);
    let child = child(parent, "/do/0/a", true);
    site.must(records(parent, fence, 0, vec![begins(&child)], PARKED));
    for (next, expected) in [(as_new(), JobState::Waiting), (complete(), JobState::Queued)] {
        let job = current(&site, child.job);
        let fence = site.assign(job, 1, 1);
        site.must(record(job, fence, 0, &[], next));
        assert_eq!(site.state(parent), expected);
    }
}

#[test]
fn retry_takes_over_the_unread_requests() {
    let (mut site, job, fence) = running(None);
    site.must(send(job, 1, "a"));
    site.must(record(job, fence, 0, &[], Next::Fail { error: Content::inline("{}") }));

    let mut retry = submission(2);
    retry.spec.retry_of = Some(job);
    site.must(Action::Submit(Box::new(retry)));
    site.must(send(job, 2, "b"));
    assert_eq!(unread(&site, job_id(2)), [id(1), id(2)]);
}

#[test]
fn retried_successor_keeps_its_requests_and_its_end_but_passes_on_no_state() {
    let (mut site, first, fence) = running(None);
    site.must(send(first, 1, "a"));
    site.must(record(first, fence, 0, &[], as_new()));
    let second = current(&site, first);
    let is_new = |site: &TestSite| chains::is_new_successor(&site.reader(), second, &site.job(second)).unwrap();
    assert!(is_new(&site));
    let fence = site.assign(second, 1, 1);
    assert!(!is_new(&site));

    let news = vec![marked(JournalMark::StateSet, "state"), marked(JournalMark::RequestTaken(id(1)), "taken")];
    site.must(records(second, fence, 0, news, Next::Fail { error: Content::inline("{}") }));
    let mut retry = submission(2);
    retry.spec.retry_of = Some(second);
    site.must(Action::Submit(Box::new(retry)));
    site.must(Action::Forget { before: Timestamp(u64::MAX) });

    assert!(chains::has_taken_requests(&site.reader(), job_id(2)).unwrap());
    assert_eq!(chains::last_known_as(&site.reader(), first).unwrap(), second);
    assert_eq!(chains::workflow_state(&site.reader(), job_id(2)).unwrap(), None);
}
