//! Derives the orders for one node's host from the state. Every node does this with its own copy, also without a leader.

use std::collections::BTreeMap;
use std::net::IpAddr;

use fleet_core::{BootInstant, NodeId};
use fleet_service_spec::breaker::Rule;
use fleet_service_spec::host::{Addresses, Health, Order, Orders, SecretValues, Storage};
use fleet_service_spec::routes::{container_address, local_address};

use crate::routing::routes;
use crate::state::is_single_run;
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
            orders.gateway_port = orders.gateway_port.or(replica.gateway);
        }
        let with_image =
            service.versions.iter().filter(|version| state.spec(service, version.number).container().is_some());
        orders.kept_images.extend(with_image.map(|version| image_key(service, version.number)));
    }
    orders.routes.acme_thumbprint.clone_from(&state.ledger.acme_thumbprint);

    let has_containers = orders.replicas.values().any(|order| order.spec.container().is_some());
    for service in state.services.values().filter(|service| !service.is_removed) {
        let spec = state.current_spec(service);
        let local = (!spec.ports.is_empty()).then(|| local_address(here.node, service.number));
        let names = orders.names.entry(service.name.namespace().to_owned()).or_default();
        let addresses = Addresses { container: container_address(service.number), local };
        names.insert(service.name.short().to_owned(), addresses);
        let hostname = spec.container().and_then(|container| container.hostname.as_ref());
        for alias in spec.aliases.iter().chain(hostname.filter(|name| fleet_service_spec::check_name(name).is_ok())) {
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

impl Service {
    /// Identifies it among all services that ever had its name.
    pub fn key(&self) -> String {
        format!("{}-{}", self.number, self.created_at.0)
    }
}

fn image_key(service: &Service, version: u32) -> String {
    format!("{}-{version}", service.key())
}

fn order(state: &State, service: &Service, replica: &Replica, here: &Here) -> Order {
    let spec = state.spec(service, replica.version);
    let storage = Storage {
        filled: service.filled_volumes(replica, &spec, &state.ledger),
        stops_first: service.stops_first(&spec),
    };
    let version = service.version(replica.version);

    Order {
        service: service.name.clone(),
        version: replica.version,
        image_key: image_key(service, replica.version),
        may_start: replica.phase != Phase::Prepare,
        has_exited: replica.health == Health::Exited,
        has_failed: replica.health == Health::Failed && is_single_run(&spec),
        ports: replica.ports.clone(),
        lease_end: spec.is_exclusive.then_some(here.lease_end),
        secrets: SecretValues::default(),
        obstacle: None,
        storage,
        is_private: true,
        image: version.and_then(|version| version.image.clone()).map(|(image, _)| image),
        awaits_image: version.is_some_and(|version| version.awaits_image),
        node: here.node.to_string(),
        slot: if spec.placement.is_global { here.node.to_string() } else { replica.slot.to_string() },
        spec,
    }
}
