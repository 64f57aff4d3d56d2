//! The catalogs of a fleet from one seed: each node has the production catalog on a simulated disk, clock and network
//! with faults. They have their own world besides the groups, with a time scale of minutes instead of seconds. Its
//! events go to the seed's log.
//!
//! The simulator decides when nodes call each other, which node leads a site, and which members each node knows.

mod calls;
mod copy;
mod faults;
mod judge;
mod work;

use std::collections::BTreeSet;

use fleet_core::{Error, NodeId, SiteName};
use fleet_sim::{Clocks, Disk, EventLog, EventQueue, Network, NetworkConditions, Random};
use fleet_store::{CatalogChange, CatalogKey, Payload};
use tokio::runtime::{Builder, Runtime};

use self::copy::{Copy, Drive, Flaw, Kept, signature};
use self::faults::Fault;
use self::judge::Judge;
use crate::bugs::PlantedBug;
use crate::judge::{Law, Violation, broken};

/// Time between two comparisons of a node, microseconds, and the longer time late after the faults.
const TICK_US: u64 = 4_000_000;
const LATE_TICK_US: u64 = 30_000_000;
/// Time without faults after which nodes compare less often, microseconds.
const LATE_AFTER_US: u64 = 120_000_000;
/// Time limit for all copies to agree after the faults, microseconds. An entry may have to wait until every clock has
/// reached its time.
const HEAL_BOUND_US: u64 = 2_400_000_000;
/// Number of events between two checks whether all copies agree.
const STEPS_PER_LOOK: u64 = 20;
/// Mixed into the seed, so that this world makes other random choices than the groups.
const SALT: u64 = 0x6361_7461_6c6f_6721;

/// An event.
#[derive(Clone, Debug)]
enum Event {
    Start { machine: usize },
    Tick { machine: usize, run: u64 },
    Ask { to: NodeId, from: NodeId, call: u64, question: Payload },
    Answer { to: NodeId, from: NodeId, call: u64, answer: Payload },
    Patience { machine: usize, call: u64 },
    Operation,
    Fault,
    Flap,
}

struct Site {
    name: SiteName,
    members: BTreeSet<NodeId>,
    removed: Vec<NodeId>,
}

struct Machine {
    site: usize,
    node: NodeId,
    clocks: Clocks,
    drive: Drive,
    copy: Option<Copy>,
    run: u64,
    leads: bool,
    is_removed: bool,
    /// Whether its last write before the power loss was a write of its own.
    wrote_own: bool,
    /// An earlier state of its disk.
    earlier: Option<(Disk<CatalogChange>, Kept)>,
}

/// The world of the catalogs.
pub(crate) struct CatalogWorld {
    random: Random,
    event_queue: EventQueue<Event>,
    network: Network,
    sites: Vec<Site>,
    machines: Vec<Machine>,
    kinds: Vec<Fault>,
    until_us: u64,
    judge: Judge,
    log: EventLog,
    is_healed: bool,
    losses: usize,
    nodes: u64,
    calls: u64,
    flaw: Flaw,
    runtime: Runtime,
}

fn fair_weather() -> NetworkConditions {
    NetworkConditions { fast_us: 5_000, slow_us: 100_000, slow_percent: 5, ..NetworkConditions::default() }
}

fn node_id(number: u64) -> NodeId {
    let mut bytes = [0xca; 16];
    bytes[8..].copy_from_slice(&number.to_be_bytes());
    NodeId::from_bytes(bytes)
}

impl CatalogWorld {
    /// The world of `seed` before the first event. Its events are added to `log`.
    pub(crate) fn new(seed: u64, bug: Option<PlantedBug>, log: EventLog) -> Self {
        let mut random = Random::new(seed ^ SALT);
        let kinds = Fault::ALL.into_iter().filter(|_| random.chance(50)).collect();
        let mut world = Self {
            until_us: 60_000_000 + random.below(180_000_000) as u64,
            random,
            event_queue: EventQueue::default(),
            network: Network::with_conditions(fair_weather()),
            sites: Vec::new(),
            machines: Vec::new(),
            kinds,
            judge: Judge::default(),
            log,
            is_healed: false,
            losses: 0,
            nodes: 0,
            calls: 0,
            flaw: match bug {
                Some(PlantedBug::CatalogAckBeforeSync) => Flaw::AcksBeforeSync,
                Some(PlantedBug::CatalogForgetsDeletions) => Flaw::ForgetsDeletions,
                _ => Flaw::None,
            },
            runtime: Builder::new_current_thread().build().expect("a runtime is built"),
        };
        let sites = 1 + world.random.below(4);
        for site in 0..sites {
            let count = 1 + world.random.below(4);
            world.found(site, count);
        }
        world.event_queue.schedule(3_000_000, Event::Operation);
        world.event_queue.schedule(10_000_000, Event::Fault);
        world
    }

