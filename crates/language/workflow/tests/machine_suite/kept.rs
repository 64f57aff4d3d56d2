//! Jobs that continue an ended one by running their workflow with its results.

mod changes;
mod generated;
mod model;

use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome, ToolSession};
use fleet_workflow::machine::kept::{Choice, History, Plan, Subject};
use fleet_workflow::machine::{CompiledWorkflow, JobContext, Machine};
use serde_json::{Value, json};

use crate::machine_suite::driver::{START_MS, compile, context, site_events};

const DAY_MS: u64 = 86_400_000;

fn machine(id: &str, workflow: &Arc<CompiledWorkflow>, input: &Value) -> Machine {
    Machine::start(Arc::clone(workflow), JobContext { job_id: id.to_owned(), ..context() }, input)
}

/// The error of a call whose server has responded with `status`.
fn status(status: u16) -> Outcome {
    let error = ErrorObject::standard("communication", status, "refused", "by the server");
    Outcome::Err(ErrorObject { response: Some(Box::default()), ..error })
}

/// The journal of `plan` as a robot reads it.
fn stored(plan: Plan, ended: &str, at_ms: u64) -> Vec<Event> {
    let read = |(_, event): (_, Event)| {
        serde_json::from_slice(&serde_json::to_vec(&event).expect("it is JSON")).expect("it is JSON")
    };
    plan.journal(ended, 1, at_ms).into_iter().map(read).collect()
}

fn call(name: &str) -> Value {
    call_with(name, &Value::Null)
}

fn call_with(name: &str, body: &Value) -> Value {
    json!({ name: { "call": "http", "with": { "method": "post", "endpoint": "http://h/x", "body": { "is": body } } } })
}

fn each(items: &Value, tasks: &Value) -> Value {
    json!({ "each": { "for": { "each": "x", "in": format!("${{ {items} }}") }, "do": tasks } })
}

fn workflow(tasks: &Value) -> Arc<CompiledWorkflow> {
    let document = json!({ "dsl": "1.0.3", "namespace": "t", "name": "t", "version": "1.0.0" });
    compile(&json!({ "document": document, "timeout": { "after": { "hours": 2 } }, "do": tasks }).to_string())
}

/// A job whose interpreter is built from its journal for every question.
#[derive(Clone)]
struct Job {
    id: String,
    workflow: Arc<CompiledWorkflow>,
    journal: Vec<Event>,
}

impl Job {
    fn start(tasks: &Value) -> Self {
        Self { id: "first".to_owned(), workflow: workflow(tasks), journal: vec![Event::started(START_MS)] }
    }

    fn replayed(&self) -> Machine {
        let mut replayed = machine(&self.id, &self.workflow, &json!({}));
        let effective = fleet_workflow::machine::retrying::effective(self.journal.clone(), 10);
        effective.events.iter().for_each(|(_, event)| drop(replayed.apply(event)));
        replayed
    }

    /// The paths of the effects that run.
    fn running(&self) -> Vec<String> {
        let path = |command| if let Command::Start { path, .. } = command { Some(path.0) } else { None };
        self.replayed().outstanding().into_iter().filter_map(path).collect()
    }

    fn path(&self, name: &str) -> EffectPath {
        let running = self.running();
        let found = running.iter().find(|path| path.ends_with(&format!("/{name}")));
        EffectPath(found.unwrap_or_else(|| panic!("{name} is not among {running:?}")).clone())
    }

    fn later_ms(&self) -> u64 {
        self.journal.last().expect("it has started").at_ms() + 1_000
    }

    fn with(mut self, event: Event) -> Self {
        self.journal.push(event);
        self
    }

    fn ends(self, name: &str, outcome: Outcome) -> Self {
        let event = Event::effect_ended(self.path(name), self.later_ms(), outcome);
        self.with(event)
    }

    fn completes(self, names: &[&str]) -> Self {
        names.iter().fold(self, |job, name| job.ends(name, Outcome::Ok(json!(name))))
    }

    fn fires(self, path: &str) -> Self {
        let event = Event::TimerFired { path: EffectPath(path.to_owned()), at_ms: self.later_ms() };
        self.with(event)
    }

    fn history(&self) -> History {
        History::read(machine(&self.id, &self.workflow, &json!({})), self.journal.clone())
    }

