//! The steps of code that a cancellation does not stop, and the compensations of sagas among them.

use fleet_journal::error::is_type;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::machine::Machine;
use crate::machine::effect::code::Asked;
use crate::machine::event::ErrorObject;
use crate::machine::state::ActivationId;
use crate::machine::tasks::Kind;

/// Most unprotected steps that code may request after it has received the cancellation. A loop may catch every error.
const REFUSED_STEPS_MAX: usize = 100;

/// The members of a request that concern cleanups. `crates/work/code/README.md` describes them.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Role {
    cleanup: bool,
    after_cancel: bool,
    undoes: Option<String>,
    undoes_next: Vec<String>,
}

/// The compensation of a step.
#[derive(Clone, Debug, Default)]
pub(in crate::machine) struct Undo {
    /// The name of its own step; `None` while it is only announced.
    pub(in crate::machine) step: Option<String>,
    pub(in crate::machine) is_done: bool,
    /// The failed steps that have led to it.
    pub(in crate::machine) causes: Vec<String>,
    /// Whether the workflow has gone on with other work after it.
    pub(in crate::machine) is_followed: bool,
}

impl Machine {
    /// Removes the members of [`Role`] from the next `request` of the conversation `id`, and notes them. `failed` has the
    /// steps whose errors the request answers.
    pub(super) fn take_role(
        &mut self,
        id: ActivationId,
        asked: &Asked,
        request: &mut Map<String, Value>,
        failed: &[String],
    ) -> Result<(), String> {
        if !self.has_cleanup() {
            return Ok(());
        }
        let names = ["cleanup", "afterCancel", "undoes", "undoesNext"].into_iter();
        let members = names.filter_map(|name| Some((name.to_owned(), request.shift_remove(name)?))).collect();
        let role = Role::deserialize(Value::Object(members)).map_err(|error| error.to_string())?;

        if let Some(conversation) = self.conversation_mut(id).filter(|_| role.cleanup) {
            conversation.protected.insert(conversation.steps.len());
        }
        if let Some(undone) = role.undoes {
            let undo = self.state.undos.entry(undone).or_default();
            undo.step = Some(asked.name.clone());
            undo.causes.extend_from_slice(failed);
            let next = Undo { causes: undo.causes.clone(), ..Undo::default() };
            self.state.undos.extend(role.undoes_next.into_iter().map(|name| (name, next.clone())));
        } else if !role.cleanup && self.state.cancellation.is_none() {
            self.state.undos.values_mut().for_each(|undo| undo.is_followed = undo.is_done);
        }
        if role.after_cancel { self.note_refused_step(asked) } else { Ok(()) }
    }

    fn note_refused_step(&mut self, Asked { name, at, .. }: &Asked) -> Result<(), String> {
        self.note_cleanup_problem(format!(
            "the cleanup is incomplete: step `{name}` at {at} did not run, because it lacks `job.cleanup`"
        ));
        self.note_finding(|findings| findings.refused_steps += 1);
        if self.state.cancellation.as_ref().is_some_and(|found| found.findings.refused_steps > REFUSED_STEPS_MAX) {
            return Err("the workflow function ignores its cancellation".to_owned());
        }
        Ok(())
    }

    /// Whether the task `id` is a protected step.
    pub(in crate::machine) fn is_cleanup_step(&self, id: ActivationId) -> bool {
        let Some(step) = self.state.activations.get(&id) else { return false };
        step.parent
            .and_then(|parent| self.conversation(parent))
            .is_some_and(|found| found.protected.contains(&step.place))
    }

    /// Notes the end of the step at `place` of the conversation `id`, if it is protected.
    pub(super) fn note_cleanup_result(&mut self, id: ActivationId, place: usize, error: Option<&ErrorObject>) {
        let conversation = self.conversation(id).filter(|found| found.protected.contains(&place));
        let Some((name, _)) = conversation.and_then(|found| found.steps.get(place)).cloned() else { return };
        if let Some(error) = error {
            // Only the function itself can cancel a protected step.
            if !is_type(error, "cancelled") {
                self.note_cleanup_problem(format!("the cleanup failed in step `{name}`: {}", error.brief()));
            }
            return;
        }

        if let Some((undone, undo)) = self.state.undos.iter_mut().find(|(_, undo)| undo.step.as_ref() == Some(&name)) {
            undo.is_done = true;
            if let Some(cancellation) = &mut self.state.cancellation {
                cancellation.findings.unfinished.remove(undone);
            }
        }
    }

    /// The function of the conversation `id` has ended. The cancellation has reached it only if it has received that error.
    pub(super) fn note_code_end(&mut self, id: ActivationId) {
        let Some(conversation) = self.conversation(id).filter(|_| self.state.cancellation.is_some()) else { return };
        let results = conversation.past.results.since(0);
        let is_reached = results
            .iter()
            .take(conversation.past.seen)
            .any(|ended| ended.outcome.as_ref().is_err_and(ErrorObject::is_cancellation));
        let open = conversation
            .protected
            .iter()
            .filter_map(|place| conversation.steps.get(*place))
            .filter(|(_, task)| !matches!(self.workflow.tasks[*task].kind, Kind::Wait(_) | Kind::Listen(_)))
            .find(|(name, _)| results.iter().all(|ended| ended.name != *name));

        if let Some((name, _)) = open.cloned() {
            self.note_cleanup_problem(format!(
                "the cleanup is incomplete: the workflow did not wait for step `{name}`"
            ));
        }
        if let Some(cancellation) = self.state.cancellation.as_mut().filter(|_| !is_reached) {
            cancellation.first_task = None;
        }
    }
}
