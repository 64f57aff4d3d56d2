//! Decides which sites to dial and which links to close. Pure: its inputs are the known state, results and the time.
//!
//! Both sites compute the same rank of a link, so they keep the same one of two simultaneous links. Invariants: only
//! the leader dials; there is at most one dial per site at a time, and none while this site has a link to it; a dialled
//! link closes when its node stops leading.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::SiteName;
use fleet_core::timing::doubled;

use super::frame::Hello;

/// First delay after a failed dial; doubles up to a limit.
const DELAY_MIN: Duration = Duration::from_millis(500);
/// Longest delay for a site that was contacted before. This limits how long a link stays closed after a disconnect.
const DELAY_MAX: Duration = Duration::from_secs(2);
/// Longest delay for a site without any earlier contact, such as one that can only dial out and probably cannot be
/// dialled.
const DELAY_NO_CONTACT_MAX: Duration = Duration::from_secs(15);
/// Most addresses of a site that are tried.
const ADDRESSES_MAX: usize = 32;

/// Decides which of two links between the same sites stays: the lesser rank. Prefers the link dialled by the site whose
/// name sorts first, then the later epoch and term of the dialler, then the later dial.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkRank {
    dialled_by: SiteName,
    epoch: Reverse<u64>,
    term: Reverse<u64>,
    at: Reverse<u64>,
}

impl LinkRank {
    /// The rank of a link whose dialler sent `dialler`.
    pub fn of(dialler: &Hello) -> Self {
        Self {
            dialled_by: dialler.site.clone(),
            epoch: Reverse(dialler.epoch),
            term: Reverse(dialler.term),
            at: Reverse(dialler.at.0),
        }
    }
}

/// A link of this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkInfo {
    /// Identifies the link in this process.
    pub number: u64,
    /// The other site.
    pub site: SiteName,
    /// Whether this node dialled it.
    pub is_dialled: bool,
    /// Its rank.
    pub rank: LinkRank,
}

/// Inputs of the plan.
#[derive(Clone, Debug)]
pub struct DialContext<'a> {
    /// Whether this node leads its site's group.
    pub is_leading: bool,
    /// The other sites with the addresses of their nodes, the most likely first.
    pub sites: &'a BTreeMap<SiteName, Vec<String>>,
    /// Sites that were contacted before.
    pub heard: &'a BTreeSet<SiteName>,
    /// The links of this node.
    pub links: &'a [LinkInfo],
    /// Sites linked to another live node of this site.
    pub held_elsewhere: &'a BTreeSet<SiteName>,
}

/// An action for the daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DialAction {
    /// Dial this address of `site`, then call [`DialPlan::dialled`] with the result.
    Dial {
        /// The site.
        site: SiteName,
        /// The address.
        address: String,
    },
    /// Close this link.
    Close {
        /// Its number.
        number: u64,
        /// The reason.
        reason: &'static str,
    },
}

#[derive(Clone, Debug, Default)]
struct Target {
    next_address: usize,
    failures: u32,
    retry_at: Duration,
    is_dialling: bool,
    was_contacted: bool,
}

/// The dial plan of a node.
#[derive(Debug)]
pub struct DialPlan {
    own: SiteName,
    targets: BTreeMap<SiteName, Target>,
}

impl DialPlan {
    /// The plan of a node of site `own`.
    pub fn new(own: SiteName) -> Self {
        Self { own, targets: BTreeMap::new() }
    }

    /// The actions at `now`.
    pub fn next(&mut self, now: Duration, context: &DialContext<'_>) -> Vec<DialAction> {
        self.targets.retain(|site, target| target.is_dialling || context.sites.contains_key(site));
        let mut dials = self.links_to_close(context);
        if !context.is_leading {
            return dials;
        }
        for (site, addresses) in context.sites {
            let is_linked = self.is_linked(site, context);
            let target = self.targets.entry(site.clone()).or_default();
            target.was_contacted = context.heard.contains(site);
            if is_linked || target.is_dialling || addresses.is_empty() || now < target.retry_at {
                continue;
            }
            let address = addresses[target.next_address % addresses.len().min(ADDRESSES_MAX)].clone();
            target.is_dialling = true;
            dials.push(DialAction::Dial { site: site.clone(), address });
        }
        dials
    }

    /// When [`Self::next`] will dial without another event; `None` if it will not.
    pub fn due(&self, context: &DialContext<'_>) -> Option<Duration> {
        let waits = |(site, target): (&SiteName, &Target)| {
            let has_address = context.sites.get(site).is_some_and(|addresses| !addresses.is_empty());
            let is_wanted = has_address && !target.is_dialling && !self.is_linked(site, context);
            is_wanted.then_some(target.retry_at)
        };
        self.targets.iter().filter(|_| context.is_leading).filter_map(waits).min()
    }

