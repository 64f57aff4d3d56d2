//! Serializes the state of a machine: a version byte, the definition's fingerprint, a line of JSON, and the packed values.
//!
//! A snapshot avoids the replay of a long journal. It is valid only for the same definition and job, which the caller
//! stores separately.

use std::sync::Arc;

use thiserror::Error;

use super::command::Command;
use super::plan::CompiledWorkflow;
use super::state::State;
use super::{JobContext, Machine};
use crate::expr::Val;
use crate::expr::val::packing::{Packer, Unpacker};

/// Version of the format. Journals have snapshots, so raise it when the state changes its meaning.
const SNAPSHOT_VERSION: u8 = 2;
/// Largest outstanding request in a snapshot, bytes of JSON.
const REQUEST_BYTES_MAX: usize = 2 * 1024 * 1024;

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
    /// Its values are damaged.
    #[error("cannot read the values of the snapshot")]
    Values,
    /// An outstanding request is too large to be copied, or JSON cannot express it exactly, such as a body of `null`.
    #[error("an outstanding request does not fit into a snapshot")]
    Request,
    /// The workflow is written as code. Its process needs all results, so a snapshot would save nothing.
    #[error("a job with code has no snapshots")]
    Code,
    /// The job cleans up, and so ends soon.
    #[error("a job that cleans up has no snapshots")]
    Cleanup,
    /// It belongs to another definition.
    #[error("the snapshot is of another workflow")]
    OtherWorkflow,
}

impl Machine {
    /// Serializes the state.
    pub fn snapshot(&self) -> Result<Vec<u8>, SnapshotError> {
        if self.workflow.has_code() {
            return Err(SnapshotError::Code);
        }
        if self.state.cancellation.is_some() {
            return Err(SnapshotError::Cleanup);
        }
        let mut bytes = vec![SNAPSHOT_VERSION];
        bytes.extend(self.workflow.fingerprint.to_be_bytes());
        for waiting in self.state.waiting.values() {
            let json = serde_json::to_vec(&waiting.command).map_err(SnapshotError::Damaged)?;
            if json.len() > REQUEST_BYTES_MAX
                || serde_json::from_slice::<Command>(&json).ok().as_ref() != Some(&waiting.command)
            {
                return Err(SnapshotError::Request);
            }
        }
        let mut state = self.state.clone();
        let values: Vec<Val> = state.values_mut().into_iter().map(std::mem::take).collect();
        serde_json::to_writer(&mut bytes, &state).map_err(SnapshotError::Damaged)?;
        bytes.push(b'\n');
        let mut packer = Packer::default();
        values.iter().for_each(|value| packer.value(value));
        bytes.append(&mut packer.bytes);
        Ok(bytes)
    }

    /// This machine with the state in a snapshot of the same job.
    pub fn restored(&self, bytes: &[u8]) -> Result<Self, SnapshotError> {
        Self::restore(Arc::clone(&self.workflow), self.context.clone(), bytes)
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
        let mut parts = body.splitn(2, |byte| *byte == b'\n');
        let mut state: State =
            serde_json::from_slice(parts.next().unwrap_or_default()).map_err(SnapshotError::Damaged)?;
        let mut unpacker = Unpacker::new(parts.next().unwrap_or_default());
        for value in state.values_mut() {
            *value = unpacker.value().ok_or(SnapshotError::Values)?;
        }
        if !unpacker.is_empty() {
            return Err(SnapshotError::Values);
        }
        let mut machine = Self { state, ..Self::start(workflow, context, &serde_json::Value::Null) };
        if !machine.state.functions.is_empty() {
            machine.join_functions().map_err(|_| SnapshotError::OtherWorkflow)?;
        }
        machine.compile_schemas().map_err(|_| SnapshotError::OtherWorkflow)?;
        Ok(machine)
    }
}
