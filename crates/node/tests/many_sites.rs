//! Simulated fleets of up to 1,000 sites: they agree on hubs, stay connected through faults, and are quiet.

#![expect(clippy::unwrap_used, reason = "a test may")]

mod world;

use std::ops::Range;

use fleet_node::site_link::HUBS;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use self::world::World;

fn size() -> usize {
    match std::env::var("FLEET_TEST_SIZE").as_deref() {
        Ok("long") => 1_000,
        Ok("ci") => 60,
        _ => 30,
    }
}

/// Waits until the ordinary sites of `part` link to exactly these `hubs`, and each site knows all of `part` to be alive.
fn settle(world: &mut World, part: &Range<usize>, hubs: &[usize]) -> u64 {
    world.until(&format!("the hubs {hubs:?}"), 3_600, |world| {
        let uses_hubs = |site: usize| hubs.contains(&site) || world.sites[site].links.keys().eq(hubs);
        let sees_all = |site: usize| {
            let mut others = world.sites[site].facts.values().enumerate().filter(|(other, _)| *other != site);
            others.all(|(other, facts)| (facts.is_neighbour || facts.seen_by.is_some()) == part.contains(&other))
        };
        part.clone().all(uses_hubs) && part.clone().all(sees_all)
    })
}

/// Deploys at the last site of `part`, and returns the seconds until all of them have it.
fn deploy(world: &mut World, part: &Range<usize>, seconds_max: u64) -> u64 {
    let catalog = world.sites.iter().map(|site| site.catalog).max().unwrap() + 1;
    world.sites[part.end - 1].catalog = catalog;
    world.until("a deployment", seconds_max, |world| {
        world.sites[part.clone()].iter().all(|site| site.catalog == catalog)
    })
}

/// The messages per second of each site in ten idle minutes.
fn idle_rates(world: &mut World) -> Vec<f64> {
    world.sites.iter_mut().for_each(|site| site.sent = 0);
    (0..600).for_each(|_| world.step());
    world.sites.iter().map(|site| site.sent as f64 / 600.0).collect()
}

#[test]
fn fleet_finds_its_hubs_again_after_elections_and_a_partition() {
    let all = 0..size();
    let mut world = World::new(all.end, 1, Box::new(|_, _| true));
    println!("{} sites have their hubs after {} s", all.end, settle(&mut world, &all, &[0, 1, 2]));
    println!("a deployment takes {} s", deploy(&mut world, &all, 30));
    let rates = idle_rates(&mut world);
    let ordinary = rates[HUBS..].iter().copied().fold(0.0, f64::max);
    println!("messages per second: {:.2} of a hub, at most {ordinary:.2} of another site", rates[0]);
    assert!(ordinary < 0.15, "{ordinary}");

    (0..HUBS).chain(all.clone().step_by(10)).for_each(|site| world.elect(site));
    println!("during elections at all hubs, it takes {} s", deploy(&mut world, &all, 60));
    settle(&mut world, &all, &[0, 1, 2]);

    let half = all.end / 2;
    world.reach = Box::new(move |from, to| (from < half) == (to < half));
    println!("in the half that has lost all hubs, it takes {} s", deploy(&mut world, &(half..all.end), 600));
    println!("that half has new hubs {} s later", settle(&mut world, &(half..all.end), &[half, half + 1, half + 2]));
    settle(&mut world, &(0..half), &[0, 1, 2]);

    world.reach = Box::new(|_, _| true);
    println!("after the repair, it takes {} s", deploy(&mut world, &all, 60));
    settle(&mut world, &all, &[0, 1, 2]);
}

#[test]
fn shops_that_only_dial_out_find_a_young_data_centre() {
    let all = 0..size();
    let young = all.end - 2;
    let mut world = World::new(all.end, 2, Box::new(move |_, to| to == 0 || to == young));
    println!("the shops have found both after {} s", settle(&mut world, &all, &[0, young]));

    world.reach = Box::new(move |from, to| from != 0 && to == young);
    deploy(&mut world, &(1..all.end), 30);
    settle(&mut world, &(1..all.end), &[young]);
}

#[test]
fn first_site_links_to_plants_that_cannot_dial() {
    let mut world = World::new(30, 3, Box::new(|from, _| from == 0));
    settle(&mut world, &(0..30), &[0]);
    deploy(&mut world, &(0..30), 5);
}

#[test]
fn any_fleet_that_can_be_connected_stays_connected() {
    const COUNT: usize = 12;
    for seed in 0..size().min(200) as u64 / 5 {
        // A random tree, with further random routes.
        let mut random = StdRng::seed_from_u64(seed);
        let density = random.random_range(0.0..0.5);
        let mut routes = [[(); COUNT]; COUNT].map(|row| row.map(|()| random.random_bool(density)));
        for site in 1..COUNT {
            let other = random.random_range(0..site);
            let (from, to) = if random.random() { (site, other) } else { (other, site) };
            routes[from][to] = true;
        }

        println!("seed {seed}");
        let mut world = World::new(COUNT, seed, Box::new(move |from, to| routes[from][to]));
        deploy(&mut world, &(0..COUNT), 3 * 3_600);
        for _ in 0..200 {
            deploy(&mut world, &(0..COUNT), COUNT as u64);
        }
    }
}
