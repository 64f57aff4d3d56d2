//! Decides when to dial the wanted sites, and which links to close. Pure: its inputs are the known state, results and the time.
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
use super::hubs::LinkChoice;

/// First delay after a failed dial; doubles up to a limit.
const DELAY_MIN: Duration = Duration::from_millis(500);
/// Most dials at the same time.
const DIALS_MAX: usize = 32;
/// The longest pause between two dials of random sites, for a site without any hub.
const EXPLORE_ALONE_MAX: Duration = Duration::from_secs(5);
/// The same for a site with a hub.
const EXPLORE_MAX: Duration = Duration::from_secs(120);
/// How long a link stays after it was last wanted. Its successor may fail, and the other end may still need it.
const UNWANTED_MAX: Duration = Duration::from_secs(20);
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
    /// The links that this site wants.
    pub choice: &'a LinkChoice,
    /// A random number, which picks a site to explore.
    pub random: u32,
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
    /// When the last dial or link ended, and the jitter of the delay after it.
    ended: Option<(Duration, f64)>,
    was_seen: bool,
}

impl Target {
    fn retry_at(&self, delay_max: Duration) -> Duration {
        let Some((ended_at, jitter)) = self.ended else { return Duration::ZERO };
        let delay = doubled(DELAY_MIN, self.failures.saturating_sub(1), delay_max);
        ended_at + delay.mul_f64(jitter.clamp(0.5, 1.5)).min(delay_max)
    }
}

/// The dials of random sites, which become rarer while no hub is lost.
#[derive(Debug, Default)]
struct Exploring {
    dialled_at: Duration,
    dials: u32,
    hubs: usize,
}

/// The dial plan of a node.
#[derive(Debug)]
pub struct DialPlan {
    own: SiteName,
    targets: BTreeMap<SiteName, Target>,
    dialling: BTreeSet<SiteName>,
    exploring: Exploring,
    /// Since when each link that this node has dialled is not wanted.
    unwanted: BTreeMap<u64, Duration>,
}

impl DialPlan {
    /// The plan of a node of site `own`.
    pub fn new(own: SiteName) -> Self {
        let exploring = Exploring::default();
        Self { own, targets: BTreeMap::new(), dialling: BTreeSet::new(), exploring, unwanted: BTreeMap::new() }
    }

    /// The actions at `now`.
    pub fn next(&mut self, now: Duration, context: &DialContext<'_>) -> Vec<DialAction> {
        self.follow(now, context);
        let mut actions = self.links_to_close(now, context);
        let mut due = self.waiting(context);
        due.retain(|(at, _)| *at <= now);
        due.sort_unstable();

        for (_, site) in due.into_iter().take(DIALS_MAX - self.dialling.len()) {
            if !context.choice.wanted.contains_key(site) {
                self.exploring.dialled_at = now;
                self.exploring.dials = self.exploring.dials.saturating_add(1);
            }
            let Some(addresses) = context.sites.get(site).filter(|addresses| !addresses.is_empty()) else { continue };
            let next_address = self.targets.entry(site.clone()).or_default().next_address;
            let address = addresses[next_address % addresses.len().min(ADDRESSES_MAX)].clone();
            if self.dialling.insert(site.clone()) {
                actions.push(DialAction::Dial { site: site.clone(), address });
            }
        }
        actions
    }

    /// When [`Self::next`] will act without another event; `None` if it will not.
    pub fn due(&self, context: &DialContext<'_>) -> Option<Duration> {
        let dials = self.waiting(context).into_iter().map(|(at, _)| at);
        dials.chain(self.unwanted.values().map(|since| *since + UNWANTED_MAX)).min()
    }

    /// Whether the latest dials of `site` have failed at all of its `addresses`.
    pub fn is_failing(&self, site: &SiteName, addresses: usize) -> bool {
        self.targets.get(site).map_or(0, |target| target.failures as usize) >= addresses
    }

    /// Notes what has changed in `context`.
    fn follow(&mut self, now: Duration, context: &DialContext<'_>) {
        self.targets.retain(|site, _| context.sites.contains_key(site));
        for (site, wanted) in &context.choice.wanted {
            let target = self.targets.entry(site.clone()).or_default();
            if wanted.is_seen && !target.was_seen {
                // The site is back, or this one is.
                target.failures = 0;
            }
            target.was_seen = wanted.is_seen;
        }

        let hubs = context.choice.hubs.len();
        if hubs < self.exploring.hubs {
            self.exploring = Exploring { dialled_at: now, dials: 0, hubs };
        }
        self.exploring.hubs = hubs;

        let is_unwanted = |link: &&LinkInfo| link.is_dialled && !context.choice.wanted.contains_key(&link.site);
        let since = |link: &LinkInfo| (link.number, self.unwanted.get(&link.number).copied().unwrap_or(now));
        self.unwanted = context.links.iter().filter(is_unwanted).map(since).collect();
    }

