//! Versioned graphs. This crate does not interpret their mutations.
//!
//! Every commit and every change of a tag has a *position*, which is unique in the site. The commits of a graph form a tree,
//! which is divided into *lines*: a commit continues the line of its parent if it is its first child, and else begins a new one.
//! So the ancestors of a commit are a few ranges of lines, and a version of a node or edge can be tested against them without a
//! replay.

use fleet_core::{Digest, Timestamp};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

/// What all graphs of a site have together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphTotals {
    /// The last position that was used.
    pub position: u64,
    /// The number of graphs.
    pub graphs: u64,
    /// Their contents.
    pub size: GraphSize,
}

/// The contents of one graph or of all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphSize {
    /// Commits and changes of tags.
    pub events: u64,
    /// Commits.
    pub commits: u64,
    /// Current tags.
    pub tags: u64,
    /// Bytes of mutations.
    pub bytes: u64,
}

/// A graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Graph {
    /// The position of its first commit. All its other rows have it in their keys.
    pub number: u64,
    /// Its newest commit.
    pub newest: CommitPlace,
    /// Its last change.
    pub changed_at: Timestamp,
    /// Its contents.
    pub size: GraphSize,
}

/// A commit, and where it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitPlace {
    /// Its position.
    pub position: u64,
    /// Its id.
    pub id: Digest,
}

/// A commit or a change of a tag.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphEvent {
    /// The name of the graph.
    pub graph: String,
    /// Its time.
    pub at: Timestamp,
    /// Its author, as in the audit log.
    pub by: String,
    /// What happened.
    pub change: GraphChange,
}

/// What happened to a graph.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GraphChange {
    /// It got a commit.
    Commit(Commit),
    /// A tag was set or deleted.
    Tag {
        /// The tag.
        name: String,
        /// Its commit before.
        before: Option<Digest>,
        /// Its commit afterwards.
        after: Option<Digest>,
    },
}

/// A commit without its mutations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// Its id.
    pub id: Digest,
    /// The commit that it continues.
    pub parent: Option<CommitPlace>,
    /// Whether its author has named no parent, so that its id was computed without one.
    pub is_parent_implied: bool,
    /// The position of the first commit of its line.
    pub line: u64,
    /// Whether a later commit continues its line.
    pub is_continued: bool,
    /// The number of its mutations.
    pub mutations: u32,
}

/// The current value of a tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphTag {
    /// Its commit.
    pub commit: CommitPlace,
    /// The position of its last change.
    pub position: u64,
    /// The time of that change.
    pub at: Timestamp,
}

/// The position of a commit, or the number of a graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphPosition(pub u64);

/// What has versions in a graph. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ItemKind {
    /// A node.
    Node = 0,
    /// An edge.
    Edge = 1,
    /// The removal of a node. It ends the edges of that node from earlier commits, which get no row for that.
    Removal = 2,
}

/// The graph and the [`ItemKind`], the id, and the position of the commit.
pub type ItemKey = ((u64, u8), String, u64);

/// An item as one commit has left it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ItemVersion {
    /// The line of the commit.
    pub line: u64,
    /// The index of the mutation that has its content; `None` if it is absent.
    pub mutation: Option<u32>,
    /// The nodes of an edge that is present.
    pub ends: Option<(String, String)>,
}

/// A mutation as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MutationText(pub Payload);

/// A mutation with those of its effects that no later mutation of its commit replaces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphMutation {
    /// The mutation.
    pub text: MutationText,
    /// Its effects.
    pub effects: Vec<ItemEffect>,
}

/// The effect of a commit on one item.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ItemEffect {
    /// The kind of the item.
    pub kind: ItemKind,
    /// Its id.
    pub id: String,
    /// Whether it exists afterwards.
    pub is_present: bool,
    /// The nodes of an edge that is present.
    pub ends: Option<(String, String)>,
}

/// Mutations of a commit that does not fit into one log entry. They have no effect before that commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GraphDraft {
    /// Identifies the attempt to commit.
    pub attempt: u128,
    /// The mutations.
    pub mutations: Vec<GraphMutation>,
}
