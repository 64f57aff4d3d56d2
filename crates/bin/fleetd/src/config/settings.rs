//! The resolved settings of a node: a pure function of flags, file and host facts.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use fleet_accounts::ProviderSettings;
use fleet_checks::risks::SandboxDoubt;
use fleet_core::{Error, ErrorKind, SiteName, limits};
use fleet_effects::{BrowserDefaults, InstalledTools, Proxy, SPEAKS_KAFKA, Sandbox, TlsFiles};
use fleet_http_server::Base;
use fleet_job_runtime::job_files::FileLimits;
use fleet_node::decisions::placement::HOST_CAPABILITY;
use fleet_node::decisions::site_rules::SiteSet;
use fleet_submission::Preferences;
use fleet_trust::identity::{is_host_port, is_plain};
use fleet_workflow::SECRET_WORD;
use fleet_workflow::platform::{Platform, WINDOWS_SHELL_WORD};
use ipnet::IpNet;

use super::file::FileConfig;
use super::file::health::HealthSettings;
use super::host::HostFacts;
use super::places::Places;
use crate::platform;

/// Longest part of a refused text shown in a message, characters.
const SHOWN_MAX: usize = 80;

/// Default directory of secrets.
pub(super) const SECRETS_FOLDER: &str = "secrets";

/// Most host patterns sent to placement: each heartbeat carries them.
const HOSTS_TOLD_MAX: usize = 64;
/// Longest capability for a host pattern, bytes: the longest DNS name plus its prefix.
const HOST_WORD_BYTES_MAX: usize = 253 + HOST_CAPABILITY.len() + 2;

/// Flags of `start`, `join` and `dev`; each has a `FLEET_*` variable.
#[derive(Args, Clone, Debug, Default)]
pub struct NodeFlags {
    /// Development fleet: loopback only, no tokens, no credentials, everything allowed.
    #[arg(long, env = "FLEET_DEV")]
    pub dev: bool,
    /// Node name [default: the host name].
    #[arg(long, env = "FLEET_NAME")]
    pub name: Option<String>,
    /// Site of the node; `join` founds it if it does not exist [default: `default`; with `join` the seed's site].
    #[arg(long, env = "FLEET_SITE")]
    pub site: Option<String>,
    /// Data directory [default: /var/lib/fleet as root, else ~/.local/share/fleet].
    #[arg(long, env = "FLEET_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Listen address for gRPC and gossip [default: 0.0.0.0:7000; 127.0.0.1:7000 with --dev].
    #[arg(long, env = "FLEET_LISTEN", value_name = "ADDRESS:PORT")]
    pub listen: Option<String>,
    /// Address that other nodes use for this node [default: the listen address, or an address of this machine].
    #[arg(long, env = "FLEET_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Listen address for health, metrics and the HTTP API [default: 0.0.0.0:8000; 127.0.0.1:8000 with --dev].
    #[arg(long, env = "FLEET_HTTP", value_name = "ADDRESS:PORT")]
    pub http: Option<String>,
    /// Second listen address with only health and metrics, such as 0.0.0.0:8001 [default: none].
    #[arg(long, env = "FLEET_ROBOT_HTTP", value_name = "ADDRESS:PORT")]
    pub robot_http: Option<SocketAddr>,
    /// Tag that workflows can require (repeatable).
    #[arg(long = "tag", env = "FLEET_TAG", value_delimiter = ',', value_name = "TAG")]
    pub tags: Vec<String>,
    /// Maximum number of concurrent jobs [default: twice the number of cores].
    #[arg(long, env = "FLEET_SLOTS", value_name = "N")]
    pub slots: Option<u32>,
    /// Configuration file, or a directory with such files [default: /etc/fleet/fleetd.yaml if present].
    #[arg(long, env = "FLEET_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Log level or filter directives [default: info].
    #[arg(long, env = "FLEET_LOG_LEVEL", value_name = "LEVEL")]
    pub log_level: Option<String>,
    /// Log format: text or json [default: text].
    #[arg(long, env = "FLEET_LOG_FORMAT", value_name = "FORMAT")]
    pub log_format: Option<String>,
    /// Start the only node of a site although its write-ahead file is lost. The refused start prints the code.
    #[arg(long, env = "FLEET_ACCEPT_WAL_LOSS", value_name = "CODE")]
    pub accept_wal_loss: Option<String>,
    /// Check the settings and exit, without starting the node.
    #[arg(long)]
    pub check: bool,
    /// Stop when standard input closes: for a parent process that owns this one.
    #[arg(long, hide = true)]
    pub stop_on_stdin_close: bool,
}

