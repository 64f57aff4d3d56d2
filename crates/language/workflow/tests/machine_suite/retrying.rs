//! Further attempts of a failed job: the records that count, and the errors that another attempt may avoid.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{ErrorObject, ErrorResponse, Event, Outcome};
use fleet_workflow::machine::retrying::{Effective, RetryFrom, effective};
use fleet_workflow::machine::{CompiledWorkflow, Machine};
use proptest::prelude::{ProptestConfig, any, proptest};
use serde_json::{Value, json};

use super::continuation::continued;
use super::driver::{Driver, START_MS, context, ended, run, web};
use super::versions::FIRST_PINNED;
use super::versions::pinned;

/// The delay before another attempt.
const DELAY_MS: u64 = 3_600_000;
/// Most failed attempts of a random job.
const FAILURES_MAX: usize = 12;

const STARTED: Event = Event::started(1);
/// A task with one effect.
const CALL: &str = "call: http, with: {method: get, endpoint: 'http://h/a'}";

fn path(text: &str) -> EffectPath {
    EffectPath(text.to_owned())
}

fn completed(text: &str) -> Event {
    ended(&path(text), 1, Outcome::Ok(Value::Null))
}

/// An effect failed without a response, so its outcome is unknown.
fn failed(text: &str) -> Event {
    ended(&path(text), 1, Outcome::Err(ErrorObject::standard("communication", 500, "t", "d")))
}

/// The server, or a gateway in front of it, responded with an error.
fn refused(text: &str, status: u16) -> Event {
    let response = Some(Box::new(ErrorResponse::default()));
    let error = ErrorObject { response, ..ErrorObject::standard("communication", status, "t", "d") };
    ended(&path(text), 1, Outcome::Err(error))
}

fn begun(text: &str) -> Event {
    Event::EffectStarted { path: path(text), at_ms: 1 }
}

fn lost(text: &str) -> Event {
    Event::EffectLost { path: path(text), at_ms: 1 }
}

fn fired(text: &str) -> Event {
    Event::TimerFired { path: path(text), at_ms: 1 }
}

fn child(text: &str) -> Event {
    Event::ChildBegun {
        path: path(text),
        at_ms: 1,
        job: text.to_owned(),
        version: "1.0.0".to_owned(),
        has_cleanup: false,
    }
}

fn child_ended(text: &str, works: bool) -> Event {
    let error = ErrorObject::standard("runtime", 500, "t", "d");
    let outcome = if works { Outcome::Ok(Value::Null) } else { Outcome::Err(error) };
    Event::ChildEnded { path: path(text), at_ms: 1, job: text.to_owned(), outcome, is_late: false }
}

fn child_left(text: &str) -> Event {
    Event::ChildLeft { path: path(text), at_ms: 1, job: text.to_owned(), warning: None }
}

fn retried(failed: Option<u32>) -> Event {
    Event::Retried { failed, at_ms: 1 }
}

/// A new machine after the records of `journal` that count.
fn replayed(workflow: &Arc<CompiledWorkflow>, journal: &[Event]) -> Machine {
    let mut machine = Machine::start(Arc::clone(workflow), context(), &json!({}));
    effective(journal.to_vec(), machine.interpreter()).events.iter().for_each(|(_, event)| drop(machine.apply(event)));
    machine
}

/// Checks the positions of the records that count, and the number of earlier runs.
#[track_caller]
fn counts(journal: Vec<Event>, positions: &[u32], runs: &[(&str, u32)]) {
    let Effective { events, earlier_runs, .. } = effective(journal.clone(), 10);
    let found: Vec<u32> = events.iter().map(|(position, _)| *position).collect();
    assert_eq!(found, positions, "{journal:#?}");
    assert!(events.iter().all(|(position, event)| journal[*position as usize] == *event), "an event has changed");
    let runs: BTreeMap<EffectPath, u32> = runs.iter().map(|(text, runs)| (path(text), *runs)).collect();
    assert_eq!(earlier_runs, runs);
}

