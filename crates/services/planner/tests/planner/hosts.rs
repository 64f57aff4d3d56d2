//! What the hosts are told: routes, images and slots, and what their balancers' counts decide.

use std::collections::BTreeMap;

use fleet_planner::autoscale::Load;
use fleet_planner::{Awaited, Change};
use fleet_service_spec::host::Health;
use fleet_service_spec::routes::{Route, Traffic};
use fleet_service_spec::web::{CertificateSource, PathRule, Users, Web};
use fleet_service_spec::{Container, Declared, ImageIdentity, Port, Program, Protocol, SLOT_TEMPLATE, Spec};

use crate::site::{Site, name, node, service};

fn port(number: u16, host: &str, web: Web) -> Port {
    Port {
        target: 80,
        published: Some(number),
        protocol: Protocol::Http,
        hosts: vec![host.to_owned()],
        web,
        ..Port::default()
    }
}

fn with_ports(command: &str, ports: Vec<Port>) -> Declared {
    let declared = service("web", command, 2);
    Declared { spec: Spec { ports, ..declared.spec }, ..declared }
}

fn guarded() -> Web {
    Web { users: Some(Users::default()), ..Web::default() }
}

fn published(site: &Site) -> Vec<&Route> {
    site.machines[&node(0)].orders.routes.listeners.values().flatten().filter(|route| route.is_published).collect()
}

#[test]
fn nodes_and_hosts_of_release_0_5_are_told_to_close_ports() {
    let mut site = Site::new(2);
    site.deploy(&[with_ports("one", vec![port(80, "a", Web::default())])]).unwrap();
    site.run(10, |_| {});

    let orders = &site.machines[&node(0)].orders.replicas;
    assert_eq!(Vec::from_iter(orders.values().map(|order| order.is_private)), [true]);
    assert!(site.state.ledger.has_current_hosts);
    assert_eq!(published(&site)[0].backends.iter().filter(|backend| backend.gateway.is_some()).count(), 1);
}

#[test]
fn host_of_release_0_4_delays_deployments_unless_it_is_lost() {
    let mut site = Site::new(2);
    site.machine(node(1)).is_earlier = true;
    site.run(1, |_| {});
    let refused = site.deploy(&[service("web", "one", 1)]).unwrap_err();
    assert!(refused.message.contains("node n1 still runs its services with release 0.4"), "{refused}");

    site.machine(node(1)).is_cut_off = true;
    site.run(20, |_| {});
    site.deploy(&[service("web", "one", 1)]).unwrap();
}

#[test]
fn new_routes_have_replicas_and_passwords_during_the_whole_rollout() {
    let secure = Web { certificate: Some(CertificateSource::Acme), ..guarded() };
    let below = Web { paths: vec![PathRule::Prefix("/api".to_owned())], ..guarded() };
    let mut site = Site::new(2);
    site.deploy(&[with_ports("one", vec![port(80, "a", guarded())])]).unwrap();
    site.run(10, |_| {});

    site.deploy(&[with_ports("two", vec![port(80, "a", below), port(443, "a", secure)])]).unwrap();
    site.run(30, |site| {
        let has_both =
            published(site).iter().filter(|route| !route.backends.is_empty() && route.web != guarded()).count() == 2;
        assert!(has_both, "{:#?}", published(site));
    });

    site.deploy(&[with_ports(
        "three",
        vec![port(443, "a", Web { certificate: Some(CertificateSource::Acme), ..Web::default() })],
    )])
    .unwrap();
    site.run(30, |site| {
        for route in published(site).into_iter().filter(|route| route.web.users.is_none()) {
            let version = |id| site.get("web").replicas.iter().find(|replica| replica.id == id).map(|one| one.version);
            assert!(route.backends.iter().all(|backend| version(backend.replica) == Some(3)), "{route:#?}");
        }
    });
    assert_eq!((site.result("web"), published(&site).len()), ((vec![3, 3], "completed"), 1));
}

fn image(id: &str) -> ImageIdentity {
    ImageIdentity { id: id.to_owned(), ..ImageIdentity::default() }
}

#[test]
fn version_has_one_image_and_notices_that_its_name_has_moved() {
    let mut site = Site::new(2);
    site.machine(node(0)).image = Some(image("a"));
    site.machine(node(1)).image = Some(image("b"));
    let mut declared = service("web", "", 2);
    declared.spec.program =
        Program::Container(Box::new(Container { image: "web:1".to_owned(), ..Container::default() }));
    site.deploy(&[declared]).unwrap();
    site.run(10, |_| {});

    let version = site.get("web").versions[0].clone();
    let (recorded, origin) = version.image.clone().unwrap();
    let ordered =
        site.machines.values().flat_map(|machine| machine.orders.replicas.values().map(|order| order.image.clone()));
    assert_eq!(Vec::from_iter(ordered), [Some(recorded.clone()), Some(recorded.clone())]);

    let other = if origin == node(0) { node(1) } else { node(0) };
    let found = |at_origin| BTreeMap::from([(origin, at_origin), (other, image("stale"))]);
    assert_eq!(version.moved_image(&found(recorded)), None);
    assert_eq!(version.moved_image(&found(image("c"))), Some((image("c"), origin)));
}

