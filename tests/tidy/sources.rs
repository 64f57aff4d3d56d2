//! The rules for production code: sizes, comments, banned text and the place of what only one system has.

use std::path::PathBuf;

use crate::{files, production_files, read, report, root, rust_files};

const FILE_LINES_MAX: usize = 800;
const FILE_LINES_P90_MAX: usize = 400;
const FILE_LINES_MEDIAN_MAX: usize = 200;
const FUNCTION_LINES_MAX: usize = 70;
const CORE_LINES_MAX: usize = 1_500;

/// The lines of production code in a file, each with its number. Blank lines, comments and items for tests are left out, so
/// that no limit discourages them.
pub(crate) fn production_lines(text: &str) -> Vec<(usize, &str)> {
    let mut numbered = (1..).zip(text.lines());
    let mut lines = Vec::new();
    while let Some((number, line)) = numbered.next() {
        if line.trim() == "#[cfg(test)]" {
            let indent = &line[..line.len() - line.trim_start().len()];
            skip_item(&mut numbered, indent);
        } else if !line.trim().is_empty() && !line.trim_start().starts_with("//") {
            lines.push((number, line));
        }
    }
    lines
}

/// Passes by the item that comes next, whose first line has this `indent`: to its semicolon or its closing brace.
fn skip_item<'a>(numbered: &mut impl Iterator<Item = (usize, &'a str)>, indent: &str) {
    let head = numbered.find(|(_, line)| !line.trim().starts_with("#[") && line.ends_with([';', '{', '}']));
    if head.is_some_and(|(_, line)| line.ends_with('{')) {
        let closing = [format!("{indent}}}"), format!("{indent}}};")];
        numbered.find(|(_, line)| closing.iter().any(|closing| closing == line));
    }
}

#[test]
fn what_stands_after_a_test_module_is_seen() {
    let text = "mod a;\n#[cfg(test)]\nmod a_tests;\nmod b;\n\n#[cfg(test)]\n#[path = \"c.rs\"]\nmod c {\n    fn d() {}\n}\n\
                fn e() {\n    f();\n}\nimpl G {\n    #[cfg(test)]\n    fn h() {\n        i();\n    }\n}";
    let expected =
        [(1, "mod a;"), (4, "mod b;"), (11, "fn e() {"), (12, "    f();"), (13, "}"), (14, "impl G {"), (19, "}")];
    assert_eq!(production_lines(text), expected);
    assert_eq!(functions(text), [(11, "e".to_owned(), 3)]);
}

#[test]
fn blank_lines_and_comments_are_not_counted() {
    let text = "//! A module.\n\n/// A function.\nfn a() {\n    b(); // Why.\n    \n    // Why.\n    c();\n}";
    assert_eq!(production_lines(text), [(4, "fn a() {"), (5, "    b(); // Why."), (8, "    c();"), (9, "}")]);
    assert_eq!(functions(text), [(4, "a".to_owned(), 4)]);
}

#[test]
fn files_stay_readable() {
    let mut lengths: Vec<(usize, PathBuf)> =
        production_files().into_iter().map(|path| (production_lines(&read(&path)).len(), path)).collect();
    lengths.sort();
    let mut problems: Vec<String> = lengths
        .iter()
        .filter(|(lines, _)| *lines > FILE_LINES_MAX)
        .map(|(lines, path)| format!("{} has {lines} lines, the bound is {FILE_LINES_MAX}", path.display()))
        .collect();
    let at = |share: usize| lengths[(lengths.len() - 1) * share / 100].0;
    if at(50) > FILE_LINES_MEDIAN_MAX {
        problems.push(format!("the median file has {} lines, the bound is {FILE_LINES_MEDIAN_MAX}", at(50)));
    }
    if at(90) > FILE_LINES_P90_MAX {
        problems.push(format!("nine in ten files have up to {} lines, the bound is {FILE_LINES_P90_MAX}", at(90)));
    }
    let core: usize =
        rust_files(&root().join("crates/base/core/src")).iter().map(|path| production_lines(&read(path)).len()).sum();
    if core > CORE_LINES_MAX {
        problems.push(format!(
            "fleet-core has {core} lines, the bound is {CORE_LINES_MAX}: it is a foundation, not a drawer"
        ));
    }
    report("a file is longer than a reader should have to hold", problems);
}

