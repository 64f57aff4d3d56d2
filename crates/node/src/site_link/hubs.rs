//! Decides to which sites a site keeps links. Pure.
//!
//! In a small fleet, every site links to every other. In a large one, all sites put each other in the same order: the first site,
//! then those that somebody could dial, then the rest, each by age. A site links to the first three that it can reach, its
//! *hubs*. So the sites agree on their hubs without a vote, and each part of a divided fleet finds its own.
//!
//! Invariant: a site gives up a link only if a third site links to both ends, and comes before both in that order. Such a link
//! is never the only connection between two parts of the fleet.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::{GroupId, SiteName};
use serde::{Deserialize, Serialize};

/// Most sites of a fleet in which every site links to every other.
pub const SMALL_FLEET_MAX: usize = 5;
/// The number of hubs to which a site links.
pub const HUBS: usize = 3;
/// Most possible hubs that a site dials again and again: of those that other sites see, and of the others.
const CANDIDATES_MAX: usize = 4;
/// The longest delay between dials of a site with waiting work, or of a lost site in a small fleet.
const URGENT: Duration = Duration::from_secs(2);
/// The same for a site that matters, but probably cannot be dialled.
const PATIENT: Duration = Duration::from_secs(15);
/// The same for a site whose link would add little.
const RARE: Duration = Duration::from_secs(300);

/// Whether a fleet uses hubs, if a site knows this many `others`.
pub const fn is_large(others: usize) -> bool {
    others >= SMALL_FLEET_MAX
}

/// Whether a site can be a hub, the best first. New variants are appended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HubOffer {
    /// Another site has dialled it.
    Reachable,
    /// No dial is known to have reached it.
    #[default]
    Unproven,
    /// Its settings forbid it.
    Declined,
    /// One of its nodes has a release without hubs, so only a direct link reaches it.
    Unsupported,
}

impl HubOffer {
    /// Whether the site tells others about its links, and forwards their tunnels.
    pub fn is_willing(self) -> bool {
        self <= Self::Unproven
    }
}

/// What a site knows about one site, which may be itself.
#[derive(Clone, Debug, Default)]
pub struct SiteFacts {
    /// Its group, whose id begins with the time of the founding.
    pub group: GroupId,
    /// Whether it can be a hub.
    pub offer: HubOffer,
    /// Whether it was contacted before.
    pub was_heard: bool,
    /// Whether a node of this site has a direct link to it.
    pub is_neighbour: bool,
    /// Whether a tunnel leads to it.
    pub has_tunnel: bool,
    /// Whether the latest dials have failed at all its addresses.
    pub is_failing: bool,
    /// Whether there is work for it, or was a short time ago.
    pub has_work: bool,
    /// Whether this site needs its own word, which a hub cannot give: it has the registry, or is trusted by name.
    pub is_authority: bool,
    /// The best linked site that reports a link to it.
    pub seen_by: Option<SiteName>,
}

/// A link that a site wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WantedLink {
    /// The longest delay between two dials.
    pub delay_max: Duration,
    /// Whether another site reports a link to it.
    pub is_seen: bool,
}

/// The links of one site.
#[derive(Clone, Debug, Default)]
pub struct LinkChoice {
    /// The links to open or to keep.
    pub wanted: BTreeMap<SiteName, WantedLink>,
    /// The linked hubs, and this site if it is one. Empty in a small fleet.
    pub hubs: Vec<SiteName>,
    /// The linked sites that can tell about others, the best first.
    pub informants: Vec<SiteName>,
    /// Sites to dial at random: no hub sees them, or they could replace a missing hub.
    pub unexplored: Vec<SiteName>,
}

/// All known sites, as one of them sees them.
#[derive(Clone, Copy, Debug)]
pub struct FleetMap<'a> {
    /// That site.
    pub own: &'a SiteName,
    /// The first site of the fleet.
    pub first: &'a SiteName,
    /// All sites, including `own`.
    pub sites: &'a BTreeMap<SiteName, SiteFacts>,
}

type Rank = (HubOffer, bool, GroupId);

