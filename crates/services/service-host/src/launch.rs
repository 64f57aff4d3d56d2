//! Turns the order for a replica into the programs that run it and check it.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;

use fleet_core::{Clock, SystemClock};
use fleet_effects::Limits;
use fleet_effects::supervised::Start;
use fleet_service_spec::host::{Addresses, Order};
use fleet_service_spec::{Container, Probe, Program, ReplicaId, Source, TEMPLATES, address_variable};

use crate::checks::{LOCAL_HOST, Trial};
use crate::context::Context;
use crate::images::Image;
use crate::storage::Volumes;
use crate::{folder, platform, volumes};

/// The ports that replicas get. They are below those that the kernel gives to outgoing connections.
const PORTS: std::ops::Range<u16> = 10_000..20_000;

/// The services of a replica's namespace by name.
pub(crate) type Names = BTreeMap<String, Addresses>;

/// The ports of a replica.
#[derive(Default)]
pub(crate) struct Ports {
    /// The port of the node for each of its ports.
    pub(crate) numbers: BTreeMap<u16, u16>,
    reservations: Vec<platform::Reservation>,
}

impl Ports {
    /// Reserves a free port for each of `targets` that has none, if possible the one that it had `before`.
    pub(crate) fn reserve(
        &mut self,
        targets: impl Iterator<Item = u16>,
        before: &BTreeMap<u16, u16>,
    ) -> Result<(), String> {
        let take = |port: u16| {
            let reservation = platform::reserve(port).ok()?;
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).ok().map(|_| (port, reservation))
        };
        for target in targets {
            if self.numbers.contains_key(&target) {
                continue;
            }
            // A random start makes it unlikely that a stale route of another node leads to the next replica.
            let first = SystemClock.boot_now().0.subsec_nanos() as usize % PORTS.len();
            let mut candidates =
                before.get(&target).copied().into_iter().chain(PORTS.cycle().skip(first).take(PORTS.len()));
            let (port, reservation) = candidates.find_map(take).ok_or("its node has no free port")?;
            self.numbers.insert(target, port);
            self.reservations.push(reservation);
        }
        Ok(())
    }
}

/// One run of one replica.
pub(crate) struct Launch<'a> {
    pub(crate) context: &'a Context,
    pub(crate) id: ReplicaId,
    pub(crate) order: &'a Order,
    pub(crate) names: &'a Names,
    pub(crate) ports: &'a BTreeMap<u16, u16>,
    /// Its anonymous volumes.
    pub(crate) anonymous: &'a Volumes,
}

