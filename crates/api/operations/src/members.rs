//! The members of the fleet: its nodes and sites, their status, and the tokens with which nodes join.

pub mod nodes;
pub mod sites;
pub mod status;
pub mod tokens;
