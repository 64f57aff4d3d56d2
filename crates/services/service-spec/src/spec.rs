//! One version of a service: everything whose change needs new replicas.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::web::Web;
use crate::{Check, CheckTimes, Scaling, ServiceName};

/// A service as a file declares it.
#[derive(Clone, Debug, PartialEq)]
pub struct Declared {
    /// Its name.
    pub name: ServiceName,
    /// Its version.
    pub spec: Spec,
    /// The number of replicas. Without one, an existing service keeps its number, and a new one has one replica.
    pub replicas: Option<u32>,
    /// Its policy for scaling. Without one, an existing service keeps its policy.
    pub scaling: Option<Scaling>,
    /// The services that must be ready before its rollout begins.
    pub depends_on: Vec<Dependency>,
    /// Whether it becomes a new version even if nothing has changed, because its image may have.
    pub is_always_new: bool,
    /// The short names of all services of its Compose file, also of those that the request does not select.
    pub file_services: BTreeSet<String>,
}

/// A service that another one waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependency {
    /// Its name.
    pub service: ServiceName,
    /// What it must reach.
    pub condition: Condition,
    /// The pause after that, milliseconds.
    pub pause_ms: u64,
}

/// What a [`Dependency`] must reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Condition {
    /// Its deployment has completed.
    Deployed,
    /// Its replicas have also exited with code 0.
    Exited,
    /// Its deployment has ended, with any result.
    Ended,
}

/// One version of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Spec {
    /// What runs.
    pub program: Program,
    /// Its variables.
    pub environment: BTreeMap<String, String>,
    /// Its working directory.
    pub working_dir: Option<String>,
    /// The ports on which it listens. A process receives the first one in `PORT`.
    pub ports: Vec<Port>,
    /// Its health check. Without one, that of its image applies, or else the first port must accept connections.
    pub check: Option<Check>,
    /// The times that replace those of the check of its image.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check_times: Option<CheckTimes>,
    /// The most that a replica may use.
    pub limits: Resources,
    /// What a replica needs on its node.
    pub reservations: Resources,
    /// The nodes that may run it.
    pub placement: Placement,
    /// Whether at most one replica may run at any time.
    pub is_exclusive: bool,
    /// Whether its folders and anonymous volumes have no data that a successor needs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_stateless: bool,
    /// Whether another service waits for its end. Its deployment then completes only when it has exited with code 0.
    pub is_task: bool,
    /// When a replica starts again.
    pub restart: Restart,
    /// The name of the signal that asks a replica to stop; `SIGTERM` if absent.
    pub stop_signal: Option<String>,
    /// The time from that signal to `SIGKILL`, milliseconds; 10 s if absent.
    pub stop_grace_ms: Option<u64>,
    /// How this version replaces the previous one.
    pub update: Update,
    /// Its volumes and folders of the node.
    pub mounts: Vec<Mount>,
    /// The drivers of those named volumes that are no plain folders of the engine.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub drivers: BTreeMap<String, Driver>,
    /// Its configs.
    pub files: Vec<File>,
    /// The stored secrets that it receives.
    pub secrets: Vec<SecretUse>,
    /// Further names under which the containers of its namespace reach it.
    pub aliases: Vec<String>,
}

impl Spec {
    /// Its container, unless it is a process.
    pub fn container(&self) -> Option<&Container> {
        match &self.program {
            Program::Container(container) => Some(container),
            Program::Process { .. } => None,
        }
    }

    /// Its image, or its command, for people.
    pub fn summary(&self) -> String {
        match &self.program {
            Program::Container(container) => container.image.clone(),
            Program::Process { command } => match command.as_slice() {
                [shell, flag, line] if shell == "/bin/sh" && flag == "-c" => line.trim().replace('\n', "; "),
                words => words.join(" ").replace('\n', "; "),
            },
        }
    }

    /// The numbers on which it listens. Several of its ports may have the same one.
    pub fn targets(&self) -> BTreeSet<u16> {
        self.ports.iter().map(|port| port.target).collect()
    }

    /// The ports for UDP that the engine publishes on the nodes of its replicas.
    pub fn udp_ports(&self) -> impl Iterator<Item = &str> {
        let options = self.container().into_iter().flat_map(|container| &container.options);
        options.filter_map(|option| option.strip_prefix("--publish=")?.rsplit(':').nth(1))
    }

