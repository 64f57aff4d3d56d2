//! The catalog in the daemon: opened with the store, synchronized with other copies, and extended with the group's
//! revocations. A revocation by any site applies here as soon as it is known.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::CATALOG_DELETION_RETENTION;
use fleet_core::{Error, ErrorKind};
use fleet_job_runtime::{Intake, InterpreterPort, Workflows};
use fleet_membership::Membership;
use fleet_node::catalog;
use fleet_node::catalog::{Catalog, CatalogTrust, Freshness, SyncPolicy};
use fleet_node::decisions::site_rules::SiteRules;
use fleet_protocol::Revocation;
use fleet_site_access::{CatalogPort, Roster, Site, next_beat};
use fleet_sites::deployments::NodeSignatures;
use fleet_sites::vouching::{AuthoritySignatures, key_of, revocation_of, vouch};
use fleet_store::{CatalogKey, Store};
use fleet_trust::authority::{NODE_LIFETIME, SITE_LIFETIME};
use fleet_trust::identity::Identity;
use fleet_trust::renewal::EXPIRED_MAX;

use crate::daemon::clock;
use crate::daemon::start::parts::{Parts, Tls};

/// The fact in the store that this node has adopted the unsigned workflows.
const ADOPTED_FACT: &str = "workflows_adopted";
/// Interval at which the leader checks for new revocations.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long it waits after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);

// A copy that still has a deleted entry returns before the deletion is forgotten, or never.
const _: () = {
    let kept = CATALOG_DELETION_RETENTION.as_secs();
    assert!(kept > SITE_LIFETIME.as_secs() && kept > NODE_LIFETIME.as_secs() + EXPIRED_MAX.as_secs());
};

/// Opens the catalog in `store` on a blocking thread, and applies its revocations.
pub(crate) async fn open(store: &Store, tls: &Tls, rules: SiteRules) -> Result<Catalog, Error> {
    let signatures = Arc::new(AuthoritySignatures::of(&tls.trust.root)?);
    let rows = store.clone();
    let opened = tokio::task::spawn_blocking(move || Catalog::open(rows, clock(), signatures)).await;
    let catalog =
        opened.map_err(|source| Error::new(ErrorKind::Internal, "open the catalog").with_source(source))??;
    tls.revocations.extend(catalog.revoked().iter().filter_map(revocation_of));
    let keys = Arc::new(NodeSignatures::new(tls.certificate.clone(), tls.trust.root.clone(), rules.first.clone())?);
    let catalog = catalog.with_trust(CatalogTrust { rules, keys, describe: fleet_job_runtime::describe });
    adopt_once(store, &catalog).await?;
    Ok(catalog)
}

/// Adopts the unsigned workflows at the first start with this release. Those that another site sends later stay unsigned.
async fn adopt_once(store: &Store, catalog: &Catalog) -> Result<(), Error> {
    let failed = |source: fleet_store::Error| {
        Error::new(source.kind(), "sign the workflows of an earlier release").with_source(source)
    };
    if store.meta(ADOPTED_FACT).map_err(failed)?.is_some() {
        return Ok(());
    }

    let count = catalog.adopt_unsigned().await?;
    if count > 0 {
        tracing::info!(count, "signed workflows without an author; `fleetctl report security` lists them");
    }
    store.put_meta(ADOPTED_FACT, Vec::new()).await.map_err(failed)
}

/// What resolves the names of workflows in `catalog`.
pub(crate) fn workflows(
    catalog: &Catalog,
    site: &Site,
    identity: &Identity,
    membership: &Membership,
    interpreter: &InterpreterPort,
) -> Workflows {
    let port = CatalogPort::new(site.clone(), identity.site.clone(), membership.clone());
    let freshness = Freshness::new(catalog.clone(), Arc::new(port));
    let intake = Intake::new(identity.site.clone(), interpreter.clone());
    let group = site.group().clone();
    Workflows::new(freshness, intake, move || group.check_gate(fleet_model::since::GRANTS).is_ok())
}

/// Synchronizes the copy with those of the site's other nodes.
pub(crate) async fn keep(parts: Parts) {
    let port = CatalogPort::new(parts.site.clone(), parts.identity.site.clone(), parts.membership.clone());
    catalog::run(parts.catalog, Arc::new(port), SyncPolicy::SITE).await;
}

/// Applies new revocations of the catalog, and excludes nodes removed by this site from its gossip.
pub(crate) async fn obey(parts: Parts) {
    let mut changes = parts.catalog.changes();
    let mut known = 0;
    loop {
        let revoked = parts.catalog.revoked();
        // Revocations are never withdrawn, so a larger number means new ones.
        if revoked.len() > known {
            known = revoked.len();
            if let Err(error) = make_void(&parts, &revoked) {
                tracing::warn!(error = fleet_core::error::chain(&error), "removed nodes were not excluded from gossip");
            }
        }
        if changes.changed().await.is_err() {
            return;
        }
    }
}

fn make_void(parts: &Parts, revoked: &[CatalogKey]) -> Result<(), Error> {
    parts.tls.revocations.extend(revoked.iter().filter_map(revocation_of));
    let own = parts.tls.certificate.voucher(&parts.tls.trust.root)?.signer();
    parts.membership.ban(revoked.iter().filter_map(|key| match revocation_of(key)? {
        Revocation::NodeOf(signer, node) if signer == own => Some(node),
        _ => None,
    }));
    Ok(())
}

/// As leader, copies the group's revocations to the catalog.
pub(crate) async fn revoke(parts: Parts) {
    let mut looked = None;
    loop {
        next_beat(LOOK_EVERY).await;
        if parts.site.group().serving_term().is_none() {
            continue;
        }
        let outcome = async {
            let roster = parts.site.roster()?;
            if looked.as_ref().is_none_or(|last| !Arc::ptr_eq(last, &roster)) {
                look(&parts, &roster).await?;
                looked = Some(roster);
            }
            Ok::<_, Error>(())
        };
        if let Err(error) = outcome.await {
            tracing::warn!(error = fleet_core::error::chain(&error), "revocations were not copied to the catalog");
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }
}

async fn look(parts: &Parts, roster: &Roster) -> Result<(), Error> {
    let known: BTreeSet<CatalogKey> = parts.catalog.revoked().into_iter().collect();
    let signer = parts.tls.certificate.voucher(&parts.tls.trust.root)?.signer();
    let keys = roster.revoked.iter().filter_map(|revocation| key_of(revocation, &parts.identity.site, signer));
    let news: Vec<CatalogKey> = keys.filter(|key| !known.contains(key)).collect();
    if news.is_empty() {
        return Ok(());
    }
    let authority = parts.trust.authority(&parts.site.reader()?)?;
    let signed =
        news.into_iter().map(|key| Ok((key.clone(), vouch(&authority, &key)?))).collect::<Result<_, Error>>()?;
    parts.catalog.revoke(signed).await
}
