//! Resources and history of a site: health, gauges, reports, slow steps and event streams.
//!
//! Every node observes the site from its own copy of the log, so its figures survive a change of the leader and need none.
//! Only the leader stores them.

pub mod durations;
mod gauges;
pub mod history;
pub mod machine;
mod observer;
pub mod performance;
mod runs;
mod scope;
mod service;
mod streams;

pub use runs::lines::PERFORMANCE_TARGET;
pub use service::{Credentials, Member, Monitor, Surroundings, install};