impl Launch<'_> {
    /// The name of its container.
    pub(crate) fn container_name(&self) -> String {
        self.context.container_name(self.id, &self.order.service)
    }

    /// Creates its folder, and returns its start and its check.
    pub(crate) async fn prepare(&self, image: Option<&Image>, probe: &Probe) -> Result<(Start, Trial), String> {
        let spec = &self.order.spec;
        let files = folder::create(self.context, self.id, self.order)
            .map_err(|error| format!("its files cannot be prepared in {}: {error}", self.context.files().display()))?;
        let limits = Limits { millicores: spec.limits.millicores, memory_bytes: spec.limits.memory_bytes };
        let mut start = match (&spec.program, image) {
            (Program::Container(container), Some(image)) => self.container(container, image, &files, limits).await?,
            (Program::Process { command }, _) => Start { limits, ..self.process(command) },
            (Program::Container(_), None) => return Err("it has no image".to_owned()),
        };
        (start.lease_end, start.secrets) = (self.order.lease_end, self.order.secrets.0.values().cloned().collect());
        let address = format!("{}:{}", self.context.settings.host, self.first_port().unwrap_or_default());
        let trial = match (probe, spec.container()) {
            (Probe::Running, _) => Trial::Nothing,
            (Probe::Tcp, container) => Trial::Tcp { address, is_container: container.is_some() },
            (Probe::Http(path), _) => Trial::Http { address, host: self.checked_host(), path: path.clone() },
            (Probe::Command(command), None) => {
                Trial::Command(Start { secrets: start.secrets.clone(), ..self.process(command) })
            }
            (Probe::Command(command), Some(_)) => {
                let mut check = self.context.supervisor.engine(&["exec", &self.container_name()]).await?;
                check.command.extend(command.iter().cloned());
                Trial::Command(Start { secrets: start.secrets.clone(), ..check })
            }
        };
        Ok((start, trial))
    }

    /// The host name in its checks with HTTP. Some servers accept only their own names.
    fn checked_host(&self) -> String {
        let hosts = self.order.spec.ports.first().into_iter().flat_map(|port| &port.hosts);
        hosts.min_by_key(|host| host.starts_with('*')).map_or(LOCAL_HOST.to_owned(), |host| host.replace('*', "www"))
    }

    fn first_port(&self) -> Option<u16> {
        self.ports.get(&self.order.spec.ports.first()?.target).copied()
    }

    /// `text` with the values of the templates.
    fn filled(&self, text: &str) -> String {
        let service = &self.order.service;
        let values = [
            self.context.settings.node.clone(),
            service.short().to_owned(),
            self.id.0.to_string(),
            self.id.name(service),
        ];
        TEMPLATES.iter().zip(values).fold(text.to_owned(), |text, (template, value)| text.replace(template, &value))
    }

    /// The variables of processes and containers.
    fn variables(&self) -> BTreeMap<String, String> {
        let Order { service, spec, secrets, version, .. } = self.order;
        let identity = [
            ("FLEET_NODE", self.context.settings.node.clone()),
            ("FLEET_SERVICE", service.to_string()),
            ("FLEET_REPLICA", self.id.name(service)),
            ("FLEET_VERSION", version.to_string()),
        ];
        let own = spec.environment.iter().map(|(name, value)| (name.clone(), self.filled(value)));
        let secret = spec.secrets.iter().filter(|secret| secret.is_variable);
        let secret = secret.filter_map(|secret| Some((secret.target.clone(), secrets.0.get(&secret.name)?.clone())));
        identity.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(own).chain(secret).collect()
    }

    fn process(&self, command: &[String]) -> Start {
        let folder = folder::path(self.context, self.id);
        let mut given: BTreeMap<String, String> =
            self.ports.iter().map(|(target, port)| (format!("PORT_{target}"), port.to_string())).collect();
        given.extend(self.first_port().map(|port| ("PORT".to_owned(), port.to_string())));
        let command = command.iter().map(|word| with_ports(word, &given)).collect();
        given.insert("FLEET_REPLICA_DIR".to_owned(), folder.display().to_string());
        for (name, addresses) in self.names {
            given.extend(addresses.local.map(|address| (address_variable(name), address.to_string())));
        }
        let work_dir = self.order.spec.working_dir.as_ref().map_or(folder, PathBuf::from);
        Start {
            command,
            environment: self.variables().into_iter().chain(given).collect(),
            work_dir: Some(work_dir),
            ..Start::default()
        }
    }

    async fn container(
        &self,
        container: &Container,
        image: &Image,
        files: &[(PathBuf, String)],
        limits: Limits,
    ) -> Result<Start, String> {
        let (spec, name) = (&self.order.spec, self.container_name());
        // Without `--stop-timeout`, the removal by podman lets a container run for 10 s after its lease.
        let mut start =
            self.context.supervisor.engine(&["run", "--name", &name, "--pull=never", "--stop-timeout=0"]).await?;
        start.pass_variables(self.variables().into_iter().collect());
        let options = &mut start.command;
        // The host keeps the output. The copy of Docker would have no limit, and would show secrets.
        options.push("--log-driver=none".to_owned());
        options.extend([
            format!("--hostname={}", self.hostname(container)),
            format!("--label=fleet.service={}", self.order.service),
        ]);
        options.extend(limits.options().into_iter().chain(container.options.iter().cloned()));
        options.extend(spec.working_dir.iter().map(|folder| format!("--workdir={folder}")));
        options.extend(spec.stop_signal.iter().map(|signal| format!("--stop-signal={signal}")));
        let listen = self.context.settings.listen;
        let outer = |port: u16| {
            if listen.is_unspecified() { port.to_string() } else { SocketAddr::new(listen, port).to_string() }
        };
        options.extend(self.ports.iter().map(|(target, port)| format!("--publish={}:{target}", outer(*port))));
        let hosts = (self.write_hosts()?, "/etc/hosts".to_owned());
        options.extend(
            files.iter().chain([&hosts]).map(|(file, target)| format!("--volume={}:{target}:ro", file.display())),
        );
        for mount in &spec.mounts {
            let (target, mode) = (&mount.target, if mount.is_read_only { ":ro" } else { "" });
            options.push(match &mount.source {
                Source::Volume(volume) => {
                    format!("--volume={}:{target}{mode}", volumes::engine_name(self.order, volume))
                }
                Source::Path(path) => format!("--volume={path}:{target}{mode}"),
                Source::Temporary => continue,
            });
        }
        options.extend(volumes::options(self.anonymous));
        let (program, arguments) = container.entrypoint.as_deref().and_then(<[String]>::split_first).unzip();
        options.extend(
            container.entrypoint.as_ref().map(|_| format!("--entrypoint={}", program.map_or("", String::as_str))),
        );
        options.push(image.tag.clone());
        options.extend(arguments.unwrap_or_default().iter().chain(&container.command).cloned());
        Ok(Start { container: Some(name), ..start })
    }

    fn hostname(&self, container: &Container) -> String {
        let default = || format!("replica-{}", self.id.0);
        container.hostname.as_deref().map_or_else(default, |name| self.filled(name))
    }

    /// Writes the names that its container knows, and returns the file.
    pub(crate) fn write_hosts(&self) -> Result<PathBuf, String> {
        let Some(container) = self.order.spec.container() else { return Ok(PathBuf::new()) };
        let mut text = format!("127.0.0.1 localhost\n::1 localhost\n127.0.0.1 {}\n", self.hostname(container));
        text.extend(container.extra_hosts.iter().map(|(name, address)| format!("{address} {name}\n")));
        text.extend(self.names.iter().map(|(name, addresses)| format!("{} {name}\n", addresses.container)));
        folder::write_hosts(self.context, self.id, &text)
            .map_err(|error| format!("its hosts file cannot be written: {error}"))
    }
}

/// `word` with the values of `$PORT`, `${PORT}` and the other `ports`, as a shell would give them.
fn with_ports(word: &str, ports: &BTreeMap<String, String>) -> String {
    let mut parts = word.split('$');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let end = part.find(|sign: char| !sign.is_ascii_alphanumeric() && sign != '_').unwrap_or(part.len());
        let (name, rest) = part.strip_prefix('{').and_then(|inner| inner.split_once('}')).unwrap_or(part.split_at(end));
        match ports.get(name) {
            Some(port) => format!("{text}{port}{rest}"),
            None => format!("{text}${part}"),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ports_are_replaced_in_a_command() {
        let ports =
            BTreeMap::from([("PORT".to_owned(), "10001".to_owned()), ("PORT_81".to_owned(), "10002".to_owned())]);
        assert_eq!(
            with_ports("$PORT,${PORT}x:$PORT_81 $PORTAL ${HOME} $ $", &ports),
            "10001,10001x:10002 $PORTAL ${HOME} $ $"
        );
    }
}
