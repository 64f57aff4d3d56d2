//! A robot starts nothing while a child job that the workflow has stopped still cleans up. So the timeouts of the tasks that are
//! entered during this *hold* begin at its end.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Machine;
use super::command::{Command, EffectPath};
use super::event::Event;
use super::order::Disorder;
use super::plan::TaskId;
use super::state::{ActivationId, Purpose};

/// The warning for a wait that a result has overtaken.
const OVERTAKEN: &str = "another step's result was taken while this wait was overdue, because a child job was cleaning up; \
                         if they were in a race, check the winner";

/// The stopped child jobs of a task that may have left work behind, or the delay of a wait by such a child.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ChildWarning {
    first: String,
    others: u64,
}

impl ChildWarning {
    pub(super) fn describe(&self) -> String {
        match self {
            Self { first, others: 0 } => first.clone(),
            Self { first, others } => format!("{first}; {others} more may have left work behind"),
        }
    }
}

/// The child jobs with a cleanup, each with its task.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Hold {
    running: BTreeMap<EffectPath, TaskId>,
    stopping: BTreeMap<EffectPath, TaskId>,
    /// The first task that was entered during the hold.
    first_held: Option<ActivationId>,
}

impl Hold {
    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty() && self.stopping.is_empty()
    }

    /// Whether the task `id` was entered during a hold that still lasts, so that its effect has not started.
    pub(super) fn holds(&self, id: ActivationId) -> bool {
        self.first_held.is_some_and(|first| first <= id)
    }

    /// The request at `path` is cancelled, before the task `next` is entered.
    pub(super) fn note_cancelled(&mut self, path: &EffectPath, next: ActivationId) {
        if let Some((child, task)) = self.running.remove_entry(path) {
            self.stopping.insert(child, task);
            self.first_held.get_or_insert(next);
        }
    }

    /// The child at `path` has ended. Returns the first held task if that ends the hold.
    fn note_end(&mut self, path: &EffectPath) -> Option<ActivationId> {
        self.running.remove(path);
        self.stopping.remove(path);
        if self.stopping.is_empty() { self.first_held.take() } else { None }
    }
}

impl Machine {
    /// Whether the running child job at `path` has a cleanup.
    #[must_use]
    pub fn child_has_cleanup(&self, path: &EffectPath) -> bool {
        self.state.hold.running.contains_key(path)
    }

    /// Adds the warning in `event` to the task of the stopped child. That task has ended, and the workflow may have too.
    pub(super) fn warn_of_stopped_child(&mut self, event: &Event) {
        let Event::ChildLeft { path, warning: Some(text), .. } = event else { return };
        let Some(task) = self.state.hold.stopping.get(path).copied() else { return };
        match &mut self.state.reports[task].child_warning {
            Some(ChildWarning { others, .. }) => *others += 1,
            warning => *warning = Some(ChildWarning { first: text.clone(), others: 0 }),
        }
    }

    /// Warns of the overdue waits and the listeners that may lose a race to the result in `event`, because they are held.
    pub(super) fn warn_of_overtaken_waits(&mut self, event: &Event) {
        let (Event::EffectEnded { path, at_ms, .. } | Event::ChildEnded { path, at_ms, .. }) = event else { return };
        if self.state.hold.stopping.is_empty() || self.is_reusing {
            return;
        }
        let result = self.state.waiting.get(path).filter(|own| matches!(own.purpose, Purpose::Effect | Purpose::Child));
        let Some(winner) = result.and_then(|own| own.activation) else { return };

        let overdue = self.state.waiting.values().filter(|waiting| {
            waiting.purpose == Purpose::Wait
                && matches!(waiting.command, Command::SetTimer { due_ms, .. } if due_ms < *at_ms)
        });
        let racing = overdue.filter_map(|waiting| waiting.activation).filter(|id| self.may_race(*id, winner));
        let tasks: Vec<TaskId> = racing.filter_map(|id| Some(self.state.activations.get(&id)?.task)).collect();
        for task in tasks {
            let warning = &mut self.state.reports[task].child_warning;
            warning.get_or_insert_with(|| ChildWarning { first: OVERTAKEN.to_owned(), others: 0 });
        }

        for listener in self.listeners() {
            if let Some(id) = self.listener_at(&listener.path, listener.read + 1)
                && self.may_race(id, winner)
            {
                self.note_disorder(id, Disorder::HeldListener);
            }
        }
    }

    /// Whether the innermost task around both tasks is a competing fork or code.
    fn may_race(&self, one: ActivationId, other: ActivationId) -> bool {
        let common = self.task_and_outer(one).find(|id| self.task_and_outer(other).any(|outer| outer == *id));
        common.is_some_and(|id| self.competes(id) || self.conversation(id).is_some())
    }

    /// Notes the beginning or the end of a child job in `event`.
    pub(super) fn follow_hold(&mut self, event: &Event) {
        match event {
            Event::ChildBegun { path, has_cleanup: true, .. } => {
                let id = self.state.waiting.get(path).and_then(|waiting| waiting.activation);
                let Some(task) = id.and_then(|id| Some(self.state.activations.get(&id)?.task)) else { return };
                self.state.hold.running.insert(path.clone(), task);
            }
            Event::ChildEnded { path, .. } | Event::ChildLeft { path, .. } => {
                let Some(first) = self.state.hold.note_end(path) else { return };

                // Enclosing tasks have lower numbers, so their deadlines are set first.
                let held: Vec<ActivationId> = self.state.activations.range(first..).map(|(id, _)| *id).collect();
                for id in held {
                    self.restart_timeouts(id);
                }
            }
            // The stopped children belong to the ended job.
            Event::Continued { .. } => {
                self.state.hold.stopping.clear();
                self.state.hold.first_held = None;
            }
            _ => {}
        }
    }

    /// Lets the timeouts of the task `id` begin now. Its effect has not started, and is requested with the new deadline.
    fn restart_timeouts(&mut self, id: ActivationId) {
        let state = &mut self.state;
        let around = state.activations.get(&id).and_then(|task| state.activations.get(&task.parent?));
        let mut earliest_ms = around.and_then(|around| around.deadline_ms);
        let Some(task) = state.activations.get_mut(&id) else { return };

        // A task sets its timeout before it requests its effect.
        for path in &task.waits {
            let Some(waiting) = state.waiting.get_mut(path) else { continue };
            let purpose = waiting.purpose;
            let renewed_ms = state.now_ms.saturating_add(waiting.length_ms);
            match (purpose, &mut waiting.command) {
                (Purpose::Timeout, Command::SetTimer { due_ms, .. }) => {
                    *due_ms = renewed_ms;
                    earliest_ms = earliest_ms.into_iter().chain([renewed_ms]).min();
                }
                (Purpose::AttemptTimeout, Command::SetTimer { due_ms, .. }) => *due_ms = renewed_ms,
                (_, Command::Start { deadline_ms, .. }) if *deadline_ms != earliest_ms => {
                    *deadline_ms = earliest_ms;
                    self.commands.push(Command::Cancel { path: path.clone() });
                }
                _ => continue,
            }
            self.commands.push(waiting.command.clone());
        }
        task.deadline_ms = earliest_ms;
    }
}
