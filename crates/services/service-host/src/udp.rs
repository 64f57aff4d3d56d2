//! Notices a container that waits for UDP, which the name of its service does not carry.

use std::net::{IpAddr, Ipv6Addr};

/// From this port on, the kernel gives ports to clients by default.
const FIRST_CLIENT_PORT: u16 = 32_768;
/// Clients of HTTP/3 fall back to TCP. SSDP and multicast DNS are not sent to a name.
const HARMLESS_PORTS: [u16; 3] = [443, 1_900, 5_353];

/// The lowest port on which the container of `process_id` listens, and which the engine's `options` do not publish.
pub(crate) async fn unpublished_port(process_id: i32, options: &[String]) -> Option<u16> {
    let mut sockets = String::new();
    for table in ["udp", "udp6"] {
        // A table is missing if the container has just ended, or the kernel has no IPv6.
        if let Ok(text) = tokio::fs::read_to_string(format!("/proc/{process_id}/net/{table}")).await {
            sockets.push_str(&text);
        }
    }
    lowest_unpublished(&sockets, options)
}

fn lowest_unpublished(sockets: &str, options: &[String]) -> Option<u16> {
    let is_published = |port: u16| options.iter().any(|option| option.ends_with(&format!(":{port}/udp")));
    let client_range = options.iter().find_map(|option| option.strip_prefix("--sysctl=net.ipv4.ip_local_port_range="));
    let first_client_port: u16 =
        client_range.and_then(|range| range.split_whitespace().next()?.parse().ok()).unwrap_or(FIRST_CLIENT_PORT);

    let ports = sockets.lines().filter_map(listening_port);
    ports.filter(|port| *port < first_client_port && !HARMLESS_PORTS.contains(port) && !is_published(*port)).min()
}

/// The port in a `line` of the kernel's table, unless its socket is connected or on loopback.
fn listening_port(line: &str) -> Option<u16> {
    let mut fields = line.split_whitespace();
    let (address, port) = fields.nth(1)?.split_once(':')?;
    let is_listening = fields.next()?.ends_with(":0000") && !parse_address(address)?.is_loopback();
    u16::from_str_radix(port, 16).ok().filter(|_| is_listening)
}

/// The kernel prints an address as hexadecimal words of 32 bits, in the byte order of the machine.
fn parse_address(text: &str) -> Option<IpAddr> {
    let mut bytes: Vec<u8> = Vec::new();
    for start in (0..text.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(text.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    if let Ok(octets) = <[u8; 4]>::try_from(bytes.as_slice()) {
        return Some(IpAddr::from(octets));
    }
    Some(Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unpublished_server_port_is_reported() {
        let options = ["--publish=1514:514/udp".to_owned()];
        for (case, line, expected) in [
            ("server", "1: 00000000:1FBD 00000000:0000 07", Some(8_125)),
            ("IPv6", "1: 00000000000000000000000000000000:1FBD 0:0000 07", Some(8_125)),
            ("heading", "sl local_address rem_address st", None),
            ("published", "1: 00000000:0202 00000000:0000 07", None),
            ("loopback", "1: 0100007F:1FBD 00000000:0000 07", None),
            ("IPv6 loopback", "1: 00000000000000000000000001000000:1FBD 0:0000 07", None),
            ("connected", "1: 0200580A:1FBD 0100580A:0035 01", None),
            ("client", "1: 00000000:9C40 00000000:0000 07", None),
            ("HTTP/3", "1: 00000000:01BB 00000000:0000 07", None),
        ] {
            assert_eq!(lowest_unpublished(line, &options), expected, "{case}");
        }

        let wide_range = ["--sysctl=net.ipv4.ip_local_port_range=1024 65000".to_owned()];
        assert_eq!(lowest_unpublished("1: 00000000:1FBD 00000000:0000 07", &wide_range), None);
    }
}
