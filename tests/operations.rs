//! Operations with real processes: logs, alerts, secrets, backups, maintenance, upgrades and packages.

mod alerts;
mod backup;
mod diagnostics;
mod functions;
mod logs;
mod maintenance;
mod monitor;
mod packages;
mod playbooks;
mod secrets;
