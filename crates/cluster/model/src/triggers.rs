//! Queries about triggers and the files that they have reported.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use std::collections::BTreeMap;

use fleet_core::limits::{TRIGGER_FILES_MAX, TRIGGERS_MAX};
use fleet_core::{Digest, NodeId};
use fleet_store::{Error, StateRead, StateTransaction};

use crate::triggers::record::poll::{PollPosition, PollProgress};
use crate::triggers::record::{SeenFile, Trigger};
use crate::triggers::tables::{POLL_POSITIONS, POLLS, SEEN_FILES, TRIGGERS};

/// The owner of the files that the nodes of a site had reported before it was restored.
const RESTORED: NodeId = NodeId::from_bytes([u8::MAX; 16]);

/// The trigger with this name.
pub fn trigger(state: &impl StateRead, name: &str) -> Result<Option<Trigger>, Error> {
    state.get(&TRIGGERS, &name.to_owned())
}

/// All triggers, by name.
pub fn all(state: &impl StateRead) -> Result<Vec<(String, Trigger)>, Error> {
    state.scan(&TRIGGERS, &(), None, usize::try_from(TRIGGERS_MAX).unwrap_or(usize::MAX))
}

/// The progress of the polling trigger with this id.
pub fn poll_progress(state: &impl StateRead, trigger: u128) -> Result<PollProgress, Error> {
    Ok(state.get(&POLLS, &trigger)?.unwrap_or_default())
}

/// The position of the polling trigger with this id.
pub fn poll_position(state: &impl StateRead, trigger: u128) -> Result<PollPosition, Error> {
    Ok(state.get(&POLL_POSITIONS, &trigger)?.unwrap_or_default().0)
}

/// The files that the trigger `name` has reported, by the digest of their paths. `node` is zeros for a shared directory.
pub fn seen_files(state: &impl StateRead, name: &str, node: NodeId) -> Result<BTreeMap<Digest, SeenFile>, Error> {
    let Some(trigger) = trigger(state, name)? else { return Ok(BTreeMap::new()) };
    let rows = state.scan(&SEEN_FILES, &(trigger.id, node), None, TRIGGER_FILES_MAX)?;
    Ok(rows.into_iter().map(|((_, _, path), file)| (path, file)).collect())
}

/// The row that says that a node before a restore has reported `file` at the `path`. It names no node, because the new machines
/// have new ids. Several old ones may have had the path, so its digest covers size and time.
pub fn restored_row(trigger: u128, path: Digest, file: SeenFile) -> (u128, NodeId, Digest) {
    let bytes = [path.0.as_slice(), &file.bytes.to_be_bytes(), &file.modified_ms.to_be_bytes()].concat();
    (trigger, RESTORED, Digest::of(&bytes))
}

/// Keeps the reported files of all nodes for their successors, before a restore removes these nodes.
pub fn bequeath_files(state: &mut StateTransaction<'_>) -> Result<(), Error> {
    for (_, trigger) in all(state)? {
        let mut after = None;
        while let Some((row @ (_, node, path), file)) = state.scan(&SEEN_FILES, &trigger.id, after.as_ref(), 1)?.pop() {
            if node != RESTORED && node != NodeId::default() {
                state.put(&SEEN_FILES, &restored_row(trigger.id, path, file), &file)?;
            }
            after = Some(row);
        }
    }
    Ok(())
}
