//! Each kind of effect, in each way to repeat it, with each sequence of two outcomes. The effects are counted at the receiver.
//!
//! The job makes two equal payments and then ships, which fails once. An operator answers each question truthfully.

use std::collections::BTreeMap;

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::code::CodeRequest;
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::kept::{Choice, Choices, Subject};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::site::{Job, Reply, Sent, newest, no_response, status};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Call,
    CallOnce,
    Program,
    ProgramWithKey,
    Mail,
    Connector,
    CallOfCode,
    CallOfCodeOnce,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    /// A `try` around the whole job, or the `retries` of each step.
    Try,
    /// A `try` around each payment, inside one around the job.
    NestedTry,
    Queue,
    Operator,
    /// One retry by a `try`, and then the queue.
    TryInQueue,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum CallOutcome {
    Success,
    Refusal,
    Conflict,
    Throttled,
    ServerError,
    LostAnswer,
    Timeout,
    KillBeforeSending,
    KillAfterSending,
    PlannedStop,
}

const WAYS: [Way; 5] = [Way::Try, Way::NestedTry, Way::Queue, Way::Operator, Way::TryInQueue];
const OUTCOMES: [CallOutcome; 10] = {
    use CallOutcome::*;
    [
        Success,
        Refusal,
        Conflict,
        Throttled,
        ServerError,
        LostAnswer,
        Timeout,
        KillBeforeSending,
        KillAfterSending,
        PlannedStop,
    ]
};

impl Kind {
    /// Whether its receiver acts once per key.
    fn has_key(self) -> bool {
        matches!(self, Self::Call | Self::ProgramWithKey | Self::CallOfCode)
    }

    fn is_code(self) -> bool {
        matches!(self, Self::CallOfCode | Self::CallOfCodeOnce)
    }

    fn task(self) -> Value {
        let call = json!({"call": "http", "with": {"method": "post", "endpoint": "http://bank/pay", "body": {"at": "${ now }"}}});
        let program = json!({"run": {"shell": {"command": "pay"}}});
        let (mut task, on_lost) = match self {
            Self::CallOnce => (call, Some("fail")),
            Self::Program => (program, None),
            Self::ProgramWithKey => (program, Some("retry")),
            Self::Mail => (json!({"call": "email.send", "with": {"connection": "mail", "to": "a@b.example"}}), None),
            Self::Connector => {
                (json!({"call": "slack.send", "with": {"connection": "chat", "channel": "a", "text": "b"}}), None)
            }
            _ => (call, None),
        };
        task["timeout"] = json!({"after": "30s"});
        if let Some(on_lost) = on_lost {
            task["metadata"] = json!({"fleet": {"onLost": on_lost}});
        }
        task
    }

    /// How its robot reports `error`, which the receiver has given.
    fn reported(self, error: ErrorObject) -> ErrorObject {
        match self {
            Self::Mail if error.status < 500 => ErrorObject::standard("runtime", 500, "tool failed", "refused"),
            Self::Program | Self::ProgramWithKey if error.status < 500 => {
                ErrorObject::standard("runtime", 500, "process failed", "exit code 1")
            }
            Self::Connector if error.status >= 500 => ErrorObject::standard("lost", 500, "outcome not known", "no"),
            _ => error,
        }
    }
}

