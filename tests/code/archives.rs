//! The packages as users get them: built, installed outside the checkout, and used with the guide's example.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use tempfile::TempDir;

use super::language::{Language, in_checkout};
use super::programs::{command, copy_sources, succeed};
use crate::harness::node::binary;
use crate::operator::needs::folder_with;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The place of the Python package in the repository, as in the guide's git URL.
const SUBDIRECTORY: &str = "crates/work/code/python";

/// A user's folder with the guide's example, and the program `check` that tests it.
fn project(language: Language) -> TempDir {
    let project = tempfile::tempdir().expect("a folder");
    for (folder, stem) in [("docs/examples", "hello"), ("tests/code/user", "check")] {
        let file = language.file(stem);
        fs::copy(in_checkout(folder).join(&file), project.path().join(file)).expect("the file exists");
    }
    project
}

fn assert_fleetctl_greets(language: Language, project: &Path) {
    let arguments = ["run", &language.file("hello"), "--input", r#"{"name": "Ada"}"#, "-o", "json"];
    let result = succeed(command(binary("fleetctl"), project).args(arguments)).json(0);
    assert_eq!(result, json!({"greeting": "Hello, Ada!"}));
}

/// Python with the build backend and mypy.
fn python_tool(folder: &Path, arguments: &[&str]) -> Command {
    let mut python = command("python3", folder);
    python.env("PYTHONPATH", folder_with("flit_core and mypy", "FLEET_PACKAGING_PYTHON_DIR")).arg("-m").args(arguments);
    python
}

/// Installs `requirement` in a new virtual environment, and uses the package there.
fn use_python_package(requirement: &str) {
    let project = project(Language::Python);
    let (project, python) = (project.path(), project.path().join(".venv/bin/python"));
    succeed(command("python3", project).args(["-m", "venv", "--without-pip", ".venv"]));
    succeed(&mut python_tool(project, &["pip", "--python", ".venv", "install", "--no-build-isolation", requirement]));
    assert_eq!(succeed(command(&python, project).arg("check.py")).stdout, "Hello, Ada!\n");
    assert_fleetctl_greets(Language::Python, project);
    succeed(python_tool(project, &["mypy", "--strict", "check.py", "--python-executable"]).arg(python));
}

#[test]
#[ignore = "needs Python 3.11, pip, flit_core and mypy"]
fn wheel_runs_the_example_and_has_types() {
    let build = tempfile::tempdir().unwrap();
    succeed(python_tool(build.path(), &["pip", "wheel", "--no-build-isolation"]).arg(Language::Python.package()));
    use_python_package(build.path().join(format!("fleet_workflows-{VERSION}-py3-none-any.whl")).to_str().unwrap());
}

#[test]
#[ignore = "needs git, Python 3.11, pip, flit_core and mypy"]
fn installation_from_git_runs_the_example() {
    // A repository of its own has the changes that are not committed yet.
    let repository = tempfile::tempdir().unwrap();
    let repository = repository.path();
    copy_sources(&Language::Python.package(), &repository.join(SUBDIRECTORY));
    fs::copy(in_checkout(".gitignore"), repository.join(".gitignore")).unwrap();
    for arguments in [&["init"][..], &["add", "."], &["commit", "--message", "Add the package"]] {
        let author = ["-c", "user.name=Test", "-c", "user.email=test@example.com"];
        succeed(command("git", repository).args(author).args(arguments));
    }
    use_python_package(&format!("git+file://{}#subdirectory={SUBDIRECTORY}", repository.display()));
}

/// Builds the npm archive in `build`, with the compiler in `modules`.
fn pack(build: &Path, modules: &Path) -> PathBuf {
    copy_sources(&Language::TypeScript.package(), build);
    std::os::unix::fs::symlink(modules, build.join("node_modules")).expect("the folder is writable");
    succeed(command("npm", build).args(["pack", "--offline"]));
    build.join(format!("fleet-workflows-{VERSION}.tgz"))
}

#[test]
#[ignore = "slow: compiles the package; needs Node.js 26 and TypeScript"]
fn npm_archive_runs_the_example_and_has_types() {
    let modules = folder_with("typescript and @types/node", "FLEET_PACKAGING_NODE_DIR").join("node_modules");
    let (build, project) = (tempfile::tempdir().unwrap(), project(Language::TypeScript));
    let project = project.path();
    fs::write(project.join("package.json"), r#"{"type": "module"}"#).unwrap();
    succeed(command("npm", project).args(["install", "--offline"]).arg(pack(build.path(), &modules)));
    assert_eq!(succeed(command("node", project).arg("check.ts")).stdout, "Hello, Ada!\n");
    assert_fleetctl_greets(Language::TypeScript, project);
    let mut tsc = command(modules.join(".bin/tsc"), project);
    tsc.args(["--strict", "--noEmit", "--allowImportingTsExtensions", "--module", "nodenext", "--types", "node"]);
    succeed(tsc.arg("--typeRoots").arg(modules.join("@types")).arg("check.ts"));
}
