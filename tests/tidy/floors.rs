//! No code outside the state machine serves a program below the floor.

use std::path::Path;

use fleet_core::floors::FLOOR;

use crate::{production_files, read, report, root};

/// Old log entries must replay to the same rows, and every command keeps its version.
fn keeps_old_versions(path: &Path) -> bool {
    let Ok(module) = path.strip_prefix(root().join("crates/cluster/model/src")) else { return false };
    module.with_extension("").iter().any(|part| part == "fsm" || part == "command")
}

/// The names in `model/since` whose version every running node knows.
fn features_of_all_nodes() -> Vec<String> {
    let table = read(&root().join("crates/cluster/model/src/since.rs"));
    let rows =
        table.lines().filter_map(|line| line.strip_prefix("pub const ")?.strip_suffix(';')?.split_once(": u32 = "));
    let is_old = |version: &str| version.parse::<u32>().expect("a version is a number") <= FLOOR;
    rows.filter(|(_, version)| is_old(version)).map(|(name, _)| name.to_owned()).collect()
}

#[test]
fn no_check_of_the_gate_is_at_or_below_the_floor() {
    let old = features_of_all_nodes();
    assert!(old.iter().any(|name| name == "BASELINE"), "{old:?}");

    let mut problems = Vec::new();
    for path in production_files() {
        if keeps_old_versions(&path) {
            continue;
        }
        for (number, line) in (1..).zip(read(&path).lines()) {
            let mut words = line.split(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_');
            if line.contains("since::") && words.any(|word| old.iter().any(|name| name == word)) {
                problems.push(format!("{}:{number}: {}", path.display(), line.trim()));
            }
        }
    }
    report("all running nodes know this version, so delete the check and the code for older nodes", problems);
}
