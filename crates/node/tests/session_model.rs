//! Model check of robot sessions, reassignment, leader change and leader restart, using the real state machines in a
//! small world. It runs random walks by seed, a bounded breadth-first search, the traces that led to the rules, and the
//! model with each rule disabled.
//!
//! Checks that no two robots ever act for the same job, and that the job runs again after all faults have ended.

mod rule;
mod traces;
mod world;

use std::collections::HashSet;

use fleet_sim::{Random, TestSize, for_each_seed};

use rule::Rule;
use world::{Step, World};

const STEPS: usize = 250;

/// A random possible next step, weighted towards interesting ones.
fn choose(world: &World, random: &mut Random) -> Step {
    let (voter, robot) = (random.below(3), random.below(2));
    let leads = world.voters[voter].leader.is_some();
    let lead = if leads { voter } else { world.hints[0] };
    match random.below(100) {
        0..=29 if !world.network.is_empty() => Step::Deliver(random.below(world.network.len())),
        30..=31 if !world.network.is_empty() => Step::Repeat(random.below(world.network.len())),
        32..=34 if !world.network.is_empty() => Step::Lose(random.below(world.network.len())),
        35..=49 => Step::Commit(lead),
        50..=63 => Step::Confirm(lead),
        64..=67 => Step::AskTakeover(lead),
        68..=72 => Step::Dispatch(lead, robot),
        73 => Step::Drain(lead),
        74..=75 => Step::Elect(voter),
        76 => Step::RestartVoter(voter),
        77 => Step::CutVoter(voter),
        78..=79 => Step::JoinVoter(voter),
        80 if random.chance(50) => Step::KillRobot(robot),
        81 if !world.robots[robot].is_up => Step::StartRobot(robot),
        82 if random.chance(50) => Step::StopRobot(robot),
        83..=84 => Step::ContinueRobot(robot),
        85 => Step::Finish(robot),
        86 if random.chance(30) => Step::Depose(voter),
        // Longer pauses where only these make a difference.
        _ if world.job.may_finish && random.chance(30) => Step::Wait([20_000, 150_000, 290_000][random.below(3)]),
        _ => Step::Wait([5, 40, 150, 400, 900][random.below(5)]),
    }
}

/// The violation found by a walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finding {
    Nothing,
    TwoActors,
    Stuck,
}

fn walk(seed: u64, without: Option<Rule>) -> Finding {
    let mut random = Random::new(seed);
    let world = World::new(without, random.chance(50) || without == Some(Rule::ClockMargin));
    walk_in(world, random)
}

/// The same for a job that may continue while disconnected.
fn walk_finishing(seed: u64, without: Option<Rule>) -> Finding {
    let mut random = Random::new(seed);
    walk_in(World::finishing(without, random.chance(50)), random)
}

/// The same for a job with steps that do not run again.
fn walk_steps(seed: u64, without: Option<Rule>) -> Finding {
    let mut random = Random::new(seed);
    let world = World::with_steps(without, random.chance(50));
    walk_with(world, random, |world, random| match random.below(100) {
        0..=9 => Step::Record(random.below(2)),
        _ => choose(world, random),
    })
}

/// The same at a site whose patience changes.
fn walk_patient(seed: u64) -> Finding {
    let mut random = Random::new(seed);
    let world = if random.chance(25) { World::finishing(None, true) } else { World::new(None, random.chance(50)) };
    walk_with(world, random, |world, random| match random.below(100) {
        0..=3 => Step::SetPatience(world.hints[0], [1, 1, 2, 3][random.below(4)]),
        4..=5 => Step::Wait(1_900),
        _ => choose(world, random),
    })
}

fn walk_in(world: World, random: Random) -> Finding {
    walk_with(world, random, choose)
}

fn walk_with(mut world: World, mut random: Random, choose: fn(&World, &mut Random) -> Step) -> Finding {
    for _ in 0..STEPS {
        let step = choose(&world, &mut random);
        world.step(step);
        if world.actors().len() > 1 {
            return Finding::TwoActors;
        }
    }
    heal(world)
}

/// All faults have ended: within 15 seconds the job must be held by one active robot in the session of its claim.
fn heal(mut world: World) -> Finding {
    for voter in &mut world.voters {
        voter.is_cut = false;
    }
    for index in 0..2 {
        world.step(Step::ContinueRobot(index));
        if !world.robots[index].is_up {
            world.step(Step::StartRobot(index));
        }
    }
    for _ in 0..300 {
        while !world.network.is_empty() {
            world.step(Step::Deliver(0));
            if world.actors().len() > 1 {
                return Finding::TwoActors;
            }
        }
        for robot in 0..2 {
            let session = &world.robots[robot].session;
            if session.held().any(|held_job| world.robots[robot].finished == Some(held_job.fence)) {
                world.step(Step::Finish(robot));
            }
        }
        work_of_leaders(&mut world);
        world.step(Step::Wait(50));
        if world.actors().len() > 1 {
            return Finding::TwoActors;
        }
        if is_worked_on(&world) {
            return Finding::Nothing;
        }
    }
    Finding::Stuck
}

/// Whether an active robot holds the job under the committed claim.
fn is_worked_on(world: &World) -> bool {
    world.job.claim.filter(|claim| !claim.is_stopping).is_some_and(|claim| {
        world.actors().iter().any(|robot| {
            let session = &world.robots[*robot].session;
            session.session() == Some(claim.session) && session.held().any(|held_job| held_job.fence == claim.fence)
        })
    })
}

