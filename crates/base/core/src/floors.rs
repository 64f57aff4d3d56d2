//! The oldest releases with which this one works. Both floors are versions of commands, never texts.
//!
//! Stored data has no floor: what any release has stored opens in every later one. The floors limit only the *programs* that
//! run beside this one, so that no feature needs code for older programs. Each release raises them, and `tests/tidy` then
//! lists the checks that can be deleted.

/// The version of the previous release. All running nodes of a site, and the nodes that a client calls, have at least this one.
pub const FLOOR: u32 = 19;
/// The release that introduced [`FLOOR`], for messages.
pub const FLOOR_RELEASE: &str = "0.5.0";

/// The oldest version of a site with which jobs and workflows are exchanged. It is older, because branches upgrade late.
pub const LINK_FLOOR: u32 = 18;
