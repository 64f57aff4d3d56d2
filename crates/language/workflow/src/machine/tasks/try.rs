//! `try`: runs tasks whose errors can be caught, retried, or handled by other tasks.
//!
//! Where the DSL leaves it open: in `catch.when` and `exceptWhen`, `.` is the input of the `try`. An error that is
//! caught and not retried is passed to `catch.do`. Without `catch.do`, the error is ignored and the output is the
//! input; but if a retry policy has used up its attempts, the task fails. All attempts have the same input.
//!
//! The module `repetition` decides which tasks a further attempt runs.

use fleet_journal::error::{canonical_type, is_type};

use super::super::TaskMilestone;
use super::super::event::ErrorObject;
use super::super::plan::{BlockId, Builder, optional};
use super::super::repetition::{catches_unanswered, explain_uncaught, with_type_lost};
use super::super::state::{ActivationId, Purpose, Running, Sequence, Trial, TrialPhase};
use super::super::variables::Stage;
use super::super::{Machine, fault, path};
use super::retry::Retry;
use crate::dsl::error::ErrorFilter;
use crate::dsl::r#try::Try as Definition;
use crate::expr::{Template, Val};

/// Tasks whose errors may be caught.
#[derive(Debug)]
pub(in super::super) struct Try {
    block: BlockId,
    filter: Option<ErrorFilter>,
    pub(in super::super) variable: String,
    when: Option<Template>,
    except_when: Option<Template>,
    retry: Option<Retry>,
    handler: Option<BlockId>,
    repeats_all: bool,
    catches_lost: bool,
}

impl Try {
    pub(in super::super) const fn has_handler(&self) -> bool {
        self.handler.is_some()
    }

    /// Whether `error` passes its filter. An unanswered change also passes one for `lost`.
    fn admits(&self, error: &ErrorObject) -> bool {
        self.filter.as_ref().is_none_or(|filter| {
            filter_matches(filter, error) || error.is_unanswered && filter_matches(filter, &with_type_lost(error))
        })
    }
}

pub(super) fn compile<'a>(builder: &mut Builder<'a>, pointer: &str, definition: &'a Definition) -> Option<Try> {
    let block = builder.block(&definition.tasks);
    let catch = &definition.catch;
    let defaults = builder.workflow.document.fleet.tries;
    builder.with_locals(&[catch.variable.as_str()], |builder| {
        let mut condition = |text: &Option<String>| match text {
            Some(text) => builder.expression(Stage::TaskBody, pointer, text).map(Some),
            None => Some(None),
        };
        let when = condition(&catch.when);
        let except_when = condition(&catch.except_when);
        let retry = optional(catch.retry.as_ref(), |retry| super::retry::compile(builder, pointer, retry))?;
        let handler = catch.handles.then(|| builder.block(&catch.tasks));
        Some(Try {
            block,
            filter: catch.errors.clone(),
            variable: catch.variable.clone(),
            when: when?,
            except_when: except_when?,
            retry,
            handler,
            repeats_all: definition.rules.repeats_all.or(defaults.repeats_all).unwrap_or_default(),
            catches_lost: definition.rules.catches_lost.or(defaults.catches_lost).unwrap_or_default(),
        })
    })
}

fn filter_matches(filter: &ErrorFilter, error: &ErrorObject) -> bool {
    let same = |wanted: &Option<String>, found: &Option<String>| wanted.is_none() || wanted == found;
    let type_fits =
        filter.type_uri.as_deref().is_none_or(|wanted| canonical_type(wanted) == canonical_type(&error.type_uri));
    type_fits
        && filter.status.is_none_or(|status| status == i64::from(error.status))
        && same(&filter.instance, &error.instance)
        && same(&filter.title, &error.title)
        && same(&filter.detail, &error.detail)
}

/// How to handle an error.
enum Decision {
    /// Do not catch it.
    Pass,
    /// Retry at this time.
    Retry(u64),
    /// Run `catch.do`.
    Handle(BlockId),
    /// Ignore it.
    Swallow,
}

