//! The other sites of the fleet that the group knows.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use fleet_core::{GroupId, SiteName};
use fleet_store::{Error, StateRead};

use super::members;
use crate::members::record::TrustKind;
use crate::sites::record::{RemovedSite, SiteRecord};
use crate::sites::tables::{REMOVED_SITES, SITES};

/// Most other sites of a fleet.
pub const SITES_MAX: usize = 1_000;

/// Most removed sites of a fleet.
pub const REMOVED_SITES_MAX: usize = 10_000;

/// Name of the trust row with the site's own authority.
pub const SITE_AUTHORITY: &str = "site";

/// Another site.
pub fn site(state: &impl StateRead, name: &SiteName) -> Result<Option<SiteRecord>, Error> {
    state.get(&SITES, &name.to_string())
}

/// All other sites, by name.
pub fn sites(state: &impl StateRead) -> Result<Vec<(SiteName, SiteRecord)>, Error> {
    let rows = state.scan(&SITES, &(), None, SITES_MAX)?.into_iter();
    rows.map(|(name, record)| match name.parse() {
        Ok(name) => Ok((name, record)),
        Err(_) => Err(Error::corrupt("site", "its name is invalid")),
    })
    .collect()
}

/// The removed site with this `group`.
pub fn removed(state: &impl StateRead, group: GroupId) -> Result<Option<RemovedSite>, Error> {
    state.get(&REMOVED_SITES, &group)
}

/// All removed sites, by group.
pub fn all_removed(state: &impl StateRead) -> Result<Vec<(GroupId, RemovedSite)>, Error> {
    state.scan(&REMOVED_SITES, &(), None, REMOVED_SITES_MAX)
}

/// Whether this is the group of the fleet's first site, which has the registry. The first site has no authority of its
/// own; every other site has one from its founding on.
pub fn is_registry(state: &impl StateRead) -> Result<bool, Error> {
    Ok(members::trust(state, TrustKind::Authority, SITE_AUTHORITY)?.is_none())
}