    fn is_linked(&self, site: &SiteName, context: &DialContext<'_>) -> bool {
        context.links.iter().any(|link| link.site == *site)
            || context.held_elsewhere.contains(site)
            || *site == self.own
    }

    fn links_to_close(&self, context: &DialContext<'_>) -> Vec<DialAction> {
        let mut links_to_close = Vec::new();
        for link in context.links {
            let better = context
                .links
                .iter()
                .any(|other| other.site == link.site && (&other.rank, other.number) < (&link.rank, link.number));
            // The other site keeps the link it dialled if its name sorts first, and so does this one.
            let yields = context.held_elsewhere.contains(&link.site) && link.site < self.own;
            let reason = if better {
                "replaced by another link to the same site"
            } else if link.is_dialled && !context.is_leading {
                "this node no longer leads its site"
            } else if link.is_dialled && yields {
                "another node of this site holds a link"
            } else {
                continue;
            };
            links_to_close.push(DialAction::Close { number: link.number, reason });
        }
        links_to_close
    }

    /// Records the result of dialling `site` at `now`. `jitter`, from 0.5 to 1.5, spreads the delays of many nodes.
    pub fn dialled(&mut self, now: Duration, site: &SiteName, made: bool, jitter: f64) {
        let target = self.targets.entry(site.clone()).or_default();
        target.is_dialling = false;
        if made {
            target.failures = 0;
            return;
        }
        let longest = if target.was_contacted { DELAY_MAX } else { DELAY_NO_CONTACT_MAX };
        let delay = doubled(DELAY_MIN, target.failures.min(6), longest);
        target.retry_at = now + delay.mul_f64(jitter.clamp(0.5, 1.5)).clamp(DELAY_MIN, longest);
        target.failures = target.failures.saturating_add(1);
        target.next_address = target.next_address.wrapping_add(1);
    }

    /// Records that a link to `site` ended at `now`. It is dialled again after a short delay, so that the other side
    /// can notice the end too.
    pub fn ended(&mut self, now: Duration, site: &SiteName, jitter: f64) {
        let target = self.targets.entry(site.clone()).or_default();
        target.retry_at = target.retry_at.max(now + DELAY_MIN.mul_f64(jitter.clamp(0.5, 1.5)));
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, NodeId, Timestamp};

    use super::*;

    fn site(name: &str) -> SiteName {
        name.parse().unwrap()
    }

    fn hello(name: &str, term: u64, at: u64) -> Hello {
        Hello {
            version: 1,
            site: site(name),
            node: NodeId::from_bytes([1; 16]),
            group: GroupId::from_bytes([2; 16]),
            epoch: 1,
            term,
            at: Timestamp(at),
        }
    }

    fn link(number: u64, is_dialled: bool, dialler: &Hello) -> LinkInfo {
        LinkInfo { number, site: site("south"), is_dialled, rank: LinkRank::of(dialler) }
    }

    fn sites() -> BTreeMap<SiteName, Vec<String>> {
        BTreeMap::from([(site("south"), vec!["a:1".to_owned(), "b:1".to_owned()])])
    }

    static NOBODY: BTreeSet<SiteName> = BTreeSet::new();