    fn plan(&self, tasks: &Value, from: Option<&str>, choices: &[(&str, Choice)]) -> Result<Plan, String> {
        let mut history = self.history();
        from.map(|from| history.repeat_from(from)).transpose()?;
        let choices = choices.iter().map(|(id, choice)| ((*id).to_owned(), *choice)).collect();
        Ok(history.plan(&machine("next", &workflow(tasks), &json!({})), &choices))
    }

    fn questions(&self, tasks: &Value) -> Vec<String> {
        self.plan(tasks, None, &[])
            .expect("it is planned")
            .preview
            .questions
            .iter()
            .map(|question| question.id())
            .collect()
    }

    /// The job that continues it with `tasks` a day later.
    fn continued(&self, tasks: &Value, from: Option<&str>, choices: &[(&str, Choice)]) -> Self {
        let plan = self.plan(tasks, from, choices).expect("the task has run");
        assert_eq!((plan.error(), &plan.preview.questions[..]), (None, &[][..]));
        let journal = stored(plan, &self.id, self.later_ms() + DAY_MS);
        Self { id: format!("after-{}", self.id), workflow: workflow(tasks), journal }
    }
}

#[test]
fn steps_before_the_selected_task_are_kept() {
    let tasks = json!([call("a"), call("b"), { "s": { "set": { "x": 1 } } }, call("c"), call("d")]);
    let job = Job::start(&tasks).completes(&["a", "b"]).ends("c", status(500));
    for (from, runs) in
        [(None, "/do/3/c"), (Some("s"), "/do/3/c"), (Some("/do/1/b"), "/do/1/b"), (Some("a"), "/do/0/a")]
    {
        assert_eq!(job.continued(&tasks, from, &[]).running(), [runs], "{from:?}");
    }
    let preview = job.plan(&tasks, Some("b"), &[]).unwrap().preview;
    assert_eq!((preview.kept, preview.repeated), (vec![("a".to_owned(), 1)], vec![("b".to_owned(), 1)]));
    assert!(job.plan(&tasks, Some("a"), &[]).unwrap().is_empty());
    assert!(job.plan(&tasks, Some("d"), &[]).unwrap_err().contains("did not run"));
    assert!(job.plan(&tasks, Some("e"), &[]).unwrap_err().contains("no task `e`"));
    let cancelled = Job::start(&tasks).completes(&["a"]);
    assert_eq!(cancelled.continued(&tasks, None, &[]).running(), ["/do/1/b"]);
}

#[test]
fn preview_lists_a_repeated_call_whose_caught_error_may_have_had_an_effect() {
    let tasks = json!([call("a"), { "guard": { "try": [call("pay")], "catch": {} } }, call("c")]);
    for (code, expected) in [(504, &["a", "pay"][..]), (404, &["a"])] {
        let job = Job::start(&tasks).completes(&["a"]).ends("pay", status(code)).ends("c", status(500));
        let repeated = job.plan(&tasks, Some("a"), &[]).unwrap().preview.repeated;
        assert_eq!(repeated.into_iter().map(|(task, _)| task).collect::<Vec<_>>(), expected);
        assert!(job.plan(&tasks, None, &[]).unwrap().preview.repeated.is_empty());
    }
}

#[test]
fn latest_iteration_of_a_loop_is_repeated() {
    let tasks = json!([each(&json!([1, 2]), &json!([call("a"), call("b")]))]);
    let job = Job::start(&tasks).completes(&["a", "b", "a"]).ends("b", status(500));
    for (from, runs) in [(None, "1/do/1/b"), (Some("a"), "1/do/0/a"), (Some("each"), "0/do/0/a")] {
        assert_eq!(job.continued(&tasks, from, &[]).running(), [format!("/do/0/each/{runs}")]);
    }
}

#[test]
fn latest_attempt_decides_what_is_kept() {
    let tasks = json!([call("a"), call("b"), call("c")]);
    for (failed, again) in [(Some(2), &["b"][..]), (None, &["a", "b"])] {
        let job = Job::start(&tasks).completes(&["a"]).ends("b", status(500));
        let job = job.with(Event::Retried { failed, at_ms: START_MS + 5_000 });
        assert_eq!(job.continued(&tasks, None, &[]).running(), ["/do/1/b"], "cancelled before the next attempt");
        let job = job.with(Event::started(START_MS + 9_000)).completes(again).ends("c", status(500));
        assert_eq!(job.continued(&tasks, None, &[]).running(), ["/do/2/c"], "{failed:?}");
    }
}

