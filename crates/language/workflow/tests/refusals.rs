//! Invalid documents are refused, with the line, column and pointer of every problem.
//!
//! The tables in `tests/refused/` contain cases separated by `====`: a document, followed by one line for each of its
//! problems, in the order of the file: `=> LINE:COLUMN POINTER part of the message`.

use std::fs;
use std::path::Path;

use fleet_workflow::{Problem, Severity, parse};

/// The first two lines of every document in `tasks.txt`.
const HEAD: &str = "document: {dsl: 1.0.3, namespace: n, name: w, version: 1.0.0}\ndo:\n";

/// Checks every case of a table and returns the number of cases.
fn check_table(table: &str, head: &str) -> usize {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/refused").join(table);
    let text = fs::read_to_string(path).expect("a readable table");
    let mut wrong = Vec::new();
    let cases: Vec<&str> = text.split("====\n").collect();
    for case in &cases {
        let (expected, document): (Vec<&str>, Vec<&str>) = case.lines().partition(|line| line.starts_with("=> "));
        let document = format!("{head}{}", document.join("\n"));
        let problems = parse(document.as_bytes()).err().unwrap_or_default();
        let fits = expected.len() == problems.len()
            && expected.iter().zip(&problems).all(|(expected, problem)| is_as_expected(&expected[3..], problem));
        if !fits || expected.is_empty() {
            let found: Vec<String> = problems.iter().map(show).collect();
            wrong.push(format!("{case}found:\n=> {}\n", found.join("\n=> ")));
        }
    }
    assert!(wrong.is_empty(), "{} cases:\n{}", wrong.len(), wrong.join("\n"));
    cases.len()
}

fn place(problem: &Problem) -> String {
    format!("{}:{} {}", problem.line, problem.column, problem.pointer)
}

fn show(problem: &Problem) -> String {
    format!("{} {}", place(problem), problem.message)
}

fn is_as_expected(expected: &str, problem: &Problem) -> bool {
    let message = expected.strip_prefix(&place(problem)).and_then(|rest| rest.strip_prefix(' '));
    problem.severity == Severity::Error && message.is_some_and(|message| problem.message.contains(message))
}

#[test]
fn invalid_tasks_are_reported_with_positions() {
    assert!(check_table("tasks.txt", HEAD) >= 80);
}

#[test]
fn invalid_documents_are_reported_with_positions() {
    assert!(check_table("documents.txt", "") >= 35);
}

#[test]
fn empty_files_are_reported() {
    for text in ["", "  \n\t", "\u{feff}", "# only a comment\n"] {
        let problems = parse(text.as_bytes()).expect_err("refused");
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].message.contains("the file is empty"), "{text:?}: {problems:?}");
    }
}

#[test]
fn unsupported_features_are_warnings() {
    let document = format!(
        "{HEAD}- a: {{set: {{x: '${{ $authorization }}'}}}}\n- b: {{run: {{script: {{language: ruby, code: x}}}}}}\n- c: {{set: {{x: '${{ $secrets.key }}'}}}}\n\
         schedule: {{cron: '* * * * *'}}\nuse: {{secrets: [key]}}\n"
    );
    let parsed = parse(document.as_bytes()).unwrap();
    let places: Vec<(u32, &str)> =
        parsed.warnings.iter().map(|warning| (warning.line, warning.pointer.as_str())).collect();
    let expected = [(3, "/do/0/a/set/x"), (4, "/do/1/b/run/script/language"), (5, "/do/2/c/set/x")];
    assert_eq!(places, expected);
    assert!(parsed.warnings.iter().all(|warning| warning.severity == Severity::Warning));
    let refusals = fleet_workflow::unsupported(&parsed.workflow);
    assert_eq!(refusals.len(), 3);
    assert!(refusals.iter().all(|problem| problem.severity == Severity::Error));
}
