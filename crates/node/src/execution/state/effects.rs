//! The effects of a job, from the machine's request until their result or cancellation.

use std::collections::BTreeSet;

use fleet_core::Timestamp;
use fleet_core::limits::OWN_JOURNAL_BYTES_MAX;
use fleet_model::jobs::record::StopCause;
use fleet_workflow::machine::command::{EffectPath, OnLost};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::is_turn;
use fleet_workflow::machine::message::MessageStep;

use super::{EffectStart, ExecutionCommand, ExecutionState};
use crate::Error;

/// An effect that may not start yet.
#[derive(Clone, Debug)]
pub(super) struct WaitingEffect {
    start: EffectStart,
    /// Length of the journal that must be safe first.
    after: u32,
    record: StartRecord,
}

/// Whether to journal an effect's start before running it (`onLost: fail`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StartRecord {
    None,
    Needed,
    Written,
}

impl ExecutionState {
    /// Adds an effect to those that wait for their start.
    pub(super) fn queue_effect(&mut self, start: EffectStart, on_lost: OnLost) {
        let after = if is_turn(&start.path) { 0 } else { self.gate };
        let record = if on_lost == OnLost::Fail { StartRecord::Needed } else { StartRecord::None };

        if record == StartRecord::None && is_receiving(&start.effect) {
            self.receiving.insert(start.path.clone());
        }
        self.required.insert(start.path.clone());
        self.waiting.push_back(WaitingEffect { start, after, record });
    }

    /// Lets held effects wait for the record that ends the hold, so that a journal without it proves that they never ran.
    pub(super) fn gate_held_effects(&mut self) {
        for waiting in self.waiting.iter_mut().filter(|waiting| !is_turn(&waiting.start.path)) {
            waiting.after = self.gate;
        }
    }

    /// Starts effects whose records are safe. For `onLost: fail`, journals the start first.
    pub(super) fn start_ready_effects(
        &mut self,
        now: Timestamp,
        commands: &mut Vec<ExecutionCommand>,
    ) -> Result<(), Error> {
        let safe = if self.is_kept_for_steps { self.committed } else { self.safe() };
        let holds_steps = self.is_on_hold() || self.holds_steps(now);
        // Beyond the limit of the own journal, the job waits until the robot is connected.
        let is_full = self.is_disconnected && self.uncommitted_bytes > OWN_JOURNAL_BYTES_MAX;
        for mut waiting in std::mem::take(&mut self.waiting) {
            let may_be_late = waiting.start.deadline.is_some_and(|due| due <= now && self.is_on_probation(due));
            let is_held = holds_steps && waiting.record != StartRecord::Written;
            if waiting.after > safe || is_full || may_be_late || is_held || !self.admit(&waiting.start) {
                self.waiting.push_back(waiting);
            } else if waiting.record == StartRecord::Needed {
                self.append_own(Event::EffectStarted { path: waiting.start.path.clone(), at_ms: now.0 })?;
                self.started.insert(waiting.start.path.clone());
                waiting.after = self.written;
                waiting.record = StartRecord::Written;
                self.waiting.push_back(waiting);
            } else {
                commands.push(ExecutionCommand::Start(Box::new(waiting.start)));
            }
        }
        Ok(())
    }

    /// Whether `start` is no awaited program, or gets a place among those of the job.
    fn admit(&mut self, start: &EffectStart) -> bool {
        if !matches!(start.effect.without_secrets(), Effect::Process(request) if request.awaits) {
            return true;
        }
        if self.programs.len() < self.programs_max {
            self.programs.insert(start.path.clone());
        }
        self.programs.contains(&start.path)
    }

    /// The effects that run, or must run because their start is journaled.
    pub(super) fn begun_effects(&self) -> Vec<&EffectPath> {
        let unstarted = self.waiting.iter().filter(|waiting| waiting.record != StartRecord::Written);
        let unstarted: BTreeSet<&EffectPath> = unstarted.map(|waiting| &waiting.start.path).collect();
        self.required.iter().filter(|path| !unstarted.contains(*path)).collect()
    }

    /// Whether the effect at `path` is still required.
    pub fn is_required(&self, path: &EffectPath) -> bool {
        self.required.contains(path)
    }

    /// After a replay: the effects that an earlier robot may have sent without a record.
    pub fn unrecorded_effects(&self) -> BTreeSet<EffectPath> {
        let unrecorded = self.waiting.iter().filter(|waiting| waiting.record == StartRecord::None);
        unrecorded.map(|waiting| waiting.start.path.clone()).collect()
    }

    /// After a replay: effects that started without a known result and must not run again.
    pub fn lost_effects(&self) -> Vec<EffectPath> {
        self.started.intersection(&self.required).cloned().collect()
    }

    /// Stops the child job at `path`, or else removes the effect there. Only one that has started must be cancelled.
    pub(super) fn cancel_child_or_effect(&mut self, path: EffectPath) {
        if let Some(job) = self.children.stop_for_cleanup(&path) {
            self.cancellation.children.push(job);
            return;
        }
        if self.children.abandon(&path) {
            return;
        }

        let was_waiting = self.waiting.iter().any(|waiting| waiting.start.path == path);
        self.remove_effect(&path);
        if !was_waiting {
            self.to_cancel.push(path);
        }
    }

    /// Stops the job for the leader. Returns whether running effects must be cancelled. Waiting effects do not start.
    /// Exception: on a pause, an effect whose start is journaled still runs, because it would count as lost otherwise.
    /// For a cleanup, the job goes on, and its machine decides what stops.
    pub fn stop(&mut self, cause: StopCause) -> bool {
        if cause == StopCause::CleanUp {
            self.cancellation.is_requested = true;
            return false;
        }

        self.stop = self.stop.max(Some(cause));
        let cancels = self.stop != Some(StopCause::Pause);
        for waiting in std::mem::take(&mut self.waiting) {
            if waiting.record == StartRecord::Written && !cancels {
                self.waiting.push_back(waiting);
            } else {
                self.required.remove(&waiting.start.path);
            }
        }
        cancels
    }

    /// Like [`Self::stop`], while the interpreter had an event. That event is not journaled, so only the effects that still
    /// run can end.
    pub(in crate::execution) fn stop_without_machine(
        &mut self,
        cause: StopCause,
        is_running: impl Fn(&EffectPath) -> bool,
    ) {
        self.stop(cause);
        self.required.retain(is_running);
    }

    /// An effect was interrupted without a result. If the job is not stopping, its lease expired, and the effect stays
    /// required. Otherwise the job would seem to wait for an event, and a leader that has not closed the session yet
    /// could park it forever.
    pub fn interrupted(&mut self, path: &EffectPath) {
        if self.stop.is_some() {
            self.remove_effect(path);
        }
    }

    pub(super) fn remove_effect(&mut self, path: &EffectPath) {
        self.required.remove(path);
        self.receiving.remove(path);
        self.programs.remove(path);
        self.withhold_effect(path);
    }

    /// Keeps the effect at `path` from starting.
    pub(super) fn withhold_effect(&mut self, path: &EffectPath) {
        self.waiting.retain(|waiting| waiting.start.path != *path);
    }
}

/// Whether `effect` waits for the messages of a broker.
fn is_receiving(effect: &Effect) -> bool {
    matches!(effect.without_secrets(), Effect::Message(request) if matches!(request.step, MessageStep::Receive { .. }))
}
