//! Maintenance of a site: its pause, its time and patience, and the restart, isolation and verification of its nodes.
//!
//! The state machine enforces a pause, and the group takes leadership and vote from an isolated node. This crate checks the
//! requests and stores their intent.

mod nodes;
mod pause;
mod platform;
mod program;
mod restart;
mod service;
mod timing;

pub use platform::{HAS_PARENT_VARIABLE, RESTART_CODE};
pub use program::Program;
pub use restart::restart_on_request;
pub use service::{MaintenanceService, Replicas, install};
