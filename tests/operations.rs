//! Operations with real processes: logs, alerts, secrets, backups, maintenance, upgrades and packages.

mod backup;
mod logs;
mod monitor;
mod packages;
