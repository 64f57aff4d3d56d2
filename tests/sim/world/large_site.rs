//! One site with many nodes without a copy of the log. They have the first machines, so placement prefers their robots.
//!
//! Such a node learns its leader from syncs. It has no excerpt here, and reads the store of that leader instead.

use std::collections::BTreeMap;

use fleet_core::timing::Timing;
use fleet_replication::EXCERPT_SYNC_EVERY;
use fleet_replication::autopilot::COPIES;
use fleet_sim::{Disk, Random};

use super::{Event, World};
use crate::clients::Clients;
use crate::faults::{Fault, Plan};
use crate::message::Message;
use crate::workflows::Interpreter;

/// The end of the faults, microseconds.
const LASTS_US: u64 = 24_000_000;
/// Most jobs of such a simulation.
const JOBS_MAX: usize = 80;

/// What the site has to survive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Only leaders die, so no robot without a copy may lose a job.
    Elections,
    Partitions,
}

/// The nodes without a copy.
#[derive(Debug, Default)]
pub(crate) struct NodesWithoutCopy {
    pub(crate) count: usize,
    /// When the leader of each term syncs them next, microseconds.
    due_at_us: BTreeMap<u64, u64>,
}

impl World {
    /// A world with one site of `nodes` nodes.
    pub(crate) fn large_site(seed: u64, nodes: usize, trouble: Trouble, interpreter: Interpreter) -> Self {
        let plan = match trouble {
            Trouble::Elections => Plan::of_kinds(vec![Fault::KillLeader], LASTS_US),
            Trouble::Partitions => {
                Plan::of_kinds(vec![Fault::Split, Fault::Split, Fault::Isolate, Fault::RestoreWays], LASTS_US)
            }
        };
        let mut world = Self::empty(Random::new(seed), plan, Timing::LAN, None, interpreter);
        world.without_copy.count = nodes.saturating_sub(COPIES);
        for _ in 0..world.without_copy.count {
            world.add_machine(0, Disk::default());
        }
        world.found(COPIES);

        let places = world.sites.iter().map(|site| (site.peer.clone(), site.machines.clone()));
        world.clients = Clients::new(true, JOBS_MAX, places.collect());
        world.clients.only_submits = true;
        world.checks_blinks = trouble == Trouble::Elections;
        world.event_queue.schedule(7_000_000, Event::Fault);
        world.event_queue.schedule(4_000_000, Event::Operation);
        world
    }

    /// Sends the syncs of `machine`, if it leads and they are due.
    pub(super) fn sync_if_due(&mut self, machine: usize) {
        let Some(process) = &self.machines[machine].process else { return };
        let Some(term) = process.group.serving else { return };
        let due_at_us = self.without_copy.due_at_us.entry(term).or_default();
        if self.event_queue.now_us() < *due_at_us {
            return;
        }
        *due_at_us = self.event_queue.now_us() + EXCERPT_SYNC_EVERY.as_micros() as u64;

        let sync = Message::ExcerptSync { leader: process.group.node, term, store: process.group.store.clone() };
        for listener in 0..self.without_copy.count {
            self.send(machine, self.machines[listener].node, sync.clone());
        }
    }
}
