//! A job is *on hold* while a child job that its workflow has stopped still cleans up, because that cleanup could undo later work.
//!
//! Invariants: on hold, no effect or turn starts, no event is read, and the job does not end. Work that has begun goes on, and only
//! its timeouts fire, and the waits that may race with it. Without such work, the job gives up its slot. The hold follows
//! from the journal, where it lasts from the child's `ChildCancelled` until its `ChildLeft`.

use fleet_core::Timestamp;
use fleet_model::jobs::command::Next;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::retrying::{ends_with, is_in_task_of};
use fleet_workflow::machine::step_of;

use super::ExecutionState;
use crate::execution::children::Children;

impl ExecutionState {
    pub(super) fn is_on_hold(&self) -> bool {
        !self.children.stopping().is_empty()
    }

    /// Whether the workflow has stopped the awaited child at `path`, and so takes no result from it.
    pub(in crate::execution) fn has_stopped_child(&self, path: &EffectPath) -> bool {
        self.children.stopping().contains(path)
    }

    /// The child at `path`, which began before a checkpoint, has a cleanup.
    pub(in crate::execution) fn note_child_cleanup(&mut self, path: &EffectPath) {
        self.children.note_cleanup(path);
    }

    /// Waits for no child any longer. After a partial replay, nobody knows which of them have ended.
    pub(in crate::execution) fn forget_children(&mut self) {
        self.children = Children::default();
    }

    /// Ends a hold in the records of an ended job. Its children report no end to the job that continues it.
    pub(super) fn end_copied_hold(&mut self) {
        for path in self.children.stopping().clone() {
            self.children.settle(&path);
        }
        self.cancellation.children.clear();
    }

    /// Takes back the stops that the journal lacks, except for the children that end with the `failure`.
    pub(super) fn spare_parallel_children(&mut self, failure: &Event) {
        let stopping = self.children.stopping().clone();
        for path in stopping.iter().filter(|path| !ends_with(failure, path)) {
            let job = self.children.awaited().get(path);
            if let Some(index) = self.cancellation.children.iter().position(|pending| Some(pending) == job) {
                self.cancellation.children.remove(index);
                self.children.settle(path);
            }
        }
    }

    /// The timers that may fire. A retry delay is held too, so that the next attempt gets its whole timeout.
    pub(super) fn active_timers(&self) -> impl Iterator<Item = (&EffectPath, &Timestamp)> {
        let begun = self.is_on_hold().then(|| self.begun_work());

        // A wait must end before a later result, but not before an earlier event, which is not read on hold.
        let may_listen = !self.listeners.is_empty() || self.holds_events();
        let ends_waits = !may_listen && begun.as_ref().is_some_and(|work| !work.is_empty());
        self.timers.iter().filter(move |(timer, _)| {
            begun.as_ref().is_none_or(|work| limits_any(timer, work) || ends_waits && is_wait(timer))
        })
    }

    /// The effects, child jobs and approvals that go on during a hold.
    fn begun_work(&self) -> Vec<&EffectPath> {
        let mut work = self.begun_effects();
        work.extend(self.children.awaited().keys().filter(|path| !self.has_stopped_child(path)));
        work
    }

    pub(super) fn next_state_on_hold(&self, now: Timestamp) -> Next {
        if !self.begun_effects().is_empty() {
            return Next::Continue;
        }
        if self.stop.is_some() {
            return Next::HandBack;
        }

        let needs_sessions = self.sessions_until.is_some() && self.end.is_none();
        if self.is_disconnected || needs_sessions || !self.children.is_read(None) {
            return Next::Continue;
        }
        self.park_unless_due(now)
    }
}

/// Whether `timer` is the timeout of a task or an attempt around any of this `work`.
pub(super) fn limits_any(timer: &EffectPath, work: &[&EffectPath]) -> bool {
    let is_timeout = timer.0.ends_with("/timeout") || timer.0.ends_with("/limit");
    is_timeout && !is_wait(timer) && work.iter().any(|path| is_in_task_of(timer, path))
}

/// Whether `timer` is that of a `wait` task or a sleep. Every other timer adds a segment to the path of its task.
fn is_wait(timer: &EffectPath) -> bool {
    let last = timer.0.rsplit('/').next().and_then(|segment| segment.split('~').next());
    !matches!(last, Some("timeout" | "limit" | "retry" | "rest")) || step_of(timer).as_ref() == Some(timer)
}
