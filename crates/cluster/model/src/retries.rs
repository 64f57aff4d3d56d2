//! Further attempts of failed jobs, and jobs that continue ended ones.

pub mod attempts;
pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;
