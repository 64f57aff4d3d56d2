//! A crash after every event, duplicate results, and a snapshot after every event: none of them changes the outcome.

use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{Machine, SnapshotError};
use proptest::prelude::{ProptestConfig, any, proptest};
use serde_json::Value;

use crate::machine_suite::driver::{Driver, Run, START_MS, context, run, web};
use crate::machine_suite::fixtures::{Fixture, all};

/// A run with the commands of each event and the commands that were pending afterwards.
pub(crate) struct Recorded {
    pub(crate) whole: Run,
    commands: Vec<Vec<Command>>,
    outstanding: Vec<Vec<Command>>,
}

fn bytes(commands: &[Command]) -> String {
    serde_json::to_string(commands).expect("commands are JSON")
}

fn fresh(fixture: &Fixture<'_>) -> Machine {
    Machine::start(Arc::clone(&fixture.workflow), context(), &fixture.input)
}

/// Runs a fixture and records each event separately.
fn record(fixture: &Fixture<'_>) -> Recorded {
    take_apart(fixture, run(&fixture.workflow, &fixture.input, web))
}

/// Splits a run of a fixture by event.
pub(crate) fn take_apart(fixture: &Fixture<'_>, whole: Run) -> Recorded {
    let mut machine = fresh(fixture);
    let mut driver = Driver::new(START_MS);
    let mut recorded = Recorded { whole, commands: Vec::new(), outstanding: Vec::new() };
    for event in &recorded.whole.journal {
        if let Event::EffectEnded { path, .. }
        | Event::TimerFired { path, .. }
        | Event::EventEmitted { path, .. }
        | Event::ChildBegun { path, .. }
        | Event::ChildEnded { path, .. } = event
        {
            driver.pending.remove(path);
        }
        let commands = machine.apply(event);
        driver.take(&commands);
        // The driver's pending items must be equal to the outstanding commands.
        let mut pending: Vec<Command> = driver.pending.values().map(|(_, command)| command.clone()).collect();
        let mut outstanding = machine.outstanding();
        recorded.outstanding.push(outstanding.clone());
        if !machine.is_ended() {
            pending.sort_by_key(|command| bytes(std::slice::from_ref(command)));
            outstanding.sort_by_key(|command| bytes(std::slice::from_ref(command)));
            assert_eq!(bytes(&pending), bytes(&outstanding), "{}", fixture.name);
        } else {
            assert!(pending.is_empty(), "{}: left behind: {pending:?}", fixture.name);
        }
        recorded.commands.push(commands);
    }
    recorded
}

#[test]
fn crash_after_any_event_changes_nothing() {
    for fixture in all() {
        crash_at_every_prefix(&fixture, &record(&fixture));
    }
}

/// Replays every prefix of a journal and then the rest. The commands must be the same.
pub(crate) fn crash_at_every_prefix(fixture: &Fixture<'_>, recorded: &Recorded) {
    let journal = &recorded.whole.journal;
    for crash in 0..=journal.len() {
        let (before, after) = journal.split_at(crash);
        let (mut machine, outstanding) =
            Machine::replay(Arc::clone(&fixture.workflow), context(), &fixture.input, before);
        let expected = crash.checked_sub(1).map_or(&[][..], |last| &recorded.outstanding[last]);
        assert_eq!(bytes(&outstanding), bytes(expected), "{} after {crash} events", fixture.name);
        for (event, commands) in after.iter().zip(&recorded.commands[crash..]) {
            assert_eq!(bytes(&machine.apply(event)), bytes(commands), "{} after {crash} events", fixture.name);
        }
        assert_eq!(bytes(&machine.outstanding()), bytes(&recorded.whole.machine.outstanding()));
        let snapshot = |machine: &Machine| machine.snapshot().expect("it can be written");
        assert_eq!(snapshot(&machine), snapshot(&recorded.whole.machine), "{}", fixture.name);
    }
}

#[test]
fn new_driver_finishes_a_crashed_job() {
    for fixture in all() {
        let recorded = record(&fixture);
        let journal = &recorded.whole.journal;
        for crash in 1..journal.len() {
            let (mut machine, outstanding) =
                Machine::replay(Arc::clone(&fixture.workflow), context(), &fixture.input, &journal[..crash]);
            let mut driver = Driver::new(journal[crash - 1].at_ms());
            driver.take(&outstanding);
            while !machine.is_ended() {
                let event = driver.next(&machine, web).unwrap();
                driver.take(&machine.apply(&event));
            }
            if fixture.name != "waits" {
                assert_eq!(
                    bytes(&machine.outstanding()),
                    bytes(&recorded.whole.machine.outstanding()),
                    "{}",
                    fixture.name
                );
            }
        }
    }
}

