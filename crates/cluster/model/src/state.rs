//! The state between jobs: values by namespace and key.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;
