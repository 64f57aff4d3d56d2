//! All supported node types.

use super::control::{self, Action};
use super::node::Node;
use super::step::Outcome;
use super::{data, nodes};

/// The meaning of a node for the control flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Plain,
    Start,
    Comment,
    Reroute,
    /// `If` and `Switch`.
    Branch,
    Loop,
    LoopEnd,
    Break,
    Continue,
    Try,
    Catch,
    Finally,
    Retry,
    RetryEnd,
    Fork,
    Join,
    /// Stands for a control port with several connections. Its targets run one after another.
    Fan,
}

impl Role {
    /// Whether the node only ends an iteration or a loop.
    pub(super) fn is_jump(self) -> bool {
        matches!(self, Self::LoopEnd | Self::Break | Self::Continue)
    }
}

/// The function that converts a node.
#[derive(Clone, Copy, Debug)]
pub(super) enum Conversion {
    /// The node has no task.
    Pass,
    Step(fn(&Node<'_>) -> Outcome),
    Control(fn(&Node<'_>) -> Result<Action, String>),
}

fn all() -> impl Iterator<Item = (&'static str, Role, Conversion)> {
    let steps = nodes::TABLES.iter().chain(data::TABLES).copied().flatten();
    control::TYPES.iter().copied().chain(steps.map(|(names, step)| (*names, Role::Plain, Conversion::Step(*step))))
}

/// The supported node types: for each, its name and its aliases.
pub fn node_types() -> Vec<Vec<&'static str>> {
    all().map(|(names, ..)| names.split_whitespace().collect()).collect()
}

/// The type of this name. Files differ in case, in the suffix `Node`, and in the prefix `Visual` of the editor.
pub(super) fn find(name: &str) -> Option<(&'static str, Role, Conversion)> {
    let stem = stem(name);
    let is_named = |names: &str| names.split(' ').any(|own| own.trim_end_matches("Node").eq_ignore_ascii_case(stem));
    all()
        .find(|(names, ..)| is_named(names))
        .map(|(names, role, conversion)| (names.split(' ').next().unwrap_or(names), role, conversion))
}

/// The name of a type without its prefix and suffix.
pub(super) fn stem(name: &str) -> &str {
    name.trim_start_matches("Visual").trim_end_matches("Node")
}
