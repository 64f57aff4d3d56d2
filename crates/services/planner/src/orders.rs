//! Derives the orders for one node's host from the state. Every node does this with its own copy, also without a leader.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use fleet_core::{BootInstant, NodeId};
use fleet_service_spec::breaker::Rule;
use fleet_service_spec::host::{Addresses, Health, Order, Orders, SecretValues, Storage};
use fleet_service_spec::routes::{Backend, Route, container_address, local_address};
use fleet_service_spec::{Port, Protocol, Spec};

use crate::{Phase, Replica, Service, State};

/// The name of the breaker for all services.
pub const ALL_SERVICES: &str = "*";

/// The node that receives the orders.
#[derive(Clone, Debug)]
pub struct Here {
    /// Its id.
    pub node: NodeId,
    /// Its address for published ports.
    pub listen: IpAddr,
    /// The host of each node of the site: a name, an IPv4 address, or an IPv6 address in brackets.
    pub hosts: BTreeMap<NodeId, String>,
    /// The end of its lease for exclusive replicas.
    pub lease_end: BootInstant,
}

/// The orders for `here`, without the values of secrets.
pub fn orders(state: &State, here: &Here) -> Orders {
    let mut orders = Orders { revision: state.ledger.revision, ..Orders::default() };
    for service in state.services.values() {
        for replica in
            service.replicas.iter().filter(|replica| replica.node == here.node && replica.phase != Phase::Stop)
        {
            orders.replicas.insert(replica.id, order(state, service, replica, here));
        }
        let with_image =
            service.versions.iter().filter(|version| state.spec(service, version.number).container().is_some());
        orders.kept_images.extend(with_image.map(|version| image_key(service, version.number)));
    }
    let has_containers = orders.replicas.values().any(|order| order.spec.container().is_some());
    for service in state.services.values().filter(|service| !service.is_removed) {
        let spec = state.current_spec(service);
        let local = (!spec.ports.is_empty()).then(|| local_address(here.node, service.number));
        let names = orders.names.entry(service.name.namespace().to_owned()).or_default();
        let addresses = Addresses { container: container_address(service.number), local };
        names.insert(service.name.short().to_owned(), addresses);
        for alias in &spec.aliases {
            names.entry(alias.clone()).or_insert(addresses);
        }
        for (address, route) in routes(state, service, here, has_containers) {
            orders.routes.listeners.entry(address).or_default().push(route);
        }
        orders.routes.breakers.extend(state.breaker(service).map(|rule| (service.name.clone(), rule)));
    }
    orders
}

impl State {
    /// The breaker of `service`. The one for all services opens it too, and applies if it has none.
    pub fn breaker(&self, service: &Service) -> Option<Rule> {
        let (own, all) = (self.ledger.breakers.get(service.name.as_str()), self.ledger.breakers.get(ALL_SERVICES));
        let rule = own.or(all)?;
        Some(Rule { is_open: rule.is_open || all.is_some_and(|all| all.is_open), ..*rule })
    }
}

fn image_key(service: &Service, version: u32) -> String {
    format!("{}-{}-{version}", service.number, service.created_at.0)
}

fn order(state: &State, service: &Service, replica: &Replica, here: &Here) -> Order {
    let spec = state.spec(service, replica.version);
    let storage = Storage {
        filled: service.filled_volumes(replica, &spec, &state.ledger),
        stops_first: service.stops_first(&spec),
    };

    Order {
        service: service.name.clone(),
        version: replica.version,
        image_key: image_key(service, replica.version),
        may_start: replica.phase != Phase::Prepare,
        has_exited: replica.health == Health::Exited,
        ports: replica.ports.clone(),
        lease_end: spec.is_exclusive.then_some(here.lease_end),
        secrets: SecretValues::default(),
        obstacle: None,
        storage,
        spec,
    }
}

/// The addresses at which `here` offers `port` of a version. `is_first` says whether it is the version's first port.
fn addresses(
    service: &Service,
    port: &Port,
    is_first: bool,
    here: &Here,
    has_containers: bool,
) -> Vec<(SocketAddr, bool)> {
    let is_loopback = here.listen.is_loopback() || !port.is_local;
    let listen = if is_loopback { here.listen } else { Ipv4Addr::LOCALHOST.into() };
    let addresses = [
        port.published.map(|number| (SocketAddr::new(listen, number), true)),
        is_first.then(|| (local_address(here.node, service.number), false)),
        has_containers.then(|| ((container_address(service.number), port.target).into(), false)),
    ];
    addresses.into_iter().flatten().collect()
}

/// The ports of `spec`, followed by those that only the image of `replica` declares.
fn ports_of(spec: &Spec, replica: Option<&Replica>) -> Vec<Port> {
    let all = replica.into_iter().flat_map(|replica| replica.ports.keys().copied());
    let further = all.filter(|target| spec.ports.iter().all(|port| port.target != *target));
    spec.ports.iter().cloned().chain(further.map(|target| Port { target, ..Port::default() })).collect()
}

/// The routes of `service`. During a rollout they have the ports and host names of both versions, with the newer protocol.
fn routes(state: &State, service: &Service, here: &Here, has_containers: bool) -> BTreeMap<SocketAddr, Route> {
    let mut routes: BTreeMap<SocketAddr, Route> = BTreeMap::new();
    let running = service.replicas.iter().filter(|replica| replica.phase == Phase::Run);
    // A replica keeps running while its `fleetd` is stopped. Its lease ends an exclusive one.
    let is_last_resort = |replica: &Replica| {
        replica.health == Health::Lost && service.healthy() == 0 && !state.spec(service, replica.version).is_exclusive
    };
    for replica in std::iter::once(None).chain(running.map(Some)) {
        let spec = state.spec(service, replica.map_or(service.current, |replica| replica.version));
        for (index, port) in ports_of(&spec, replica).iter().enumerate() {
            // The host knows the health of its own replicas first, and also without a leader.
            let backend = replica
                .filter(|replica| {
                    replica.health == Health::Healthy || replica.node == here.node || is_last_resort(replica)
                })
                .and_then(|replica| {
                    let address = format!("{}:{}", here.hosts.get(&replica.node)?, replica.ports.get(&port.target)?);
                    Some(Backend { replica: replica.id, address })
                });
            for (address, is_published) in
                addresses(service, port, index == 0 && !spec.ports.is_empty(), here, has_containers)
            {
                let hosts =
                    if is_published && port.protocol == Protocol::Http { port.hosts.clone() } else { Vec::new() };
                let new = Route {
                    service: service.name.clone(),
                    protocol: port.protocol,
                    hosts: hosts.clone(),
                    backends: Vec::new(),
                };
                let route = routes.entry(address).or_insert(new);
                // The names of a version stay for as long as it runs. No name stands for all.
                route.hosts = if hosts.is_empty() || route.hosts.is_empty() {
                    Vec::new()
                } else {
                    [hosts, route.hosts.clone()].concat()
                };
                route.hosts.sort();
                route.hosts.dedup();
                let backends = &mut route.backends;
                backends.extend(backend.clone().filter(|backend| !backends.contains(backend)));
            }
        }
    }
    routes
}
