//! Turns the order for a replica into the programs that run it and check it.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use fleet_effects::Limits;
use fleet_effects::supervised::{NoEngine, Start};
use fleet_service_spec::host::{Addresses, Order};
use fleet_service_spec::routes::Backend;
use fleet_service_spec::{Container, Probe, Program, ReplicaId, Source, TEMPLATES, address_variable};

use crate::checks::{END_CHECKS, LOCAL_HOST, MARK, Trial};
use crate::context::Context;
use crate::images::Image;
use crate::ports::{Ports, own_backend};
use crate::storage::Volumes;
use crate::{folder, volumes};

/// The services of a replica's namespace by name.
pub(crate) type Names = BTreeMap<String, Addresses>;

/// Why the programs of a run cannot be prepared.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LaunchError {
    #[error(transparent)]
    NoEngine(#[from] NoEngine),
    #[error("it has no image")]
    NoImage,
    #[error("its files cannot be prepared in {}: {cause}", .folder.display())]
    Files { folder: PathBuf, cause: io::Error },
    #[error("its hosts file cannot be written: {0}")]
    Hosts(io::Error),
}

/// One run of one replica.
pub(crate) struct Launch<'a> {
    pub(crate) context: &'a Context,
    pub(crate) id: ReplicaId,
    pub(crate) order: &'a Order,
    pub(crate) names: &'a Names,
    pub(crate) ports: &'a Ports,
    /// The address of its container, once that is known.
    pub(crate) address: Option<IpAddr>,
    /// Its anonymous volumes.
    pub(crate) anonymous: &'a Volumes,
}

