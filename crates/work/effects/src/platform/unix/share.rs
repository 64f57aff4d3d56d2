//! The share of the machine that one program of a job gets by default, so that it cannot take what the node needs.
//!
//! A node whose control group is delegated to it gives each program a group with that share. Every node also sets the limits
//! that a process can set for itself. Without groups, it relies on the kernel to kill programs before the node when memory runs out.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::cgroup::is_delegated;
use crate::kernel::Kernel;

/// The least limit for the data of one process. That counts the unused stacks of threads, so a lower one would stop ordinary programs.
const DATA_BYTES_MIN: u64 = 1 << 30;

/// The most that one program may use with its children. 0 means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Share {
    pub(super) memory_bytes: u64,
    /// Processes and threads.
    pub(super) processes: u64,
}

impl Share {
    /// The share for a control group, if the node may create those.
    pub(super) fn of_group() -> Option<Self> {
        is_delegated().then(|| {
            let kernel = Kernel::of_machine();
            Self {
                memory_bytes: kernel.memory_limit().map_or(0, most_of),
                processes: kernel.process_limit().map_or(0, |limit| limit / 2),
            }
        })
    }
}

/// Lowers the limits of this process and its children. A refusal leaves them as they are.
pub(super) fn limit_this_process() {
    // The kernel counts all processes of a user against this limit, so the node keeps the rest for its threads.
    if let Some(processes) = getrlimit(Resource::Nproc).current {
        lower(Resource::Nproc, most_of(processes));
    }

    let kernel = Kernel::of_machine();
    if kernel.kills_whole_group()
        && let Some(memory) = kernel.memory_limit()
    {
        lower(Resource::Data, most_of(memory).max(DATA_BYTES_MIN));
    }
}

fn most_of(total: u64) -> u64 {
    total / 4 * 3
}

fn lower(resource: Resource, limit: u64) {
    let Rlimit { current, maximum } = getrlimit(resource);
    let current = Some(current.map_or(limit, |current| current.min(limit)));
    let _ = setrlimit(resource, Rlimit { current, maximum });
}
