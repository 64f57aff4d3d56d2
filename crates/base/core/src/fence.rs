//! The fence: the right to run a job, created when the assignment is committed.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Identifies one committed assignment. Totally ordered: a later assignment has a greater fence.
///
/// Within an epoch the log has one entry per index, and `position` counts the commands of an entry. Only `site recover`
/// starts a new epoch, with a new log. So the greatest fence of a job belongs to its latest assignee, and the state
/// machine rejects all others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fence {
    /// Epoch of the group; only `site recover` raises it.
    pub epoch: u64,
    /// Index of the log entry that carried the assignment.
    pub index: u64,
    /// Position of the assignment among the commands of that entry, from 0.
    pub position: u32,
}

impl Fence {
    /// The fence of the command at `position` of entry `index`.
    pub const fn mint(epoch: u64, index: u64, position: u32) -> Self {
        Self { epoch, index, position }
    }

    /// Whether the holder of `presented` may act while `self` is the current fence.
    pub fn accepts(&self, presented: &Self) -> bool {
        self == presented
    }
}

impl fmt::Display for Fence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.epoch, self.index, self.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_commits_have_greater_fences() {
        assert!(Fence::mint(1, 5, 0) < Fence::mint(1, 5, 1));
        assert!(Fence::mint(1, 5, 9) < Fence::mint(1, 6, 0));
        assert!(Fence::mint(1, 900, 0) < Fence::mint(2, 1, 0));
    }

    #[test]
    fn only_the_current_fence_is_accepted() {
        let current = Fence::mint(1, 6, 0);
        assert!(current.accepts(&current));
        assert!(!current.accepts(&Fence::mint(1, 5, 9)));
        assert!(!current.accepts(&Fence::mint(1, 7, 0)));
    }
}