    fn found(&mut self, site: usize, count: usize) {
        let name = if site == 0 { SiteName::default() } else { format!("site-{site}").parse().expect("a name") };
        let nodes: Vec<NodeId> = (0..count).map(|_| self.next_node()).collect();
        self.sites.push(Site { name, members: nodes.iter().copied().collect(), removed: Vec::new() });
        for (number, node) in nodes.into_iter().enumerate() {
            let machine = self.machines.len();
            let wall_ahead_ms = self.random.below(200) as i64 - 100;
            self.machines.push(Machine {
                site,
                node,
                clocks: Clocks { drift_ppm: 0, wall_ahead_ms, running_since_us: 0 },
                drive: Drive::new(node, self.flaw),
                copy: None,
                run: 0,
                leads: number == 0,
                is_removed: false,
                wrote_own: false,
                earlier: None,
            });
            self.event_queue.schedule(self.random.below(2_000_000) as u64, Event::Start { machine });
        }
    }

    fn next_node(&mut self) -> NodeId {
        self.nodes += 1;
        node_id(self.nodes)
    }

    /// Puts a new node, admitted to the site, on the machine of a lost node.
    fn replace(&mut self, machine: usize) {
        let node = self.next_node();
        let site = self.machines[machine].site;
        self.sites[site].members.insert(node);
        let there = &mut self.machines[machine];
        (there.node, there.drive, there.earlier) = (node, Drive::new(node, self.flaw), None);
    }

    fn of_site(&self, site: usize) -> impl Iterator<Item = usize> + use<> {
        let of_site: Vec<usize> =
            (0..self.machines.len()).filter(|machine| self.machines[*machine].site == site).collect();
        of_site.into_iter()
    }

    /// Runs all events until all copies agree after the faults.
    pub(crate) fn run(&mut self) -> Result<(), Violation> {
        let (mut healed_at_us, mut steps) = (None, 0_u64);
        while let Some(event) = self.event_queue.next_event() {
            let now_us = self.event_queue.now_us();
            if healed_at_us.is_none() && now_us >= self.until_us {
                healed_at_us = Some(now_us);
                self.heal();
            }
            self.happen(event)?;
            let Some(at_us) = healed_at_us else { continue };
            steps += 1;
            if steps.is_multiple_of(STEPS_PER_LOOK)
                && let Some(kept) = self.agreed()
            {
                self.say("all copies agree");
                return self.judge.check_end(&kept);
            }
            if now_us > at_us + HEAL_BOUND_US {
                return self.not_well();
            }
        }
        broken(Law::NothingBreaks, "the catalog has no more events".to_owned())
    }

    /// The log and the observed situations, after the end of the world.
    pub(crate) fn into_log(self) -> (EventLog, std::collections::BTreeMap<crate::message::Situation, u64>) {
        (self.log, self.judge.seen)
    }

    /// Adds a line to the log.
    fn say(&mut self, text: &str) {
        self.log.note(format!("{:>9} catalog: {text}", self.event_queue.now_us()));
    }

    fn happen(&mut self, event: Event) -> Result<(), Violation> {
        match event {
            Event::Start { machine } => self.start(machine),
            Event::Tick { machine, run } => self.tick(machine, run),
            Event::Ask { to, from, call, question } => self.asked(to, from, call, &question),
            Event::Answer { to, from, call, answer } => self.answered(to, from, call, &answer),
            Event::Patience { machine, call } => {
                if let Some(copy) = &mut self.machines[machine].copy {
                    copy.meetings.remove(&call);
                }
                Ok(())
            }
            Event::Operation => self.start_operation(),
            Event::Fault => self.fault(),
            Event::Flap => {
                self.flap();
                Ok(())
            }
        }
    }

    // ---- processes

    fn start(&mut self, machine: usize) -> Result<(), Violation> {
        let now_us = self.event_queue.now_us();
        let there = &mut self.machines[machine];
        if there.copy.is_some() {
            return Ok(());
        }
        let before = there.drive.kept();
        match there.drive.open() {
            Ok(None) => {}
            Ok(Some(change)) => self.judge.changed(there.node, &before, &change, there.wrote_own)?,
            Err(difference) => {
                let detail = format!("the disk of {} lacks acknowledged entries: {difference}", there.node);
                return broken(Law::CatalogKeepsItsWord, detail);
            }
        }
        there.run += 1;
        let run = there.run;
        match Copy::open(&there.drive, there.clocks.wall_now(now_us)) {
            Ok(copy) => there.copy = Some(copy),
            Err(error) => return broken(Law::NothingBreaks, format!("a catalog does not open: {error}")),
        }
        self.say(&format!("machine {machine} starts"));
        self.event_queue.schedule(self.random.below(2_000_000) as u64, Event::Tick { machine, run });
        Ok(())
    }

    fn stop(&mut self, machine: usize, loses_power: bool) {
        self.machines[machine].copy = None;
        if loses_power {
            self.machines[machine].drive.lose_power(&mut self.random);
        }
        self.event_queue.schedule(500_000 + self.random.below(30_000_000) as u64, Event::Start { machine });
    }

