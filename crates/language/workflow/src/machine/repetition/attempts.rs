//! The attempts of a `try`: its memory from the first one to its end, and whether a further one can begin.

use fleet_semantics::Semantics;

use super::exports::Exports;
use super::memory::{Memory, Run};
use super::{Last, Next};
use crate::expr::Val;
use crate::machine::Machine;
use crate::machine::event::ErrorObject;
use crate::machine::plan::TaskId;
use crate::machine::state::{ActivationId, Running, TrialPhase};
use crate::machine::tasks::Kind;

/// Why a `try` makes no further attempt, although its policy allows one.
#[derive(Clone, Debug)]
pub(in crate::machine) enum Obstacle {
    /// This task may have had its effect, and nothing would stop a second one.
    Unchecked(TaskId),
    /// The child job of this task has done a part of its work.
    Child(TaskId),
    /// The session of this tool server has submitted something, and is lost.
    LostSession(String),
    /// This task has taken events or messages that it has not finished, and would not get them again.
    Consumed(TaskId),
    /// All tasks would keep their results.
    NothingToRun,
    /// A parallel task has built on the attempt's exports.
    SharedExport,
}

impl Machine {
    /// Whether the job follows the rule for repetition.
    pub(in crate::machine) fn means_once(&self) -> bool {
        Semantics::of(self.workflow.interpreter()).once_means_once
    }

    /// The memory for the `try` with the activation `id`, unless no attempt could ever use it.
    pub(in crate::machine) fn new_memory(
        &self,
        id: ActivationId,
        retries: bool,
        repeats_all: bool,
    ) -> Option<Box<Memory>> {
        let is_needed = self.means_once() && (retries || self.remembers(id));
        is_needed.then(|| Box::new(Memory::new(repeats_all)))
    }

    /// Whether a `try` remembers the runs of the task `id`.
    pub(in crate::machine) fn remembers(&self, id: ActivationId) -> bool {
        self.remembering(id).next().is_some()
    }

    /// The tasks with a memory around the task `id`, the innermost first.
    pub(super) fn remembering(&self, id: ActivationId) -> impl Iterator<Item = ActivationId> {
        self.task_and_outer(id).skip(1).filter(|outer| self.memory(*outer).is_some())
    }

    pub(super) fn memory(&self, id: ActivationId) -> Option<&Memory> {
        self.trial(id)?.memory.as_deref()
    }

    pub(super) fn memory_mut(&mut self, id: ActivationId) -> Option<&mut Memory> {
        self.trial_mut(id)?.memory.as_deref_mut()
    }

    /// The innermost memory around the task `id`.
    pub(super) fn memory_around(&mut self, id: ActivationId) -> Option<&mut Memory> {
        let outer = self.remembering(id).next()?;
        self.memory_mut(outer)
    }

    /// The loop `id` runs over `items`.
    pub(in crate::machine) fn note_loop(&mut self, id: ActivationId, items: &Val) {
        if let Some(memory) = self.memory_around(id) {
            memory.loops.push(items.clone());
        }
    }

    /// Replaces the lists that each `try` remembers with the digests of their items, which are much smaller.
    pub(in crate::machine) fn digest_remembered_loops(&mut self) {
        for id in self.state.activations.keys().copied().collect::<Vec<_>>() {
            if let Some(memory) = self.memory_mut(id) {
                memory.digest_loops();
            }
        }
    }

    /// An error ends the task `id`. Listeners in it may have taken events or messages that nothing has processed.
    pub(in crate::machine) fn note_interrupted_listeners(&mut self, id: ActivationId) {
        let count = |list: &Val| list.as_items().map_or(0, <[Val]>::len);
        for inner in self.task_and_inner(id) {
            let Ok(activation) = self.activation(inner) else { continue };
            let Running::Listen(listening) = &activation.running else { continue };
            let unfinished = (count(&listening.items) > count(&listening.outputs)).then_some(activation.task);
            if let Some(memory) = self.memory_around(inner) {
                memory.interrupted_listener = memory.interrupted_listener.or(unfinished);
            }
        }
    }

    /// Prepares the next attempt of the `try` with the activation `id`. `is_timed_out`: a timeout has ended this one.
    pub(in crate::machine) fn prepare_attempt(&mut self, id: ActivationId, is_timed_out: bool) -> Result<(), Obstacle> {
        let Some(mut memory) = self.trial_mut(id).and_then(|trial| trial.memory.take()) else { return Ok(()) };
        let prepared = self.take_back(id, &mut memory, is_timed_out);
        if prepared.is_ok() {
            memory.begin_attempt();
            self.note_retried(&memory);
        }
        if let Some(trial) = self.trial_mut(id) {
            trial.memory = Some(memory);
        }
        prepared
    }

