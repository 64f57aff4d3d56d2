//! The site's patience, and the robots that have outlived a lease.

use fleet_core::SessionId;
use fleet_core::timing::Timing;
use fleet_store::StateRead;

use crate::command::Outcome;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::time;
use crate::time::command::PatienceCommand;
use crate::time::tables::{PATIENCE, REOPENED_SESSIONS};

/// Applies a command about slow machines.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: PatienceCommand) -> Result<Outcome, Halt> {
    let known = time::patience(scope.transaction)?;
    let wanted = match command {
        PatienceCommand::Set { factor, changes } if changes == known.changes => {
            known.changed_to(factor.clamp(1, Timing::PATIENCE_MAX))
        }
        PatienceCommand::Set { .. } => known,
        PatienceCommand::EndLongerLeases { changes } => known.without_longer_leases(changes),
        PatienceCommand::Reopened(session) => return note_reopened(scope, session),
    };
    if wanted == known {
        return Ok(Outcome::Unchanged);
    }

    scope.transaction.put(&PATIENCE, &(), &wanted)?;
    scope.emit(Event::PatienceChanged);
    Ok(Outcome::Done)
}

fn note_reopened(scope: &mut Scope<'_, '_>, session: SessionId) -> Result<Outcome, Halt> {
    let known = scope.transaction.get(&REOPENED_SESSIONS, &session.node)?;
    if known.is_some_and(|known| !session.is_newer_than(&known)) {
        return Ok(Outcome::Unchanged);
    }
    scope.transaction.put(&REOPENED_SESSIONS, &session.node, &session)?;
    Ok(Outcome::Done)
}
