//! A store whose write-ahead file is unusable after a crash. It opens only if its caller accepts the loss.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use fleet_core::{Digest, GroupId};
use redb::Database;

use crate::Error;
use crate::database::{STATE, read_table};
use crate::transaction::StateReader;

/// Length of the name of a loss, characters.
const NAME_CHARACTERS: usize = 12;

/// The acceptance of a loss: facts about the node, by name, which are written in the transaction that gives up the entries.
pub type Acceptance = Vec<(String, Vec<u8>)>;

/// Decides about a loss. `None` refuses it.
pub(crate) type Decide<'a> = &'a mut dyn FnMut(&LostEntries<'_>) -> Result<Option<Acceptance>, Error>;

/// The loss of the log entries after the last checkpoint.
#[derive(Debug)]
pub struct LostEntries<'a> {
    database: &'a Database,
    round: &'a [u8],
}

impl<'a> LostEntries<'a> {
    pub(crate) fn new(database: &'a Database, round: &'a [u8]) -> Self {
        Self { database, round }
    }

    /// The name of this loss. Each attempt to open the store gets the same one, and no later loss has it.
    pub fn name(&self) -> String {
        HEXLOWER.encode(&Digest::of(self.round).0[..NAME_CHARACTERS / 2])
    }

    /// The state of `group` at the last checkpoint.
    pub fn reader(&self, group: GroupId) -> Result<StateReader, Error> {
        Ok(StateReader::new(group, Arc::new(read_table(self.database, STATE)?)))
    }
}
