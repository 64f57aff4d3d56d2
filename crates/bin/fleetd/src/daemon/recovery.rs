//! Brings a site back after it has lost its majority or all of its nodes.

pub(super) mod lost_majority;
pub(super) mod rejoin;
pub(super) mod restoring;
