//! Operations with real processes: logs, alerts, secrets, backups, maintenance, upgrades and packages.

mod logs;
mod packages;
