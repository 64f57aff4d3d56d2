//! Nodes that compute values without effects: text, lists, dictionaries, numbers and dates.

use super::node::Node;
use super::step::{NodeType, Outcome, Step};

/// The tables of this module's node types.
pub(super) const TABLES: &[&[NodeType]] = &[&[("ConcatenateNode", concatenate)]];

fn concatenate(node: &Node<'_>) -> Outcome {
    let (first, second) = (node.text("string_1 string1", ""), node.text("string_2 string2", ""));
    Ok(Step::value("result", format!("{first} + {} + {second}", node.text("separator", ""))))
}
