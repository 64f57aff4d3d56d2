//! Trees of jobs: the count of their unfinished jobs, and their cancellation.

use fleet_core::limits::CHILDREN_PER_ENTRY_MAX;
use fleet_core::{Fence, JobId, Timestamp};
use fleet_model::command::{Action, Refusal};
use fleet_model::jobs::command::Next;
use fleet_model::jobs::record::{ChildJob, JobState, JournalRecord};
use fleet_model::jobs::tables::{TREE_MEMBERS, TREES};
use fleet_model::jobs::{chains, queue, trees};
use fleet_model::since;
use fleet_store::StateRead;

use crate::chains::as_new;
use crate::children::{PARKED, begins, child, records};
use crate::test_site::{TestSite, check_consistency, complete, job_id, record, submission};

fn site_with_root(cleanup_ms: Option<u64>) -> (TestSite, JobId) {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::JOB_TREES });
    let mut root = submission(1);
    root.spec.set_cleanup_ms(cleanup_ms);
    site.must(Action::Submit(Box::new(root)));
    (site, job_id(1))
}

/// The robot with `fence` lets `parent` start `count` children.
fn start_with(
    site: &mut TestSite,
    parent: JobId,
    fence: Fence,
    count: usize,
    is_awaited: bool,
    next: Next,
) -> Vec<JobId> {
    let from = site.job(parent).journal_length;
    let children: Vec<ChildJob> =
        (0..count).map(|lane| child(parent, &format!("/{from}/{lane}"), is_awaited)).collect();
    site.must(records(parent, fence, from, children.iter().map(begins).collect(), next));
    children.into_iter().map(|child| child.job).collect()
}

/// Runs `parent`, which starts `count` children and completes without waiting for them.
fn start_detached(site: &mut TestSite, parent: JobId, count: usize) -> Vec<JobId> {
    let fence = site.assign(parent, 1, 1);
    start_with(site, parent, fence, count, false, complete())
}

fn cancel_tree(job: JobId) -> Action {
    Action::CancelTree { job, is_forced: false }
}

fn fire_due_timers(site: &mut TestSite) {
    while queue::next_timer(&site.reader()).unwrap() == Some(Timestamp(0)) {
        site.must(Action::FireTimers);
    }
    check_consistency(&site.reader());
}

fn unfinished(site: &TestSite, root: JobId) -> u64 {
    trees::tree(&site.reader(), root).unwrap().unfinished
}

#[test]
fn tree_counts_all_levels_and_follows_successors() {
    let (mut site, root) = site_with_root(None);
    let children = start_detached(&mut site, root, 2);
    start_detached(&mut site, children[0], 3);
    assert_eq!(unfinished(&site, root), 4);

    let fence = site.assign(children[1], 1, 1);
    site.must(record(children[1], fence, 0, &["a"], as_new()));
    assert_eq!(unfinished(&site, root), 4);
    check_consistency(&site.reader());

    site.must(cancel_tree(root));
    let successor = chains::current(&site.reader(), children[1]).unwrap();
    assert_eq!((site.state(successor), unfinished(&site, root)), (JobState::Cancelled, 0));
    // The first job of a chain expires after the last one.
    for _ in 0..2 {
        site.must(Action::Forget { before: Timestamp(u64::MAX) });
    }
    assert_eq!(site.reader().scan(&TREES, &(), None, 1).unwrap(), []);
    assert_eq!(site.reader().scan(&TREE_MEMBERS, &(), None, 1).unwrap(), []);
}

#[test]
fn site_with_an_earlier_release_writes_no_trees() {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    let root = site.submit(1);
    let children = start_detached(&mut site, root, 1);
    assert_eq!(unfinished(&site, root), 0);

    site.must(Action::Gate { version: since::JOB_TREES });
    start_detached(&mut site, children[0], 2);
    assert_eq!(unfinished(&site, root), 2);
    check_consistency(&site.reader());
}

#[test]
fn large_tree_of_an_ended_root_is_cancelled_in_parts() {
    let (mut site, root) = site_with_root(None);
    let other = site.submit(2);
    let spared = start_detached(&mut site, other, 1);
    let children = start_detached(&mut site, root, CHILDREN_PER_ENTRY_MAX + 2);
    let fence = site.assign(children[0], 1, 1);
    start_with(&mut site, children[0], fence, 1, true, PARKED);
    assert_eq!(site.refused(cancel_tree(children[0])), Refusal::JobBelowRoot { job: children[0], root });

    site.must(cancel_tree(root));
    assert_eq!(unfinished(&site, root), 3);
    fire_due_timers(&mut site);
    assert_eq!(unfinished(&site, root), 0);
    assert_eq!((site.state(root), site.state(spared[0])), (JobState::Completed, JobState::Queued));
}

#[test]
fn cancellation_of_a_retry_reaches_the_jobs_that_its_first_attempt_has_started() {
    let (mut site, first) = site_with_root(None);
    let children = start_detached(&mut site, first, 2);
    let mut retry = submission(2);
    retry.spec.retry_of = Some(first);
    site.must(Action::Submit(Box::new(retry)));

    site.must(cancel_tree(job_id(2)));
    fire_due_timers(&mut site);
    assert_eq!([site.state(children[0]), site.state(children[1])], [JobState::Cancelled; 2]);
}

#[test]
fn job_that_is_being_stopped_starts_no_survivor() {
    for depth in 0..2 {
        let (mut site, root) = site_with_root(None);
        let parent = if depth == 0 { root } else { start_detached(&mut site, root, 1)[0] };
        let fence = site.assign(parent, 1, 1);
        site.must(cancel_tree(root));

        let late = start_with(&mut site, parent, fence, 1, false, Next::HandBack);
        assert_eq!([parent, late[0]].map(|job| site.state(job)), [JobState::Cancelled; 2], "depth {depth}");
        check_consistency(&site.reader());
    }
}

#[test]
fn jobs_of_a_cleanup_stop_only_by_force() {
    let (mut site, root) = site_with_root(Some(60_000));
    let fence = site.assign(root, 1, 1);
    let awaited = start_with(&mut site, root, fence, 1, true, Next::Continue)[0];
    site.must(cancel_tree(root));
    assert_eq!(site.state(awaited), JobState::Queued, "the cleanup of its parent decides when it stops");

    site.must(records(root, fence, 1, vec![JournalRecord::cancelled(site.now).unwrap()], Next::Continue));
    let refund = start_with(&mut site, root, fence, 1, false, Next::Continue)[0];
    let notice = start_detached(&mut site, refund, 1)[0];
    site.must(cancel_tree(root));
    assert_eq!(site.state(notice), JobState::Queued);

    site.must(Action::CancelTree { job: root, is_forced: true });
    assert_eq!([awaited, notice].map(|job| site.state(job)), [JobState::Cancelled; 2]);
    check_consistency(&site.reader());
}

#[test]
fn any_job_stands_for_a_tree_whose_root_has_expired() {
    let (mut site, root) = site_with_root(None);
    let children = start_detached(&mut site, root, 2);
    site.must(Action::Forget { before: Timestamp(u64::MAX) });
    assert_eq!(site.refused(cancel_tree(root)), Refusal::JobUnknown(root));

    site.must(cancel_tree(children[1]));
    assert_eq!(site.state(children[0]), JobState::Cancelled);
}
