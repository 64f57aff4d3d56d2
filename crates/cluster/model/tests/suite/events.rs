//! Events of a site: which jobs they wake, how long they are stored, and that none is missed or delivered twice.

use fleet_core::limits::{EVENT_BYTES_MAX, EVENT_RETENTION, EVENTS_BYTES_MAX, LISTENERS_PER_ENTRY_MAX};
use fleet_core::{Digest, Fence, JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_model::command::{Action, Outcome};
use fleet_model::events::EVERY_TYPE;
use fleet_model::events::command::Publication;
use fleet_model::events::record::{Awaited, EventPlace};
use fleet_model::events::tables::{EVENT_KEYS, EVENTS, EVENTS_BY_TYPE, LISTENERS, LISTENING};
use fleet_model::jobs::command::{Next, Records, Submission};
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{JobState, JournalMark, JournalRecord, StopCause};
use fleet_model::{events, jobs};
use fleet_store::{Content, StateRead};

use crate::test_site::{TestSite, check_consistency, record, submission};

fn publish(type_name: &str, id: &str) -> Action {
    let content = Content::inline(format!(r#"{{"cloudEvent":{{"id":"{id}"}}}}"#).into_bytes());
    let publication = Publication { type_name: type_name.to_owned(), key: Digest::of(id.as_bytes()), content };
    Action::Publish(Box::new(publication))
}

fn publish_all(type_name: &str, ids: &[&str]) -> Action {
    let publications = ids.iter().map(|id| match publish(type_name, id) {
        Action::Publish(publication) => *publication,
        other => panic!("{other:?}"),
    });
    Action::PublishAll(publications.collect())
}

fn place(outcome: &Outcome) -> u64 {
    match outcome {
        Outcome::Published { place } => place.0,
        other => panic!("{other:?}"),
    }
}

/// Releases the job until there is an event of these types after the place `read`.
fn listen(types: &[&str], read: u64) -> Next {
    let read = EventPlace(read);
    let awaited = types.iter().map(|name| Awaited { type_name: (*name).to_owned(), read }).collect();
    Next::Listen { wake_at: None, awaited }
}

fn emitted(type_name: &str) -> JournalRecord {
    let mark = JournalMark::EventEmitted { path: "/do/0/e".to_owned(), type_name: type_name.to_owned() };
    JournalRecord { node: None, mark, event: Content::inline("{}") }
}

impl TestSite {
    /// The job `number`, parked until there is an event of these types.
    fn listener(&mut self, number: u8, types: &[&str]) -> JobId {
        let job = self.submit(number);
        let fence = self.assign(job, 1, 1);
        let last = events::log(&self.reader()).unwrap().last;
        self.must(record(job, fence, 0, &["a"], listen(types, last)));
        assert_eq!(self.state(job), JobState::Waiting);
        job
    }
}

#[test]
fn event_wakes_only_the_listeners_of_its_type() {
    let mut site = TestSite::new();
    let paid = site.listener(1, &["paid"]);
    let both = site.listener(2, &["sent", "paid"]);
    let sent = site.listener(3, &["sent"]);
    let every = site.listener(4, &[EVERY_TYPE]);
    assert_eq!(site.job(both).reason.unwrap().to_string(), "listens for an event `paid` or `sent`");
    assert_eq!(site.job(every).reason.unwrap().to_string(), "listens for events");
    site.must(publish("paid", "1"));
    let states = [paid, both, sent, every].map(|job| site.state(job));
    assert_eq!(states, [JobState::Queued, JobState::Queued, JobState::Waiting, JobState::Queued]);
    check_consistency(&site.reader());
    site.must(publish("pai", "2"));
    assert_eq!(site.state(sent), JobState::Waiting, "a part of a type does not match");
    site.must(publish("sent", "3"));
    assert_eq!(site.state(sent), JobState::Queued);
    assert!(site.reader().scan(&LISTENERS, &(), None, 9).unwrap().is_empty());
}

#[test]
fn job_with_an_unread_event_is_not_parked() {
    let mut site = TestSite::new();
    site.must(publish("paid", "1"));
    for (types, read, state) in [
        (["paid"], 0, JobState::Queued),
        ([EVERY_TYPE], 0, JobState::Queued),
        (["sent"], 0, JobState::Waiting),
        (["paid"], 1, JobState::Waiting),
    ] {
        let number = u8::try_from(site.index).unwrap();
        let job = site.submit(number);
        let fence = site.assign(job, 1, 1);
        site.must(record(job, fence, 0, &[], listen(&types, read)));
        assert_eq!(site.state(job), state, "{types:?} after {read}");
    }
}

#[test]
fn repeated_event_is_stored_once() {
    let mut site = TestSite::new();
    let first = site.must(publish("paid", "1"));
    let listener = site.listener(1, &["paid"]);
    assert_eq!(site.must(publish("paid", "1")), first);
    assert_eq!(site.state(listener), JobState::Waiting, "it is not a new event");
    assert_eq!(place(&site.must(publish("paid", "2"))), 2);
    assert_eq!(site.state(listener), JobState::Queued);
}

#[test]
fn batch_of_events_is_stored_in_order_and_once() {
    let mut site = TestSite::new();
    let listener = site.listener(1, &["paid"]);
    site.must(publish("paid", "2"));
    assert_eq!(place(&site.must(publish_all("paid", &["1", "2", "3"]))), 3, "one of them was already stored");
    assert_eq!(place(&site.must(publish_all("paid", &["1", "2", "3"]))), 3, "a repeat adds no event");
    assert_eq!(site.state(listener), JobState::Queued);
    let kept = site.reader().scan(&EVENTS, &(), None, 9).unwrap();
    let keys: Vec<_> = kept.into_iter().filter_map(|(_, event)| event.key).collect();
    assert_eq!(keys, ["2", "1", "3"].map(|id| Digest::of(id.as_bytes())));
}

#[test]
fn emitted_event_is_stored_with_its_record_and_once() {
    let mut site = TestSite::new();
    let listener = site.listener(1, &["paid"]);
    let job = site.submit(2);
    let fence = site.assign(job, 1, 1);
    let emits = |from, count, next| {
        let records = vec![emitted("paid"); count];
        Action::Record(Box::new(Records { job, fence, from, records, next }))
    };
    site.must(emits(0, 1, Next::Continue));
    assert_eq!(site.state(listener), JobState::Queued);
    site.must(emits(0, 1, Next::Continue));
    assert_eq!(events::log(&site.reader()).unwrap().last, 1, "a repeated record adds no event");
    site.must(emits(0, 2, Next::HandBack));
    assert_eq!(events::log(&site.reader()).unwrap().last, 2);
    site.refused(Action::Record(Box::new(Records {
        job,
        fence: Fence::mint(1, 1, 0),
        from: 2,
        records: vec![emitted("paid")],
        next: Next::Continue,
    })));
    assert_eq!(events::log(&site.reader()).unwrap().last, 2, "a stale fence emits nothing");
}

#[test]
fn whoever_is_parked_no_more_is_not_looked_for() {
    let mut site = TestSite::new();
    let [cancelled, paused] = [1, 2].map(|number| site.listener(number, &["paid", "sent"]));
    site.must(Action::Stop { job: cancelled, cause: StopCause::Cancel });
    site.must(Action::Stop { job: paused, cause: StopCause::Pause });
    let timed = site.submit(3);
    let fence = site.assign(timed, 1, 1);
    let Next::Listen { awaited, .. } = listen(&["paid"], 0) else { unreachable!() };
    let wake_at = Some(Timestamp(site.now.0 + 5));
    site.must(record(timed, fence, 0, &[], Next::Listen { wake_at, awaited }));
    assert_eq!(site.state(timed), JobState::Waiting);
    site.now = Timestamp(site.now.0 + 5);
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 1, more: false });
    let reader = site.reader();
    assert!(reader.scan(&LISTENERS, &(), None, 9).unwrap().is_empty());
    assert!(reader.scan(&LISTENING, &(), None, 9).unwrap().is_empty());
    site.must(publish("paid", "1"));
    assert_eq!(site.state(paused), JobState::Suspended);
}

#[test]
fn many_listeners_are_woken_by_several_entries() {
    let mut site = TestSite::new();
    let count = u32::try_from(LISTENERS_PER_ENTRY_MAX).unwrap() + 7;
    let ids: Vec<JobId> =
        (0..count).map(|number| JobId::from_bytes((0x0199_u128 << 100 | u128::from(number)).to_be_bytes())).collect();
    for job in &ids {
        site.must(Action::Submit(Box::new(Submission { job: *job, ..submission(1) })));
        let fence = site.assign(*job, 1, 1);
        site.must(record(*job, fence, 0, &[], listen(&["paid"], 0)));
    }
    let waiting = |site: &TestSite| site.row().counters.jobs_in(JobState::Waiting);
    site.must(publish("paid", "1"));
    assert_eq!(waiting(&site), 7);
    site.must(publish("paid", "2"));
    assert_eq!(waiting(&site), 7, "an entry with many events queues no more than with one");
    assert_eq!(queue::next_timer(&site.reader()).unwrap(), Some(Timestamp(0)), "the leader must continue immediately");
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 7, more: false });
    assert_eq!((waiting(&site), queue::next_timer(&site.reader()).unwrap()), (0, None));
    check_consistency(&site.reader());
}

