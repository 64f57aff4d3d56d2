//! Continuing after a change: results that look equal, but may no longer hold.

use super::*;

/// An ended job with an input.
struct Ended {
    job: Job,
    input: Value,
}

impl Ended {
    /// Runs `tasks`. Approvals are granted, and calls succeed until the one with the number `failing`, from 0.
    fn run(tasks: &Value, input: Value, failing: usize) -> Self {
        let mut job = Job::start(tasks);
        let mut running = machine(&job.id, &job.workflow, &input);
        running.apply(&job.journal[0]);
        let mut calls = 0;
        while !running.is_ended() {
            let event = match running.outstanding().pop().expect("something is open") {
                Command::Start { path, effect: Effect::Approval(_), .. } => Event::ChildBegun {
                    path,
                    at_ms: START_MS,
                    job: "approval".to_owned(),
                    version: String::new(),
                    has_cleanup: false,
                },
                Command::AwaitChild { path, job } => {
                    Event::ChildEnded { path, at_ms: START_MS, job, outcome: Outcome::Ok(json!({})), is_late: false }
                }
                Command::Start { path, .. } => {
                    calls += 1;
                    Event::effect_ended(
                        path,
                        START_MS,
                        if calls > failing { status(500) } else { Outcome::Ok(json!(1)) },
                    )
                }
                other => panic!("{other:?} is not expected"),
            };
            running.apply(&event);
            job.journal.push(event);
        }
        Self { job, input }
    }

    /// The bodies of all calls and the titles of all approvals of the job that continues with `input`, or its questions.
    fn continued(&self, input: &Value, choices: &[(&str, Choice)]) -> Result<Vec<Value>, Vec<String>> {
        let Job { id, workflow, journal } = &self.job;
        let history = History::read(machine(id, workflow, &self.input), journal.clone());
        let mut next = machine("next", workflow, input);
        let plan = history.plan(&next, &choices.iter().map(|(id, choice)| ((*id).to_owned(), *choice)).collect());
        if !plan.preview.questions.is_empty() {
            return Err(plan.preview.questions.iter().map(|question| question.id()).collect());
        }

        stored(plan, id, START_MS + DAY_MS).iter().for_each(|event| drop(next.apply(event)));
        let mut sent = Vec::new();
        while let Some(Command::Start { path, effect, .. }) = next.outstanding().pop() {
            sent.push(match effect {
                Effect::Approval(question) => json!(question.title),
                Effect::Http(request) => json!(request)["body"].clone(),
                other => panic!("{other:?} is not expected"),
            });
            next.apply(&Event::effect_ended(path, START_MS + DAY_MS, Outcome::Ok(json!(1))));
        }
        assert!(matches!(next.ended(), Some(Command::Complete { .. })), "{:?}", next.ended());
        Ok(sent)
    }
}

fn asks(ids: &[&str]) -> Result<Vec<Value>, Vec<String>> {
    Err(ids.iter().map(|id| (*id).to_owned()).collect())
}

fn over(items: &str, tasks: &Value) -> Value {
    json!([{ "each": { "for": { "each": "x", "in": format!("${{ {items} }}") }, "do": tasks } }])
}

#[test]
fn approval_is_not_kept_unasked_for_another_amount() {
    let ask = json!({ "ask": { "call": "approval", "with": { "title": "Pay?" } } });
    let ended = Ended::run(&json!([ask, call_with("pay", &json!("${ $workflow.input }"))]), json!(100), 0);
    assert_eq!(ended.continued(&json!(100), &[]).unwrap().len(), 1);

    let more = json!(100_000);
    assert_eq!(ended.continued(&more, &[]), asks(&["ask"]));
    assert_eq!(ended.continued(&more, &[("*", Choice::Keep)]), asks(&["ask"]));
    assert_eq!(ended.continued(&more, &[("ask", Choice::Keep)]).unwrap().len(), 1);
    assert_eq!(ended.continued(&more, &[("ask", Choice::Again)]).unwrap()[0], "Pay?");
}

#[test]
fn item_is_not_skipped_because_an_equal_one_was_paid() {
    let tasks = over("$workflow.input", &json!([call_with("pay", &json!("${ $x }"))]));
    let ended = Ended::run(&tasks, json!(["A", "B", "BAD", "A"]), 2);
    let paid = |items: Value, choices| ended.continued(&items, choices).map(|sent| sent.len());

    assert_eq!(paid(json!(["C", "A"]), &[("pay", Choice::Again)]), Ok(2), "the finished items are removed");
    assert_eq!(paid(json!(["A", "B", "C", "A"]), &[]), Ok(2), "the failed item is corrected");
    assert_eq!(paid(json!(["A", "B", "A"]), &[]), Ok(1), "the failed item is removed");
    assert_eq!(paid(json!(["B", "A"]), &[]), Err(vec!["pay".to_owned()]), "either A may be meant");
    assert_eq!(paid(json!(["B", "A"]), &[("pay", Choice::Keep)]), Ok(0));
}

