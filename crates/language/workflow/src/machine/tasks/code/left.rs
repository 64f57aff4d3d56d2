//! Steps that the workflow function has left without reading their result: the losers of races, and cancelled ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_journal::notice::is_of_requests;

use super::Conversation;
use crate::machine::Machine;
use crate::machine::effect::code::Left;
use crate::machine::engine::Step;
use crate::machine::event::ErrorObject;
use crate::machine::state::{Activation, ActivationId, Purpose};

/// The longest rest of a listener. It ends well before the site deletes the events that have arrived in the meantime.
const REST_MS: u64 = 12 * 60 * 60 * 1_000;

impl Conversation {
    /// The positions of the site's events that the function has read, if it has ended with these `unread` steps.
    pub(super) fn read_events(&self, unread: &BTreeSet<String>) -> BTreeSet<u64> {
        let read = self.receivers.iter().filter(|(_, names)| names.iter().any(|name| !unread.contains(name)));
        read.map(|(position, _)| *position).filter(|position| !is_of_requests(*position)).collect()
    }
}

impl Machine {
    /// Applies the `changes` that a turn of the conversation `id` reports.
    pub(super) fn leave_steps(&mut self, id: ActivationId, changes: BTreeMap<String, Option<Left>>) {
        for (name, change) in changes {
            let Some(conversation) = self.conversation_mut(id) else { return };
            let place = conversation.steps.iter().rposition(|(own, _)| *own == name);
            let left = Arc::make_mut(&mut conversation.past.left);
            match change {
                Some(how) => left.insert(name, how),
                None => left.remove(&name),
            };
            let Some(place) = place else { continue };
            if change == Some(Left::Cancelled) {
                self.cancel_step(id, place);
            } else if let Some(step) = self.running_step(id, place) {
                self.cancel_timers(step, Purpose::Rest);
                if change == Some(Left::Resting) {
                    self.begin_rest(step);
                }
            }
        }
    }

    fn running_step(&self, id: ActivationId, place: usize) -> Option<ActivationId> {
        let mut all = self.state.activations.iter();
        all.find(|(_, step)| step.parent == Some(id) && step.place == place).map(|(step, _)| *step)
    }

    fn begin_rest(&mut self, listener: ActivationId) {
        let Some(activation) = self.state.activations.get(&listener) else { return };
        let path = format!("{}/rest", activation.path);
        self.set_timer(Some(listener), Purpose::Rest, path, self.state.now_ms.saturating_add(REST_MS));
    }

    /// Lets `listener` take events until the next turn.
    pub(in crate::machine) fn end_rest(&mut self, listener: ActivationId) {
        let Some(activation) = self.state.activations.get(&listener) else { return };
        let name = self.workflow.tasks[activation.task].name.clone();
        if let Some(conversation) = activation.parent.and_then(|parent| self.conversation_mut(parent)) {
            Arc::make_mut(&mut conversation.past.left).insert(name, Left::Lost);
        }
    }

    /// Ends the step at `place`, unless it has ended.
    fn cancel_step(&mut self, id: ActivationId, place: usize) {
        let error = ErrorObject::standard("cancelled", 499, "Step cancelled", "the workflow has cancelled this step");
        let is_step = |parent: Option<ActivationId>, own: usize| parent == Some(id) && own == place;

        let unstarted = self
            .steps
            .iter()
            .position(|step| matches!(step, Step::Enter { parent, place, .. } if is_step(*parent, *place)));
        let running = self.running_step(id, place);
        if let Some(index) = unstarted {
            self.steps.remove(index);
        } else if let Some(step) = running {
            let (now_ms, event) = (self.state.now_ms, self.state.events);
            self.cancel_children(step);
            self.report(step, |report| report.cancel(now_ms, event));
            self.close(step);
        } else {
            return;
        }
        self.step_ended(id, place, Err(error));
    }

    fn conversation_around(&self, step: &Activation) -> Option<&Conversation> {
        self.conversation(step.parent?)
    }

    /// Whether `listener` is a step that takes no event now.
    pub(in crate::machine) fn is_resting(&self, listener: &Activation) -> bool {
        let name = &self.workflow.tasks[listener.task].name;
        self.conversation_around(listener).is_some_and(|found| found.past.left.get(name) == Some(&Left::Resting))
    }

    /// Whether `listener` is a step, and the code has left all steps that have received the event at `position`.
    pub(in crate::machine) fn is_event_unread(&self, listener: &Activation, position: u64) -> bool {
        self.conversation_around(listener).is_some_and(|Conversation { receivers, past, .. }| {
            receivers.get(&position).is_some_and(|names| names.iter().all(|name| past.left.contains_key(name)))
        })
    }

    /// Notes that the listener `id` has received the event at `position`, if it is a step.
    pub(in crate::machine) fn note_receiver(&mut self, id: ActivationId, position: u64) {
        let Some(listener) = self.state.activations.get(&id) else { return };
        let name = self.workflow.tasks[listener.task].name.clone();
        if let Some(conversation) = listener.parent.and_then(|parent| self.conversation_mut(parent)) {
            conversation.receivers.entry(position).or_default().push(name);
        }
    }
}
