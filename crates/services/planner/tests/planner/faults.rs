//! Random histories of deployments, changes of the load, partitions and elections.

use std::collections::BTreeMap;

use fleet_planner::Phase;
use fleet_planner::autoscale::Load;
use fleet_service_spec::host::Health;
use fleet_service_spec::{Declared, Scaling, ScalingRule};

use crate::rollouts::running;
use crate::site::{Site, name, node, service};

const SEEDS: u64 = 40;
const COOLDOWN_MS: u64 = 20_000;

/// Mistakes that the leader or a node could make. The histories must find each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// A node extends the lease of its exclusive replica without a reply of the leader.
    LeaseWithoutLeader,
    /// After the site has become less patient, the leader waits only for a lease of the new length.
    LongerLeasesForgotten,
    /// A node confirms a drain as soon as it has the new routes.
    DrainIgnoresRequests,
    /// A new leader does not know when the previous one has scaled.
    CooldownInMemory,
}

/// The kinds of services.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    Plain,
    StopsFirst,
    Global,
    Exclusive,
    /// An exclusive service of a site whose patience changes.
    Patient,
    Scaled,
}

impl Shape {
    fn is_exclusive(self) -> bool {
        matches!(self, Self::Exclusive | Self::Patient)
    }
}

fn version(shape: Shape, command: &str) -> Declared {
    let mut declared = service("web", command, if shape.is_exclusive() { 1 } else { 4 });
    declared.spec.update.stops_first = (shape == Shape::StopsFirst).then_some(true);
    // Every request of the model ends within this time.
    declared.spec.update.drain_ms = Some(30_000);
    (declared.spec.placement.is_global, declared.spec.is_exclusive) = (shape == Shape::Global, shape.is_exclusive());
    if shape == Shape::Scaled {
        let rule = ScalingRule::Thresholds { up: 85.0, down: 30.0, up_step: 2, down_step: 1 };
        (declared.replicas, declared.scaling) =
            (None, Some(Scaling { min: 2, max: 9, cooldown_ms: COOLDOWN_MS, rule }));
    }
    declared
}

/// Runs a site, and checks its promises after each tick.
struct Judge {
    site: Site,
    shape: Shape,
    /// The number of replicas, and the time of its last change.
    scaled: (u32, u64),
}

impl Judge {
    fn run(&mut self, seconds: u64) -> Result<(), String> {
        for tick in 0..seconds * 4 {
            // Each balancer has requests that take up to a second.
            for machine in self.site.machines.values_mut().filter(|_| tick % 4 == 0) {
                let backends = machine.orders.routes.listeners.values().flatten().flat_map(|route| &route.backends);
                machine.busy = backends.map(|backend| backend.replica).filter(|_| !machine.is_cut_off).collect();
            }
            let before: BTreeMap<_, _> = self.site.get("web").replicas.iter().map(|one| (one.id, one.phase)).collect();
            self.site.tick();
            let (site, web) = (&self.site, self.site.get("web"));
            let has_stopped = |one: &&fleet_planner::Replica| {
                one.phase == Phase::Stop && one.health == Health::Healthy && before.get(&one.id) != Some(&Phase::Stop)
            };
            for replica in web.replicas.iter().filter(has_stopped) {
                if site.machines.values().any(|machine| !machine.is_cut_off && machine.busy.contains(&replica.id)) {
                    return Err("a replica stops during a request".to_owned());
                }
            }
            if self.shape.is_exclusive() && site.processes() > 1 {
                return Err("an exclusive service runs twice".to_owned());
            }
            if web.count != self.scaled.0 {
                if site.world.now.0 < self.scaled.1 + COOLDOWN_MS {
                    return Err("the number changes during the cooldown".to_owned());
                }
                self.scaled = (web.count, site.world.now.0);
            }
        }
        Ok(())
    }
}