#[test]
fn only_the_failed_effect_is_repeated() {
    counts(vec![STARTED, completed("a"), failed("b")], &[0, 1, 2], &[]);
    counts(vec![STARTED, completed("a"), failed("b"), retried(Some(2)), STARTED], &[0, 1, 3, 4], &[]);
    let in_loop = vec![STARTED, completed("f/0/a"), completed("f/1/a"), failed("f/2/a"), retried(Some(3))];
    counts(in_loop, &[0, 1, 2, 4], &[]);
    let in_try = vec![STARTED, failed("t/try/a"), fired("t/retry"), failed("t/try~2/a"), retried(Some(3))];
    counts(in_try, &[0, 1, 2, 4], &[]);
    counts(vec![STARTED, begun("a"), failed("a"), retried(Some(2))], &[0, 3], &[]);
}

#[test]
fn server_that_responded_gets_another_key() {
    for (failure, runs) in [
        (refused("a", 500), &[("a", 1)][..]),
        (refused("a", 429), &[("a", 1)]),
        (refused("a", 504), &[]),
        (failed("a"), &[]),
    ] {
        counts(vec![STARTED, failure, retried(Some(1))], &[0, 2], runs);
    }
}

#[test]
fn parallel_effects_keep_their_results() {
    counts(vec![STARTED, completed("c"), failed("a"), completed("b"), retried(Some(2))], &[0, 1, 3, 4], &[]);
    let timers = vec![STARTED, begun("a"), fired("a/timeout"), fired("b/timeout"), retried(Some(2))];
    counts(timers, &[0, 4], &[]);
}

#[test]
fn interrupted_on_lost_fail_effect_does_not_run_again() {
    let branches = || vec![STARTED, begun("b"), begun("c"), completed("c"), failed("a")];
    counts([branches(), vec![retried(Some(4))]].concat(), &[0, 1, 2, 3, 5], &[]);
    counts([branches(), vec![lost("b"), retried(Some(4))]].concat(), &[0, 1, 2, 3, 5, 6], &[]);

    let pay = format!("{{pay: {{{CALL}, metadata: {{fleet: {{onLost: fail}}}}}}}}");
    let tasks = format!("- f: {{fork: {{branches: [{{a: {{{CALL}}}}}, {pay}]}}}}");
    let [a, pay] = ["/do/0/f/fork/branches/0/a", "/do/0/f/fork/branches/1/pay"];
    let journal = [STARTED, begun(pay), failed(a), retried(Some(2)), lost(pay)];
    let machine = replayed(&pinned(&tasks, FIRST_PINNED), &journal);
    assert!(matches!(machine.ended(), Some(Command::Fail { .. })), "the robot reports it as lost");
    assert_eq!(machine.retry_from(&lost(pay)), None);
}

#[test]
fn failed_and_abandoned_children_start_again() {
    let both = || vec![STARTED, child("x"), child("y"), child_ended("x", false)];
    let after = |more: Event| [both(), vec![more, retried(Some(3))]].concat();
    counts([both(), vec![retried(Some(3))]].concat(), &[0, 2, 4], &[("x", 1)]);
    counts(after(child_left("y")), &[0, 5], &[("x", 1), ("y", 1)]);
    counts(after(child_ended("y", true)), &[0, 2, 4, 5], &[("x", 1)]);
    counts(after(child_ended("y", false)), &[0, 5], &[("x", 1), ("y", 1)]);
}

#[test]
fn attempts_apply_one_after_the_other() {
    let attempts = vec![
        STARTED,
        completed("a"),
        refused("b", 500),
        retried(Some(2)),
        STARTED,
        refused("b", 500),
        retried(Some(5)),
        STARTED,
        completed("b"),
        failed("c"),
        retried(Some(9)),
        STARTED,
    ];
    counts(attempts, &[0, 1, 3, 4, 6, 7, 8, 10, 11], &[("b", 2)]);
}

#[test]
fn attempt_from_the_beginning_keeps_nothing() {
    let journal = vec![STARTED, completed("a"), child("c"), failed("b"), retried(None), STARTED, completed("a")];
    counts(journal, &[5, 6], &[("a", 1), ("c", 1)]);
}

#[test]
fn positions_are_those_of_the_job_that_wrote_them() {
    let first = vec![STARTED, completed("a"), failed("b"), retried(Some(2)), STARTED, completed("b")];
    let second =
        [vec![continued("first", 0)], first, vec![continued("first", 50), failed("c"), retried(Some(8))]].concat();
    counts(second.clone(), &[0, 1, 2, 4, 5, 6, 7, 9], &[]);
    let third =
        [vec![continued("second", 0)], second, vec![continued("second", 60), failed("d"), retried(Some(12))]].concat();
    counts(third, &[0, 1, 2, 3, 5, 6, 7, 8, 10, 11, 13], &[]);
}

