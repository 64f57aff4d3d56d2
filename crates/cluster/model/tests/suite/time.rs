//! A site with a timeline: gaps, corrections backwards, and deletion by counted time.

use std::time::Duration;

use fleet_core::{JobId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::record::{JobState, StopCause};
use fleet_model::jobs::retention::open_dead_letters;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{Resolution, ResolutionKind};
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{OccurrenceResult, Overlap, Timing};
use fleet_model::time::command::TimeCommand;
use fleet_model::time::record::Timeline;
use fleet_model::{jobs, schedules, since, time};

use crate::schedules::{ID, NAME, command, plan, put, tick};
use crate::test_site::TestSite;

const YEAR_MS: u64 = 365 * 86_400_000;

pub(crate) fn begin_timeline(site: &mut TestSite) {
    site.must(Action::Gate { version: since::TIME });
    site.must(Action::Time(TimeCommand::Count { from_ms: 0, added_ms: 0 }));
}

pub(crate) fn timeline(site: &TestSite) -> Timeline {
    time::timeline(&site.reader()).unwrap().unwrap()
}

pub(crate) fn accept_gap(site: &mut TestSite) {
    let to = timeline(site).gap.unwrap().to;
    assert_eq!(site.must(Action::Time(TimeCommand::AcceptGap { to, is_proven: false })), Outcome::Done);
}

pub(crate) fn set_back(site: &mut TestSite, to: u64) {
    let from = site.row().latest;
    site.now = Timestamp(to);
    assert_eq!(site.must(Action::Time(TimeCommand::SetBack { from })), Outcome::Done);
}

fn exists(site: &TestSite, job: JobId) -> bool {
    jobs::job(&site.reader(), job).unwrap().is_some()
}

#[test]
fn gap_fires_and_deletes_nothing_until_it_is_accepted() {
    let mut site = TestSite::new();
    begin_timeline(&mut site);
    let (waiting, _) = site.job_in(1, JobState::Waiting);
    let (ended, _) = site.job_in(2, JobState::Completed);
    site.must(put(plan(Timing::Every(1_000), Overlap::Allow), Some(5_000), true));

    site.now = Timestamp(YEAR_MS);
    site.must(Action::FireTimers);
    site.must(Action::Forget { before: Timestamp(YEAR_MS) });
    site.refused(tick(5_000, Some(6_000)));
    assert_eq!((site.state(waiting), exists(&site, ended)), (JobState::Waiting, true));

    accept_gap(&mut site);
    site.must(Action::FireTimers);
    site.must(tick(5_000, Some(6_000)));
    assert_eq!(site.state(waiting), JobState::Queued);
}

#[test]
fn time_of_a_command_is_never_before_the_last_one() {
    let mut site = TestSite::new();
    site.now = Timestamp(YEAR_MS);
    begin_timeline(&mut site);
    let latest = site.row().latest;

    site.now = Timestamp(0);
    let (job, _) = site.job_in(1, JobState::Completed);
    assert_eq!((site.job(job).created_at, site.job(job).ended_at), (latest, Some(latest)));
}

#[test]
fn job_that_began_ahead_ends_at_the_corrected_time() {
    let mut site = TestSite::new();
    site.now = Timestamp(YEAR_MS);
    begin_timeline(&mut site);
    let job = site.submit(1);

    set_back(&mut site, 5_000);
    site.must(Action::Stop { job, cause: StopCause::Cancel });
    assert!(site.job(job).ended_at.is_some_and(|at| at < Timestamp(6_000)), "{:?}", site.job(job));
}

#[test]
fn wrong_guess_is_kept_if_jobs_were_waiting() {
    for state in [JobState::Waiting, JobState::Completed] {
        let mut site = TestSite::new();
        begin_timeline(&mut site);
        site.must(Action::Time(TimeCommand::Guess { is_guess: true }));
        site.job_in(1, state);

        site.now = Timestamp(YEAR_MS);
        site.must(Action::FireTimers);
        let coming = timeline(&site).guess_before_gap().unwrap();
        accept_gap(&mut site);
        assert_eq!(timeline(&site).wrong_guess, (state == JobState::Waiting).then_some(coming));
        assert_eq!(timeline(&site).guessed_since, None);
    }
}

#[test]
fn repeated_count_adds_nothing() {
    let mut site = TestSite::new();
    begin_timeline(&mut site);
    let count = || Action::Time(TimeCommand::Count { from_ms: 0, added_ms: 300_000 });
    assert_eq!([site.must(count()), site.must(count())], [Outcome::Done, Outcome::Unchanged]);
    assert_eq!(timeline(&site).counted_ms, 300_000);
}

#[test]
fn data_of_an_earlier_release_starts_at_age_zero() {
    let mut site = TestSite::new();
    let (job, _) = site.job_in(1, JobState::Completed);
    site.now = Timestamp(YEAR_MS);
    begin_timeline(&mut site);

    let older_than = |site: &TestSite| time::counted(&site.reader()).unwrap().older_than(Duration::from_secs(60));
    assert_eq!(older_than(&site), Timestamp(0));
    site.must(Action::Time(TimeCommand::Count { from_ms: 0, added_ms: 60_000 }));
    assert!(Some(older_than(&site)) > site.job(job).ended_at);
}

#[test]
fn dead_letter_ages_from_its_resolution() {
    let mut site = TestSite::new();
    let (job, _) = site.job_in(1, JobState::DeadLettered);
    begin_timeline(&mut site);
    site.must(Action::Forget { before: Timestamp(u64::MAX) });
    site.must(Action::ForgetJobs { before: Timestamp(u64::MAX), jobs: vec![job] });
    assert!(exists(&site, job), "it is open");
    assert_eq!(open_dead_letters(&site.row(), timeline(&site)), 1);

    let resolution = Resolution::of_operator(ResolutionKind::Resolved, Timestamp(9_000), "paid by hand".to_owned());
    site.must(Action::Queue(Box::new(QueueCommand::Resolve { job, resolution })));
    site.must(Action::Forget { before: Timestamp(9_000) });
    assert!(exists(&site, job), "its resolution is young");
    assert_eq!(open_dead_letters(&site.row(), timeline(&site)), 0);
    site.must(Action::ForgetJobs { before: Timestamp(9_001), jobs: vec![job, job] });
    assert_eq!((exists(&site, job), timeline(&site).decided_dead_letters), (false, 0));
}

#[test]
fn ticks_that_fired_early_are_listed_and_skipped() {
    let mut site = TestSite::new();
    begin_timeline(&mut site);
    site.must(put(plan(Timing::Every(1_000), Overlap::Allow), Some(5_000), true));
    site.now = Timestamp(5_000);
    site.must(tick(5_000, Some(6_000)));

    set_back(&mut site, 3_500);
    let (from, to) = (Some(Timestamp(6_000)), Timestamp(4_000));
    site.must(command(ScheduleCommand::Rewind { name: NAME.to_owned(), id: ID, from, to }));
    site.now = Timestamp(6_000);
    for at in [4_000, 5_000, 6_000] {
        site.must(tick(at, Some(at + 1_000)));
    }

    let recent = schedules::schedule(&site.reader(), NAME).unwrap().unwrap().recent;
    let results: Vec<_> = recent.into_iter().map(|occurrence| (occurrence.tick, occurrence.result)).collect();
    let started = |at| (at, OccurrenceResult::Started(JobId::of_tick(ID, at)));
    assert_eq!(results, [started(5_000), started(4_000), (5_000, OccurrenceResult::FiredEarly), started(6_000)]);
}

#[test]
fn late_tick_that_had_its_turn_is_listed_as_fired_early() {
    let mut site = TestSite::new();
    begin_timeline(&mut site);
    site.must(put(plan(Timing::Every(1_000), Overlap::Allow), Some(5_000), true));
    site.now = Timestamp(5_000);
    site.must(tick(5_000, Some(6_000)));

    set_back(&mut site, 4_500);
    let to = Timestamp(5_000);
    let next = Some(Timestamp(6_000));
    site.must(command(ScheduleCommand::Rewind { name: NAME.to_owned(), id: ID, from: next, to }));
    site.now = Timestamp(90_000);
    site.must(command(ScheduleCommand::Tick {
        name: NAME.to_owned(),
        id: ID,
        tick: to,
        starts: false,
        missed: 0,
        next,
    }));

    let schedule = schedules::schedule(&site.reader(), NAME).unwrap().unwrap();
    assert_eq!(schedule.recent.last().unwrap().result, OccurrenceResult::FiredEarly);
    assert_eq!((schedule.counts.missed, schedule.next), (0, next));
}

#[test]
fn job_from_a_time_that_was_ahead_ages_from_the_correction() {
    let mut site = TestSite::new();
    site.now = Timestamp(10 * YEAR_MS);
    begin_timeline(&mut site);
    let (job, _) = site.job_in(1, JobState::Completed);

    set_back(&mut site, YEAR_MS);
    let corrected_at = timeline(&site).set_back.unwrap().to;
    site.must(Action::Forget { before: corrected_at });
    assert!(exists(&site, job));
    site.must(Action::Forget { before: Timestamp(corrected_at.0 + 1) });
    assert!(!exists(&site, job));
}

#[test]
fn confirmation_ends_the_doubt_about_an_earlier_gap() {
    let mut site = TestSite::new();
    begin_timeline(&mut site);
    site.now = Timestamp(YEAR_MS);
    site.must(Action::FireTimers);
    accept_gap(&mut site);
    assert!(timeline(&site).unproven_ms > 0);

    site.must(Action::Time(TimeCommand::Confirm));
    assert_eq!(timeline(&site).unproven_ms, 0);
}
