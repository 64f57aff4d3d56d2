//! The notices that a job's journal has. Each new process with its code repeats them.

use std::collections::BTreeSet;

use fleet_workflow::machine::event::Notice;
use serde_json::Value;

/// The latest state, and the ids of the requests that were read and answered.
#[derive(Debug, Default)]
pub(super) struct JournaledNotices {
    pub(super) state: Option<Value>,
    taken: BTreeSet<String>,
    answered: BTreeSet<String>,
}

impl JournaledNotices {
    pub(super) fn add(&mut self, notice: &Notice) {
        match notice {
            Notice::State(state) => self.state = Some(state.clone()),
            Notice::Taken(id) => drop(self.taken.insert(id.clone())),
            Notice::Response { id, .. } | Notice::Rejection { id, .. } => drop(self.answered.insert(id.clone())),
        }
    }

    pub(super) fn contains(&self, notice: &Notice) -> bool {
        match notice {
            Notice::State(state) => self.state.as_ref() == Some(state),
            Notice::Taken(id) => self.taken.contains(id),
            Notice::Response { id, .. } | Notice::Rejection { id, .. } => self.answered.contains(id),
        }
    }
}
