//! No test skips its checks, or is ignored without a reason.

use crate::edges::EDGES;
use crate::{folder, read, report, root, rust_files};

/// Why `line`, which follows `previous`, would let a test pass or be left out without a visible reason.
fn dishonest(previous: &str, line: &str) -> Option<&'static str> {
    let code = line.trim();
    let is_attribute = code.starts_with("#[ignore") || code.starts_with("#[cfg_attr(") && code.contains("ignore");
    if is_attribute && !["ignore = \"needs ", "ignore = \"slow: "].iter().any(|reason| code.contains(reason)) {
        return Some("the reason must start with `needs ` or `slow: `");
    }
    let prints =
        |line: &str| !line.trim().starts_with("//") && line.contains("println!(") || line.contains("stderr(),");
    let is_printed = prints(code) || prints(previous) && previous.ends_with('(');
    let text = code.split_once('"').map(|(_, text)| text.to_lowercase()).unwrap_or_default();
    if is_printed && ["skip", "not checked", "not installed"].iter().any(|words| text.contains(words)) {
        return Some("a test fails without its tool, and has `#[ignore = \"needs …\"]`");
    }
    let is_first = previous.starts_with("fn ") || previous.starts_with("async fn ");
    let returns = code.ends_with("else { return };") && code.contains("env::var");
    (is_first && returns).then_some("a test fails without its variable, and has `#[ignore = \"needs …\"]`")
}

#[test]
fn skips_and_unexplained_ignores_are_recognized() {
    for (previous, line, is_refused) in [
        ("#[test]", "#[ignore]", true),
        ("#[test]", "#[ignore = \"flaky\"]", true),
        ("#[test]", "#[cfg_attr(windows, ignore)]", true),
        ("", "return eprintln!(\"Skipped: no python3\");", true),
        ("println!(", "\"the kit is not checked\"", true),
        ("fn reads() {", "let Ok(kit) = std::env::var(KIT) else { return };", true),
        ("#[test]", "#[ignore = \"needs python3\"]", false),
        ("#[test]", "#[ignore = \"slow: a minute\"]", false),
        ("", "assert_eq!(shown[\"skipped\"], 1);", false),
    ] {
        assert_eq!(dishonest(previous, line).is_some(), is_refused, "{line}");
    }
}

#[test]
fn no_test_skips_or_is_ignored_without_a_reason() {
    let mut problems = Vec::new();
    let paths = ["crates", "tests"].into_iter().flat_map(|folder| rust_files(&root().join(folder)));
    for path in paths.filter(|path| !path.ends_with(file!())) {
        let text = read(&path);
        for ((number, line), previous) in (1..).zip(text.lines()).zip(std::iter::once("").chain(text.lines())) {
            problems.extend(dishonest(previous, line).map(|rule| format!("{}:{number}: {rule}", path.display())));
        }
    }
    report("a test can pass without checking anything, or the scripts in `.ci` cannot tell when to run it", problems);
}

#[test]
fn unit_tests_of_every_library_run() {
    let mut problems = Vec::new();
    for (name, _) in EDGES {
        let manifest = read(&folder(name).join("Cargo.toml"));
        let library = manifest.split("\n[").find(|section| section.starts_with("lib]")).unwrap_or_default();
        if !library.contains("\ntest = false") {
            continue;
        }

        for path in rust_files(&folder(name).join("src")) {
            let text = read(&path);
            if text.contains("#[test]") || text.contains("#[tokio::test") {
                problems.push(format!("{}: remove `test = false` from the crate's Cargo.toml", path.display()));
            }
        }
    }
    report("a unit test never runs", problems);
}