/// What jobs may do on this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RobotAllow {
    /// Hosts for `call: http`: exact names, `*.suffix`, or `*`.
    pub http: Vec<String>,
    /// `run: shell`.
    pub shell: bool,
    /// Languages for `run: script`.
    pub script: Vec<String>,
    /// `run: container`.
    pub container: bool,
    /// Secrets by name, or `*`.
    pub secrets: Vec<String>,
    /// Standard tool servers by name, or `*`.
    pub tools: Vec<String>,
    /// The tool servers that this machine has. Empty until the node has looked for them.
    pub servers: InstalledTools,
    /// The sandbox of this machine, unless it is turned off. `None` also until the node has set it up.
    pub sandbox: Option<Arc<Sandbox>>,
    /// What `doctor` says about a sandbox that the kernel does not enforce, or not completely.
    pub sandbox_doubt: Option<SandboxDoubt>,
    /// The names of the folders that jobs may ask for.
    pub folders: Vec<String>,
}

impl Default for RobotAllow {
    fn default() -> Self {
        Self {
            http: vec!["*".to_owned()],
            shell: false,
            script: Vec::new(),
            container: false,
            secrets: Vec::new(),
            tools: Vec::new(),
            servers: InstalledTools::default(),
            sandbox: None,
            sandbox_doubt: None,
            folders: Vec::new(),
        }
    }
}

impl RobotAllow {
    /// Everything, as in a development fleet.
    pub fn everything() -> Self {
        Self {
            http: vec!["*".to_owned()],
            shell: true,
            script: vec!["python".to_owned(), "js".to_owned()],
            container: true,
            secrets: vec!["*".to_owned()],
            tools: vec!["*".to_owned()],
            ..Self::default()
        }
    }

    /// The capabilities for placement: `container`, `http`, `kafka`, `shell`, `script:python`, `script:js`.
    pub fn capabilities(&self) -> Vec<String> {
        let mut words: Vec<String> = self.script.iter().map(|language| format!("script:{language}")).collect();
        if !self.http.is_empty() {
            words.push("http".to_owned());
            if SPEAKS_KAFKA {
                words.push("kafka".to_owned());
            }
        }
        if self.shell {
            words.push("shell".to_owned());
        }
        if self.container && Platform::OWN == Platform::Linux {
            words.push("container".to_owned());
        }
        words.sort();
        words.dedup();
        words
    }

    /// The capabilities as other nodes must see them, with the platform.
    fn offers(&self) -> Vec<String> {
        let is_windows = Platform::OWN == Platform::Windows;
        let offer = |word: String| if is_windows && word == "shell" { WINDOWS_SHELL_WORD.to_owned() } else { word };
        self.capabilities().into_iter().map(offer).chain([Platform::OWN.word().to_owned()]).collect()
    }

    /// A capability for each secret: `secret:NAME`.
    pub fn secret_words(&self) -> Vec<String> {
        self.secrets.iter().map(|name| format!("{SECRET_WORD}{name}")).collect()
    }

    /// The capabilities and secrets that this node checks itself before it runs an effect or a replica.
    pub fn checked_words(&self) -> Vec<String> {
        [self.capabilities(), self.secret_words()].concat()
    }

