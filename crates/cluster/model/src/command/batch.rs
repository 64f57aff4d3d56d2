//! The content of a log entry: a batch of commands as one version byte and postcard. If a command sets a numbered field, the
//! batch has the next version, and each command is followed by its additions.

use fleet_core::encoding::{CodecError, Format};
use fleet_store::numbered::{Extended, Restored};
use serde::{Deserialize, Serialize};

use super::Command;

const RELEASED: Format = Format::exact("a batch of commands", 1);
const EXTENDED: Format = Format::exact("a batch of commands", 2);

/// The commands of one log entry, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The commands.
    pub commands: Vec<Command>,
}

impl Batch {
    /// The batch as bytes.
    pub fn encode(&self) -> Result<Vec<u8>, CodecError> {
        RELEASED.encode(self).or_else(|_| {
            let commands: Vec<_> = self.commands.iter().cloned().map(Extended::of).collect();
            EXTENDED.encode(&commands)
        })
    }

    /// The batch in `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        if !EXTENDED.is_format_of(bytes) {
            return RELEASED.decode(bytes);
        }

        let commands: Vec<Restored<Command>> = EXTENDED.decode(bytes)?;
        Ok(Self { commands: commands.into_iter().map(|Restored(command)| command).collect() })
    }
}