impl FleetMap<'_> {
    /// The links that the site should have now.
    pub fn choose(&self) -> LinkChoice {
        let mut ranked: Vec<_> = self.sites.iter().filter(|(_, facts)| facts.offer.is_willing()).collect();
        ranked.sort_by_cached_key(|(site, facts)| self.rank(site, facts));
        let informants =
            ranked.iter().filter(|(_, facts)| facts.is_neighbour).map(|(site, _)| (*site).clone()).collect();
        let mut choice = LinkChoice { informants, ..LinkChoice::default() };

        let is_large = is_large(self.sites.len().saturating_sub(1));
        let candidates = if is_large { self.find_hubs(&ranked, &mut choice.hubs) } else { Vec::new() };
        // A new site takes itself for a hub until it has heard of the older ones.
        let knows_most = 2 * self.sites.values().filter(|facts| facts.was_heard).count() >= self.sites.len();
        let is_hub = choice.hubs.contains(self.own) && (knows_most || self.own == self.first);
        let lacks_hubs = choice.hubs.len() < HUBS;

        for (site, facts) in self.sites.iter().filter(|(site, _)| *site != self.own) {
            let is_seen = facts.seen_by.is_some();
            let delay_max = if facts.has_work {
                if facts.has_tunnel { RARE } else { URGENT }
            } else if !is_large {
                if facts.was_heard && !is_seen { URGENT } else { PATIENT }
            } else if facts.is_authority || facts.offer == HubOffer::Unsupported {
                PATIENT
            } else if is_hub {
                if is_seen { RARE } else { PATIENT }
            } else if candidates.contains(&site) || (facts.is_neighbour && !self.is_bypassed(site, facts)) {
                if choice.hubs.is_empty() { PATIENT } else { RARE }
            } else {
                if !facts.is_neighbour && (!is_seen || (lacks_hubs && facts.offer.is_willing())) {
                    choice.unexplored.push(site.clone());
                }
                continue;
            };
            choice.wanted.insert(site.clone(), WantedLink { delay_max, is_seen });
        }
        choice
    }

    fn rank(&self, site: &SiteName, facts: &SiteFacts) -> Rank {
        let is_first = site == self.first;
        // Every site has reached the first one at its founding.
        let offer = if is_first && facts.offer.is_willing() { HubOffer::Reachable } else { facts.offer };
        (offer, !is_first, facts.group)
    }

    /// Fills `hubs`, and returns them with the better sites that have no link.
    fn find_hubs<'a>(&self, ranked: &[(&'a SiteName, &SiteFacts)], hubs: &mut Vec<SiteName>) -> Vec<&'a SiteName> {
        let mut candidates = Vec::new();
        let mut promising = 0;
        let mut seen = 0;
        let mut unseen = 0;
        for (site, facts) in ranked.iter().copied() {
            if hubs.len() + promising == HUBS {
                break;
            }
            let is_reachable = self.rank(site, facts).0 == HubOffer::Reachable;
            // Otherwise every site of a large part that is cut off would become a hub at once.
            let has_tried_all_better = seen.max(unseen) <= CANDIDATES_MAX;
            if is_reachable && (facts.is_neighbour || (site == self.own && has_tried_all_better)) {
                hubs.push(site.clone());
                candidates.push(site);
            } else if !facts.is_neighbour && site != self.own {
                let count = if facts.seen_by.is_some() { &mut seen } else { &mut unseen };
                *count += 1;
                if *count <= CANDIDATES_MAX {
                    promising += usize::from(!facts.is_failing);
                    candidates.push(site);
                }
            }
        }
        candidates
    }

    /// Whether a better site links to both `site` and this one.
    fn is_bypassed(&self, site: &SiteName, facts: &SiteFacts) -> bool {
        let rank_of = |site: &SiteName| Some(self.rank(site, self.sites.get(site)?));
        let third = facts.seen_by.as_ref().and_then(rank_of);
        third.is_some() && third < rank_of(site) && third < rank_of(self.own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_site_dials_all_others_only_after_it_has_heard_that_it_is_a_hub() {
        let names: Vec<SiteName> = (0..20).map(|number| format!("site-{number}").parse().unwrap()).collect();
        for (was_heard, wanted) in [(false, 2), (true, 19)] {
            let facts = SiteFacts { was_heard, ..SiteFacts::default() };
            let mut sites: BTreeMap<_, _> = names.iter().map(|name| (name.clone(), facts.clone())).collect();
            sites.insert(names[0].clone(), SiteFacts { is_neighbour: true, ..facts.clone() });
            sites.insert(names[19].clone(), SiteFacts { offer: HubOffer::Reachable, ..facts });
            assert_eq!(FleetMap { own: &names[19], first: &names[0], sites: &sites }.choose().wanted.len(), wanted);
        }
    }
}