#[test]
fn duplicate_events_change_nothing() {
    for fixture in all() {
        tell_again(&fixture, &record(&fixture));
    }
}

/// Repeats every event of a journal after each later one. This must have no effect.
pub(crate) fn tell_again(fixture: &Fixture<'_>, recorded: &Recorded) {
    let mut machine = fresh(fixture);
    for (index, event) in recorded.whole.journal.iter().enumerate() {
        assert_eq!(bytes(&machine.apply(event)), bytes(&recorded.commands[index]), "{}", fixture.name);
        for earlier in &recorded.whole.journal[..=index] {
            assert_eq!(machine.apply(earlier), [], "{}: {earlier:?} repeated", fixture.name);
        }
    }
    assert_eq!(bytes(&machine.outstanding()), bytes(&recorded.whole.machine.outstanding()));
}

#[test]
fn restored_snapshot_continues_the_same() {
    for fixture in all() {
        let recorded = record(&fixture);
        let mut machine = fresh(&fixture);
        for (event, commands) in recorded.whole.journal.iter().zip(&recorded.commands) {
            let snapshot = machine.snapshot().unwrap();
            machine = Machine::restore(Arc::clone(&fixture.workflow), context(), &snapshot).unwrap();
            assert_eq!(machine.snapshot().unwrap(), snapshot, "{}", fixture.name);
            assert_eq!(bytes(&machine.apply(event)), bytes(commands), "{}", fixture.name);
        }
        assert_eq!(machine.tasks(), recorded.whole.machine.tasks(), "{}", fixture.name);
    }
}

#[test]
fn snapshot_of_another_workflow_is_refused() {
    let fixtures = all();
    let snapshot = fresh(&fixtures[0]).snapshot().unwrap();
    let restore =
        |index: usize, bytes: &[u8]| Machine::restore(Arc::clone(&fixtures[index].workflow), context(), bytes);
    assert!(restore(0, &snapshot).is_ok());
    assert!(matches!(restore(1, &snapshot), Err(SnapshotError::OtherWorkflow)));
    assert!(matches!(restore(0, &[]), Err(SnapshotError::Empty)));
    assert!(matches!(restore(0, &[9, 1]), Err(SnapshotError::Version(9))));
    assert!(matches!(restore(0, &snapshot[..20]), Err(SnapshotError::Damaged(_))));
    assert!(matches!(restore(0, &snapshot[..snapshot.len() - 1]), Err(SnapshotError::Values)));
}

#[test]
fn effect_paths_are_unique_and_plain_ascii() {
    for fixture in all() {
        let recorded = record(&fixture);
        let mut paths: Vec<&EffectPath> = recorded
            .whole
            .commands
            .iter()
            .filter_map(|command| match command {
                Command::Start { path, .. } | Command::SetTimer { path, .. } => Some(path),
                _ => None,
            })
            .collect();
        let all = paths.len();
        paths.sort();
        paths.dedup();
        assert_eq!(paths.len(), all, "{}", fixture.name);
        assert!(paths.iter().all(|path| path.0.bytes().all(|byte| byte.is_ascii_graphic())), "{paths:?}");
    }
}

/// Runs a fixture with its pending items ending in the order given by `choices`.
fn run_in_order(fixture: &Fixture<'_>, choices: &[u8]) -> (Vec<Event>, Vec<Vec<Command>>, Machine) {
    let mut machine = fresh(fixture);
    let mut driver = Driver::new(START_MS);
    let (mut journal, mut all) = (Vec::new(), Vec::new());
    let mut next = Some(Event::started(START_MS));
    let mut choices = choices.iter().copied().cycle();
    while let Some(event) = next {
        let commands = machine.apply(&event);
        journal.push(event);
        driver.take(&commands);
        all.push(commands);
        let choice = usize::from(choices.next().unwrap_or(0));
        let path = driver.pending.keys().nth(choice % driver.pending.len().max(1)).cloned();
        next = path.and_then(|path| driver.finish(&path, web));
    }
    (journal, all, machine)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_order_of_events_replays_the_same(choices in proptest::collection::vec(any::<u8>(), 1..24)) {
        for fixture in all().iter().filter(|fixture| ["fork", "competing fork", "timeout caught", "nested", "children"].contains(&fixture.name)) {
            let (journal, commands, machine) = run_in_order(fixture, &choices);
            assert!(machine.is_ended(), "{}", fixture.name);
            let (mut replayed, _) = Machine::replay(Arc::clone(&fixture.workflow), context(), &fixture.input, &[]);
            for (event, expected) in journal.iter().zip(&commands) {
                // Serialize and deserialize it, as the journal does.
                let stored: Event = serde_json::from_str(&serde_json::to_string(event).unwrap()).unwrap();
                assert_eq!(bytes(&replayed.apply(&stored)), bytes(expected), "{}", fixture.name);
            }
            assert_eq!(replayed.snapshot().unwrap(), machine.snapshot().unwrap());
        }
    }
}

