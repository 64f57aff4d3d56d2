//! The state between jobs: conditions, sums, repeats, expiry with wrong clocks, and limits.

use fleet_core::{Digest, Timestamp};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::jobs;
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::tables::CONTINUING_JOBS;
use fleet_model::state::command::{StateCommand, StateEdit};
use fleet_model::state::record::{NAMESPACE_BYTES_MAX, StateReceipt};
use fleet_model::state::tables::{STATE_EXPIRIES, STATE_RECEIPTS, STATE_TOTALS, STATE_USAGE, STATE_VALUES};
use fleet_model::time::command::TimeCommand;
use fleet_store::StateRead;

use crate::continuation::continues;
use crate::test_site::{TestSite, complete, job_id, record};
use crate::time::{accept_gap, begin_timeline, set_back, timeline};

const DAY_MS: u64 = 86_400_000;

fn new_site() -> TestSite {
    let mut site = TestSite::new();
    begin_timeline(&mut site);
    site
}

fn command(request: u8, edit: StateEdit) -> StateCommand {
    StateCommand {
        request: Digest::of(&[request]),
        job: None,
        namespace: "shop".to_owned(),
        key: "k".to_owned(),
        if_version: None,
        expires_in_ms: None,
        edit,
    }
}

fn set(request: u8, json: &str) -> StateCommand {
    command(request, StateEdit::Set(json.to_owned()))
}

fn add(request: u8, amount: &str) -> StateCommand {
    command(request, StateEdit::Add(amount.to_owned()))
}

fn apply(site: &mut TestSite, command: StateCommand) -> StateReceipt {
    let request = command.request;
    site.must(Action::State(Box::new(command)));
    site.reader().get(&STATE_RECEIPTS, &request).unwrap().unwrap()
}

/// Adds 1 to a key that lives for a day, and returns the sum.
fn count_daily(site: &mut TestSite, request: u8) -> String {
    apply(site, StateCommand { expires_in_ms: Some(DAY_MS), ..add(request, "1") }).sum.unwrap()
}

fn count_time(site: &mut TestSite, added_ms: u64) {
    let from_ms = timeline(site).counted_ms;
    assert_eq!(site.must(Action::Time(TimeCommand::Count { from_ms, added_ms })), Outcome::Done);
}

#[test]
fn repeat_gets_its_first_result_after_other_changes() {
    let mut site = new_site();
    let first = apply(&mut site, add(1, "5"));
    apply(&mut site, set(2, "100"));

    assert_eq!(apply(&mut site, add(1, "5")), first);
    assert_eq!(apply(&mut site, add(3, "0.5")).sum.unwrap(), "100.5");
}

#[test]
fn condition_needs_the_current_version() {
    let mut site = new_site();
    let set_if = |request, version| StateCommand { if_version: Some(version), ..set(request, "1") };
    let first = apply(&mut site, set_if(1, 0));
    assert!(first.is_changed);
    assert!(!apply(&mut site, set_if(2, 0)).is_changed);

    assert!(apply(&mut site, command(3, StateEdit::Delete)).is_changed);
    assert!(!apply(&mut site, set_if(2, 0)).is_changed, "a repeat stays refused");
    let second = apply(&mut site, set_if(4, 0));
    assert!(!apply(&mut site, set_if(5, first.version)).is_changed, "the key was deleted in between");
    assert!(apply(&mut site, set_if(6, second.version)).is_changed);
}

#[test]
fn sum_that_would_be_wrong_is_refused() {
    for value in [r#""7""#, "null", "[1]", "9223372036854775807", "18446744073709551615", "1e300"] {
        let mut site = new_site();
        apply(&mut site, set(1, value));
        assert_eq!(site.refused(Action::State(Box::new(add(2, "1")))), Refusal::NotSummable("k".to_owned()), "{value}");
    }
}

