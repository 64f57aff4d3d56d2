//! The manifests of the packages, and their own tests.

use std::process::Command;

use serde_json::Value;

use super::language::{Language, in_checkout};
use super::programs::{PATH, read, succeed};
use crate::harness::node::binary;
use crate::harness::tool::Output;

#[test]
fn packages_have_the_version_and_license_of_fleet() {
    let (python, typescript) = (Language::Python.package(), Language::TypeScript.package());
    let project = read(&python.join("pyproject.toml"));
    for line in [concat!("version = \"", env!("CARGO_PKG_VERSION"), "\""), "dependencies = []"] {
        assert!(project.lines().any(|own| own == line), "pyproject.toml needs `{line}`");
    }
    let manifest: Value = serde_json::from_str(&read(&typescript.join("package.json"))).unwrap();
    assert_eq!(manifest["version"], env!("CARGO_PKG_VERSION"), "in package.json");
    assert_eq!(manifest.get("dependencies"), None);
    for package in [python, typescript] {
        assert!(read(&package.join("LICENSE")) == read(&in_checkout("LICENSE")), "in {}", package.display());
    }
}

/// Runs the tests of a package with the programs of this build.
fn run_own_tests(language: Language, program: &str, arguments: impl Iterator<Item = String>) -> Output {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(language.package()).env("PATH", &*PATH);
    // New files in the package's folder would make cargo build the programs again.
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    succeed(command.env("FLEET_PROGRAMS_DIR", binary("fleetd").parent().expect("it is in a folder")))
}

/// The number after `prefix` in the last line of `report` that has this prefix.
fn count(report: &str, prefix: &str) -> u32 {
    let rest = report.lines().rev().find_map(|line| line.strip_prefix(prefix));
    rest.and_then(|rest| rest.split(' ').next()?.parse().ok()).unwrap_or_else(|| panic!("no `{prefix}` in {report}"))
}

/// The files with the tests of a package, in two parts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    /// Those about jobs and their steps.
    Jobs,
    /// Those that pack and install projects, check types, or start a fleet for the client. They take most of the time.
    Projects,
}

impl Part {
    const WORDS_OF_PROJECTS: [&str; 9] =
        ["aliases", "checkout", "client-", "client_", "contents", "pack", "projects", "types", "workspaces"];

    /// The names of the files of this part.
    fn files(self, language: Language) -> Vec<String> {
        let entries = std::fs::read_dir(language.package().join("tests")).expect("the package has tests");
        let names = entries.map(|entry| entry.expect("it is readable").file_name().display().to_string());
        let tests = names.filter(|name| name.starts_with("test_") || name.ends_with(".test.ts"));

        let is_of_projects = |name: &String| Self::WORDS_OF_PROJECTS.iter().any(|word| name.contains(word));
        tests.filter(|name| is_of_projects(name) == (self == Self::Projects)).collect()
    }
}

#[test]
#[ignore = "needs Python 3.11 and the packages of .ci/install"]
fn python_package_passes_its_own_tests_of_jobs() {
    check_python(Part::Jobs);
}

#[test]
#[ignore = "slow: installs projects; needs Python 3.11 and the packages of .ci/install"]
fn python_package_passes_its_own_tests_of_projects() {
    check_python(Part::Projects);
}

#[test]
#[ignore = "needs Node.js 26 and the packages of .ci/install"]
fn typescript_package_passes_its_own_tests_of_jobs() {
    check_typescript(Part::Jobs);
}

#[test]
#[ignore = "slow: installs projects; needs Node.js 26 and the packages of .ci/install"]
fn typescript_package_passes_its_own_tests_of_projects() {
    check_typescript(Part::Projects);
}

fn check_python(part: Part) {
    let patterns = part.files(Language::Python).into_iter().map(|file| format!("-k{}", file.replace(".py", ".*")));
    let arguments = ["-m", "unittest", "discover", "-s", "tests"].map(str::to_owned).into_iter().chain(patterns);
    let report = run_own_tests(Language::Python, "python3", arguments).stderr;

    assert!(count(&report, "Ran ") > 0, "{report}");
    // Tests that did not run, or were expected to fail, would follow in parentheses.
    assert!(report.lines().any(|line| line == "OK"), "{report}");
}

fn check_typescript(part: Part) {
    let files = part.files(Language::TypeScript).into_iter().map(|file| format!("tests/{file}"));
    let arguments = ["--test", "--test-reporter=tap"].map(str::to_owned).into_iter().chain(files);
    let report = run_own_tests(Language::TypeScript, "node", arguments).stdout;

    assert!(count(&report, "# pass ") > 0, "{report}");
    assert_eq!(count(&report, "# pass "), count(&report, "# tests "), "{report}");
    // The counts leave out the tests of a whole suite that did not run.
    assert!(!report.contains("# SKIP") && !report.contains("# TODO"), "{report}");
}
