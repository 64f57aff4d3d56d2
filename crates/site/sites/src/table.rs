//! All that this node knows about the ways to other sites: its own links, those of the other nodes of its site, and those that
//! linked sites tell about.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{GroupId, NodeId, SiteName};
use fleet_node::site_link::{Hearsay, HubOffer, LinkRank, SiteLink, SiteReport};
use tokio::time::Instant;

use super::hub::announce;
use super::known::Heard;
use super::relay::Told;
use super::standing::{Dials, Ended};

/// An open link.
pub(super) struct Held {
    pub(super) site: SiteName,
    pub(super) group: GroupId,
    pub(super) node: NodeId,
    pub(super) is_dialled: bool,
    /// For a link in a tunnel, the hub through which it was opened.
    pub(super) through: Option<SiteName>,
    pub(super) rank: LinkRank,
    pub(super) link: SiteLink,
    /// The difference of the other site's clock from this node's at its last report, milliseconds.
    pub(super) clock_offset_ms: Option<i64>,
}

/// Sites with the linked sites that report a link to them, the best first.
pub(super) type Routes = BTreeMap<SiteName, Vec<SiteName>>;

/// The last response of another node of this site that has links.
#[derive(Default)]
pub(super) struct Holder {
    pub(super) linked: BTreeSet<SiteName>,
    pub(super) routes: Routes,
    pub(super) unregistered: BTreeSet<SiteName>,
    /// The sites to which its last tunnel did not open.
    pub(super) unreached: BTreeSet<SiteName>,
}

/// The news of one linked site.
#[derive(Default)]
pub(super) struct Reading {
    pub(super) hearsay: Hearsay,
    /// The number of the link over which they were last read to their end. They count only while that link is open.
    pub(super) link: Option<u64>,
    pub(super) began_at: Option<Instant>,
    /// Whether the site has announced changes since then.
    pub(super) is_outdated: bool,
}

#[derive(Default)]
pub(super) struct Table {
    pub(super) links: BTreeMap<u64, Held>,
    pub(super) last_number: u64,
    pub(super) heard: Heard,
    /// The sites that some site has dialled, which may include this one.
    pub(super) reachable: BTreeSet<SiteName>,
    /// The traffic of closed links.
    pub(super) ended: Ended,
    /// The results of dials, by site.
    pub(super) dials: BTreeMap<SiteName, Dials>,
    pub(super) holders: BTreeMap<NodeId, Holder>,
    /// The sites to which another node of this site has a direct link.
    pub(super) held_elsewhere: BTreeSet<SiteName>,
    /// The sites whose news this node reads, the best first.
    pub(super) informants: Vec<SiteName>,
    pub(super) readings: BTreeMap<SiteName, Reading>,
    /// The routes that any node of this site knows.
    pub(super) routes: Routes,
    /// When this node last had a call with work from or for each site.
    pub(super) used_at: BTreeMap<SiteName, Instant>,
    /// When this node last needed any way to each site, which may be a tunnel.
    pub(super) needed_at: BTreeMap<SiteName, Instant>,
    /// The unreachable sites for which jobs or results wait.
    pub(super) awaited: BTreeSet<SiteName>,
}

impl Table {
    /// This node's links that use no tunnel, with their numbers.
    pub(super) fn direct(&self) -> impl Iterator<Item = (u64, &Held)> {
        self.links.iter().filter(|(_, held)| held.through.is_none()).map(|(number, held)| (*number, held))
    }

    /// The best link of this node to `site` with its number, a direct one if possible.
    pub(super) fn best(&self, site: &SiteName) -> Option<(u64, &Held)> {
        let links = self.links.iter().filter(|(_, held)| held.site == *site).map(|(number, held)| (*number, held));
        links.min_by_key(|(_, held)| (held.through.is_some(), &held.rank))
    }

    /// The sites to which any node of this site has a direct link.
    pub(super) fn neighbours(&self) -> BTreeSet<SiteName> {
        self.direct().map(|(_, held)| &held.site).chain(&self.held_elsewhere).cloned().collect()
    }

    /// Each site that an informant has a link to, with its report and that informant, the best informants first.
    pub(super) fn hearsay(&self) -> impl Iterator<Item = (&SiteName, &Arc<SiteReport>, &SiteName)> {
        let readings = self.informants.iter().filter_map(|informant| self.readings.get_key_value(informant));
        let current = readings.filter(|(_, reading)| reading.link.is_some_and(|link| self.links.contains_key(&link)));
        current.flat_map(|(hub, reading)| reading.hearsay.linked().map(move |(site, report)| (site, report, hub)))
    }

    /// The routes that this node knows from its own links.
    pub(super) fn own_routes(&self) -> Routes {
        let mut routes = Routes::new();
        for (site, _, hub) in self.hearsay().filter(|(_, report, _)| report.hub != HubOffer::Unsupported) {
            routes.entry(site.clone()).or_default().push(hub.clone());
        }
        routes
    }

    /// Takes the reports of the `registered` sites without a link from the hearsay, and renews the routes.
    pub(super) fn learn(&mut self, registered: &BTreeMap<SiteName, GroupId>) {
        let neighbours = self.neighbours();
        let mut reported: BTreeSet<_> = self.links.values().map(|held| &held.site).chain(&neighbours).collect();
        let unreported = self.hearsay().filter(|(site, ..)| reported.insert(site));
        let sightings = unreported.filter_map(|(site, report, hub)| {
            Some((site.clone(), *registered.get(site)?, self.heard.0.get(hub)?.heard_at, Arc::clone(report)))
        });
        for (site, group, at, report) in sightings.collect::<Vec<_>>() {
            self.heard.note(&site, group, at, Some(report));
        }

        let own_routes = self.own_routes();
        let before = std::mem::replace(&mut self.routes, own_routes);
        for (site, hubs) in self.holders.values().flat_map(|holder| &holder.routes) {
            let linked = hubs.iter().filter(|hub| neighbours.contains(*hub)).cloned();
            self.routes.entry(site.clone()).or_default().extend(linked);
        }
        self.routes.retain(|_, hubs| !hubs.is_empty());
        // A resting tunnel would show its site as reachable for some time longer.
        let is_lost = |site| before.contains_key(site) && !self.routes.contains_key(site);
        for held in self.links.values().filter(|held| held.through.is_some() && is_lost(&held.site)) {
            announce(held.link.clone());
        }

        let reachable = self.heard.0.iter().filter(|(_, heard)| heard.report.hub == HubOffer::Reachable);
        self.reachable.extend(reachable.map(|(site, _)| site.clone()));
    }

    /// Records the response of `node`, which belongs to the site `own`.
    pub(super) fn take(&mut self, own: &SiteName, node: NodeId, told: Told) {
        let linked_here: BTreeSet<_> = self.links.values().map(|held| &held.site).collect();
        for (site, group, heard_at, report) in told.sites {
            // A site sends its report only once, so an older copy must not replace it.
            let is_nearest = told.holder.linked.contains(&site) || !self.held_elsewhere.contains(&site);
            if is_nearest && !linked_here.contains(&site) {
                self.heard.note(&site, group, heard_at, Some(Arc::new(report)));
            }
        }
        self.reachable.extend(told.is_reachable.then(|| own.clone()));
        self.holders.insert(node, told.holder);
    }

    /// Whether `site` can be a hub.
    pub(super) fn offer(&self, site: &SiteName) -> HubOffer {
        match self.heard.0.get(site).map(|heard| heard.report.hub).unwrap_or_default() {
            HubOffer::Unproven if self.reachable.contains(site) => HubOffer::Reachable,
            offer => offer,
        }
    }
}