    /// The sites to dial next, each with its time.
    fn waiting<'a>(&self, context: &DialContext<'a>) -> Vec<(Duration, &'a SiteName)> {
        if !context.is_leading || self.dialling.len() >= DIALS_MAX {
            return Vec::new();
        }
        let linked: BTreeSet<_> = context.links.iter().map(|link| &link.site).chain(context.held_elsewhere).collect();
        let has_address = |site| context.sites.get(site).is_some_and(|addresses: &Vec<_>| !addresses.is_empty());
        let wanted = context.choice.wanted.iter();
        let missing: Vec<_> = wanted.filter(|(site, _)| !linked.contains(site) && has_address(*site)).collect();

        // However many sites of one urgency are missing, they get about two dials per second.
        let mut round_by_urgency = BTreeMap::<Duration, Duration>::new();
        for (_, wanted) in &missing {
            *round_by_urgency.entry(wanted.delay_max).or_default() += DELAY_MIN;
        }
        let retries = missing.into_iter().filter(|(site, _)| !self.dialling.contains(*site)).map(|(site, wanted)| {
            let delay_max = wanted.delay_max.max(round_by_urgency[&wanted.delay_max]);
            (self.targets.get(site).map_or(Duration::ZERO, |target| target.retry_at(delay_max)), site)
        });

        let unexplored = &context.choice.unexplored;
        let pause_max = if context.choice.hubs.is_empty() { EXPLORE_ALONE_MAX } else { EXPLORE_MAX };
        let explore_at = self.exploring.dialled_at + doubled(4 * DELAY_MIN, self.exploring.dials, pause_max);
        let explored = (context.random as usize).checked_rem(unexplored.len()).map(|at| (explore_at, &unexplored[at]));
        retries.chain(explored).collect()
    }

    fn links_to_close(&mut self, now: Duration, context: &DialContext<'_>) -> Vec<DialAction> {
        let mut ranked: Vec<_> = context.links.iter().collect();
        ranked.sort_unstable_by_key(|link| (&link.rank, link.number));
        let mut served = BTreeSet::new();
        let mut links_to_close = Vec::new();
        for link in ranked {
            // The other site keeps the link it dialled if its name sorts first, and so does this one.
            let yields = context.held_elsewhere.contains(&link.site) && link.site < self.own;
            let reason = if !served.insert(&link.site) {
                "replaced by another link to the same site"
            } else if link.is_dialled && !context.is_leading {
                "this node no longer leads its site"
            } else if link.is_dialled && yields {
                "another node of this site holds a link"
            } else if self.unwanted.get(&link.number).is_some_and(|since| now >= *since + UNWANTED_MAX) {
                "it is idle, and a hub links both sites"
            } else {
                continue;
            };
            self.unwanted.remove(&link.number);
            links_to_close.push(DialAction::Close { number: link.number, reason });
        }
        links_to_close
    }

    /// Records the result of dialling `site` at `now`. `jitter`, from 0.5 to 1.5, spreads the delays of many nodes.
    pub fn dialled(&mut self, now: Duration, site: &SiteName, made: bool, jitter: f64) {
        self.dialling.remove(site);
        let target = self.targets.entry(site.clone()).or_default();
        target.ended = Some((now, jitter));
        if made {
            target.failures = 0;
        } else {
            target.failures = target.failures.saturating_add(1);
            target.next_address = target.next_address.wrapping_add(1);
        }
    }

    /// Records that a link to `site` ended at `now`. It is dialled again after a short delay, so that the other side
    /// can notice the end too.
    pub fn ended(&mut self, now: Duration, site: &SiteName, jitter: f64) {
        let target = self.targets.entry(site.clone()).or_default();
        target.ended = Some((now, jitter));
        target.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{GroupId, NodeId, Timestamp};

    use super::*;
    use crate::site_link::{FleetMap, SiteFacts};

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

    /// The choice of a site whose only other one is `south`.
    fn choice(was_heard: bool) -> LinkChoice {
        let facts = SiteFacts { was_heard, ..SiteFacts::default() };
        let sites = BTreeMap::from([(site("north"), facts.clone()), (site("south"), facts)]);
        FleetMap { own: &site("north"), first: &site("north"), sites: &sites }.choose()
    }

    static UNHEARD: std::sync::LazyLock<LinkChoice> = std::sync::LazyLock::new(|| choice(false));

    fn context<'a>(
        sites: &'a BTreeMap<SiteName, Vec<String>>,
        links: &'a [LinkInfo],
        held_elsewhere: &'a BTreeSet<SiteName>,
    ) -> DialContext<'a> {
        DialContext { is_leading: true, sites, choice: &UNHEARD, random: 0, links, held_elsewhere }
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
        let (sites, nobody, heard) = (sites(), BTreeSet::new(), choice(true));
        let leader = DialContext { choice: &heard, ..context(&sites, &[], &nobody) };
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
            let choice = LinkChoice::default();
            let actions = plan.next(millis(0), &DialContext { choice: &choice, ..context(&sites, &links, &nobody) });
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