#[test]
fn addition_keeps_the_expiry_of_its_value() {
    let mut site = new_site();
    for (request, sum) in [(1, "1"), (2, "2"), (3, "1")] {
        let receipt = apply(&mut site, StateCommand { expires_in_ms: Some(1_000), ..add(request, "1") });
        assert_eq!(receipt.sum.unwrap(), sum);
        site.now.0 += 600;
    }
}

#[test]
fn corrected_guess_expires_nothing() {
    let mut site = new_site();
    site.must(Action::Time(TimeCommand::Guess { is_guess: true }));
    count_daily(&mut site, 1);
    site.now = Timestamp(365 * DAY_MS);
    count_daily(&mut site, 2);

    accept_gap(&mut site);
    site.must(Action::Time(TimeCommand::Confirm));
    assert_eq!(count_daily(&mut site, 3), "3");
    count_time(&mut site, DAY_MS);
    assert_eq!(count_daily(&mut site, 4), "1");
}

#[test]
fn value_from_before_a_correction_backwards_ends_only_by_running_time() {
    let mut site = new_site();
    site.now = Timestamp(3 * DAY_MS);
    count_daily(&mut site, 1);
    accept_gap(&mut site);
    set_back(&mut site, 5_000);

    // The correction was a mistake, and is undone in two steps that look like outages.
    for (request, now_ms, sum) in [(2, DAY_MS, "2"), (3, 3 * DAY_MS, "3")] {
        site.now = Timestamp(now_ms);
        count_time(&mut site, 0);
        accept_gap(&mut site);
        site.must(Action::Time(TimeCommand::Confirm));
        assert_eq!(count_daily(&mut site, request), sum);
    }

    count_time(&mut site, DAY_MS);
    assert_eq!(count_daily(&mut site, 4), "1");
}

#[test]
fn clock_that_jumps_ahead_expires_nothing() {
    let mut site = new_site();
    count_daily(&mut site, 1);
    site.now = Timestamp(365 * DAY_MS);
    assert_eq!(count_daily(&mut site, 2), "2", "during the probation");

    accept_gap(&mut site);
    assert_eq!(count_daily(&mut site, 3), "3", "nothing has proven the jump");
    count_time(&mut site, DAY_MS);
    assert_eq!(count_daily(&mut site, 4), "1");
}

#[test]
fn undoing_a_small_jump_ends_no_value_early() {
    let mut site = new_site();
    site.now = Timestamp(120_000);
    apply(&mut site, StateCommand { expires_in_ms: Some(480_000), ..add(1, "1") });
    site.now.0 += 300_000;
    count_time(&mut site, 0);
    set_back(&mut site, 130_000);

    for (request, now_ms, sum) in [(2, 590_000, "2"), (3, 610_000, "1")] {
        site.now = Timestamp(now_ms);
        assert_eq!(apply(&mut site, add(request, "1")).sum.unwrap(), sum);
    }
}

#[test]
fn correction_backwards_revives_no_value_and_bounds_a_short_life() {
    let count = |site: &mut TestSite, request| {
        apply(site, StateCommand { expires_in_ms: Some(20_000), ..add(request, "1") }).sum.unwrap()
    };
    for written_ms in [120_000, 3 * DAY_MS] {
        for (before_ms, after_ms, sum) in [(50_000, 0, "1"), (5_000, 10_000, "2"), (5_000, 21_000, "1")] {
            let mut site = new_site();
            site.now = Timestamp(written_ms);
            count(&mut site, 1);
            site.now.0 += before_ms;
            count_time(&mut site, 0);

            set_back(&mut site, 60_000);
            site.now.0 += after_ms;
            assert_eq!(count(&mut site, 2), sum, "written at {written_ms}, then {before_ms} and {after_ms} ms");
        }
    }
}

