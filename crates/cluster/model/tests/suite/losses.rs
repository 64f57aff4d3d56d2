//! Lost robots: only those that a job seems to have ended make it a dead letter.

use std::time::Duration;

use fleet_core::{JobId, SessionId};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::command::{Next, ReleaseCause};
use fleet_model::jobs::record::JobState;
use fleet_model::since;
use fleet_model::time::command::PatienceCommand;

use crate::test_site::{TestSite, record, session, submission};

fn site_with_job() -> (TestSite, JobId) {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    let job = site.submit(1);
    (site, job)
}

/// Lets the job's pause pass, gives it to `session`, journals `records`, and loses that robot. Returns the new pause.
fn lose(site: &mut TestSite, job: JobId, session: SessionId, records: &[&str]) -> Duration {
    site.now = site.now.max(site.job(job).wake_at.unwrap_or_default());
    site.must(Action::FireTimers);
    let assigned = site.must(Action::Assign { job, attempt: site.job(job).attempt, session });
    let Outcome::Assigned { fence, .. } = assigned else { panic!("{assigned:?}") };
    site.must(record(job, fence, site.job(job).journal_length, records, Next::Continue));

    site.must(Action::Release { job, fence, cause: ReleaseCause::Lost });
    site.job(job).wake_at.map_or(Duration::ZERO, |due| due.saturating_since(site.now))
}

#[test]
fn slow_robots_cause_growing_pauses_but_no_dead_letter() {
    let (mut site, job) = site_with_job();
    let mut pauses = Vec::new();
    for number in 1..=12 {
        let node = u8::try_from(number % 3 + 1).unwrap();
        pauses.push(lose(&mut site, job, session(node, number), &["+pay"]));
        site.must(Action::Patience(PatienceCommand::Reopened(session(node, number + 1))));
    }

    assert_eq!(site.state(job), JobState::Queued);
    assert!(site.job(job).reason.unwrap().to_string().contains("`fleetctl site patience 5`"));
    let longest = [0, 0, 1, 2, 4, 8, 16, 32, 60, 60, 60, 60].map(Duration::from_secs);
    assert!(pauses.iter().zip(longest).all(|(pause, max)| (max / 2..=max).contains(pause)), "{pauses:?}");
}

#[test]
fn job_that_ends_six_processes_is_a_dead_letter() {
    let (mut site, job) = site_with_job();
    for boot in 1..=6 {
        assert_eq!(site.state(job), JobState::Queued);
        lose(&mut site, job, SessionId { boot, ..session(1, 3) }, &["+pay"]);
        // The next process needed several attempts to reach the leader.
        site.must(Action::Patience(PatienceCommand::Reopened(SessionId { boot: boot + 1, ..session(1, 3) })));
    }
    assert_eq!(site.state(job), JobState::DeadLettered);
}

#[test]
fn job_that_allows_no_loss_is_a_dead_letter_after_a_stall() {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TIME });
    let mut careful = submission(1);
    careful.spec.lost_max = 0;
    let job = careful.job;
    site.must(Action::Submit(Box::new(careful)));

    site.must(Action::Patience(PatienceCommand::Reopened(session(1, 2))));
    lose(&mut site, job, session(1, 1), &["+pay"]);
    assert_eq!(site.state(job), JobState::DeadLettered);
}

#[test]
fn job_that_makes_progress_survives_many_power_cuts() {
    let (mut site, job) = site_with_job();
    for boot in 1..=12 {
        assert_eq!(lose(&mut site, job, SessionId { boot, ..session(1, 1) }, &["step"]), Duration::ZERO);
    }
    assert_eq!((site.state(job), site.job(job).lost), (JobState::Queued, 12));
}
