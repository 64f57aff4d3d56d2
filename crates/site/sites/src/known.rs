//! The known data about other sites, from contacts, links and the store. It survives restarts.
//!
//! It may be old: each report has its time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::encoding::Format;
use fleet_core::{Clock, Error, GroupId, SiteName, SystemClock, Timestamp};
use fleet_node::ports::{KnownSite, KnownSites};
use fleet_node::site_link::SiteReport;
use fleet_store::Store;
use serde::{Deserialize, Serialize};

use super::table::Table;

const FORMAT: Format = Format::extensible("the last contact with other sites", 1);
/// Name of the row.
const ROW: &str = "sites";
/// Largest number of stored sites.
const SITES_MAX: usize = 1_000;
/// Largest number of stored addresses per site.
const ADDRESSES_MAX: usize = 8;

/// A site that had contact once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HeardSite {
    /// The site's group.
    pub(super) group: GroupId,
    /// The time of the last contact.
    pub(super) heard_at: Timestamp,
    /// `host:port` of its nodes, from its last report.
    pub(super) addresses: Vec<String>,
    /// Its last report. Not stored.
    #[serde(skip)]
    pub(super) report: Arc<SiteReport>,
}

/// The sites that had contact, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Heard(pub(super) BTreeMap<SiteName, HeardSite>);

impl Heard {
    /// The stored sites, and those that can be dialled. An unreadable row is ignored, because it has only old data.
    pub(super) fn load(store: &Store) -> (Self, BTreeSet<SiteName>) {
        let row = store.meta(ROW);
        match row.map_err(|error| error.to_string()).and_then(|row| decode(row.as_deref())) {
            Ok(heard) => heard,
            Err(error) => {
                tracing::warn!(error, "cannot read the last contact with other sites");
                Default::default()
            }
        }
    }

    /// Writes the sites to the store, without waiting.
    pub(super) fn save(&self, reachable: &BTreeSet<SiteName>, store: &Store) -> Result<(), Error> {
        let row = FORMAT.encode(&(&self.0, reachable))?;
        // A crash loses at most the last half minute.
        drop(store.put_meta(ROW, row));
        Ok(())
    }

    /// Records contact with `site` at `at`, and its report if it sent one.
    pub(super) fn note(&mut self, site: &SiteName, group: GroupId, at: Timestamp, report: Option<Arc<SiteReport>>) {
        if !self.0.contains_key(site) && self.0.len() >= SITES_MAX {
            return;
        }
        let heard = self.0.entry(site.clone()).or_insert_with(|| HeardSite {
            group,
            heard_at: at,
            addresses: Vec::new(),
            report: Arc::default(),
        });
        heard.group = group;
        // After the clock was set back, a time in the future would hide every later contact.
        heard.heard_at = if heard.heard_at > SystemClock.now() { at } else { heard.heard_at.max(at) };
        if let Some(report) = report {
            let said: Vec<_> = report.nodes.iter().map(|node| node.address.clone()).collect();
            if !said.is_empty() {
                heard.addresses = said;
                heard.addresses.truncate(ADDRESSES_MAX);
            }
            heard.report = report;
        }
    }
}

fn decode(row: Option<&[u8]>) -> Result<(Heard, BTreeSet<SiteName>), String> {
    let Some(row) = row.filter(|row| !row.is_empty()) else { return Ok(Default::default()) };
    // The rows of earlier releases end after the first part.
    let both = FORMAT.decode(row).or_else(|_| FORMAT.decode(row).map(|heard| (heard, BTreeSet::new())));
    both.map(|(heard, reachable)| (Heard(heard), reachable)).map_err(|error| error.to_string())
}

/// The known data of each registered site and each site that had contact.
pub(super) fn known(registered: &BTreeMap<SiteName, GroupId>, table: &Table) -> KnownSites {
    let mut known: KnownSites = table.heard.0.iter().map(|(site, heard)| (site.clone(), told(heard))).collect();
    for (site, group) in registered {
        known.entry(site.clone()).or_insert_with(|| unheard(*group));
    }

    let neighbours = table.neighbours();
    let tunnels: BTreeMap<_, _> =
        table.links.values().filter_map(|held| Some((&held.site, held.through.as_ref()?))).collect();
    for (name, site) in &mut known {
        let reported = table.routes.get(name).and_then(|hubs| hubs.first());
        // A hub may report a site only long after a tunnel from there has arrived.
        let hub = reported.or(tunnels.get(name).copied().filter(|hub| neighbours.contains(*hub)));
        site.through = hub.filter(|_| !neighbours.contains(name)).cloned();
        site.is_linked = hub.is_some() || neighbours.contains(name);
    }
    known
}

