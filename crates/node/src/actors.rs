//! The supervision tree of a node. Each actor has a module here.
//!
//! ```text
//! supervisor       restarts a failed child, and gives up if it fails too often
//! ├── scheduler    active on the site's leader: accepts jobs, and assigns them to robots
//! ├── robot        keeps a session with the leader, and runs each assigned job as an execution
//! └── courier      active on the site's leader: moves jobs and results to other sites
//! ```
//!
//! An actor performs effects, and asks [`crate::decisions`] what to do. An [execution](crate::execution) is a plain task
//! of the robot.

pub(crate) mod courier;
pub(crate) mod robot;
pub(crate) mod scheduler;
pub(crate) mod supervisor;
pub(crate) mod tasks;