    /// The capabilities, secrets, host patterns and tool servers that placement and other sites see, sorted.
    pub fn words(&self) -> Vec<String> {
        let mut words = [self.offers(), self.secret_words(), self.host_words(), self.servers.words()].concat();
        words.extend(self.folders.iter().map(|name| format!("{}{name}", fleet_workflow::FOLDER_WORD)));
        words.extend([fleet_workflow::FILE_WORD, fleet_workflow::ANY_HOST_WORD].map(str::to_owned));
        words.sort();
        words.dedup();
        words
    }

    /// The capabilities that a joining node sends. Hosts and secrets are left out if a seed would refuse them as too many or
    /// too long; the robot sends all of them when it connects.
    pub fn words_to_join_with(&self) -> Vec<String> {
        let words = self.words();
        let fit = words.len() <= limits::TAGS_MAX && words.iter().all(|word| is_plain(word, limits::TAG_BYTES_MAX));
        if fit { words } else { self.offers() }
    }

    /// A capability for each host pattern. None if the patterns are too many or too long: placement then ignores
    /// hosts, and the robot still checks each call.
    pub fn host_words(&self) -> Vec<String> {
        let words: Vec<String> = self.http.iter().map(|pattern| format!("{HOST_CAPABILITY}{pattern}")).collect();
        let fit = words.len() <= HOSTS_TOLD_MAX && words.iter().all(|word| is_plain(word, HOST_WORD_BYTES_MAX));
        if fit { words } else { Vec::new() }
    }
}

/// Log format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

impl LogFormat {
    /// The format named `word`, in upper or lower case.
    pub fn from_word(word: &str) -> Option<Self> {
        match word.to_ascii_lowercase().as_str() {
            "text" => Some(Self::Text),
            "json" => Some(Self::Json),
            _ => None,
        }
    }
}

/// The sources of the workflow viewer and the form renderer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ViewerSettings {
    /// Directory with workflow files.
    pub workflows_dir: Option<PathBuf>,
    /// Directory with JSON Schemas.
    pub schemas_dir: Option<PathBuf>,
    /// Hosts that need no public address.
    pub private_hosts: Vec<String>,
}

