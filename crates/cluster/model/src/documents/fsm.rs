//! Documents.
//!
//! Invariant: a command applies only if each of its documents is as its proposer has read it. So two leaders never both
//! act on the same value, and the events of a change are published once.

use fleet_core::Digest;
use fleet_core::limits::DOCUMENTS_MAX;
use fleet_store::StateRead;

use crate::command::{ManagedObject, Outcome, Refusal};
use crate::documents::command::{DocumentChange, DocumentCommand};
use crate::documents::record::{DocumentCount, DocumentRow};
use crate::documents::tables::{DOCUMENT_COUNTS, DOCUMENTS};
use crate::events;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::maintenance::record::PAUSE_KEY;

/// Applies a command about documents.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &DocumentCommand) -> Result<Outcome, Halt> {
    let mut known = Vec::with_capacity(command.changes.len());
    for change in &command.changes {
        known.push(scope.transaction.get(&DOCUMENTS, &change.key)?.map(|row| row.value));
    }
    let pairs = || command.changes.iter().zip(&known);
    // A repeat.
    if pairs().all(|(change, known)| change.value == *known) {
        return Ok(Outcome::Unchanged);
    }
    for (change, known) in pairs() {
        let (kind, name) = &change.key;
        if known.as_ref().map(|value| Digest::of(value.as_slice())) != change.replaces {
            return Err(ManagedObject::Document.changed(&format!("{kind}/{name}")).into());
        }
        let created = pairs().filter(|(other, known)| other.key.0 == *kind && known.is_none() && other.value.is_some());
        if known.is_none() && count(scope, kind)? as usize + created.count() > DOCUMENTS_MAX as usize {
            return Err(Refusal::TooManyObjects { object: ManagedObject::Document, max: DOCUMENTS_MAX.into() }.into());
        }
    }
    events::fsm::publish_all(scope, &command.events)?;
    for change in &command.changes {
        write(scope, change)?;
    }
    Ok(Outcome::Done)
}

fn count(scope: &Scope<'_, '_>, kind: &String) -> Result<u32, Halt> {
    Ok(scope.transaction.get(&DOCUMENT_COUNTS, kind)?.unwrap_or_default().0)
}

pub(crate) fn write(scope: &mut Scope<'_, '_>, change: &DocumentChange) -> Result<(), Halt> {
    let existed = scope.transaction.remove(&DOCUMENTS, &change.key)?;
    if let Some(value) = &change.value {
        scope.transaction.put(&DOCUMENTS, &change.key, &DocumentRow { value: value.clone(), changed_at: scope.now })?;
    }
    if change.key.0 == PAUSE_KEY.0 {
        scope.emit(Event::PoliciesChanged);
    }
    if existed != change.value.is_some() {
        let before = count(scope, &change.key.0)?;
        let after = if existed { before.saturating_sub(1) } else { before + 1 };
        scope.transaction.put(&DOCUMENT_COUNTS, &change.key.0, &DocumentCount(after))?;
    }
    Ok(())
}
