//! A model may ask for the same tool with the same arguments several times, in one reply or in later ones. If the first call has
//! changed something, the others get its result and do not run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::expr::Val;
use crate::machine::Machine;
use crate::machine::kept::item_digest;
use crate::machine::state::ActivationId;

const NOT_RUN: &str = "The tool has not run, because it runs only once for these arguments. Its earlier result was: ";

/// The part of an activation in an agent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum AgentRole {
    /// The agent itself: the results of its calls that have changed something, by their tool and arguments, and the last of these.
    Agent { results: BTreeMap<String, Val>, latest: String },
    /// A running call: its tool and arguments, and whether it has changed something.
    Call(String, bool),
}

/// A model may write `5` in one call and `5.0` in the next, or `null` for an argument that it has left out before.
fn in_one_spelling(value: Value) -> Value {
    match value {
        Value::Number(number) if number.is_f64() => {
            let whole = number.to_string().strip_suffix(".0").and_then(|digits| digits.parse().ok());
            Value::Number(whole.unwrap_or(number))
        }
        Value::Array(items) => items.into_iter().map(in_one_spelling).collect(),
        Value::Object(members) => {
            let given = members.into_iter().filter(|(_, one)| !one.is_null());
            given.map(|(name, one)| (name, in_one_spelling(one))).collect()
        }
        other => other,
    }
}

impl Machine {
    /// Ends the task `id` if it is a call of a tool that its agent has made before. Returns whether it did.
    pub(in crate::machine) fn answer_equal_call(&mut self, id: ActivationId) -> bool {
        let Some(agent) = self.agent_of_call(id) else { return false };
        let Ok(activation) = self.activation(id) else { return false };
        let call =
            format!("{} {}", activation.task, item_digest(&Val::from(&in_one_spelling(activation.input.to_json()))));

        let role = self.state.activations.get(&agent).and_then(|agent| agent.progress.agent.as_deref());
        if let Some(AgentRole::Agent { results, latest }) = role
            && let Some(result) = results.get(&call).cloned()
        {
            // A later call may have undone the first one, and the model must not believe that this one has restored it.
            let result = if *latest == call { result } else { Val::text(format!("{NOT_RUN}{}", result.to_json())) };
            self.finish(id, result);
            return true;
        }

        if let Ok(activation) = self.activation_mut(id) {
            activation.progress.agent = Some(Box::new(AgentRole::Call(call, false)));
        }
        false
    }

    /// The task `id` has completed with `output`. Its agent remembers that, if it is a call which has changed something.
    pub(super) fn note_call_result(&mut self, id: ActivationId, output: &Val) {
        let role = self.activation_mut(id).ok().and_then(|activation| activation.progress.agent.take());
        let Some(AgentRole::Call(call, true)) = role.map(|role| *role) else { return };
        let agent = self.agent_of_call(id);
        let Some(agent) = agent.and_then(|agent| self.state.activations.get_mut(&agent)) else { return };

        let mut results = match agent.progress.agent.take().map(|role| *role) {
            Some(AgentRole::Agent { results, .. }) => results,
            _ => BTreeMap::new(),
        };
        results.insert(call.clone(), output.clone());
        agent.progress.agent = Some(Box::new(AgentRole::Agent { results, latest: call }));
    }

    /// The task `id` has changed something, or may have. So have the calls of tools around it.
    pub(super) fn note_change_of_call(&mut self, id: ActivationId) {
        let mut next = Some(id);
        while let Some(outer) = next.and_then(|outer| self.state.activations.get_mut(&outer)) {
            if let Some(AgentRole::Call(_, has_changed)) = outer.progress.agent.as_deref_mut() {
                *has_changed = true;
            }
            next = outer.parent;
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
