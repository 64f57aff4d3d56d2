//! The ring between sites with three nodes per site: its traffic, and how fast it recovers from a disconnect.

use std::time::Duration;

use fleet_membership::swim::Input;
use fleet_membership::{MemberState, Metadata};

use crate::sim::world::{World, id};

/// Limit for the average gossip traffic of a node between sites, sent bytes per second on the wire. It receives about
/// as much.
const BYTES_PER_SECOND_MAX: f64 = 2_000.0;

/// Limit for the node that sends most, in the minute after a site is lost.
const BYTES_PER_SECOND_CUT_MAX: f64 = 2_500.0;

const fn seconds(value: u64) -> Duration {
    Duration::from_secs(value)
}

/// Bytes per second sent by each node during `time`: the mean and the maximum.
fn rates(world: &mut World, time: Duration) -> (f64, f64) {
    let before = world.bytes_sent.clone();
    world.run(time);
    let sent = world.bytes_sent.iter().zip(before).map(|(after, before)| (after - before) as f64 / time.as_secs_f64());
    let sent: Vec<_> = sent.collect();
    (sent.iter().sum::<f64>() / sent.len() as f64, sent.iter().copied().fold(0.0, f64::max))
}

#[test]
fn traffic_between_ten_sites_is_bounded() {
    // Three of a site's five nodes gossip with other sites.
    for seed in 0..if crate::sim::large() == 300 { 5 } else { 1 } {
        let mut world = World::met_between_sites(30, seed);
        world.run(seconds(30));
        let (mean, most) = rates(&mut world, seconds(120));
        println!("ten idle sites, seed {seed}: {mean:.0} B/s per node, at most {most:.0}");
        assert!(most <= BYTES_PER_SECOND_MAX, "{most}");
        // A site is disconnected: both sides suspect each other, then try to contact each other.
        world.partition(|number| u8::from(number < 3));
        let (mean, most) = rates(&mut world, seconds(60));
        println!("one of ten sites disconnected, seed {seed}: {mean:.0} B/s per node, at most {most:.0}");
        assert!(mean <= BYTES_PER_SECOND_MAX && most <= BYTES_PER_SECOND_CUT_MAX, "{mean}, at most {most}");
    }
}

#[test]
fn two_sites_reconnect_within_five_seconds() {
    let mut worst = Duration::ZERO;
    for seed in 0..40 {
        let mut world = World::met_between_sites(6, seed);
        world.run(seconds(5) + Duration::from_millis(seed * 53));
        world.partition(|number| u8::from(number < 3));
        world.run(seconds(15));
        let gave_up = (0..6).all(|number| world.view(number).active().count() == 3);
        assert!(gave_up, "seed {seed}: both sides report each other down");
        world.partition(|_| 0);
        worst = worst.max(world.until("all members are known", seconds(5), World::all_know_all));
    }
    println!("heal of two sites after 15 s: at worst {worst:?}");
}

#[test]
fn single_node_sites_reconnect() {
    for seed in 0..20 {
        let mut world = World::met_between_sites(2, seed);
        world.partition(|number| u8::try_from(number).unwrap());
        world.run(seconds(15));
        assert!((0..2).all(|number| world.view(number).active().count() == 1), "seed {seed}");
        world.partition(|_| 0);
        world.until("they know each other", seconds(5), World::all_know_all);
    }
}

#[test]
fn restored_link_is_used_immediately() {
    let mut times = Vec::new();
    for seed in 0..20 {
        let mut world = World::met_between_sites(6, seed);
        world.partition(|number| u8::from(number < 3));
        world.run(seconds(30));
        world.partition(|_| 0);
        for number in 0..6 {
            world.input(number, Input::ContactDown);
        }
        times.push(world.until("all members are known", Duration::from_secs(2), World::all_know_all));
    }
    times.sort();
    println!("heal with a call: median {:?}, worst {:?}", times[times.len() / 2], times[times.len() - 1]);
}

#[test]
fn only_real_failures_are_reported_between_sites() {
    let mut world = World::met_between_sites(12, 4);
    world.loss = 0.02;
    world.run(seconds(600));
    assert_eq!(world.false_downs(), [""; 0]);
    world.kill(5);
    world.until("the failure is detected", seconds(20), |world| world.all_see(5, MemberState::Down));
}

#[test]
fn changed_metadata_reaches_the_other_sites() {
    let mut world = World::met_between_sites(12, 9);
    world.run(seconds(30));
    let moved = Metadata { name: "node-0".into(), grpc_address: "10.9.9.9:7000".into(), ..Metadata::default() };
    world.input(0, Input::Publish(Box::new(moved)));
    world.until("the new address is known", seconds(5), |world| {
        let address =
            |observer| world.view(observer).get(id(0)).unwrap().metadata.as_ref().unwrap().grpc_address.clone();
        world.running().all(|observer| address(observer) == "10.9.9.9:7000")
    });
}