impl Machine {
    pub(super) fn start_try(&mut self, id: ActivationId, plan: &Try) -> Result<(), ErrorObject> {
        let first_ms = self.state.now_ms;
        let sequence = Sequence::default();
        let memory = self.new_memory(id, plan.retry.is_some(), plan.repeats_all);
        let trial = Trial { phase: TrialPhase::Trying, attempt: 0, first_ms, error: None, sequence, memory };
        self.activation_mut(id)?.running = Running::Try(trial);
        self.begin_attempt(id, plan)
    }

    /// Starts the next attempt.
    fn begin_attempt(&mut self, id: ActivationId, plan: &Try) -> Result<(), ErrorObject> {
        let activation = self.activation_mut(id)?;
        let (input, path) = (activation.input.clone(), activation.path.clone());
        let Running::Try(trial) = &mut activation.running else { return Ok(()) };
        trial.attempt += 1;
        trial.phase = TrialPhase::Trying;
        let attempt = trial.attempt;
        let part = path::numbered("try", attempt);
        trial.sequence = Sequence { block: plan.block, path: format!("{path}/{part}"), visits: Vec::new() };
        self.report(id, |report| report.attempt = attempt);
        if attempt > 1 {
            self.note(id, TaskMilestone::Retried, None);
        }
        if let Some(delay) = plan.retry.as_ref().and_then(|retry| retry.attempt_duration.as_ref()) {
            let due_ms = self.due_ms(id, delay)?;
            self.set_timer(Some(id), Purpose::AttemptTimeout, format!("{path}/{part}/limit"), due_ms);
        }
        self.enter_place(Some(id), 0, input);
        Ok(())
    }

    fn try_plan(&self, id: ActivationId) -> Option<(std::sync::Arc<super::super::CompiledWorkflow>, usize)> {
        let task = self.state.activations.get(&id)?.task;
        Some((std::sync::Arc::clone(&self.workflow), task))
    }

    /// Continues when the retry delay has ended.
    pub(in super::super) fn retry_due(&mut self, id: ActivationId) -> Result<(), ErrorObject> {
        let Some((workflow, task)) = self.try_plan(id) else { return Ok(()) };
        match &workflow.tasks[task].kind {
            super::Kind::Try(plan) => self.begin_attempt(id, plan),
            _ => Ok(()),
        }
    }

    /// Handles the timeout of an attempt.
    pub(in super::super) fn attempt_timed_out(&mut self, id: ActivationId) {
        let mut error = self.with_doubt_inside(id, fault::timeout("the try took longer than its limit"));
        self.note_interrupted_listeners(id);
        self.cancel_children(id);
        error.instance = self.state.activations.get(&id).map(|task| self.workflow.tasks[task.task].pointer.clone());
        self.try_failed(id, error);
    }

    /// Handles the error of a task in `try` or `catch.do`.
    pub(in super::super) fn try_failed(&mut self, id: ActivationId, mut error: ErrorObject) {
        let Some((workflow, task)) = self.try_plan(id) else { return };
        let super::Kind::Try(plan) = &workflow.tasks[task].kind else { return };
        self.cancel_timers(id, Purpose::AttemptTimeout);
        if !self.trial(id).is_some_and(|trial| trial.phase == TrialPhase::Trying) {
            self.fault(id, error);
            return;
        }
        error = self.with_earlier_doubt(id, error);
        // Store the error first, because the expressions below may read it.
        if let Some(trial) = self.trial_mut(id) {
            trial.error = Some(error.clone());
            trial.phase = TrialPhase::Catching;
        }
        match self.decide(id, plan, &mut error).map(|decision| self.carry_out(id, decision, error)) {
            Ok(()) => {}
            Err(expression) => self.fault(id, expression),
        }
    }