    /// Whether its variables or its host name have `template`.
    pub fn has_template(&self, template: &str) -> bool {
        let hostname = self.container().and_then(|container| container.hostname.as_ref());
        self.environment.values().chain(hostname).any(|text| text.contains(template))
    }

    /// The names of the stored secrets that the balancers need for it.
    pub fn route_secrets(&self) -> impl Iterator<Item = &str> {
        self.ports.iter().flat_map(|port| port.web.secrets())
    }

    /// Its host names whose certificates come from ACME.
    pub fn acme_hosts(&self) -> impl Iterator<Item = &str> {
        self.ports.iter().filter(|port| port.web.has_acme()).flat_map(|port| &port.hosts).map(String::as_str)
    }

    /// The words of `robot.allow` that a node needs for it.
    pub fn capabilities(&self) -> Vec<String> {
        let kind = if self.container().is_some() { "container" } else { "shell" };
        let secrets = self.secrets.iter().map(|secret| format!("secret:{}", secret.name));
        std::iter::once(kind.to_owned()).chain(secrets).collect()
    }

    /// The first of its [capabilities](Self::capabilities) that `allowed` lacks.
    pub fn missing_capability(&self, allowed: &[String]) -> Option<String> {
        let covers = |own: &String, word: &String| own == word || own == "secret:*" && word.starts_with("secret:");
        self.capabilities().into_iter().find(|word| !allowed.iter().any(|own| covers(own, word)))
    }
}

/// What a replica runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Program {
    /// A program of the node.
    Process {
        /// The program and its arguments.
        command: Vec<String>,
    },
    /// A container.
    Container(Box<Container>),
}

impl Default for Program {
    fn default() -> Self {
        Self::Process { command: Vec::new() }
    }
}

/// The settings that only a container has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Container {
    /// Its image.
    pub image: String,
    /// Whether a node pulls the image for each version, never, or by default only if it is missing.
    pub pulls: Option<bool>,
    /// Replaces the entry point of the image.
    pub entrypoint: Option<Vec<String>>,
    /// Replaces the command of the image.
    pub command: Vec<String>,
    /// Its host name.
    pub hostname: Option<String>,
    /// Further lines of its `/etc/hosts`: name and address.
    pub extra_hosts: Vec<(String, String)>,
    /// Options that Docker and podman both have, such as `--read-only`.
    pub options: Vec<String>,
}

impl Container {
    /// The tag of its image; `None` if it has none, or is named by its digest.
    pub fn tag(&self) -> Option<&str> {
        let last = self.image.rsplit('/').next().filter(|last| !last.contains('@'))?;
        last.split_once(':').map(|(_, tag)| tag)
    }

    /// Whether its image is expected to change under the same name.
    pub fn is_moving(&self) -> bool {
        self.pulls == Some(true) || !self.image.contains('@') && self.tag().is_none_or(|tag| tag == "latest")
    }
}

/// A port of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Port {
    /// Its number in the container. For a process it is only a name.
    pub target: u16,
    /// The port at which every node offers it.
    pub published: Option<u16>,
    /// Whether nodes offer it only to their own machine.
    pub is_local: bool,
    /// How its traffic is balanced.
    pub protocol: Protocol,
    /// The host names whose requests it receives; all others if empty.
    pub hosts: Vec<String>,
    /// The further rules for its requests.
    #[serde(skip_serializing_if = "Web::is_plain")]
    pub web: Web,
}

impl Port {
    /// How it is published, for people.
    pub fn offer(&self) -> Option<String> {
        let mut kind = vec![if self.web.is_tls() { "https" } else { self.protocol.as_str() }];
        kind.extend(self.web.redirect.map(|_| "redirects to https"));
        kind.extend(self.web.users.as_ref().map(|_| "password"));
        kind.extend(self.is_local.then_some("local"));

        let mut text = format!("{} ({})", self.published?, kind.join(", "));
        if !self.hosts.is_empty() {
            text += &format!(" for {}", self.hosts.join(", "));
        }
        if !self.web.paths.is_empty() {
            text += &format!(" at {}", Vec::from_iter(self.web.paths.iter().map(ToString::to_string)).join(", "));
        }
        Some(text)
    }

