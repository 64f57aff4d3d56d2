//! Diagnostics: the configuration of nodes, the checks of `doctor` about operations, and the data for support bundles.
//!
//! `config` treats the configuration as a generic document, so a new section needs no code here. `service` asks single
//! nodes and needs no leader. The crate stores nothing and has no background task.

pub mod checks;
pub mod comparison;
pub mod config;
mod service;

pub use service::{DiagnosticsService, LocalNode};
