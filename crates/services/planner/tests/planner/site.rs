//! A site in memory. Its hosts follow the real orders, and its leader has the real timing.
//!
//! A replica is healthy one tick after its start, unless its command is `crash`. With `flaky`, its last check has always failed.
//! With `hanging`, no check after the watch time ends. A command that ends with `volume` has an anonymous one.
//! With `stuck`, it waits for its data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{BootInstant, Digest, Error, NodeId, Timestamp};
use fleet_planner::autoscale::Autoscaler;
use fleet_planner::contacts::{Contacts, LEASE, Lease};
use fleet_planner::orders::{Here, orders};
use fleet_planner::{Ledger, Node, NodeReport, Planned, Request, Service, State, World, step};
use fleet_service_spec::host::{Failure, Health, Orders, ReplicaStatus};
use fleet_service_spec::{Declared, ImageIdentity, Port, Program, ReplicaId, Resources, ServiceName, Spec};

use crate::faults::Bug;

const TICK_MS: u64 = 250;

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) is_cut_off: bool,
    /// Whether its host is of release 0.4.
    pub(crate) is_earlier: bool,
    /// What every name of an image means here.
    pub(crate) image: Option<ImageIdentity>,
    pub(crate) orders: Orders,
    pub(crate) running: BTreeMap<ReplicaId, ReplicaStatus>,
    /// The replicas for which its balancer has an open request.
    pub(crate) busy: BTreeSet<ReplicaId>,
    /// The services whose certificate it does not have.
    pub(crate) lacking: BTreeSet<ServiceName>,
    lease: Lease,
}

pub(crate) struct Site {
    pub(crate) state: State,
    pub(crate) world: World,
    pub(crate) machines: BTreeMap<NodeId, Machine>,
    /// A mistake of the code around the planner.
    pub(crate) bug: Option<Bug>,
    contacts: Contacts,
    autoscaler: Autoscaler,
}

pub(crate) fn node(number: u8) -> NodeId {
    NodeId::from_bytes([number; 16])
}

pub(crate) fn name(text: &str) -> ServiceName {
    text.parse().expect("it is a name")
}

pub(crate) fn service(short: &str, command: &str, replicas: u32) -> Declared {
    let (program, ports) =
        (Program::Process { command: vec![command.to_owned()] }, vec![Port { target: 80, ..Port::default() }]);
    let spec = Spec { program, ports, ..Spec::default() };
    Declared {
        name: name(short),
        spec,
        replicas: Some(replicas),
        scaling: None,
        depends_on: Vec::new(),
        is_always_new: false,
        file_services: BTreeSet::new(),
    }
}

impl Site {
    pub(crate) fn new(count: u8) -> Self {
        let one = |number| {
            (
                node(number),
                Node {
                    name: format!("n{number}"),
                    capabilities: vec!["shell".into(), "container".into()],
                    ..Node::default()
                },
            )
        };
        let world = World { now: Timestamp(1_000_000), nodes: (0..count).map(one).collect(), ..World::default() };
        let machines = (0..count).map(|number| (node(number), Machine::default())).collect();
        let contacts = Contacts::new(BootInstant(Duration::from_millis(world.now.0)));
        let mut site =
            Self { state: State::default(), world, machines, bug: None, contacts, autoscaler: Autoscaler::default() };
        site.tick();
        site
    }

    fn instant(&self) -> BootInstant {
        BootInstant(Duration::from_millis(self.world.now.0))
    }

    /// A new leader knows only the state.
    pub(crate) fn elect(&mut self) {
        (self.contacts, self.autoscaler) = (Contacts::new(self.instant()), Autoscaler::default());
        self.world.nodes.values_mut().for_each(|node| (node.report, node.drains) = (None, Default::default()));
        if self.bug == Some(Bug::CooldownInMemory) {
            self.state.services.values_mut().for_each(|service| service.scaled_at = Timestamp(0));
        }
    }

    pub(crate) fn request(&mut self) -> Request {
        self.state.ledger.revision += 1;
        Request { by: "test".into(), now: self.world.now, ..Request::default() }
    }

    pub(crate) fn deploy(&mut self, services: &[Declared]) -> Result<Vec<Planned>, Error> {
        let with_digest =
            |one: &Declared| (one.clone(), Digest::of(&serde_json::to_vec(&one.spec).expect("it is JSON")));
        let request = self.request();
        self.state.deploy(services.iter().map(with_digest).collect(), &request, &self.world)
    }

    pub(crate) fn get(&self, short: &str) -> &Service {
        self.state.find(short).expect("it exists")
    }

    pub(crate) fn machine(&mut self, id: NodeId) -> &mut Machine {
        self.machines.get_mut(&id).expect("it exists")
    }

