//! Converts CasareRPA graphs.

use fleet_workflow::Problem;
use fleet_workflow::source::Tree;

use crate::{Converted, finding};

/// The supported node types: for each, its name and its aliases.
pub fn node_types() -> Vec<Vec<&'static str>> {
    Vec::new()
}

pub(crate) fn convert(tree: &Tree) -> Result<Converted, Vec<Problem>> {
    Err(vec![finding::error("", tree.root.position, "this version cannot import CasareRPA graphs")])
}
