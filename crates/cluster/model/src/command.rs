//! Proposals to a group: commands, their outcomes and refusals.
//!
//! A log entry contains a batch of commands. A command has its own id and includes the time and all random values that
//! it needs. Its conditions are checked when it is applied. So it may arrive late or several times. A refused command
//! changes nothing.

mod action;
mod batch;
mod outcome;
mod refusal;

pub use action::Action;
pub use batch::Batch;
pub use outcome::Outcome;
pub use refusal::{ManagedObject, Refusal};

use fleet_core::Timestamp;
use fleet_store::numbered::{Additions, Extensible};
use serde::{Deserialize, Serialize};

use crate::jobs::record::CommandId;
use crate::since;

/// The newest version of commands that this program knows.
pub const COMMAND_VERSION: u32 = since::RELEASE_0_6;

const _: () = assert!(COMMAND_VERSION == fleet_store::SCHEMA_VERSION, "the store must open files with these commands");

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
