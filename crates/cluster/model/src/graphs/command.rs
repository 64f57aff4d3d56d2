//! The commands about graphs.

use fleet_core::Digest;
use serde::{Deserialize, Serialize};

use crate::graphs::record::{CommitPlace, GraphDraft, GraphMutation};

/// A command about graphs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GraphCommand {
    /// Keeps a part of the mutations of the next commit. The part 0 replaces all that were kept.
    Draft {
        /// The number of the part.
        part: u32,
        /// Its content.
        draft: GraphDraft,
    },
    /// Changes a graph, unless any graph has changed since its proposer has decided.
    Change {
        /// The last position that the proposer has read.
        after: u64,
        /// The name of the graph.
        graph: String,
        /// The author.
        by: String,
        /// The change.
        edit: GraphEdit,
    },
    /// Deletes some rows of deleted graphs.
    Purge,
    /// The same as [`GraphCommand::Change`], and notes the key of its request.
    ChangeOnce {
        /// The last position that the proposer has read.
        after: u64,
        /// The name of the graph.
        graph: String,
        /// The author.
        by: String,
        /// The change.
        edit: GraphEdit,
        /// The digest of the key.
        key: Digest,
    },
}

/// A change of a graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GraphEdit {
    /// Adds a commit. The first one creates the graph.
    Commit {
        /// Its id.
        id: Digest,
        /// The commit that it continues.
        parent: Option<CommitPlace>,
        /// Whether its id was computed without that parent.
        is_parent_implied: bool,
        /// The attempt and the number of the parts that have its first mutations.
        drafted: (u128, u32),
        /// Its other mutations.
        mutations: Vec<GraphMutation>,
    },
    /// Sets or deletes a tag.
    Tag {
        /// The tag.
        name: String,
        /// Its commit; `None` deletes it.
        commit: Option<CommitPlace>,
    },
    /// Deletes the graph. [`GraphCommand::Purge`] frees its space.
    Delete,
}
