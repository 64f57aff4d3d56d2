//! Workflows as code. A function from the results so far to requests takes the place of the process.

mod cleanup;
mod long_jobs;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_journal::error::{Cause, Exception};
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::code::CodeRequest;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::kept::{Choice, History, Plan, Subject};
use fleet_workflow::machine::retrying::{RetryFrom, effective, outline};
use fleet_workflow::machine::{CompiledWorkflow, JobContext, Machine};
use serde_json::{Value, json};

use crate::machine_suite::driver::{Driver, START_MS, compile, context, run, web};
use crate::machine_suite::fixtures::Fixture;
use crate::machine_suite::repetition::site;

/// The beginning of the source of a workflow with the setting `cleanup`.
const CLEANING: &str = "cleaning";

fn code(source: &str) -> Arc<CompiledWorkflow> {
    compile(&definition(source))
}

fn definition(source: &str) -> String {
    let mut document = json!({ "dsl": "1.0.3", "namespace": "t", "name": "t", "version": "1.0.0" });
    if source.starts_with(CLEANING) {
        document["metadata"] = json!({ "fleet": { "cleanup": "5m" } });
    }
    let with = json!({
        "language": "python", "main": "a.py", "files": { "a.py": source }, "tools": ["pdf"], "children": ["t/report"],
    });
    let tasks = json!([{ "t": { "call": "code", "with": with } }]);
    json!({ "document": document, "use": { "secrets": ["erp"] }, "do": tasks }).to_string()
}

/// The turn of a function that runs the steps of each stage in parallel, and returns all results. It catches the errors of
/// steps whose names begin with `caught`, and raises the others after the stage that begins with `finally`, if there is one.
fn turn(stages: &[Vec<Value>], request: &CodeRequest) -> Outcome {
    let ended = request.past.results.since(0);
    let results: BTreeMap<&str, _> = ended.iter().map(|ended| (ended.name.as_str(), &ended.outcome)).collect();
    let name = |step: &Value| step["name"].as_str().unwrap_or_default().to_owned();
    let is_asked = |step: &&Value| request.past.asked.since(0).iter().any(|asked| asked.name == name(step));
    let uncaught = ended.iter().filter(|ended| !ended.name.starts_with("caught"));
    let failed = uncaught.into_iter().find_map(|ended| Some((&ended.name, ended.outcome.as_ref().err()?)));
    for stage in stages.iter().filter(|stage| failed.is_none() || name(&stage[0]).starts_with("finally")) {
        if stage.iter().any(|step| !results.contains_key(name(step).as_str())) {
            let new: Vec<&Value> = stage.iter().filter(|step| !is_asked(step)).collect();
            return Outcome::Ok(if new.is_empty() { Value::Null } else { json!({ "requests": new }) });
        }
    }
    if let Some((name, error)) = failed {
        return Outcome::Err(ErrorObject { instance: Some(name.clone()), ..error.clone() });
    }
    let shown = |(name, outcome): (&&str, &&Result<_, ErrorObject>)| {
        ((*name).to_owned(), outcome.as_ref().map_or_else(|error| json!(error.status), |value| json!(value)))
    };
    Outcome::Ok(json!({ "output": results.iter().map(shown).collect::<Value>() }))
}

fn request(name: &str, mut members: Value) -> Value {
    (members["name"], members["at"], members["digest"]) = (json!(name), json!("a.py:7"), json!("0"));
    members
}

fn step(name: &str) -> Value {
    request(name, json!({ "kind": "step", "input": name }))
}

fn exception() -> Outcome {
    Outcome::Err(ErrorObject::standard("runtime", 500, "KeyError", "no such key"))
}

