//! Backfills: each time starts one job, in order, whatever else happens to the schedule.

use fleet_core::{JobId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::record::StopCause;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{AddedScheduleChange, Overlap, Timing};
use fleet_model::{schedules, since};
use fleet_store::numbered::Added;
use proptest::prelude::{ProptestConfig, prop, proptest};
use proptest::sample::select;

use crate::schedules::{ID, NAME, command, plan, put, tick};
use crate::test_site::{TestSite, check_consistency, strip_latest};

/// The first regular tick. The times of backfills are earlier.
const FIRST: u64 = 100;

fn site_with(overlap: Overlap) -> TestSite {
    let mut site = TestSite::new();
    site.must(Action::Gate { version: since::TEAMS });
    site.must(put(plan(Timing::Every(1), overlap), Some(FIRST), true));
    site
}

fn backfill(id: u128, times: &[u64]) -> Action {
    let times = times.iter().copied().map(Timestamp).collect();
    command(ScheduleCommand::Backfill { name: NAME.to_owned(), id, times })
}

fn pause(is_paused: bool, next: u64) -> Action {
    command(ScheduleCommand::Pause {
        name: NAME.to_owned(),
        is_paused,
        next: Some(Timestamp(next)),
        added: Default::default(),
    })
}

/// The jobs that have not ended, with their times, oldest first.
fn running(site: &TestSite) -> Vec<(u64, JobId)> {
    let reader = site.reader();
    let with_time = |job| (schedules::time_of(&reader, job).unwrap().unwrap().0, job);
    let mut jobs: Vec<_> = schedules::running(&reader, NAME, 1_000).unwrap().into_iter().map(with_time).collect();
    jobs.sort_unstable();
    jobs
}

/// Ends the job with the oldest time, and returns that time.
fn end_oldest(site: &mut TestSite) -> Option<u64> {
    let (time, job) = running(site).into_iter().next()?;
    site.must(Action::Stop { job, cause: StopCause::Cancel });
    Some(time)
}

fn end_all(site: &mut TestSite) -> Vec<u64> {
    std::iter::from_fn(|| end_oldest(site)).collect()
}

#[test]
fn times_with_jobs_are_recorded_from_the_upgrade_on() {
    let mut site = site_with(Overlap::Queue);
    site.must(Action::Gate { version: since::WAITING_STARTS });
    // The second tick waits for the first job, and the third is skipped.
    for time in FIRST..FIRST + 3 {
        site.must(tick(time, Some(time + 1)));
    }
    end_all(&mut site);
    let had_jobs = |site: &TestSite| {
        let times = schedules::job_times(&site.reader(), NAME).unwrap();
        [FIRST - 1, FIRST, FIRST + 1, FIRST + 2].map(|time| times.had_job(Timestamp(time)))
    };
    assert_eq!(had_jobs(&site), [None, Some(true), Some(true), Some(false)]);

    site.must(backfill(1, &[FIRST + 2]));
    assert_eq!(had_jobs(&site), [None, Some(true), Some(true), Some(true)]);
}

#[test]
fn pause_moves_its_waiting_times_into_the_backfill() {
    let mut site = site_with(Overlap::Queue);
    site.must(Action::Gate { version: since::WAITING_STARTS });
    site.must(tick(FIRST, Some(FIRST + 1)));
    let pause_with = |times: &[u64]| {
        let added = Added(AddedScheduleChange { waiting_ms: times.to_vec(), is_paused: false });
        command(ScheduleCommand::Pause { name: NAME.to_owned(), is_paused: true, next: None, added })
    };

    // The first time has got its job since the leader has read the schedule.
    site.must(pause_with(&[FIRST, FIRST + 1, FIRST + 2]));
    assert_eq!(site.must(pause_with(&[FIRST + 3])), Outcome::Unchanged);
    site.must(pause(false, FIRST + 10));
    site.must(pause_with(&[FIRST + 10]));
    site.must(pause(false, FIRST + 20));

    assert_eq!(end_all(&mut site), [FIRST, FIRST + 1, FIRST + 2, FIRST + 10]);
    let times = schedules::job_times(&site.reader(), NAME).unwrap();
    assert_eq!(times.had_job(Timestamp(FIRST + 5)), Some(false), "a tick of the first pause");
}

#[test]
fn past_is_unknown_after_a_deletion_or_with_other_times() {
    for is_deleted in [true, false] {
        let mut site = site_with(Overlap::Queue);
        site.must(Action::Gate { version: since::WAITING_STARTS });
        site.must(tick(FIRST, Some(FIRST + 1)));
        if is_deleted {
            site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
        }
        let interval = if is_deleted { 1 } else { 2 };
        site.must(put(plan(Timing::Every(interval), Overlap::Queue), Some(FIRST + 9), is_deleted));

        let times = schedules::job_times(&site.reader(), NAME).unwrap();
        assert_eq!([FIRST, FIRST + 1].map(|time| times.had_job(Timestamp(time))), [None; 2], "deleted: {is_deleted}");
    }
}

#[test]
fn times_between_a_backup_and_its_restore_are_unknown() {
    let mut site = site_with(Overlap::Queue);
    site.must(Action::Gate { version: since::WAITING_STARTS });
    site.must(tick(FIRST, Some(FIRST + 1)));

    site.store.apply(site.group, |state| schedules::doubt_job_times(state, Timestamp(FIRST + 2))).wait().unwrap();

    let times = schedules::job_times(&site.reader(), NAME).unwrap();
    let had_jobs = [FIRST, FIRST + 1, FIRST + 2].map(|time| times.had_job(Timestamp(time)));
    assert_eq!(had_jobs, [Some(true), None, Some(false)]);
}

#[test]
fn regular_tick_waits_for_one_job_of_a_backfill() {
    for overlap in [Overlap::Queue, Overlap::Skip, Overlap::CancelPrevious] {
        let mut site = site_with(overlap);
        site.must(backfill(1, &[1, 2, 3]));
        site.must(tick(FIRST, Some(FIRST + 1)));
        assert_eq!(end_all(&mut site), [1, FIRST, 2, 3], "{overlap:?}");
    }
}

#[test]
fn time_that_had_a_job_gets_another_one() {
    let mut site = site_with(Overlap::Queue);
    site.must(tick(FIRST, Some(FIRST + 1)));
    for id in [1, ID + 1] {
        site.must(backfill(id, &[FIRST]));
        end_all(&mut site);
    }
    assert_eq!(site.row().counters.submitted, 3);
}

#[test]
fn second_backfill_is_refused_until_the_first_is_cancelled() {
    let mut site = site_with(Overlap::Allow);
    site.must(backfill(1, &[1, 2]));
    site.refused(backfill(2, &[5]));
    site.must(command(ScheduleCommand::CancelBackfill { name: NAME.to_owned() }));
    site.must(backfill(2, &[5]));
    assert_eq!(running(&site).len(), 1, "it waits for the job of the first one");
    assert_eq!(end_all(&mut site), [1, 5]);
}

#[test]
fn backfill_waits_during_a_pause_and_ends_with_its_schedule() {
    let mut site = site_with(Overlap::Queue);
    site.must(backfill(1, &[1, 2, 3]));
    site.must(pause(true, FIRST));
    assert_eq!(end_all(&mut site), [1]);
    site.must(pause(false, FIRST));
    site.must(command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false }));
    assert_eq!(end_all(&mut site), [2]);
    assert_eq!(schedules::backfill(&site.reader(), NAME).unwrap(), None);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn each_time_starts_one_job_among_random_commands(
        steps in prop::collection::vec(0_u8..8, 1..40),
        overlap in select(vec![Overlap::Queue, Overlap::Allow, Overlap::Skip, Overlap::CancelPrevious]),
    ) {
        let (mut site, times): (_, Vec<u64>) = (site_with(overlap), (1..=8).collect());
        site.must(backfill(1, &times));
        let (mut ended, mut next) = (Vec::new(), FIRST);
        for step in steps {
            match step {
                0..=2 => ended.extend(end_oldest(&mut site)),
                // A paused schedule refuses the tick.
                3 | 4 => next += u64::from(!matches!(site.propose(tick(next, Some(next + 1))).outcome, Outcome::Refused(_))),
                5 | 6 => drop(site.must(pause(step == 5, next))),
                _ => {
                    let rows = strip_latest(site.rows());
                    assert_eq!(site.must(backfill(1, &times)), Outcome::Unchanged);
                    assert_eq!(strip_latest(site.rows()), rows);
                }
            }
            let jobs = running(&site);
            let past = jobs.iter().filter(|(time, _)| *time < FIRST).count();
            assert!(past <= 1 && (overlap == Overlap::Allow || jobs.len() <= 1), "{jobs:?}");
        }
        site.must(pause(false, next));
        ended.extend(end_all(&mut site));
        ended.retain(|time| *time < FIRST);
        assert_eq!(ended, times);
        check_consistency(&site.reader());
    }
}
