//! Finds the workflow in a file. It is the whole file, or a part of a project template.

use fleet_workflow::source::Node;

use super::report::Place;

const TEMPLATE_KEY: &str = "base_workflow";

pub(super) struct Source<'a> {
    pub(super) workflow: &'a Node,
    /// The place of the workflow.
    pub(super) place: Place,
    /// The whole file, if it is a template.
    pub(super) template: Option<&'a Node>,
}

impl<'a> Source<'a> {
    pub(super) fn of(root: &'a Node) -> Self {
        let place = Place::root(root);
        match root.get(TEMPLATE_KEY).filter(|_| is_template(root)) {
            Some(workflow) => Self { workflow, place: place.child(TEMPLATE_KEY, workflow), template: Some(root) },
            None => Self { workflow: root, place, template: None },
        }
    }
}

/// Whether a file is a project template.
pub(crate) fn is_template(root: &Node) -> bool {
    root.get("nodes").is_none() && root.get(TEMPLATE_KEY).is_some()
}
