//! `run: workflow`: starts the other workflow as a child job and optionally waits for its end.
//!
//! Where the DSL leaves it open: without `input`, the other workflow receives the task's input. `latest` is resolved
//! when a job first requests it and does not change afterwards.

use super::super::Machine;
use super::super::command::{Command, EffectPath, OnLost};
use super::super::effect::{Effect, WorkflowRequest};
use super::super::event::ErrorObject;
use super::super::kept::EARLIER_VERSION;
use super::super::plan::{Builder, optional};
use super::super::report::TaskState;
use super::super::state::{ActivationId, Purpose, Waiting};
use super::Kind;
use crate::dsl::run::{LATEST, SubWorkflow};
use crate::expr::{Template, Val};

/// The workflow to run.
#[derive(Debug)]
pub(in super::super) struct Child {
    namespace: String,
    name: String,
    /// `None` selects the latest version.
    pub(in super::super) version: Option<String>,
    input: Option<Template>,
    awaits: bool,
}

impl Child {
    /// Its name among the versions that the job has resolved.
    fn key(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }
}

pub(super) fn compile(builder: &mut Builder<'_>, pointer: &str, workflow: &SubWorkflow, awaits: bool) -> Option<Child> {
    let input = optional(workflow.input.as_ref(), |input| builder.value(pointer, &input.clone().into()))?;
    let SubWorkflow { namespace, name, version, .. } = workflow.clone();
    Some(Child { namespace, name, version: certain(version), input, awaits })
}

/// A function of the fleet's catalog: a workflow in the namespace of the calling workflow.
pub(super) fn of_function(builder: &Builder<'_>, name: &str, version: &str, input: Option<Template>) -> Child {
    let namespace = builder.workflow.document.namespace.clone();
    Child { namespace, name: name.to_owned(), version: certain(version.to_owned()), input, awaits: true }
}

fn certain(version: String) -> Option<String> {
    (version != LATEST).then_some(version)
}

impl Machine {
    pub(super) fn start_child(&mut self, id: ActivationId, plan: &Child) -> Result<(), ErrorObject> {
        let input = self.evaluate_arguments(id, plan.input.as_ref())?;
        let decided = || self.state.versions.get(&plan.key()).cloned();
        let request = WorkflowRequest {
            namespace: plan.namespace.clone(),
            name: plan.name.clone(),
            version: plan.version.clone().or_else(decided),
            input: input.to_json(),
            awaits: plan.awaits,
        };
        // The child job only exists once its record has been written, so it cannot be lost before.
        self.start_effect_at(id, "", Purpose::Effect, OnLost::Retry, Effect::Workflow(request));
        Ok(())
    }

    /// The child job has been accepted, or the approval is open.
    pub(in super::super) fn child_begun(&mut self, path: &EffectPath, job: &str, version: &str) {
        let begins = self.take_outstanding(path, |purpose| purpose == Purpose::Effect);
        let Some(Waiting { activation: Some(id), command: opening, .. }) = begins else { return };
        let workflow = std::sync::Arc::clone(&self.workflow);
        let Ok(activation) = self.activation(id) else { return };
        let input = activation.input.clone();
        match &workflow.tasks[activation.task].kind {
            Kind::Approval(plan) => self.notify_approvers(id, plan, &opening, job),
            Kind::Child(plan) => {
                if plan.version.is_none() && version != EARLIER_VERSION {
                    self.state.versions.entry(plan.key()).or_insert_with(|| version.to_owned());
                }
                if !plan.awaits {
                    return self
                        .finish(id, if workflow.has_code() { Val::from(&serde_json::json!(job)) } else { input });
                }
            }
            _ => return,
        }
        self.touch(id, TaskState::Waiting);
        let command = Command::AwaitChild { path: path.clone(), job: job.to_owned() };
        self.issue(Some(id), Purpose::Child, path.clone(), command);
    }
}
