//! Queries about graphs.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use fleet_store::{Error, StateRead};

use crate::graphs::record::{Commit, Graph, GraphChange, GraphEvent, GraphTotals};
use crate::graphs::tables::{GRAPH_EVENTS, GRAPH_TOTALS, GRAPHS};

/// What all graphs have together.
pub fn totals(state: &impl StateRead) -> Result<GraphTotals, Error> {
    Ok(state.get(&GRAPH_TOTALS, &())?.unwrap_or_default())
}

/// The graph called `name`.
pub fn graph(state: &impl StateRead, name: &str) -> Result<Option<Graph>, Error> {
    state.get(&GRAPHS, &name.to_owned())
}

/// The commit at `position` in the graph `number`, and its event. Other rows refer to it, so it must exist.
pub fn commit(state: &impl StateRead, number: u64, position: u64) -> Result<(Commit, GraphEvent), Error> {
    match state.get(&GRAPH_EVENTS, &(number, position))? {
        Some(event @ GraphEvent { change: GraphChange::Commit(commit), .. }) => Ok((commit, event)),
        _ => Err(Error::corrupt("graph", format!("the commit at position {position} is missing"))),
    }
}
