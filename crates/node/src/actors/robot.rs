//! The robot of a node: keeps its session with the leader and runs the assigned jobs in its slots.
//!
//! [`crate::decisions::session::RobotSession`] and the state of each execution make the decisions; this module carries them out.

pub(crate) mod actor;
mod jobs;
mod link;
mod lost_leases;
mod open_steps;
mod undelivered_journals;

pub use actor::RobotObservation;
