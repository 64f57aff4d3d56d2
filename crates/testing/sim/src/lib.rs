//! Test support: seeded randomness, virtual time, and a network, disks and clocks with faults; also a runner for many
//! seeds. This crate never ships and does not know what it simulates.

pub mod clocks;
pub mod disk;
pub mod event_log;
pub mod event_queue;
pub mod network;
pub mod random;
pub mod runner;

pub use clocks::Clocks;
pub use disk::{Disk, DiskError};
pub use event_log::EventLog;
pub use event_queue::EventQueue;
pub use network::{Network, NetworkConditions};
pub use random::Random;
pub use runner::{TestSize, for_each_seed};
