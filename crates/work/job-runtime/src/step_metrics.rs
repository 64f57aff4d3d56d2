//! Counts the steps of this robot. CasareRPA calls a step a node.

use std::time::Duration;

use fleet_workflow::machine::effect::Effect;
use metrics::{counter, histogram};

/// Counts `effect`, which `took` this long.
pub(crate) fn count(effect: &Effect, took: Duration) {
    let kind = match effect.without_secrets() {
        Effect::Http(_) => "http",
        Effect::Grpc(_) => "grpc",
        Effect::Mcp(_) | Effect::Tool(_) => "tool",
        Effect::A2a(_) => "a2a",
        Effect::Process(_) => "process",
        Effect::Message(_) => "message",
        _ => "other",
    };
    counter!("casare_nodes_executed_total", "type" => kind).increment(1);
    histogram!("casare_node_duration_seconds", "type" => kind).record(took);
}
