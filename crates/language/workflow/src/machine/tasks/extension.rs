//! Extensions: tasks that run before and after every task of some type.
//!
//! Where the DSL leaves it open: the first extension in the list is the outermost. `before` receives the task's
//! transformed input and `after` its raw output; their own outputs are discarded. Only `then: exit` in `before` sets
//! the task's output, and the task does not run. `when` is evaluated once, before the task. Extensions do not apply to
//! the tasks of extensions.

use std::sync::Arc;

use super::super::Machine;
use super::super::event::ErrorObject;
use super::super::plan::{BlockId, Builder, Flow};
use super::super::state::{ActivationId, Extension as Around, Running, Sequence, Side};
use super::super::variables::Stage;
use crate::dsl::Workflow;
use crate::dsl::task::TaskKind;
use crate::expr::{Template, Val};
use crate::source::pointer_join;

/// An extension.
#[derive(Debug)]
pub(in super::super) struct Extension {
    when: Option<Template>,
    before: BlockId,
    after: BlockId,
}

/// The extensions of a workflow, in order.
pub(in super::super) fn compile(builder: &mut Builder<'_>) -> Vec<Extension> {
    let workflow = builder.workflow;
    let mut compiled = Vec::new();
    for (index, (name, extension)) in workflow.components.extensions.iter().enumerate() {
        let pointer = pointer_join(&format!("/use/extensions/{index}"), name);
        let when = extension.when.as_ref();
        compiled.push(Extension {
            when: when.and_then(|when| builder.expression(Stage::TaskBody, &pointer, when)),
            before: builder.block(&extension.before),
            after: builder.block(&extension.after),
        });
    }
    compiled
}

/// The extensions that apply to a type of task.
pub(in super::super) fn around(workflow: &Workflow, kind: &TaskKind) -> Vec<usize> {
    let extends = |extend: &str| match extend {
        "all" => true,
        "composite" => matches!(kind, TaskKind::Do(_) | TaskKind::Fork(_)),
        word => word == kind.key(),
    };
    let extensions = workflow.components.extensions.iter().enumerate();
    extensions.filter(|(_, (_, extension))| extends(&extension.extend)).map(|(index, _)| index).collect()
}

impl Machine {
    /// Starts the next part of a task whose input is ready: the `before` of an extension, or the task's own work.
    pub(in super::super) fn begin_work(&mut self, id: ActivationId) -> Result<(), ErrorObject> {
        let workflow = Arc::clone(&self.workflow);
        loop {
            let activation = self.activation_mut(id)?;
            let extensions = &workflow.tasks[activation.task].extensions;
            let next = extensions.get(activation.extended.asked).filter(|_| !activation.in_extension);
            let Some(number) = next.copied() else {
                activation.running = Running::Single;
                return self.perform(id);
            };
            activation.extended.asked += 1;
            let input = activation.input.clone();
            // `when` must see the task in the same way as the extension's tasks.
            self.enter_extension(id, number, Side::Before)?;
            let extension = &workflow.extensions[number];
            if let Some(when) = &extension.when
                && !self.is_met(id, when)?
            {
                continue;
            }
            self.activation_mut(id)?.extended.applied.push(number);
            self.enter_place(Some(id), 0, input);
            return Ok(());
        }
    }

    /// Starts the `after` of the innermost remaining extension of a task. Returns false if there is none.
    pub(in super::super) fn begin_after(&mut self, id: ActivationId, flow: Option<Flow>) -> bool {
        let Some(activation) = self.state.activations.get_mut(&id) else { return false };
        let output = activation.raw_output.clone();
        let Some(number) = activation.extended.applied.pop() else { return false };
        let entered = self.enter_extension(id, number, Side::After(flow)).is_ok();
        self.enter_place(Some(id), 0, output);
        entered
    }

    fn enter_extension(&mut self, id: ActivationId, number: usize, side: Side) -> Result<(), ErrorObject> {
        let extension = &self.workflow.extensions[number];
        let (part, block) = match side {
            Side::Before => ("before", extension.before),
            Side::After(_) => ("after", extension.after),
        };
        let activation = self.activation_mut(id)?;
        let path = format!("{}/extension/{number}/{part}", activation.path);
        activation.running =
            Running::Extension(Around { side, sequence: Sequence { block, path, visits: Vec::new() } });
        Ok(())
    }

    /// Continues the extended task after the extension's tasks have ended. `exited` means that one of them selected
    /// `exit`.
    pub(super) fn extension_ended(&mut self, id: ActivationId, side: Side, output: Val, exited: bool) {
        // The following steps belong to the task itself and see its variables.
        if let Some(activation) = self.state.activations.get_mut(&id) {
            activation.running = Running::Single;
        }
        match side {
            Side::Before if exited => self.finish(id, output),
            Side::Before => {
                if let Err(error) = self.begin_work(id) {
                    self.fault(id, error);
                }
            }
            Side::After(flow) => {
                let Some(activation) = self.state.activations.get(&id) else { return };
                let output = activation.raw_output.clone();
                self.finish_with(id, output, flow);
            }
        }
    }
}
