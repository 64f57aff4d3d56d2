//! Connects `fleet-logs` to the node.

use fleet_core::Error;

use super::{Around, Operations, Parts};

pub(super) fn start(_around: &Around, _parts: &Parts, _operations: &mut Operations) -> Result<(), Error> {
    Ok(())
}
