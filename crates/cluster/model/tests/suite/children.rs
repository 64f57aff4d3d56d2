//! Child jobs: each record starts one, the parent waits for it without a slot, and it is stopped when the parent no
//! longer waits.

use fleet_core::limits::CHILDREN_PER_ENTRY_MAX;
use fleet_core::{Digest, Fence, GroupId, JobId, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs;
use fleet_model::jobs::children::ChildState;
use fleet_model::jobs::command::{Next, Records, Submission};
use fleet_model::jobs::record::{ChildJob, JobState, JournalMark, JournalRecord, Reason, StopCause};
use fleet_model::jobs::tables::{CHILDREN, JOURNAL, LEFT_ALONE, PARENTS};
use fleet_model::jobs::{children, queue};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::PeerSite;
use fleet_store::{Content, StateRead};

use crate::test_site::{DEFINITION, TestSite, check_consistency, complete, record, submission};

pub(crate) fn child(parent: JobId, path: &str, is_awaited: bool) -> ChildJob {
    ChildJob {
        job: JobId::of_child(parent, path),
        spec: submission(1).spec,
        priority: None,
        input: Content::inline("{}"),
        definition: Content::inline(DEFINITION),
        is_awaited,
    }
}

/// The record that starts `child`.
pub(crate) fn begins(child: &ChildJob) -> JournalRecord {
    JournalRecord { node: None, mark: JournalMark::ChildBegun(Box::new(child.clone())), event: Content::inline("{}") }
}

/// The record after which a job no longer waits for `child`, which can be an approval.
pub(crate) fn leaves(child: JobId) -> JournalRecord {
    JournalRecord { node: None, mark: JournalMark::ChildLeft(child), event: Content::inline("{}") }
}

pub(crate) fn records(job: JobId, fence: Fence, from: u32, records: Vec<JournalRecord>, next: Next) -> Action {
    Action::Record(Box::new(Records { job, fence, from, records, next }))
}

/// The job waits without a slot.
pub(crate) const PARKED: Next = Next::Park { wake_at: None, inbox_read: 0 };

impl TestSite {
    /// The parked job `number` and the children for which it waits.
    fn parent(&mut self, number: u8, paths: &[&str]) -> (JobId, Vec<JobId>) {
        let job = self.submit(number);
        let fence = self.assign(job, 1, 1);
        let made: Vec<ChildJob> = paths.iter().map(|path| child(job, path, true)).collect();
        self.must(records(job, fence, 0, made.iter().map(begins).collect(), PARKED));
        assert_eq!(self.state(job), JobState::Waiting);
        (job, made.into_iter().map(|child| child.job).collect())
    }

    fn end(&mut self, job: JobId) {
        let fence = self.assign(job, 2, 1);
        self.must(record(job, fence, 0, &["a"], complete()));
    }
}

#[test]
fn record_starts_its_child_exactly_once() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let (first, second) = (child(job, "/do/0/a", true), child(job, "/do/1/b", false));
    for _ in 0..2 {
        site.must(records(job, fence, 0, vec![begins(&first), begins(&second)], Next::Continue));
    }
    assert_eq!(site.row().counters.submitted, 3);
    let reader = site.reader();
    let parent = children::parent(&reader, first.job).unwrap().unwrap();
    assert_eq!((parent.job, parent.depth, parent.awaits), (job, 1, true));
    assert_eq!(children::awaited(&reader, job, ChildState::UnderWay, 9).unwrap(), [first.job]);
    let kept = reader.get(&JOURNAL, &(job, 0)).unwrap().unwrap();
    assert_eq!(kept.mark, JournalMark::Plain, "the child's definition is stored once");
    drop(reader);
    check_consistency(&site.reader());
    let late = Fence::mint(1, 1, 0);
    site.refused(records(job, late, 2, vec![begins(&child(job, "/do/2/c", true))], Next::Continue));
    let mut wrong = child(job, "/do/2/c", true);
    wrong.spec.definition = Digest::of(b"another");
    let refusal = site.refused(records(job, fence, 2, vec![begins(&wrong)], Next::Continue));
    assert_eq!(refusal, Refusal::DefinitionMismatch(wrong.spec.definition));
}

#[test]
fn end_of_a_child_wakes_its_parent() {
    let mut site = TestSite::new();
    let (job, children) = site.parent(1, &["/do/0/a", "/do/0/b"]);
    let reason = site.job(job).reason.unwrap();
    assert!(children.iter().any(|child| reason == Reason::ChildAwaited { job: *child }), "{reason}");
    site.end(children[0]);
    assert_eq!(site.state(job), JobState::Queued);
    let fence = site.assign(job, 3, 1);
    site.must(records(job, fence, 2, Vec::new(), PARKED));
    assert_eq!(site.state(job), JobState::Queued, "it has not journaled the child's end");
    let fence = site.assign(job, 3, 1);
    site.must(records(job, fence, 2, vec![leaves(children[0])], PARKED));
    assert_eq!(site.state(job), JobState::Waiting);
    assert_eq!(site.job(job).reason, Some(Reason::ChildAwaited { job: children[1] }));
    site.must(Action::Stop { job, cause: StopCause::Pause });
    site.end(children[1]);
    assert_eq!(site.state(job), JobState::Suspended);
    site.must(Action::Resume { job });
    let fence = site.assign(job, 3, 1);
    site.must(records(job, fence, 3, vec![leaves(children[1])], complete()));
    assert!(site.reader().scan(&CHILDREN, &(), None, 9).unwrap().is_empty());
    check_consistency(&site.reader());
}