#[test]
fn other_branches_keep_their_results_and_keys() {
    let branches = json!([call("a"), { "b": { "do": [call("b1"), call("b2")] } }]);
    let tasks = json!([call("prepare"), { "f": { "fork": { "branches": branches } } }]);
    let job = Job::start(&tasks).completes(&["prepare", "b1"]).ends("a", status(500));
    for from in [None, Some("a")] {
        let next = job.continued(&tasks, from, &[]);
        assert_eq!(next.running(), ["/do/1/f/fork/branches/0/a", "/do/1/f/fork/branches/1/b/do/1/b2"]);
        assert_eq!(next.replayed().inherited(&next.path("a")), None, "the server has responded");
        let last = next.clone().ends("a", status(500)).continued(&tasks, None, &[]);
        for job in [next, last] {
            let key = job.replayed().inherited(&job.path("b2")).expect("its outcome is unknown").key;
            assert_eq!((key.job.as_str(), key.path), ("first", job.path("b2")));
        }
    }
    assert_eq!(
        job.continued(&tasks, Some("f"), &[]).running()[1],
        "/do/1/f/fork/branches/1/b/do/0/b1",
        "the whole fork"
    );
}

#[test]
fn computed_error_needs_a_correction() {
    let tasks = |value: &str| json!([call("pay"), { "s": { "set": { "x": value } } }, call("ship")]);
    let (wrong, right) = (tasks("${ error(\"no\") }"), tasks("yes"));
    let job = Job::start(&wrong).completes(&["pay"]);
    let plan = job.plan(&wrong, None, &[]).unwrap();
    assert!(plan.error().is_some() && !plan.is_empty());
    assert_eq!(plan.preview.last_task.as_deref(), Some("pay"));
    assert_eq!(job.continued(&right, None, &[]).running(), ["/do/2/ship"]);
}

#[test]
fn caught_error_runs_again_unless_it_was_handled() {
    let raise = json!({ "stop": { "raise": { "error": { "type": "https://e.example/x", "status": 400 } } } });
    let tasks = |handler: Value| json!([call("pay"), { "t": { "try": [call("ship")], "catch": { "do": handler } } }]);
    let passed_on = tasks(json!([raise]));
    let job = Job::start(&passed_on).completes(&["pay"]).ends("ship", status(500));
    assert_eq!(job.continued(&passed_on, None, &[]).running(), ["/do/1/t/try/0/ship"]);
    let refunded = tasks(json!([call("refund"), raise]));
    let job = Job::start(&refunded).completes(&["pay"]).ends("ship", status(500)).completes(&["refund"]);
    let plan = job.plan(&refunded, None, &[]).unwrap();
    assert!(plan.error().is_some(), "nothing is shipped after a refund");
    assert_eq!(plan.preview.last_task.as_deref(), Some("ship"));
}

#[test]
fn changed_or_renamed_finished_task_needs_a_choice() {
    let job =
        Job::start(&json!([call_with("pay", &json!(1)), call("ship")])).completes(&["pay"]).ends("ship", status(500));
    for (pay, name) in [(call_with("pay", &json!(2)), "pay"), (call_with("charge", &json!(1)), "charge")] {
        let tasks = json!([pay, call("ship")]);
        assert_eq!(job.questions(&tasks), ["pay"]);
        assert_eq!(job.continued(&tasks, None, &[("pay", Choice::Keep)]).running(), ["/do/1/ship"]);
        assert_eq!(job.continued(&tasks, None, &[("*", Choice::Again)]).running(), [format!("/do/0/{name}")]);
    }
}

