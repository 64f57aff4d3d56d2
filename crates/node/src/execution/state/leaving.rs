//! A job leaves a robot that is drained or stops: between two steps, so that no step is interrupted or repeated.
//!
//! The sessions of tool servers cannot move, so all work in a session counts as one step. Waiting for messages is no step.

use std::time::Duration;

use fleet_core::Timestamp;
use fleet_model::jobs::record::StopCause;

use super::{ExecutionState, WorkflowEnd};
use crate::ports::Leaving;

/// A job keeps its sessions through a wait that ends within this time. Otherwise it only waits, and leaves.
const SESSION_WAIT_MAX: Duration = Duration::from_secs(30);

/// When a job must leave its robot. A later variant overrides an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Departure {
    /// When its running steps have ended.
    BetweenSteps,
    /// Now; its running steps are interrupted.
    Now,
}

impl ExecutionState {
    /// Asks the job to leave this robot. Returns whether running effects must be cancelled.
    pub fn leave(&mut self, departure: Departure) -> bool {
        self.is_leaving = true;
        // The highest cause also overrides a pause. The leader never learns of it, and queues the job again.
        departure == Departure::Now && self.stop(StopCause::Cancel)
    }

    /// Whether the job starts no further step here.
    pub(super) fn holds_steps(&self, now: Timestamp) -> bool {
        let is_soon = |due: &Timestamp| *due <= now.saturating_add(SESSION_WAIT_MAX);
        let is_working = || !self.required.is_empty() || self.timers.values().any(is_soon);
        self.is_leaving && !(self.sessions_until.is_some() && is_working())
    }

    /// Stops a leaving job whose steps have ended.
    pub(super) fn stop_between_steps(&mut self, now: Timestamp) {
        if !self.holds_steps(now) || self.begun_effects().into_iter().any(|path| !self.receiving.contains(path)) {
            return;
        }

        for path in std::mem::take(&mut self.receiving) {
            self.cancel_child_or_effect(path);
        }
        self.stop(StopCause::Drain);
    }

    /// Why the job has left this robot, after the leader has committed its last batch.
    pub(in crate::execution) fn leaving(&self) -> Leaving {
        match (&self.end, self.stop) {
            (Some(WorkflowEnd::Complete(_)), None) if !self.is_on_hold() => Leaving::Completed,
            (None, None) => Leaving::Parked,
            _ => Leaving::Stopped,
        }
    }

    /// Whether the robot has lost its leader, and goes on with the job or its open steps.
    pub(in crate::execution) fn is_disconnected(&self) -> bool {
        self.is_disconnected
    }

    /// Whether a stopped job has nothing left to do on its disconnected robot, because the own journal has all its records.
    pub fn has_stopped_offline(&self) -> bool {
        self.stop.is_some() && self.is_disconnected && self.required.is_empty() && self.safe() >= self.written
    }
}
