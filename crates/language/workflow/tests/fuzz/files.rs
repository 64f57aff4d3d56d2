//! Any text results in a workflow or in problems with positions, and accepted workflows compile.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_workflow::machine::CompiledWorkflow;

use crate::fuzz::corpus::{Edit, Target, in_general, splice};
use crate::kit::feature::own_features;
use crate::mutation::documents;

const PIECES: [&str; 52] = [
    "{",
    "}",
    "[",
    "]",
    ":",
    ": ",
    ",",
    "\"",
    "'",
    "\n",
    "\n  ",
    "  ",
    "- ",
    "? ",
    "&a ",
    "*a",
    "!!str ",
    "|\n",
    "#",
    "---\n",
    "${ .a }",
    "${",
    "\\u0000",
    "\u{feff}",
    "null",
    "true",
    "-1",
    "1e400",
    "0.5",
    "PT1S",
    "P1Y",
    "end",
    "exit",
    "do",
    "set",
    "then",
    "with",
    "use",
    "catch",
    "retry",
    "listen",
    "any",
    "until",
    "foreach",
    "schema",
    "document",
    "https://a/{b}",
    "$context",
    "$item",
    ".a",
    "1.0.3",
    "é",
];

fn change(text: &str, edits: &[Edit]) -> String {
    splice(text, edits, &PIECES)
}

fn judge(text: &str) -> Result<String, String> {
    let parsed = match fleet_workflow::parse(text.as_bytes()) {
        Ok(parsed) => parsed,
        Err(problems) => {
            let lost =
                problems.iter().find(|problem| problem.line == 0 || problem.column == 0 || problem.message.is_empty());
            return match lost {
                None if problems.is_empty() => Err("it was refused without a problem".to_owned()),
                None => Ok(problems
                    .iter()
                    .map(|problem| in_general(&problem.message))
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .take(3)
                    .collect()),
                Some(problem) => Err(format!("a problem without a place: {problem:?}")),
            };
        }
    };
    let source = parsed.workflow.source.clone();
    match fleet_workflow::parse_definition(source.to_string().as_bytes()) {
        Ok(again) if again.workflow.source == source => {}
        other => return Err(format!("accepted, but not its JSON: {other:?}")),
    }
    let kinds: BTreeSet<&str> = parsed.workflow.all_tasks().into_iter().map(|task| task.kind.key()).collect();
    if !parsed.warnings.is_empty() {
        return Ok(format!("cannot run: {kinds:?}"));
    }
    let compiled = CompiledWorkflow::compile(Arc::new(parsed.workflow));
    compiled.map(|_| format!("can run: {kinds:?}")).map_err(|errors| format!("accepted, but not compiled: {errors:?}"))
}

#[test]
fn any_file_is_accepted_or_has_positioned_problems() {
    let scenarios = own_features().into_iter().step_by(5).map(|scenario| scenario.definition());
    let first = scenarios.chain(documents().into_iter().map(|(_, document)| document.to_string())).collect();
    Target { name: "files", first, change, judge }.fuzz();
}