/// Where another attempt can avoid the error of a job with these tasks.
fn retry_from(tasks: &str, version: u32, input: &Value) -> Option<RetryFrom> {
    let done = run(&pinned(tasks, version), input, |effect, path| match web(effect, path) {
        Outcome::Ok(_) if path.ends_with("denied") => {
            Outcome::Err(ErrorObject::standard("authorization", 403, "denied", "no"))
        }
        // Child workflows can raise standard errors with any of their bases.
        Outcome::Ok(_) if path.ends_with("invalid") => Outcome::Err(ErrorObject {
            type_uri: "https://serverlessworkflow.io/dsl/errors/types/validation".to_owned(),
            ..ErrorObject::standard("validation", 400, "invalid", "no")
        }),
        outcome => outcome,
    });
    assert!(matches!(done.machine.ended(), Some(Command::Fail { .. })), "{tasks} must fail");
    done.machine.retry_from(done.journal.last().expect("a job has a start"))
}

#[test]
fn only_avoidable_errors_are_retried() {
    let fails = "call: http, with: {method: get, endpoint: 'http://h/status/503'}";
    let again = "raise: {error: {type: '${ $error.type }', status: 503, title: '${ $error.title }', detail: '${ $error.detail }'}}";
    for (tasks, expected) in [
        (format!("- a: {{{fails}}}"), Some(RetryFrom::Failure)),
        (
            format!("- t: {{try: [{{a: {{{fails}}}}}], catch: {{errors: {{with: {{status: 1}}}}}}}}"),
            Some(RetryFrom::Failure),
        ),
        ("- a: {timeout: {after: PT1S}, wait: PT5S}".to_owned(), Some(RetryFrom::Failure)),
        (
            "- a: {run: {workflow: {namespace: test, name: fails, version: '1.0.0'}}}".to_owned(),
            Some(RetryFrom::Failure),
        ),
        (format!("- a: {{{CALL}}}\n- b: {{set: {{x: '${{ error(\"no\") }}'}}}}"), Some(RetryFrom::Beginning)),
        ("- a: {set: {x: '${ error(\"no\") }'}}".to_owned(), None),
        (format!("- a: {{{CALL}}}\n- b: {{raise: {{error: {{type: 'https://x.y/z', status: 500}}}}}}"), None),
        (format!("- t: {{try: [{{a: {{{fails}}}}}], catch: {{do: [{{b: {{{again}}}}}]}}}}"), None),
        (format!("- a: {{{CALL}, output: {{schema: {{document: {{type: string}}}}}}}}"), None),
        (format!("- denied: {{{CALL}}}"), None),
        (format!("- invalid: {{{CALL}}}"), None),
    ] {
        assert_eq!(retry_from(&tasks, FIRST_PINNED, &json!({})), expected, "{tasks}");
    }
    assert_eq!(retry_from(&format!("- a: {{{fails}}}"), FIRST_PINNED - 1, &json!({})), None, "an older leader");
}

#[test]
fn lost_effect_is_not_repeated_automatically() {
    let tasks = "- a: {call: http, with: {method: get, endpoint: 'http://h/a'}, metadata: {fleet: {onLost: fail}}}";
    let events = [STARTED, begun("/do/0/a"), lost("/do/0/a")];
    let (machine, _) = Machine::replay(pinned(tasks, FIRST_PINNED), context(), &json!({}), &events);
    assert!(machine.is_ended());
    assert_eq!(machine.retry_from(&events[2]), None);
}

#[test]
fn next_attempt_has_the_whole_timeout() {
    let tasks =
        format!("- f: {{fork: {{branches: [{{a: {{timeout: {{after: PT1M}}, {CALL}}}}}, {{b: {{{CALL}}}}}]}}}}");
    let [a, b] = ["/do/0/f/fork/branches/0/a", "/do/0/f/fork/branches/1/b"].map(path);
    let timer = path("/do/0/f/fork/branches/0/a/timeout");
    let journal = [
        Event::started(0),
        ended(&b, 59_000, Outcome::Ok(Value::Null)),
        Event::TimerFired { path: timer.clone(), at_ms: 60_000 },
        Event::Retried { failed: Some(2), at_ms: 60_000 },
        Event::started(90_000),
    ];
    let outstanding = replayed(&pinned(&tasks, FIRST_PINNED), &journal).outstanding();
    let due = outstanding.into_iter().map(|command| match command {
        Command::Start { path, deadline_ms, .. } => (path, deadline_ms),
        Command::SetTimer { path, due_ms } => (path, Some(due_ms)),
        other => panic!("unexpected: {other:?}"),
    });
    assert_eq!(due.collect::<Vec<_>>(), [(timer, Some(150_000)), (a, Some(150_000))]);
}

