//! The pause of a site for maintenance.

pub(crate) mod fsm;
pub mod pause;
pub mod record;
