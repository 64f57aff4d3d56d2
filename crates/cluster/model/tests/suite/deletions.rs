//! The deletion of the journal of an ended job.

use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_core::{Digest, JobId, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::fsm::Event;
use fleet_model::jobs::command::Next;
use fleet_model::jobs::record::{JobState, JournalRecord, StopCause};
use fleet_model::jobs::{children, deletions};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{Resolution, ResolutionKind, Terms};
use fleet_model::{jobs, since};
use fleet_store::Content;
use fleet_store::tables::blob_uses;

use crate::chains::as_new;
use crate::children::{PARKED, begins, child, leaves, records};
use crate::test_site::{TestSite, check_consistency, complete, job_id, journal_record, put_queue, record, submit_with};

fn site() -> TestSite {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::DELETED_JOURNALS });
    site
}

fn delete(job: JobId) -> Action {
    Action::DeleteJournal { job }
}

#[test]
fn journal_goes_in_parts_and_the_proof_of_the_work_stays() {
    let mut site = site();
    site.must(put_queue("q"));
    let terms = Terms { queue: "q".to_owned(), reference: Some("invoice-1".to_owned()), ..Terms::default() };
    site.must(submit_with(1, terms.clone()));
    let job = job_id(1);
    let fence = site.assign(job, 1, 1);
    let digest = Digest::of(b"large");
    let mut journal = vec![journal_record("a"); PURGED_ROWS_PER_ENTRY_MAX + 1];
    journal[0] = JournalRecord { event: Content::Blob { digest, length: 70_000 }, ..journal_record("a") };
    site.must(records(job, fence, 0, journal, complete()));

    assert_eq!(site.must(delete(job)), Outcome::Forgotten { jobs: 0, more: true });
    assert!(deletions::is_deleted(&site.reader(), job).unwrap());
    let last = site.propose(delete(job));
    assert_eq!(last.outcome, Outcome::Forgotten { jobs: 0, more: false });
    assert_eq!(last.events, [Event::JournalDeleted { job, blobs: vec![digest] }]);
    assert_eq!((site.job(job).journal_bytes, blob_uses(&site.reader(), digest).unwrap()), (0, 0));
    check_consistency(&site.reader());

    assert_eq!(site.must(submit_with(1, terms.clone())), Outcome::Submitted { job, created: false });
    assert!(matches!(site.refused(submit_with(2, terms)), Refusal::ReferenceTaken { .. }));
    assert!(jobs::ending(&site.reader(), job).unwrap().is_some());
    assert!(children::may_have_compensated(&site.reader(), job).unwrap());

    site.must(Action::Forget { before: Timestamp(u64::MAX) });
    assert!(!deletions::is_deleted(&site.reader(), job).unwrap());
}

#[test]
fn job_stays_while_its_parent_retry_or_successor_runs() {
    let mut site = site();
    let (parent, fence) = site.job_in(1, JobState::Assigned);
    let awaited = child(parent, "/do/0/a", true);
    site.must(records(parent, fence, 0, vec![begins(&awaited)], PARKED));
    assert_eq!(site.refused(delete(parent)), Refusal::JobUnfinished { job: parent, state: JobState::Waiting });
    site.must(Action::Stop { job: awaited.job, cause: StopCause::Cancel });

    let (failed, _) = site.job_in(2, JobState::Failed);
    let retry = site.submit(3);
    let resolution = Resolution::of_operator(ResolutionKind::Retried(retry), site.now, String::new());
    site.must(Action::Queue(Box::new(QueueCommand::Resolve { job: failed, resolution })));

    let (continued, fence) = site.job_in(4, JobState::Assigned);
    site.must(record(continued, fence, 0, &["a"], Next::Continue));
    site.must(record(continued, fence, 1, &[], as_new()));
    let successor = fleet_model::jobs::chains::current(&site.reader(), continued).unwrap();

    for (job, by) in [(awaited.job, parent), (failed, retry), (continued, successor)] {
        assert_eq!(site.refused(delete(job)), Refusal::JobNeeded { job, by });
        site.must(Action::Stop { job: by, cause: StopCause::Cancel });
        site.must(delete(job));
    }
    check_consistency(&site.reader());
}

#[test]
fn deleted_parent_still_knows_its_children() {
    let mut site = site();
    let (parent, fence) = site.job_in(1, JobState::Assigned);
    let below = child(parent, "/do/0/a", false);
    let event =
        format!(r#"{{"event":"childBegun","path":"/do/0/a","atMs":1,"job":"{}","version":"1.0.0"}}"#, below.job);
    let begun = JournalRecord { event: Content::inline(event.into_bytes()), ..begins(&below) };
    site.must(records(parent, fence, 0, vec![begun, leaves(below.job)], complete()));
    assert_eq!(site.refused(delete(parent)), Refusal::JobNeeded { job: parent, by: below.job });

    site.must(Action::Stop { job: below.job, cause: StopCause::Cancel });
    site.must(delete(parent));
    assert_eq!(children::begun_by(&site.reader(), parent).unwrap(), [below.job]);
    assert_eq!(children::unfinished_below(&site.reader(), parent, 0).unwrap(), [below.job]);

    site.must(Action::Forget { before: Timestamp(u64::MAX) });
    assert_eq!(children::begun_by(&site.reader(), parent).unwrap(), []);
}

#[test]
fn first_attempt_stays_for_its_failed_retry() {
    let mut site = site();
    let [first, retry] = [1, 2].map(|number| site.job_in(number, JobState::Failed).0);
    let resolution = Resolution::of_operator(ResolutionKind::Retried(retry), site.now, String::new());
    site.must(Action::Queue(Box::new(QueueCommand::Resolve { job: first, resolution })));

    assert_eq!(site.refused(delete(first)), Refusal::JobNeeded { job: first, by: retry });
    site.must(delete(retry));
    site.must(delete(first));
}
