//! Operations with real processes: logs, alerts, secrets, backups, maintenance, upgrades and packages.

mod alerts;
pub(crate) mod backup;
pub(crate) mod connections;
mod credentials;
mod diagnostics;
mod folder_edits;
pub(crate) mod folders;
mod functions;
mod logs;
mod maintenance;
mod monitor;
mod packages;
mod playbooks;
pub(crate) mod polling;
mod secrets;
mod sources;
mod state;