/// The process of a workflow with every kind of step. Its texts look like expressions and patterns.
pub(crate) fn every_kind(call: &CodeRequest) -> Outcome {
    let arguments = json!({ "path": "${ now }", "login": [{ "password": null, "${ key }": 1 }] });
    let secrets = json!([{ "pointer": "/login/0/password", "keys": ["erp", "password"] }]);
    let escalate = json!([{ "by": ["cfo"], "within": 1000 }]);
    let stages = [
        vec![request(
            "read",
            json!({ "kind": "call", "tool": "pdf.text", "arguments": arguments, "secrets": secrets }),
        )],
        vec![request("flaky/1", json!({ "kind": "step", "retries": 5, "timeout": "1m" })), step("plain")],
        vec![request("pause", json!({ "kind": "sleep", "duration": "3d" }))],
        vec![request("tell", json!({ "kind": "emit", "type": "paid+", "subject": "${ 7 }", "data": "${ now }" }))],
        vec![request("caught", json!({ "kind": "listen", "type": "paid+", "subject": ".*", "timeout": 50 }))],
        vec![request("paid", json!({ "kind": "listen", "type": "paid+", "subject": "${ 7 }" }))],
        vec![request("ask", json!({ "kind": "approve", "title": "${ 1 }?", "within": "1h", "escalate": escalate }))],
        vec![request("report", json!({ "kind": "child", "workflow": "t/report", "input": ["${ 2 }"] }))],
    ];
    match call.step.as_deref() {
        None => turn(&stages, call),
        Some("flaky/1") if call.attempt < 3 => exception(),
        Some(_) => Outcome::Ok(json!(call.attempt)),
    }
}

pub(crate) fn fixture() -> Fixture<'static> {
    Fixture { name: "code", workflow: code(""), input: json!({}) }
}

#[test]
fn every_kind_of_step_runs_and_text_stays_text() {
    let done = run(&fixture().workflow, &json!({}), web);
    let got = json!({ "path": "${ now }", "login": [{ "password": "", "${ key }": 1 }] });
    let expected = json!({
        "read": { "tool": "text", "got": got }, "flaky/1": 3, "plain": 1, "pause": null, "tell": null, "caught": 408,
        "paid": "${ now }", "ask": null, "report": { "job": "report [\"${ 2 }\"]" },
    });
    assert_eq!(done.result(), Ok(expected));
    let tasks = done.machine.tasks();
    let names: Vec<&str> = tasks.iter().map(|task| task.name.as_str()).collect();
    assert_eq!(names, ["t", "read", "flaky/1", "plain", "pause", "tell", "caught", "paid", "ask", "report"]);
    assert_eq!((tasks[2].pointer.as_str(), tasks[2].attempt), ("/do/0/t/steps/flaky~11", 3));
    let places = done.commands.iter().find_map(|command| match command {
        Command::Start { effect: Effect::Secret(sealed), .. } => Some(&sealed.secrets[0]),
        _ => None,
    });
    assert_eq!(places.unwrap().pointer, "/Tool/arguments/login/0/password");
}

/// A job with its journal.
struct Job {
    id: &'static str,
    workflow: Arc<CompiledWorkflow>,
    journal: Vec<Event>,
}

impl Job {
    fn new(source: &str) -> Self {
        Self { id: "first", workflow: code(source), journal: vec![Event::started(START_MS)] }
    }

    fn fresh(&self) -> Machine {
        Machine::start(Arc::clone(&self.workflow), JobContext { job_id: self.id.to_owned(), ..context() }, &json!({}))
    }

    /// Replays the journal as a robot does, and runs the job to its end. The functions in `failing` fail. Also returns those that ran.
    fn run(&mut self, stages: &[Vec<Value>], failing: &[&str]) -> (Machine, Vec<String>) {
        let mut machine = self.fresh();
        for (position, _) in effective(self.journal.iter().cloned().map(outline).collect(), 10).events {
            machine.apply(&self.journal[position as usize]);
        }
        let mut driver = Driver::new(self.journal.last().map_or(0, Event::at_ms));
        driver.take(&machine.outstanding());
        let ran = RefCell::new(Vec::new());
        let world = |effect: &Effect, _: &str| match effect.without_secrets() {
            Effect::Code(call) => {
                let Some(name) = &call.step else { return turn(stages, call) };
                ran.borrow_mut().push(name.clone());
                match failing.contains(&name.as_str()) {
                    true if name == "slow" => Outcome::Err(ErrorObject::standard("timeout", 408, "timed out", "")),
                    true if name == "bytes" => Outcome::Err(ErrorObject::standard("validation", 422, "not JSON", "")),
                    true => exception(),
                    false => Outcome::Ok(json!(name)),
                }
            }
            other => panic!("{other:?} is no code"),
        };
        while !machine.is_ended() {
            let event = driver.next(&machine, world).expect("something is pending");
            driver.take(&machine.apply(&event));
            self.journal.push(event);
        }
        (machine, ran.take())
    }

    /// Begins another attempt at the failure.
    fn retry(&mut self, at_ms: u64) {
        let failed = u32::try_from(self.journal.len() - 1).ok();
        self.journal.extend([Event::Retried { failed, at_ms }, Event::started(at_ms)]);
    }

