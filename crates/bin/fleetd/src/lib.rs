//! The daemon: it reads the configuration, wires the parts of a node together, and starts and stops them in order.
//!
//! This crate makes no decisions. Scheduling, leadership and job execution are decided in the crates below.

pub mod cli;
pub mod command;
pub mod config;
pub mod daemon;
pub mod demo;
mod platform;
mod probe;
pub mod telemetry;
mod terminal;
