//! The site itself: its founding, its leaders, its gate and its counters.

pub(crate) mod fsm;
pub mod record;
pub mod tables;