    fn retry_from(&self, machine: &Machine) -> Option<RetryFrom> {
        machine.retry_from(self.journal.last()?)
    }

    fn plan(&self, source: &str, choices: &[(&str, Choice)]) -> Plan {
        let choices = choices.iter().map(|(id, choice)| ((*id).to_owned(), *choice)).collect();
        History::read(self.fresh(), self.journal.clone())
            .plan(&Self { id: "next", ..Self::new(source) }.fresh(), &choices)
    }

    fn continued(&self, source: &str, choices: &[(&str, Choice)]) -> Self {
        let plan = self.plan(source, choices);
        assert_eq!(plan.preview.questions, []);
        let journal = plan.journal(self.id, 1, START_MS + 86_400_000).into_iter().map(|(_, event)| event).collect();
        Self { id: "next", workflow: code(source), journal }
    }
}

#[test]
fn wrong_requests_fail_with_their_line_and_start_nothing() {
    let call = |tool: &str, secrets: Value| json!({ "kind": "call", "tool": tool, "arguments": { "a": 1 }, "secrets": secrets });
    for (members, expected) in [
        (call("sql.query", json!([])), "does not declare the tool server `sql`"),
        (call("http", json!([])), "is not the name of a tool"),
        (call("pdf.text", json!([{ "pointer": "/a", "keys": ["bank"] }])), "does not declare the secret `bank`"),
        (json!({ "kind": "child", "workflow": "other/pay", "input": {} }), "does not declare the child `other/pay`"),
        (json!({ "kind": "sleep", "duration": "soon" }), "soon"),
        (json!({ "kind": "step", "timeout": "${ 1 }" }), "is not a duration"),
        (json!({ "kind": "step", "retry": 1 }), "unknown field `retry`"),
        (json!({ "kind": "listen", "type": "paid", "subject": 7 }), "expected a string"),
    ] {
        let (machine, ran) = Job::new("").run(&[vec![step("good"), request("bad", members)]], &[]);
        let detail = machine.error().unwrap().detail.clone().unwrap();
        assert!(detail.starts_with("step `bad` at a.py:7: ") && detail.contains(expected), "{detail}");
        assert_eq!(ran, [""; 0]);
    }
}

#[test]
fn next_attempt_repeats_only_the_failed_step() {
    let retried = request("c", json!({ "kind": "step", "retries": 1 }));
    let stages = [vec![step("caught")], vec![step("b"), retried], vec![step("cd")]];
    let mut job = Job::new("");
    let (machine, ran) = job.run(&stages, &["caught", "c"]);
    assert_eq!(ran, ["caught", "b", "c", "c"]);
    assert_eq!(machine.error().unwrap().instance.as_deref(), Some("/do/0/t/steps/c"));
    assert_eq!(job.retry_from(&machine), Some(RetryFrom::Failure));
    job.retry(START_MS + 60_000);
    let (machine, ran) = job.run(&stages, &[]);
    assert_eq!(ran, ["c", "cd"]);
    assert_eq!(
        machine.ended(),
        Some(&Command::Complete { output: json!({ "b": "b", "c": "c", "caught": 500, "cd": "cd" }) })
    );
}

#[test]
fn failed_step_is_not_repeated_after_its_cleanup() {
    let stages = [vec![step("reserve")], vec![step("pay")], vec![step("finally")]];
    let mut job = Job::new("");
    let (machine, _) = job.run(&stages, &["pay"]);
    assert_eq!(job.retry_from(&machine), Some(RetryFrom::Beginning));
    let plan = job.plan("", &[]);
    assert!(plan.error().is_some(), "the new job would only fail again");
    assert_eq!(plan.preview.last_task.as_deref(), Some("pay"));
}

#[test]
fn continued_job_keeps_finished_steps_in_any_version() {
    let mut job = Job::new("old");
    job.run(&[vec![step("a")], vec![step("b")], vec![step("c")]], &["c"]);
    let finished = vec![("a".to_owned(), 1), ("b".to_owned(), 1)];
    let (same, new) = (job.plan("old", &[]).preview, job.plan("new", &[]).preview);
    assert_eq!((same.kept, same.runs), (finished.clone(), vec!["c".to_owned()]));
    assert_eq!((new.kept, new.kept_later), (vec![], finished));
    let mut next = job.continued("new", &[("steps:new", Choice::Again)]);
    let (machine, ran) = next.run(&[vec![step("b")], vec![step("added")], vec![step("a"), step("c")]], &[]);
    assert_eq!((machine.error(), ran), (None, vec!["added".to_owned(), "c".to_owned()]));
}

