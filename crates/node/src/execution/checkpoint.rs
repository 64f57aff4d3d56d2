//! Checkpoints: records with the state of a job, so that a replay need not begin with the first record.
//!
//! A checkpoint is only a shortcut. If it is missing or cannot be read, the earlier records give the same state. The distance
//! between two of them grows with their size, so that they never take more than a fixed share of the work.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::Timestamp;
use fleet_core::limits::EFFECT_RESULT_BYTES_MAX;
use fleet_store::Payload;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::Event;
use serde::{Deserialize, Serialize};

/// The least work between two checkpoints, in bytes of records.
const DISTANCE_MIN: u64 = 8 * 1024 * 1024;
/// The work of replaying any record, in the same unit.
const WORK_PER_RECORD: u64 = 1024;
/// The work of one step of an expression, in the same unit.
const WORK_PER_STEP: u64 = 8;
/// Largest state before its compression, bytes.
const STATE_BYTES_MAX: usize = 4 * EFFECT_RESULT_BYTES_MAX;
/// The fastest level of deflate.
const COMPRESSION: u8 = 1;

/// What a replay knows after the records before a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The snapshot of the interpreter.
    pub machine: Payload,
    /// See [`super::EffectStart::earlier_runs`].
    pub earlier_runs: BTreeMap<EffectPath, u32>,
}

impl Checkpoint {
    /// Its event, unless that is too large for a record.
    pub(super) fn event(&self, now: Timestamp) -> Option<Event> {
        let plain = postcard::to_vec(self).ok().filter(|plain| plain.len() <= STATE_BYTES_MAX)?;
        let state = STANDARD.encode(miniz_oxide::deflate::compress_to_vec(&plain, COMPRESSION));
        (state.len() <= EFFECT_RESULT_BYTES_MAX).then_some(Event::Checkpoint { at_ms: now.0, state })
    }

    /// The checkpoint in `event`, if it is one that this program can read.
    pub(super) fn of(event: &Event) -> Option<Self> {
        let Event::Checkpoint { state, .. } = event else { return None };
        let compressed = STANDARD.decode(state).ok()?;
        postcard::from_bytes(&miniz_oxide::inflate::decompress_to_vec_with_limit(&compressed, STATE_BYTES_MAX).ok()?)
            .ok()
    }
}

/// Decides when the next checkpoint is due.
#[derive(Debug)]
pub(super) struct Pace {
    work: u64,
    expression_steps: u64,
    distance: u64,
}

impl Default for Pace {
    fn default() -> Self {
        Self { work: 0, expression_steps: 0, distance: DISTANCE_MIN }
    }
}

impl Pace {
    /// A record of `bytes` was written or replayed.
    pub(super) fn add(&mut self, bytes: u64) {
        self.work = self.work.saturating_add(bytes + WORK_PER_RECORD);
    }

    pub(super) fn is_due(&self) -> bool {
        self.work >= self.distance
    }

    /// Expressions have taken this many `steps`.
    pub(super) fn add_steps(&mut self, steps: u64) {
        self.expression_steps = self.expression_steps.saturating_add(steps);
    }

    /// Whether the end of the job is worth a checkpoint. Expressions count only here, or a long loop that computes much and journals
    /// little would fill its journal with checkpoints.
    pub(super) fn is_due_at_end(&self) -> bool {
        self.work.saturating_add(self.expression_steps.saturating_mul(WORK_PER_STEP)) >= self.distance
    }

    /// A state of `bytes` was saved, restored, or found too large.
    pub(super) fn restart(&mut self, bytes: usize) {
        *self = Self { work: 0, expression_steps: 0, distance: DISTANCE_MIN.max(4 * bytes as u64) };
    }
}