fn work_of_leaders(world: &mut World) {
    let highest = world.voters.iter().map(|voter| voter.promised).max().unwrap_or_default();
    let is_led = |world: &World| {
        world.voters.iter().any(|voter| voter.leader.as_ref().is_some_and(|leader| leader.term == highest))
    };
    for index in 0..3 {
        if world.voters[index].leader.as_ref().is_some_and(|leader| leader.term < highest) {
            world.step(Step::Depose(index));
        }
        if !is_led(world) {
            world.step(Step::Elect(index));
        }
    }
    for index in 0..3 {
        let Some(leader) = &world.voters[index].leader else { continue };
        let asks = !leader.is_takeover_known;
        world.hints = [index, index];
        world.step(Step::Commit(index));
        if asks {
            world.step(Step::AskTakeover(index));
        }
        world.step(Step::Confirm(index));
        world.step(Step::Dispatch(index, 0));
        world.step(Step::Dispatch(index, 1));
    }
}

#[test]
fn random_walks_find_no_violation() {
    for_each_seed(TestSize::from_env().choose(3_000, 40_000, 2_000_000), |seed| {
        assert_eq!(walk(seed, None), Finding::Nothing);
    });
}

#[test]
fn random_walks_with_on_disconnect_finish_find_no_violation() {
    for_each_seed(TestSize::from_env().choose(3_000, 40_000, 2_000_000), |seed| {
        assert_eq!(walk_finishing(seed, None), Finding::Nothing);
    });
}

#[test]
fn random_walks_with_open_steps_find_no_violation() {
    for_each_seed(TestSize::from_env().choose(3_000, 40_000, 2_000_000), |seed| {
        assert_eq!(walk_steps(seed, None), Finding::Nothing);
    });
}

#[test]
fn random_walks_with_changing_patience_find_no_violation() {
    for_each_seed(TestSize::from_env().choose(3_000, 40_000, 2_000_000), |seed| {
        assert_eq!(walk_patient(seed), Finding::Nothing);
    });
}

/// The first violation in `count` walks with `rule` disabled.
fn first_finding(walk: impl Fn(u64, Option<Rule>) -> Finding, rule: Rule, count: u64) -> Option<(u64, Finding)> {
    (0..count).map(|seed| (seed, walk(seed, Some(rule)))).find(|(_, finding)| *finding != Finding::Nothing)
}

#[test]
fn each_disabled_rule_causes_a_violation() {
    let budget = TestSize::from_env().choose(4_000, 60_000, 600_000);
    let mut missed = Vec::new();
    let base = Rule::CAUGHT.into_iter().map(|rule| (rule, first_finding(walk, rule, budget)));
    let finishing = Rule::FINISHING_CAUGHT.into_iter().map(|rule| (rule, first_finding(walk_finishing, rule, budget)));
    let steps = Rule::STEPS_CAUGHT.into_iter().map(|rule| (rule, first_finding(walk_steps, rule, budget)));
    for (rule, found) in base.chain(finishing).chain(steps) {
        match found {
            Some((seed, finding)) => println!("without {rule:?}: {finding:?} with seed {seed}"),
            None => missed.push(rule),
        }
    }
    assert!(missed.is_empty(), "disabled without a violation: {missed:?}");
}

#[test]
fn redundant_rules_can_be_disabled() {
    let count = TestSize::from_env().choose(150, 3_000, 100_000);
    for rule in Rule::REDUNDANT {
        assert_eq!(first_finding(walk, rule, count), None, "without {rule:?}");
    }
    for rule in Rule::FINISHING_REDUNDANT {
        assert_eq!(first_finding(walk_finishing, rule, count), None, "without {rule:?}");
    }
}

#[test]
fn breadth_first_search_finds_no_violation() {
    let depth = TestSize::from_env().choose(5, 5, 6);
    let mut start = World::new(None, false);
    for step in [Step::Wait(5), Step::Deliver(0), Step::Deliver(0), Step::Confirm(0), Step::Confirm(0)] {
        start.step(step);
    }
    start.step(Step::Dispatch(0, 0));
    let mut seen = HashSet::new();
    let mut frontier = vec![start];
    for _ in 0..depth {
        let mut next = Vec::new();
        for world in &frontier {
            for step in successors(world) {
                let mut world = world.clone();
                world.step(step);
                assert!(world.actors().len() < 2, "two actors after {step:?}: {world:#?}");
                if seen.insert(fingerprint(&world)) {
                    next.push(world);
                }
            }
        }
        frontier = next;
    }
    println!("{} states to depth {depth}", seen.len());
}

fn fingerprint(world: &World) -> u64 {
    use std::hash::{DefaultHasher, Hash, Hasher};
    let mut hasher = DefaultHasher::new();
    world.hash(&mut hasher);
    hasher.finish()
}

fn successors(world: &World) -> Vec<Step> {
    let mut steps = vec![Step::Wait(700), Step::Wait(1_400)];
    for index in 0..world.network.len().min(4) {
        steps.extend([Step::Deliver(index), Step::Repeat(index)]);
    }
    for (voter, state) in world.voters.iter().enumerate() {
        steps.push(Step::Elect(voter));
        if state.leader.is_some() {
            steps.extend([Step::Commit(voter), Step::Confirm(voter), Step::AskTakeover(voter), Step::Drain(voter)]);
            steps.extend([Step::RestartVoter(voter), Step::Dispatch(voter, 0), Step::Dispatch(voter, 1)]);
        }
    }
    for (robot, state) in world.robots.iter().enumerate() {
        steps.push(if state.is_up { Step::KillRobot(robot) } else { Step::StartRobot(robot) });
    }
    steps
}
