//! Cancelled code, and the retries of sagas.

use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::kept::{Choice, Question};
use fleet_workflow::machine::retrying::{RetryFrom, earlier_runs_of, effective, outline};
use serde_json::{Value, json};

use super::{CLEANING, Job, request, step};
use crate::machine_suite::driver::START_MS;

/// The stages of a saga. The last one undoes the flight.
fn trip() -> [Vec<Value>; 4] {
    let flight = request("flight", json!({ "kind": "step", "retries": 1 }));
    let undo = request("finally", json!({ "kind": "step", "cleanup": true, "undoes": "flight" }));
    [vec![step("quote")], vec![flight], vec![step("hotel")], vec![undo]]
}

/// A saga in which `ticket` gets `booking`, and `bank` gets `receipt`. Each step returns its name.
fn paid_trip(booking: &str, receipt: &str) -> [Vec<Value>; 5] {
    let [_, flight, hotel, undo] = trip();
    let taking = |name: &str, id: &str| vec![request(name, json!({ "kind": "step", "input": [{ "id": id }] }))];
    [flight, hotel, taking("ticket", booking), taking("bank", receipt), undo]
}

#[test]
fn steps_with_the_result_of_an_undone_step_need_choices_before_the_first_effect() {
    let mut job = Job::new(CLEANING);
    job.run(&paid_trip("/bookings/flight", "ticket"), &["bank"]);
    let questions = job.plan(CLEANING, &[]).preview.questions;
    assert_eq!(questions.iter().map(Question::id).collect::<Vec<_>>(), ["ticket", "bank:unknown"]);

    let mut next = job.continued(CLEANING, &[("ticket", Choice::Again), ("bank:unknown", Choice::Again)]);
    let (machine, ran) = next.run(&paid_trip("/bookings/new", "new")[..4], &[]);
    assert_eq!(machine.error(), None);
    assert_eq!(ran, ["flight", "ticket", "bank"]);
}

#[test]
fn unforeseen_stop_of_a_saga_names_its_flag_and_the_held_steps() {
    let mut job = Job::new(CLEANING);
    job.run(&paid_trip("fixed", "computed"), &["bank"]);
    let (machine, _) = job.continued(CLEANING, &[]).run(&paid_trip("fixed", "other"), &[]);

    let detail = machine.error().unwrap().detail.as_deref().unwrap();
    assert!(detail.contains("`--again bank:unknown`"), "{detail}");
    assert!(detail.ends_with("does not undo `flight`, `hotel`, `ticket`"), "{detail}");
}

#[test]
fn records_of_cancellations_and_notices_keep_their_json() {
    for stored in [
        r#"{"event":"cancelled","atMs":1}"#,
        r#"{"event":"childCancelled","atMs":1,"job":"a"}"#,
        r#"{"event":"notice","atMs":1,"notice":{"state":[2]}}"#,
        r#"{"event":"notice","atMs":1,"notice":{"taken":"a"}}"#,
        r#"{"event":"notice","atMs":1,"notice":{"response":{"id":"a","value":2}}}"#,
        r#"{"event":"notice","atMs":1,"notice":{"rejection":{"id":"a","message":"no"}}}"#,
    ] {
        let event: Event = serde_json::from_str(stored).unwrap();
        assert_eq!(serde_json::to_string(&event).unwrap(), stored);
    }
}

#[test]
fn only_protected_steps_run_after_a_cancellation() {
    for (member, expected, result) in
        [("cleanup", "finally", "the cleanup finished"), ("afterCancel", "", "lacks `job.cleanup`")]
    {
        let mut job = Job::new(CLEANING);
        job.journal.push(Event::Cancelled { at_ms: START_MS });
        let last = request("finally", json!({ "kind": "step", member: true }));
        let (machine, ran) = job.run(&[vec![step("work")], vec![last]], &[]);

        assert_eq!(ran.join(" "), expected);
        assert!(machine.error().unwrap().summary().ends_with(result), "{:?}", machine.error());
        assert_eq!(job.retry_from(&machine), None);
    }
}

#[test]
fn continued_saga_repeats_its_undone_steps() {
    let mut job = Job::new(CLEANING);
    job.run(&trip(), &["hotel"]);
    let preview = job.plan(CLEANING, &[]).preview;
    assert_eq!((preview.kept, preview.repeated), (vec![("quote".to_owned(), 1)], vec![("flight".to_owned(), 1)]));

    assert_eq!(job.continued(CLEANING, &[]).run(&trip()[..3], &[]).1, ["flight", "hotel"]);
    assert_eq!(job.continued(CLEANING, &[]).run(&trip(), &["hotel"]).1, ["flight", "hotel", "finally"]);
}

#[test]
fn next_attempt_gives_an_undone_step_a_new_key_also_after_an_unknown_outcome() {
    let mut job = Job::new(CLEANING);
    let (machine, _) = job.run(&trip(), &["flight"]);
    assert_eq!(job.retry_from(&machine), Some(RetryFrom::Beginning));

    job.journal.push(Event::Retried { failed: None, at_ms: START_MS });
    let runs = effective(job.journal.into_iter().map(outline).collect(), 10).earlier_runs;
    for attempt in ["try", "try~2"] {
        assert_eq!(earlier_runs_of(&runs, &EffectPath(format!("/do/0/t/~steps/flight/{attempt}/0/flight"))), 1);
    }
}

#[test]
fn half_undone_saga_is_not_retried_unasked() {
    let mut job = Job::new(CLEANING);
    let (machine, _) = job.run(&trip(), &["hotel", "finally"]);
    assert_eq!(job.retry_from(&machine), None);

    let questions = job.plan(CLEANING, &[("*", Choice::Again)]).preview.questions;
    assert_eq!(questions.iter().map(Question::id).collect::<Vec<_>>(), ["flight:compensation"]);
    let mut next = job.continued(CLEANING, &[("flight:compensation", Choice::Again)]);
    assert_eq!(next.run(&trip()[..3], &[]).1, ["flight", "hotel"]);
}

#[test]
fn closure_after_an_undone_step_needs_a_choice() {
    let mut stages = trip().to_vec();
    stages.insert(2, vec![request("ticket", json!({ "kind": "step" }))]);
    let mut job = Job::new(CLEANING);
    job.run(&stages, &["hotel"]);
    assert_eq!(job.plan(CLEANING, &[]).preview.questions[0].id(), "hotel:undone");
}

#[test]
fn closure_in_a_caught_saga_needs_a_choice_after_a_change() {
    let undo = request("undo", json!({ "kind": "step", "cleanup": true, "undoes": "flight" }));
    let steps = [step("flight"), request("ticket", json!({ "kind": "step" })), undo, step("mail")];
    let mut job = Job::new(CLEANING);
    job.run(&steps.map(|step| vec![step]), &["mail"]);

    let asks = |source: &str| job.plan(source, &[]).preview.questions.iter().any(|found| found.id() == "flight:undone");
    assert_eq!([asks(CLEANING), asks("cleaning, corrected")], [false, true]);
}

#[test]
fn invalid_compensation_fails_alone() {
    let invalid = json!({ "kind": "child", "workflow": "t/other", "input": {}, "cleanup": true, "undoes": "quote" });
    let mut stages = trip().to_vec();
    stages.insert(3, vec![request("finally-invalid", invalid)]);
    let mut job = Job::new(CLEANING);

    assert_eq!(job.run(&stages, &["hotel"]).1, ["quote", "flight", "hotel", "finally"]);
    assert!(job.plan(CLEANING, &[]).preview.questions.iter().any(|found| found.id() == "quote:compensation"));
}
