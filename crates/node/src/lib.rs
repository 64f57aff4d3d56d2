//! The actors of one node and the pure decisions behind them: sessions and leases, placement, executions, and the
//! handle for the daemon.
//!
//! This crate has no transport, configuration file or environment access: the daemon implements [`ports`]. Its public
//! interface exposes no actor references.

pub mod actor_mesh;
mod actors;
pub mod catalog;
pub mod decisions;
mod error;
pub mod execution;
mod group;
mod handle;
pub mod ports;
pub mod robot_stream;
pub mod site_link;
#[cfg(test)]
mod test_spec;
mod watch;

pub use actors::courier::{
    BatchResult, BatchSender, ComposedBatch, CourierServer, JITTER_MAX, PeerSchedule, QueueScan, QueueScanResult,
    ScanPosition, find_moves,
};
pub use actors::robot::RobotObservation;
pub use actors::scheduler::{LeaderState, LinkServer, RobotConnections, SchedulerObservation, WorkOrder};
pub use error::Error;
pub use group::SiteGroup;
pub use handle::{JobAction, JobRequest, Node, NodeConfig, NodeObservation, NodePorts};
pub use watch::{Interest, JobChanges};
