//! Starts the parts of a node in order, and keeps them running.

pub(super) mod capabilities;
mod http_routes;
pub(super) mod job_rights;
pub(super) mod older_members;
pub(super) mod parts;
pub(super) mod process;
pub(super) mod restart_loop;
mod restarts;
pub(super) mod signals;
pub(super) mod started;
pub(super) mod store_version;
mod time_synchronization;
pub(super) mod tool_servers;
mod wal_loss;
pub(super) mod welcome;
