//! The actors of one node and the pure decisions behind them: sessions and leases, placement, executions, and the
//! handle for the daemon.
//!
//! This crate has no transport, configuration file or environment access: the daemon implements [`ports`]. Its public
//! interface exposes no actor references.

pub mod catalog;
mod courier;
mod error;
pub mod execution;
mod group;
mod handle;
pub mod link;
pub mod links;
pub mod placement;
pub mod policies;
pub mod ports;
pub mod queue;
pub mod quotas;
mod reach;
mod robot;
pub mod routing;
mod scheduler;
pub mod schedules;
pub mod session;
pub mod site_link;
pub mod site_rules;
mod supervisor;
mod tasks;
#[cfg(test)]
mod test_spec;
mod watch;

pub use courier::{
    BatchResult, BatchSender, ComposedBatch, CourierServer, JITTER_MAX, PeerSchedule, QueueScan, QueueScanResult,
    ScanPosition, find_moves,
};
pub use error::Error;
pub use group::SiteGroup;
pub use handle::{JobAction, JobRequest, Node, NodeConfig, NodeObservation, NodePorts};
pub use robot::RobotObservation;
pub use scheduler::{LeaderState, LinkServer, RobotConnections, SchedulerObservation, WorkOrder};
pub use watch::JobChanges;
