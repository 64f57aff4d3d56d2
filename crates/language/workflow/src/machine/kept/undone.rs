//! Work that a saga or the cleanup of a cancelled job has undone.
//!
//! A saga names the steps that it undoes, so they run again with new keys. Any other cleanup needs a choice.

use std::collections::{BTreeMap, BTreeSet};

use super::doubts::Change;
use super::history::{History, Recorded, join_attempts};
use super::preview::{Question, Subject};
use super::{Choice, Choices};
use crate::machine::Machine;
use crate::machine::command::EffectPath;
use crate::machine::path::step_of;
use crate::machine::tasks::code::Undo;

/// For each request, whether the job first made it as part of the cleanup after a cancellation.
#[derive(Default)]
pub(super) struct CleanupRequests(BTreeMap<EffectPath, bool>);

impl CleanupRequests {
    pub(super) fn note(&mut self, machine: &Machine, path: &EffectPath) {
        if machine.has_cleanup() {
            self.0
                .entry(step_of(path).unwrap_or_else(|| path.clone()))
                .or_insert_with(|| machine.answers_cancellation(path));
        }
    }

    fn contains(&self, path: &EffectPath) -> bool {
        self.0.get(step_of(path).as_ref().unwrap_or(path)) == Some(&true)
    }
}

/// The name of the step of code to which `recorded` belongs. A turn has none.
pub(super) fn step_name(recorded: &Recorded) -> Option<&str> {
    step_of(&recorded.step.request.path).map(|_| recorded.step.request.task.as_str())
}

/// The names of the steps in a set of compensations: the undone steps, the steps that undo them, and the failed steps
/// that have caused this.
#[derive(Default)]
struct Rollback<'a> {
    undone: BTreeSet<&'a str>,
    compensations: BTreeSet<&'a str>,
    causes: BTreeSet<&'a str>,
}

impl<'a> Rollback<'a> {
    fn of(undos: impl Iterator<Item = (&'a String, &'a Undo)>) -> Self {
        let mut rollback = Self::default();
        for (name, undo) in undos {
            rollback.undone.insert(name.as_str());
            rollback.compensations.extend(undo.step.as_deref());
            rollback.causes.extend(undo.causes.iter().map(String::as_str));
        }
        rollback
    }

    /// The step that the question `TASK:undone` names: the first cause, or else the first undone step.
    fn subject(&self) -> Option<&'a str> {
        self.causes.first().or_else(|| self.undone.first()).copied()
    }

    /// Whether a function without arguments has finished after an undone step. It may have used the result of that step
    /// through a captured variable, which its request does not show.
    fn may_outdate_closure(&self, steps: &[Recorded]) -> bool {
        let is_earlier = |recorded: &&Recorded| step_name(recorded).is_none_or(|name| !self.undone.contains(name));
        steps.iter().skip_while(is_earlier).any(|later| later.is_finished() && later.step.request.input == "null")
    }

    /// Drops the results and keys of the undone steps and their compensations.
    fn forget(&self, steps: &mut [Recorded]) {
        for recorded in steps {
            if step_name(recorded).is_some_and(|name| self.compensations.contains(name)) {
                recorded.discard();
            } else if step_name(recorded).is_some_and(|name| self.undone.contains(name)) {
                let is_repeated = recorded.is_repeated || recorded.is_finished();
                recorded.discard();
                recorded.is_repeated = is_repeated;
            }
        }
    }
}

impl History {
    /// Drops the cleanup with which the job has ended, the steps that it has undone, and the errors that have caused it.
    pub(super) fn drop_undone_work(&mut self, cleanup: &CleanupRequests) {
        let machine = &self.machine;
        if !machine.has_cleanup() {
            return;
        }

        let pointer = machine.error().and_then(|error| error.instance.as_ref());
        let failed = machine.workflow.tasks.iter().find(|task| Some(&task.pointer) == pointer).map(|task| &task.name);
        let is_last = |undo: &Undo| !undo.is_followed || failed.is_some_and(|name| undo.causes.contains(name));
        let mut rollback = Rollback::of(machine.state.undos.iter().filter(|(_, undo)| is_last(undo)));
        if !rollback.undone.is_empty() {
            rollback.causes.extend(failed.map(String::as_str));
        }

        let is_compensation =
            |recorded: &Recorded| step_name(recorded).is_some_and(|name| rollback.compensations.contains(name));
        let first_compensation = self.steps.iter().position(is_compensation);
        rollback.forget(&mut self.steps);

        let unhandled = machine.state.code_failure.iter().flat_map(|failure| &failure.unhandled).cloned();
        let causes: Vec<String> = rollback.causes.iter().map(|name| (*name).to_owned()).chain(unhandled).collect();
        join_attempts(&mut self.steps, &causes);

        let mut has_other_cleanup =
            first_compensation.is_some_and(|first| self.steps[first..].iter().any(Recorded::is_finished));
        for recorded in self.steps.iter_mut().filter(|recorded| cleanup.contains(&recorded.step.request.path)) {
            has_other_cleanup |= recorded.step.matters();
            recorded.discard();
        }

        let cancelled = machine.state.cancellation.as_ref().and_then(|found| found.first_task.as_deref());
        let task = cancelled.or_else(|| rollback.subject());
        let is_doubtful = has_other_cleanup || rollback.may_outdate_closure(&self.steps);
        self.cleaned_up = task.filter(|_| is_doubtful).map(str::to_owned);
    }

    /// The questions about the steps whose compensations have failed or have not finished.
    #[must_use]
    pub fn unfinished_compensations(&self) -> Vec<Question> {
        let unfinished = self.machine.state.undos.iter().filter(|(_, undo)| !undo.is_done);
        unfinished.map(|(name, _)| Question::new(Subject::Compensation, name, 1)).collect()
    }

    /// Applies the operator's answers about undone `steps`. Returns the unanswered questions.
    pub(super) fn settle_undone(&self, steps: &mut [Recorded], change: Change, choices: &Choices) -> Vec<Question> {
        let undos = &self.machine.state.undos;
        // If the workflow went on after a saga, the saga's steps stay undone as long as the new job takes the same
        // path.
        let repeated: BTreeSet<String> = steps
            .iter()
            .filter(|recorded| !recorded.step.has_ended())
            .filter_map(step_name)
            .map(str::to_owned)
            .collect();
        let is_open =
            |undo: &Undo| change.is_any() || undo.step.iter().chain(&undo.causes).any(|name| repeated.contains(name));
        let rollback = Rollback::of(undos.iter().filter(|(_, undo)| is_open(undo)));
        rollback.forget(steps);
        let doubtful = rollback.subject().filter(|_| rollback.may_outdate_closure(steps));

        let mut questions = self.unfinished_compensations();
        questions.retain(|question| choices.get(&question.id()) != Some(&Choice::Again));

        if let Some(task) = self.cleaned_up.as_deref().or(doubtful) {
            match choices.get(&Subject::Undone.id(task)) {
                None => questions.push(Question::new(Subject::Undone, task, 1)),
                Some(Choice::Again) => steps.iter_mut().for_each(Recorded::start_anew),
                Some(Choice::Keep) => {}
            }
        }
        questions
    }
}
