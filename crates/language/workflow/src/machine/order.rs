//! Warns of the tasks whose input was not taken in the order of its arrival. Nothing here changes a command.

use serde::{Deserialize, Serialize};

use super::Machine;
use super::event::Event;
use super::state::{ActivationId, Running};

/// How a task's input was out of order.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Disorder {
    LateResult,
    OvertakenEvent,
    HeldListener,
}

impl Disorder {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::LateResult => {
                "its result came after a timeout, but was taken because this job resumed even later; if it was in a \
                 race, check the winner"
            }
            Self::OvertakenEvent => {
                "a parallel task took a later event before this one took an earlier one; if the order matters, use \
                 one `listen` for all these events"
            }
            Self::HeldListener => {
                "another step's result was taken while this one could not listen, because a child job was cleaning \
                 up; if they were in a race, check the winner"
            }
        }
    }
}

impl Machine {
    /// Warns if `event` has a result that a timeout should have prevented.
    pub(super) fn warn_of_late_result(&mut self, event: &Event) {
        if let Event::ChildEnded { path, is_late: true, .. } = event
            && let Some(id) = self.state.waiting.get(path).and_then(|waiting| waiting.activation)
        {
            self.note_disorder(id, Disorder::LateResult);
        }
    }

    /// The listener `id` takes the event at `position`. Warns if a parallel one has taken a later event meanwhile.
    pub(super) fn check_event_order(&mut self, id: ActivationId, position: u64) {
        // Code gets its warning in the log, and may leave events for later on purpose.
        if self.is_reusing || self.workflow.has_code() {
            return;
        }

        let around: Vec<ActivationId> = self.task_and_outer(id).collect();
        let mut is_overtaken = false;
        for (other, activation) in &mut self.state.activations {
            let Running::Listen(listening) = &mut activation.running else { continue };
            if *other == id {
                is_overtaken = listening.taken_beside > Some(position);
            } else if !around.contains(other) {
                listening.taken_beside = listening.taken_beside.max(Some(position));
            }
        }
        if is_overtaken {
            self.note_disorder(id, Disorder::OvertakenEvent);
        }
    }

    /// The task `id` and those around it, innermost first.
    pub(super) fn task_and_outer(&self, id: ActivationId) -> impl Iterator<Item = ActivationId> {
        std::iter::successors(Some(id), move |inner| self.state.activations.get(inner)?.parent)
    }

    pub(super) fn note_disorder(&mut self, id: ActivationId, disorder: Disorder) {
        if let Some(activation) = self.state.activations.get(&id) {
            self.state.reports[activation.task].disorder = Some(disorder);
        }
    }
}