#[test]
fn equal_request_in_a_loop_over_indexes_needs_a_choice_after_new_input() {
    let body = json!([call_with("pay", &json!("${ $workflow.input[$x] }")), call("commit")]);
    let ended = Ended::run(&over("$workflow.input | keys", &body), json!(["a", "b", "c"]), 2);
    assert_eq!(ended.continued(&json!(["a", "b", "c"]), &[]).unwrap().len(), 4);

    let corrected = json!(["a", "x", "c"]);
    assert_eq!(ended.continued(&corrected, &[]), asks(&["commit:index"]));
    assert_eq!(ended.continued(&corrected, &[("commit:index", Choice::Keep)]).unwrap().len(), 4);
    assert_eq!(ended.continued(&corrected, &[("commit:index", Choice::Again)]).unwrap().len(), 5);
}

#[test]
fn renamed_and_changed_task_can_count_as_done() {
    let job =
        Job::start(&json!([call_with("pay", &json!(1)), call("ship")])).completes(&["pay"]).ends("ship", status(500));
    let tasks = json!([call_with("transfer", &json!(2)), call("ship")]);
    assert!(job.plan(&tasks, None, &[]).unwrap().preview.questions[0].texts()[0].contains("`pay=NEW-NAME`"));
    assert_eq!(job.continued(&tasks, None, &[("pay=transfer", Choice::Keep)]).running(), ["/do/1/ship"]);

    let new = machine("next", &workflow(&tasks), &json!({}));
    for (id, is_known) in
        [("pay", true), ("pay=transfer", true), ("ship:unknown", true), ("pya", false), ("pay=x", false)]
    {
        assert_eq!(job.history().knows_choice(&new, id, Choice::Keep), is_known, "{id}");
    }
    assert!(!job.history().knows_choice(&new, "pay=transfer", Choice::Again));
}

#[test]
fn repeating_a_compensated_task_needs_a_choice() {
    let raise = json!({ "stop": { "raise": { "error": { "type": "https://e.example/x", "status": 400 } } } });
    let tasks =
        json!([call("flight"), { "t": { "try": [call("hotel")], "catch": { "do": [call("cancel"), raise] } } }]);
    let job = Job::start(&tasks).completes(&["flight"]).ends("hotel", status(500)).completes(&["cancel"]);

    assert_eq!(job.plan(&tasks, Some("hotel"), &[]).unwrap().preview.questions[0].id(), "hotel:undone");
    for (choice, runs) in [(Choice::Again, "/do/0/flight"), (Choice::Keep, "/do/1/t/try/0/hotel")] {
        assert_eq!(job.continued(&tasks, Some("hotel"), &[("hotel:undone", choice)]).running(), [runs]);
    }
}

#[test]
fn correction_that_avoids_a_compensated_error_needs_a_choice() {
    let raise = json!({ "stop": { "raise": { "error": { "type": "https://e.example/x", "status": 400 } } } });
    let saga = |hotel: &str| {
        let booking = json!({ "try": [call_with("hotel", &json!(hotel))], "catch": { "do": [call("cancel"), raise] } });
        json!([call("flight"), { "t": booking }])
    };
    let job = Job::start(&saga("A")).completes(&["flight"]).ends("hotel", status(500)).completes(&["cancel"]);

    assert_eq!(job.plan(&saga("B"), None, &[]).unwrap().preview.questions[0].id(), "hotel:undone");
    assert_eq!(job.continued(&saga("B"), None, &[("hotel:undone", Choice::Again)]).running(), ["/do/0/flight"]);
}

#[test]
#[ignore = "slow: runs long lists"]
fn equal_items_are_counted_in_long_lists() {
    let tasks = over("$workflow.input", &json!([call_with("pay", &json!("${ $x }"))]));
    let ended = Ended::run(&tasks, json!(vec!["A"; 600]), 500);
    let rest: Vec<Value> = std::iter::repeat_n(json!("A"), 100).chain((0..600).map(Value::from)).collect();
    assert_eq!(ended.continued(&json!(rest), &[("pay", Choice::Again)]).map(|sent| sent.len()), Ok(700));
}

#[test]
fn job_from_a_time_that_was_ahead_continues_in_the_right_time() {
    let rest = |name: &str| json!({ name: { "wait": { "minutes": 5 } } });
    let tasks = json!([call("pay"), rest("first"), rest("second")]);
    let mut job = Job::start(&tasks);
    job.journal = vec![Event::started(START_MS + 365 * DAY_MS)];
    let plan = job.clone().completes(&["pay"]).plan(&tasks, None, &[]).unwrap();

    let next = Job { journal: stored(plan, "first", START_MS), ..job };
    assert_eq!((next.running(), next.replayed().next_due_ms()), (vec![], Some(START_MS + 300_000)));
    let fired = next.fires("/do/1/first");
    assert_eq!(fired.replayed().next_due_ms(), Some(START_MS + 1_000 + 300_000));
}
