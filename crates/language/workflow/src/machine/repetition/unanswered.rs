//! A change that has got no answer may have happened. A `catch` that ignores it or starts a fallback, such as a payment at another
//! bank, could then do the work twice. So such an error is handled only by a `catch` that names it.

use fleet_journal::error::{canonical_type, is_type};

use super::memory::Run;
use crate::dsl::error::ErrorFilter;
use crate::machine::Machine;
use crate::machine::event::ErrorObject;
use crate::machine::plan::TaskId;
use crate::machine::state::ActivationId;

/// The status of all errors without a response, so a filter for it does not single them out.
const NO_RESPONSE_STATUS: i64 = 500;
const NOT_CAUGHT: &str = "; the call may have had its effect, so a `catch` that does not name `lost` has not handled this error. \
                          Retry the job, or give the `try` the setting `catchLost: true`";

/// Why a step has stopped a workflow of code without an exception.
pub(in crate::machine) const NOT_RAISED: &str = "; the step may have had its effect, so the workflow has got no exception that could \
    start a fallback. Retry the job, or give the step the option `catch_lost` (TypeScript: `catchLost`)";

/// What is unknown about the changes that an error has ended.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::machine) struct Doubt {
    /// Whether one of them has got no answer.
    pub(super) is_unanswered: bool,
    /// The task of one that must not run again.
    pub(super) unrepeatable: Option<TaskId>,
}

fn is_slug(filter: &ErrorFilter, slug: &str) -> bool {
    filter
        .type_uri
        .as_deref()
        .is_some_and(|wanted| canonical_type(wanted).strip_prefix(ErrorObject::TYPE_BASE) == Some(slug))
}

/// Whether a `catch` with this `filter`, which `error` has passed, names an unanswered change.
pub(in crate::machine) fn catches_unanswered(filter: Option<&ErrorFilter>, error: &ErrorObject) -> bool {
    filter.is_some_and(|filter| {
        let has_status = filter.status.is_some_and(|status| status != NO_RESPONSE_STATUS);
        is_slug(filter, "lost") || !error.is_lost() && (has_status || is_slug(filter, "timeout"))
    })
}

/// `error` as a filter for `lost` sees it.
pub(in crate::machine) fn with_type_lost(error: &ErrorObject) -> ErrorObject {
    ErrorObject { type_uri: format!("{}lost", ErrorObject::TYPE_BASE), ..error.clone() }
}

/// Says in `error` why no `catch` has handled it.
pub(in crate::machine) fn explain_uncaught(error: &mut ErrorObject) {
    if !error.is_lost() {
        error.advise(NOT_CAUGHT);
    }
}

impl Machine {
    /// Adds `doubt` to the `error` that has caused it.
    pub(in crate::machine) fn with_doubt(&mut self, mut error: ErrorObject, doubt: Doubt) -> ErrorObject {
        if !doubt.is_unanswered || self.state.cancellation.is_some() {
            return error;
        }
        error.may_have_effect = true;
        error.is_unanswered = true;
        let Some(task) = doubt.unrepeatable else { return error };

        self.state.needs_choice = true;
        error.advise(&self.advice_after_loss(task));
        if is_type(&error, "timeout") { error } else { with_type_lost(&error) }
    }

    /// Whether the task `id` is a `try` that has not yet repeated an unanswered change.
    pub(super) fn waits_for_answer(&self, id: ActivationId) -> bool {
        let is_unanswered = |run: &Run| !run.is_final && run.result.as_ref().is_err_and(|error| error.is_unanswered);
        self.memory(id).is_some_and(|memory| memory.earlier.iter().any(is_unanswered))
    }

    /// The `error` of an attempt of the `try` with the activation `id`. It may have failed before it reached such a change.
    pub(in crate::machine) fn with_earlier_doubt(&mut self, id: ActivationId, error: ErrorObject) -> ErrorObject {
        self.with_doubt(error, Doubt { is_unanswered: self.waits_for_answer(id), unrepeatable: None })
    }

    /// The words about a run of `task` that may have had its effect, and does not run again.
    pub(super) fn advice_after_loss(&self, task: TaskId) -> String {
        let name = &self.workflow.tasks[task].name;
        let (noun, setting) = match self.workflow.has_code() {
            true => ("step", "set its option `once` to false"),
            false => ("task", "give it `metadata: {fleet: {onLost: retry}}`"),
        };
        format!(
            "; {noun} `{name}` may have had its effect, so it does not run again by itself. \
             Check that, and continue with `fleetctl job retry`. If it may run twice, {setting}"
        )
    }
}