fn unheard(group: GroupId) -> KnownSite {
    KnownSite {
        group,
        is_linked: false,
        through: None,
        is_leaderless: false,
        obstacle: None,
        heard_at: None,
        robots: Vec::new(),
    }
}

fn told(heard: &HeardSite) -> KnownSite {
    let report = &heard.report;
    // A report without a time means that there was none since this node started.
    let is_leaderless = report.at != Timestamp::default() && report.leader.is_none();
    let robots = report.robots.clone();
    KnownSite {
        is_leaderless,
        obstacle: report.obstacle,
        heard_at: Some(heard.heard_at),
        robots,
        ..unheard(heard.group)
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::NodeId;
    use fleet_node::ports::RobotOffer;
    use fleet_node::site_link::WanNode;

    use super::*;

    fn report() -> SiteReport {
        let node = NodeId::from_bytes([1; 16]);
        let gossip = "10.0.0.1:7000".parse().unwrap();
        SiteReport {
            nodes: vec![WanNode { node, gossip, address: "a:7000".to_owned() }],
            robots: vec![RobotOffer { node: "r".to_owned(), tags: vec![], capabilities: vec![], slots: 3 }],
            ..SiteReport::default()
        }
    }

    #[test]
    fn last_contact_and_addresses_survive_a_restart() {
        let store = Store::in_memory().unwrap();
        assert_eq!(Heard::load(&store), Default::default());
        let (south, group) = ("south".parse::<SiteName>().unwrap(), GroupId::from_bytes([3; 16]));
        let mut heard = Heard::default();
        heard.note(&south, group, Timestamp(5_000), Some(report().into()));
        heard.note(&south, group, Timestamp(4_000), None);
        heard.save(&[south.clone()].into(), &store).unwrap();
        store.put_meta("after", Vec::new()).wait().unwrap();
        let (remembered, reachable) = Heard::load(&store);
        assert_eq!(reachable, [south.clone()].into());
        let of_a_release = FORMAT.encode(&heard.0).unwrap();
        assert_eq!(decode(Some(&of_a_release)), Ok((remembered.clone(), BTreeSet::new())));
        let south_heard = &remembered.0[&south];
        assert_eq!(
            (south_heard.heard_at, south_heard.addresses.as_slice()),
            (Timestamp(5_000), &["a:7000".to_owned()][..])
        );

        let registered = BTreeMap::from([(south.clone(), group), ("west".parse().unwrap(), group)]);
        let known = known(&registered, &Table { heard, held_elsewhere: [south].into(), ..Table::default() });
        let facts: Vec<_> = known.values().map(|site| (site.is_linked, site.heard_at, site.robots.len())).collect();
        assert_eq!(facts, [(true, Some(Timestamp(5_000)), 1), (false, None, 0)]);
    }

    #[test]
    fn row_of_a_later_version_is_not_changed() {
        assert!(decode(Some(&[9, 1])).is_err());
        assert!(decode(Some(&[1, 200])).is_err());
        assert_eq!(decode(Some(&[])), Ok(Default::default()));
    }

    #[test]
    fn version_is_1_and_further_bytes_are_ignored() {
        assert_eq!(FORMAT.encode(&Heard::default().0).unwrap(), [1, 0]);
        assert_eq!(decode(Some(&[1, 0, 7])), Ok(Default::default()));
    }

    #[test]
    fn contact_replaces_a_time_in_the_future() {
        let south: SiteName = "south".parse().unwrap();
        let mut heard = Heard::default();
        for at in [u64::MAX, 5_000] {
            heard.note(&south, GroupId::from_bytes([3; 16]), Timestamp(at), None);
        }
        assert_eq!(heard.0[&south].heard_at, Timestamp(5_000));
    }
}