#[test]
fn kept_result_of_a_removed_item_answers_no_other_item() {
    let tasks = |items: Value| json!([each(&items, &json!([call_with("pay", &json!("${ $x }"))]))]);
    let job = Job::start(&tasks(json!([1, 2, 3, 4]))).completes(&["pay", "pay"]).ends("pay", status(500));
    assert_eq!(
        job.continued(&tasks(json!([1, 2, 4])), None, &[]).running(),
        ["/do/0/each/2/do/0/pay"],
        "the failed item"
    );
    assert_eq!(job.questions(&tasks(json!([1, 3, 4]))), ["pay"]);
    for choice in [Choice::Keep, Choice::Again] {
        let next = job.continued(&tasks(json!([1, 3, 4])), None, &[("pay", choice)]);
        assert_eq!(next.running(), ["/do/0/each/1/do/0/pay"]);
        assert_eq!(next.completes(&["pay"]).running(), ["/do/0/each/2/do/0/pay"]);
    }
    let next = job.continued(&tasks(json!([9, 2, 3, 4])), None, &[("pay", Choice::Again)]).completes(&["pay"]);
    assert_eq!(next.running(), ["/do/0/each/2/do/0/pay"], "an equal request is never repeated");
}

#[test]
fn results_after_an_inserted_task_are_kept_with_their_time() {
    let (pay, ship) = (call_with("pay", &json!("${ [now, $workflow.id] }")), call("ship"));
    let job = Job::start(&json!([pay, ship])).completes(&["pay"]).ends("ship", status(500));
    let tasks = json!([call("check"), pay, ship]);
    assert_eq!(job.plan(&tasks, None, &[]).unwrap().preview.kept_later, [("pay".to_owned(), 1)]);
    let next = job.continued(&tasks, None, &[]);
    assert_eq!(next.clone().completes(&["check"]).running(), ["/do/2/ship"]);
    let last = next.ends("check", status(500)).continued(&tasks, None, &[]).completes(&["check"]);
    assert_eq!(last.running(), ["/do/2/ship"], "unused results pass to the next job");
    assert_eq!(last.ends("ship", status(500)).continued(&tasks, None, &[]).running(), ["/do/2/ship"]);
}

#[test]
fn running_job_stops_before_it_repeats_a_task() {
    let pay = call_with("pay", &json!("${ . }"));
    let job = Job::start(&json!([pay, call("ship")])).completes(&["pay"]).ends("ship", status(500));
    let tasks = json!([call("check"), { "t": { "try": [pay], "catch": {} } }, call("ship")]);
    let mut stopped = job.continued(&tasks, None, &[]).replayed();
    let checked = Event::effect_ended(EffectPath("/do/0/check".to_owned()), START_MS, Outcome::Ok(json!("other")));
    let commands = stopped.apply(&checked);
    assert!(!commands.iter().any(|command| matches!(command, Command::Start { .. })), "{commands:?}");
    assert_eq!(stopped.error().and_then(|error| error.title.as_deref()), Some("Choice needed"));
    let next = job.continued(&tasks, None, &[]).with(checked);
    assert_eq!(next.questions(&tasks), ["pay"]);
    assert_eq!(next.continued(&tasks, None, &[("pay", Choice::Keep)]).running(), ["/do/2/ship"]);
}

#[test]
fn unknown_outcome_needs_a_choice_if_it_must_not_repeat() {
    let silent = |title: &str| Outcome::Err(ErrorObject::standard("communication", 500, title, "d"));
    let (tasks, changed) = (json!([call("pay"), call("ship")]), json!([call_with("pay", &json!(1)), call("ship")]));
    let job = Job::start(&tasks).ends("pay", silent("no response"));
    assert_eq!((job.questions(&tasks), job.questions(&changed)), (vec![], vec!["pay:unknown".to_owned()]));
    assert!(Job::start(&tasks).ends("pay", silent("connection failed")).questions(&changed).is_empty());

    let mut once = tasks.clone();
    once[0]["pay"]["metadata"] = json!({ "fleet": { "onLost": "fail" } });
    let (job, path) = (Job::start(&once), EffectPath("/do/0/pay".to_owned()));
    assert!(job.questions(&once).is_empty(), "without the record of its start, it was not sent");
    let job = job.with(Event::EffectStarted { path: path.clone(), at_ms: START_MS });
    let job = job.with(Event::EffectLost { path, at_ms: START_MS });
    assert_eq!(job.questions(&once), ["pay:unknown"]);
    assert_eq!(job.continued(&once, None, &[("pay:unknown", Choice::Keep)]).running(), ["/do/1/ship"]);
    let again = job.continued(&once, None, &[("pay:unknown", Choice::Again)]);
    assert!(again.replayed().inherited(&again.path("pay")).is_some(), "an equal request keeps its key");
}

