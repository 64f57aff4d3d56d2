//! The ports of a node that its replicas and its gateway get.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{Ipv4Addr, TcpListener};

use fleet_core::{Clock, SystemClock};
use fleet_service_spec::ReplicaId;
use fleet_service_spec::routes::Backend;

use crate::platform::{self, Reservation};

/// They are below those that the kernel gives to outgoing connections.
const PORTS: std::ops::Range<u16> = 10_000..20_000;

/// All [`PORTS`] are in use.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("its node has no free port")]
pub(crate) struct NoFreePort;

/// Reserves a free port, if possible the `preferred` one.
pub(crate) fn reserve(preferred: Option<u16>) -> Result<(u16, Reservation), NoFreePort> {
    let take = |port: u16| {
        let reservation = platform::reserve(port).ok()?;
        TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).ok().map(|_| (port, reservation))
    };
    // A random start makes it unlikely that a stale route of another node leads to the next replica.
    let first = SystemClock.boot_now().0.subsec_nanos() as usize % PORTS.len();
    let mut candidates = preferred.into_iter().chain(PORTS.cycle().skip(first).take(PORTS.len()));
    candidates.find_map(take).ok_or(NoFreePort)
}

/// The ports of a replica.
#[derive(Default)]
pub(crate) struct Ports {
    /// The port of the node for each of its ports, as other nodes know it.
    pub(crate) numbers: BTreeMap<u16, u16>,
    reservations: Vec<Reservation>,
}

impl Ports {
    /// Reserves a port for each of `targets` that has none, if possible the one that it had `before`.
    pub(crate) fn reserve(
        &mut self,
        targets: impl Iterator<Item = u16>,
        before: &BTreeMap<u16, u16>,
    ) -> Result<(), NoFreePort> {
        for target in targets {
            if let Entry::Vacant(number) = self.numbers.entry(target) {
                let (port, reservation) = reserve(before.get(&target).copied())?;
                number.insert(port);
                self.reservations.push(reservation);
            }
        }
        Ok(())
    }
}

/// How the node at `host` reaches the `port` of its own `replica`.
pub(crate) fn own_backend(replica: ReplicaId, host: &str, port: u16, is_container: bool) -> Backend {
    let loopback = format!("{}:{port}", Ipv4Addr::LOCALHOST);
    if is_container {
        return Backend { replica, address: loopback, fallback: None, gateway: None };
    }
    // A process that listens on all addresses may grant more to clients on loopback.
    Backend { replica, address: format!("{host}:{port}"), fallback: Some(loopback), gateway: None }
}
