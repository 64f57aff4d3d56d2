//! Stored journals with the commands they produced when they were written. Every later interpreter must read them and
//! produce the same commands, because running jobs depend on that.
//!
//! Each fixture has a journal in `tests/journals`. `FLEET_KEEP_JOURNALS=1` writes the missing ones. Existing journals
//! are never changed.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{CompiledWorkflow, Machine};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::versions::FIRST_PINNED;
use crate::machine_suite::code;
use crate::machine_suite::driver::{context, run, web};
use crate::machine_suite::fixtures::{Fixture, all};

/// A stored journal.
#[derive(Serialize, Deserialize)]
struct Kept {
    definition: Value,
    /// The interpreter version to which the job is pinned. If absent, the definition determines it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    interpreter: Option<u32>,
    input: Value,
    journal: Vec<Entry>,
}

/// An event and the resulting commands.
#[derive(Serialize, Deserialize)]
struct Entry {
    event: Event,
    commands: Vec<Command>,
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/journals")
}

fn record(fixture: &Fixture<'_>) -> Kept {
    let done = run(&fixture.workflow, &fixture.input, web);
    let mut machine = Machine::start(Arc::clone(&fixture.workflow), context(), &fixture.input);
    let entry = |event: Event| Entry { commands: machine.apply(&event), event };
    let interpreter = Some(fixture.workflow.interpreter()).filter(|version| *version >= FIRST_PINNED);
    Kept {
        definition: fixture.workflow.workflow().source.clone(),
        interpreter,
        input: fixture.input.clone(),
        journal: done.journal.into_iter().map(entry).collect(),
    }
}

#[test]
fn stored_journals_replay_to_the_same_commands() {
    if std::env::var_os("FLEET_KEEP_JOURNALS").is_some() {
        fs::create_dir_all(folder()).unwrap();
        for fixture in all().into_iter().chain([code::fixture()]) {
            let path = folder().join(format!("{}.json", fixture.name.replace([' ', ','], "-")));
            if !path.exists() {
                fs::write(path, serde_json::to_string_pretty(&record(&fixture)).unwrap() + "\n").unwrap();
            }
        }
    }
    let mut replayed = 0;
    for file in fs::read_dir(folder()).unwrap() {
        let path = file.unwrap().path();
        let kept: Kept = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        let mut parsed = fleet_workflow::parse_definition(kept.definition.to_string().as_bytes()).unwrap();
        kept.interpreter.into_iter().for_each(|version| parsed.workflow.pin(version));
        let workflow = Arc::new(CompiledWorkflow::compile(Arc::new(parsed.workflow)).unwrap());
        let mut machine = Machine::start(workflow, context(), &kept.input);
        for (number, Entry { event, commands }) in kept.journal.iter().enumerate() {
            assert_eq!(machine.apply(event), *commands, "{}: event {number}", path.display());
        }
        assert!(machine.is_ended(), "{}", path.display());
        replayed += 1;
    }
    assert!(replayed > all().len(), "a fixture has no journal: `FLEET_KEEP_JOURNALS=1` writes it");
}
