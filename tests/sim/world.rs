//! The simulated world: machines with clocks and disks, their network, clients, faults, and the judge. One seed
//! determines all events.

mod belonging;
mod blinks;
mod founding;
mod judging;
mod large_site;
mod long_cut;
mod running;
mod telling;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use fleet_core::timing::Timing;
use fleet_core::{JobId, NodeId};
use fleet_model::command::Action;
use fleet_model::moves::record::PeerSite;
use fleet_sim::{Clocks, Disk, EventLog, EventQueue, Network, NetworkConditions, Random};

use crate::bugs::PlantedBug;
use crate::clients::Clients;
use crate::consensus::DiskRecord;
use crate::faults::Plan;
use crate::judge::{Judge, Law, Violation, broken};
use crate::message::{Alarm, Fact, Message, Out, Situation, Told};
use crate::node::Process;
use crate::schedules;
use crate::workflows::Interpreter;

pub(crate) use large_site::Trouble;
pub(crate) use long_cut::LongCut;

/// Most jobs of one simulation.
const JOBS_MAX: usize = 40;
/// Number of events between two checks whether everything has recovered.
const STEPS_PER_LOOK: u64 = 20;

/// An event.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    Deliver {
        machine: usize,
        node: Option<NodeId>,
        message: Message,
    },
    Wake {
        machine: usize,
        run: u64,
        alarm: Alarm,
    },
    Start {
        machine: usize,
    },
    /// A machine loses power and is restarted.
    PowerCut {
        machine: usize,
    },
    Resume {
        machine: usize,
    },
    Gossip {
        machine: usize,
    },
    Fault,
    /// An unstable link between sites changes.
    Flap,
    RoomAgain {
        machine: usize,
    },
    Told {
        number: u64,
        told: Told,
    },
    Operation,
    /// Clients resume everything that they paused.
    Undo,
    Try {
        number: u64,
    },
}

/// A site of the world.
pub(crate) struct Site {
    pub(crate) peer: PeerSite,
    pub(crate) machines: Range<usize>,
    pub(crate) judge: Judge,
}

/// A machine.
pub(crate) struct Machine {
    /// The number of its site.
    pub(crate) site: usize,
    pub(crate) node: NodeId,
    /// The generation of its node; each wipe creates a new one.
    generation: u64,
    pub(crate) clocks: Clocks,
    pub(crate) disk: Disk<DiskRecord>,
    pub(crate) process: Option<Process>,
    run: u64,
    boot: u64,
    pub(crate) is_paused: bool,
    backlog: Vec<Event>,
    pub(crate) disk_stall_us: u64,
    /// The end of the time in which its robot's reports are delayed.
    pub(crate) reports_late_until_us: u64,
    /// The node that this one replaces, until it is a member.
    replaces: Option<NodeId>,
    /// The last applied entry before its process ended.
    reached: u64,
    /// The number of its messages to other nodes of its site.
    pub(crate) sent: u64,
}

/// The world.
pub(crate) struct World {
    pub(crate) random: Random,
    pub(crate) event_queue: EventQueue<Event>,
    pub(crate) network: Network,
    pub(crate) sites: Vec<Site>,
    pub(crate) machines: Vec<Machine>,
    pub(crate) plan: Plan,
    pub(crate) clients: Clients,
    /// The site of each job's assignments.
    assigned_at: BTreeMap<JobId, usize>,
    pub(crate) log: EventLog,
    pub(crate) is_healed: bool,
    /// The end of the time in which letters between the sites are delayed and repeated.
    pub(crate) letters_late_until_us: u64,
    pub(crate) permanent_losses: usize,
    timing: Timing,
    pub(crate) bug: Option<PlantedBug>,
    /// Situations that occurred in the later parts of this seed.
    pub(crate) seen_later: BTreeMap<Situation, u64>,
    runs: u64,
    interpreter: Interpreter,
    out: Vec<Out>,
    facts: Vec<(usize, Fact)>,
    /// Whether only leaders die, so that no other robot may lose a job.
    pub(crate) checks_blinks: bool,
    /// When each node's process last ended, microseconds.
    ended_at_us: BTreeMap<NodeId, u64>,
    /// The result of a long cut, if the simulation has one.
    pub(crate) long_cut: Option<LongCut>,
    pub(crate) without_copy: large_site::NodesWithoutCopy,
    /// The machines whose robots had the right to a job after their last step. Time alone gives no right.
    entitled: BTreeSet<usize>,
}

fn fair_weather() -> NetworkConditions {
    NetworkConditions { fast_us: 3_000, slow_us: 30_000, slow_percent: 5, ..NetworkConditions::default() }
}

impl World {
    /// The world of `seed` before the first event.
    pub(crate) fn new(seed: u64, bug: Option<PlantedBug>, interpreter: Interpreter) -> Self {
        let mut random = Random::new(seed);
        let plan = Plan::draw(&mut random);
        let count = *random.pick(&[1, 2, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 5]).unwrap_or(&3);
        let may_wait = plan.wall_wrong_ms < 10_000;
        let mut world = Self::empty(random, plan, Timing::LAN, bug, interpreter);
        world.found(count);
        if world.random.chance(50) {
            let count = *world.random.pick(&[1, 2, 3]).unwrap_or(&1);
            world.found(count);
        }
        let places = world.sites.iter().map(|site| (site.peer.clone(), site.machines.clone()));
        world.clients = Clients::new(may_wait, JOBS_MAX, places.collect());
        for site in 0..world.sites.len() {
            let create = schedules::create(world.sites[site].peer.site.clone());
            let number = world.clients.begin_change(&mut world.random, site, create);
            world.event_queue.schedule(3_000_000, Event::Try { number });
        }
        world.event_queue.schedule(2_000_000, Event::Fault);
        world.event_queue.schedule(1_000_000, Event::Operation);
        world
    }

