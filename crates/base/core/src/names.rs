//! The reserved names, and the rule for the names of objects, on which crates of different layers must agree.

/// A header in every HTTP request of a node's jobs. Nodes give such requests no right for coming from their own machine.
pub const JOB_HEADER: &str = "fleet-job-request";

/// The namespace of playbooks. Only its workflows may call built-in functions, and only operators may write them. So an
/// operator never runs another person's calls.
pub const PLAYBOOKS_NAMESPACE: &str = "fleet";

/// The end of the version with which the designer runs a file. Such jobs do not count in the figures of their workflow.
pub const TEST_SUFFIX: &str = "-designer-test";

/// Longest name of a queue or trigger, bytes.
pub const NAME_BYTES_MAX: usize = 63;

/// Whether `name` can be the name of a queue or trigger. On the command line, `-x` would be a flag, and in an address, `..`
/// would be another path.
pub fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_.".contains(&byte);
    let begins_well = name.starts_with(|first: char| first.is_ascii_alphanumeric());
    begins_well && name.len() <= NAME_BYTES_MAX && name.bytes().all(is_allowed)
}