    /// Takes back what the failed attempt in `memory` has prepared and exported.
    fn take_back(&mut self, id: ActivationId, memory: &mut Memory, is_timed_out: bool) -> Result<(), Obstacle> {
        if !memory.repeats_all {
            memory.settle_sessions(|server| self.state.sessions.contains_key(server)).map_err(Obstacle::LostSession)?;
        }
        let is_allowed = |run: &Run| memory.repeats_all && (run.is_child || run.session.is_some());
        if let Some(run) = memory.current.iter().find(|run| run.next(false) == Next::Ask && !is_allowed(run)) {
            let task = run.asked.place[0];
            return Err(if run.is_child { Obstacle::Child(task) } else { Obstacle::Unchecked(task) });
        }
        if memory.repeats_all {
            return Ok(());
        }
        if let Some(task) = memory.interrupted_listener {
            return Err(Obstacle::Consumed(task));
        }

        let keeps_all =
            !memory.current.is_empty() && memory.current.iter().all(|run| run.next(false) == Next::KeepResult);
        if keeps_all && !memory.has_read && !is_timed_out {
            return Err(Obstacle::NothingToRun);
        }
        if !memory.exports.is_empty() {
            let context = memory.exports.taken_back(&self.state.context, self.state.exports);
            let context = context.ok_or(Obstacle::SharedExport)?;
            // No count matches, so only the members that it has changed are restored there.
            let take_back = |own: &Val| memory.exports.taken_back(own, u64::MAX);
            self.take_back_in_lanes(id, take_back).ok_or(Obstacle::SharedExport)?;
            self.state.context = context;
            self.state.exports += 1;
            memory.exports = Exports::default();
        }
        Ok(())
    }

    /// Says in `error` why its `try` has made no further attempt.
    pub(in crate::machine) fn explain_obstacle(&self, obstacle: &Obstacle, error: &mut ErrorObject) {
        let repeat_all = "To run all its tasks again, give the `try` the setting `repeat: all`";
        let advice = match obstacle {
            // The error says so already.
            Obstacle::Unchecked(_) if error.is_unanswered => return,
            Obstacle::Unchecked(task) => self.advice_after_loss(*task),
            Obstacle::Child(task) => format!(
                "; the child job of `{}` has done a part of its work, so it is not started again. \
                 `fleetctl job retry` continues it",
                self.workflow.tasks[*task].name
            ),
            Obstacle::LostSession(server) => {
                format!(
                    "; there was no retry, because the lost session of `{server}` may have submitted something. {repeat_all}"
                )
            }
            Obstacle::Consumed(task) => format!(
                "; there was no retry, because `{}` would not get the events or messages again that it has taken. \
                 Put the `try` into its `foreach`. To drop them, give the `try` the setting `repeat: all`",
                self.workflow.tasks[*task].name
            ),
            Obstacle::NothingToRun => {
                format!("; there was no retry, because all tasks would keep their results. {repeat_all}")
            }
            Obstacle::SharedExport => {
                "; there was no retry, because a parallel task has changed what this attempt exported to \
                                       `$context`. Export after the `try`"
                    .to_owned()
            }
        };
        error.advise(&advice);
    }

    /// The `try` with the activation `id` has caught its error for good. An outer retry meets the same error at a task that must
    /// not run again.
    pub(in crate::machine) fn note_caught(&mut self, id: ActivationId) {
        if !self.remembers(id) {
            self.trial_mut(id).and_then(|trial| trial.memory.take());
        }
        let Some(memory) = self.memory_mut(id) else { return };
        memory.end_attempts();
        memory.interrupted_listener = None;
        for run in memory.current.iter_mut().filter(|run| run.next(false) == Next::Ask) {
            run.is_final = true;
        }
    }

    /// The task `id` begins a change. In a `catch.do`, that may undo or replace the work of its `try`, such as a cancelled booking.
    /// So an outer retry must take the same way, and all runs that have led here keep their results.
    pub(super) fn freeze_caught_runs(&mut self, id: ActivationId) {
        let is_catching =
            |outer: &ActivationId| self.trial(*outer).is_some_and(|trial| trial.phase == TrialPhase::Catching);
        for outer in self.remembering(id).filter(is_catching).collect::<Vec<_>>() {
            let Ok(handler) = self.activation(outer).map(|activation| format!("{}/catch/", activation.path)) else {
                continue;
            };
            let Some(memory) = self.memory_mut(outer) else { continue };
            // Kept runs have the path of an earlier attempt, but these are changes that stay in any case.
            let caught = memory.current.iter_mut().filter(|run| !run.asked.request.path.0.starts_with(&handler));
            caught.for_each(|run| run.is_final = true);
        }
    }

    /// Whether a read of the task `id` may have to keep its result: see [`Self::freeze_caught_runs`].
    pub(super) fn may_freeze(&self, id: ActivationId) -> bool {
        let has_handler = |outer: ActivationId| {
            let kind = self.activation(outer).map(|activation| &self.workflow.tasks[activation.task].kind);
            matches!(kind, Ok(Kind::Try(plan)) if plan.has_handler())
        };
        self.remembering(id).any(|outer| has_handler(outer) && self.remembers(outer))
    }

    /// The task `id` ends. If it is a `try`, the next one around it takes over its memory.
    pub(in crate::machine) fn hand_over_memory(&mut self, id: ActivationId) {
        let Some(Running::Try(trial)) = self.state.activations.get_mut(&id).map(|activation| &mut activation.running)
        else {
            return;
        };
        if let Some(inner) = trial.memory.take()
            && let Some(outer) = self.memory_around(id)
        {
            outer.absorb(*inner);
        }
    }

    /// Tells the reader of a job's history which unknown runs in `memory` wait for their next attempt.
    fn note_retried(&mut self, memory: &Memory) {
        let Some(retried) = &mut self.retried else { return };
        let unknown = memory.earlier.iter().filter(|run| run.last == Last::Unknown && !run.is_final);
        retried.waiting.extend(unknown.map(|run| run.asked.request.path.clone()));
    }
}
