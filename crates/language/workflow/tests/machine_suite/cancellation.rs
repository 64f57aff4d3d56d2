//! The cleanup of a cancelled workflow in YAML.

use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::kept::{Choice, Choices, History, Question};
use fleet_workflow::machine::{CompiledWorkflow, Machine};
use serde_json::{Value, json};

use crate::machine_suite::driver::{START_MS, compile, context};

fn call(name: &str) -> Value {
    json!({ name: { "call": "http", "with": { "method": "post", "endpoint": format!("https://example.com/{name}") } } })
}

fn guarded(work: &Value, cleanup: &str) -> Value {
    let retry = json!({ "delay": "1s", "limit": { "attempt": { "count": 1 } } });
    let name = format!("with-{cleanup}");
    json!({ name: { "try": [work], "catch": { "retry": retry, "do": [call(cleanup)] } } })
}

struct Job {
    workflow: Arc<CompiledWorkflow>,
    journal: Vec<Event>,
}

impl Job {
    fn new(tasks: &[Value]) -> Self {
        let mut document = json!({ "dsl": "1.0.3", "namespace": "t", "name": "t", "version": "1.0.0" });
        document["metadata"] = json!({ "fleet": { "cleanup": "5m" } });
        let definition = json!({ "document": document, "timeout": { "after": "1h" }, "do": tasks });
        Self { workflow: compile(&definition.to_string()), journal: vec![Event::started(START_MS)] }
    }

    fn machine(&self) -> Machine {
        Machine::replay(Arc::clone(&self.workflow), context(), &json!({}), &self.journal).0
    }

    /// Adds `event`. Returns the tasks that start, and after `!` those that are interrupted.
    fn apply(&mut self, event: Event) -> String {
        let commands = self.machine().apply(&event);
        self.journal.push(event);
        let words = commands.iter().filter_map(|command| match command {
            Command::Start { path, .. } => Some(path.0.rsplit('/').next()?.to_owned()),
            Command::Interrupt { path, .. } => Some(format!("!{}", path.0.rsplit('/').next()?)),
            _ => None,
        });
        words.collect::<Vec<_>>().join(" ")
    }

    fn cancel(&mut self) -> String {
        self.apply(Event::Cancelled { at_ms: START_MS })
    }

    /// Answers the effect or timer whose path ends with `name`.
    fn answer(&mut self, name: &str, outcome: &Outcome) -> String {
        let event = self.machine().outstanding().into_iter().find_map(|command| match command {
            Command::Start { path, .. } if path.0.ends_with(name) => {
                Some(Event::effect_ended(path, START_MS, outcome.clone()))
            }
            Command::SetTimer { path, due_ms } if path.0.ends_with(name) => {
                Some(Event::TimerFired { path, at_ms: due_ms })
            }
            _ => None,
        });
        self.apply(event.expect(name))
    }

    fn finish(&mut self, name: &str) -> String {
        self.answer(name, &Outcome::Ok(Value::Null))
    }

    fn fail(&mut self, name: &str) -> String {
        self.answer(name, &Outcome::Err(ErrorObject::interrupted()))
    }

    fn result(&self) -> String {
        self.machine().error().and_then(|error| error.detail.clone()).expect("it has failed")
    }
}

#[test]
fn branches_clean_up_after_all_work_has_ended() {
    let branches = [guarded(&call("a"), "undo-a"), guarded(&call("b"), "undo-b")];
    let mut job =
        Job::new(&[guarded(&json!({ "both": { "fork": { "branches": branches } } }), "outer"), call("never")]);

    assert_eq!([job.cancel(), job.cancel()], ["!a !b", ""]);
    assert_eq!([job.fail("a"), job.fail("b")], ["", "undo-a undo-b"]);
    assert_eq!([job.fail("undo-a"), job.finish("undo-b"), job.finish("outer")], ["", "outer", ""]);
    assert!(job.result().starts_with("the cleanup failed: interrupted"), "{}", job.result());
}

#[test]
fn result_within_the_grace_period_counts() {
    let mut last = Job::new(&[call("create")]);
    assert_eq!([last.cancel(), last.finish("create")], ["!create", ""]);
    assert!(matches!(last.machine().ended(), Some(Command::Complete { .. })));

    let mut job = Job::new(&[call("create"), guarded(&call("work"), "destroy")]);
    assert_eq!([job.cancel(), job.finish("create"), job.finish("destroy")], ["!create", "destroy", ""]);
    assert_eq!(job.result(), "the cleanup finished");
}

#[test]
fn running_handler_is_not_disturbed() {
    let mut job = Job::new(&[guarded(&call("work"), "destroy"), call("never")]);
    assert_eq!([job.fail("work"), job.finish("retry"), job.fail("work")], ["", "work", "destroy"]);
    assert_eq!([job.cancel(), job.finish("destroy")], ["", ""]);
    assert_eq!(job.result(), "the cleanup finished");
}

