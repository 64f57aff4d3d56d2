//! The other sites as this node sees them: links, gossip, and sites that are removed or unknown.

#[cfg(test)]
mod authorities_tests;
pub(super) mod between_sites;
#[cfg(test)]
mod notes_tests;
pub(super) mod removed_sites;
pub(super) mod topics;
pub(super) mod unknown_groups;
