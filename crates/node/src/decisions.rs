//! What the actors decide: which robot gets a job, when a lease ends, which tick of a schedule starts one.
//!
//! Everything here is pure. It gets the time and the state as arguments, and returns what the actor must do. So the
//! simulation and the property tests run the same code as a node.

pub mod journal_space;
pub mod placement;
pub mod policies;
pub mod queue;
pub mod queue_key;
pub mod quotas;
pub mod retention;
pub mod routing;
pub mod schedules;
pub mod session;
pub mod site_rules;
pub mod suspects;
