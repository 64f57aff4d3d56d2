//! Queries about API keys, users, roles, policies and the audit log.

use fleet_core::limits::{ACCESS_ROWS_MAX, POLICIES_MAX};
use fleet_store::{Error, StateRead};
use serde::Deserialize;

use super::tables::{ACCESS, AUDIT, AUDIT_LOG, POLICIES, POLICY_SHARES};
use crate::accounts::record::{AccessKind, AccessRow, AuditLog, AuditRow, Policy, PolicyKey, Share};

/// The row of `kind` called `name`.
pub fn row(state: &impl StateRead, kind: AccessKind, name: &str) -> Result<Option<AccessRow>, Error> {
    state.get(&ACCESS, &(kind.number(), name.to_owned()))
}

/// At most `limit` rows of a kind, by name.
pub fn rows(state: &impl StateRead, kind: AccessKind, limit: usize) -> Result<Vec<(String, AccessRow)>, Error> {
    let rows = state.scan(&ACCESS, &kind.number(), None, limit)?;
    Ok(rows.into_iter().map(|((_, name), row)| (name, row)).collect())
}

/// The part of a key or user that names its namespaces.
#[derive(Deserialize)]
struct Limited {
    scope: Option<LimitedScope>,
}

#[derive(Deserialize)]
struct LimitedScope {
    #[serde(default)]
    namespaces: Vec<String>,
}

/// The namespaces of each key and user that is limited to some. Revoked keys and disabled users count, because their
/// workflows and schedules stay.
pub fn namespace_scopes(state: &impl StateRead) -> Result<Vec<Vec<String>>, Error> {
    let mut scopes = Vec::new();
    for kind in [AccessKind::Key, AccessKind::User] {
        for (_, row) in rows(state, kind, ACCESS_ROWS_MAX)? {
            let read = serde_json::from_slice(row.value.as_slice());
            let Limited { scope } = read.map_err(|error| Error::corrupt("access", error.to_string()))?;
            scopes.extend(scope.map(|scope| scope.namespaces).filter(|namespaces| !namespaces.is_empty()));
        }
    }
    Ok(scopes)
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

/// All policies with their shares. A policy without limits for slots and priorities has the default one.
pub fn policies_with_shares(state: &impl StateRead) -> Result<Vec<(PolicyKey, Policy, Share)>, Error> {
    let with_share = |(key, policy): (PolicyKey, Policy)| {
        let share = state.get(&POLICY_SHARES, &key)?.unwrap_or_default();
        Ok((key, policy, share))
    };
    policies(state)?.into_iter().map(with_share).collect()
}