    /// A world without sites.
    fn empty(random: Random, plan: Plan, timing: Timing, bug: Option<PlantedBug>, interpreter: Interpreter) -> Self {
        Self {
            random,
            event_queue: EventQueue::default(),
            network: Network::with_conditions(fair_weather()),
            sites: Vec::new(),
            machines: Vec::new(),
            plan,
            clients: Clients::default(),
            assigned_at: BTreeMap::new(),
            log: EventLog::default(),
            is_healed: false,
            letters_late_until_us: 0,
            permanent_losses: 0,
            timing,
            bug,
            seen_later: BTreeMap::new(),
            runs: 0,
            interpreter,
            out: Vec::new(),
            facts: Vec::new(),
            checks_blinks: false,
            ended_at_us: BTreeMap::new(),
            long_cut: None,
            without_copy: large_site::NodesWithoutCopy::default(),
            entitled: BTreeSet::new(),
        }
    }

    /// Runs all events until everything has recovered from the faults.
    pub(crate) fn run(&mut self) -> Result<(), Violation> {
        let until_us = self.plan.until_us;
        let (mut healed_at_us, mut steps) = (None, 0_u64);
        while let Some(event) = self.event_queue.next_event() {
            let now_us = self.event_queue.now_us();
            if healed_at_us.is_none() && now_us >= until_us {
                healed_at_us = Some(now_us);
                self.check_long_cut()?;
                self.heal();
            }
            self.happen(event)?;
            self.settle()?;
            if let Some(at_us) = healed_at_us {
                steps += 1;
                if steps % STEPS_PER_LOOK == 0 && self.is_well() {
                    return self.check_end();
                }
                if now_us > at_us + self.plan.heal_bound_us {
                    return self.not_well();
                }
            }
        }
        broken(Law::NothingBreaks, "there are no more events".to_owned())
    }

    fn happen(&mut self, event: Event) -> Result<(), Violation> {
        self.note(&event);
        match event {
            Event::Deliver { machine, node, message } => self.deliver(machine, node, message),
            Event::Wake { machine, run, alarm } => self.wake(machine, run, alarm),
            Event::Start { machine } => self.start(machine),
            Event::PowerCut { machine } => self.lose_power(machine),
            Event::Resume { machine } => self.resume(machine),
            Event::Gossip { machine } => self.gossip(machine),
            Event::Fault => self.fault(),
            Event::Flap => self.flap(),
            Event::RoomAgain { machine } => {
                self.machines[machine].disk.is_full = false;
                self.machines[machine].disk_stall_us = 0;
            }
            Event::Told { number, told } => {
                let (sites, machines) = (&self.sites, &self.machines);
                let machine_of = |node: NodeId| machines.iter().position(|machine| machine.node == node);
                if let Some(request) = self.clients.told(sites, number, &told, machine_of)? {
                    self.send_operation(number, request);
                }
            }
            Event::Operation => self.start_operation(),
            Event::Undo => self.undo_operations(),
            Event::Try { number } => self.try_operation(number),
        }
        Ok(())
    }

    fn start_operation(&mut self) {
        if self.is_healed {
            return;
        }
        let Some(pause_us) = self.pause_of_operations_us() else { return };
        self.event_queue.schedule(pause_us, Event::Operation);
        let nodes: Vec<(usize, NodeId)> = self.machines.iter().map(|machine| (machine.site, machine.node)).collect();
        if let Some(number) = self.clients.start_operation(&mut self.random, &nodes) {
            self.try_operation(number);
        }
    }

    pub(crate) fn try_operation(&mut self, number: u64) {
        let Some(request) = self.clients.try_again(&mut self.random, number) else { return };
        self.event_queue.schedule(400_000 + self.random.below(600_000) as u64, Event::Try { number });
        self.send_operation(number, request);
    }

    fn send_operation(&mut self, number: u64, request: crate::clients::Request) {
        let crate::clients::Request { operation, machine, .. } = request;
        for delay_us in self.network.delays_us(&mut self.random, self.machines.len(), machine) {
            let message = Message::Operation { number, operation: operation.clone() };
            self.event_queue.schedule(delay_us, Event::Deliver { machine, node: None, message });
        }
    }

    /// Heals clients and machines after the faults.
    fn heal(&mut self) {
        self.say("the faults are over");
        self.is_healed = true;
        self.network = Network::with_conditions(fair_weather());
        for machine in 0..self.machines.len() {
            let there = &mut self.machines[machine];
            there.clocks.wall_ahead_ms = 0;
            (there.disk.is_full, there.disk_stall_us) = (false, 0);
            self.resume(machine);
            self.event_queue.schedule(100_000, Event::Start { machine });
        }
        self.clients.give_up_stops();
        // Repeated, because a stop may still be in progress.
        self.event_queue.schedule(3_000_000, Event::Undo);
        self.event_queue.schedule(9_000_000, Event::Undo);
    }

    /// Resumes everything that clients stopped.
    fn undo_operations(&mut self) {
        let nodes = self.machines[self.without_copy.count..]
            .iter()
            .map(|machine| (machine.site, Action::UndrainNode { node: machine.node }));
        let mut changes: Vec<(usize, Action)> = nodes.collect();
        changes.extend((0..self.sites.len()).map(|site| (site, schedules::delete())));
        changes.extend(self.clients.resumes());
        for (site, action) in changes {
            let number = self.clients.begin_change(&mut self.random, site, action);
            self.try_operation(number);
        }
    }

    /// The output of workflow `number`; `None` if several outputs are correct.
    pub(crate) fn expected(&self, number: usize) -> Option<&serde_json::Value> {
        self.interpreter.expected(number)
    }
}
