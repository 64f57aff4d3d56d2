//! The load balancer of a node, for HTTP, HTTPS and TCP, and the [`Gateway`] through which other nodes reach its replicas.
//!
//! [`Balancer::set`] replaces its routes without a gap. A request goes to the replica with the fewest open ones. If the
//! connection fails, it goes to another replica, and a replica that keeps failing is left out for a while.
//!
//! Invariant: a replica that was on no route at the last `set`, and is not [draining](Balancing::draining), has no request and
//! never gets another one. The leader stops replicas on that confirmation.

mod containers;
mod gateway;
mod http;
mod listening;
mod pool;
mod rules;
mod stream;
mod target;
mod tcp;
mod tls;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_service_spec::ServiceName;
use fleet_service_spec::routes::{Backend, Balancing, Route, Routes, Traffic};
use tokio::sync::Notify;

pub use gateway::{Destinations, Gateway, MemberCheck, PeerTls, Peers};
use listening::Listening;
use pool::{Pool, Tally};
use rules::{Library, Rules};
pub use stream::connect_directly;
use target::Target;

/// The time for which a proxy that is not trusted is reported.
const PROXY_REMEMBERED_FOR: Duration = Duration::from_secs(600);

/// A balancer. Dropping it closes its ports. It needs a Tokio runtime.
pub struct Balancer {
    shares_ports: bool,
    listening: BTreeMap<SocketAddr, Listening>,
    unbound: BTreeMap<SocketAddr, (Vec<ServiceName>, String)>,
    targets: BTreeMap<Backend, Arc<Target>>,
    /// Targets that are on no route, until their last request ends.
    removed: Vec<Arc<Target>>,
    tallies: BTreeMap<ServiceName, Arc<Tally>>,
    library: Library,
    peers: Peers,
    drained: Arc<Notify>,
}

impl Balancer {
    /// A balancer without routes. It notifies `drained` when the last request of a removed replica ends.
    ///
    /// With `shares_ports`, the nodes of a development fleet can listen at the same address.
    pub fn new(shares_ports: bool, peers: Peers, drained: Arc<Notify>) -> Self {
        Self {
            shares_ports,
            listening: BTreeMap::new(),
            unbound: BTreeMap::new(),
            targets: BTreeMap::new(),
            removed: Vec::new(),
            tallies: BTreeMap::new(),
            library: Library::default(),
            peers,
            drained,
        }
    }

    /// Follows `routes` from now on. Call it again to retry the addresses that were taken.
    pub fn set(&mut self, routes: &Routes) {
        let (mut targets, mut tallies) = (std::mem::take(&mut self.targets), std::mem::take(&mut self.tallies));
        let library = std::mem::take(&mut self.library);
        self.listening.retain(|address, _| routes.listeners.contains_key(address));
        self.unbound.clear();
        for (address, all) in &routes.listeners {
            let pool = |route: &Route| {
                let rules = self.library.rules(route, routes, &library);
                self.pool(route, rules, &mut targets, &mut tallies)
            };
            let pools: Vec<Pool> = all.iter().map(pool).collect();
            if let Some(listening) = self.listening.get(address) {
                listening.set(pools);
                continue;
            }
            let is_own_port = self.listening.keys().any(|other| other.port() == address.port());
            match Listening::start(*address, self.shares_ports || is_own_port, pools) {
                Ok(listening) => drop(self.listening.insert(*address, listening)),
                Err(error) => {
                    let services = all.iter().map(|route| route.service.clone()).collect();
                    self.unbound.insert(*address, (services, format!("cannot listen on {address}: {error}")));
                }
            }
        }
        for (service, tally) in &self.tallies {
            tally.follow(routes.breakers.get(service).copied().unwrap_or_default());
        }
        self.removed.extend(targets.into_values().inspect(|target| target.remove()));
        self.removed.retain(|target| target.open() > 0);
    }

    /// The pool for `route`. It takes over the state that the previous routes had.
    fn pool(
        &mut self,
        route: &Route,
        rules: Rules,
        targets: &mut BTreeMap<Backend, Arc<Target>>,
        tallies: &mut BTreeMap<ServiceName, Arc<Tally>>,
    ) -> Pool {
        let tally = self.tallies.entry(route.service.clone());
        let tally = Arc::clone(tally.or_insert_with(|| tallies.remove(&route.service).unwrap_or_default()));
        let target = |backend: &Backend| {
            let new = || Arc::new(Target::new(backend.clone(), self.peers.clone(), Arc::clone(&self.drained)));
            Arc::clone(
                self.targets.entry(backend.clone()).or_insert_with(|| targets.remove(backend).unwrap_or_else(new)),
            )
        };
        Pool::new(route, rules, route.backends.iter().map(target).collect(), tally)
    }

    /// Its state.
    pub fn state(&self) -> Balancing {
        let replica = |target: &Arc<Target>| target.backend.replica;
        let tripped = self.tallies.iter().filter(|(_, tally)| tally.has_tripped());
        let mut responses: BTreeMap<_, Traffic> = BTreeMap::new();
        for target in self.targets.values() {
            *responses.entry(replica(target)).or_default() += target.responses();
        }

        let untrusted = |(service, tally): (&ServiceName, &Arc<Tally>)| {
            let (address, _) = tally.untrusted_proxy.lock().filter(|(_, at)| at.elapsed() < PROXY_REMEMBERED_FOR)?;
            Some((service.clone(), address))
        };

        Balancing {
            untrusted_proxies: self.tallies.iter().filter_map(untrusted).collect(),
            responses,
            lacking: self.library.problems.lacking.clone(),
            unusable: self.library.problems.unusable.clone(),
            draining: self.removed.iter().filter(|target| target.open() > 0).map(replica).collect(),
            traffic: self.tallies.iter().map(|(service, tally)| (service.clone(), tally.traffic())).collect(),
            tripped: tripped.map(|(service, _)| service.clone()).collect(),
            ejected: self.targets.values().filter(|target| target.is_ejected()).map(replica).collect(),
            unbound: self.unbound.clone(),
        }
    }
}
