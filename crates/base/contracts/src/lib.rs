//! The JSON that Fleet emits for other programs, as types: events, result envelopes and the parts of graphs. Pure.
//!
//! Invariant: code that emits such JSON builds it from these types, and the [`bundle`] is generated from them. So the published
//! schemas cannot differ from what is sent.

pub mod bundle;
pub mod cloud;
pub mod envelope;
pub mod graph;
pub mod runs;

/// The stream with the [events of runs](runs::RunEvent).
pub const RITUAL_EVENTS: &str = "RITUAL_EVENTS";
/// The stream with the [events of graphs](graph::GraphEvent).
pub const GRAPH_COMMITS: &str = "GRAPH_COMMITS";
/// The stream with those of them that have set the current tags.
pub const GRAPH_TAGS: &str = "GRAPH_TAGS";
/// The streams of Demon.
pub const NAMED_STREAMS: [&str; 3] = [RITUAL_EVENTS, GRAPH_COMMITS, GRAPH_TAGS];