#[test]
fn a_child_that_is_left_ends_and_says_why() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let [queued, running] = ["/do/0/a", "/do/0/b"].map(|path| child(job, path, true));
    site.must(records(job, fence, 0, vec![begins(&queued), begins(&running)], Next::Continue));
    let held = site.assign(running.job, 2, 1);
    site.must(records(job, fence, 2, vec![leaves(queued.job), leaves(running.job)], Next::Continue));
    assert_eq!((site.state(queued.job), site.state(running.job)), (JobState::Cancelled, JobState::Stopping));
    site.must(record(running.job, held, 0, &[], Next::HandBack));
    for child in [queued.job, running.job] {
        assert_eq!(site.job(child).reason, Some(Reason::LeftByParent { job }));
    }
    assert_eq!(site.state(job), JobState::Running);
}

#[test]
fn descendants_end_with_the_job_that_waits_for_them() {
    let mut site = TestSite::new();
    let (job, children) = site.parent(1, &["/do/0/a", "/do/0/b"]);
    let fence = site.assign(children[0], 1, 1);
    let below = child(children[0], "/do/0/c", true);
    let free = child(children[0], "/do/0/d", false);
    site.must(records(children[0], fence, 0, vec![begins(&below), begins(&free)], PARKED));
    assert_eq!(children::depth(&site.reader(), below.job).unwrap(), 2);
    site.end(children[1]);
    site.must(Action::Stop { job, cause: StopCause::Cancel });
    let mut fired = 0;
    while queue::next_timer(&site.reader()).unwrap() == Some(Timestamp(0)) {
        site.must(Action::FireTimers);
        fired += 1;
        assert!(fired < 5, "it does not finish");
    }
    assert_eq!([children[0], below.job].map(|job| site.state(job)), [JobState::Cancelled; 2]);
    assert_eq!(site.state(free.job), JobState::Queued, "no job waited for it");
    let reader = site.reader();
    assert!(reader.scan(&CHILDREN, &(), None, 9).unwrap().is_empty());
    assert!(reader.scan(&LEFT_ALONE, &(), None, 9).unwrap().is_empty());
}

#[test]
fn cancelled_child_has_a_reason_and_its_parent_continues() {
    let mut site = TestSite::new();
    let (job, children) = site.parent(1, &["/do/0/a"]);
    site.must(Action::Stop { job: children[0], cause: StopCause::Cancel });
    assert_eq!(site.job(children[0]).reason, Some(Reason::CancelledByOperator));
    assert_eq!(site.state(job), JobState::Queued);
}

#[test]
fn many_children_are_stopped_by_several_entries() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let fence = site.assign(job, 1, 1);
    let count = u32::try_from(CHILDREN_PER_ENTRY_MAX).unwrap() + 3;
    for number in 0..count {
        let child = child(job, &format!("/do/{number}"), true);
        site.must(records(job, fence, number, vec![begins(&child)], Next::Continue));
    }
    site.must(records(job, fence, count, Vec::new(), complete()));
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: count - 3, more: true });
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 3, more: false });
    assert_eq!(site.row().counters.jobs_in(JobState::Cancelled), u64::from(count));
}

#[test]
fn one_entry_ends_the_children_of_many_jobs() {
    let mut site = TestSite::new();
    let parents = [1, 2, 3].map(|number| site.parent(number, &["/do/0/a", "/do/0/b"]).0);
    for job in parents {
        site.must(Action::Stop { job, cause: StopCause::Cancel });
    }
    assert_eq!(site.must(Action::FireTimers), Outcome::Fired { jobs: 6, more: false });
    assert_eq!(site.row().counters.jobs_in(JobState::Cancelled), 9);
    check_consistency(&site.reader());
}

#[test]
fn parent_waits_for_an_existing_child_until_its_end() {
    let mut site = TestSite::new();
    let job = site.submit(1);
    let [ended, queued] = ["/do/0/a", "/do/1/b"].map(|path| child(job, path, true));
    for known in [&ended, &queued] {
        site.must(Action::Submit(Box::new(Submission { job: known.job, ..submission(1) })));
    }
    site.end(ended.job);
    let fence = site.assign(job, 1, 1);
    site.must(records(job, fence, 0, vec![begins(&ended), begins(&queued)], PARKED));
    assert_eq!(site.state(job), JobState::Queued, "one has ended");
    let fence = site.assign(job, 1, 1);
    site.must(records(job, fence, 2, vec![leaves(ended.job)], PARKED));
    assert_eq!(site.job(job).reason, Some(Reason::ChildAwaited { job: queued.job }));
    site.end(queued.job);
    assert_eq!(site.state(job), JobState::Queued);
    check_consistency(&site.reader());
}

#[test]
fn child_stays_at_its_site_and_is_deleted_completely() {
    let mut site = TestSite::new();
    let (job, children) = site.parent(1, &["/do/0/a"]);
    let to = PeerSite { group: GroupId::from_bytes([8; 16]), site: "plant".parse().unwrap() };
    let moving = Moving::Begin { job: children[0], generation: 0, to, because: String::new() };
    assert_eq!(site.refused(Action::Moving(moving)), Refusal::JobOfParent(children[0]));
    site.end(children[0]);
    let fence = site.assign(job, 1, 1);
    site.must(records(job, fence, 1, vec![leaves(children[0])], complete()));
    site.must(Action::Forget { before: Timestamp(site.now.0 + 10) });
    let reader = site.reader();
    assert!(jobs::job(&reader, children[0]).unwrap().is_none());
    assert!(reader.scan(&PARENTS, &(), None, 9).unwrap().is_empty());
}
