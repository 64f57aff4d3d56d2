//! The address that other nodes use for this one. A machine may receive another address at any time, for example with a
//! new DHCP lease. The node then restarts within its process and announces the address.
//!
//! Without a setting, the address is that of the route to the other nodes, else that of the default route, else that of a
//! network interface. A machine with none of these announces loopback, warns, and changes as soon as its network is up.

mod interfaces;

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use fleet_site_access::next_beat;
use fleet_trust::identity::Identity;
use tokio::sync::watch;

use crate::config::Settings;

/// How often the machine's addresses are checked.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// Checks in a row with the same new address before the node uses it. A network that restarts loses its addresses for
/// some seconds.
const CHECKS_MIN: u32 = 8;
/// Time limit for resolving a name.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);
/// An address for documentation (RFC 5737). Only a default route leads there.
const ELSEWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 9);

/// The problem of a node that announces loopback.
pub(crate) const LOOPBACK_PROBLEM: &str = "this node announces a loopback address, which other machines cannot reach";
/// The next step for such a node.
pub(crate) const LOOPBACK_REMEDY: &str = "Connect this machine to a network, or start fleetd with `--advertise HOST:PORT` and an address that others can reach.";

/// Whether a node that is open to other machines `announces` an address that they cannot reach.
pub(crate) fn is_unreachable(announces: SocketAddr, listen: SocketAddr) -> bool {
    announces.ip().to_canonical().is_loopback() && !listen.ip().is_loopback()
}

/// The address of this machine for a node that knows no other node; loopback if the machine has no network.
pub(crate) fn of_machine(listen: SocketAddr) -> IpAddr {
    let found = machine_addresses(listen);
    if found.len() > 1 && listen.ip().is_unspecified() {
        tracing::info!(
            ?found,
            "no default route: unless --advertise is set, the node announces the first of these addresses"
        );
    }
    found.first().copied().unwrap_or(Ipv4Addr::LOCALHOST.into())
}

/// The address of the default route, else those of the interfaces, best first.
fn machine_addresses(listen: SocketAddr) -> Vec<IpAddr> {
    match source_address(ELSEWHERE).filter(|ip| !ip.is_unspecified() && !ip.is_loopback()) {
        Some(ip) => vec![ip],
        None => interfaces::addresses().into_iter().filter(|ip| receives(listen, *ip)).collect(),
    }
}

/// `host:port` for other nodes: the configured address, else the listen address, else `ip` with the listening port.
pub(crate) fn advertised(settings: &Settings, ip: IpAddr) -> String {
    settings.advertise.clone().unwrap_or_else(|| {
        let ip = if settings.listen.ip().is_unspecified() { ip } else { settings.listen.ip() };
        SocketAddr::new(ip, settings.listen.port()).to_string()
    })
}

/// Whether the settings alone determine the address.
fn is_configured(settings: &Settings) -> bool {
    settings.advertise.is_some() || !settings.listen.ip().is_unspecified()
}

/// The address after a start: the previous one, unless the settings have another host or port, or the fleet was founded
/// without a network.
pub(crate) fn at_start(settings: &Settings, identity: &Identity) -> String {
    match ip_of(&identity.advertise) {
        None if !is_configured(settings) => identity.advertise.clone(),
        Some(ip) if ip.is_loopback() && identity.contacts.is_empty() => {
            advertised(settings, of_machine(settings.listen))
        }
        ip => advertised(settings, ip.unwrap_or(settings.listen.ip())),
    }
}

/// The address that the machine has now. `places`, `host:port`, are other nodes: they select the network interface.
pub(crate) async fn current(settings: &Settings, identity: &Identity, places: &[String]) -> String {
    if is_configured(settings) {
        return at_start(settings, identity);
    }
    let known = [identity.home_address.as_deref(), Some(&identity.advertise)];
    let is_founder = identity.contacts.is_empty();
    match known_address(known.into_iter().flatten(), is_founder, is_local) {
        Known::Valid(ip) => advertised(settings, ip),
        Known::Name => identity.advertise.clone(),
        Known::Lost => match outgoing(places, settings.listen).await {
            Some(ip) => advertised(settings, ip),
            // A machine without a network has no better address yet.
            None => identity.advertise.clone(),
        },
    }
}

