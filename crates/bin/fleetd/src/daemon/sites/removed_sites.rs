//! Forgets sites that were removed from the fleet, on the leader of every other site. The data of a site revoked by the
//! root is deleted from the group's state in steps; then its name is free.
//!
//! Level-triggered: a new leader continues from the state.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, SiteName};
use fleet_model::command::{Action, Outcome};
use fleet_model::moves::record::PeerSite;
use fleet_model::sites;
use fleet_model::sites::record::Sweep;
use fleet_protocol::SiteFacts;
use fleet_site_access::keeper::site_certificate;
use fleet_site_access::{Roster, Site, next_beat, read_failed};
use fleet_store::{CatalogKey, Payload, StateReader};
use rustls_pki_types::CertificateDer;

use crate::daemon::start::parts::Parts;

/// Check interval.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The checked input: the applied state and the revocations.
type Looked = (Arc<Roster>, BTreeSet<String>);

/// Checks as long as the node runs.
pub(crate) async fn run(parts: Parts) {
    let mut looked = None;
    loop {
        next_beat(LOOK_EVERY).await;
        if parts.site.group().serving_term().is_none() {
            looked = None;
            continue;
        }
        let void = void_authorities(&parts.catalog.revoked(), parts.identity.first_site());
        match look_again(&parts.site, void, &looked).await {
            Ok(found) => looked = Some(found),
            Err(error) => {
                tracing::warn!(error = fleet_core::error::chain(&error), "the data of a removed site was not deleted");
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}

/// Checks unless state and revocations are unchanged since the given check; returns the checked input.
async fn look_again(site: &Site, void: BTreeSet<String>, looked: &Option<Looked>) -> Result<Looked, Error> {
    let roster = site.roster()?;
    let is_old = |(last, last_void): &Looked| Arc::ptr_eq(last, &roster) && *last_void == void;
    if !looked.as_ref().is_some_and(is_old) {
        look(site, &void).await?;
    }
    Ok((roster, void))
}

/// Whether this node's own site is known to be removed from the fleet.
pub(crate) fn is_own_removed(parts: &Parts) -> Result<bool, Error> {
    let void = void_authorities(&parts.catalog.revoked(), parts.identity.first_site());
    Ok(!void.is_empty() && is_void(&site_certificate(&parts.site.reader()?)?, &void))
}

/// The serial numbers signed by the root that are `revoked`.
fn void_authorities(revoked: &[CatalogKey], first_site: &SiteName) -> BTreeSet<String> {
    let serial = |key: &CatalogKey| match key {
        CatalogKey::RevokedSerial(site, None, serial) if site == first_site => Some(serial.clone()),
        _ => None,
    };
    revoked.iter().filter_map(serial).collect()
}

fn is_void(authority: &Payload, void: &BTreeSet<String>) -> bool {
    let facts = SiteFacts::read(&CertificateDer::from(authority.as_slice()));
    facts.is_ok_and(|facts| void.contains(&facts.serial))
}

/// Removes every site that is `void` or only partly forgotten.
pub(crate) async fn look(site: &Site, void: &BTreeSet<String>) -> Result<(), Error> {
    for removed in to_expel(&site.reader()?, void)? {
        expel(site, &removed).await?;
    }
    Ok(())
}

/// Deletes `removed` from the group's state.
pub(crate) async fn expel(site: &Site, removed: &PeerSite) -> Result<(), Error> {
    while let Outcome::Forgotten { jobs, more } = site.propose(Action::ExpelSite(removed.clone())).await? {
        tracing::info!(site = %removed.site, jobs, more, "deleted data of a removed site");
        if !more {
            break;
        }
    }
    Ok(())
}

fn to_expel(state: &StateReader, void: &BTreeSet<String>) -> Result<Vec<PeerSite>, Error> {
    let unfinished = sites::all_removed(state).map_err(read_failed)?.into_iter();
    let unfinished = unfinished.filter(|(_, removed)| removed.sweep != Sweep::Over);
    let unfinished = unfinished.map(|(group, removed)| PeerSite { group, site: removed.site });
    if void.is_empty() {
        return Ok(unfinished.collect());
    }
    let known = sites::sites(state).map_err(read_failed)?.into_iter();
    let known = known.filter(|(_, record)| is_void(&record.authority, void));
    Ok(unfinished.chain(known.map(|(site, record)| PeerSite { group: record.group, site })).collect())
}