    /// Whether it can be published at the same number as `other`. Only HTTP can, with different host names or paths.
    pub fn can_share(&self, other: &Self) -> bool {
        let has_same_hosts =
            self.hosts.iter().any(|host| other.hosts.contains(host)) || self.hosts.is_empty() && other.hosts.is_empty();
        self.protocol == Protocol::Http
            && other.protocol == Protocol::Http
            && self.is_local == other.is_local
            && self.web.is_tls() == other.web.is_tls()
            && !(has_same_hosts && self.web.has_paths_of(&other.web))
    }
}

/// How traffic is balanced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Protocol {
    /// By connection.
    #[default]
    Tcp,
    /// By connection, which begins with the client's address in version 1 of the PROXY protocol.
    Proxy,
    /// By request.
    Http,
}

impl Protocol {
    /// Its name in files.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Proxy => "proxy",
            Self::Http => "http",
        }
    }
}

/// Processor time and memory. 0 means that there is no value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Resources {
    /// Thousandths of a processor.
    pub millicores: u64,
    /// Bytes of memory.
    pub memory_bytes: u64,
}

/// The nodes that may run a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Placement {
    /// Whether each of them runs one replica.
    pub is_global: bool,
    /// The conditions that a node must meet.
    pub constraints: Vec<Constraint>,
    /// Replicas are spread evenly over the values of the tag `KEY=VALUE` with this key.
    pub spread: Option<String>,
    /// Most replicas on one node.
    pub per_node_max: Option<u32>,
}

/// A condition for a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Constraint {
    /// It has this tag, or it does not.
    Tag(String, bool),
    /// It has this name, or it does not.
    Name(String, bool),
}

/// When a replica starts again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Restart {
    /// After exit code 0.
    pub after_success: bool,
    /// After this number of failures in a row, it does not.
    pub failures_max: Option<u32>,
    /// The least pause before it, milliseconds.
    pub delay_ms: u64,
}

impl Default for Restart {
    fn default() -> Self {
        Self { after_success: true, failures_max: None, delay_ms: 0 }
    }
}

/// How a version replaces the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Update {
    /// Replicas that are replaced at once; 0 means all.
    pub parallelism: u32,
    /// The pause before the next ones, milliseconds.
    pub delay_ms: u64,
    /// The time for which a new replica must stay healthy, milliseconds.
    pub watch_ms: u64,
    /// The longest time without progress, milliseconds.
    pub deadline_ms: u64,
    /// See [`Spec::stops_first`].
    pub stops_first: Option<bool>,
    /// Whether a failure brings the previous version back. Otherwise the rollout pauses.
    pub rolls_back: bool,
    /// The longest wait for the requests and connections of a replica that must stop, milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain_ms: Option<u64>,
    /// Extra replicas that run beside the previous version first.
    pub canary: Option<Canary>,
}

impl Default for Update {
    fn default() -> Self {
        Self {
            parallelism: 1,
            delay_ms: 0,
            watch_ms: 5_000,
            deadline_ms: 600_000,
            stops_first: None,
            rolls_back: true,
            drain_ms: None,
            canary: None,
        }
    }
}

/// The trial of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Canary {
    /// Its replicas.
    pub replicas: u32,
    /// After they were healthy for this time, the rollout continues by itself, milliseconds.
    pub promote_after_ms: Option<u64>,
}

/// Storage of a replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Mount {
    /// Its place on the node.
    pub source: Source,
    /// Its path in the container, or below the folder of a process.
    pub target: String,
    /// Whether a container can only read it.
    pub is_read_only: bool,
    /// The named volume that stands for its path, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    /// `z` or `Z`, if the engine must give it a label for SELinux.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<char>,
}

/// How the engine creates a named volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Driver {
    /// `local`, or a plugin of the engine.
    pub name: String,
    /// Its options. They may have a password.
    pub options: BTreeMap<String, String>,
}

/// The place of a [`Mount`] on the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Source {
    /// A volume of the namespace. It stays on one node, and outlives its services.
    Volume(String),
    /// An absolute path.
    Path(String),
    /// An anonymous volume. See [`Spec::passes_on_anonymous_volumes`].
    Temporary,
}

/// A config. Its content belongs to the version, so a change starts a rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    /// Its path in the container, or below the folder of a process.
    pub target: String,
    /// Its text.
    pub content: String,
    /// Whether it can be executed.
    pub is_program: bool,
}

/// A stored secret that a replica receives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SecretUse {
    /// The name of the secret.
    pub name: String,
    /// The path of its file as for a [`File`], or the name of its variable.
    pub target: String,
    /// Whether it is a variable.
    pub is_variable: bool,
}
