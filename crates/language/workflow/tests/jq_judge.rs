//! The real jq judges Fleet's expressions. Where jq 1.6 and jq 1.8 agree, Fleet has the same result, or validation
//! reports the expression. There are two exceptions: an expression may reach a limit, which is an error, and Fleet keeps
//! the extensions of its earlier releases. Strict evaluation gives the same result, or an error.
//!
//! `jq` in the path is the older program, and `FLEET_NEWER_JQ` the newer one. `FLEET_JQ_TESTS_DIR` is the folder `tests` of
//! jq's sources.

mod generator;
mod real_jq;

use std::collections::BTreeMap;
use std::path::Path;

use fleet_workflow::expr::{Names, Program, Val, ValueRules, begin_event};
use fleet_workflow::machine::on_big_stack;
use serde_json::{Value, json};

use self::real_jq::{Case, verdicts};
use crate::jq_builtins::is_same;

const SEED: u64 = 57;

/// Fleet's extensions, as definitions for jq. Each accepts a value for which jq fails, or keeps an empty text a text.
const EXTENSIONS: &str = r#"def jq_reverse: reverse; def jq_from_entries: from_entries;
    def reverse: if type == "string" then explode | jq_reverse | implode else jq_reverse end;
    def from_entries:
        map(if has("key") and (.key | type | IN("number", "boolean", "null")) then .key |= tojson else . end)
        | jq_from_entries;
    def with_entries(f): to_entries | map(f) | from_entries;"#;

/// Parts of the messages of limits.
const LIMITS: [&str; 3] = ["takes more than", "nested deeper than", "path is longer than"];

/// How Fleet treats a case on which both programs agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    Same,
    Refused,
    /// The result differs, and validation says so.
    Reported,
    Limited,
    Extended,
    Different,
}

/// All outputs as an array, or the message of an error. `None` if the expression is refused.
fn outputs(case: &Case) -> Option<Result<Value, String>> {
    outputs_with(case, ValueRules::Encoded)
}

fn outputs_with(case: &Case, rules: ValueRules) -> Option<Result<Value, String>> {
    let input: Value = serde_json::from_str(&case.input).expect(&case.input);
    let program = Program::compile(&format!("[{}\n]", case.program), Names { rules, ..Names::from(&[]) }).ok()?;

    begin_event();
    Some(program.evaluate(&Val::from(input), &|_| Val::Null, 0).map(|outputs| outputs.to_json()).map_err(String::from))
}

fn fits(found: &Result<Value, String>, expected: &Value) -> bool {
    is_same(found.as_ref().unwrap_or(&Value::Null), expected)
}

/// Whether jq has Fleet's result once it has Fleet's extensions. Exact integers beyond 2^53 are one of them.
fn is_extended(case: &Case, found: &Result<Value, String>) -> bool {
    let extended = Case { program: format!("{EXTENSIONS} {}", case.program), input: case.input.clone() };
    let is_large = |digits: &str| digits.parse::<u64>().is_ok_and(|number| number > 1 << 53);
    case.input.split(|character: char| !character.is_ascii_digit()).any(is_large)
        || verdicts("jq", &[extended], 1).iter().flatten().any(|expected| fits(found, expected))
}

/// Whether validation names a difference from jq.
fn is_reported(case: &Case) -> bool {
    let file = json!({
        "document": {"dsl": "1.0.3", "namespace": "tests", "name": "jq", "version": "1.0.0"},
        "do": [{"only": {"set": {"a": 1}, "output": {"as": format!("[{}\n]", case.program)}}}],
    });
    let parsed = fleet_workflow::parse(file.to_string().as_bytes()).expect(&case.program);
    parsed.notes.iter().any(|note| note.message.contains("jq"))
}

fn finding(case: &Case, expected: &Value) -> Finding {
    match outputs(case) {
        None => Finding::Refused,
        Some(found) if fits(&found, expected) => Finding::Same,
        Some(Err(message)) if LIMITS.iter().any(|limit| message.contains(limit)) => Finding::Limited,
        Some(found) if is_extended(case, &found) => Finding::Extended,
        Some(_) if is_reported(case) => Finding::Reported,
        Some(_) => Finding::Different,
    }
}

