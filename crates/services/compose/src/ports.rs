//! Reads `ports` and `expose`.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use fleet_service_spec::{Port, Probe, Program, Protocol, Spec};

use crate::reader::{Field, Map, Reader};
use crate::words;

/// Most ports of a service. Each replica records them.
pub(crate) const PORTS_MAX: usize = 16;
const UDP_PORTS_MAX: usize = 32;
pub(crate) const PROTOCOLS: &[(&str, Protocol)] =
    &[("http", Protocol::Http), ("tcp", Protocol::Tcp), ("proxy", Protocol::Proxy)];

/// Reads the ports into `spec`. Returns the targets whose protocol the file names.
pub(crate) fn read(reader: &mut Reader<'_>, map: &mut Map<'_>, spec: &mut Spec) -> BTreeSet<u16> {
    let (mut named, is_process) = (BTreeSet::new(), spec.container().is_none());
    for item in reader.items(map, "ports") {
        let (found, is_udp) = if item.is_map() {
            long(reader, &item, &mut named)
        } else {
            reader.parse(&item, short).unwrap_or_default()
        };
        if is_udp {
            publish_udp(reader, &item, &found, spec);
            continue;
        }
        for mut port in found {
            match port.published {
                // A process has no number of its own, so its only number is the published one.
                None if is_process => port.published = Some(port.target),
                None => {
                    reader.notice(&item, format!("port {0} is not published; write `{0}:{0}` for that", port.target))
                }
                Some(_) => {}
            }
            let is_same = |known: &&mut Port| {
                known.published.is_some() && (known.target, known.published) == (port.target, port.published)
            };
            match spec.ports.iter_mut().find(is_same) {
                Some(known) => *known = port,
                None => spec.ports.push(port),
            }
        }
        check_count(reader, &item, spec);
    }
    for item in reader.items(map, "expose") {
        let exposed = |text: &str| without_protocol(text).and_then(|(rest, is_udp)| Ok((range(rest)?, is_udp)));
        let Some((targets, is_udp)) = reader.parse(&item, exposed) else { continue };
        if is_udp {
            reader.notice(&item, "it is not applied: the name of a service leads only to its ports for TCP");
            continue;
        }
        for target in targets {
            if spec.ports.iter().all(|port| port.target != target) {
                spec.ports.push(Port { target, ..Port::default() });
            }
        }
        check_count(reader, &item, spec);
    }
    named
}

fn check_count(reader: &mut Reader<'_>, item: &Field<'_>, spec: &mut Spec) {
    if spec.ports.len() > PORTS_MAX {
        reader.error(item, format!("a service has at most {PORTS_MAX} ports"));
        spec.ports.clear();
    }
}

/// Lets the engine publish `ports` for UDP, which the balancer does not have. So only one replica can run on a node at a time.
fn publish_udp(reader: &mut Reader<'_>, item: &Field<'_>, ports: &[Port], spec: &mut Spec) {
    let Program::Container(container) = &mut spec.program else {
        return reader.error(item, "Fleet balances TCP only; a process opens its ports for UDP itself");
    };
    for Port { target, published, is_local, .. } in ports {
        let Some(published) = published else {
            let notice = format!(
                "port {target} is not published, and UDP to the name of a service is dropped; \
                 write `{target}:{target}/udp`, and send to its node"
            );
            return reader.notice(item, notice);
        };
        let address = if *is_local { "127.0.0.1:" } else { "" };
        let option = format!("--publish={address}{published}:{target}/udp");
        container.options.retain(|known| *known != option);
        container.options.push(option);
    }
    if container.options.iter().filter(|option| option.starts_with("--publish=")).count() > UDP_PORTS_MAX {
        container.options.clear();
        return reader.error(item, format!("a service has at most {UDP_PORTS_MAX} ports for UDP"));
    }

    if spec.update.stops_first.replace(true) == Some(false) {
        reader.error(item, "two replicas cannot have a port for UDP at once, so the service cannot start first");
    }
    spec.placement.per_node_max = Some(1);
    reader.notice(
        item,
        "UDP is not balanced: only the nodes with a replica offer this port, and not by the name of the service",
    );
}

/// `text` without its protocol, and whether that is UDP.
fn without_protocol(text: &str) -> Result<(&str, bool), String> {
    let (rest, name) = text.split_once('/').unwrap_or((text, "tcp"));
    is_udp(name).map(|is_udp| (rest, is_udp))
}

