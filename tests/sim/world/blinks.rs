//! Simulations in which only leaders die: no job on another robot may be restarted (guarantee 8).

use fleet_core::invariant::Invariant;
use fleet_core::timing::Timing;
use fleet_sim::Random;

use super::{Event, World};
use crate::clients::Clients;
use crate::faults::Plan;
use crate::judge::{Law, Violation, broken};
use crate::workflows::Interpreter;

/// Duration of the faults, microseconds.
const LASTS_US: u64 = 45_000_000;
/// How long the end of a robot's own process may explain a lost job, microseconds: until the robot returns or its lease
/// expires.
const OWN_END_US: u64 = 12_000_000;
/// Most jobs of such a simulation.
const JOBS_MAX: usize = 80;

impl World {
    /// A world in which only leaders die, with one site of three or five voters.
    pub(crate) fn blinks(seed: u64, interpreter: Interpreter) -> Self {
        let plan = Plan::of_blinks(LASTS_US);
        let mut world = Self::empty(Random::new(seed), plan, Timing::LAN, None, interpreter);
        let count = *world.random.pick(&[3, 3, 4, 5]).unwrap_or(&3);
        world.found(count);
        let places = world.sites.iter().map(|site| (site.peer.clone(), site.machines.clone()));
        world.clients = Clients::new(true, JOBS_MAX, places.collect());
        world.clients.only_submits = true;
        world.checks_blinks = true;
        world.event_queue.schedule(8_000_000, Event::Fault);
        world.event_queue.schedule(4_000_000, Event::Operation);
        world
    }

    /// Checks that robots lose jobs only after their own process ended.
    pub(super) fn check_blinks(&mut self, site: usize) -> Result<(), Violation> {
        let now_us = self.event_queue.now_us();
        for (job, node) in std::mem::take(&mut self.sites[site].judge.lost) {
            let has_ended = self.ended_at_us.get(&node).is_some_and(|at_us| now_us - at_us < OWN_END_US);
            if self.checks_blinks && !has_ended {
                let detail = format!("job {job} was taken from {node} as lost, but its process has not ended");
                return broken(Law::Promise(Invariant::LeaderFailoverRestartsNothing), detail);
            }
        }
        Ok(())
    }
}
