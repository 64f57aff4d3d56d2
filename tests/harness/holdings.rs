//! The threads and open files of a node's process, to find what a restart within the process leaves behind.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use super::cluster::START_BOUND;
use super::wait::until;

/// The threads of the runtimes. Their number changes with the load.
const POOLS: [&str; 2] = ["fleet-client", "fleet-peer"];

/// The number of threads by name, of sockets other than TCP connections, and of open files by path.
#[derive(Debug)]
pub(crate) struct Holdings(BTreeMap<String, usize>);

impl Holdings {
    /// Those of the process `pid` at this moment.
    pub(crate) fn of(pid: u32) -> Self {
        let entries = |folder| fs::read_dir(format!("/proc/{pid}/{folder}")).expect("the process runs").flatten();
        let threads = entries("task").filter_map(|task| fs::read_to_string(task.path().join("comm")).ok());
        let threads = threads.map(|name| name.trim().to_owned()).filter(|name| !POOLS.contains(&name.as_str()));
        let files = entries("fd").filter_map(|file| fs::read_link(file.path()).ok());
        let connections = connections(pid);
        let files = files.filter(|target| !connections.contains(&*target.to_string_lossy()));
        let files = files.map(|target| target.to_string_lossy().split(":[").next().unwrap_or_default().to_owned());

        let mut counts = BTreeMap::new();
        for name in threads.chain(files) {
            *counts.entry(name).or_default() += 1;
        }
        Self(counts)
    }

    /// Waits until the process `pid` has no more of anything than this.
    pub(crate) async fn until_no_more_are_held(&self, pid: u32) {
        until("earlier runs to be released", START_BOUND, || async {
            let now = Self::of(pid);
            let is_within = now.0.iter().all(|(name, count)| self.0.get(name).is_some_and(|before| count <= before));
            if is_within { Ok(()) } else { Err(format!("{now:?}, before: {self:?}")) }
        })
        .await;
    }
}

/// The established TCP connections, as their descriptors are named. Jobs keep as many for reuse as they once needed together.
fn connections(pid: u32) -> BTreeSet<String> {
    let table = fs::read_to_string(format!("/proc/{pid}/net/tcp")).expect("the process runs");
    let rows = table.lines().skip(1).map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.filter(|columns| columns[3] == "01").map(|columns| format!("socket:[{}]", columns[9])).collect()
}