/// After the history of `seed`, all replicas must have one version.
fn history(shape: Shape, seed: u64, bug: Option<Bug>) -> Result<(), String> {
    let mut random = seed;
    let mut below = |limit: u64| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (random >> 33) % limit
    };
    let mut site = running(&version(shape, "first"));
    site.bug = bug;
    let mut judge = Judge { scaled: (site.get("web").count, 0), site, shape };
    for turn in 0..20 {
        let site = &mut judge.site;
        if shape == Shape::Patient && below(3) == 0 {
            site.world.patience = [1, 5][below(2) as usize];
        }
        match below(7) {
            0 => drop(site.deploy(&[version(shape, &format!("version {turn}"))]).expect("it fits")),
            1 => drop(site.deploy(&[version(shape, "crash")]).expect("it fits")),
            2 => site.elect(),
            3 => {
                let load =
                    Load { sampled: 9, cpu: Some(below(2) as f64 * 100.0), memory: Some(0.0), ..Load::default() };
                site.world.loads.insert(name("web"), load);
            }
            _ => site.machine(node(below(3) as u8)).is_cut_off ^= true,
        }
        judge.run(below(20))?;
    }
    judge.site.machines.values_mut().for_each(|machine| machine.is_cut_off = false);
    judge.site.world.loads.clear();
    judge.run(90)?;
    // A replica may just be moving for balance, which takes less than a second.
    if judge.site.get("web").replicas.iter().any(|replica| replica.is_moving) {
        judge.run(5)?;
    }
    let (site, web) = (&judge.site, judge.site.get("web"));
    let count = site.state.wanted(web, &site.world);
    let found = (site.result("web").0, web.healthy(), site.processes(), web.stage());
    match count > 0 && found == (vec![web.current; count], count, count, None) {
        true => Ok(()),
        false => Err(format!("it ends with {found:?}: {:#?}", web.notes)),
    }
}

fn survives(shape: Shape) {
    (1..=SEEDS).for_each(|seed| assert_eq!(history(shape, seed, None), Ok(()), "seed {seed}"));
}

#[test]
fn rollouts_end_on_one_version() {
    survives(Shape::Plain);
}

#[test]
#[ignore = "slow: simulates many rollouts"]
fn rollouts_that_stop_first_end_on_one_version() {
    survives(Shape::StopsFirst);
}

#[test]
#[ignore = "slow: simulates many rollouts"]
fn global_rollouts_end_on_one_version() {
    survives(Shape::Global);
}

#[test]
fn exclusive_service_never_runs_twice() {
    survives(Shape::Exclusive);
}

#[test]
#[ignore = "slow: simulates many rollouts"]
fn exclusive_service_never_runs_twice_while_the_patience_changes() {
    survives(Shape::Patient);
}

#[test]
fn patient_site_keeps_an_exclusive_replica_on_a_silent_node_for_longer() {
    let mut site = running(&version(Shape::Exclusive, "first"));
    site.world.patience = 5;
    site.run(1, |_| {});
    let first = site.get("web").replicas[0].clone();

    site.machine(first.node).is_cut_off = true;
    site.run(49, |site| assert_eq!((site.processes(), site.get("web").healthy()), (1, 1)));
    site.run(110, |site| assert!(site.processes() <= 1));
    assert!(site.get("web").replicas.iter().any(|one| one.node != first.node && one.health == Health::Healthy));

    site.world.patience = 1;
    site.run(69, |_| {});
    assert_eq!(site.state.ledger.leases.longest, 5);
    site.run(2, |_| {});
    assert_eq!(site.state.ledger.leases.longest, 1);
}

#[test]
#[ignore = "slow: simulates many rollouts"]
fn policy_keeps_its_cooldown_during_rollouts() {
    survives(Shape::Scaled);
}

#[test]
fn each_planted_bug_is_found() {
    for (bug, shape, expected) in [
        (Bug::LeaseWithoutLeader, Shape::Exclusive, "an exclusive service runs twice"),
        (Bug::LongerLeasesForgotten, Shape::Patient, "an exclusive service runs twice"),
        (Bug::DrainIgnoresRequests, Shape::Plain, "a replica stops during a request"),
        (Bug::CooldownInMemory, Shape::Scaled, "the number changes during the cooldown"),
    ] {
        assert_eq!(
            (1..=SEEDS).find_map(|seed| history(shape, seed, Some(bug)).err()).as_deref(),
            Some(expected),
            "{bug:?}"
        );
    }
}