fn is_udp(protocol: &str) -> Result<bool, String> {
    words::one_of(&[("tcp", false), ("udp", true)])(&protocol.to_ascii_lowercase())
}

fn range(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let first = words::number(1..=u16::MAX)(first)?;
    Ok(first..=words::number(first..=first.saturating_add(PORTS_MAX as u16))(last)?)
}

/// Whether the address of a published port limits it to the node's own machine.
fn is_local(address: &str) -> Result<bool, String> {
    match address.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) if address.is_loopback() || address.is_unspecified() => Ok(address.is_loopback()),
        _ => Err(format!(
            "each node has its own address, so a port cannot be published at `{address}`; see `services.listen`"
        )),
    }
}

/// `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`, where the ports may be ranges, and whether they are for UDP.
fn short(text: &str) -> Result<(Vec<Port>, bool), String> {
    let (numbers, is_udp) = without_protocol(text)?;
    let mut parts = numbers.rsplitn(3, ':');
    let targets = range(parts.next().unwrap_or_default())?;
    let published = parts.next().filter(|part| !part.is_empty()).map(range).transpose()?;
    let is_local = parts.next().map(is_local).transpose()?.unwrap_or(false);
    if published.as_ref().is_some_and(|published| published.len() != targets.len()) {
        return Err("both ranges must have the same length".to_owned());
    }
    let mut published = published.into_iter().flatten();
    Ok((
        targets.map(|target| Port { target, published: published.next(), is_local, ..Port::default() }).collect(),
        is_udp,
    ))
}

fn long(reader: &mut Reader<'_>, item: &Field<'_>, named: &mut BTreeSet<u16>) -> (Vec<Port>, bool) {
    let mut map = reader.map(item);
    let target = reader.get(&mut map, "target", words::number(1..=u16::MAX));
    let published = reader.get(&mut map, "published", words::number(1..=u16::MAX));
    let is_local = reader.get(&mut map, "host_ip", is_local).unwrap_or(false);
    let is_udp = reader.get(&mut map, "protocol", is_udp).unwrap_or(false);
    let protocol = reader.get(&mut map, "app_protocol", |name| Ok(words::one_of(PROTOCOLS)(name).unwrap_or_default()));
    if reader.get(&mut map, "mode", words::one_of(&[("ingress", false), ("host", true)])) == Some(true) && !is_udp {
        reader.notice(item, "`mode: host` is not applied: every node balances the port");
    }
    map.skip("name");
    reader.finish(map);
    if target.is_none() {
        reader.error(item, "a port needs `target`");
    }
    named.extend(protocol.and(target));
    let port = |target| Port { target, published, is_local, protocol: protocol.unwrap_or_default(), ..Port::default() };
    (Vec::from_iter(target.map(port)), is_udp)
}

/// Balances a port by request if the health check speaks HTTP to it, unless its protocol is `named`.
pub(crate) fn recognize_http(spec: &mut Spec, named: &BTreeSet<u16>) {
    let Some(Probe::Command(command)) = spec.check.as_ref().map(|check| &check.probe) else { return };
    let (line, first) = (command.join(" "), spec.ports.first().map(|port| port.target));
    let addresses = line.split("http://localhost").skip(1).chain(line.split("http://127.0.0.1").skip(1));
    let port_of = |rest: &str| match rest.strip_prefix(':') {
        Some(rest) if rest.starts_with("$PORT") && !rest.starts_with("$PORT_") || rest.starts_with("${PORT}") => first,
        Some(rest) => rest.split(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok(),
        None => Some(80),
    };
    let checked: Vec<u16> = addresses.filter_map(port_of).collect();
    for port in spec.ports.iter_mut().filter(|port| checked.contains(&port.target) && !named.contains(&port.target)) {
        port.protocol = Protocol::Http;
    }
}

/// A host name, or `*.` and one, in lower case.
pub(crate) fn host(text: &str) -> Result<String, String> {
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let is_valid = text.len() <= 253 && text.strip_prefix("*.").unwrap_or(text).split('.').all(is_label);
    if is_valid { Ok(text.to_ascii_lowercase()) } else { Err(format!("`{text}` is not a host name")) }
}