#[test]
fn fixtures_have_the_expected_results() {
    let results: Vec<(&str, Result<Value, u16>)> = all()
        .iter()
        .map(|fixture| {
            let done = run(&fixture.workflow, &fixture.input, web);
            (fixture.name, done.result().map_err(|error| error.status))
        })
        .collect();
    let expected = [
        ("one call", Ok(serde_json::json!({"uri": "http://h/7", "body": null}))),
        ("sets only", Ok(serde_json::json!({"m": 16}))),
        (
            "five calls with export",
            Ok(serde_json::json!({"d": "echo http://h/a", "e": "http://h/e", "a": "http://h/a"})),
        ),
        ("loop with calls", Ok(serde_json::json!({"seen": [3, 2, 1]}))),
        ("jumping back", Ok(serde_json::json!({"n": 4}))),
        (
            "fork",
            Ok(
                serde_json::json!([{"uri": "http://h/a3", "body": null}, {"uri": "http://h/b", "body": null}, {"c": 1}]),
            ),
        ),
        ("competing fork", Ok(serde_json::json!({"won": "http://h/d"}))),
        ("retry until it works", Ok(serde_json::json!({"uri": "http://h/third", "body": null}))),
        ("retry in vain, then handled", Ok(serde_json::json!({"alarm": 503, "e": 503}))),
        ("uncaught", Err(500)),
        ("timeout caught", Ok(serde_json::json!({"late": "the task took longer than its timeout"}))),
        ("waits", Ok(serde_json::json!({"t": 176_400}))),
        ("processes", Ok(serde_json::json!("script"))),
        ("nested", Ok(serde_json::json!({"caught": 500, "at": 1}))),
        ("emits", Ok(serde_json::json!({"id": "0199-job/do/0/e", "data": {"order": 7}}))),
        ("listens", Ok(serde_json::json!([{"celsius": 41}]))),
        ("emits for each event", Ok(serde_json::json!([{"told": 39}, {"told": 40}]))),
        ("children", Ok(serde_json::json!({"caught": "{\"job\":\"first {\\\"n\\\":7}\"}"}))),
        ("schemas from elsewhere", Ok(serde_json::json!({"uri": "http://h/b", "body": null}))),
        ("containers", Ok(serde_json::json!(["tool:7", "echo ${HOME} 7", [["80", "8080"]], "always", true]))),
        ("functions", Ok(serde_json::json!({"uri": "http://h/2", "body": 2}))),
        ("extensions", Ok(serde_json::json!({"uri": "http://h/third", "body": null}))),
        ("operation of an API", Ok(serde_json::json!({"uri": "http://h/api/things/7?tag=a,b", "status": 404}))),
        ("secrets", Ok(serde_json::json!("x http://h//7"))),
        ("services tools and agents", Ok(serde_json::json!({"said": "tools/call", "status": 500}))),
        (
            "functions from elsewhere",
            Ok(serde_json::json!({
                "job": r#"child [{"n":2,"of":"${ .n * 2 }"},{"n":4,"of":"${ .n * 2 }"},{"own":8}]"#
            })),
        ),
        ("messages", Ok(serde_json::json!([0, 2, 10, 20]))),
        ("tasks for each message", Ok(serde_json::json!([0, 20]))),
        ("results of version 6", Ok(serde_json::json!("echo 0.1.0 "))),
        ("results of version 10", Ok(serde_json::json!({"check": 1, "share": "none", "code": 7, "kept": {"id": 7}}))),
        ("collected", Ok(serde_json::json!("id: 7, uri: http://h/7\nid: 8, uri: http://h/8"))),
        ("approvals", Ok(serde_json::json!({"caught": "Approval denied"}))),
        ("approval-messages", Ok(serde_json::json!({"amount": 500, "boss": "ada", "accounts": ["a", "b"]}))),
        ("agent", Ok(serde_json::json!({"input": 270, "output": 30}))),
        ("tools", Ok(serde_json::json!({"tool": "repo.status", "got": {}}))),
        ("built-in functions", Ok(serde_json::json!({"tool": "node-drain", "got": {"node": "n"}}))),
        (
            "graphs",
            Ok(serde_json::json!({"tool": "graph", "got": {
                "scope": {"tenantId": "t", "projectId": "p", "namespace": "n", "graphId": "g"},
                "operation": "neighbors",
                "nodeId": "ada",
            }})),
        ),
        ("results of version 9", Ok(serde_json::json!({"status": 400}))),
    ];
    assert_eq!(results, expected);
}