/// The checked settings of a node.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Development fleet.
    pub dev: bool,
    /// Name of the node.
    pub name: String,
    /// Site of the node.
    pub site: Option<SiteName>,
    /// Data directory.
    pub data_dir: PathBuf,
    /// Address for gRPC and gossip.
    pub listen: SocketAddr,
    /// `host:port` that others use; `None`: the local address used towards the seed, or that of the machine.
    pub advertise: Option<String>,
    /// Address for health and metrics.
    pub http: SocketAddr,
    /// Whether local programs may publish events over HTTP without a credential.
    pub http_events: bool,
    /// Certificate and key of the HTTP port.
    pub http_tls: Option<(PathBuf, PathBuf)>,
    /// Proxies that encrypt the requests of their clients to the HTTP port.
    pub http_plain_from: Vec<IpNet>,
    /// The address under which senders of webhooks, and the clients of proxies, know the site.
    pub public_url: Option<Base>,
    /// Requests to the HTTP API per minute for each caller with a credential.
    pub http_rate: u32,
    /// Whether clients of other sites may make changes here without an API key.
    pub trusts_sites: bool,
    /// The other sites whose definitions get secrets; `None`: the first site.
    pub trusted_sites: Option<SiteSet>,
    /// The other sites that may send any job and call; `None`: the first site.
    pub admitted_sites: Option<SiteSet>,
    /// Whether other sites may use this one as a hub.
    pub may_be_hub: bool,
    /// The OpenID provider.
    pub provider: Option<ProviderSettings>,
    /// Limits and defaults of requests.
    pub preferences: Preferences,
    /// The defaults of browser tasks.
    pub browser: BrowserDefaults,
    /// Alert rules and receivers.
    pub alerts: fleet_alerts::settings::AlertSettings,
    /// The sources of the workflow viewer and the form renderer.
    pub viewer: ViewerSettings,
    /// The thresholds of `/health`, and its second port.
    pub health: HealthSettings,
    /// Tags of the robot.
    pub tags: Vec<String>,
    /// Slots of the robot.
    pub slots: u32,
    /// Actions allowed to jobs on this machine.
    pub allow: RobotAllow,
    /// Tool servers of this machine: the name, the program and its arguments.
    pub tools: Vec<(String, String, Vec<String>)>,
    /// Directory with a file for each secret.
    pub secrets_dir: PathBuf,
    /// Whether the owner has turned the sandbox off.
    pub is_sandbox_off: bool,
    /// The folders that jobs may use besides their own.
    pub folders: Vec<fleet_effects::NamedFolder>,
    /// The file or folder in `--config`.
    pub config: Option<PathBuf>,
    /// The user that runs the processes and tools of jobs; `None`: the node's own.
    pub robot_user: Option<String>,
    /// The most programs of jobs that run at once, if the machine does not decide that.
    pub programs: Option<u32>,
    /// The most that each process, script and container of a job may use.
    pub limits: fleet_effects::Limits,
    /// The published ports of services.
    pub services: super::file::ServiceSettings,
    /// The secrets in HashiCorp Vault.
    pub vault: Option<fleet_secrets::vault::VaultSettings>,
    /// Files with certificates for connections of jobs.
    pub tls: TlsFiles,
    /// Proxy for HTTP calls and files; `None`: as in the environment.
    pub proxy: Option<Proxy>,
    /// Hosts that are called without the proxy; `None`: as in the environment.
    pub no_proxy: Option<Vec<String>>,
    /// Free space below which new work is refused, bytes.
    pub reserve_bytes: u64,
    /// Memory for cached pages of the store, bytes.
    pub cache_bytes: u64,
    /// The name of the one loss of the write-ahead file that the operator accepts.
    pub accepted_wal_loss: Option<String>,
    /// Whether this node keeps actor links to others.
    pub actor_links: bool,
    /// Log level or directives.
    pub log_level: String,
    /// Log format.
    pub log_format: LogFormat,
    /// The outputs of the log.
    pub log: fleet_logs::settings::Outputs,
    /// Time that running jobs have to end when the node stops.
    pub grace: Duration,
    /// Retention of ended jobs.
    pub ended_jobs_kept: Duration,
    /// How long a gap in the site's time fires nothing, unless something confirms it.
    pub clock_probation: Duration,
    /// Most ended jobs to keep.
    pub ended_jobs_max: Option<u64>,
    /// Most unfinished jobs below one root job.
    pub descendants_max: u64,
    /// Limits and retention of the files of jobs.
    pub files: FileLimits,
    /// The place and the schedule of backups.
    pub backup: fleet_backup::Settings,
    /// Nodes to join; empty: found a fleet.
    pub seeds: Vec<String>,
    /// File with a join token.
    pub token_file: Option<PathBuf>,
    /// Stop when standard input closes.
    pub stop_on_stdin_close: bool,
}

impl Settings {
    /// Flags over file over defaults.
    ///
    /// # Errors
    /// `InvalidInput` that lists every wrong value.
    pub fn resolve(flags: &NodeFlags, file: FileConfig, host: &HostFacts) -> Result<Self, Error> {
        Self::checked(flags, file, host).map_err(|problems| invalid(&problems))
    }

