//! Runs tasks one after another: in `do`, in the scopes of `for` and `try`, and in the workflow itself.

use fleet_semantics::Semantics;

use super::super::engine::Step;
use super::super::event::ErrorObject;
use super::super::plan::{BlockId, Flow};
use super::super::state::{ActivationId, Running, Sequence};
use super::super::{Machine, path};
use crate::expr::Val;

impl Machine {
    pub(super) fn start_do(&mut self, id: ActivationId, block: BlockId) -> Result<(), ErrorObject> {
        let input = self.activation(id)?.input.clone();
        self.start_sequence(id, "do", block, input)
    }

    /// Starts the tasks of a block. `part` is added to the path of the task.
    pub(super) fn start_sequence(
        &mut self,
        id: ActivationId,
        part: &str,
        block: BlockId,
        input: Val,
    ) -> Result<(), ErrorObject> {
        let activation = self.activation_mut(id)?;
        let path = format!("{}/{part}", activation.path);
        activation.running = Running::Sequence(Sequence { block, path, visits: Vec::new() });
        self.enter_place(Some(id), 0, input);
        Ok(())
    }

    /// The sequence that a task or the workflow is running.
    fn sequence_mut(&mut self, owner: Option<ActivationId>) -> Option<&mut Sequence> {
        let Some(id) = owner else { return Some(&mut self.state.root) };
        match &mut self.state.activations.get_mut(&id)?.running {
            Running::Sequence(sequence) => Some(sequence),
            Running::For(each) => Some(&mut each.sequence),
            Running::Try(trial) => Some(&mut trial.sequence),
            Running::Listen(listening) => Some(&mut listening.sequence),
            Running::Extension(extension) => Some(&mut extension.sequence),
            Running::Single | Running::Fork(_) | Running::Parallel(_) | Running::Code(_) => None,
        }
    }

    /// Enters the task at an index of the sequence, or ends the sequence after its last task.
    pub(in super::super) fn enter_place(&mut self, owner: Option<ActivationId>, place: usize, input: Val) {
        let workflow = std::sync::Arc::clone(&self.workflow);
        let Some(sequence) = self.sequence_mut(owner) else { return };
        let tasks = &workflow.blocks[sequence.block].tasks;
        let Some(task) = tasks.get(place).copied() else {
            self.steps.push(Step::SequenceEnded { owner, output: input, exited: false });
            return;
        };
        sequence.visits.resize(tasks.len(), 0);
        sequence.visits[place] += 1;
        let segment = path::numbered(&workflow.tasks[task].segment, sequence.visits[place]);
        let path = format!("{}/{segment}", sequence.path);
        self.steps.push(Step::Enter { parent: owner, task, place, path, input });
    }

    /// Continues after a task of the sequence has ended.
    pub(in super::super) fn advance(&mut self, owner: Option<ActivationId>, place: usize, output: Val, flow: Flow) {
        match flow {
            Flow::Continue => self.enter_place(owner, place + 1, output),
            Flow::Jump(target) => self.enter_place(owner, target, output),
            Flow::Exit => self.steps.push(Step::SequenceEnded { owner, output, exited: true }),
            Flow::End => self.steps.push(Step::EndWorkflow { output }),
        }
    }

    /// Continues the parent after a sequence has ended. `exited` means that a task selected `exit`.
    pub(in super::super) fn sequence_ended(&mut self, owner: Option<ActivationId>, output: Val, exited: bool) {
        let Some(id) = owner else {
            self.steps.push(Step::EndWorkflow { output });
            return;
        };
        let Some(activation) = self.state.activations.get(&id) else { return };
        match &activation.running {
            Running::For(each) if each.is_lane => self.lane_done(id, output),
            Running::For(_) if !exited || Semantics::of(self.workflow.interpreter()).exit_ends_iteration => {
                self.next_round(id, output);
            }
            Running::Try(_) => self.end_try_block(id, output),
            Running::Listen(_) => self.item_done(id, output, exited),
            Running::Extension(extension) => self.extension_ended(id, extension.side, output, exited),
            _ => self.finish(id, output),
        }
    }
}
