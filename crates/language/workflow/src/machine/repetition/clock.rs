//! A request that contains the time would change in each attempt, and stop the job. So `now` repeats its earlier values in the tasks
//! that lead to a remembered request.

use crate::machine::Machine;
use crate::machine::command::EffectPath;
use crate::machine::state::ActivationId;
use crate::machine::tasks::Kind;

impl Machine {
    /// The value of `now` in the expressions of the task `id`.
    pub(in crate::machine) fn clock_of(&self, id: Option<ActivationId>) -> u64 {
        let own = id.and_then(|id| self.state.activations.get(&id)?.progress.clock_ms);
        own.unwrap_or_else(|| self.clock_ms())
    }

    /// The task `id` was entered. If it may compute a request that an earlier attempt has made, it gets the time that it had then.
    pub(in crate::machine) fn repeat_clock(&mut self, id: ActivationId) {
        let Some(activation) = self.state.activations.get(&id).filter(|_| self.remembers(id)) else { return };
        let memories = || self.remembering(id).filter_map(|outer| self.memory(outer));
        let is_set = matches!(self.workflow.tasks[activation.task].kind, Kind::Set(_) | Kind::List(_));
        if !is_set && memories().all(|memory| memory.earlier.is_empty()) {
            return;
        }

        let place = self.place_of(id);
        let items = self.items_at(&EffectPath(activation.path.clone()));
        let mut clock_ms = memories().find_map(|memory| memory.clock_ms((!is_set).then_some(&place), &items));
        if is_set {
            let key = format!("{place:?} {}", items.concat());
            clock_ms = clock_ms.and_then(|_| memories().find_map(|memory| memory.set_clocks.get(&key).copied()));
            let used_ms = clock_ms.unwrap_or_else(|| self.clock_ms());
            if let Some(memory) = self.memory_around(id) {
                memory.set_clocks.insert(key, used_ms);
            }
        }

        if let (Some(clock_ms), Ok(activation)) = (clock_ms, self.activation_mut(id)) {
            activation.progress.clock_ms = Some(clock_ms);
            activation.started_ms = clock_ms;
        }
    }
}
