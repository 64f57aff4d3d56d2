//! Queries about the site's time and its patience.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use fleet_store::{Error, StateRead};

use crate::time::record::{CountedTime, Patience, Timeline};
use crate::time::tables::{COUNTED_TIME, PATIENCE, TIMELINE};

/// The site's record of time; `None` until all its nodes know it.
pub fn timeline(state: &impl StateRead) -> Result<Option<Timeline>, Error> {
    state.get(&TIMELINE, &())
}

/// The ages of rows. Without a timeline, no row has an age.
pub fn counted(state: &impl StateRead) -> Result<CountedTime, Error> {
    Ok(state.get(&COUNTED_TIME, &())?.unwrap_or_default())
}

/// The site's patience.
pub fn patience(state: &impl StateRead) -> Result<Patience, Error> {
    Ok(state.get(&PATIENCE, &())?.unwrap_or_default())
}