#[test]
fn timeout_cleans_up_within_the_limit() {
    let mut job = Job::new(&[guarded(&call("work"), "destroy")]);
    assert_eq!([job.fail("work"), job.finish("/timeout"), job.finish("/cleanup/timeout")], ["", "destroy", ""]);
    assert!(job.machine().is_timed_out());
    assert_eq!(job.result(), "the workflow took longer than its timeout; the cleanup ran out of time");
}

#[test]
fn retry_asks_what_the_cleanup_has_undone() {
    let mut job = Job::new(&[call("create"), guarded(&call("work"), "destroy")]);
    let steps = [job.finish("create"), job.cancel(), job.fail("work"), job.finish("destroy")];
    assert_eq!(steps, ["work", "!work", "destroy", ""]);
    assert_eq!(job.result(), "the cleanup finished; `work` was interrupted, and may have had its effect");

    let fresh = Machine::start(job.workflow, context(), &json!({}));
    let history = History::read(fresh.clone(), job.journal);
    let questions = history.plan(&fresh, &Choices::new()).preview.questions;
    assert_eq!(questions.iter().map(Question::id).collect::<Vec<_>>(), ["work:undone"]);
    for (choice, first) in [(Choice::Keep, "work"), (Choice::Again, "create")] {
        let preview = history.plan(&fresh, &Choices::from([("work:undone".to_owned(), choice)])).preview;
        assert_eq!((preview.questions, preview.runs), (vec![], vec![first.to_owned()]));
    }
}

#[test]
fn handler_that_raises_has_not_failed() {
    let error = json!({ "type": "https://example.com/full", "status": 409, "title": "full" });
    let handler = [call("undo"), json!({ "tell": { "raise": { "error": error } } })];
    let mut job = Job::new(&[call("create"), json!({ "book": { "try": [call("work")], "catch": { "do": handler } } })]);

    assert_eq!([job.cancel(), job.finish("create"), job.finish("undo")], ["!create", "undo", ""]);
    assert_eq!(job.result(), "the cleanup finished; the workflow ended with: full");
}

#[test]
fn retry_keeps_the_handler_of_another_error() {
    let pay = json!({ "pay": { "try": [call("charge")], "catch": { "do": [call("lookup"), call("refund")] } } });
    let branches = [json!({ "pause": { "wait": { "minutes": 1 } } }), pay];
    let mut job = Job::new(&[json!({ "both": { "fork": { "branches": branches } } })]);
    let steps = [job.fail("charge"), job.cancel(), job.finish("lookup"), job.finish("refund")];
    assert_eq!(steps, ["lookup", "", "refund", ""]);

    let fresh = Machine::start(job.workflow, context(), &json!({}));
    let preview = History::read(fresh.clone(), job.journal).plan(&fresh, &Choices::new()).preview;
    assert!(preview.kept.iter().chain(&preview.kept_later).any(|(task, _)| task == "refund"), "{preview:?}");
}

#[test]
fn timeout_begins_after_the_cleanup_of_a_stopped_child() {
    let workflow = json!({ "namespace": "t", "name": "seat", "version": "1.0.0" });
    let child = json!({ "seat": { "timeout": { "after": "1s" }, "run": { "workflow": workflow } } });
    let mut next = call("next");
    next["next"]["timeout"] = json!({ "after": "2s" });
    let tasks = [json!({ "book": { "try": [child], "catch": {} } }), next];
    let request = |machine: &Machine| {
        machine.outstanding().into_iter().find_map(|command| match command {
            Command::Start { path, deadline_ms, .. } => Some((path, deadline_ms)),
            _ => None,
        })
    };

    for (has_cleanup, due_ms) in [(false, START_MS + 3_000), (true, START_MS + 62_000)] {
        let mut machine = Job::new(&tasks).machine();
        let (path, _) = request(&machine).unwrap();
        let job = "child".to_owned();
        let version = "1.0.0".to_owned();
        machine.apply(&Event::ChildBegun {
            path: path.clone(),
            at_ms: START_MS,
            job: job.clone(),
            version,
            has_cleanup,
        });
        machine.apply(&Event::TimerFired { path: EffectPath(format!("{}/timeout", path.0)), at_ms: START_MS + 1_000 });

        let commands = machine.apply(&Event::ChildLeft { path, at_ms: START_MS + 60_000, job, warning: None });
        assert_eq!(commands.is_empty(), !has_cleanup);
        assert_eq!([machine.next_due_ms(), request(&machine).unwrap().1], [Some(due_ms); 2]);
    }
}

