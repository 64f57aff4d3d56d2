//! The gateway, through which other nodes reach the replicas of this host.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use fleet_balancer::{Destinations, Gateway, PeerTls};
use fleet_service_spec::ReplicaId;
use fleet_service_spec::host::{Orders, Peers, ReplicaStatus};
use tokio::sync::watch;

use crate::platform::Reservation;
use crate::ports::{self, NoFreePort, own_backend};
use crate::{Settings, peers};

/// The port of a gateway, unless that is taken.
const GATEWAY_PORT: u16 = 17_000;

#[derive(Default)]
pub(crate) struct Entrances {
    pub(crate) tls: watch::Sender<Option<Arc<PeerTls>>>,
    /// The source of those settings.
    peers: Option<Peers>,
    gateway: Option<(Gateway, SocketAddr, Reservation)>,
    /// Why other nodes may not reach a replica.
    pub(crate) problem: Option<String>,
}

impl Entrances {
    pub(crate) fn gateway_port(&self) -> Option<u16> {
        self.gateway.as_ref().map(|(_, address, _)| address.port())
    }

    /// Offers the replicas with these `statuses`, and returns their ports.
    pub(crate) fn follow(
        &mut self,
        orders: &Orders,
        settings: &Settings,
        statuses: &BTreeMap<ReplicaId, ReplicaStatus>,
    ) -> Destinations {
        let mut destinations = Destinations::new();
        for (id, status) in statuses {
            for port in status.ports.values() {
                destinations.insert((*id, *port), own_backend(*id, &settings.host, *port, status.is_container));
            }
        }

        self.problem = self.open_gateway(orders).err().map(|error| error.to_string());
        self.gateway.iter().for_each(|(gateway, ..)| gateway.set(destinations.clone()));
        destinations
    }

    fn open_gateway(&mut self, orders: &Orders) -> Result<(), GatewayError> {
        let Some(wanted) = &orders.peers else { return Ok(()) };
        if self.peers.as_ref() != Some(wanted) {
            let tls = peers::tls(wanted).map_err(|error| GatewayError::Tls(Box::new(error)))?;
            self.tls.send_replace(Some(Arc::new(tls)));
            self.peers = Some(wanted.clone());
        }
        let is_free = |port: &u16| orders.routes.listeners.keys().all(|address| address.port() != *port);
        let is_right = |own: &SocketAddr| own.ip() == wanted.listen && is_free(&own.port());
        if orders.replicas.is_empty() || self.gateway.as_ref().is_some_and(|(_, own, _)| is_right(own)) {
            return Ok(());
        }

        self.gateway = None;
        let (port, reservation) = ports::reserve(Some(orders.gateway_port.unwrap_or(GATEWAY_PORT)).filter(is_free))?;
        let address = SocketAddr::new(wanted.listen, port);
        let gateway = Gateway::start(address, self.tls.subscribe());
        let gateway = gateway.map_err(|cause| GatewayError::Listen { address, cause })?;
        self.gateway = Some((gateway, address, reservation));
        Ok(())
    }
}

/// Why the gateway is closed.
#[derive(Debug, thiserror::Error)]
enum GatewayError {
    #[error("cannot {}", fleet_core::error::chain(.0))]
    Tls(Box<fleet_core::Error>),
    #[error(transparent)]
    Port(#[from] NoFreePort),
    #[error("cannot listen on {address}: {cause}")]
    Listen { address: SocketAddr, cause: io::Error },
}
