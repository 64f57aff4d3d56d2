//! Policies, and the placement of many replicas.

use fleet_planner::autoscale::Load;
use fleet_service_spec::{Scaling, ScalingRule};

use crate::site::{Site, name, service};

fn scaled(rule: ScalingRule) -> Site {
    let (mut site, mut web) = (Site::new(3), service("web", "one", 2));
    web.scaling = Some(Scaling { min: 1, max: 5, cooldown_ms: 60_000, rule });
    site.deploy(&[web]).expect("it fits");
    site.run(60, |_| {});
    site
}

/// The number of replicas after `seconds` in which all of them together use `cpu` percent.
fn after(site: &mut Site, seconds: u64, cpu: f64) -> u32 {
    for _ in 0..seconds * 4 {
        let sampled = site.get("web").count;
        let load = Load { sampled, cpu: Some(cpu / f64::from(sampled)), memory: Some(10.0), ..Load::default() };
        site.world.loads.insert(name("web"), load);
        site.tick();
    }
    site.get("web").count
}

#[test]
fn targets_grow_at_once_and_shrink_after_the_cooldown() {
    let mut site = scaled(ScalingRule::Targets { cpu: Some(50.0), memory: None, requests: None, queue: None });
    assert_eq!([after(&mut site, 5, 105.0), after(&mut site, 1, 190.0), after(&mut site, 50, 20.0)], [2, 4, 4]);
    let reason = "Scaling from 2 to 4 replicas, because the use of the processor is 95 %, and the target is 50 %.";
    assert!(site.get("web").notes.iter().any(|note| note.text == reason));
    assert_eq!(after(&mut site, 15, 20.0), 1);
}

#[test]
fn thresholds_keep_their_cooldown_across_an_election() {
    let mut site = scaled(ScalingRule::Thresholds { up: 85.0, down: 30.0, up_step: 2, down_step: 1 });
    assert_eq!(after(&mut site, 1, 1_000.0), 4);
    site.elect();
    assert_eq!([after(&mut site, 55, 1_000.0), after(&mut site, 10, 1_000.0), after(&mut site, 60, 10.0)], [4, 5, 4]);
}

#[test]
fn two_thousand_replicas_are_spread_over_200_nodes() {
    let mut site = Site::new(200);
    site.deploy(&(0..20).map(|number| service(&format!("s{number}"), "one", 100)).collect::<Vec<_>>()).unwrap();
    let began = std::time::Instant::now();
    fleet_planner::step(&mut site.state, &site.world);
    println!("placed in {:?}", began.elapsed());
    let nodes: Vec<_> =
        site.state.services.values().flat_map(|one| &one.replicas).map(|replica| replica.node).collect();
    assert!(site.world.nodes.keys().all(|id| nodes.iter().filter(|node| *node == id).count() == 10));
}