#[test]
fn held_task_has_had_no_effect() {
    let workflow = json!({ "namespace": "t", "name": "seat", "version": "1.0.0" });
    let child = json!({ "seat": { "timeout": { "after": "1s" }, "run": { "workflow": workflow } } });
    for has_cleanup in [false, true] {
        let mut job = Job::new(&[json!({ "book": { "try": [child], "catch": {} } }), call("next")]);
        let path = job.machine().outstanding().into_iter().find_map(|command| match command {
            Command::Start { path, .. } => Some(path),
            _ => None,
        });
        let begun = json!({
            "event": "childBegun", "path": path, "atMs": START_MS, "job": "child", "version": "1.0.0", "hasCleanup": has_cleanup,
        });
        job.apply(serde_json::from_value(begun).unwrap());

        assert_eq!([job.finish("seat/timeout"), job.cancel(), job.fail("next")], ["next", "!next", ""]);
        assert_eq!(job.result().contains("may have had its effect"), !has_cleanup);
    }
}

#[test]
fn held_wait_that_loses_a_race_has_a_warning() {
    let workflow = json!({ "namespace": "t", "name": "seat", "version": "1.0.0" });
    let child = json!({ "seat": { "timeout": { "after": "1s" }, "run": { "workflow": workflow } } });
    let wait = json!({ "wait": { "seconds": 5 } });
    let listen = json!({ "listen": { "to": { "one": { "with": { "type": "stop" } } } } });
    for (limit, compete, after_ms, warns) in [
        (&wait, true, 9_000, true),
        (&wait, true, 2_000, false),
        (&wait, false, 9_000, false),
        (&listen, true, 2_000, true),
        (&listen, false, 2_000, false),
    ] {
        let rivals = [json!({ "limit": limit }), call("work")];
        let race = json!({ "race": { "fork": { "compete": compete, "branches": rivals } } });
        let branches = [json!({ "book": { "try": [child], "catch": {} } }), race];
        let mut job = Job::new(&[json!({ "both": { "fork": { "branches": branches } } })]);
        let [seat, work] = ["seat", "work"].map(|name| {
            job.machine().outstanding().into_iter().find_map(|command| match command {
                Command::Start { path, .. } if path.0.ends_with(name) => Some(path),
                _ => None,
            })
        });

        job.apply(Event::ChildBegun {
            path: seat.unwrap(),
            at_ms: START_MS,
            job: "child".to_owned(),
            version: "1.0.0".to_owned(),
            has_cleanup: true,
        });
        job.finish("seat/timeout");
        job.apply(Event::effect_ended(work.unwrap(), START_MS + after_ms, Outcome::Ok(Value::Null)));

        assert_eq!(job.machine().tasks().iter().any(|task| task.warning.is_some()), warns);
    }
}

const SEAT: &str = "/do/0/seat";

/// A job without a cleanup whose only task waits for a child with one.
fn parent_of_saga() -> Machine {
    let document = json!({ "dsl": "1.0.3", "namespace": "test", "name": "order", "version": "1.0.0" });
    let workflow = json!({ "namespace": "test", "name": "seat", "version": "1.0.0" });
    let tasks = json!([{ "seat": { "timeout": { "after": "1s" }, "run": { "workflow": workflow } } }]);
    let compiled = compile(&json!({ "document": document, "do": tasks }).to_string());

    let mut machine = Machine::start(compiled, context(), &json!({}));
    machine.apply(&Event::started(START_MS));
    machine.apply(&Event::ChildBegun {
        path: EffectPath(SEAT.to_owned()),
        at_ms: START_MS,
        job: "child".to_owned(),
        version: "1.0.0".to_owned(),
        has_cleanup: true,
    });
    machine
}

#[test]
fn result_after_the_timeout_has_a_warning() {
    for is_late in [true, false] {
        let mut machine = parent_of_saga();
        machine.apply(&Event::ChildEnded {
            path: EffectPath(SEAT.to_owned()),
            at_ms: START_MS + 9_000,
            job: "child".to_owned(),
            outcome: Outcome::Ok(Value::Null),
            is_late,
        });
        assert_eq!(machine.tasks()[0].warning.is_some(), is_late);
    }
}

#[test]
fn stopped_child_warns_its_parent_after_a_snapshot_and_the_end() {
    let path = EffectPath(SEAT.to_owned());
    let first = parent_of_saga();
    let mut machine = first.restored(&first.snapshot().unwrap()).unwrap();
    assert!(machine.child_has_cleanup(&path));

    let at_ms = START_MS + 1_000;
    machine.apply(&Event::TimerFired { path: EffectPath(format!("{SEAT}/timeout")), at_ms });
    assert!(machine.is_ended());

    let left = Event::ChildLeft { path, at_ms, job: "child".to_owned(), warning: Some("not undone".to_owned()) };
    assert!(machine.apply(&left).is_empty());
    assert_eq!(machine.tasks()[0].warning.as_deref(), Some("not undone"));
}
