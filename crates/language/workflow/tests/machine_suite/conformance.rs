//! Runs the scenarios of the official conformance kit and our own in virtual time. Afterwards the journal is cut at
//! every position and another driver finishes the job, and every event is repeated. `FLEET_CTK_DIR` is the folder of
//! the official kit's feature files.

use std::path::Path;
use std::sync::Arc;

use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, Machine};

use crate::kit::feature::{Scenario, own_features, read_folder};
use crate::kit::judge::{Seen, TaskSeen, judge};
use crate::machine_suite::driver::{Driver, Run, START_MS, context, run_with};
use crate::machine_suite::fixtures::Fixture;
use crate::machine_suite::replay::{crash_at_every_prefix, take_apart, tell_again};
use crate::machine_suite::scripted::{World, takes_ms};

/// The result of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    /// It needs a task that this version does not support.
    LeftOut,
}

/// The data of a run that is compared with the scenario.
fn seen(machine: &Machine, span_ms: (u64, u64), world: &World, is_exact: bool) -> Result<Seen, String> {
    let result = match machine.ended() {
        Some(Command::Complete { output }) => Ok(output.clone()),
        Some(Command::Fail { error }) => Err(serde_json::to_value(error).expect("an error is JSON")),
        _ => return Err(format!("it did not end; outstanding: {:?}", machine.outstanding())),
    };
    let task = |report: fleet_workflow::machine::TaskReport| TaskSeen {
        began: report.started_ms.zip(report.number),
        name: report.name,
        state: report.state.as_str().to_owned(),
        runs: report.runs,
        output: report.output.unwrap_or_default(),
        error: serde_json::to_value(report.error).expect("an error is JSON"),
    };
    let tasks = machine.tasks().into_iter().map(task).collect();
    Ok(Seen { result, tasks, span_ms, asked: world.paths(), is_exact })
}

/// A driver at the time `now_ms`, for a job that emitted these events.
fn driver(scenario: &Scenario, now_ms: u64, journal: &[Event]) -> Driver {
    let event = |event: serde_json::Value| CloudEvent::new(event.as_object().expect("an object").clone());
    let mut events: Vec<CloudEvent> =
        scenario.events().into_iter().map(|each| event(each).expect("the scenario's events are events")).collect();
    events.extend(journal.iter().filter_map(|event| match event {
        Event::EventEmitted { cloud_event, .. } => Some(cloud_event.clone()),
        _ => None,
    }));
    Driver { events, takes_ms, ..Driver::new(now_ms) }
}

/// Cuts the journal at every position and checks the result of a driver that continues from there.
fn finish_after_every_crash(
    scenario: &Scenario,
    fixture: &Fixture<'_>,
    journal: &[Event],
    world: &World,
) -> Result<(), String> {
    for crash in 1..journal.len() {
        let before = &journal[..crash];
        let (mut machine, outstanding) =
            Machine::replay(Arc::clone(&fixture.workflow), context(), &fixture.input, before);
        let mut driver = driver(scenario, before[crash - 1].at_ms(), before);
        driver.take(&outstanding);
        while !machine.is_ended() {
            let Some(event) = driver.next(&machine, |effect, key| world.answer(effect, key)) else { break };
            driver.take(&machine.apply(&event));
        }
        let seen = seen(&machine, (START_MS, driver.now_ms), world, false);
        seen.and_then(|seen| judge(scenario, &seen)).map_err(|why| format!("crashed after {crash} events: {why}"))?;
    }
    Ok(())
}

pub(crate) fn play(scenario: &Scenario) -> Result<Verdict, String> {
    let parsed = fleet_workflow::parse(scenario.definition().as_bytes());
    let problems = match &parsed {
        Ok(parsed) => fleet_workflow::unsupported(&parsed.workflow),
        Err(problems) => problems.clone(),
    };
    if let Some(wanted) = scenario.refusal() {
        let is_told = |part: &&str| problems.iter().any(|problem| problem.to_string().contains(*part));
        let is_refused = !problems.is_empty() && wanted.iter().all(is_told);
        return if is_refused { Ok(Verdict::Passed) } else { Err(format!("the problems are {problems:?}")) };
    }
    let mut workflow = parsed.map_err(|problems| format!("{problems:?}"))?.workflow;
    workflow.pin(INTERPRETER_VERSION);
    if !problems.is_empty() {
        return Ok(Verdict::LeftOut);
    }
    let workflow = Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).map_err(|errors| format!("{errors:?}"))?);
    let title = scenario.title();
    let fixture = Fixture { name: &title, workflow, input: scenario.input() };
    let world = World::new(scenario.secrets());
    let start = driver(scenario, START_MS, &[]);
    let run = run_with(&fixture.workflow, &fixture.input, start, |effect, key| world.answer(effect, key));
    let end_ms = run.journal.last().map_or(START_MS, Event::at_ms);
    judge(scenario, &seen(&run.machine, (START_MS, end_ms), &world, true)?)?;
    finish_after_every_crash(scenario, &fixture, &run.journal, &world)?;
    replays_the_same(&fixture, run);
    Ok(Verdict::Passed)
}

fn replays_the_same(fixture: &Fixture<'_>, run: Run) {
    let recorded = take_apart(fixture, run);
    crash_at_every_prefix(fixture, &recorded);
    tell_again(fixture, &recorded);
}

/// Runs all scenarios, prints their results, and fails if one did not pass.
fn play_all(what: &str, scenarios: &[Scenario]) {
    let mut not_passed = Vec::new();
    for scenario in scenarios {
        match play(scenario) {
            Ok(Verdict::Passed) => println!("passed   {}", scenario.title()),
            Ok(Verdict::LeftOut) => not_passed.push(format!("left out {}", scenario.title())),
            Err(why) => not_passed.push(format!("FAILED   {}: {why}", scenario.title())),
        }
    }
    println!("{what}: {} of {} passed", scenarios.len() - not_passed.len(), scenarios.len());
    assert!(not_passed.is_empty(), "{} of {}:\n{}", not_passed.len(), scenarios.len(), not_passed.join("\n"));
    assert!(!scenarios.is_empty(), "{what}: there is no scenario");
}

#[test]
#[ignore = "needs FLEET_CTK_DIR"]
fn official_scenarios() {
    let folder = std::env::var("FLEET_CTK_DIR").expect("FLEET_CTK_DIR names the folder of the kit");
    play_all("CTK", &read_folder(Path::new(&folder)));
}

#[test]
fn our_own_scenarios() {
    let mut scenarios = own_features();
    let mut titles: Vec<String> = scenarios.iter().map(Scenario::title).collect();
    titles.sort();
    titles.dedup();
    assert_eq!(titles.len(), scenarios.len(), "two scenarios have the same name");
    scenarios.retain(|scenario| !scenario.needs_a_program());
    play_all("our own scenarios", &scenarios);
}

#[test]
#[ignore = "needs python3 and node"]
fn our_own_scenarios_with_scripts() {
    let mut scenarios = own_features();
    scenarios.retain(Scenario::needs_a_program);
    play_all("our own scenarios with scripts", &scenarios);
}