    /// Adds to `error` why the rule for repetition has overruled the `catch`, if it does.
    fn decide(&mut self, id: ActivationId, plan: &Try, error: &mut ErrorObject) -> Result<Decision, ErrorObject> {
        let holds = |machine: &Self, template: &Option<Template>| match template {
            Some(template) => machine.is_met(id, template).map(Some),
            None => Ok(None),
        };
        if !plan.admits(error)
            || holds(self, &plan.when)? == Some(false)
            || holds(self, &plan.except_when)? == Some(true)
        {
            return Ok(Decision::Pass);
        }
        if self.is_cancelled(id) {
            return Ok(plan.handler.map_or(Decision::Pass, Decision::Handle));
        }
        if let Some(retry) = &plan.retry
            && let Some(due_ms) = self.next_attempt_ms(id, retry)?
        {
            match self.prepare_attempt(id, is_type(error, "timeout")) {
                Ok(()) => return Ok(Decision::Retry(due_ms)),
                Err(obstacle) => self.explain_obstacle(&obstacle, error),
            }
        }

        if plan.handler.is_none() && plan.retry.is_some() {
            return Ok(Decision::Pass);
        }
        if error.is_unanswered && !plan.catches_lost && !catches_unanswered(plan.filter.as_ref(), error) {
            explain_uncaught(error);
            return Ok(Decision::Pass);
        }
        self.note_caught(id);
        Ok(plan.handler.map_or(Decision::Swallow, Decision::Handle))
    }

    fn carry_out(&mut self, id: ActivationId, decision: Decision, error: ErrorObject) {
        let Some(activation) = self.state.activations.get_mut(&id) else { return };
        let (input, path) = (activation.input.clone(), activation.path.clone());
        let Running::Try(trial) = &mut activation.running else { return };
        let attempt = trial.attempt;
        match decision {
            Decision::Pass => self.fault(id, error),
            Decision::Swallow => self.finish(id, input),
            Decision::Retry(due_ms) => {
                trial.phase = TrialPhase::Pausing;
                let path = format!("{path}/{}", path::numbered("retry", attempt));
                self.set_timer(Some(id), Purpose::Retry, path, due_ms);
            }
            Decision::Handle(block) => {
                trial.sequence = Sequence { block, path: format!("{path}/catch/do"), visits: Vec::new() };
                self.enter_place(Some(id), 0, input);
            }
        }
    }

    /// Continues after the tasks of `try` or `catch.do` have ended.
    pub(super) fn end_try_block(&mut self, id: ActivationId, output: Val) {
        self.cancel_timers(id, Purpose::AttemptTimeout);
        let caught = self.trial(id).and_then(|trial| trial.error.as_ref());
        if self.is_cancelled(id) && caught.is_some_and(ErrorObject::is_cancellation) {
            self.note_finding(|findings| findings.has_cleanup_step = true);
            return self.fault(id, fault::cancelled());
        }
        self.finish(id, output);
    }

    pub(in super::super) fn trial(&self, id: ActivationId) -> Option<&Trial> {
        match &self.state.activations.get(&id)?.running {
            Running::Try(trial) => Some(trial),
            _ => None,
        }
    }

    pub(in super::super) fn trial_mut(&mut self, id: ActivationId) -> Option<&mut Trial> {
        match &mut self.state.activations.get_mut(&id)?.running {
            Running::Try(trial) => Some(trial),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{canonical_type, filter_matches};
    use crate::dsl::error::ErrorFilter;
    use crate::machine::event::ErrorObject;

    #[test]
    fn all_bases_of_standard_error_types_are_equal() {
        let error = ErrorObject::standard("timeout", 408, "t", "d");
        for base in fleet_journal::error::TYPE_BASES {
            let filter = ErrorFilter { type_uri: Some(format!("{base}timeout")), ..ErrorFilter::default() };
            assert!(filter_matches(&filter, &error), "{base}");
        }
        let other = ErrorFilter { type_uri: Some("https://example.com/timeout".to_owned()), ..ErrorFilter::default() };
        assert!(!filter_matches(&other, &error));
        assert_eq!(canonical_type("https://example.com/x"), "https://example.com/x");
    }
}
