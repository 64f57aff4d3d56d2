//! Leases of workers outside the fleet, and the quotas that they share with robots.

use fleet_core::{Fence, JobId, Timestamp};
use fleet_model::accounts::command::AccessCommand;
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs::record::{EXTERNAL_TAG, JobState, StopCause};
use fleet_model::queues::command::{LeaseChange, LeaseCommand};
use fleet_model::queues::record::Rate;
use fleet_store::Content;

use crate::test_site::{TestSite, check_consistency, job_id, session, submission};

const LEASE_MS: u64 = 60_000;

fn submit(site: &mut TestSite, number: u8) -> JobId {
    let mut submission = submission(number);
    (submission.spec.tags, submission.spec.lost_max) = (vec![EXTERNAL_TAG.to_owned()], 1);
    site.must(Action::Submit(Box::new(submission)));
    job_id(number)
}

pub(crate) fn claim(jobs: &[(JobId, u32)]) -> Action {
    Action::Lease(Box::new(LeaseCommand::Claim { jobs: jobs.to_vec(), worker: "pc".to_owned(), lease_ms: LEASE_MS }))
}

pub(crate) fn change(job: JobId, fence: Fence, change: LeaseChange) -> Action {
    Action::Lease(Box::new(LeaseCommand::Change { job, fence, change }))
}

fn claimed(site: &mut TestSite, job: JobId) -> Fence {
    match site.must(claim(&[(job, site.job(job).attempt)])) {
        Outcome::Assigned { fence, .. } => fence,
        other => panic!("{other:?}"),
    }
}

fn complete() -> LeaseChange {
    LeaseChange::Complete(Content::inline("{}"))
}

fn pass(site: &mut TestSite, ms: u64) {
    site.now = Timestamp(site.now.0 + ms);
    site.must(Action::FireTimers);
}

#[test]
fn only_the_current_fence_ends_a_job() {
    let mut site = TestSite::new();
    let job = submit(&mut site, 1);
    let old = claimed(&mut site, job);
    site.must(change(job, old, LeaseChange::Extend { lease_ms: 2 * LEASE_MS, progress: String::new() }));
    pass(&mut site, LEASE_MS);
    assert_eq!(site.must(claim(&[(job, 1)])), Outcome::Unchanged, "the lease was extended");
    pass(&mut site, LEASE_MS);
    let new = claimed(&mut site, job);
    assert_eq!(site.refused(change(job, old, complete())), Refusal::StaleFence { job, presented: old });
    for _ in 0..2 {
        assert_eq!(site.must(change(job, new, complete())), Outcome::Changed { state: JobState::Completed });
    }
    site.refused(change(job, new, LeaseChange::Release));
    check_consistency(&site.reader());
}

#[test]
fn stop_and_repeated_expiry_end_a_lease() {
    let mut site = TestSite::new();
    let (paused, lost) = (submit(&mut site, 1), submit(&mut site, 2));
    let fence = claimed(&mut site, paused);
    site.must(Action::Stop { job: paused, cause: StopCause::Pause });
    site.refused(change(paused, fence, complete()));
    for _ in 0..2 {
        claimed(&mut site, lost);
        pass(&mut site, LEASE_MS);
    }
    assert_eq!((site.state(paused), site.state(lost)), (JobState::Suspended, JobState::DeadLettered));
    check_consistency(&site.reader());
}

#[test]
fn repeated_claim_takes_one_external_job() {
    let mut site = TestSite::new();
    let jobs = [site.submit(1), submit(&mut site, 2), submit(&mut site, 3)];
    let command = site.command(claim(&jobs.map(|job| (job, 0))));
    let applied = site.commit(vec![command.clone(), command]);
    assert_eq!(applied[0].outcome, applied[1].outcome);
    assert_eq!(jobs.map(|job| site.state(job)), [JobState::Queued, JobState::Waiting, JobState::Queued]);
}

#[test]
fn quota_limits_first_starts_of_robots_and_workers() {
    const PERIOD_MS: u64 = 86_400_000;
    let mut site = TestSite::new();
    let (key, quota) = (("*".to_owned(), "*".to_owned()), Some(Rate { count: 2, per_ms: PERIOD_MS }));
    site.must(Action::Access(Box::new(AccessCommand::PutPolicy { key, quota, calendar: None })));
    let [first, second, job] = [1, 2, 3].map(|number| submit(&mut site, number));
    site.assign(first, 1, 1);
    let fence = claimed(&mut site, second);
    assert_eq!(site.refused(Action::Assign { job, attempt: 0, session: session(1, 1) }), Refusal::QuotaUsed(job));
    assert_eq!(site.must(claim(&[(job, 0)])), Outcome::Unchanged);
    site.must(change(second, fence, LeaseChange::Release));
    claimed(&mut site, second);
    pass(&mut site, PERIOD_MS);
    site.assign(job, 1, 1);
    check_consistency(&site.reader());
}
