//! The scheduler runs on every node and is active on the site's leader.
//!
//! It assigns queued jobs to robots, keeps the robots' sessions, releases the jobs of lost robots, stops jobs and fires
//! timers. Its decisions are in [`crate::decisions::session::LeaderSessions`], [`crate::decisions::placement`] and [`crate::decisions::queue`]. The
//! applied state is authoritative: every action is a proposal that the state machine checks.

pub(crate) mod actor;
mod assignment;
mod keys;
mod leader_state;
mod retention;
mod robot_connections;
pub(crate) mod schedules;
mod server;
mod work_stream;

pub use actor::SchedulerObservation;
pub use leader_state::LeaderState;
pub use robot_connections::{RobotConnections, WorkOrder};
pub use server::LinkServer;
