//! Queries on the replicated state of a group. `tables` declares the tables.
//!
//! These functions only read, from a write transaction or a reader. Only the state machine writes. Each result is one
//! row or has a limit.

pub mod access;
pub mod approvals;
pub mod attempts;
pub mod batches;
pub mod chains;
pub mod children;
pub mod deletions;
pub mod documents;
pub mod events;
pub mod grants;
pub mod graphs;
pub mod index;
pub mod jobs;
pub mod listing;
pub mod members;
pub mod moves;
pub mod pause;
pub mod queue;
pub mod queues;
pub mod reach;
pub mod retention;
pub mod runs;
pub mod schedules;
pub mod sites;
pub mod tables;
pub mod time;
pub mod trees;
pub mod triggers;
