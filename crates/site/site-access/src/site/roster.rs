//! The nodes of the site and the other sites, from one read of the applied state.

use std::collections::BTreeSet;

use fleet_core::{Error, GroupId, SiteName};
use fleet_model::events::record::Subscription;
use fleet_model::members::record::{Keyring, NodeRecord};
use fleet_model::sites::record::SiteRecord;
use fleet_model::{events, jobs, members, sites};
use fleet_protocol::revocation::Revocation;
use fleet_store::StateReader;

use super::read_failed;
use crate::revoked;

/// The data that background tasks check often, all from the same state.
#[derive(Debug)]
pub struct Roster {
    /// Every node, including removed ones.
    pub nodes: Vec<NodeRecord>,
    /// The other sites that the group knows, by name.
    pub other_sites: Vec<(SiteName, SiteRecord)>,
    /// The groups of sites that were removed from the fleet.
    pub removed_sites: BTreeSet<GroupId>,
    /// The subscriptions to events of other sites, by the site's name.
    pub subscriptions: Vec<(String, Subscription)>,
    /// The revocations.
    pub revoked: Vec<Revocation>,
    /// The gossip keys.
    pub keyring: Keyring,
    /// The latest version of commands that all nodes know.
    pub gate: u32,
    /// Whether the site is on hold after a restore or recovery.
    pub is_held: bool,
}

impl Roster {
    pub(super) fn read(state: &StateReader) -> Result<Self, Error> {
        let nodes = members::nodes(state).map_err(read_failed)?;
        let revoked = revoked::read(state, &nodes)?;
        let other_sites = sites::sites(state).map_err(read_failed)?;
        let removed_sites =
            sites::all_removed(state).map_err(read_failed)?.into_iter().map(|(group, _)| group).collect();
        let subscriptions = events::subscriptions(state).map_err(read_failed)?;
        let keyring = members::keyring(state).map_err(read_failed)?;
        let site = jobs::site(state).map_err(read_failed)?;
        let is_held = site.hold.is_some();
        Ok(Self { nodes, other_sites, removed_sites, subscriptions, revoked, keyring, gate: site.gate, is_held })
    }
}