    /// The same with the list of wrong values.
    pub(super) fn checked(flags: &NodeFlags, file: FileConfig, host: &HostFacts) -> Result<Self, Vec<String>> {
        let mut problems = file.problems.clone();
        let places = Places::of(flags, &file);
        let default_host = if flags.dev { "127.0.0.1" } else { "0.0.0.0" };
        let listen = flags.listen.clone().or(file.listen).unwrap_or_else(|| format!("{default_host}:7000"));
        let http = flags.http.clone().or(file.http).unwrap_or_else(|| format!("{default_host}:8000"));
        let site = flags.site.clone().or(file.site);
        let tags = if flags.tags.is_empty() { file.tags } else { flags.tags.clone() };
        let log_format = given(&flags.log_format).and_then(|word| parse_log_format(word, &mut problems));
        let settings = Self {
            dev: flags.dev,
            name: flags.name.clone().or(file.name).unwrap_or_else(|| host.name.clone()),
            site: site.and_then(|site| parse_site(&places.site, &site, &mut problems)),
            data_dir: flags.data_dir.clone().or(file.data_dir).unwrap_or_else(|| default_data_dir(host)),
            listen: parse_address(&places.listen, &listen, &mut problems),
            advertise: flags.advertise.clone().or(file.advertise),
            http: parse_address(&places.http, &http, &mut problems),
            http_events: flags.dev || file.http_events.unwrap_or(false),
            http_tls: file.http_tls,
            http_plain_from: parse_proxies(&file.http_plain_from, &mut problems),
            public_url: parse_public_url(file.public_url.as_deref(), &mut problems),
            http_rate: file.http_rate.unwrap_or(limits::HTTP_REQUESTS_PER_MINUTE),
            trusts_sites: file.trusts_sites.unwrap_or(true),
            trusted_sites: parse_sites("sites.trusted", file.trusted_sites, &mut problems),
            may_be_hub: file.may_be_hub.unwrap_or(true),
            admitted_sites: parse_sites("sites.admitted", file.admitted_sites, &mut problems),
            provider: file.provider.clone(),
            health: HealthSettings { listen: flags.robot_http.or(file.health.listen), ..file.health },
            preferences: file.preferences,
            browser: file.browser,
            alerts: file.alerts.clone(),
            viewer: file.viewer.clone(),
            tags,
            slots: flags.slots.or(file.slots).unwrap_or(host.cores.saturating_mul(2).min(limits::SLOTS_MAX)),
            allow: if flags.dev { RobotAllow::everything() } else { file.allow.unwrap_or_default() },
            tools: file.tools,
            secrets_dir: file.secrets_dir.unwrap_or_else(|| platform::settings_dir().join(SECRETS_FOLDER)),
            is_sandbox_off: file.is_sandbox_off,
            folders: file.folders,
            config: flags.config.clone(),
            robot_user: file.robot_user,
            programs: file.programs,
            limits: file.limits,
            services: file.services,
            vault: file.vault,
            tls: file.tls,
            proxy: file.proxy,
            no_proxy: file.no_proxy,
            reserve_bytes: file.reserve_bytes.unwrap_or(limits::STORE_RESERVE_BYTES),
            cache_bytes: file.cache_bytes.unwrap_or(64 << 20),
            accepted_wal_loss: flags.accept_wal_loss.clone(),
            actor_links: file.actor_links.unwrap_or(true),
            log_level: given(&flags.log_level).or(given(&file.log_level)).unwrap_or("info").to_owned(),
            log_format: log_format.or(file.log_format).unwrap_or_default(),
            log: file.log,
            ended_jobs_kept: file.keep_days.map_or(limits::ENDED_JOB_RETENTION, |days| Duration::from_hours(days * 24)),
            clock_probation: file.clock_probation.unwrap_or(fleet_replication::timekeeper::PROBATION),
            ended_jobs_max: file.keep_count,
            descendants_max: file.descendants.unwrap_or(limits::DESCENDANTS_MAX_DEFAULT),
            files: file.files,
            backup: file.backup,
            grace: file.grace.unwrap_or(Duration::from_secs(300)),
            seeds: file.seeds,
            token_file: file.token_file,
            stop_on_stdin_close: flags.stop_on_stdin_close,
        };
        settings.check(&places, &mut problems);
        if problems.is_empty() { Ok(settings) } else { Err(problems) }
    }