/// Every function of `text` as (line, name, lines): from its `fn` to the closing brace of the same indentation.
fn functions(text: &str) -> Vec<(usize, String, usize)> {
    let lines = production_lines(text);
    let mut found = Vec::new();
    for (position, (number, line)) in lines.iter().enumerate() {
        let code = line.trim_start();
        let Some(after) = code.find("fn ").filter(|at| code[..*at].split_whitespace().all(is_function_qualifier))
        else {
            continue;
        };
        let name: String = code[after + 3..].chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
        let indent = line.len() - code.len();
        let closing = format!("{}}}", " ".repeat(indent));
        let mut rest = lines[position..].iter().map(|(_, line)| *line);
        let signature_end = rest.clone().map(str::trim_end).find(|line| line.ends_with(['{', '}', ';']));
        if signature_end.is_none_or(|line| !line.ends_with('{')) {
            continue;
        }
        if let Some(length) = rest.position(|line| line == closing) {
            found.push((*number, name, length + 1));
        }
    }
    found
}

fn is_function_qualifier(word: &str) -> bool {
    ["pub", "pub(crate)", "pub(super)", "const", "async", "default"].contains(&word)
}

#[test]
fn functions_stay_readable() {
    let mut problems = Vec::new();
    for path in production_files() {
        for (line, name, length) in functions(&read(&path)) {
            if length > FUNCTION_LINES_MAX {
                problems.push(format!(
                    "{}:{line}: `{name}` has {length} lines, the bound is {FUNCTION_LINES_MAX}",
                    path.display()
                ));
            }
        }
    }
    report("a function is longer than a screen", problems);
}

#[test]
fn modules_say_what_they_are() {
    let problems = production_files()
        .into_iter()
        .filter(|path| !read(path).starts_with("//!"))
        .map(|path| format!("{} does not start with //!", path.display()))
        .collect();
    report("every module starts with what it is", problems);
}

/// Text that production code must not have, with what to write instead.
const BANNED: &[(&str, &str)] = &[
    ("unbounded_channel", "tokio::sync::mpsc::channel with a bound from limits.rs"),
    ("mpsc::unbounded", "a bounded channel"),
    ("mpsc::channel()", "std::sync::mpsc::sync_channel with a bound"),
    (".unwrap()", "an error that names the operation and its object"),
    (".expect(", "an error that names the operation and its object"),
    ("println!(", "a write whose failure is ignored: `println!` panics where the output is closed or full"),
    ("eprintln!(", "a write whose failure is ignored: `eprintln!` panics where the output is closed or full"),
    ("todo!(", "the work"),
    ("unimplemented!(", "the work"),
    ("::*;", "the names that are used"),
];

#[test]
fn banned_text_is_absent() {
    let mut problems = Vec::new();
    for path in production_files() {
        let text = read(&path);
        for (number, line) in production_lines(&text) {
            let code = line.split("//").next().unwrap_or_default();
            for (banned, instead) in BANNED {
                if code.contains(banned) {
                    problems.push(format!("{}:{number}: `{banned}`: use {instead}", path.display()));
                }
            }
        }
    }
    report("production code has text that is banned here", problems);
}

/// What only one operating system has. It stands in one module per crate, so that another system can follow.
const PLATFORM: &[&str] = &[
    "os::unix",
    "os::linux",
    "signal::unix",
    "net::unix",
    "rustix::",
    "libc::",
    "os::windows",
    "signal::windows",
    "fleet_windows::",
];

#[test]
fn systems_differ_in_one_module_per_crate() {
    let mut problems = Vec::new();
    for path in production_files() {
        if path.components().any(|part| part.as_os_str() == "platform" || part.as_os_str() == "platform.rs")
            || path.starts_with(root().join("crates/base/windows"))
        {
            continue;
        }
        let text = read(&path);
        for (number, line) in production_lines(&text) {
            let code = line.split("//").next().unwrap_or_default();
            for word in PLATFORM.iter().filter(|word| code.contains(*word)) {
                problems.push(format!("{}:{number}: `{word}` belongs into the crate's platform", path.display()));
            }
        }
    }
    report("what only one operating system has stands outside of `platform`", problems);
}

#[test]
fn every_field_of_the_protocol_is_commented() {
    let mut problems = Vec::new();
    for path in files(&root().join("proto"), "proto") {
        let text = read(&path);
        let mut previous = "";
        for (number, line) in text.lines().enumerate() {
            let code = line.trim();
            let declares = code.ends_with(';') && code.contains(" = ") && !code.starts_with("syntax")
                || ["message ", "service ", "rpc ", "enum "].iter().any(|word| code.starts_with(word));
            if declares && !previous.trim().starts_with("//") {
                problems.push(format!("{}:{}: {code}", path.display(), number + 1));
            }
            previous = line;
        }
    }
    report("a declaration of the protocol has no comment", problems);
}