/// The state of the addresses that a node has advertised.
#[derive(Debug, PartialEq, Eq)]
enum Known {
    /// The machine has this address.
    Valid(IpAddr),
    /// It is a host name, which stays valid when the machine moves.
    Name,
    /// The machine has none of them.
    Lost,
}

/// Selects the first of the `known` addresses that `is_local`. A node that founded its fleet without a network has a
/// loopback address, which is useless for others.
fn known_address<'a>(
    known: impl Iterator<Item = &'a str>,
    is_founder: bool,
    is_local: impl Fn(IpAddr) -> bool,
) -> Known {
    let ips: Vec<IpAddr> = known.filter_map(ip_of).collect();
    let is_valid = |ip: &IpAddr| is_local(*ip) && !(ip.is_loopback() && is_founder);
    match ips.iter().copied().find(is_valid) {
        Some(ip) => Known::Valid(ip),
        None if ips.is_empty() => Known::Name,
        None => Known::Lost,
    }
}

fn ip_of(address: &str) -> Option<IpAddr> {
    address.rsplit_once(':').and_then(|(host, _)| host.trim_matches(['[', ']']).parse().ok())
}

/// The address that this machine sends from towards the first of `places` that has a route, else its own.
async fn outgoing(places: &[String], listen: SocketAddr) -> Option<IpAddr> {
    let is_usable = |ip: &IpAddr| !ip.is_loopback() && receives(listen, *ip);
    for place in places {
        let Ok(Ok(found)) = tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host(place)).await else {
            continue;
        };
        if let Some(ip) = found.filter_map(source_address).find(is_usable) {
            return Some(ip);
        }
    }
    machine_addresses(listen).first().copied()
}

/// Whether a node that listens on `listen` receives the protocol of `ip`. With 0.0.0.0, it does not receive IPv6.
pub(crate) fn receives(listen: SocketAddr, ip: IpAddr) -> bool {
    ip.is_ipv4() || listen.is_ipv6()
}

/// Sets `restart` when the machine has had another address than the advertised one for some time. Loopback is replaced at
/// once.
pub(crate) async fn watch(settings: Settings, identity: Identity, places: Vec<String>, restart: watch::Sender<bool>) {
    let (mut seen, mut checks) = (identity.advertise.clone(), 0);
    let checks_min = if ip_of(&identity.advertise).is_some_and(|ip| ip.is_loopback()) { 1 } else { CHECKS_MIN };
    while !is_configured(&settings) {
        next_beat(CHECK_EVERY).await;
        let now = current(&settings, &identity, &places).await;
        checks = if now == seen { checks + 1 } else { 1 };
        if now != identity.advertise && checks >= checks_min {
            tracing::warn!(
                before = identity.advertise,
                now,
                "this machine has a new address: the node restarts with it"
            );
            restart.send_replace(true);
            return;
        }
        seen = now;
    }
}

/// Whether an interface of this machine has the address `ip`.
fn is_local(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_ok()
}

/// The address that the kernel would send from towards `target`. Nothing is sent.
pub(crate) fn source_address(target: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr = if target.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(target).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_address_is_replaced_until_the_first_one_returns() {
        let ip = |last| IpAddr::from([10, 0, 0, last]);
        let known = |addresses: &[&str], local: &[IpAddr]| {
            known_address(addresses.iter().copied(), false, |ip| local.contains(&ip))
        };
        assert_eq!(known(&["10.0.0.1:7000"], &[ip(1), ip(2)]), Known::Valid(ip(1)));
        assert_eq!(known(&["10.0.0.1:7000"], &[ip(2)]), Known::Lost);
        assert_eq!(known(&["10.0.0.1:7000", "10.0.0.2:7000"], &[ip(2)]), Known::Valid(ip(2)));
        assert_eq!(known(&["10.0.0.1:7000", "10.0.0.2:7000"], &[ip(1), ip(2)]), Known::Valid(ip(1)), "it returned");
        assert_eq!(known(&["robot-7:7000"], &[]), Known::Name);
    }

    #[test]
    fn loopback_address_of_a_founder_is_replaced() {
        let known = |is_founder| known_address(["127.0.0.1:7000"].into_iter(), is_founder, |_| true);
        assert_eq!((known(true), known(false)), (Known::Lost, Known::Valid([127, 0, 0, 1].into())));
    }
}
