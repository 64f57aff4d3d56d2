//! Sites with the production choice of links, dial plan and news, in steps of one second.
//!
//! A site is one leader. The catalog is one number, which a site sends to a limited number of its neighbours in each step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{GroupId, NodeId, SiteName, Timestamp};
use fleet_node::site_link::{
    DialAction, DialContext, DialPlan, FleetMap, Hearsay, Hello, HubOffer, INFORMANTS, LINK_VERSION, LinkInfo,
    LinkRank, NewsBoard, SiteFacts, SiteReport, reading_pause,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const STEP: Duration = Duration::from_secs(1);
/// The time until a dial fails.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The seconds between two keep-alives of a resting link. A broken link ends at its next one.
const KEEP_ALIVE_SECONDS: u64 = 25;
/// Sixteen at a time, each with five round trips of 50 ms.
const SYNCS_PER_STEP: usize = 64;

/// Whether the first site can dial the second.
pub(crate) type Reach = Box<dyn Fn(usize, usize) -> bool>;

pub(crate) struct Site {
    pub(crate) links: BTreeMap<usize, LinkInfo>,
    pub(crate) facts: BTreeMap<SiteName, SiteFacts>,
    pub(crate) catalog: u32,
    /// Dials, keep-alives and messages about news.
    pub(crate) sent: u64,
    plan: DialPlan,
    report: Arc<SiteReport>,
    board: NewsBoard,
    board_changes: u64,
    informants: Vec<usize>,
    /// For each informant: its news, its `board_changes` at the last reading, and the time of the next one.
    readings: BTreeMap<usize, (Hearsay, u64, Duration)>,
    due: Option<Duration>,
}

pub(crate) struct World {
    pub(crate) sites: Vec<Site>,
    pub(crate) reach: Reach,
    now: Duration,
    names: Vec<SiteName>,
    addresses: BTreeMap<SiteName, Vec<String>>,
    /// The end, the dialler and the target of each running dial.
    dials: BTreeSet<(Duration, usize, usize)>,
    random: StdRng,
}

impl World {
    /// `count` sites that know each other's addresses, and start at the same time.
    pub(crate) fn new(count: usize, seed: u64, reach: Reach) -> Self {
        let names: Vec<SiteName> = (0..count).map(|number| format!("site-{number:04}").parse().unwrap()).collect();
        let facts = |number: u128| SiteFacts {
            group: GroupId::from_bytes(number.to_be_bytes()),
            is_authority: number == 0,
            ..SiteFacts::default()
        };
        let site = |name: &SiteName| Site {
            links: BTreeMap::new(),
            facts: names.iter().cloned().zip((0..).map(facts)).collect(),
            catalog: 0,
            sent: 0,
            plan: DialPlan::new(name.clone()),
            report: Arc::new(SiteReport { leader: Some(NodeId::default()), ..SiteReport::default() }),
            board: NewsBoard::new(1),
            board_changes: 0,
            informants: Vec::new(),
            readings: BTreeMap::new(),
            due: Some(Duration::ZERO),
        };
        Self {
            sites: names.iter().map(site).collect(),
            addresses: names.iter().map(|name| (name.clone(), vec![name.to_string()])).collect(),
            names,
            reach,
            now: Duration::ZERO,
            dials: BTreeSet::new(),
            random: StdRng::seed_from_u64(seed),
        }
    }

    /// Gives `site` a new leader, which has no links and has read no news.
    pub(crate) fn elect(&mut self, site: usize) {
        for other in self.sites[site].links.keys().copied().collect::<Vec<_>>() {
            self.close(site, other);
        }
        self.dials.retain(|(_, from, _)| *from != site);
        let leader = &mut self.sites[site];
        leader.plan = DialPlan::new(self.names[site].clone());
        leader.board = NewsBoard::new(self.random.random());
        leader.readings.clear();
        leader.due = Some(self.now);
        Arc::make_mut(&mut leader.report).leader = Some(NodeId::from_bytes(self.random.random()));
    }

    /// Runs until `is_reached`, and returns the simulated seconds.
    pub(crate) fn until(&mut self, what: &str, seconds_max: u64, is_reached: impl Fn(&Self) -> bool) -> u64 {
        for seconds in 0..seconds_max {
            if is_reached(self) {
                return seconds;
            }
            self.step();
        }
        let links: Vec<_> =
            self.sites.iter().map(|site| site.links.keys().take(8).collect::<Vec<_>>()).take(40).collect();
        panic!("waited {seconds_max} s for {what}: {links:?}");
    }

    pub(crate) fn step(&mut self) {
        self.now += STEP;
        while let Some((_, from, to)) = self.dials.first().copied().filter(|(end, ..)| *end <= self.now) {
            self.dials.pop_first();
            self.end_dial(from, to);
        }

        let catalogs: Vec<_> = self.sites.iter().map(|site| site.catalog).collect();
        for (site, catalog) in catalogs.into_iter().enumerate() {
            self.use_links(site, catalog);
            self.read_news(site);
            if self.sites[site].due.is_some_and(|due| due <= self.now) {
                self.look(site);
            }
        }
    }

    fn works(&self, site: usize, other: usize) -> bool {
        let link = self.sites[site].links.get(&other);
        link.is_some_and(|link| if link.is_dialled { (self.reach)(site, other) } else { (self.reach)(other, site) })
    }

    fn use_links(&mut self, site: usize, catalog: u32) {
        let mut syncs = 0;
        for other in self.sites[site].links.keys().copied().collect::<Vec<_>>() {
            let is_due = (self.now.as_secs() + (site + other) as u64).is_multiple_of(KEEP_ALIVE_SECONDS);
            self.sites[site].sent += u64::from(is_due);
            if !self.works(site, other) {
                if is_due {
                    self.close(site, other);
                }
            } else if self.sites[other].catalog < catalog && syncs < SYNCS_PER_STEP {
                self.sites[other].catalog = catalog;
                syncs += 1;
            }
        }
    }

    fn end_dial(&mut self, from: usize, to: usize) {
        let is_made = (self.reach)(from, to);
        self.sites[from].plan.dialled(self.now, &self.names[to], is_made, self.random.random_range(0.5..1.5));
        self.sites[from].due = Some(self.now);
        if !is_made {
            return;
        }

        let hello = Hello {
            version: LINK_VERSION,
            site: self.names[from].clone(),
            node: NodeId::default(),
            group: GroupId::default(),
            epoch: 1,
            term: 1,
            at: Timestamp(0),
        };
        for (own, other) in [(from, to), (to, from)] {
            let site = self.names[other].clone();
            let link = LinkInfo { number: other as u64, site, is_dialled: own == from, rank: LinkRank::of(&hello) };
            self.sites[own].links.entry(other).or_insert(link);
            self.sites[own].due = Some(self.now);
        }
        if self.sites[to].report.hub != HubOffer::Reachable {
            Arc::make_mut(&mut self.sites[to].report).hub = HubOffer::Reachable;
            for other in self.sites[to].links.keys().copied().collect::<Vec<_>>() {
                self.sites[other].due = Some(self.now);
            }
        }
    }

    fn close(&mut self, one: usize, another: usize) {
        for (own, other) in [(one, another), (another, one)] {
            let site = &mut self.sites[own];
            site.links.remove(&other);
            site.readings.remove(&other);
            site.plan.ended(self.now, &self.names[other], 1.0);
            site.due = Some(self.now);
        }
    }

    fn read_news(&mut self, site: usize) {
        let pause = reading_pause(self.sites.len());
        for informant in self.sites[site].informants.clone() {
            if !self.works(site, informant) {
                continue;
            }
            let [reader, hub] = self.sites.get_disjoint_mut([site, informant]).unwrap();
            let (hearsay, read_changes, due) = reader.readings.entry(informant).or_default();
            let mut has_more = *read_changes != hub.board_changes && *due <= self.now;
            while has_more {
                let news = hub.board.since(hearsay.cursor()).unwrap();
                has_more = news.has_more;
                hearsay.take(news).unwrap();
                *read_changes = hub.board_changes;
                *due = self.now + pause;
                reader.due = Some(self.now);
                // An announcement and a reading, each with its response.
                reader.sent += 2;
                hub.sent += 2;
            }
        }
    }

    fn look(&mut self, own: usize) {
        let report_of = |other: &usize| (self.names[*other].clone(), Arc::clone(&self.sites[*other].report));
        let linked = self.sites[own].links.keys().map(report_of).collect();
        let site = &mut self.sites[own];
        site.learn(&self.names, own, &linked);

        let number_of = |name: &SiteName| self.names.binary_search(name).unwrap();
        let choice = FleetMap { own: &self.names[own], first: &self.names[0], sites: &site.facts }.choose();
        site.informants = choice.informants.iter().take(INFORMANTS).map(number_of).collect();
        let context = DialContext {
            is_leading: true,
            sites: &self.addresses,
            choice: &choice,
            random: self.random.random(),
            links: &site.links.values().cloned().collect::<Vec<_>>(),
            held_elsewhere: &BTreeSet::new(),
        };
        let actions = site.plan.next(self.now, &context);
        site.due = site.plan.due(&context);

        for action in actions {
            match action {
                DialAction::Dial { site, .. } => {
                    let target = self.names.binary_search(&site).unwrap();
                    let time = if (self.reach)(own, target) { STEP } else { DIAL_TIMEOUT };
                    self.dials.insert((self.now + time, own, target));
                    self.sites[own].sent += 1;
                }
                DialAction::Close { number, .. } => self.close(own, usize::try_from(number).unwrap()),
            }
        }
    }
}

impl Site {
    fn learn(&mut self, names: &[SiteName], own: usize, linked: &BTreeMap<SiteName, Arc<SiteReport>>) {
        self.board_changes += u64::from(self.board.update(linked));
        for (name, facts) in &mut self.facts {
            let report = linked.get(name);
            facts.is_neighbour = report.is_some();
            facts.offer = report.map_or(facts.offer, |report| report.hub);
            facts.is_failing = self.plan.is_failing(name, 1);
            facts.was_heard |= facts.is_neighbour;
            facts.seen_by = None;
        }
        self.facts.get_mut(&names[own]).unwrap().offer = self.report.hub;

        for informant in &self.informants {
            // Both lists are sorted by name.
            let mut all = self.facts.iter_mut();
            for (name, report) in self.readings.get(informant).iter().flat_map(|(hearsay, ..)| hearsay.linked()) {
                let (_, facts) = all.find(|(other, _)| *other == name).unwrap();
                facts.offer = facts.offer.min(report.hub);
                facts.was_heard = true;
                facts.seen_by.get_or_insert_with(|| names[*informant].clone());
            }
        }
    }
}