    /// The replicas that have a process, on all machines.
    pub(crate) fn processes(&self) -> usize {
        let has_process = |status: &&ReplicaStatus| matches!(status.health, Health::Starting | Health::Healthy);
        self.machines.values().flat_map(|machine| machine.running.values()).filter(has_process).count()
    }

    pub(crate) fn tick(&mut self) {
        self.world.now.0 += TICK_MS;
        let (now, revision) = (self.instant(), self.state.ledger.revision);
        let mut leases = self.state.ledger.leases;
        if self.bug == Some(Bug::LongerLeasesForgotten) {
            leases.longest = leases.factor;
        }
        let hosts: BTreeMap<_, _> = self.world.nodes.iter().map(|(id, node)| (*id, node.name.clone())).collect();
        for (id, machine) in &mut self.machines {
            if self.bug == Some(Bug::LeaseWithoutLeader) {
                let orders = machine.orders.replicas.values_mut();
                orders.for_each(|order| order.lease_end = order.lease_end.map(|_| now.saturating_add(LEASE)));
            }
            if !machine.is_cut_off {
                machine.lease.granted(revision, leases.length(), now);
                let here = Here {
                    node: *id,
                    listen: [0; 4].into(),
                    hosts: hosts.clone(),
                    lease_end: machine.lease.end(revision),
                };
                machine.orders = orders(&self.state, &here);
            }
            machine.follow(now);
            let node = self.world.nodes.get_mut(id).expect("it is a member");
            if !machine.is_cut_off {
                let capacity = Resources { millicores: 4_000, memory_bytes: 1 << 30 };
                node.report = Some(Arc::new(NodeReport {
                    revision,
                    capacity,
                    replicas: machine.running.clone(),
                    is_current: !machine.is_earlier,
                    lacking: machine.lacking.clone(),
                    ..NodeReport::default()
                }));
                node.drains = (
                    revision,
                    machine.busy.iter().copied().filter(|_| self.bug != Some(Bug::DrainIgnoresRequests)).collect(),
                );
                self.contacts.heard(*id, now);
            }
            node.silence = self.contacts.silence(*id, now) / leases.factor;
        }
        self.world.settled = self.contacts.settled(revision, leases, now);
        let mut next = self.state.clone();
        next.ledger.revision += 1;
        self.autoscaler.scale(&mut next, &self.world);
        step(&mut next, &self.world);
        if next.services != self.state.services
            || next.ledger != (Ledger { revision: revision + 1, ..self.state.ledger.clone() })
        {
            self.state = next;
        }
    }

    /// Runs for `seconds`, and calls `check` after each tick.
    pub(crate) fn run(&mut self, seconds: u64, mut check: impl FnMut(&Self)) {
        for _ in 0..seconds * 1_000 / TICK_MS {
            self.tick();
            check(self);
        }
    }

    /// The versions of the replicas of a service, and the outcome of its last deployment.
    pub(crate) fn result(&self, short: &str) -> (Vec<u32>, &'static str) {
        let service = self.get(short);
        let outcome = service.history.last().expect("it was deployed").outcome.as_str();
        (service.replicas.iter().map(|replica| replica.version).collect(), outcome)
    }
}

impl Machine {
    fn follow(&mut self, now: BootInstant) {
        self.running.retain(|id, _| self.orders.replicas.contains_key(id));
        for (id, order) in &self.orders.replicas {
            let status = self.running.entry(*id).or_default();
            status.ports = BTreeMap::from([(80, 10_000 + id.0 as u16)]);
            status.has_held = order.spec.summary() != "hanging";
            status.anonymous_volumes =
                order.spec.summary().ends_with("volume").then(|| "/data".to_owned()).into_iter().collect();
            status.detail = if order.spec.summary() == "flaky" { "status 503".to_owned() } else { String::new() };
            status.is_failing = !status.detail.is_empty();
            status.gateway = Some(17_000);
            status.image = order.image.clone().or(self.image.clone()).filter(|_| order.spec.container().is_some());
            status.health = match status.health {
                Health::Exited | Health::Failed => status.health,
                _ if order.has_failed => Health::Failed,
                _ if order.awaits_image || order.spec.summary() == "stuck" => Health::Pending,
                _ if !order.may_start => Health::Prepared,
                _ if order.lease_end.is_some_and(|end| end <= now) => Health::Pending,
                Health::Starting if order.spec.summary() == "crash" => {
                    (status.failures, status.restarts) = (status.failures + 1, status.restarts + 1);
                    status.failure = Some(Failure {
                        reason: "it exited with code 3".into(),
                        exit_code: Some(3),
                        ..Failure::default()
                    });
                    Health::Unhealthy
                }
                Health::Starting | Health::Healthy => Health::Healthy,
                _ => Health::Starting,
            };
        }
    }
}