#[test]
fn changed_step_of_a_continued_job_needs_a_choice() {
    let mut job = Job::new("old");
    job.run(&[vec![step("pay")], vec![step("mail")]], &["mail"]);
    let changed = [vec![request("pay", json!({ "kind": "step", "input": 99 }))], vec![step("mail")]];
    let mut next = job.continued("new", &[]);
    let (machine, ran) = next.run(&changed, &[]);
    assert_eq!((machine.error().unwrap().title.as_deref(), ran), (Some("Choice needed"), vec![]));
    assert_eq!(next.plan("new", &[]).preview.questions[0].id(), "pay");
    assert_eq!(next.continued("new", &[("pay", Choice::Keep)]).run(&changed, &[]).1, ["mail"]);
    assert_eq!(next.continued("new", &[("pay", Choice::Again)]).run(&changed, &[]).1, ["pay", "mail"]);
}

#[test]
fn next_attempt_repeats_all_failed_parallel_steps() {
    let stages = [vec![step("a"), step("b"), step("c")]];
    let mut job = Job::new("");
    job.run(&stages, &["a", "c"]);
    job.retry(START_MS + 60_000);
    let (machine, ran) = job.run(&stages, &[]);
    assert_eq!((machine.error(), ran), (None, vec!["a".to_owned(), "c".to_owned()]));
}

#[test]
fn step_that_runs_once_has_no_attempt_after_a_timeout() {
    for (once, expected) in [(false, Some(RetryFrom::Failure)), (true, None)] {
        let mut job = Job::new("");
        let (machine, _) = job.run(&[vec![request("slow", json!({ "kind": "step", "once": once }))]], &["slow"]);
        assert_eq!(job.retry_from(&machine), expected);
    }
}

#[test]
fn function_that_may_have_acted_reaches_no_handler() {
    let raised = |class: &str, may_have_effect: bool| {
        let exception = Some(Box::new(Exception { classes: vec![class.to_owned()], ..Exception::default() }));
        ErrorObject { exception, may_have_effect, ..ErrorObject::standard("runtime", 500, class, "no") }
    };
    let described =
        |exception: Exception| ErrorObject { exception: Some(Box::new(exception)), ..raised("PaymentError", false) };
    let wrapping =
        |cause: Cause| described(Exception { causes: vec![Cause::default(), cause], ..Exception::default() });
    let of_classes = |names: &str| Cause { classes: names.split(' ').map(str::to_owned).collect(), ..Cause::default() };
    for (once, error, expected_runs, is_caught) in [
        (true, wrapping(of_classes("ConnectionResetError ConnectionError")), 1, false),
        (true, wrapping(of_classes("ConnectionRefusedError ConnectionError")), 2, true),
        (true, wrapping(Cause { code: Some("UND_ERR_SOCKET".to_owned()), ..Cause::default() }), 1, false),
        (true, wrapping(Cause { status: Some(504), ..Cause::default() }), 1, false),
        (true, described(Exception { status: Some(504), ..Exception::default() }), 1, false),
        (true, described(Exception { status: Some(402), ..Exception::default() }), 2, true),
        (false, raised("ConnectionError", false), 2, true),
        (true, raised("KeyError", false), 2, true),
        (true, raised("ConnectionError", false), 1, false),
        (false, raised("HTTPError", true), 2, false),
    ] {
        let stages = [vec![request("caught", json!({ "kind": "step", "once": once, "retries": 1 }))]];
        let mut runs = 0;
        let result = site::Job::new(&site::newest(&definition(""))).run(&mut |sent| match sent.effect {
            Effect::Code(call) if call.step.is_none() => site::Reply::Tool(turn(&stages, call), false),
            _ => {
                runs += 1;
                site::Reply::Err(error.clone())
            }
        });
        assert_eq!((runs, result.is_ok()), (expected_runs, is_caught), "{error:?}, once: {once}");
    }
}

