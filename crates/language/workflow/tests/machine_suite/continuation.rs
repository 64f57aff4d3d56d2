//! A job that continues an ended one has the same outstanding commands, with timers that ignore the time between both.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{Machine, TaskState};
use serde_json::json;

use crate::machine_suite::driver::{compile, context, run, web, workflow};
use crate::machine_suite::fixtures::all;

/// The time between the end of the first job and its retry.
const GAP_MS: u64 = 3_600_000;

pub(crate) fn continued(job: &str, at_ms: u64) -> Event {
    Event::Continued { job: job.to_owned(), at_ms }
}

/// The same command, [`GAP_MS`] later.
fn later(mut command: Command) -> Command {
    match &mut command {
        Command::SetTimer { due_ms, .. } | Command::Start { deadline_ms: Some(due_ms), .. } => *due_ms += GAP_MS,
        _ => {}
    }
    command
}

/// Updates `known`, the running effects and timers of a driver.
fn obey(known: &mut BTreeMap<EffectPath, Command>, commands: Vec<Command>) {
    for command in commands {
        match &command {
            Command::Start { path, .. } | Command::SetTimer { path, .. } | Command::AwaitChild { path, .. } => {
                known.insert(path.clone(), command);
            }
            Command::Cancel { path } | Command::CancelTimer { path } => drop(known.remove(path)),
            Command::Interrupt { .. } | Command::Complete { .. } | Command::Fail { .. } => {}
        }
    }
}

#[test]
fn continued_job_requests_the_same_next_steps() {
    let mut compared = 0;
    for fixture in all() {
        let journal = run(&fixture.workflow, &fixture.input, web).journal;
        for length in 1..=journal.len() {
            let kept = &journal[..length];
            let (original, outstanding) =
                Machine::replay(Arc::clone(&fixture.workflow), context(), &fixture.input, kept);
            if original.is_ended() {
                break;
            }
            let ended_ms = kept.iter().map(Event::at_ms).max().expect("a job has a start");
            let mut machine = Machine::start(Arc::clone(&fixture.workflow), context(), &fixture.input);
            let mut known = BTreeMap::new();
            machine.apply(&continued(&context().job_id, 0));
            kept.iter().for_each(|event| drop(machine.apply(event)));
            obey(&mut known, machine.outstanding());
            obey(&mut known, machine.apply(&continued(&context().job_id, ended_ms + GAP_MS)));

            let expected: Vec<Command> = outstanding.into_iter().map(later).collect();
            assert_eq!(machine.outstanding(), expected, "{} after {length} records", fixture.name);
            let mut of_driver = BTreeMap::new();
            obey(&mut of_driver, expected);
            assert_eq!(known, of_driver, "{} after {length} records: a driver has old commands", fixture.name);
            for (before, now) in original.tasks().iter().zip(machine.tasks()) {
                let is_open = matches!(before.state, TaskState::Running | TaskState::Waiting);
                let gap_ms = if is_open { GAP_MS } else { 0 };
                assert_eq!(now.started_ms, before.started_ms.map(|at_ms| at_ms + gap_ms), "{}", now.pointer);
                assert_eq!((&now.output, now.ended_ms), (&before.output, before.ended_ms), "{}", now.pointer);
            }
            compared += 1;
        }
    }
    assert!(compared > 100, "only {compared} journals were continued");
}

#[test]
fn workflow_id_stays_that_of_the_first_job() {
    let workflow = compile(&workflow("- a:\n    set: {id: '${ $workflow.id }'}"));
    let output = |events: &[Event]| {
        let (machine, _) = Machine::replay(Arc::clone(&workflow), context(), &json!({}), events);
        match machine.ended() {
            Some(Command::Complete { output }) => output["id"].clone(),
            other => panic!("it must complete, not {other:?}"),
        }
    };
    let started = Event::started(5);
    assert_eq!(output(std::slice::from_ref(&started)), context().job_id);
    assert_eq!(output(&[continued("first", 0), started.clone()]), "first");
    assert_eq!(output(&[continued("second", 0), continued("first", 0), started]), "first", "a retry of a retry");
}
