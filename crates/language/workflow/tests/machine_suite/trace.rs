//! What people learn about the runs of tasks: skips, the current iteration, and the data of each run.

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{Machine, TaskReport, TaskState};
use serde_json::{Value, json};

use crate::machine_suite::driver::{compile, context, denied, ended, run_tasks, web, workflow};

const PAYMENTS: &str = "- each:
    for: {in: .invoices}
    do:
      - check:
          if: $item.amount > 1000 and .missing == null
          call: http
          with: {method: get, endpoint: 'http://h/check'}
          output: {as: $input}
      - pay:
          call: http
          with:
            method: post
            endpoint: {uri: 'http://h/pay', authentication: {bearer: {token: hidden}}}
            body: {amount: '${ $item.amount }'}
          output: {as: $input}";

fn input() -> Value {
    json!({ "invoices": [{ "amount": 120 }, { "amount": 5000 }, { "amount": 7 }] })
}

/// The job after its first `events`, with a trace that has the data of the second payment.
fn replayed(events: usize) -> Machine {
    let mut machine = Machine::start(compile(&workflow(PAYMENTS)), context(), &input());
    machine.record_trace(Some(("/do/0/each/do/1/pay".to_owned(), 2)));
    run_tasks(PAYMENTS, &input(), web).journal.iter().take(events).for_each(|event| drop(machine.apply(event)));
    machine
}

/// The reports of the loop and its tasks. They survive a checkpoint.
fn reports(machine: &Machine) -> [TaskReport; 3] {
    let restored = machine.restored(&machine.snapshot().expect("it can be saved")).expect("it can be read");
    assert_eq!(restored.tasks(), machine.tasks());
    machine.tasks().try_into().expect("three tasks")
}

#[test]
fn skipped_task_names_its_condition_and_values() {
    let [each, check, _] = reports(&replayed(1));
    let reason = "`$item.amount > 1000 and .missing == null` was false (`$item.amount` is 120, `.missing` is null)";
    assert_eq!((check.state, check.skipped.as_deref()), (TaskState::Pending, Some(reason)));
    assert_eq!(each.iteration, Some((1, 3)));
}

#[test]
fn result_of_an_earlier_iteration_is_outdated() {
    let [each, check, pay] = reports(&replayed(2));
    assert_eq!((each.iteration, check.state, check.skipped), (Some((2, 3)), TaskState::Running, None));
    assert_eq!((pay.state, pay.is_outdated), (TaskState::Completed, true));
    let [_, check, pay] = reports(&replayed(usize::MAX));
    assert!(check.skipped.is_some_and(|reason| reason.contains("is 7")) && !pay.is_outdated);
}

#[test]
fn failure_in_a_parallel_loop_is_not_hidden() {
    let tasks = "- each:
    for: {in: '[1, 2]'}
    metadata: {fleet: {parallel: 2}}
    do: [{pay: {call: http, with: {method: post, endpoint: 'http://h/pay'}}}]";
    let mut machine = Machine::start(compile(&workflow(tasks)), context(), &json!({}));
    machine.record_trace(None);
    let Some(Command::Start { path, .. }) = machine.apply(&Event::started(0)).into_iter().next() else {
        panic!("a call")
    };
    machine.apply(&ended(&path, 1, denied()));
    assert_eq!(machine.tasks()[1].state, TaskState::Faulted);
    let runs: Vec<_> = machine.take_trace().runs().skip(1).map(|run| (run.state, run.has_request)).collect();
    assert_eq!(runs, [(TaskState::Faulted, true), (TaskState::Cancelled, true)]);
}

#[test]
fn each_run_has_its_own_request() {
    let trace = replayed(usize::MAX).take_trace();
    let checks = trace.runs().filter(|run| run.task.ends_with("check"));
    let checks: Vec<_> = checks.map(|run| (run.iterations.clone(), run.skipped.is_some(), run.state)).collect();
    assert_eq!(
        checks,
        [
            (vec![1], true, TaskState::Pending),
            (vec![2], false, TaskState::Completed),
            (vec![3], true, TaskState::Pending)
        ]
    );
    let second = trace.data("/do/0/each/do/1/pay").unwrap();
    let request = second.request.unwrap();
    assert_eq!((&request["url"], &request["body"]), (&json!("http://h/pay"), &json!({ "amount": 5000 })));
    assert_eq!(
        (second.number, &second.variables["item"], &second.variables["index"]),
        (2, &json!({ "amount": 5000 }), &json!(1))
    );
    assert!(!request.to_string().contains("hidden") && trace.is_complete());
}

#[test]
fn request_shows_no_password_of_the_workflow() {
    for task in [
        "{call: email.send, with: {server: 'smtp://h', user: robot, password: Winter-2026, to: a@h, subject: Stock}}",
        "{call: http, with: {method: post, endpoint: 'http://h', headers: {Authorization: Winter-2026}, body: {a: Stock}}}",
        "{call: http, with: {method: post, endpoint: 'http://h', body: {a: Stock, login: {password: Winter-2026}}}}",
    ] {
        let mut machine = Machine::start(compile(&workflow(&format!("- send: {task}"))), context(), &json!({}));
        machine.record_trace(Some(("/do/0/send".to_owned(), 1)));
        machine.apply(&Event::started(0));

        let request = machine.take_trace().data("/do/0/send").unwrap().request.unwrap().to_string();
        assert!(request.contains("Stock") && request.contains("***") && !request.contains("Winter"), "{request}");
    }
}
