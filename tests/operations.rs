//! Operations with real processes: logs, alerts, secrets, backups, maintenance, upgrades and packages.

mod alerts;
pub(crate) mod backup;
mod credentials;
mod diagnostics;
mod functions;
mod logs;
mod maintenance;
mod monitor;
mod packages;
mod playbooks;
mod secrets;
mod sources;
