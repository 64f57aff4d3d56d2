//! Diagnostics: the configuration of nodes, and their data for `doctor` and for support bundles.
//!
//! `config` treats the configuration as a generic document, so a new section needs no code here. `service` asks single
//! nodes and needs no leader. The crate stores nothing and has no background task.

pub mod comparison;
pub mod config;
mod service;

pub use service::{DiagnosticsService, LocalNode, install};
