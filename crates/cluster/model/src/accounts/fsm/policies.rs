//! Policies and their quotas.
//!
//! Invariant: a start is counted by the command that assigns the job. So quotas are exact across changes of the leader.

use fleet_core::limits::{POLICIES_MAX, POLICY_NAMESPACES_MAX};
use fleet_store::StateRead;

use crate::accounts::access;
use crate::accounts::record::policy::applying;
use crate::accounts::record::{Policy, PolicyKey, Share};
use crate::accounts::tables::{POLICIES, POLICY_SHARES};
use crate::command::{ManagedObject, Outcome, Refusal};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs;
use crate::jobs::chains;
use crate::jobs::fsm::transition::Transition;
use crate::queues::record::Rate;

pub(crate) fn put(
    scope: &mut Scope<'_, '_>,
    key: &PolicyKey,
    quota: Option<Rate>,
    calendar: Option<String>,
    share: Option<&Share>,
) -> Result<Outcome, Halt> {
    let known = scope.transaction.get(&POLICIES, key)?;
    if known.is_none() && access::policies(scope.transaction)?.len() >= POLICIES_MAX {
        return Err(Refusal::TooManyObjects { object: ManagedObject::Policy, max: POLICIES_MAX as u64 }.into());
    }
    let period = |quota: Option<Rate>| quota.map(|quota| quota.per_ms);
    let counts = known.filter(|known| period(known.quota) == period(quota)).unwrap_or_default();
    scope.transaction.put(&POLICIES, key, &Policy { quota, calendar, ..counts })?;
    match share {
        Some(share) => scope.transaction.put(&POLICY_SHARES, key, share)?,
        None => drop(scope.transaction.remove(&POLICY_SHARES, key)?),
    }
    scope.emit(Event::PoliciesChanged);
    Ok(Outcome::Done)
}

pub(crate) fn delete(scope: &mut Scope<'_, '_>, key: &PolicyKey) -> Result<Outcome, Halt> {
    if !scope.transaction.remove(&POLICIES, key)? {
        return Ok(Outcome::Unchanged);
    }
    scope.transaction.remove(&POLICY_SHARES, key)?;
    scope.emit(Event::PoliciesChanged);
    Ok(Outcome::Done)
}

/// Counts the first start of a job, or refuses it. This must be the last check of a command.
pub(crate) fn count_start(scope: &mut Scope<'_, '_>, transition: &Transition) -> Result<(), Halt> {
    let is_first =
        transition.job.attempt == 0 || chains::is_new_successor(scope.transaction, transition.id, &transition.job)?;
    let policies = if is_first { access::policies(scope.transaction)? } else { Vec::new() };
    if policies.is_empty() {
        return Ok(());
    }
    let Some(spec) = jobs::spec(scope.transaction, transition.id)? else { return Ok(()) };
    let namespace = &spec.workflow.namespace;
    let quotas = || applying(&policies, namespace, &spec.capabilities).filter(|(_, policy)| policy.quota.is_some());
    if quotas().any(|(_, policy)| policy.is_used_up(namespace, scope.now)) {
        return Err(Refusal::QuotaUsed(transition.id).into());
    }
    for (key, mut policy) in quotas().cloned() {
        policy.count(namespace, scope.now);
        scope.transaction.put(&POLICIES, &key, &policy)?;
        if policy.is_used_up(namespace, scope.now) || policy.started.len() >= POLICY_NAMESPACES_MAX {
            scope.emit(Event::PoliciesChanged);
        }
    }
    Ok(())
}