#[test]
fn key_of_an_unknown_outcome_survives_failed_connections() {
    let silent = |title: &str| Outcome::Err(ErrorObject::standard("communication", 500, title, "d"));
    let (tasks, changed) = (json!([call("pay")]), json!([call_with("pay", &json!(1))]));
    let unknown = Job::start(&tasks).ends("pay", silent("no response"));
    let attempt = unknown.clone().with(Event::Retried { failed: Some(1), at_ms: START_MS + 5_000 });
    let after_crash = Job::start(&tasks);
    for (job, questions) in [(attempt, 1), (unknown.continued(&tasks, None, &[]), 1), (after_crash, 0)] {
        let job = job.ends("pay", silent("connection failed"));
        assert_eq!(job.questions(&changed).len(), questions);
        let next = job.continued(&tasks, None, &[("pay:unknown", Choice::Keep)]);
        assert_eq!(next.replayed().inherited(&next.path("pay")).expect("it is sent").key.job, "first");
    }
}

#[test]
fn equal_request_of_a_removed_item_needs_a_choice() {
    let ask = json!({ "ask": { "call": "approval", "with": { "title": "Pay?" } } });
    for first in [call("ask"), ask] {
        let tasks = |items: Value| json!([each(&items, &json!([first, call_with("pay", &json!("${ $x }"))]))]);
        let job = Job::start(&tasks(json!([1, 2])));
        let (path, at_ms, id) = (job.path("ask"), START_MS, "approval".to_owned());
        let job = match first["ask"]["call"] == "approval" {
            true => job
                .with(Event::ChildBegun {
                    path: path.clone(),
                    at_ms,
                    job: id.clone(),
                    version: String::new(),
                    has_cleanup: false,
                })
                .with(Event::ChildEnded { path, at_ms, job: id, outcome: Outcome::Ok(json!({})), is_late: false }),
            false => job.completes(&["ask"]),
        };
        let (job, rest) = (job.ends("pay", status(500)), tasks(json!([2])));
        assert_eq!(job.questions(&rest), ["ask"]);
        assert_eq!(job.continued(&rest, None, &[("ask", Choice::Again)]).running(), ["/do/0/each/0/do/0/ask"]);
        let kept = job.plan(&rest, None, &[("ask", Choice::Keep)]).unwrap().preview;
        assert_eq!(
            (kept.kept, kept.runs.is_empty()),
            (vec![], !kept.questions.is_empty()),
            "it runs or is asked about"
        );
    }
}

#[test]
fn item_never_takes_the_commit_of_a_removed_one() {
    let tasks = |items: Value| json!([each(&items, &json!([call_with("pay", &json!("${ $x }")), call("commit")]))]);
    let job = Job::start(&tasks(json!([1, 2]))).completes(&["pay", "commit"]).ends("pay", status(500));
    let rest = tasks(json!([2]));
    let stopped = job.continued(&rest, None, &[("*", Choice::Keep)]).completes(&["pay"]);
    assert_eq!(stopped.replayed().error().and_then(|error| error.title.as_deref()), Some("Choice needed"));
    assert_eq!(stopped.questions(&rest), ["commit"]);
    assert_eq!(stopped.continued(&rest, None, &[("commit", Choice::Again)]).running(), ["/do/0/each/0/do/1/commit"]);
}

#[test]
fn item_never_takes_the_key_of_a_removed_one() {
    let tasks = |items: Value| json!([each(&items, &json!([call("commit")]))]);
    let (job, rest) = (Job::start(&tasks(json!([1, 2]))).ends("commit", status(504)), tasks(json!([2])));
    assert_eq!(job.questions(&rest), ["commit:unknown"]);
    let next = job.continued(&rest, None, &[("commit:unknown", Choice::Again)]);
    assert_eq!(next.replayed().inherited(&next.path("commit")), None);
}

