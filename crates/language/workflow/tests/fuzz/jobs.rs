//! Randomly modified workflows, with external services that reply, fail and are late in any order. In every case, the
//! journal replays to the same commands, and duplicate events have no effect.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome};
use fleet_workflow::machine::{CompiledWorkflow, Machine};
use serde_json::{Value, json};

use crate::fuzz::corpus::{Edit, Target, in_general};
use crate::kit::feature::own_features;
use crate::machine_suite::driver::{Driver, START_MS, context};
use crate::mutation::{Numbers, Parts, mutate};

/// A job is abandoned after this number of events, because some never end.
const EVENTS_MAX: usize = 60;
/// The number of events that are repeated at the end.
const TOLD_AGAIN_MAX: usize = 20;

/// A job: `{definition, input, choices}`. Each choice determines the next reply of the external services.
fn job(definition: &Value, input: &Value, choices: &[u8]) -> String {
    json!({"definition": definition, "input": input, "choices": choices}).to_string()
}

fn first() -> Vec<String> {
    let scenarios = own_features().into_iter().filter(|scenario| scenario.refusal().is_none());
    let made = scenarios.step_by(6).map(|scenario| {
        let tree = fleet_workflow::source::parse(scenario.definition().as_bytes()).expect("a tree");
        job(&tree.root.to_value(), &scenario.input(), &[1, 0, 7, 2])
    });
    made.collect()
}

fn change(text: &str, edits: &[Edit]) -> String {
    let mut job: Value = serde_json::from_str(text).expect("a job");
    // Its own parts are sufficient: those of other documents are already in the initial jobs.
    let parts = Parts::of(std::iter::once(&job["definition"]));
    for (place, choice, seed) in edits {
        let mut numbers = Numbers(seed.index(usize::MAX) as u64);
        match choice {
            0..4 => mutate(&mut job["definition"], &parts, &mut numbers),
            4 => mutate(&mut job["input"], &parts, &mut numbers),
            _ => {
                let choices = job["choices"].as_array_mut().expect("a list");
                let at = place.index(choices.len() + 1);
                choices.insert(at, json!(seed.index(256)));
            }
        }
    }
    job.to_string()
}

/// The result of an effect: usually a value, sometimes an error or an unexpected value.
fn answer(choice: u8, effect: &Effect) -> Outcome {
    match choice % 8 {
        0 => Outcome::Err(ErrorObject::standard("communication", 503, "HTTP Error", "busy")),
        1 => Outcome::Err(ErrorObject { type_uri: String::new(), status: 0, ..ErrorObject::default() }),
        2 => Outcome::Ok(Value::Null),
        3 => Outcome::Ok(json!([[{"a": [1.5, -1, "x"]}]])),
        4 => Outcome::Ok(json!("text")),
        _ => Outcome::Ok(json!({"effect": effect.capability(), "n": choice})),
    }
}

/// The next event: in order, or any pending one.
fn next(driver: &mut Driver, machine: &Machine, choice: u8) -> Option<Event> {
    let world = |effect: &Effect, _: &str| answer(choice, effect);
    let path = driver.pending.keys().nth(usize::from(choice) % driver.pending.len().max(1)).cloned();
    match path {
        Some(path) if choice.is_multiple_of(3) => driver.finish(&path, world),
        _ => driver.next(machine, world),
    }
}

fn judge(text: &str) -> Result<String, String> {
    let job: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let Ok(parsed) = fleet_workflow::parse_definition(job["definition"].to_string().as_bytes()) else {
        return Ok("no workflow".to_owned());
    };
    if !parsed.warnings.is_empty() {
        return Ok("cannot run".to_owned());
    }
    let workflow = CompiledWorkflow::compile(Arc::new(parsed.workflow)).map_err(|errors| format!("{errors:?}"))?;
    let workflow = Arc::new(workflow);
    let choices: Vec<u8> = serde_json::from_value(job["choices"].clone()).map_err(|error| error.to_string())?;
    let mut machine = Machine::start(Arc::clone(&workflow), context(), &job["input"]);
    let mut driver = Driver::new(START_MS);
    let (mut journal, mut told) = (Vec::new(), Vec::new());
    let mut choices = choices.iter().copied().cycle();
    let mut event = Some(Event::started(START_MS));
    while let Some(now) = event.filter(|_| journal.len() < EVENTS_MAX) {
        let commands = machine.apply(&now);
        driver.take(&commands);
        journal.push(now);
        told.push(commands);
        event = if machine.is_ended() { None } else { next(&mut driver, &machine, choices.next().unwrap_or(0)) };
    }
    replay(&workflow, &job["input"], &journal, &told)?;
    for earlier in journal.iter().rev().take(TOLD_AGAIN_MAX) {
        let commands = machine.apply(earlier);
        if !commands.is_empty() {
            return Err(format!("{earlier:?} repeated gives {commands:?}"));
        }
    }
    Ok(in_words(&machine, &journal))
}

/// Replays a journal after serializing and deserializing it.
fn replay(
    workflow: &Arc<CompiledWorkflow>,
    input: &Value,
    journal: &[Event],
    told: &[Vec<Command>],
) -> Result<(), String> {
    let mut machine = Machine::start(Arc::clone(workflow), context(), input);
    for (event, expected) in journal.iter().zip(told) {
        let stored = serde_json::to_string(event).map_err(|error| error.to_string())?;
        let event: Event = serde_json::from_str(&stored).map_err(|error| error.to_string())?;
        let commands = machine.apply(&event);
        if commands != *expected {
            return Err(format!("{event:?} gave {expected:?}, and on its replay {commands:?}"));
        }
    }
    Ok(())
}

fn in_words(machine: &Machine, journal: &[Event]) -> String {
    let end = match machine.ended() {
        Some(Command::Fail { error }) => in_general(error.detail.as_deref().unwrap_or_default()),
        Some(_) => "an output".to_owned(),
        None => "no end".to_owned(),
    };
    let states: BTreeSet<&str> = machine.tasks().iter().map(|task| task.state.as_str()).collect();
    let kinds: BTreeSet<String> = journal
        .iter()
        .map(|event| serde_json::to_value(event).map(|event| event["event"].to_string()).unwrap_or_default())
        .collect();
    format!("{end} {states:?} {kinds:?}")
}

#[test]
fn any_job_replays_to_the_same_commands() {
    Target { name: "jobs", first: first(), change, judge }.fuzz();
}