/// Tasks of all kinds that can fail.
const RANDOM: &str = "\
- first: {call: http, with: {method: get, endpoint: 'http://h/first'}}
- all:
    fork:
      branches:
        - loop:
            for: {each: n, in: '${ [1, 2, 3] }'}
            do: [{c: {call: http, with: {method: get, endpoint: 'http://h/each'}}}]
        - child: {run: {workflow: {namespace: test, name: x, version: '1.0.0'}}}
        - pause: {wait: PT1M}
        - late: {timeout: {after: PT5S}, call: http, with: {method: get, endpoint: 'http://h/late'}}
        - tried:
            try: [{c: {call: http, with: {method: get, endpoint: 'http://h/tried'}}}]
            catch: {retry: {delay: PT1S, limit: {attempt: {count: 1}}}}
- last: {set: {all: '${ . }'}}
";

/// The paths of everything that the machine waits for.
fn awaited(machine: &Machine) -> BTreeSet<EffectPath> {
    let path = |command: Command| match command {
        Command::Start { path, .. } | Command::AwaitChild { path, .. } | Command::SetTimer { path, .. } => Some(path),
        _ => None,
    };
    machine.outstanding().into_iter().filter_map(path).collect()
}

/// Ends something that the machine waits for. `choice` selects it, and whether it fails.
fn random_event(driver: &mut Driver, choice: u8) -> Event {
    let fails = choice.is_multiple_of(3);
    let error = || Outcome::Err(ErrorObject::standard("communication", 503, "down", "it is down"));
    let path = driver.pending.keys().nth(usize::from(choice) % driver.pending.len()).cloned();
    let path = path.expect("a job that has not ended waits for something");
    let mut event = driver
        .finish(&path, |effect, path| if fails { error() } else { web(effect, path) })
        .expect("the path is pending");
    if let (true, Event::ChildEnded { outcome, .. }) = (fails, &mut event) {
        *outcome = error();
    }
    event
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn each_attempt_waits_for_what_failed_and_nothing_else(choices in proptest::collection::vec(any::<u8>(), 1..64)) {
        let workflow = pinned(RANDOM, FIRST_PINNED);
        let expected = run(&workflow, &json!({}), web).result().expect("it completes without failures");
        let mut machine = Machine::start(Arc::clone(&workflow), context(), &json!({}));
        let (mut driver, mut journal, mut failures) = (Driver::new(START_MS), Vec::new(), 0);
        let mut event = Event::started(START_MS);
        let mut choices = choices.into_iter().cycle();
        loop {
            let before = awaited(&machine);
            let commands = machine.apply(&event);
            if matches!(event, Event::Started { .. }) {
                // The commands of a new attempt replace earlier ones.
                driver.pending.clear();
                driver.take(&machine.outstanding());
            } else {
                driver.take(&commands);
            }
            journal.push(event);
            match machine.ended() {
                None if failures < FAILURES_MAX => event = random_event(&mut driver, choices.next().unwrap_or(1)),
                None => event = driver.next(&machine, web).expect("it waits for something"),
                Some(Command::Complete { output }) => {
                    assert_eq!(*output, expected);
                    break;
                }
                Some(_) => {
                    failures += 1;
                    let position = u32::try_from(journal.len() - 1).unwrap();
                    assert_eq!(machine.retry_from(&journal[journal.len() - 1]), Some(RetryFrom::Failure));
                    journal.push(Event::Retried { failed: Some(position), at_ms: driver.now_ms });
                    machine = replayed(&workflow, &journal);
                    assert_eq!(awaited(&machine), before, "{journal:#?}");
                    driver.now_ms += DELAY_MS;
                    event = Event::started(driver.now_ms);
                }
            }
        }
        assert_eq!(replayed(&workflow, &journal).snapshot().unwrap(), machine.snapshot().unwrap());
    }
}
