//! The reserved names on which crates of different layers must agree.

/// A header in every HTTP request of a node's jobs. Nodes give such requests no right for coming from their own machine.
pub const JOB_HEADER: &str = "fleet-job-request";

/// The namespace of playbooks. Only its workflows may call built-in functions, and only operators may write them. So an
/// operator never runs another person's calls.
pub const PLAYBOOKS_NAMESPACE: &str = "fleet";

/// The end of the version with which the designer runs a file. Such jobs do not count in the figures of their workflow.
pub const TEST_SUFFIX: &str = "-test";
