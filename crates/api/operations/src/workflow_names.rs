//! The names of workflows in inputs and views. Pure.

/// `namespace/name` of a workflow whose name may have a version.
pub fn without_version(workflow: &str) -> &str {
    workflow.split(':').next().unwrap_or_default()
}
