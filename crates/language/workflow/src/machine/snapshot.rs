//! Serializes the state of a machine: a version byte, the definition's fingerprint, and JSON.
//!
//! A snapshot avoids the replay of a long journal. It is valid only for the same definition and job, which the caller
//! stores separately.

use std::sync::Arc;

use thiserror::Error;

use super::plan::CompiledWorkflow;
use super::state::State;
use super::{JobContext, Machine};

/// Version of the format.
const SNAPSHOT_VERSION: u8 = 1;

/// The reason a snapshot cannot be used.
#[derive(Debug, Error)]
pub enum SnapshotError {
    /// It has no content.
    #[error("the snapshot is empty")]
    Empty,
    /// It was written in another version of the format.
    #[error("the snapshot has version {0}, this one reads version {SNAPSHOT_VERSION}")]
    Version(u8),
    /// The bytes are damaged.
    #[error("cannot read the snapshot")]
    Damaged(#[source] serde_json::Error),
    /// It belongs to another definition.
    #[error("the snapshot is of another workflow")]
    OtherWorkflow,
}

impl Machine {
    /// Serializes the state.
    pub fn snapshot(&self) -> Result<Vec<u8>, SnapshotError> {
        let mut bytes = vec![SNAPSHOT_VERSION];
        bytes.extend(self.workflow.fingerprint.to_be_bytes());
        serde_json::to_writer(&mut bytes, &self.state).map_err(SnapshotError::Damaged)?;
        Ok(bytes)
    }

    /// Restores a machine from a snapshot. [`Machine::outstanding`] returns its outstanding commands.
    pub fn restore(workflow: Arc<CompiledWorkflow>, context: JobContext, bytes: &[u8]) -> Result<Self, SnapshotError> {
        let (version, body) = bytes.split_first().ok_or(SnapshotError::Empty)?;
        if *version != SNAPSHOT_VERSION {
            return Err(SnapshotError::Version(*version));
        }
        let Some((fingerprint, body)) = body.split_first_chunk::<8>() else {
            return Err(SnapshotError::Empty);
        };
        if u64::from_be_bytes(*fingerprint) != workflow.fingerprint {
            return Err(SnapshotError::OtherWorkflow);
        }
        let state: State = serde_json::from_slice(body).map_err(SnapshotError::Damaged)?;
        let mut machine = Self { state, ..Self::start(workflow, context, &serde_json::Value::Null) };
        if !machine.state.functions.is_empty() {
            machine.join_functions().map_err(|_| SnapshotError::OtherWorkflow)?;
        }
        machine.compile_schemas().map_err(|_| SnapshotError::OtherWorkflow)?;
        Ok(machine)
    }
}
