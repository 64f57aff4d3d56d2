//! Changes outside the file of a service: its image, its secrets, its nodes, and replicas that exit.

use std::sync::Arc;

use fleet_planner::{FAILURES_MAX, Trouble, step};
use fleet_service_spec::ImageIdentity;
use fleet_service_spec::host::Health;

use crate::rollouts::running;
use crate::site::{Site, name, node, service};

#[test]
fn rollback_visits_each_image_behind_a_tag() {
    let mut site = running(&service("web", "one", 1));
    for id in ["two", "three", "four"] {
        let request = site.request();
        site.state.restart(&name("web"), "deploy", &request).unwrap();
        let version = site.state.services.get_mut(&name("web")).unwrap().versions.last_mut().unwrap();
        version.image = Some((ImageIdentity { id: id.to_owned(), ..ImageIdentity::default() }, node(0)));
        site.run(10, |_| {});
    }

    for expected in [3, 2] {
        let request = site.request();
        site.state.roll_back(&name("web"), "", &request).unwrap();
        site.run(10, |_| {});
        assert_eq!(site.get("web").current, expected);
    }
}

#[test]
fn long_restart_delay_is_not_cut_short() {
    let mut declared = service("cron", "one", 1);
    declared.spec.restart.delay_ms = 86_400_000;
    declared.spec.ports[0].published = None;
    let mut site = running(&declared);
    let replica = site.get("cron").replicas[0].clone();
    let report = site.world.nodes.get_mut(&replica.node).unwrap().report.as_mut().unwrap();
    let status = Arc::make_mut(report).replicas.get_mut(&replica.id).unwrap();
    status.health = Health::Unhealthy;
    status.failures = FAILURES_MAX;

    for _ in 0..3 {
        site.world.now.0 += 60_000;
        step(&mut site.state, &site.world);
    }
    assert!(matches!(&site.get("cron").replicas[..], [only] if only.id == replica.id && !only.is_moving));
}

#[test]
fn server_that_exits_with_code_0_is_unavailable() {
    let mut declared = service("web", "one", 1);
    declared.spec.ports[0].published = Some(8080);
    let mut site = running(&declared);
    let replica = site.get("web").replicas[0].clone();

    site.machine(replica.node).running.get_mut(&replica.id).unwrap().health = Health::Exited;
    site.run(40, |site| assert_eq!(site.get("web").healthy(), 0));
    assert!(site.get("web").incident_notes.iter().any(|note| note.trouble == Trouble::Unavailable));
}

#[test]
fn secret_that_was_rolled_back_is_known_until_all_replicas_have_it() {
    let mut site = running(&service("web", "one", 1));
    let request = site.request();
    let changed_at = request.now;
    site.state.follow_secrets(&name("web"), changed_at, changed_at);
    assert!(!site.get("web").has_rejected_secret(changed_at));

    site.state.roll_back(&name("web"), "1", &request).unwrap();
    site.run(10, |_| {});
    assert!(site.get("web").has_rejected_secret(changed_at));
    assert!(!site.get("web").has_rejected_secret(site.get("web").created_at));

    let request = site.request();
    site.state.restart(&name("web"), "restart", &request).unwrap();
    site.run(10, |_| {});
    assert!(!site.get("web").has_rejected_secret(changed_at));
}

#[test]
fn refusal_mentions_the_delay_of_a_reload() {
    let mut site = Site::new(1);
    site.world.nodes.get_mut(&node(0)).unwrap().capabilities.clear();
    let error = site.deploy(&[service("web", "one", 1)]).unwrap_err();
    assert!(format!("{error:?}").contains("A reload takes a few seconds"), "{error:?}");
}

#[test]
fn single_run_with_a_published_port_stays_finished() {
    let mut declared = service("batch", "one", 1);
    declared.spec.ports[0].published = Some(8080);
    declared.spec.restart.failures_max = Some(0);
    let mut site = running(&declared);
    let replica = site.get("batch").replicas[0].clone();

    site.machine(replica.node).running.get_mut(&replica.id).unwrap().health = Health::Exited;
    site.run(40, |_| {});
    assert_eq!(site.get("batch").replicas[0].health, Health::Exited);
}

#[test]
fn reboot_starts_a_failed_server_or_worker_but_no_failed_single_run() {
    for (port_count, failures_max, expected) in
        [(0, 0, Health::Failed), (1, 0, Health::Healthy), (0, 3, Health::Healthy)]
    {
        let mut declared = service("batch", "one", 1);
        declared.spec.ports.truncate(port_count);
        declared.spec.restart.after_success = false;
        declared.spec.restart.failures_max = Some(failures_max);
        let mut site = Site::new(1);
        site.deploy(&[declared]).unwrap();
        site.run(20, |_| {});
        site.machine(node(0)).running.values_mut().next().unwrap().health = Health::Failed;
        site.run(2, |_| {});

        site.machine(node(0)).running.clear();
        site.run(40, |_| {});

        assert_eq!(site.get("batch").replicas[0].health, expected);
        let notes = &site.get("batch").notes;
        let is_noted = notes.iter().any(|note| note.text.contains("had failed, and may run again"));
        assert_eq!(is_noted, expected == Health::Healthy, "{notes:#?}");
    }
}

#[test]
fn loss_of_a_running_task_warns_that_its_work_may_be_repeated() {
    for is_task in [true, false] {
        let mut declared = service("batch", "one", 1);
        declared.spec.is_task = is_task;
        let mut site = Site::new(3);
        site.deploy(&[declared]).unwrap();
        site.run(20, |_| {});

        let host = site.get("batch").replicas[0].node;
        site.machine(host).is_cut_off = true;
        site.run(90, |_| {});

        let loss = site.get("batch").notes.iter().find(|note| note.text.contains("is lost")).unwrap();
        assert_eq!(loss.text.contains("may repeat its work"), is_task, "{}", loss.text);
    }
}

#[test]
fn failed_single_run_is_not_repeated_without_its_node() {
    for event in ["loss", "drain", "removal"] {
        let mut declared = service("migrate", "one", 1);
        declared.spec.is_task = true;
        let mut site = Site::new(3);
        site.deploy(std::slice::from_ref(&declared)).unwrap();
        site.run(20, |_| {});
        let replica = site.get("migrate").replicas[0].clone();
        site.machine(replica.node).running.get_mut(&replica.id).unwrap().health = Health::Failed;
        site.run(2, |_| {});

        match event {
            "loss" => site.machine(replica.node).is_cut_off = true,
            "drain" => site.world.nodes.get_mut(&replica.node).unwrap().is_draining = true,
            _ => {
                site.machines.remove(&replica.node);
                site.world.nodes.remove(&replica.node);
            }
        }
        site.run(90, |site| assert_eq!(site.processes(), 0, "{event}"));
        assert_eq!(site.get("migrate").replicas[0].health, Health::Failed, "{event}");
        assert_eq!(site.state.departure(replica.node).leaving, 0, "{event}");

        site.deploy(&[declared]).unwrap();
        site.run(20, |_| {});
        assert_eq!(site.processes(), 1, "a new deployment runs it after the {event}");
    }
}
