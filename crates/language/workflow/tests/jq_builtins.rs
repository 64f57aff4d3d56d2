//! The builtins of jq 1.6, except those that access the machine, return jq's results.
//!
//! Each line of `tests/jq/builtins.tsv` is a case.

use std::collections::BTreeSet;

use fleet_workflow::expr::{Program, Val, begin_event};
use serde_json::Value;

/// The number of builtins. `jq -n 'builtins'` lists them.
const BUILTINS: usize = 201;

const CASES: &str = include_str!("jq/builtins.tsv");

fn evaluate(program: &str, input: &Value) -> Result<Value, String> {
    begin_event();
    let program = Program::compile(&format!("[{program}]"), &[])?;
    Ok(program.evaluate(&Val::from(input), &|_| Val::Null, 1_700_000_000_000)?.to_json())
}

/// Whether both values are equal. Functions such as `sin` may differ in the last digits.
pub(crate) fn is_same(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Number(found), Value::Number(expected)) => {
            let (found, expected) = (found.as_f64().unwrap_or(f64::NAN), expected.as_f64().unwrap_or(f64::NAN));
            (found - expected).abs() <= expected.abs() * 1e-14
        }
        (Value::Array(found), Value::Array(expected)) => {
            found.len() == expected.len()
                && found.iter().zip(expected).all(|(found, expected)| is_same(found, expected))
        }
        (Value::Object(found), Value::Object(expected)) => {
            found.len() == expected.len()
                && found.iter().all(|(key, value)| expected.get(key).is_some_and(|expected| is_same(value, expected)))
        }
        _ => found == expected,
    }
}

#[test]
fn builtins_return_the_results_of_jq() {
    let (mut wrong, mut names) = (Vec::new(), BTreeSet::new());
    for line in CASES.lines().filter(|line| !line.starts_with('#')) {
        let [name, input, program, expected] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        names.insert(name);
        let found = evaluate(program, &serde_json::from_str(input).expect(line));
        let fits = match (&found, expected) {
            (Err(message), "error") => !message.starts_with("there is no"),
            (Ok(found), expected) if expected != "error" => {
                is_same(found, &serde_json::from_str(expected).expect(line))
            }
            _ => false,
        };
        if !fits {
            let found = found.map_or_else(|error| format!("error: {error}"), |found| found.to_string());
            wrong.push(format!("{input} | {program}\n  expected {expected}\n  found    {found}"));
        }
    }
    assert!(wrong.is_empty(), "{} cases:\n{}", wrong.len(), wrong.join("\n"));
    assert_eq!(names.len(), BUILTINS, "a builtin has no case");
}
