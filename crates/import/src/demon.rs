//! Converts Demon rituals.

use fleet_workflow::Problem;
use fleet_workflow::source::Node;

use crate::{Converted, finding};

pub(crate) fn convert(root: &Node) -> Result<Converted, Vec<Problem>> {
    Err(vec![finding::error("", root.position, "this version cannot import Demon rituals")])
}
