//! The repository's own rules as tests: what stands at the top, crate edges, which crate names which technology,
//! sizes, module docs, bounded queues. `docs/internals/architecture.md` says why the rules are as they are.

mod crates;
mod edges;
mod errors;
mod floors;
mod honesty;
mod interpreters;
mod manual;
mod sources;

use std::fs;
use std::path::{Path, PathBuf};

use edges::EDGES;

/// What may show at the top of the repository.
const TOP_LEVEL: &[&str] = &[
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "benches",
    "config",
    "crates",
    "deploy",
    "docs",
    "proto",
    "target",
    "tests",
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The folders in `crates`, from the lowest layer to the highest. Each holds crates, except `node`, which is one.
const LAYERS: [&str; 12] =
    ["base", "language", "cluster", "node", "site", "work", "tools", "services", "api", "features", "bin", "testing"];

/// The folders of all crates.
fn crates() -> Vec<PathBuf> {
    let is_crate = |folder: &PathBuf| folder.join("Cargo.toml").exists();
    let layers = LAYERS.iter().map(|layer| root().join("crates").join(layer));
    let inside =
        |layer: PathBuf| fs::read_dir(&layer).into_iter().flatten().flatten().map(|entry| entry.path()).chain([layer]);
    layers.flat_map(inside).filter(is_crate).collect()
}

fn folder(name: &str) -> PathBuf {
    crates().into_iter().find(|folder| folder.ends_with(name)).unwrap_or_else(|| panic!("crate {name} does not exist"))
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("read {}: {error}", path.display()))
}

fn rust_files(under: &Path) -> Vec<PathBuf> {
    files(under, "rs")
}

fn files(under: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![under.to_path_buf()];
    while let Some(folder) = folders.pop() {
        let Ok(entries) = fs::read_dir(&folder) else { continue };
        for path in entries.flatten().map(|entry| entry.path()) {
            if path.is_dir() && path.file_name().is_some_and(|name| name != "target") {
                folders.push(path);
            } else if path.extension().is_some_and(|own| own == extension) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

fn production_files() -> Vec<PathBuf> {
    EDGES
        .iter()
        .flat_map(|(name, _)| rust_files(&folder(name).join("src")))
        .filter(|path| !is_test_file(path))
        .collect()
}

/// Whether `path` is a test module that outgrew its file: `tests.rs`, `x_tests.rs`, or anything under a folder `tests`; or
/// belongs to a crate of fixtures, which only tests use.
fn is_test_file(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let is_in_test_folder = path.iter().any(|part| part == "tests" || part == "fixtures" || part == "site-fixtures");
    stem == "tests" || stem.ends_with("_tests") || is_in_test_folder
}

fn report(rule: &str, problems: Vec<String>) {
    assert!(problems.is_empty(), "{rule}:\n  {}\n", problems.join("\n  "));
}

#[test]
fn nothing_else_stands_at_the_top() {
    let problems = fs::read_dir(root())
        .expect("the root is readable")
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .filter(|name| !name.starts_with('.') && !TOP_LEVEL.contains(&name.as_str()))
        .collect();
    report("only the mandated entries may stand at the top of the repository", problems);
}
