//! The site itself: founding, leaders, the gate of command versions, and the hold after a recovery.

use fleet_core::{NodeId, SiteName};

use crate::command::{Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::since;
use crate::site::record::{Founding, Hold, Leadership};

/// The gate of a new site. Each program must write this value, whatever version it knows. The next command of the
/// founder raises the gate.
const GATE_WHEN_FOUNDED: u32 = 1;

/// Refuses a command for another site.
pub(crate) fn check_site(scope: &Scope<'_, '_>, site: &SiteName) -> Result<(), Refusal> {
    match &scope.site.founding {
        Some(founding) if founding.site == *site => Ok(()),
        Some(_) => Err(Refusal::SiteMismatch(site.clone())),
        None => Err(Refusal::NotFounded),
    }
}

/// Sets the identity of the site, once.
pub(crate) fn found(scope: &mut Scope<'_, '_>, founding: &Founding) -> Result<Outcome, Halt> {
    match &scope.site.founding {
        Some(known) if known == founding => Ok(Outcome::Unchanged),
        Some(_) => Err(Refusal::FoundedOtherwise.into()),
        None => {
            scope.site.founding = Some(founding.clone());
            scope.site.gate = GATE_WHEN_FOUNDED;
            Ok(Outcome::Done)
        }
    }
}

/// Records the leader in the term of this entry.
pub(crate) fn lead(scope: &mut Scope<'_, '_>, node: NodeId) -> Outcome {
    let (epoch, term) = (scope.entry.epoch, scope.entry.term);
    if scope.site.leadership.is_some_and(|known| (known.node, known.epoch, known.term) == (node, epoch, term)) {
        return Outcome::Unchanged;
    }
    scope.site.leadership = Some(Leadership { node, epoch, term, since: scope.now });
    scope.emit(Event::LeaderChanged { node, term });
    Outcome::Done
}

/// Allows commands up to `version`.
pub(crate) fn raise_gate(scope: &mut Scope<'_, '_>, version: u32) -> Result<Outcome, Halt> {
    if version <= scope.site.gate {
        return Ok(Outcome::Unchanged);
    }
    let before = std::mem::replace(&mut scope.site.gate, version);
    if before < since::WAITING_STARTS && version >= since::WAITING_STARTS {
        crate::schedules::fsm::upgrade(scope)?;
    }
    if before < since::GRANTS && version >= since::GRANTS && before > GATE_WHEN_FOUNDED {
        crate::accounts::fsm::grants::write_what_was_open(scope)?;
    }
    if before < since::NAMESPACE_INDEX && version >= since::NAMESPACE_INDEX {
        crate::jobs::fsm::namespace_index::begin(scope)?;
    }
    scope.emit(Event::GateRaised { version });
    Ok(Outcome::Done)
}

/// Holds all assignments until `awaited` have reconciled. If the list is empty, only an operator ends the hold.
pub(crate) fn hold(scope: &mut Scope<'_, '_>, awaited: &[NodeId]) -> Outcome {
    let mut awaited = awaited.to_vec();
    awaited.sort_unstable();
    awaited.dedup();
    match &mut scope.site.hold {
        Some(hold) if hold.awaited == awaited => return Outcome::Unchanged,
        Some(hold) => hold.awaited = awaited,
        None => {
            scope.site.hold = Some(Hold { awaited, since: scope.now });
            scope.emit(Event::HoldChanged { held: true });
        }
    }
    Outcome::Done
}

/// Records that `node` has reconciled. The last one ends the hold.
pub(crate) fn reconciled(scope: &mut Scope<'_, '_>, node: NodeId) -> Outcome {
    let Some(hold) = &mut scope.site.hold else {
        return Outcome::Unchanged;
    };
    let Ok(position) = hold.awaited.binary_search(&node) else {
        return Outcome::Unchanged;
    };
    hold.awaited.remove(position);
    if hold.awaited.is_empty() { end_hold(scope) } else { Outcome::Done }
}

/// Ends the hold.
pub(crate) fn end_hold(scope: &mut Scope<'_, '_>) -> Outcome {
    if scope.site.hold.take().is_none() {
        return Outcome::Unchanged;
    }
    scope.emit(Event::HoldChanged { held: false });
    Outcome::Done
}