#[test]
fn failed_requests_fail_a_version_unless_they_failed_before() {
    for (failed_percent, expected) in [(0.0, (vec![1], "rolled_back")), (100.0, (vec![2], "completed"))] {
        let mut site = Site::new(1);
        site.deploy(&[service("web", "one", 1)]).unwrap();
        site.run(10, |_| {});

        site.world.loads.insert(name("web"), Load { failed_percent, ..Load::default() });
        site.deploy(&[service("web", "two", 1)]).unwrap();
        site.run(2, |_| {});
        let new = site.get("web").replicas[1].id;
        site.world.responses.insert(new, Traffic { requests: 6, failures: 5 });
        site.run(10, |_| {});

        assert_eq!(site.state.verdict(site.get("web"), Awaited::Deployment(2), &site.world).as_str(), expected.1);
        assert_eq!(site.result("web"), expected);
    }
}

#[test]
fn slot_stays_with_the_data_and_scaling_has_a_verdict() {
    let with_slot = |command| {
        let mut declared = service("db", command, 3);
        declared.spec.environment.insert("ID".to_owned(), SLOT_TEMPLATE.to_owned());
        declared
    };
    let slots =
        |site: &Site| BTreeMap::from_iter(site.get("db").replicas.iter().map(|replica| (replica.slot, replica.node)));
    let mut site = Site::new(3);
    site.deploy(&[with_slot("one volume")]).unwrap();
    site.run(10, |_| {});
    let before = slots(&site);
    assert_eq!(Vec::from_iter(before.keys().copied()), [1, 2, 3]);

    site.deploy(&[with_slot("two volume")]).unwrap();
    site.run(60, |_| {});
    assert_eq!((site.result("db").1, slots(&site)), ("completed", before));

    let request = site.request();
    site.state.scale(&name("db"), 4, &request).unwrap();
    let verdict = |site: &Site| site.state.verdict(site.get("db"), Awaited::Other(Change::Scale), &site.world).as_str();
    assert_eq!(verdict(&site), "running");
    site.run(10, |_| {});
    assert_eq!((verdict(&site), slots(&site).len()), ("completed", 4));
}

fn container(short: &str, options: &[&str]) -> Declared {
    let options = options.iter().map(|option| (*option).to_owned()).collect();
    let mut declared = service(short, "", 1);
    declared.spec.program = Program::Container(Box::new(Container { options, ..Container::default() }));
    declared
}

#[test]
fn node_gets_one_service_for_each_udp_port() {
    let mut site = Site::new(1);
    site.machine(node(0)).image = Some(image("a"));
    site.deploy(&[container("dns", &["--publish=53:5353/udp"]), container("log", &["--publish=5353:53/udp"])]).unwrap();
    site.run(10, |_| {});
    site.deploy(&[container("second", &["--publish=127.0.0.1:53:54/udp"])]).unwrap();
    site.run(10, |_| {});

    assert_eq!(["dns", "log", "second"].map(|short| site.get(short).replicas.len()), [1, 1, 0]);
    assert!(site.get("second").obstacle.as_ref().unwrap().contains("service default/dns has the port 53/udp"));
}

#[test]
fn server_that_exits_with_code_0_does_not_replace_one_that_works() {
    let mut site = Site::new(1);
    site.deploy(&[with_ports("one", vec![port(80, "a", Web::default())])]).unwrap();
    site.run(10, |_| {});
    site.deploy(&[with_ports("usage", vec![port(80, "a", Web::default())])]).unwrap();
    site.run(1, |_| {});

    site.machine(node(0)).running.last_entry().unwrap().get_mut().health = Health::Exited;
    site.run(10, |_| {});
    assert_eq!(site.result("web"), (vec![1, 1], "rolled_back"));
}

#[test]
fn drain_does_not_wait_for_a_deleted_certificate() {
    let mut site = Site::new(2);
    site.deploy(&[with_ports("one", vec![port(80, "a", guarded())])]).unwrap();
    site.run(10, |_| {});

    site.machine(node(1)).lacking.insert(name("web"));
    site.world.nodes.get_mut(&node(0)).unwrap().is_draining = true;
    site.run(10, |_| {});
    assert_eq!(Vec::from_iter(site.get("web").replicas.iter().map(|replica| replica.node)), [node(1); 2]);
}

#[test]
fn paused_version_whose_requests_fail_does_not_become_the_stable_one() {
    let mut site = Site::new(1);
    site.deploy(&[service("web", "one", 1)]).unwrap();
    site.run(10, |_| {});
    let old = site.get("web").replicas[0].id;
    site.machine(node(0)).busy.insert(old);
    let mut pausing = service("web", "two", 1);
    pausing.spec.update.rolls_back = false;
    site.deploy(&[pausing]).unwrap();
    site.run(10, |_| {});

    let new = site.get("web").replicas[1].id;
    site.world.responses.insert(new, Traffic { requests: 6, failures: 6 });
    site.run(40, |_| {});
    assert_eq!((site.result("web"), site.get("web").stable), ((vec![2], "failed"), Some(1)));
}

#[test]
fn scaling_fails_if_a_replica_waits_beyond_the_deadline() {
    let mut site = Site::new(1);
    let mut stuck = service("db", "stuck", 0);
    stuck.spec.update.deadline_ms = 10_000;
    site.deploy(&[stuck]).unwrap();
    site.run(2, |_| {});
    let request = site.request();
    site.state.scale(&name("db"), 1, &request).unwrap();

    for expected in ["running", "failed"] {
        site.run(8, |_| {});
        assert_eq!(site.state.verdict(site.get("db"), Awaited::Other(Change::Scale), &site.world).as_str(), expected);
    }
}