#[test]
fn pause_between_attempts_does_not_postpone_a_given_time() {
    let until_ms = START_MS + 3_600_000;
    let stages = [vec![step("a"), request("due", json!({ "kind": "sleep", "untilMs": until_ms }))]];
    let mut job = Job::new("");
    job.run(&stages, &["a"]);
    job.retry(START_MS + 60_000);
    job.run(&stages, &[]);
    let fired = job.journal.iter().find(|event| matches!(event, Event::TimerFired { .. }));
    assert_eq!(fired.map(Event::at_ms), Some(until_ms));
}

#[test]
fn corrected_input_needs_a_choice_about_closures() {
    let mut job = Job::new("");
    job.run(&[vec![request("closure", json!({ "kind": "step" })), step("function")], vec![step("last")]], &["last"]);
    let history = History::read(job.fresh(), job.journal.clone());
    let corrected = Machine::start(code(""), context(), &json!({ "amount": 80 }));
    let journal = history.plan(&corrected, &BTreeMap::new()).journal("first", 1, START_MS + 60_000);
    let mut machine = corrected;
    journal.iter().for_each(|(_, event)| drop(machine.apply(event)));
    let [Command::Start { path, .. }] = &machine.outstanding()[..] else { panic!("no turn is requested") };
    let requests = json!({ "requests": [step("function"), request("closure", json!({ "kind": "step" }))] });
    machine.apply(&Event::effect_ended(path.clone(), START_MS + 61_000, Outcome::Ok(requests)));
    assert!(machine.error().unwrap().detail.as_ref().unwrap().starts_with("step `closure` may repeat"));
}

#[test]
fn continued_job_gives_a_failed_step_all_its_attempts() {
    let pay = |retries: u32| [vec![request("pay", json!({ "kind": "step", "input": 7, "retries": retries }))]];
    let mut job = Job::new("old");
    job.run(&pay(2), &["pay"]);
    assert_eq!(job.plan("old", &[]).preview.kept, []);
    assert_eq!(job.continued("old", &[]).run(&pay(2), &["pay"]).1, ["pay"; 3]);
    let (machine, ran) = job.continued("new", &[]).run(&pay(0), &[]);
    assert_eq!((machine.error(), ran), (None, vec!["pay".to_owned()]));
}

#[test]
fn renamed_step_needs_a_choice() {
    let mut job = Job::new("old");
    job.run(&[vec![step("pay")], vec![step("mail")]], &["mail"]);
    let other_name = vec![request("charge", json!({ "kind": "step", "input": "pay" }))];
    let renamed = [other_name.clone(), vec![step("mail")]];
    let mut next = job.continued("new", &[]);
    let (machine, ran) = next.run(&renamed, &[]);
    assert_eq!((machine.error().unwrap().title.as_deref(), ran), (Some("Choice needed"), vec![]));
    let questions = next.plan("new", &[]).preview.questions;
    assert_eq!(
        Vec::from_iter(questions.iter().map(|asked| (asked.subject, asked.id()))),
        [(Subject::Renamed, "pay".to_owned())]
    );
    assert_eq!(next.continued("new", &[("pay", Choice::Keep)]).run(&renamed, &[]).1, ["mail"]);
    let inserted = [other_name, vec![step("pay")], vec![step("mail")]];
    let choices = [("pay", Choice::Again), ("steps:new", Choice::Again)];
    assert_eq!(next.continued("new", &choices).run(&inserted, &[]).1, ["charge", "mail"]);
}

#[test]
fn step_with_a_new_name_and_input_does_not_run_unasked() {
    let mut job = Job::new("old");
    job.run(&[vec![step("pay")], vec![step("mail")]], &["mail"]);
    let renamed = [vec![step("charge")], vec![step("mail")]];

    for choices in [&[][..], &[("*", Choice::Keep)]] {
        let mut next = job.continued("new", choices);
        assert_eq!(next.run(&renamed, &[]).1, [""; 0]);
        let questions = next.plan("new", &[]).preview.questions;
        assert_eq!(Vec::from_iter(questions.iter().map(|asked| asked.id())), ["steps:new"]);
        assert!(questions[0].texts()[0].contains("`OLD-NAME=charge`"), "{questions:?}");
        assert_eq!(next.continued("new", &[("pay=charge", Choice::Keep)]).run(&renamed, &[]).1, ["mail"]);
    }
}