#[test]
fn old_events_are_deleted_completely() {
    let mut site = TestSite::new();
    for id in ["1", "2", "3"] {
        site.must(publish("paid", id));
    }
    site.now = Timestamp(site.now.0 - 4).saturating_add(EVENT_RETENTION);
    site.must(publish("sent", "4"));
    assert_eq!(events::log(&site.reader()).unwrap().first, 1, "none is a day old");
    site.now = Timestamp(site.now.0 + 10);
    site.must(publish("sent", "5"));
    let reader = site.reader();
    let log = events::log(&reader).unwrap();
    assert_eq!((log.first, log.last), (4, 5));
    let kept = reader.scan(&EVENTS, &(), None, 9).unwrap();
    assert_eq!(kept.iter().map(|(_, event)| event.weight()).sum::<u64>(), log.bytes);
    assert_eq!(reader.scan(&EVENTS_BY_TYPE, &(), None, 9).unwrap().len(), 2);
    assert_eq!(reader.scan(&EVENT_KEYS, &(), None, 9).unwrap().len(), 2);
    drop(reader);
    assert_eq!(place(&site.must(publish("paid", "1"))), 6, "its repeat counts as new");
}

#[test]
fn largest_event_replaces_small_ones() {
    let mut site = TestSite::new();
    let publish_bytes = |site: &mut TestSite, id: &str, length: u64| {
        let content = Content::Blob { digest: Digest::of(id.as_bytes()), length };
        let key = Digest::of(id.as_bytes());
        site.must(Action::Publish(Box::new(Publication { type_name: "paid".to_owned(), key, content })));
        events::log(&site.reader()).unwrap()
    };
    // The smallest possible event has its four attributes.
    let smallest = r#"{"cloudEvent":{"specversion":"1.0","id":"1","source":"a","type":"a"}}"#.len() as u64;
    let mut log = events::log(&site.reader()).unwrap();
    for number in 0..300 {
        log = publish_bytes(&mut site, &number.to_string(), smallest);
    }
    let rows = log.bytes / 300 - smallest;
    let full = publish_bytes(&mut site, "full", EVENTS_BYTES_MAX - log.bytes - rows);
    assert_eq!((full.first, full.bytes), (1, EVENTS_BYTES_MAX));
    let log = publish_bytes(&mut site, "largest", EVENT_BYTES_MAX as u64);
    assert!(log.bytes <= EVENTS_BYTES_MAX, "{log:?}");
    assert!(log.first > 1 && log.first <= 300, "{log:?}");
}

