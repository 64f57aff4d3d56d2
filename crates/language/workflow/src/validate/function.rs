//! Checks that functions end: no function may call itself, directly or through others, and calls may only be nested to
//! a limited depth.

use std::collections::{BTreeMap, BTreeSet};

use crate::dsl::Workflow;
use crate::dsl::reader::Reader;
use crate::source::{Node, pointer_join};

/// Maximum depth of nested function calls. Each level makes the paths of the effects inside longer.
const NESTED_MAX: usize = 16;

/// Reports every function that calls itself or is nested too deeply.
pub(super) fn check(root: &Node, workflow: &Workflow, reader: &mut Reader) {
    let functions = &workflow.components.functions;
    let mut left: BTreeMap<&str, BTreeSet<&str>> =
        functions.iter().map(|(name, task)| (name.as_str(), workflow.called_by(task))).collect();
    for _ in 0..NESTED_MAX {
        let known: BTreeSet<&str> = left.keys().copied().collect();
        left.retain(|_, called| !called.is_disjoint(&known));
    }
    let nodes = root.get("use").and_then(|components| components.get("functions"));
    for name in left.into_keys() {
        let Some(node) = nodes.and_then(|functions| functions.get(name)) else { continue };
        // A running job may see this text, and a replay must repeat it: it never changes.
        let message = format!("`{name}` calls itself, or functions that call others more than {NESTED_MAX} deep");
        reader.problem_at(pointer_join("/use/functions", name), node.position, message);
    }
}