/// Fails if a result differs without a report. Returns the number of cases with the result of jq.
fn judge(cases: &[Case], cases_per_process: usize) -> usize {
    let newer_jq = std::env::var("FLEET_NEWER_JQ").expect("FLEET_NEWER_JQ is the path of jq 1.8");
    let older = verdicts("jq", cases, cases_per_process);
    let newer = verdicts(&newer_jq, cases, cases_per_process);
    let agreed = cases.iter().zip(older.into_iter().zip(newer)).filter_map(|(case, (older, newer))| {
        older.zip(newer).filter(|(older, newer)| is_same(older, newer)).map(|(expected, _)| (case, expected))
    });

    let mut findings = Vec::new();
    let mut strict_values = 0;
    let mut strict_extensions = 0;
    for (case, expected) in agreed {
        let finding = finding(case, &expected);
        if finding != Finding::Same {
            let found = outputs(case).map(|found| found.unwrap_or_else(Value::from));
            let found = found.unwrap_or_default();
            println!("{finding:?}: {}\n  input {}\n  jq    {expected}\n  Fleet {found}", case.program, case.input);
        }
        findings.push(finding);
        let Some(Ok(strict)) = outputs_with(case, ValueRules::Strict) else { continue };
        if is_same(&strict, &expected) {
            strict_values += 1;
        } else {
            assert_ne!(finding, Finding::Same, "strictly, {} on {} gives {strict}", case.program, case.input);
            strict_extensions += 1;
        }
    }

    let mut counts = BTreeMap::new();
    findings.iter().for_each(|finding| *counts.entry(*finding).or_insert(0) += 1);
    println!("{} cases, jq agrees on {}: {counts:?}", cases.len(), findings.len());
    println!(
        "strict evaluation gives jq's value for {strict_values}, another for {strict_extensions}, and else an error"
    );
    assert!(strict_values > 0, "strict evaluation refuses everything");
    assert_eq!(counts.get(&Finding::Different), None, "results differ from jq without a report");
    counts.get(&Finding::Same).copied().unwrap_or(0)
}

fn judge_generated(count: usize) {
    let seed = std::env::var("FLEET_SEED").map_or(SEED, |text| text.parse().expect("FLEET_SEED is a number"));
    println!("FLEET_SEED={seed}");

    let same = on_big_stack(|| judge(&generator::cases(seed, count), 50)).expect("a thread");
    assert!(same * 10 > count * 8, "only {same} of {count} expressions were compared and have the result of jq");
}

#[test]
#[ignore = "needs jq and FLEET_NEWER_JQ"]
fn generated_expressions_give_the_results_of_jq() {
    judge_generated(600);
}

#[test]
#[ignore = "slow: 10,000 expressions, needs jq and FLEET_NEWER_JQ"]
fn many_generated_expressions_give_the_results_of_jq() {
    judge_generated(10_000);
}

/// The cases of a test file of jq: paragraphs of a program, its input and its outputs. Those for syntax errors are left
/// out, and those whose input is not JSON.
fn cases_in(file: &Path) -> Vec<Case> {
    let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let case = |paragraph: &[&str]| match paragraph {
        [program, input, ..] if !program.starts_with("%%FAIL") && serde_json::from_str::<Value>(input).is_ok() => {
            Some(Case { program: (*program).to_owned(), input: (*input).to_owned() })
        }
        _ => None,
    };
    lines.split(|line| line.is_empty() || line.starts_with('#')).filter_map(case).collect()
}

#[test]
#[ignore = "slow: a process for each case, needs jq, FLEET_NEWER_JQ and FLEET_JQ_TESTS_DIR"]
fn tests_of_jq_give_the_results_of_jq() {
    let folder = std::env::var("FLEET_JQ_TESTS_DIR").expect("FLEET_JQ_TESTS_DIR is the folder of jq's tests");
    let files = ["jq.test", "man.test", "onig.test", "manonig.test"];
    let cases: Vec<Case> = files.iter().flat_map(|name| cases_in(&Path::new(&folder).join(name))).collect();

    let same = on_big_stack(|| judge(&cases, 1)).expect("a thread");
    assert!(same * 2 > cases.len(), "only {same} of {} cases were compared and have the result of jq", cases.len());
}