#[test]
fn data_that_moves_between_indexes_takes_no_result() {
    let tasks = |names: &[&str]| {
        let pay = call_with("pay", &json!(format!("${{ {}[$x] }}", json!(names))));
        json!([each(&(0..names.len()).collect(), &json!([pay]))])
    };
    for failure in [500, 504] {
        let job = Job::start(&tasks(&["a", "b", "c"])).completes(&["pay", "pay"]).ends("pay", status(failure));
        let preview = job.plan(&tasks(&["b", "c"]), None, &[("pay", Choice::Keep)]).unwrap().preview;
        assert_eq!((preview.kept, preview.runs), (vec![], vec![]));
        assert_eq!(preview.questions[0].subject, Subject::Unmatched);
        let corrected = job.continued(&tasks(&["a", "x", "c"]), None, &[("pay", Choice::Keep)]);
        assert_eq!(corrected.running(), ["/do/0/each/2/do/0/pay"]);
    }
}

#[test]
fn inserted_task_takes_no_result_of_its_namesake() {
    let part = |name: &str, body: u8| json!({ name: { "do": [call_with("send", &json!(body))] } });
    let job = Job::start(&json!([part("pay", 1), call("ship")])).completes(&["send"]).ends("ship", status(500));
    let tasks = json!([part("audit", 2), part("pay", 1), call("ship")]);
    let asked = job.plan(&tasks, None, &[("send", Choice::Keep)]).unwrap().preview.questions;
    assert_eq!(asked.iter().map(|question| question.texts()[1].clone()).collect::<Vec<_>>(), [""], "keep is no answer");
    let next = job.continued(&tasks, None, &[("send", Choice::Again)]);
    assert_eq!(next.running(), ["/do/0/audit/do/0/send"]);
    assert_eq!(next.completes(&["send"]).running(), ["/do/2/ship"], "the equal request is not repeated");
}

#[test]
fn result_passes_only_to_a_correction_of_its_item() {
    let body = json!([call_with("pay", &json!("${ $x.id }")), call("commit"), call_with("ship", &json!("${ $x }"))]);
    let tasks = |items: &[(u8, &str)]| {
        json!([each(&items.iter().map(|(id, to)| json!({ "id": id, "to": to })).collect(), &body)])
    };
    let job = Job::start(&tasks(&[(1, "a"), (2, "b")])).completes(&["pay", "commit"]).ends("ship", status(500));
    assert_eq!(job.continued(&tasks(&[(1, "c"), (2, "b")]), None, &[]).running(), ["/do/0/each/0/do/2/ship"]);
    let replaced = job.continued(&tasks(&[(2, "b"), (3, "c")]), None, &[("pay", Choice::Keep), ("*", Choice::Again)]);
    assert_eq!(replaced.completes(&["pay"]).running(), ["/do/0/each/0/do/1/commit"], "item 2 never ran");
    let unmatched = job.plan(&tasks(&[(7, "a")]), None, &[("*", Choice::Keep)]).unwrap().preview.questions;
    assert_eq!(unmatched.iter().map(|question| question.subject).collect::<Vec<_>>(), [Subject::Unmatched]);
}

#[test]
fn changed_approval_is_asked_again() {
    let tasks = |title: &str| json!([{ "ask": { "call": "approval", "with": { "title": title } } }, call("pay")]);
    let job = Job::start(&tasks("Pay 5?"));
    let (path, at_ms, id) = (job.path("ask"), START_MS, "approval".to_owned());
    let job = job.with(Event::ChildBegun {
        path: path.clone(),
        at_ms,
        job: id.clone(),
        version: String::new(),
        has_cleanup: false,
    });
    let job = job.with(Event::ChildEnded { path, at_ms, job: id, outcome: Outcome::Ok(json!({})), is_late: false });
    let (job, changed, keep) = (job.ends("pay", status(500)), tasks("Pay 5000?"), [("ask", Choice::Keep)]);
    assert_eq!(job.continued(&changed, None, &keep).running(), ["/do/0/ask"]);
    assert_eq!(job.plan(&changed, None, &keep).unwrap().preview.kept_later, []);
}

#[test]
fn event_with_an_id_of_its_own_is_kept() {
    let event = json!({ "id": "${ $workflow.id + \"-paid\" }", "source": "https://e.example", "type": "paid" });
    let tasks = json!([{ "tell": { "emit": { "event": { "with": event } } } }, call("ship")]);
    let job = Job::start(&tasks);
    let (path, cloud_event) = (job.path("tell"), site_events().remove(0));
    let job = job.with(Event::EventEmitted { path, at_ms: START_MS, cloud_event }).ends("ship", status(500));
    assert_eq!(job.continued(&tasks, None, &[]).running(), ["/do/1/ship"]);
}

