//! Shared by the suites that run real processes: nodes as child processes, an HTTP recorder, a run's history and its
//! judge.
//!
//! The harness does not link the daemon: it starts the built binary and uses its public protocols.

pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod engine;
pub(crate) mod history;
pub(crate) mod holdings;
pub(crate) mod jobs;
pub(crate) mod judge;
pub(crate) mod node;
mod ports;
pub(crate) mod processes;
pub(crate) mod raw;
pub(crate) mod recorder;
pub(crate) mod seed;
pub(crate) mod services;
pub(crate) mod slow_link;
pub(crate) mod tool;
pub(crate) mod wait;
pub(crate) mod workflows;