    /// Runs `work` on the copy of `machine`, by that machine's clock. `is_own` marks writes that originate there.
    /// Returns `None` if the machine is not running.
    fn with<T>(
        &mut self,
        machine: usize,
        is_own: bool,
        work: impl AsyncFnOnce(&mut Copy) -> Result<T, Error>,
    ) -> Result<Option<Result<T, Error>>, Violation> {
        let now_us = self.event_queue.now_us();
        let there = &mut self.machines[machine];
        let Some(copy) = &mut there.copy else { return Ok(None) };
        let mut before = there.drive.kept();
        copy.watch.set(there.clocks.wall_now(now_us));
        let result = self.runtime.block_on(work(copy));
        let (node, drive) = (there.node, there.drive.clone());
        // The others no longer accept entries from a removed node, so its writes may be lost.
        let is_operation = is_own && result.is_ok() && !there.is_removed;
        for change in drive.take_fresh() {
            let put = change.put.iter().map(|(key, entry)| format!("{key:?} {:?}", entry.stamp));
            let put: Vec<String> = put.collect();
            self.say(&format!("{node} writes {put:?}, removes {:?}", change.remove));
            self.judge.changed(node, &before, &change, is_own)?;
            before.apply(&change);
            if is_operation {
                self.judge.told(node, &change);
            }
        }
        if drive.is_off() {
            self.say(&format!("machine {machine} loses its power in a write"));
            self.judge.count(crate::message::Situation::CatalogPowerLostInWrite);
            self.machines[machine].wrote_own = is_own;
            self.stop(machine, true);
        }
        Ok(Some(result))
    }

    fn tick(&mut self, machine: usize, run: u64) -> Result<(), Violation> {
        if self.machines[machine].run != run || self.machines[machine].copy.is_none() {
            return Ok(());
        }
        let is_late = self.event_queue.now_us() > self.until_us + LATE_AFTER_US;
        let every_us = if is_late { LATE_TICK_US } else { TICK_US };
        self.event_queue.schedule(every_us + self.random.below(100_000) as u64, Event::Tick { machine, run });
        self.machines[machine].drive.sync();
        let site = self.machines[machine].site;
        self.with(machine, false, async |copy| copy.catalog.remove_old_deletions().await)?;
        self.tell(machine)?;
        self.meet_within(machine, site)?;
        if self.machines[machine].leads && !self.machines[machine].is_removed {
            self.say_who_is_removed(machine, site)?;
            self.meet_between(machine, site)?;
        }
        Ok(())
    }

    /// The leader adds the removed nodes of its site to the catalog.
    fn say_who_is_removed(&mut self, machine: usize, site: usize) -> Result<(), Violation> {
        let keys = self.sites[site].removed.iter();
        let keys: Vec<_> =
            keys.map(|node| CatalogKey::RevokedNode(self.sites[site].name.clone(), None, *node)).collect();
        if keys.is_empty() {
            return Ok(());
        }
        let signed = keys.into_iter().map(|key| (key.clone(), signature(&key))).collect();
        self.with(machine, true, async move |copy| copy.catalog.revoke(signed).await)?;
        Ok(())
    }

    // ---- judging

    /// The common content of all members, if they agree.
    fn agreed(&self) -> Option<Kept> {
        let mut members = self.machines.iter().filter(|machine| !machine.is_removed);
        let first = members.next()?.drive.kept();
        let all_told = self.sites.iter().all(|site| {
            let key = |node: &NodeId| CatalogKey::RevokedNode(site.name.clone(), None, *node);
            site.removed.iter().all(|node| first.entries.contains_key(&key(node)))
        });
        let is_same = |machine: &Machine| machine.copy.is_some() && machine.drive.kept() == first;
        (all_told && members.all(is_same)).then_some(first)
    }

    fn not_well(&self) -> Result<(), Violation> {
        let all: Vec<Kept> = self.machines.iter().map(|machine| machine.drive.kept()).collect();
        let describe = |machine: &Machine| {
            let kept = machine.drive.kept();
            let is_shared = |key: &CatalogKey| all.iter().all(|other| other.entries.get(key) == kept.entries.get(key));
            let alone = kept.entries.iter().filter(|(key, _)| !is_shared(key));
            let alone: Vec<_> = alone.map(|(key, entry)| (key, entry.stamp)).collect();
            let (node, site, is_removed) = (machine.node, machine.site, machine.is_removed);
            format!("{node} of site {site} (removed {is_removed}) differs from others in: {alone:?}")
        };
        let machines: Vec<String> = self.machines.iter().map(describe).collect();
        let detail = format!("copies of the catalog do not agree: {machines:#?}");
        broken(Law::Promise(fleet_core::invariant::Invariant::HealingIsAutomatic), detail)
    }
}
