//! Queries about triggers and the files that they have reported.

use std::collections::BTreeMap;

use fleet_core::limits::{TRIGGER_FILES_MAX, TRIGGERS_MAX};
use fleet_core::{Digest, NodeId};

use super::tables::{SEEN_FILES, TRIGGERS};
use crate::record::{SeenFile, Trigger};
use crate::{Error, StateRead};

/// The trigger with this name.
pub fn trigger(state: &impl StateRead, name: &str) -> Result<Option<Trigger>, Error> {
    state.get(&TRIGGERS, &name.to_owned())
}

/// All triggers, by name.
pub fn all(state: &impl StateRead) -> Result<Vec<(String, Trigger)>, Error> {
    state.scan(&TRIGGERS, &(), None, usize::try_from(TRIGGERS_MAX).unwrap_or(usize::MAX))
}

/// The files that the trigger `name` has reported, by the digest of their paths. `node` is zeros for a shared directory.
pub fn seen_files(state: &impl StateRead, name: &str, node: NodeId) -> Result<BTreeMap<Digest, SeenFile>, Error> {
    let Some(trigger) = trigger(state, name)? else { return Ok(BTreeMap::new()) };
    let rows = state.scan(&SEEN_FILES, &(trigger.id, node), None, TRIGGER_FILES_MAX)?;
    Ok(rows.into_iter().map(|((_, _, path), file)| (path, file)).collect())
}
