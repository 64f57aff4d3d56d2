//! Polling triggers: late and repeated steps, skipped jobs, the limit of items, and deletion.

use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_core::{Digest, JobId};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::events::command::Publication;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::Overlap;
use fleet_model::triggers::command::{PollStep, TriggerCommand};
use fleet_model::triggers::record::poll::{POLLED_ITEMS_MAX, PollWatch};
use fleet_model::triggers::record::{Trigger, TriggerSource};
use fleet_model::triggers::tables::POLLED_ITEMS;
use fleet_model::{jobs, triggers};
use fleet_store::{Content, StateRead};

use super::{ID, NAME, SCHEDULE, TYPE, command, new_trigger, published, put_schedule};
use crate::test_site::{DEFINITION, TestSite, check_consistency, complete, record, submission};

pub(crate) fn put(is_new: bool) -> Action {
    let watch = PollWatch {
        source: submission(1).spec,
        item_key: ".id".to_owned(),
        check_every_ms: 1_000,
        includes_existing: true,
        remember_ms: 2_000,
    };
    let trigger = Trigger { source: TriggerSource::Poll(Box::new(watch)), schedule: Some(SCHEDULE), ..new_trigger() };
    let definition = Some(Content::inline(DEFINITION));
    command(TriggerCommand::PutPolling { name: NAME.to_owned(), trigger, is_new, definition })
}

pub(crate) fn step(number: u64, step: PollStep) -> Action {
    command(TriggerCommand::Poll { name: NAME.to_owned(), id: ID, number, step })
}

/// Reports `item` in poll `number`. Each `attempt` has an event of its own.
pub(crate) fn fire(number: u64, item: &str, attempt: u8) -> Action {
    let publication =
        Publication { type_name: TYPE.to_owned(), key: Digest::of(&[attempt]), content: Content::inline("{}") };
    step(number, PollStep::Fire { item: Digest::of(item.as_bytes()), publication, input: Content::inline("1") })
}

fn site_in_first_poll(overlap: Overlap) -> TestSite {
    let mut schedule = put_schedule(NAME, SCHEDULE);
    if let Action::Schedule(command) = &mut schedule
        && let ScheduleCommand::Put { plan, .. } = &mut **command
    {
        plan.overlap = overlap;
    }

    let mut site = TestSite::new();
    site.must(schedule);
    site.must(put(true));
    assert_eq!(site.must(step(1, PollStep::Begin)), Outcome::Done);
    site
}

#[test]
fn item_starts_one_job_whoever_reports_it() {
    let mut site = site_in_first_poll(Overlap::Queue);
    assert_eq!(site.must(fire(1, "a", 1)), published(1));
    assert_eq!(site.must(fire(1, "a", 2)), Outcome::Unchanged);
    assert_eq!(site.must(step(2, PollStep::Begin)), Outcome::Unchanged, "the first poll is open");

    site.must(step(1, PollStep::End { has_listed: true, error: String::new() }));
    site.must(put(false));
    site.must(step(2, PollStep::Begin));
    assert_eq!(site.must(step(1, PollStep::Forget(vec![Digest::of(b"a")]))), Outcome::Unchanged, "it is late");
    assert_eq!(site.must(fire(2, "a", 3)), Outcome::Unchanged);
    assert_eq!(site.row().counters.submitted, 3, "two polls and one item");
}

#[test]
fn only_the_latest_source_jobs_stay() {
    let mut site = site_in_first_poll(Overlap::Queue);
    for number in 1..=12 {
        let job = JobId::of_tick(ID, number);
        let fence = site.assign(job, 1, 1);
        site.must(record(job, fence, 0, &["a"], complete()));
        site.must(step(number, PollStep::End { has_listed: true, error: String::new() }));
        site.now.0 += 1_000;
        site.must(step(number + 1, PollStep::Begin));
    }

    let exists = |number: &u64| jobs::job(&site.reader(), JobId::of_tick(ID, *number)).unwrap().is_some();
    assert_eq!((1..=13).filter(exists).collect::<Vec<_>>(), Vec::from_iter(4..=13));
    check_consistency(&site.reader());
}

#[test]
fn item_whose_job_was_skipped_stays_new() {
    let mut site = site_in_first_poll(Overlap::Skip);
    site.must(fire(1, "a", 1));
    site.must(fire(1, "b", 2));
    assert_eq!(triggers::poll_progress(&site.reader(), ID).unwrap().items, 1);
}

#[test]
#[ignore = "slow: stores 100,000 items"]
fn full_memory_delays_new_items() {
    let mut site = site_in_first_poll(Overlap::Queue);
    let items: Vec<_> = (0..POLLED_ITEMS_MAX).map(|number| Digest::of(&number.to_be_bytes())).collect();
    for part in items.chunks(PURGED_ROWS_PER_ENTRY_MAX) {
        site.must(step(1, PollStep::Listed(part.to_vec())));
    }
    assert_eq!(site.refused(fire(1, "a", 1)), Refusal::TooManyItems(POLLED_ITEMS_MAX));

    site.must(step(1, PollStep::Forget(vec![items[0]])));
    assert_eq!(site.must(fire(1, "a", 1)), published(1));
}

#[test]
fn deleted_trigger_frees_its_items_and_its_source() {
    let mut site = site_in_first_poll(Overlap::Queue);
    site.must(fire(1, "a", 1));
    site.must(put(false));
    site.must(command(TriggerCommand::Delete { name: NAME.to_owned() }));
    site.refused(put(false));
    site.must(Action::FireTimers);

    assert_eq!(site.reader().scan(&POLLED_ITEMS, &(), None, 1).unwrap(), []);
    check_consistency(&site.reader());
}