fn definition(kind: Kind, way: Way) -> String {
    let mut document = json!({"dsl": "1.0.3", "namespace": "shop", "name": "order", "version": "1.0.0"});
    if kind.is_code() {
        document["metadata"] = json!({"fleet": {"connections": ["bank"]}});
        let code = json!({"call": "code", "with": {"language": "python", "main": "a.py", "files": {"a.py": ""}}});
        return json!({"document": document, "do": [{"order": code}]}).to_string();
    }

    let retried = |name: &str, tasks: Value, retry: Value| json!([{name: {"try": tasks, "catch": {"retry": retry}}}]);
    let once_more = || json!({"limit": {"attempt": {"count": 1}}});
    let pay = json!([{"pay": kind.task()}]);
    let pay = if way == Way::NestedTry { retried("careful", pay, once_more()) } else { pay };
    let ship = json!({"call": "http", "with": {"method": "post", "endpoint": "http://carrier/ship"}});
    let tasks = json!([{"each": {"for": {"in": "[10, 10]"}, "do": pay}}, {"ship": ship}]);
    let tasks = match way {
        Way::Try | Way::NestedTry => retried("order", tasks, json!({})),
        Way::TryInQueue => retried("order", tasks, once_more()),
        Way::Queue | Way::Operator => tasks,
    };
    json!({"document": document, "do": tasks}).to_string()
}

/// The receivers of a job's effects.
struct Outside {
    kind: Kind,
    way: Way,
    /// What becomes of the next requests for the payment `troubled`.
    outcomes: Vec<CallOutcome>,
    troubled: usize,
    /// The payment that was requested last.
    latest: usize,
    paid: [u32; 2],
    shipped: u32,
    has_refused_shipping: bool,
    /// The stored answer for each key: whether it was accepted.
    answers: BTreeMap<String, bool>,
}

impl Outside {
    fn reply(&mut self, sent: &Sent<'_>) -> Reply {
        if let Effect::Code(turn) = sent.effect {
            return self.turn(turn);
        }
        if sent.path.contains("ship") {
            if !std::mem::replace(&mut self.has_refused_shipping, true) {
                return Reply::Err(status(503));
            }
            self.shipped += u32::from(self.answers.insert(sent.key.clone(), true).is_none());
            return Reply::Ok(Value::Null);
        }

        self.latest = usize::from(sent.path.contains("/each/1/") || sent.path.contains("pay-1"));
        let outcome = if self.latest == self.troubled { self.outcomes.pop() } else { None };
        let outcome = outcome.unwrap_or(CallOutcome::Success);
        let is_seen =
            !matches!(outcome, CallOutcome::Conflict | CallOutcome::Throttled | CallOutcome::KillBeforeSending);
        let is_accepted = is_seen && self.receive(&sent.key, outcome != CallOutcome::Refusal);
        let error = match outcome {
            CallOutcome::KillBeforeSending | CallOutcome::KillAfterSending => return Reply::Kill,
            CallOutcome::Timeout => return Reply::Silence,
            CallOutcome::LostAnswer => no_response(),
            CallOutcome::ServerError => status(503),
            CallOutcome::Conflict => status(409),
            CallOutcome::Throttled => status(429),
            CallOutcome::Success | CallOutcome::Refusal | CallOutcome::PlannedStop if is_accepted => {
                return Reply::Ok(Value::Null);
            }
            // A server that has stored a refusal repeats it until somebody has removed the cause.
            CallOutcome::Success | CallOutcome::Refusal | CallOutcome::PlannedStop => {
                self.answers.remove(&sent.key);
                status(402)
            }
        };
        Reply::Err(self.kind.reported(error))
    }

    /// Returns whether the payment with this `key` is made.
    fn receive(&mut self, key: &str, would_accept: bool) -> bool {
        if let Some(answer) = self.answers.get(key).filter(|_| self.kind.has_key()) {
            return *answer;
        }
        self.answers.insert(key.to_owned(), would_accept);
        self.paid[self.latest] += u32::from(would_accept);
        would_accept
    }