impl Launch<'_> {
    /// The name of its container.
    pub(crate) fn container_name(&self) -> String {
        self.context.container_name(self.id, &self.order.service)
    }

    /// Creates its folder, and returns its start and its check.
    pub(crate) async fn prepare(&self, image: Option<&Image>, probe: &Probe) -> Result<(Start, Trial), LaunchError> {
        let spec = &self.order.spec;
        let files = folder::create(self.context, self.id, self.order)
            .map_err(|cause| LaunchError::Files { folder: self.context.files(), cause })?;
        let limits = Limits { millicores: spec.limits.millicores, memory_bytes: spec.limits.memory_bytes };
        let mut start = match (&spec.program, image) {
            (Program::Container(container), Some(image)) => self.container(container, image, &files, limits).await?,
            (Program::Process { command }, _) => Start { limits, ..self.process(command) },
            (Program::Container(_), None) => return Err(LaunchError::NoImage),
        };
        (start.lease_end, start.secrets) = (self.order.lease_end, self.order.secrets.0.values().cloned().collect());
        let trial = match (probe, spec.container()) {
            (Probe::Running, _) => Trial::Nothing,
            (Probe::Tcp, container) => Trial::Tcp { backend: self.first_backend(), is_container: container.is_some() },
            (Probe::Http(path), _) => {
                Trial::Http { backend: self.first_backend(), host: self.checked_host(), path: path.clone() }
            }
            (Probe::Command(command), None) => {
                Trial::Command { start: Start { secrets: start.secrets.clone(), ..self.process(command) }, end: None }
            }
            (Probe::Command(command), Some(_)) => {
                let name = self.container_name();
                let mut check = self.context.supervisor.engine(&["exec", &format!("--env={MARK}"), &name]).await?;
                check.command.extend(command.iter().cloned());
                let end = self.context.supervisor.engine(&["exec", &name, "sh", "-c", END_CHECKS, MARK]).await?;
                Trial::Command { start: Start { secrets: start.secrets.clone(), ..check }, end: Some(Box::new(end)) }
            }
        };
        Ok((start, trial))
    }

    fn first_backend(&self) -> Backend {
        let is_container = self.order.spec.container().is_some();
        own_backend(self.id, &self.context.settings.host, self.first_port().unwrap_or_default(), is_container)
    }

    /// The host name in its checks with HTTP. Some servers accept only their own names.
    fn checked_host(&self) -> String {
        let hosts = self.order.spec.ports.first().into_iter().flat_map(|port| &port.hosts);
        hosts.min_by_key(|host| host.starts_with('*')).map_or(LOCAL_HOST.to_owned(), |host| host.replace('*', "www"))
    }

    fn first_port(&self) -> Option<u16> {
        self.ports.numbers.get(&self.order.spec.ports.first()?.target).copied()
    }

    /// `text` with the values of the templates.
    fn filled(&self, text: &str) -> String {
        let service = &self.order.service;
        let values = [
            self.context.settings.node.clone(),
            service.short().to_owned(),
            self.id.0.to_string(),
            self.id.name(service),
            self.order.node.clone(),
            self.order.service_key().to_owned(),
            self.order.slot.clone(),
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
            self.ports.numbers.iter().map(|(target, port)| (format!("PORT_{target}"), port.to_string())).collect();
        given.extend(self.first_port().map(|port| ("PORT".to_owned(), port.to_string())));
        given.insert("FLEET_LISTEN".to_owned(), Ipv4Addr::LOCALHOST.to_string());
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
            walls: folder::walls(self.context, self.id, self.order),
            ..Start::default()
        }
    }

    async fn container(
        &self,
        container: &Container,
        image: &Image,
        files: &[(PathBuf, String)],
        limits: Limits,
    ) -> Result<Start, LaunchError> {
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
        options.extend(limits.options());
        options.extend(container.options.iter().map(|option| at_address(option, self.context.settings.listen)));
        options.extend(spec.working_dir.iter().map(|folder| format!("--workdir={folder}")));
        options.extend(spec.stop_signal.iter().map(|signal| format!("--stop-signal={signal}")));
        let published = |(target, port)| format!("--publish={}:{port}:{target}", Ipv4Addr::LOCALHOST);
        options.extend(self.ports.numbers.iter().map(published));
        let hosts = (self.write_hosts()?, "/etc/hosts".to_owned());
        options.extend(
            files.iter().chain([&hosts]).map(|(file, target)| format!("--volume={}:{target}:ro", file.display())),
        );
        for mount in &spec.mounts {
            let target = &mount.target;
            let mode = match (mount.is_read_only, mount.label) {
                (true, Some(label)) => format!(":ro,{label}"),
                (false, Some(label)) => format!(":{label}"),
                (true, None) => ":ro".to_owned(),
                (false, None) => String::new(),
            };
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
    pub(crate) fn write_hosts(&self) -> Result<PathBuf, LaunchError> {
        let Some(container) = self.order.spec.container() else { return Ok(PathBuf::new()) };
        let hostname = self.hostname(container);
        // The engine chooses the address at the start. Until it is known, a server that listens on its own name listens on all.
        let own = self.address.unwrap_or(Ipv4Addr::UNSPECIFIED.into());

        let mut text = "127.0.0.1 localhost\n::1 localhost\n".to_owned();
        text.extend(container.extra_hosts.iter().map(|(name, address)| format!("{address} {name}\n")));
        for (name, Addresses { container: address, .. }) in self.names {
            // Swarm also has the name with that of the stack, and both with `tasks.`.
            let long = format!("{}_{name}", self.order.service.namespace());
            let short = if *name == hostname { "" } else { name };
            text += &format!("{address} {short} {long} tasks.{name} tasks.{long}\n");
        }
        text += &format!("{own} {hostname}\n");
        folder::write_hosts(self.context, self.id, &text).map_err(LaunchError::Hosts)
    }
}

/// `option`, with the address `listen` if it publishes a port without one. Only ports for UDP are such options.
fn at_address(option: &str, listen: IpAddr) -> String {
    match option.strip_prefix("--publish=").filter(|ports| ports.matches(':').count() == 1) {
        Some(ports) if listen.is_ipv4() && !listen.is_unspecified() => format!("--publish={listen}:{ports}"),
        Some(ports) if !listen.is_unspecified() => format!("--publish=[{listen}]:{ports}"),
        _ => option.to_owned(),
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