#[test]
fn correction_backwards_shortens_only_a_life_that_is_too_long() {
    for (written_ms, expected_ms) in [(2_000, DAY_MS + 2_001), (3 * DAY_MS, DAY_MS + 605_001)] {
        let mut site = new_site();
        site.now = Timestamp(written_ms);
        count_daily(&mut site, 1);
        site.now = Timestamp(3 * DAY_MS + 1_000);
        count_daily(&mut site, 2);
        accept_gap(&mut site);
        set_back(&mut site, 5_000);

        let (_, value) = site.reader().scan(&STATE_VALUES, &(), None, 1).unwrap().remove(0);
        assert_eq!(value.expiry.unwrap().at, Timestamp(expected_ms));
    }
}

#[test]
fn value_from_a_wrong_future_expires_and_leaves_no_rows() {
    let mut site = new_site();
    site.now = Timestamp(365 * DAY_MS);
    count_daily(&mut site, 1);
    set_back(&mut site, 5_000);
    count_time(&mut site, 2 * DAY_MS);

    let state = site.reader();
    assert_eq!(state.scan(&STATE_VALUES, &(), None, 1).unwrap(), []);
    assert_eq!(state.scan(&STATE_EXPIRIES, &(), None, 1).unwrap(), []);
    assert_eq!(state.scan(&STATE_USAGE, &(), None, 1).unwrap(), []);
    assert_eq!(state.get(&STATE_TOTALS, &()).unwrap().unwrap().bytes, 0);
}

#[test]
fn receipt_stays_while_its_job_can_repeat_the_step() {
    for (state, stays) in [(JobState::Queued, true), (JobState::Failed, true), (JobState::Completed, false)] {
        let mut site = new_site();
        let (job, _) = site.job_in(1, state);
        apply(&mut site, StateCommand { job: Some(job), ..add(1, "1") });
        count_time(&mut site, 365 * DAY_MS);
        assert_eq!(site.reader().get(&STATE_RECEIPTS, &Digest::of(&[1])).unwrap().is_some(), stays, "{state}");
    }
}

#[test]
fn receipt_of_a_deleted_job_stays_for_its_waiting_retry() {
    let delete_ended = |site: &mut TestSite| {
        count_time(site, 365 * DAY_MS);
        site.must(Action::Forget { before: Timestamp(u64::MAX) });
        count_time(site, 365 * DAY_MS);
    };
    let mut site = new_site();
    let (failed, _) = site.job_in(1, JobState::Failed);
    apply(&mut site, StateCommand { job: Some(failed), ..add(1, "1") });
    site.must(continues(2, failed, 0));
    let retry = job_id(2);

    delete_ended(&mut site);
    assert_eq!(jobs::job(&site.reader(), failed).unwrap(), None);
    assert_eq!(apply(&mut site, StateCommand { job: Some(retry), ..add(1, "1") }).sum.unwrap(), "1");

    let fence = site.assign(retry, 1, 1);
    site.must(record(retry, fence, site.job(retry).journal_length, &["done"], complete()));
    delete_ended(&mut site);
    assert_eq!(site.reader().get(&STATE_RECEIPTS, &Digest::of(&[1])).unwrap(), None);
    assert_eq!(site.reader().get(&CONTINUING_JOBS, &(failed, retry)).unwrap(), None);
}

#[test]
fn full_namespace_refuses_only_its_own_growth() {
    let mut site = new_site();
    let large = "1".repeat(usize::try_from(NAMESPACE_BYTES_MAX).unwrap() / 256 - 3);
    for request in 0..=u8::MAX {
        let key = format!("{request:03}");
        apply(&mut site, StateCommand { request: Digest::of(key.as_bytes()), key, ..set(0, &large) });
    }
    let refusal = site.refused(Action::State(Box::new(set(1, "1"))));
    assert_eq!(refusal.to_string(), "the state is full: at most 16777216 bytes per namespace are allowed");

    apply(&mut site, StateCommand { namespace: "other".to_owned(), ..set(2, "1") });
    apply(&mut site, StateCommand { key: "000".to_owned(), ..command(3, StateEdit::Delete) });
    assert!(apply(&mut site, set(1, "1")).is_changed);
}
