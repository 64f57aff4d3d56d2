//! Subscriptions to events of other sites.
//!
//! Invariant: one command stores the events and the read position. So each event is stored once and in the order of its
//! site, even if it is sent twice. Events from other sites are not passed on to third sites: the reader for another
//! site skips them.

use fleet_core::SiteName;
use fleet_store::StateRead;

use crate::command::{Outcome, Refusal};
use crate::events::command::Taken;
use crate::events::fsm::publish;
use crate::events::record::Subscription;
use crate::events::tables::SUBSCRIPTIONS;
use crate::fsm::scope::{Halt, Scope};
use crate::sites;

/// Sets the types of the subscription to events of `site`, or ends the subscription.
pub(crate) fn subscribe(scope: &mut Scope<'_, '_>, site: &SiteName, types: &[String]) -> Result<Outcome, Halt> {
    let name = site.to_string();
    let known = scope.transaction.get(&SUBSCRIPTIONS, &name)?;
    let mut types = types.to_vec();
    types.sort_unstable();
    types.dedup();
    if types.is_empty() {
        let removed = scope.transaction.take(&SUBSCRIPTIONS, &name)?;
        return Ok(if removed.is_some() { Outcome::Done } else { Outcome::Unchanged });
    }
    if scope.site.founding.as_ref().is_some_and(|founding| founding.site == *site) {
        return Err(Refusal::SiteOwn(site.clone()).into());
    }
    if sites::site(scope.transaction, site)?.is_none() {
        return Err(Refusal::SiteUnknown(site.clone()).into());
    }
    if known.as_ref().is_some_and(|known| known.types == types) {
        return Ok(Outcome::Unchanged);
    }
    let progress = known.and_then(|known| known.progress);
    scope.transaction.put(&SUBSCRIPTIONS, &name, &Subscription { types, progress })?;
    Ok(Outcome::Done)
}

/// Stores events of another site, unless they are late.
pub(crate) fn take_over(scope: &mut Scope<'_, '_>, taken: &Taken) -> Result<Outcome, Halt> {
    let name = taken.site.to_string();
    if scope.transaction.get(&SUBSCRIPTIONS, &name)?.as_ref() != Some(&taken.from) {
        return Ok(Outcome::Unchanged);
    }
    for event in &taken.events {
        publish(scope, event)?;
    }
    scope.transaction.put(
        &SUBSCRIPTIONS,
        &name,
        &Subscription { progress: Some(taken.upto), types: taken.from.types.clone() },
    )?;
    Ok(Outcome::Done)
}
