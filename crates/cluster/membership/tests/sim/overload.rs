//! Gossip must not keep an overload going. Late replies cause suspicions, and suspicions cause more packets.

use std::time::Duration;

use fleet_membership::MemberState;

use super::seconds;
use super::world::{World, id};

#[test]
fn refuted_suspicion_leaves_the_identity_unchanged() {
    let mut world = World::met(5, 3);
    let before = *world.swim(1).identity();

    world.freeze(1, Duration::from_millis(700));
    world.until("it is suspected", seconds(1), |world| world.view(0).get(id(1)).unwrap().state == MemberState::Suspect);
    world.run(seconds(5));

    assert_eq!(*world.swim(1).identity(), before);
}

#[test]
#[ignore = "slow: simulates an overload"]
fn site_becomes_quiet_after_an_overload() {
    for seed in 0..3 {
        let mut world = World::met(40, seed);
        world.run(seconds(10));

        // Quiet gossip first needs four times what the machine has left, and then 40 % of it.
        world.packet_cost = Duration::from_micros(7_000);
        world.run(seconds(3));
        world.packet_cost = Duration::from_micros(700);
        world.run(seconds(40));
        println!("seed {seed}: {} false reports", world.false_downs().len());

        let before = world.packets;
        world.run(seconds(5));
        let per_node_and_second = (world.packets - before) / 200;
        assert!(per_node_and_second <= 16, "seed {seed}: {per_node_and_second}");
        assert!(world.running().all(|number| world.all_see(number, MemberState::Alive)), "seed {seed}");

        world.packet_cost = Duration::ZERO;
        world.kill(7);
        world.until("a failure is detected as fast as before", seconds(2), |world| world.all_see(7, MemberState::Down));
    }
}
