//! Trees of jobs. A *root* is a job without a parent, and its tree has all jobs below it, awaited or not.

use fleet_core::JobId;

/// The row of a tree, by the id of its root. The jobs of a chain share the id of the first one.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Tree {
    /// Number of jobs below the root that have not ended.
    #[prost(uint64, tag = "1")]
    pub unfinished: u64,
    /// The highest such number since it was last zero.
    #[prost(uint64, tag = "2")]
    pub peak: u64,
    /// Whether an operator has cancelled the tree.
    #[prost(bool, tag = "3")]
    pub is_cancelled: bool,
}

impl Tree {
    /// Whether a limit of `unfinished_max` keeps one of its jobs from starting a child job.
    ///
    /// A workflow that starts itself would refill every free place. So a tree that has reached the limit grows only at its top: at
    /// the root and at the children of that.
    pub fn is_full(&self, unfinished_max: u64, is_for_top: bool) -> bool {
        (if is_for_top { self.unfinished } else { self.peak }) >= unfinished_max
    }
}

/// The row of a job below a root. A successor inherits it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct TreeMember {
    #[prost(bytes = "vec", tag = "1")]
    root: Vec<u8>,
    /// Its position among the unfinished jobs of the tree: the number of the job that its parent has started.
    #[prost(uint64, tag = "2")]
    pub place: u64,
    /// Whether a cleanup has started it or a job above it. Only a forced cancellation of the tree stops it.
    #[prost(bool, tag = "3")]
    pub is_of_cleanup: bool,
}

impl TreeMember {
    /// A member of the tree of `root`.
    pub fn new(root: JobId, place: u64, is_of_cleanup: bool) -> Self {
        Self { root: root.as_bytes().to_vec(), place, is_of_cleanup }
    }

    /// The id of its root.
    pub fn root(&self) -> JobId {
        JobId::from_slice(&self.root).unwrap_or_default()
    }
}

/// The progress of the cancellation of a tree, which may need several log entries.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct TreeCancellation {
    /// The members up to this place are done.
    #[prost(uint64, tag = "1")]
    pub after: u64,
    /// Whether it skips cleanups.
    #[prost(bool, tag = "2")]
    pub is_forced: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tree_that_was_full_grows_only_at_its_top() {
        let growth = |unfinished, peak| {
            [true, false].map(|is_for_top| !Tree { unfinished, peak, is_cancelled: false }.is_full(10, is_for_top))
        };
        assert_eq!(growth(9, 9), [true, true]);
        assert_eq!(growth(10, 10), [false, false]);
        assert_eq!(growth(3, 10), [true, false]);
    }
}
