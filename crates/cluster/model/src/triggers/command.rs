//! The commands about triggers.

mod poll;

pub use poll::PollStep;

use fleet_core::{Digest, NodeId};
use fleet_store::Content;
use fleet_store::numbered::{Added, Additions, Extensible};
use serde::{Deserialize, Serialize};

use crate::events::command::Publication;
use crate::triggers::record::{AddedFiring, SeenFile, Trigger, WebhookOptions};

/// A command about triggers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerCommand {
    /// Creates a trigger, or replaces the settings of one. Its id, times and numbers stay.
    Put {
        /// Its name.
        name: String,
        /// The trigger.
        trigger: Trigger,
        /// Whether it must not exist yet.
        is_new: bool,
    },
    /// Enables or disables a trigger.
    Enable {
        /// Its name.
        name: String,
        /// Whether it creates events.
        is_enabled: bool,
    },
    /// Deletes a trigger.
    Delete {
        /// Its name.
        name: String,
    },
    /// Publishes an event of a trigger, unless it is disabled or its cooldown runs. A repeat has the same outcome while
    /// the event is stored.
    Fire {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The event.
        publication: Publication,
        /// The input of the job that the trigger's schedule starts in the same entry. `None`: schedules read the event
        /// later.
        input: Option<Content>,
        /// The file that caused it: its node (zeros for a shared directory), the digest of its path, size and time.
        file: Option<(NodeId, Digest, SeenFile)>,
        /// All further fields.
        added: Added<AddedFiring>,
    },
    /// Forgets files that were removed.
    ForgetFiles {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The node, or zeros for a shared directory.
        node: NodeId,
        /// Digests of the paths.
        files: Vec<Digest>,
    },
    /// Records the last error of a trigger; empty after a success.
    NoteError {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The error.
        error: String,
    },
    /// Moves the cursor of a mail trigger, and fires its event in the same entry. Nothing changes if the cursor is
    /// elsewhere, so a message counts once, whichever nodes report it.
    Advance {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The digest of the present cursor.
        from: Digest,
        /// The next cursor.
        to: String,
        /// The event and the input of its job, as in [`Self::Fire`].
        event: Option<(Publication, Option<Content>)>,
    },
    /// Like [`Self::Put`], for a polling trigger.
    PutPolling {
        /// Its name.
        name: String,
        /// The trigger.
        trigger: Trigger,
        /// Whether it must not exist yet.
        is_new: bool,
        /// The definition of its source. Optional if the state has it.
        definition: Option<Content>,
    },
    /// A step of a polling trigger. Nothing changes if the trigger is at another poll.
    Poll {
        /// Its name.
        name: String,
        /// Its id.
        id: u128,
        /// The number of the poll.
        number: u64,
        /// The step.
        step: PollStep,
    },
}

impl TriggerCommand {
    pub(crate) fn is_about_position(&self) -> bool {
        matches!(self, Self::Poll { step: PollStep::Advance { .. } | PollStep::KeepError(_), .. })
    }

    pub(crate) fn is_about_form(&self) -> bool {
        matches!(self, Self::Put { trigger, .. } if trigger.form().is_some())
    }

    pub(crate) fn is_about_polling(&self) -> bool {
        matches!(self, Self::PutPolling { .. } | Self::Poll { .. })
    }

    /// Whether releases cannot read it.
    pub(crate) fn is_unknown_to_releases(&self) -> bool {
        let Self::Put { trigger, .. } = self else { return matches!(self, Self::Advance { .. }) };
        trigger.mail().is_some()
            || trigger.webhook().is_some_and(|webhook| webhook.options != WebhookOptions::default())
    }
}

impl Extensible for TriggerCommand {
    fn swap_additions(&mut self, additions: &mut Additions) {
        if let Self::Fire { added, .. } = self {
            added.swap(additions);
        }
    }
}
