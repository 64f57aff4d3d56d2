//! The content of a log entry: a batch of commands as one version byte and postcard.

use fleet_core::encoding::{CodecError, Format};
use serde::{Deserialize, Serialize};

use super::Command;

const FORMAT: Format = Format::exact("a batch of commands", 1);

/// The commands of one log entry, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The commands.
    pub commands: Vec<Command>,
}

impl Batch {
    /// The batch as bytes.
    pub fn encode(&self) -> Result<Vec<u8>, CodecError> {
        FORMAT.encode(self)
    }

    /// The batch in `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        FORMAT.decode(bytes)
    }
}
