//! Who may do what: keys, users, roles, policies and grants, and the audit log.

pub mod audit;
pub mod grants;
pub mod keys;
pub mod policies;
pub mod users;
pub mod views;
