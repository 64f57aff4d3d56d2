//! Queries about API keys, users, roles, policies and the audit log.

use fleet_core::limits::POLICIES_MAX;

use super::tables::{ACCESS, AUDIT, AUDIT_LOG, POLICIES};
use crate::record::{AccessKind, AccessRow, AuditLog, AuditRow, Policy, PolicyKey};
use crate::{Error, StateRead};

/// The row of `kind` called `name`.
pub fn row(state: &impl StateRead, kind: AccessKind, name: &str) -> Result<Option<AccessRow>, Error> {
    state.get(&ACCESS, &(kind.number(), name.to_owned()))
}

/// At most `limit` rows of a kind, by name.
pub fn rows(state: &impl StateRead, kind: AccessKind, limit: usize) -> Result<Vec<(String, AccessRow)>, Error> {
    let rows = state.scan(&ACCESS, &kind.number(), None, limit)?;
    Ok(rows.into_iter().map(|((_, name), row)| (name, row)).collect())
}

/// The range of the audit log.
pub fn audit_log(state: &impl StateRead) -> Result<AuditLog, Error> {
    Ok(state.get(&AUDIT_LOG, &())?.unwrap_or_default())
}

/// At most `limit` entries of the audit log with their numbers, after the number `after`.
pub fn audit(state: &impl StateRead, after: u64, limit: usize) -> Result<Vec<(u64, AuditRow)>, Error> {
    state.scan(&AUDIT, &(), Some(&after), limit)
}

/// All policies, by namespace and capability.
pub fn policies(state: &impl StateRead) -> Result<Vec<(PolicyKey, Policy)>, Error> {
    state.scan(&POLICIES, &(), None, POLICIES_MAX)
}
