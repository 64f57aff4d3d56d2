//! Reads `ports` and `expose`, and the labels with which Swarm stacks ask Traefik for a route.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use fleet_service_spec::{Port, Probe, Protocol, Spec};

use crate::deploy::Label;
use crate::reader::{Field, Map, Reader};
use crate::words;

/// Most ports of a service. Each replica records them.
const PORTS_MAX: usize = 16;
pub(crate) const PROTOCOLS: &[(&str, Protocol)] =
    &[("http", Protocol::Http), ("tcp", Protocol::Tcp), ("proxy", Protocol::Proxy)];

/// Reads the ports into `spec`. Returns the targets whose protocol the file names.
pub(crate) fn read(reader: &mut Reader<'_>, map: &mut Map<'_>, spec: &mut Spec) -> BTreeSet<u16> {
    let (mut named, is_process) = (BTreeSet::new(), spec.container().is_none());
    for item in reader.items(map, "ports") {
        let found = if item.is_map() {
            long(reader, &item, &mut named).into_iter().collect()
        } else {
            reader.parse(&item, short).unwrap_or_default()
        };
        for mut port in found {
            match port.published {
                // A process has no number of its own, so its only number is the published one.
                None if is_process => port.published = Some(port.target),
                None => {
                    reader.notice(&item, format!("port {0} is not published; write `{0}:{0}` for that", port.target))
                }
                Some(_) => {}
            }
            spec.ports.push(port);
        }
        check_count(reader, &item, spec);
    }
    for item in reader.items(map, "expose") {
        for target in reader.parse(&item, |text| without_protocol(text).and_then(range)).into_iter().flatten() {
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

fn without_protocol(text: &str) -> Result<&str, String> {
    match text.split_once('/') {
        None => Ok(text),
        Some((rest, name)) if name.eq_ignore_ascii_case("tcp") => Ok(rest),
        Some((_, other)) => Err(format!("Fleet balances TCP only, not `{other}`")),
    }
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

/// `[[ADDRESS:]PUBLISHED:]TARGET[/tcp]`, where the ports may be ranges.
fn short(text: &str) -> Result<Vec<Port>, String> {
    let mut parts = without_protocol(text)?.rsplitn(3, ':');
    let targets = range(parts.next().unwrap_or_default())?;
    let published = parts.next().filter(|part| !part.is_empty()).map(range).transpose()?;
    let is_local = parts.next().map(is_local).transpose()?.unwrap_or(false);
    if published.as_ref().is_some_and(|published| published.len() != targets.len()) {
        return Err("both ranges must have the same length".to_owned());
    }
    let mut published = published.into_iter().flatten();
    Ok(targets.map(|target| Port { target, published: published.next(), is_local, ..Port::default() }).collect())
}

fn long(reader: &mut Reader<'_>, item: &Field<'_>, named: &mut BTreeSet<u16>) -> Option<Port> {
    let mut map = reader.map(item);
    let target = reader.get(&mut map, "target", words::number(1..=u16::MAX));
    let published = reader.get(&mut map, "published", words::number(1..=u16::MAX));
    let is_local = reader.get(&mut map, "host_ip", is_local).unwrap_or(false);
    reader.get(&mut map, "protocol", |name| without_protocol(&format!("/{name}")).map(drop));
    let protocol = reader.get(&mut map, "app_protocol", |name| Ok(words::one_of(PROTOCOLS)(name).unwrap_or_default()));
    if reader.get(&mut map, "mode", words::one_of(&[("ingress", false), ("host", true)])) == Some(true) {
        reader.notice(item, "`mode: host` is not applied: every node balances the port");
    }
    map.skip("name");
    reader.finish(map);
    if target.is_none() {
        reader.error(item, "a port needs `target`");
    }
    named.extend(protocol.and(target));
    Some(Port { target: target?, published, is_local, protocol: protocol.unwrap_or_default(), hosts: Vec::new() })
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

/// The names in a rule such as ``Host(`a`) || Host(`b`, `c`)``.
fn hosts_of(rule: &str) -> Result<Vec<String>, String> {
    let mut hosts = Vec::new();
    for part in rule.split("||").map(str::trim) {
        let names =
            part.strip_prefix("Host(").and_then(|rest| rest.strip_suffix(')')).filter(|names| !names.contains('('));
        for name in names.ok_or("Fleet routes by `Host(…)` only")?.split(',') {
            hosts.push(host(name.trim().trim_matches(['`', '"']))?);
        }
    }
    Ok(hosts)
}

/// Turns the host rules and the port of Traefik's `labels` into a route at `http_port`.
pub(crate) fn read_labels(reader: &mut Reader<'_>, labels: &[Label<'_>], http_port: u16, spec: &mut Spec) {
    let is_off = |(name, value, _): &Label<'_>| {
        name == "traefik.enable" && value.as_deref().is_some_and(|value| words::boolean(value) == Ok(false))
    };
    let (mut hosts, mut targets, mut rule) = (BTreeSet::new(), BTreeSet::new(), None);
    let is_routed = !labels.iter().any(is_off);
    for (name, value, field) in labels {
        let (lower, value) = (name.to_ascii_lowercase(), value.as_deref().unwrap_or_default());
        let result = match lower.split('.').collect::<Vec<_>>()[..] {
            ["traefik", ..] if !is_routed => Ok(()),
            ["traefik", "enable"]
            | ["traefik", "docker" | "swarm", "network"]
            | ["traefik", "http", "routers", _, "service"] => Ok(()),
            ["traefik", "http", "routers", _, "rule"] => {
                rule = Some(field);
                hosts_of(value).map(|names| hosts.extend(names))
            }
            ["traefik", "http", "services", _, "loadbalancer", "server", "port"] => {
                words::number(1..=u16::MAX)(value).map(|port| targets.extend([port]))
            }
            ["traefik", "http", "services", _, "loadbalancer", "server", "scheme"] if value != "http" => {
                Err("Fleet sends plain HTTP to a replica; publish its port instead".to_owned())
            }
            // A middleware may be what protects the service.
            ["traefik", "http", "routers", _, "middlewares"]
                if !value.split(',').all(|name| name.contains("redirect")) =>
            {
                Err("Fleet has no middleware, and the service would be open without it".to_owned())
            }
            ["traefik", "tcp" | "udp" | "frontend", ..] => {
                Err("Fleet translates only the labels `traefik.http.…` of Traefik 2 and later; publish a port instead"
                    .to_owned())
            }
            _ => {
                reader.notice(field, format!("the label `{name}` is not applied"));
                Ok(())
            }
        };
        result.unwrap_or_else(|problem| reader.error(field, problem));
    }
    let Some(rule) = rule else { return };
    if targets.is_empty() {
        targets.extend(spec.ports.iter().map(|port| port.target));
    }
    let Some(&target) = targets.first().filter(|_| targets.len() == 1) else {
        return reader.error(rule, "the route needs exactly one port, in the label `….loadbalancer.server.port`");
    };
    reader.notice(rule, format!("every node serves this route at port {http_port}, without TLS"));
    spec.ports.retain(|port| port.target != target || port.published.is_some());
    let hosts = hosts.into_iter().collect();
    spec.ports.push(Port { target, published: Some(http_port), is_local: false, protocol: Protocol::Http, hosts });
}
