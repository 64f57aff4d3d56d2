//! Only the table `Semantics` knows which version of the interpreter has which rule.
//!
//! The check reads formatted text, in which an operator stands between spaces. It recognizes a version by the name
//! `interpreter`, which the fields and methods that return one have.

use crate::sources::production_lines;
use crate::{production_files, read, report};

const COMPARISONS: [&str; 6] = ["<", "<=", "==", "!=", ">=", ">"];

/// Whether `operand` ends with a variable, field or method that is named `interpreter`.
fn is_interpreter(operand: &str) -> bool {
    operand.trim_end_matches(['(', ')', ',', ';']).ends_with("interpreter")
}

/// Whether `operand` is a number, a constant or the version of a feature. The program's own version is no rule.
fn is_fixed_version(operand: &str) -> bool {
    let name = operand.trim_matches(['(', ')', ',', ';']).rsplit([':', '(']).next().unwrap_or_default();
    let is_constant = |sign: char| sign.is_ascii_uppercase() || sign.is_ascii_digit() || sign == '_';

    operand.contains("Feature::") || !name.is_empty() && name.chars().all(is_constant) && name != "INTERPRETER_VERSION"
}

/// The lines of the production code in `text` that compare an interpreter with a fixed version.
fn comparisons(text: &str) -> Vec<usize> {
    let lines = production_lines(text).into_iter();
    let words: Vec<_> =
        lines.flat_map(|(number, line)| line.split_whitespace().map(move |word| (number, word))).collect();

    let compares = |one, other| is_interpreter(one) && is_fixed_version(other);
    let found = words.windows(3).filter(|window| {
        let [left, operator, right] = [window[0].1, window[1].1, window[2].1];
        COMPARISONS.contains(&operator) && (compares(left, right) || compares(right, left))
    });
    found.map(|window| window[1].0).collect()
}

#[test]
fn comparisons_with_fixed_versions_are_found() {
    for (code, expected) in [
        ("if spec.interpreter >= 11 {", &[1][..]),
        ("take_if(|_| self.workflow.interpreter() < limits::NEW_RULE);", &[1]),
        ("let is_new = 10 < context.interpreter;", &[1]),
        ("let is_new = interpreter\n    >= Feature::State.interpreter();", &[2]),
        ("if spec.interpreter > INTERPRETER_VERSION {", &[]),
        ("if workflow.interpreter > interpreter {", &[]),
        ("if interpreter == Interpreter::Node {", &[]),
        ("// interpreter >= 9", &[]),
    ] {
        assert_eq!(comparisons(code), expected, "{code}");
    }
}

#[test]
fn no_code_compares_an_interpreter_with_a_number() {
    let mut problems = Vec::new();
    for path in production_files() {
        problems.extend(comparisons(&read(&path)).into_iter().map(|line| format!("{}:{line}", path.display())));
    }
    report("add a field to `Semantics`, and ask for it instead of comparing versions", problems);
}