    /// The turn of a function that runs its three steps in order, and catches nothing.
    fn turn(&self, turn: &CodeRequest) -> Reply {
        let results = turn.past.results.since(0);
        if let Some((name, error)) = results.iter().find_map(|ended| Some((&ended.name, ended.outcome.as_ref().err()?)))
        {
            return Reply::Err(ErrorObject { instance: Some(name.clone()), ..error.clone() });
        }
        let Some(name) = ["pay-0", "pay-1", "ship"].get(results.len()).copied() else {
            return Reply::Ok(json!({"output": null}));
        };

        let retries = match self.way {
            Way::Try | Way::NestedTry => 3,
            Way::TryInQueue => 1,
            Way::Queue | Way::Operator => 0,
        };
        let once = (self.kind == Kind::CallOfCodeOnce && name != "ship").then_some(true);
        Reply::Ok(json!({"requests": [{
            "name": name, "at": "a.py:1", "digest": "0", "kind": "call", "tool": "http", "timeout": "30s", "retries": retries, "once": once,
            "arguments": {"connection": "bank", "method": "post", "endpoint": "/"},
        }]}))
    }
}

/// Runs `job` and its retries until one completes. Returns the number of questions to the operator.
fn complete(mut job: Job, outside: &mut Outside) -> usize {
    let mut questions = 0;
    for _ in 0..8 {
        while !job.machine.is_ended() {
            if outside.outcomes.last() == Some(&CallOutcome::PlannedStop) {
                job.move_on();
            }
            if !job.machine.is_ended() {
                job.step(&mut |sent| outside.reply(&sent));
            }
        }
        if job.machine.error().is_none() {
            return questions;
        }
        if matches!(outside.way, Way::Queue | Way::TryInQueue) && job.retry_in_queue() {
            continue;
        }

        let asked = job.plan(&Choices::new()).preview.questions;
        assert!(asked.iter().all(|question| question.subject == Subject::Unknown), "{asked:?}");
        questions += asked.len();
        let truth = if outside.paid[outside.latest] > 0 { Choice::Keep } else { Choice::Again };
        let plan = job.plan(&asked.iter().map(|question| (question.id(), truth)).collect());
        assert_eq!((plan.error(), &plan.preview.questions), (None, &Vec::new()), "one answer must be enough");
        job = job.continued(plan);
    }
    panic!("the job does not complete: {:?}", job.machine.error());
}

/// Prints its case if the test fails.
struct Case(String);

impl Drop for Case {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.0);
        }
    }
}

/// The size `small` runs every sixth case, by a fixed seed.
fn check(kind: Kind) {
    let mut random = TestRunner::deterministic();
    let mut below = |end: usize| (0..end).new_tree(&mut random).expect("a number").current();
    let share = if std::env::var("FLEET_TEST_SIZE").is_ok_and(|size| size != "small") { 1 } else { 6 };
    for way in WAYS {
        let workflow = newest(&definition(kind, way));
        for (first, second) in OUTCOMES.into_iter().flat_map(|first| OUTCOMES.map(|second| (first, second))) {
            if below(share) > 0 {
                continue;
            }
            let mut outside = Outside {
                kind,
                way,
                outcomes: vec![second, first],
                troubled: below(2),
                latest: 0,
                paid: [0; 2],
                shipped: 0,
                has_refused_shipping: false,
                answers: BTreeMap::new(),
            };
            let _case = Case(format!("{kind:?}, {way:?}: {first:?} and {second:?} for payment {}", outside.troubled));

            let questions = complete(Job::new(&workflow), &mut outside);

            assert_eq!((outside.paid, outside.shipped), ([1, 1], 1));
            assert!(questions == 0 || !kind.has_key(), "a change with a key needs no operator");
        }
    }
}

#[test]
fn each_call_happens_once_or_the_job_asks() {
    [Kind::Call, Kind::CallOnce].into_iter().for_each(check);
}

#[test]
fn each_program_happens_once_or_the_job_asks() {
    [Kind::Program, Kind::ProgramWithKey].into_iter().for_each(check);
}

#[test]
fn each_tool_call_happens_once_or_the_job_asks() {
    [Kind::Mail, Kind::Connector].into_iter().for_each(check);
}

#[test]
fn each_step_of_code_happens_once_or_the_job_asks() {
    [Kind::CallOfCode, Kind::CallOfCodeOnce].into_iter().for_each(check);
}
