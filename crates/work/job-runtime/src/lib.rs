//! The parts of a node that run workflows: they check workflow files, compile definitions, run effects, and store the
//! output of processes and the files and folders of jobs.
//!
//! Decisions about jobs are made in `fleet-node`; the effects themselves are in `fleet-effects`.

mod effects;
mod intake;
mod interpreter;
pub mod job_files;
pub mod job_folders;
pub mod job_logs;
mod step_metrics;
mod workflows;

pub use effects::EffectsPort;
pub use fleet_effects::JsonClient;
pub use intake::{Intake, Targets, describe};
pub use interpreter::InterpreterPort;
pub use job_files::JobFiles;
pub use job_folders::JobFolders;
pub use job_logs::JobLogs;
pub use workflows::Workflows;