    fn context<'a>(
        sites: &'a BTreeMap<SiteName, Vec<String>>,
        links: &'a [LinkInfo],
        held_elsewhere: &'a BTreeSet<SiteName>,
    ) -> DialContext<'a> {
        DialContext { is_leading: true, sites, heard: &NOBODY, links, held_elsewhere }
    }

    const fn millis(value: u64) -> Duration {
        Duration::from_millis(value)
    }

    #[test]
    fn only_the_leader_dials_with_growing_delays() {
        let (sites, nobody) = (sites(), BTreeSet::new());
        let mut plan = DialPlan::new(site("north"));
        let follower = DialContext { is_leading: false, ..context(&sites, &[], &nobody) };
        assert_eq!(plan.next(millis(0), &follower), []);
        let (dialled, delays) = failing_dials(&mut plan, &context(&sites, &[], &nobody));
        assert_eq!(dialled[..4], ["a:1", "b:1", "a:1", "b:1"]);
        assert_eq!(delays, [0, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000]);
    }

    #[test]
    fn contacted_site_is_dialled_every_two_seconds() {
        let (sites, nobody, heard) = (sites(), BTreeSet::new(), BTreeSet::from([site("south")]));
        let leader = DialContext { heard: &heard, ..context(&sites, &[], &nobody) };
        let (_, delays) = failing_dials(&mut DialPlan::new(site("north")), &leader);
        assert_eq!(delays, [0, 500, 1_000, 2_000, 2_000, 2_000, 2_000, 2_000]);
    }

    /// The addresses of eight failing dials and the delays before them.
    fn failing_dials(plan: &mut DialPlan, leader: &DialContext<'_>) -> (Vec<String>, Vec<u128>) {
        let (mut now, mut dialled, mut delays) = (millis(0), Vec::new(), Vec::new());
        while dialled.len() < 8 {
            let began = now;
            if let Some(due) = plan.due(leader) {
                assert!(due == now || plan.next(due - millis(1), leader).is_empty(), "no dial before it is due");
                now = due;
            }
            let dials = plan.next(now, leader);
            assert_eq!((dials.len(), plan.due(leader)), (1, None), "nothing is due during a dial");
            assert_eq!(plan.next(now, leader), [], "one dial at a time");
            let [DialAction::Dial { address, .. }] = dials.as_slice() else { panic!("{dials:?}") };
            dialled.push(address.clone());
            delays.push((now - began).as_millis());
            plan.dialled(now, &site("south"), false, 1.0);
        }
        (dialled, delays)
    }

    #[test]
    fn linked_site_is_dialled_again_only_after_its_link_ends() {
        let (sites, nobody, elsewhere) = (sites(), BTreeSet::new(), BTreeSet::from([site("south")]));
        let mut plan = DialPlan::new(site("north"));
        let links = [link(1, true, &hello("north", 1, 1))];
        assert_eq!(plan.next(millis(0), &context(&sites, &links, &nobody)), []);
        assert_eq!(plan.next(millis(0), &context(&sites, &[], &elsewhere)), []);
        plan.ended(millis(1_000), &site("south"), 1.0);
        assert_eq!(plan.due(&context(&sites, &links, &nobody)), None, "the site is linked");
        assert_eq!(plan.due(&context(&sites, &[], &nobody)), Some(millis(1_500)));
        assert_eq!(plan.next(millis(1_400), &context(&sites, &[], &nobody)), []);
        assert_eq!(plan.next(millis(1_500), &context(&sites, &[], &nobody)).len(), 1);
    }

    #[test]
    fn both_sites_keep_the_same_link() {
        let (sites, nobody) = (sites(), BTreeSet::new());
        let (ours, theirs) = (hello("north", 1, 1), hello("south", 9, 9));
        // Each side has its own link numbers.
        for (numbers, own, other) in [([1, 2], "north", "south"), ([7, 3], "south", "north")] {
            let mut plan = DialPlan::new(site(own));
            let is_ours = |dialler: &Hello| dialler.site == site(own);
            let of =
                |number, dialler: &Hello| LinkInfo { site: site(other), ..link(number, is_ours(dialler), dialler) };
            let links = [of(numbers[0], &ours), of(numbers[1], &theirs)];
            let actions = plan.next(millis(0), &context(&sites, &links, &nobody));
            let reason = "replaced by another link to the same site";
            assert_eq!(actions, [DialAction::Close { number: numbers[1], reason }], "{own}");
        }
    }

    #[test]
    fn link_of_a_new_leader_replaces_the_old_one() {
        let (sites, nobody) = (sites(), BTreeSet::new());
        let mut plan = DialPlan::new(site("north"));
        let links = [link(1, false, &hello("south", 4, 1)), link(2, false, &hello("south", 5, 2))];
        let actions = plan.next(millis(0), &context(&sites, &links, &nobody));
        assert!(matches!(actions.as_slice(), [DialAction::Close { number: 1, .. }]), "{actions:?}");
    }

    #[test]
    fn former_leader_closes_only_dialled_links() {
        let (sites, nobody) = (sites(), BTreeSet::new());
        let mut plan = DialPlan::new(site("north"));
        for (is_dialled, expected) in [(true, 1), (false, 0)] {
            let links = [link(1, is_dialled, &hello(if is_dialled { "north" } else { "south" }, 1, 1))];
            let follower = DialContext { is_leading: false, ..context(&sites, &links, &nobody) };
            assert_eq!(plan.next(millis(0), &follower).len(), expected);
        }
    }

    #[test]
    fn site_name_decides_between_links_of_two_nodes() {
        let (sites, elsewhere) = (sites(), BTreeSet::from([site("south")]));
        let links = [link(1, true, &hello("north", 1, 1))];
        let actions = |own: &str| DialPlan::new(site(own)).next(millis(0), &context(&sites, &links, &elsewhere));
        assert_eq!(actions("north"), [], "the other site closes its link");
        assert_eq!(actions("west").len(), 1);
    }
}
