//! The addresses of network interfaces that other machines can probably reach.

use std::net::IpAddr;

/// The beginnings of the names of interfaces that lead only to containers and virtual machines on this machine.
const INTERNAL_PREFIXES: [&str; 10] =
    ["docker", "podman", "cni", "flannel", "cali", "kube-", "virbr", "lxcbr", "lxdbr", "vboxnet"];
/// Docker names the bridge of a network `br-` and this number of hexadecimal digits.
const DOCKER_ID_DIGITS: usize = 12;

/// One address of an interface.
#[derive(Debug)]
struct Address {
    interface: String,
    ip: IpAddr,
    /// Whether the interface is up and has a link.
    is_running: bool,
    is_tunnel: bool,
}

/// The usable addresses, best first.
pub(super) fn addresses() -> Vec<IpAddr> {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot list the network interfaces; set the node's address with --advertise");
        Vec::new()
    });
    let addresses = interfaces.into_iter().map(|interface| Address {
        ip: interface.ip(),
        is_running: interface.is_oper_up(),
        is_tunnel: interface.is_p2p(),
        interface: interface.name,
    });
    ranked(addresses.collect())
}

/// Prefers configured addresses to link-local ones, cables to tunnels, and IPv4 to IPv6. Equal ones keep the system's order.
fn ranked(mut addresses: Vec<Address>) -> Vec<IpAddr> {
    addresses.retain(is_usable);
    addresses.sort_by_key(|address| {
        let is_link_local = matches!(address.ip, IpAddr::V4(ip) if ip.is_link_local());
        (is_link_local, address.is_tunnel, address.ip.is_ipv6())
    });
    addresses.into_iter().map(|address| address.ip).collect()
}

fn is_usable(address: &Address) -> bool {
    // Such an address is valid only with the name of an interface, which differs between machines.
    let needs_scope = matches!(address.ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
    address.is_running && !address.ip.is_loopback() && !needs_scope && !is_internal(&address.interface)
}

fn is_internal(interface: &str) -> bool {
    let is_docker_id = |id: &str| id.len() == DOCKER_ID_DIGITS && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    interface.split(':').next() == Some("lo")
        || interface.strip_prefix("br-").is_some_and(is_docker_id)
        || INTERNAL_PREFIXES.iter().any(|prefix| interface.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(interface: &str, ip: &str) -> Address {
        Address { interface: interface.to_owned(), ip: ip.parse().unwrap(), is_running: true, is_tunnel: false }
    }

    #[test]
    fn addresses_that_no_other_machine_reaches_are_left_out() {
        let useless = vec![
            address("lo", "127.0.0.1"),
            address("lo", "198.19.0.1"),
            address("docker0", "172.17.0.1"),
            address("br-3fa9c2d1e07b", "172.18.0.1"),
            address("virbr0", "192.168.122.1"),
            address("eth0", "fe80::1"),
            Address { is_running: false, ..address("eth1", "10.0.0.1") },
        ];
        assert_eq!(ranked(useless), Vec::<IpAddr>::new());
    }

    #[test]
    fn configured_ipv4_address_of_a_cable_comes_first() {
        let found = ranked(vec![
            address("eth0", "169.254.3.4"),
            Address { is_tunnel: true, ..address("tun0", "10.8.0.2") },
            address("eth0", "fd00::1"),
            address("br-lan", "10.78.0.1"),
            address("eth2", "10.0.0.1"),
        ]);
        let found: Vec<String> = found.iter().map(IpAddr::to_string).collect();
        assert_eq!(found, ["10.78.0.1", "10.0.0.1", "fd00::1", "10.8.0.2", "169.254.3.4"]);
    }
}
