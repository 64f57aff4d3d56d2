//! The schema for editors agrees with the validator on mutants of valid documents.

use fleet_workflow::dsl::json_schema;
use fleet_workflow::{Problem, Severity, parse};
use serde_json::{Value, json};

use crate::mutation::{Numbers, Parts, documents, mutate};

const SEED: u64 = 0x5eed_0038;
const MUTANTS_PER_DOCUMENT: usize = 30;

/// Whether a schema can find `problem`. To the schema, the form of an approval is any object.
fn is_about_keys(problem: &Problem) -> bool {
    let is_unknown = problem.message.starts_with("unknown key");
    (is_unknown || problem.message.contains("` is missing") && !problem.message.contains("replaces the data"))
        && !problem.pointer.contains("/form")
        && !problem.message.starts_with("no `")
}

#[test]
fn schema_accepts_valid_files_and_refuses_wrong_keys() {
    let schema = jsonschema::options().offline().build(&json_schema::workflow(Vec::new())).unwrap();
    let documents = documents();
    let (parts, mut numbers) = (Parts::of(documents.iter().map(|(_, document)| document)), Numbers(SEED));
    let (mut accepted, mut refused) = (0, 0);
    for (path, document) in &documents {
        let mutants = (0..MUTANTS_PER_DOCUMENT).map(|_| {
            let mut mutant = document.clone();
            mutate(&mut mutant, &parts, &mut numbers);
            mutant
        });
        for mutant in std::iter::once(document.clone()).chain(mutants) {
            let verdict = schema.validate(&mutant).map_err(|error| format!("{}: {error}", error.instance_path()));
            match parse(mutant.to_string().as_bytes()) {
                // The schema refuses the calls of tools that the validator only warns about.
                Ok(parsed) if parsed.notes.iter().all(|note| note.severity != Severity::Warning) => {
                    assert_eq!(verdict, Ok(()), "{}, seed {SEED:#x}: {mutant}", path.display());
                    accepted += 1;
                }
                Err(problems) if problems.iter().any(is_about_keys) => {
                    assert!(verdict.is_err(), "{}, seed {SEED:#x}: {problems:?} in {mutant}", path.display());
                    refused += 1;
                }
                _ => {}
            }
        }
    }
    assert!(accepted > documents.len() && refused > documents.len(), "{accepted} accepted, {refused} refused");
}

#[test]
fn schema_offers_the_agent_and_knows_its_keys() {
    let schema = json_schema::workflow(Vec::new());
    let offered = &schema["definitions"]["task"]["properties"]["call"]["anyOf"][0]["enum"];
    assert!(offered.as_array().unwrap().contains(&json!("llm.agent")));

    let validator = jsonschema::options().offline().build(&schema).unwrap();
    let accepts = |tool: Value| {
        let document = json!({ "dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0" });
        let with = json!({ "connection": "model", "prompt": "Pay.", "maxSteps": "${ .steps }", "tools": [tool] });
        validator.is_valid(&json!({ "document": document, "do": [{ "clerk": { "call": "llm.agent", "with": with } }] }))
    };
    assert!(accepts(json!({ "function": "pay", "description": "Pays.", "approval": true })));
    assert!(accepts(json!({ "function": "pay", "description": "Pays.", "approval": { "by": "finance" } })));
    assert!(!accepts(json!({ "function": "pay", "description": "Pays.", "approve": true })));
    assert!(!accepts(json!({ "function": "pay" })));
}
