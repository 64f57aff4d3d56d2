//! The tables of graphs.

use fleet_core::Digest;
use fleet_store::Record;

use crate::graphs::record::{
    Graph, GraphDraft, GraphEvent, GraphPosition, GraphTag, GraphTotals, ItemKey, ItemVersion, MutationText,
};
use crate::table::declare_tables;

declare_tables! {
    /// What all graphs have together.
    GRAPH_TOTALS(130, "graph_totals"): () => GraphTotals, backup: All, excerpt: No;
    /// Graphs, by name.
    GRAPHS(131, "graphs"): String => Graph, backup: All, excerpt: No;
    /// Commits and changes of tags, by (graph, position).
    GRAPH_EVENTS(132, "graph_events"): (u64, u64) => GraphEvent, backup: All, excerpt: No;
    /// The graph of each position.
    GRAPH_STREAM(133, "graph_stream"): u64 => GraphPosition, backup: All, excerpt: No;
    /// The positions of commits, by (graph, id).
    GRAPH_COMMIT_IDS(134, "graph_commit_ids"): (u64, Digest) => GraphPosition, backup: All, excerpt: No;
    /// The positions of commits, by (graph, digest of the key of their request).
    GRAPH_COMMIT_KEYS(156, "graph_commit_keys"): (u64, Digest) => GraphPosition, backup: All, excerpt: No;
    /// Mutations, by (graph, position, index).
    GRAPH_MUTATIONS(135, "graph_mutations"): (u64, u64, u32) => MutationText, backup: All, excerpt: No;
    /// The versions of nodes and edges.
    GRAPH_ITEMS(136, "graph_items"): ItemKey => ItemVersion, backup: All, excerpt: No;
    /// The edges that have touched a node at any commit, by (graph, node, edge).
    GRAPH_LINKS(137, "graph_links"): (u64, String, String) => (), backup: All, excerpt: No;
    /// Current tags, by (graph, name).
    GRAPH_TAGS(138, "graph_tags"): (u64, String) => GraphTag, backup: All, excerpt: No;
    /// The graph of each position at which a current tag was set.
    GRAPH_TAG_STREAM(139, "graph_tag_stream"): u64 => GraphPosition, backup: All, excerpt: No;
    /// The first parts of the next commit, by number.
    GRAPH_DRAFTS(140, "graph_drafts"): u32 => GraphDraft, backup: All, excerpt: No;
    /// Deleted graphs that still have rows.
    DELETED_GRAPHS(141, "deleted_graphs"): u64 => (), backup: All, excerpt: No;
}

impl Record for GraphTotals {
    const NAME: &'static str = "totals of graphs";
}

impl Record for Graph {
    const NAME: &'static str = "graph";
}

impl Record for GraphEvent {
    const NAME: &'static str = "event of a graph";
}

impl Record for GraphPosition {
    const NAME: &'static str = "position in a graph";
}

impl Record for MutationText {
    const NAME: &'static str = "mutation";
}

impl Record for ItemVersion {
    const NAME: &'static str = "version of a node or edge";
}

impl Record for GraphTag {
    const NAME: &'static str = "tag of a graph";
}

impl Record for GraphDraft {
    const NAME: &'static str = "draft of a commit";
}
