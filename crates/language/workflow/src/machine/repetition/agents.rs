//! A model may ask for the same tool with the same arguments several times, in one reply or in later ones. If the first call has
//! changed something, the others get its result and do not run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::expr::Val;
use crate::machine::Machine;
use crate::machine::kept::item_digest;
use crate::machine::state::ActivationId;

/// The part of an activation in an agent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum AgentRole {
    /// The agent itself: the results of its calls that have changed something, by their tool and arguments.
    Agent(BTreeMap<String, Val>),
    /// A running call: its tool and arguments, and the number of the job's changes before it.
    Call(String, u64),
}

impl Machine {
    /// Ends the task `id` if it is a call of a tool that its agent has made before. Returns whether it did.
    pub(in crate::machine) fn answer_equal_call(&mut self, id: ActivationId) -> bool {
        let Some(agent) = self.agent_of_call(id) else { return false };
        let Ok(activation) = self.activation(id) else { return false };
        let call = format!("{} {}", activation.task, item_digest(&activation.input));

        let role = self.state.activations.get(&agent).and_then(|agent| agent.progress.agent.as_deref());
        if let Some(AgentRole::Agent(results)) = role
            && let Some(result) = results.get(&call).cloned()
        {
            self.finish(id, result);
            return true;
        }

        let changes = self.state.changes;
        if let Ok(activation) = self.activation_mut(id) {
            activation.progress.agent = Some(Box::new(AgentRole::Call(call, changes)));
        }
        false
    }

    /// The task `id` has completed with `output`. Its agent remembers that, if it is a call which has changed something.
    pub(super) fn note_call_result(&mut self, id: ActivationId, output: &Val) {
        let role = self.activation_mut(id).ok().and_then(|activation| activation.progress.agent.take());
        let Some(AgentRole::Call(call, changes)) = role.map(|role| *role) else { return };
        let agent = self.agent_of_call(id).filter(|_| self.state.changes != changes);
        let Some(agent) = agent.and_then(|agent| self.state.activations.get_mut(&agent)) else { return };

        let role = agent.progress.agent.get_or_insert_with(|| Box::new(AgentRole::Agent(BTreeMap::new())));
        if let AgentRole::Agent(results) = &mut **role {
            results.insert(call, output.clone());
        }
    }

    /// The generated function of the agent, if the task `id` is its call of a tool that runs once.
    fn agent_of_call(&self, id: ActivationId) -> Option<ActivationId> {
        let task_of = |id: &ActivationId| Some(&self.workflow.tasks[self.state.activations.get(id)?.task]);
        let call = task_of(&id).filter(|task| task.is_single_call && self.means_once())?;
        let is_in_function =
            |outer: &ActivationId| task_of(outer).is_some_and(|outer| call.pointer.starts_with(&outer.pointer));
        self.task_and_outer(id).take_while(is_in_function).last()
    }
}
