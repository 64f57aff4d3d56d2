//! Processes of this machine as the kernel lists them, to check that none was left behind.

use std::collections::BTreeSet;
use std::path::Path;

use super::jobs::JOB_BOUND;
use super::wait::until;

/// The directory where Linux lists processes.
const LIST: &str = "/proc";

/// Whether this machine lists its processes.
pub(crate) fn can_be_listed() -> bool {
    Path::new(LIST).join("self/cmdline").exists()
}

/// Command lines of the processes that `node` started for effects (by their environment) and that contain `marker`.
pub(crate) fn of_effects(node: &str, marker: &str) -> Vec<String> {
    let named = format!("FLEET_NODE={node}");
    let Ok(entries) = std::fs::read_dir(LIST) else { return Vec::new() };
    let mut found = Vec::new();
    for path in entries.flatten().map(|entry| entry.path()) {
        // A process that ends during the scan cannot be read and is skipped.
        let (Ok(line), Ok(environment)) = (std::fs::read(path.join("cmdline")), std::fs::read(path.join("environ")))
        else {
            continue;
        };
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        let is_of_node = environment.split(|byte| *byte == 0).any(|entry| entry == named.as_bytes());
        if is_of_node && line.contains(marker) {
            found.push(line);
        }
    }
    found
}

/// The process id and parent of every process that has not exited.
fn processes() -> Vec<(u32, u32)> {
    let read = |entry: std::fs::DirEntry| {
        let status = std::fs::read_to_string(entry.path().join("stat")).ok()?;
        let mut fields = status.rsplit_once(')')?.1.split_whitespace();
        let (state, parent) = (fields.next()?, fields.next()?.parse().ok()?);
        (state != "Z").then_some((entry.file_name().to_str()?.parse().ok()?, parent))
    };
    std::fs::read_dir(LIST).expect("Linux lists processes").flatten().filter_map(read).collect()
}

/// The processes below `root`.
pub(crate) fn descendants(root: u32) -> BTreeSet<u32> {
    let (all, mut found) = (processes(), vec![root]);
    let mut next = 0;
    while let Some(&parent) = found.get(next) {
        found.extend(all.iter().filter(|(_, own)| *own == parent).map(|(process, _)| *process));
        next += 1;
    }
    found.into_iter().skip(1).collect()
}

/// The processes below the node `root`, without the guards, which may stay for their next child.
pub(crate) fn programs_below(root: u32) -> BTreeSet<u32> {
    let is_guard = |process: &u32| {
        std::fs::read_to_string(format!("{LIST}/{process}/comm")).is_ok_and(|name| name.trim_end() == "fleet-guard")
    };
    descendants(root).into_iter().filter(|process| !is_guard(process)).collect()
}

/// Waits until these processes have exited.
pub(crate) async fn until_gone(gone: &BTreeSet<u32>) {
    until("processes to exit", JOB_BOUND, || async {
        let left: Vec<_> = processes().into_iter().filter(|(process, _)| gone.contains(process)).collect();
        if left.is_empty() { Ok(()) } else { Err(format!("{left:?} are left")) }
    })
    .await;
}
