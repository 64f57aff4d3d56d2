//! The replicated state of a site, and the rules by which commands change it. Pure: it has no clock, network or runtime.
//!
//! Each feature has a module with the same parts:
//!
//! | module | contents |
//! |---|---|
//! | the feature's own | Queries. They only read, and each result is one row or has a limit. |
//! | `record` | The stored values. The fields of a released record never change; it grows by [numbered fields](fleet_store::numbered). |
//! | `tables` | The tables, each with its number, and its place in backups and excerpts. |
//! | `command` | The changes that a node may propose. |
//! | `fsm` | The rules that check a command and write its rows. |
//!
//! [`command::Action`] lists all commands, and [`fsm::apply`] passes each to its feature. `fleet-replication` orders the commands, and
//! `fleet-store` keeps the rows. The README of this crate explains how to add a field, a command or a table.

pub mod accounts;
pub mod approvals;
pub mod command;
pub mod documents;
pub mod events;
pub mod fsm;
pub mod graphs;
pub mod jobs;
pub mod maintenance;
pub mod members;
pub mod moves;
pub mod queues;
pub mod retries;
pub mod schedules;
pub mod since;
pub mod site;
pub mod sites;
pub mod state;
pub mod table;
pub mod tables;
pub mod time;
pub mod triggers;
