//! `fleetd demo`: starts three nodes and a workflow, kills the node that runs it, and shows that another finishes the
//! job. `fleetd dev`: nodes that run until Ctrl-C.
//!
//! The demo checks the fleet independently: its own HTTP recorder counts the runs of each step by `Idempotency-Key`.

mod dev;
mod processes;
mod recorder;
mod report;
mod story;

pub use dev::run_dev;
pub use story::run_demo;