#[test]
fn lost_tool_session_needs_a_choice() {
    let tool = |name: &str| json!({ name: { "call": format!("browser.{name}"), "with": {} } });
    let tasks = json!([tool("open"), call("pay"), call("ship"), tool("click")]);
    let job = Job::start(&tasks);
    let mut opened = Event::effect_ended(job.path("open"), START_MS, Outcome::Ok(json!({})));
    if let Event::EffectEnded { session, .. } = &mut opened {
        *session = Some(ToolSession::Open("s1".to_owned()));
    }
    let job = job.with(opened).completes(&["pay"]).ends("ship", status(500));
    assert_eq!(job.questions(&tasks), ["browser:session"]);
    assert!(job.questions(&json!([tool("open"), call("pay"), call("ship")])).is_empty(), "no call needs it");
    let kept = job.continued(&tasks, None, &[("browser:session", Choice::Keep)]);
    assert_eq!((kept.running(), kept.replayed().sessions_until_ms()), (vec!["/do/2/ship".to_owned()], None));
    let again = job.continued(&tasks, None, &[("browser:session", Choice::Again)]);
    assert_eq!(again.completes(&["open"]).running(), ["/do/2/ship"], "the payment between its calls is kept");
}

#[test]
fn timers_timeouts_events_and_winners_are_kept() {
    let mut slow = call("slow");
    slow["slow"]["timeout"] = json!({ "after": { "seconds": 1 } });
    let listen = json!({ "listen": { "to": { "one": { "with": { "type": "temperature" } } } } });
    let tasks = json!([
        { "rest": { "wait": { "minutes": 5 } } },
        { "t": { "try": [slow], "catch": {} } },
        { "race": { "fork": { "compete": true, "branches": [call("hare"), call("snail")] } } },
        { "hear": listen },
        call_with("ship", &json!("${ . }")),
    ]);
    let job = Job::start(&tasks).fires("/do/0/rest").fires("/do/1/t/try/0/slow/timeout").completes(&["snail"]);
    let (path, cloud_event) = (EffectPath("/do/3/hear".to_owned()), site_events().remove(0));
    let received = Event::EventReceived { path, position: 1, at_ms: job.later_ms(), cloud_event };
    let job = job.with(received).ends("ship", status(504));
    let next = job.continued(&tasks, None, &[]);
    assert!(next.replayed().inherited(&next.path("ship")).is_some(), "the request is equal");
    let inserted = Value::from([&[call("check")], tasks.as_array().unwrap().as_slice()].concat());
    assert_eq!(job.continued(&inserted, None, &[]).completes(&["check"]).running(), ["/do/5/ship"]);
}

#[test]
fn job_that_timed_out_gets_its_whole_time_again() {
    let tasks = json!([call("pay"), call("ship")]);
    let next = Job::start(&tasks).completes(&["pay"]).fires("/timeout").continued(&tasks, None, &[]);
    assert_eq!(next.running(), ["/do/1/ship"]);
    assert_eq!(next.replayed().next_due_ms(), Some(next.journal.last().unwrap().at_ms() + 2 * 3_600_000));
}

/// Digests and steps are stored, so later releases must find the same steps for the same requests.
#[test]
fn stored_journal_of_a_continued_job_replays() {
    let body = json!([call_with("pay", &json!("${ $x }")), { "rest": { "wait": { "seconds": 1 } } }, call("ship")]);
    let (old, new) = (json!([each(&json!([1, 2]), &body)]), json!([call("check"), each(&json!([1, 2]), &body)]));
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/machine_suite/kept/journal-of-version-9.json");
    if std::env::var_os("FLEET_KEEP_JOURNALS").is_some() && !std::path::Path::new(path).exists() {
        let job = Job::start(&old).completes(&["pay"]).fires("/do/0/each/0/do/1/rest").ends("ship", status(504));
        std::fs::write(path, format!("{:#}\n", json!(job.continued(&new, None, &[]).journal))).unwrap();
    }
    let journal = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let job = Job { id: "after-first".to_owned(), workflow: workflow(&new), journal }.completes(&["check"]);
    assert_eq!(job.running(), ["/do/1/each/0/do/2/ship"]);
    assert_eq!(job.replayed().inherited(&job.path("ship")).expect("its outcome is unknown").key.job, "first");
}