    /// Applies the checks that a joining node must pass. A founder has no other node that would check them.
    fn check(&self, places: &Places, problems: &mut Vec<String>) {
        let bound = limits::TAG_BYTES_MAX;
        let plain = format!("must have 1 to {bound} bytes and no control characters");
        if !is_plain(&self.name, bound) {
            problems.push(format!("{}: `{}` {plain}", places.name, shown(&self.name)));
        }
        for (place, words) in [(places.tags.as_str(), &self.tags), ("robot.allow.secrets", &self.allow.secrets)] {
            if words.len() > limits::TAGS_MAX {
                problems.push(format!(
                    "{place}: {} entries, but at most {} are allowed",
                    words.len(),
                    limits::TAGS_MAX
                ));
            }
            for word in words.iter().filter(|word| !is_plain(word, bound)) {
                problems.push(format!("{place}: `{}` {plain}", shown(word)));
            }
        }
        if self.slots == 0 || self.slots > limits::SLOTS_MAX {
            problems.push(format!("{}: must be 1 to {}", places.slots, limits::SLOTS_MAX));
        }
        if let Some(advertise) = &self.advertise
            && !(is_host_port(advertise) && is_plain(advertise, limits::ADDRESS_BYTES_MAX))
        {
            problems.push(format!("{}: `{}` is not host:port", places.advertise, shown(advertise)));
        }
        for seed in self.seeds.iter().filter(|seed| !is_host_port(seed)) {
            problems.push(format!("the file's fleet.seeds: `{}` is not host:port", shown(seed)));
        }
        let second = self.health.listen.map(|address| ("--robot-http or health.listen", address));
        for (place, address) in [(&*places.listen, self.listen), (&*places.http, self.http)].into_iter().chain(second) {
            if self.dev && !address.ip().is_loopback() {
                problems.push(format!(
                    "{place}: a development fleet listens on loopback only; {address} is not a loopback address"
                ));
            }
        }
    }
}

/// The error for `problems`. Several have a line each.
pub(super) fn invalid(problems: &[String]) -> Error {
    let separator = if problems.len() > 1 { "\n  " } else { " " };
    Error::new(ErrorKind::InvalidInput, format!("invalid settings:{separator}{}", problems.join(separator)))
        .with_next_step("See `fleetd start --help` and config/fleetd.yaml.")
}

fn default_data_dir(host: &HostFacts) -> PathBuf {
    match &host.home {
        Some(home) if !host.is_root => home.join(platform::DATA_DIR_IN_HOME),
        _ => platform::system_data_dir(),
    }
}

fn parse_address(place: &str, text: &str, problems: &mut Vec<String>) -> SocketAddr {
    text.parse().unwrap_or_else(|_| {
        problems.push(format!("{place}: `{}` is not address:port, such as 0.0.0.0:7000", shown(text)));
        SocketAddr::from(([127, 0, 0, 1], 0))
    })
}

fn parse_site(place: &str, name: &str, problems: &mut Vec<String>) -> Option<SiteName> {
    // A valid site name needs no escape, so escaping changes only invalid texts.
    shown(name).parse().map_err(|problem| problems.push(format!("{place}: {problem}"))).ok()
}

fn parse_sites(key: &str, names: Option<Vec<String>>, problems: &mut Vec<String>) -> Option<SiteSet> {
    let names: Vec<String> = names?.iter().map(|name| shown(name)).collect();
    SiteSet::parse(&names).map_err(|problem| problems.push(format!("{key}: {problem}; or write only `*` for all"))).ok()
}

