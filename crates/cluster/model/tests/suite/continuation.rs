//! Jobs that continue an ended one: they keep a part of its journal, and have no effect on anything else.

use fleet_core::JobId;
use fleet_core::limits::CONTINUED_RECORDS_MAX;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::tables::EVENTS;
use fleet_model::jobs::command::Next;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{JobState, JournalMark, JournalRecord};
use fleet_model::{jobs, since};
use fleet_store::{Content, StateRead};

use crate::test_site::{TestSite, check_consistency, complete, job_id, record, submission};

/// Job `number` as a retry of `ended` that keeps `length` records.
pub(crate) fn continues(number: u8, ended: JobId, length: u32) -> Action {
    let mut submission = submission(number);
    submission.spec.retry_of = Some(ended);
    submission.definition = None;
    Action::Continue { submission: Box::new(submission), length }
}

/// The texts of a job's journal.
fn texts(site: &TestSite, job: JobId) -> Vec<String> {
    let records = jobs::journal(&site.reader(), job, 0, usize::MAX).unwrap();
    let text = |record: JournalRecord| match record.event {
        Content::Inline(event) => String::from_utf8(event.as_slice().to_vec()).unwrap(),
        Content::Blob { .. } => panic!("no event is that large"),
    };
    records.into_iter().map(text).collect()
}

impl TestSite {
    /// Job 1, which failed after these records.
    fn failed(&mut self, records: &[&str]) -> JobId {
        let job = self.submit(1);
        let fence = self.assign(job, 1, 1);
        self.must(record(job, fence, 0, records, Next::Fail { error: Content::inline("{}") }));
        job
    }
}

#[test]
fn continued_job_has_the_first_records_and_completes() {
    let mut site = TestSite::new();
    let ended = site.failed(&["start", "+x", "-x", "+y"]);
    for created in [true, false] {
        let outcome = site.must(continues(2, ended, 3));
        assert_eq!(outcome, Outcome::Submitted { job: job_id(2), created }, "a repeat changes nothing");
    }
    let (job, reader) = (job_id(2), site.reader());
    assert_eq!(queue::jobs_in(&reader, JobState::Queued, None, 9).unwrap().len(), 1);
    let journal = texts(&site, job);
    assert_eq!(journal[1..4], ["start", "+x", "-x"]);
    let origin = format!(r#"{{"event":"continued","job":"{ended}","atMs":"#);
    assert_eq!(journal[0], format!("{origin}0}}"));
    assert_eq!(journal[4], format!("{origin}{}}}", site.job(job).created_at.0));
    assert!(site.job(job).in_flight.is_empty(), "a copied record starts no effect");
    assert_eq!(texts(&site, ended).len(), 4, "the ended job stays unchanged");
    check_consistency(&reader);
    drop(reader);

    site.must(Action::Gate { version: since::QUEUES });
    let fence = site.assign(job, 2, 1);
    assert_eq!(jobs::spec(&site.reader(), job).unwrap().unwrap().interpreter, 1, "its records have this version");
    site.must(record(job, fence, 5, &["+y", "-y"], complete()));
    assert_eq!(site.state(job), JobState::Completed);
    check_consistency(&site.reader());
}

#[test]
fn copied_records_publish_nothing_again() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let mark = JournalMark::EventEmitted { path: "/do/0/e".to_owned(), type_name: "paid".to_owned() };
    let emitted = JournalRecord { node: None, mark, event: Content::inline("{}") };
    let records = vec![emitted.clone(), emitted];
    let next = Next::Fail { error: Content::inline("{}") };
    site.must(Action::Record(Box::new(fleet_model::jobs::command::Records { job, fence, from: 0, records, next })));
    let published = |site: &TestSite| site.reader().scan(&EVENTS, &(), None, usize::MAX).unwrap().len();
    let before = published(&site);
    site.must(continues(2, job, 2));
    assert_eq!((before, published(&site)), (2, 2));
}

#[test]
fn only_ended_jobs_with_enough_records_continue() {
    let mut site = TestSite::new();
    let unknown = job_id(9);
    assert_eq!(site.refused(continues(2, unknown, 1)), Refusal::JobUnknown(unknown));
    let (running, _) = site.job_in(3, JobState::Running);
    assert!(matches!(site.refused(continues(2, running, 1)), Refusal::WrongState { .. }));
    let ended = site.failed(&["start", "a"]);
    assert_eq!(site.refused(continues(2, ended, 3)), Refusal::JournalGap { job: ended, length: 2 });
    let too_many = u32::try_from(CONTINUED_RECORDS_MAX).unwrap() + 1;
    assert!(matches!(site.refused(continues(2, ended, too_many)), Refusal::JournalGap { .. }));
}
