//! Proposals to a group: commands, their outcomes and refusals.
//!
//! A log entry contains a batch of commands. A command has its own id and includes the time and all random values that
//! it needs. Its conditions are checked when it is applied. So it may arrive late or several times. A refused command
//! changes nothing.

mod access;
mod action;
mod batch;
mod document;
mod draft;
mod graph;
mod import;
mod lease;
mod managing;
mod moving;
mod outcome;
mod poll;
mod publication;
mod refusal;
mod state;
mod time;

pub use access::AccessCommand;
pub use action::{
    Action, Next, NodeAdmission, Records, Redeeming, ReleaseCause, SiteFounding, SiteNote, SiteRemoval, SiteRenewal,
    Submission, Succession, TokenGrant, TrustEntry,
};
pub use batch::Batch;
pub use document::{DocumentChange, DocumentCommand};
pub use draft::DraftCommand;
pub use graph::{GraphCommand, GraphEdit};
pub use import::{ImportedContents, ImportedJob};
pub use lease::{LeaseChange, LeaseCommand};
pub use managing::{ApprovalCommand, QueueCommand, ScheduleCommand, TriggerCommand};
pub use moving::{Arriving, Moving, Report};
pub use outcome::Outcome;
pub use poll::PollStep;
pub use publication::{Publication, Taken};
pub use refusal::{ManagedObject, Refusal};
pub use state::{StateCommand, StateEdit};
pub use time::{PatienceCommand, TimeCommand};

use fleet_core::Timestamp;
use fleet_store::numbered::{Additions, Extensible};
use fleet_store::record::CommandId;
use fleet_store::since;
use serde::{Deserialize, Serialize};

/// The newest version of commands that this program knows.
pub const COMMAND_VERSION: u32 = since::NUMBERED_FIELDS;

/// The interpreter version to which a site with this gate of command versions pins jobs at their first start. All its
/// nodes have it. Releases before version 6 derive the version from the definition, so 1 changes nothing.
pub fn interpreter_of(gate: u32) -> u32 {
    match gate {
        since::NUMBERED_FIELDS.. => 11,
        since::TIME.. => 10,
        since::TEAMS.. => 9,
        since::DOCUMENTS.. => 8,
        since::TOOLS.. => 7,
        since::QUEUES.. => 6,
        _ => 1,
    }
}

/// A proposed change of the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// Identifies the command in repeats.
    pub id: CommandId,
    /// The site's time at the proposer. Applying the command uses no other clock.
    pub at: Timestamp,
    /// The change.
    pub action: Action,
}

impl Extensible for Command {
    fn swap_additions(&mut self, additions: &mut Additions) {
        self.action.swap_additions(additions);
    }
}
