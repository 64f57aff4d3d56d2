//! API keys, users, roles, policies, grants and the audit log.

pub mod access;
pub mod command;
pub(crate) mod fsm;
pub mod grants;
pub mod record;
pub mod tables;
