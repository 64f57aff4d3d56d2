//! The address that other nodes use for this one. A machine may receive another address at any time, for example with a
//! new DHCP lease. The node then restarts within its process and announces the address.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use fleet_trust::identity::Identity;
use tokio::sync::watch;

use crate::config::{HostFacts, Settings};

/// How often the machine's addresses are checked.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// Checks in a row with the same new address before the node uses it. A network that restarts loses its addresses for
/// some seconds.
const CHECKS_MIN: u32 = 8;
/// Time limit for resolving a name.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);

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

/// The address after a start: the previous one, unless the settings have another host or port.
pub(crate) fn at_start(settings: &Settings, identity: &Identity) -> String {
    match ip_of(&identity.advertise) {
        None if !is_configured(settings) => identity.advertise.clone(),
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

/// The address that this machine sends from towards the first of `places` that has a route, else of the default route.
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
    Some(HostFacts::read().route).filter(is_usable)
}

/// Whether a node that listens on `listen` receives the protocol of `ip`. With 0.0.0.0, it does not receive IPv6.
pub(crate) fn receives(listen: SocketAddr, ip: IpAddr) -> bool {
    ip.is_ipv4() || listen.is_ipv6()
}

/// Sets `restart` when the machine has had another address than the advertised one for some time.
pub(crate) async fn watch(settings: Settings, identity: Identity, places: Vec<String>, restart: watch::Sender<bool>) {
    let (mut seen, mut checks) = (identity.advertise.clone(), 0);
    while !is_configured(&settings) {
        tokio::time::sleep(CHECK_EVERY).await;
        let now = current(&settings, &identity, &places).await;
        checks = if now == seen { checks + 1 } else { 1 };
        if now != identity.advertise && checks >= CHECKS_MIN {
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