#[test]
fn keeping_all_steps_ends_where_their_inputs_have_shifted() {
    let pays = |items: &[&str]| -> Vec<Vec<Value>> {
        let pay = |(number, to)| vec![request(&format!("pay-{number}"), json!({ "kind": "step", "input": to }))];
        items.iter().enumerate().map(pay).collect()
    };
    let mut job = Job::new("old");
    job.run(&pays(&["A", "B", "BAD", "D"]), &["pay-2"]);
    let rest = pays(&["B", "D"]);

    let mut next = job.continued("new", &[("*", Choice::Keep)]);
    assert_eq!(next.run(&rest, &[]).0.error().and_then(|error| error.title.as_deref()), Some("Choice needed"));
    let [reason, ..] = next.plan("new", &[("*", Choice::Keep)]).preview.questions[0].texts();
    assert!(reason.contains(r#"was "A", and is now "B""#) && reason.contains("`pay-1=pay-0`"), "{reason}");

    let choices = [("pay-1=pay-0", Choice::Keep), ("pay-0", Choice::Again), ("steps:new", Choice::Again)];
    assert_eq!(next.continued("new", &choices).run(&rest, &[]).1, ["pay-1"], "only D is paid");
}

#[test]
fn function_whose_result_was_refused_keeps_its_key() {
    let mut job = Job::new("old");
    job.run(&[vec![step("bytes")]], &["bytes"]);

    let next = job.continued("old", &[]);
    let mut machine = next.fresh();
    next.journal.iter().for_each(|event| drop(machine.apply(event)));
    let inherited = machine.inherited(&EffectPath("/do/0/t/~steps/bytes".to_owned()));
    assert_eq!(inherited.map(|inherited| inherited.key.job).as_deref(), Some("first"));
}

#[test]
fn next_attempt_keeps_steps_that_ended_between_two_failures() {
    let mut job = Job::new("");
    let flaky = request("flaky", json!({ "kind": "step", "retries": 1 }));
    let Outcome::Err(error) = exception() else { panic!("it is an error") };
    let ended = |path: &str, outcome| Event::effect_ended(EffectPath(format!("/do/0/t/{path}")), START_MS, outcome);
    job.journal.extend([
        ended("~turn-1", Outcome::Ok(json!({ "requests": [flaky, step("b"), step("c")] }))),
        ended("~steps/flaky/try/0/flaky", exception()),
        ended("~steps/b", Outcome::Ok(json!("b"))),
        ended("~turn-2", Outcome::Ok(Value::Null)),
        ended("~steps/c", Outcome::Ok(json!("c"))),
        ended("~turn-3", Outcome::Ok(json!({ "requests": [step("pay")] }))),
        ended("~steps/pay", Outcome::Ok(json!("pay"))),
        ended("~turn-4", Outcome::Ok(Value::Null)),
    ]);
    let stages = [vec![step("b"), step("c")], vec![step("pay"), flaky]];
    let (machine, ran) = job.run(&stages, &["flaky"]);
    assert_eq!((&machine.error().unwrap().title, ran), (&error.title, vec!["flaky".to_owned()]));
    job.retry(START_MS + 60_000);
    assert_eq!(job.run(&stages, &[]).1, ["flaky"]);
}

#[test]
fn listener_rests_for_less_than_a_day() {
    let mut machine = Machine::start(code(""), context(), &json!({}));
    let Some(Command::Start { path, .. }) = machine.apply(&Event::started(START_MS)).pop() else {
        panic!("a turn starts")
    };
    let listen = |name: &str| request(name, json!({ "kind": "listen", "type": name }));
    let first = json!({ "requests": [listen("b"), step("work")] });
    let Some(Command::Start { path, .. }) =
        machine.apply(&Event::effect_ended(path, START_MS, Outcome::Ok(first))).pop()
    else {
        panic!("the step starts")
    };
    let done = Event::effect_ended(path, START_MS, Outcome::Ok(Value::Null));
    let Some(Command::Start { path, .. }) = machine.apply(&done).pop() else { panic!("a turn starts") };

    let second = json!({ "requests": [listen("other")], "left": { "b": "resting" } });
    let commands = machine.apply(&Event::effect_ended(path, START_MS, Outcome::Ok(second)));
    let [Command::SetTimer { path, due_ms }] = &commands[..] else { panic!("{commands:?}") };
    assert_eq!((machine.listeners().len(), due_ms - START_MS), (1, 12 * 3_600_000));
    machine.apply(&Event::TimerFired { path: path.clone(), at_ms: *due_ms });
    assert_eq!(machine.listeners().len(), 2);
}
