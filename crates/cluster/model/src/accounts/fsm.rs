//! API keys, users and roles, and the audit log.
//!
//! Invariant: each entry of the audit log has the hash of all earlier ones, so a changed or missing entry is noticed.

pub(crate) mod grants;
pub(crate) mod policies;

use fleet_core::limits::{ACCESS_ROWS_MAX, AUDIT_ENTRIES_MAX};
use fleet_core::{Digest, NodeId};
use fleet_store::{Payload, StateRead};

use crate::accounts::access;
use crate::accounts::command::AccessCommand;
use crate::accounts::record::{AccessKind, AccessRow, AuditEntry, AuditRow, AuditSender};
use crate::accounts::tables::{ACCESS, AUDIT, AUDIT_LOG, AUDITED};
use crate::command::{ManagedObject, Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};

/// Applies a command about access.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &AccessCommand) -> Result<Outcome, Halt> {
    match command {
        AccessCommand::Put { kind, name, value, replaces } => put(scope, *kind, name, value, *replaces),
        AccessCommand::Delete { kind, name } => {
            let is_removed = scope.transaction.remove(&ACCESS, &(kind.number(), name.clone()))?;
            if is_removed { Ok(Outcome::Done) } else { Err(object(*kind).unknown(name).into()) }
        }
        AccessCommand::PutPolicy { key, quota, calendar } => policies::put(scope, key, *quota, calendar.clone(), None),
        AccessCommand::PutPolicyWithShare { key, quota, calendar, share } => {
            policies::put(scope, key, *quota, calendar.clone(), Some(share))
        }
        AccessCommand::DeletePolicy(key) => policies::delete(scope, key),
        AccessCommand::Audit { node, start, batch, entries } => {
            audit(scope, *node, AuditSender { start: *start, batch: *batch }, entries)
        }
    }
}

fn object(kind: AccessKind) -> ManagedObject {
    match kind {
        AccessKind::Key | AccessKind::KeyUse => ManagedObject::Key,
        AccessKind::User => ManagedObject::User,
        AccessKind::Role => ManagedObject::Role,
    }
}

fn put(
    scope: &mut Scope<'_, '_>,
    kind: AccessKind,
    name: &str,
    value: &Payload,
    replaces: Option<Digest>,
) -> Result<Outcome, Halt> {
    let known = access::row(scope.transaction, kind, name)?;
    let created_at = match (&known, replaces) {
        // A repeat.
        (Some(known), _) if known.value == *value => return Ok(Outcome::Unchanged),
        (Some(known), Some(replaces)) if Digest::of(known.value.as_slice()) == replaces => known.created_at,
        (Some(_), Some(_)) => return Err(object(kind).changed(name).into()),
        (Some(_), None) => return Err(object(kind).exists(name).into()),
        (None, Some(_)) => return Err(object(kind).unknown(name).into()),
        (None, None) => {
            if access::rows(scope.transaction, kind, ACCESS_ROWS_MAX)?.len() >= ACCESS_ROWS_MAX {
                return Err(Refusal::TooManyObjects { object: object(kind), max: ACCESS_ROWS_MAX as u64 }.into());
            }
            scope.now
        }
    };
    scope.transaction.put(
        &ACCESS,
        &(kind.number(), name.to_owned()),
        &AccessRow { value: value.clone(), created_at },
    )?;
    Ok(Outcome::Done)
}

fn audit(
    scope: &mut Scope<'_, '_>,
    node: NodeId,
    sender: AuditSender,
    entries: &[AuditEntry],
) -> Result<Outcome, Halt> {
    let last = scope.transaction.get(&AUDITED, &node)?;
    if last.is_some_and(|last| last.start == sender.start && last.batch >= sender.batch) {
        return Ok(Outcome::Unchanged);
    }
    let mut log = access::audit_log(scope.transaction)?;
    for entry in entries {
        let row = AuditRow::new(log.last_hash, node, entry.clone())?;
        log.last += 1;
        log.last_hash = row.hash;
        scope.transaction.put(&AUDIT, &log.last, &row)?;
        if log.last - log.deleted > AUDIT_ENTRIES_MAX {
            log.deleted += 1;
            let oldest = scope.transaction.take(&AUDIT, &log.deleted)?;
            log.deleted_hash = oldest.map_or(log.deleted_hash, |oldest| oldest.hash);
        }
    }
    scope.transaction.put(&AUDIT_LOG, &(), &log)?;
    scope.transaction.put(&AUDITED, &node, &sender)?;
    Ok(Outcome::Done)
}