/// Any program at these addresses could pretend to be a proxy. It gains no rights by that.
fn parse_proxies(texts: &[String], problems: &mut Vec<String>) -> Vec<IpNet> {
    let mut proxies = Vec::with_capacity(texts.len());
    for text in texts {
        match text.parse::<IpAddr>().map(|address| IpNet::from(address.to_canonical())).or_else(|_| text.parse()) {
            Ok(network) => proxies.push(network),
            Err(_) => problems.push(format!(
                "node.http-plain-from: `{}` is no address such as 10.0.0.5, and no network such as 10.0.0.0/24",
                shown(text)
            )),
        }
    }
    proxies
}

fn parse_public_url(url: Option<&str>, problems: &mut Vec<String>) -> Option<Base> {
    url?.parse().map_err(|problem| problems.push(format!("node.public-url: {problem}"))).ok()
}

/// The text of a flag, unless it is empty, as from an empty variable.
fn given(flag: &Option<String>) -> Option<&str> {
    flag.as_deref().filter(|text| !text.trim().is_empty())
}

fn parse_log_format(word: &str, problems: &mut Vec<String>) -> Option<LogFormat> {
    let format = LogFormat::from_word(word);
    if format.is_none() {
        problems.push(format!("--log-format or FLEET_LOG_FORMAT: `{}` is not one of text, json", shown(word)));
    }
    format
}