#[test]
fn task_events_use_at_most_half_of_the_space() {
    let mut site = TestSite::new();
    let mut number = 0_u32;
    let mut keep = |site: &mut TestSite, type_name: String| {
        number += 1;
        let key = Digest::of(&number.to_be_bytes());
        let content = Content::Blob { digest: key, length: EVENTS_BYTES_MAX / 64 };
        site.must(Action::Publish(Box::new(Publication { type_name, key, content })));
        events::log(&site.reader()).unwrap()
    };
    let of_task = || TaskMilestone::Completed.type_name();
    let full = (0..64).map(|_| keep(&mut site, of_task())).last().unwrap();
    assert_eq!(full.last, 64, "the newest replace the oldest");
    assert!(full.bytes <= EVENTS_BYTES_MAX / 2 + EVENTS_BYTES_MAX / 32, "{full:?}");
    let paid = keep(&mut site, "paid".to_owned()).last;
    let full = (0..64).map(|_| keep(&mut site, of_task())).last().unwrap();
    assert_eq!(full.first, paid, "another event stays for a day");
    site.now = site.now.saturating_add(EVENT_RETENTION);
    assert!((0..64).any(|_| keep(&mut site, of_task()).first > paid), "then it can be replaced");
    check_consistency(&site.reader());
}

#[test]
fn job_reads_events_since_its_submission_in_order() {
    let mut site = TestSite::new();
    let mut expected = Vec::new();
    for number in 1..=4 {
        let job = site.submit(number);
        expected.push((job, events::log(&site.reader()).unwrap().last));
        site.must(publish("paid", &format!("paid {number}")));
        site.must(publish("sent", &format!("sent {number}")));
    }
    let reader = site.reader();
    for (job, last) in expected {
        let number = jobs::job(&reader, job).unwrap().unwrap().number;
        assert_eq!(events::before_job(&reader, number).unwrap(), last);
    }
    let places = |types: &[&str], after, limit| {
        let types = types.iter().map(|name| (*name).to_owned()).collect();
        let found = events::after(&reader, Some(&types), after, limit).unwrap();
        found.into_iter().map(|(place, _)| place).collect::<Vec<_>>()
    };
    assert_eq!(places(&["sent"], 2, 9), [4, 6, 8]);
    assert_eq!(places(&["paid", "sent"], 1, 4), [2, 3, 4, 5]);
    assert_eq!(events::after(&reader, None, 6, 9).unwrap().len(), 2);
}
