//! Runs expressions with a real `jq`. Its start takes longer than an expression, so one process runs many.

use std::process::{Command, Stdio};

use serde_json::Value;

/// An expression and its input as JSON.
pub(super) struct Case {
    pub(super) program: String,
    pub(super) input: String,
}

/// The array of all outputs of a case, or `null` if it raises an error. `None` if jq refuses the expression, crashes or
/// does not end.
pub(super) type Verdict = Option<Value>;

/// The verdicts of the program `jq`, in the order of the cases.
pub(super) fn verdicts(jq: &str, cases: &[Case], cases_per_process: usize) -> Vec<Verdict> {
    let version = Command::new(jq).arg("--version").output().unwrap_or_else(|error| panic!("cannot run {jq}: {error}"));
    assert!(version.stdout.starts_with(b"jq-"), "{jq} is not jq");

    cases.chunks(cases_per_process).flat_map(|chunk| run_or_halve(jq, chunk)).collect()
}

fn run_or_halve(jq: &str, cases: &[Case]) -> Vec<Verdict> {
    match run(jq, cases) {
        Some(results) => results.into_iter().map(Some).collect(),
        None if cases.len() == 1 => vec![None],
        None => cases.chunks(cases.len().div_ceil(2)).flat_map(|half| run_or_halve(jq, half)).collect(),
    }
}

fn run(jq: &str, cases: &[Case]) -> Option<Vec<Value>> {
    let guarded = |(index, case): (usize, &Case)| {
        format!("([$ARGS.positional[{index}] | fromjson | try [{}\n] catch null] | .[0])", case.program)
    };
    let program = cases.iter().enumerate().map(guarded).collect::<Vec<_>>().join(",\n");

    // jq 1.6 never ends for some patterns, and its memory grows meanwhile.
    let output = Command::new("sh")
        .args(["-c", "ulimit -t 2 && ulimit -v 1000000 && exec \"$@\"", "sh", jq, "-nc", &program, "--args"])
        .args(cases.iter().map(|case| format!(" {}", case.input)))
        .env("TZ", "UTC")
        .stdin(Stdio::null())
        .output()
        .expect("the shell starts");

    let results =
        serde_json::Deserializer::from_slice(&output.stdout).into_iter().collect::<Result<Vec<_>, _>>().ok()?;
    (output.status.success() && results.len() == cases.len()).then_some(results)
}