/// A refused text for the terminal: shortened, with control characters escaped.
fn shown(text: &str) -> String {
    text.chars().take(SHOWN_MAX).flat_map(char::escape_debug).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host() -> HostFacts {
        HostFacts { name: "box".to_owned(), cores: 4, is_root: false, home: Some(PathBuf::from("/home/ada")) }
    }

    #[test]
    fn placement_gets_host_patterns_only_if_few_and_short() {
        let told = |http: Vec<String>| RobotAllow { http, ..RobotAllow::default() }.host_words().len();
        let many = |count: usize| (0..count).map(|number| format!("h{number}.example")).collect::<Vec<_>>();
        assert_eq!(RobotAllow::everything().host_words(), ["http:*"]);
        assert_eq!((told(many(64)), told(many(65)), told(Vec::new())), (64, 0, 0));
        assert_eq!(told(vec!["x".repeat(300), "y.example".to_owned()]), 0);
    }

    #[test]
    fn flags_override_file_and_file_overrides_defaults() {
        let file = FileConfig { name: Some("file".to_owned()), slots: Some(3), ..FileConfig::default() };
        let flags = NodeFlags { name: Some("flag".to_owned()), ..NodeFlags::default() };
        let settings = Settings::resolve(&flags, file, &host()).expect("these are valid");
        assert_eq!((settings.name.as_str(), settings.slots), ("flag", 3));
        assert_eq!(settings.listen.to_string(), "0.0.0.0:7000");
        assert_eq!(settings.data_dir, PathBuf::from("/home/ada/.local/share/fleet"));
        assert_eq!(settings.allow, RobotAllow::default());
        assert!(settings.actor_links);
        let file = FileConfig { actor_links: Some(false), ..FileConfig::default() };
        assert!(!Settings::resolve(&flags, file, &host()).expect("these are valid").actor_links);
    }

    #[test]
    fn development_fleet_listens_on_loopback_only() {
        let flags = NodeFlags { dev: true, listen: Some("0.0.0.0:7000".to_owned()), ..NodeFlags::default() };
        let error = Settings::resolve(&flags, FileConfig::default(), &host()).expect_err("not loopback");
        assert!(error.message.contains("loopback only"), "{error}");
        let flags = NodeFlags { dev: true, ..NodeFlags::default() };
        let settings = Settings::resolve(&flags, FileConfig::default(), &host()).expect("defaults are loopback");
        assert!(settings.listen.ip().is_loopback() && settings.allow.shell);
    }

    #[test]
    fn all_wrong_values_are_reported_together() {
        let flags = NodeFlags {
            listen: Some("nowhere".to_owned()),
            site: Some("No Site".to_owned()),
            advertise: Some("host".to_owned()),
            slots: Some(0),
            log_format: Some("yaml".to_owned()),
            ..NodeFlags::default()
        };
        let message = Settings::resolve(&flags, FileConfig::default(), &host()).expect_err("all wrong").message;
        for part in ["--listen or FLEET_LISTEN:", "--site or", "--advertise or", "--slots or", "--log-format or"] {
            assert!(message.contains(part), "{part} is missing in {message}");
        }
    }

    /// Values that a seed would refuse, from flags, from the file, and from the host name.
    #[test]
    fn values_refused_at_join_are_refused_at_start() {
        let long = "t".repeat(limits::TAG_BYTES_MAX + 1);
        let rows = [
            ("name", "a\u{1b}[2Jb", r"`a\u{1b}[2Jb` must have 1 to 63 bytes and no control characters"),
            ("name", "", "`` must have 1 to 63 bytes"),
            ("name", &long, "must have 1 to 63 bytes"),
            ("site", "a\nb", r"`a\nb` is not a site name"),
            ("tag", "gpu\r", r"`gpu\r` must have 1 to 63 bytes and no control characters"),
            ("tag", "", "`` must have 1 to 63 bytes"),
            ("tag", &long, "must have 1 to 63 bytes"),
            ("advertise", "ho\tst:7000", r"`ho\tst:7000` is not host:port"),
        ];
        let refused = |flags: &NodeFlags, file, host: &HostFacts| {
            Settings::resolve(flags, file, host).expect_err("every row is wrong").message
        };
        for (what, text, complaint) in rows {
            let (mut flags, mut file) = (NodeFlags::default(), FileConfig::default());
            let (flag, key) = match what {
                "name" => (&mut flags.name, &mut file.name),
                "site" => (&mut flags.site, &mut file.site),
                "advertise" => (&mut flags.advertise, &mut file.advertise),
                _ => (&mut None, &mut None),
            };
            (*flag, *key) = (Some(text.to_owned()), Some(text.to_owned()));
            if what == "tag" {
                (flags.tags, file.tags) = (vec![text.to_owned()], vec!["good".to_owned(), text.to_owned()]);
            }
            let message = refused(&flags, FileConfig::default(), &host());
            let place = format!("--{what} or FLEET_{}: ", what.to_uppercase());
            assert!(message.contains(&place) && message.contains(complaint), "{what} `{text}`: {message}");
            let message = refused(&NodeFlags::default(), file, &host());
            let place = if what == "tag" { "robot.tags: ".to_owned() } else { format!("node.{what}: ") };
            assert!(message.contains(&place) && message.contains(complaint), "{what} `{text}`: {message}");
            assert!(!message.contains(char::is_control), "{message:?}");
        }
        let named_oddly = HostFacts { name: "a\u{7}".to_owned(), ..host() };
        assert!(refused(&NodeFlags::default(), FileConfig::default(), &named_oddly).contains("node.name as it is"));
        let too_many = NodeFlags { slots: Some(limits::SLOTS_MAX + 1), ..NodeFlags::default() };
        assert!(refused(&too_many, FileConfig::default(), &host()).contains("--slots or FLEET_SLOTS: must be 1 to"));
    }

    #[test]
    fn file_and_flag_mistakes_are_reported_together() {
        let text = "node: {nmae: a}\nrobot: {tags: [\"a\\tb\"]}\n";
        let file = crate::config::file::read(&fleet_diagnostics::config::Document::parse("f.yaml", text, &|_| None));
        let flags = NodeFlags { site: Some("No Site".to_owned()), ..NodeFlags::default() };
        let message = Settings::resolve(&flags, file, &host()).expect_err("all wrong").message;
        for part in ["f.yaml:1: node.nmae: unknown key", r"the file's robot.tags: `a\tb`", "--site or FLEET_SITE: "] {
            assert!(message.contains(part), "{part} is missing in {message}");
        }
    }
}
