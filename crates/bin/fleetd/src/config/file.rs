//! The configuration file. Every key is read by name, all mistakes are collected, and remaining keys are unknown.

pub(super) mod alerts;
mod backup;
mod folders;
pub(super) mod health;
mod log;
mod oidc;
mod preferences;
mod services;
mod vault;

use std::path::PathBuf;
use std::time::Duration;

use fleet_accounts::ProviderSettings;
use fleet_diagnostics::config::Document;
use fleet_effects::{BrowserDefaults, ClientFiles, Proxy, TlsFiles};
use fleet_job_runtime::job_files::FileLimits;
use fleet_submission::Preferences;
use fleet_workflow::dsl::tools::{STANDARD_SERVERS, is_server_name};
use serde_json::{Map, Value};

pub use self::services::ServiceSettings;
use super::settings::{LogFormat, RobotAllow, ViewerSettings};

/// Shortest retention of ended jobs, days: idempotency keys are valid for the same time.
const KEEP_DAYS_MIN: u64 = 30;

/// The keys of a configuration file; absent keys are `None` or empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FileConfig {
    /// `fleet.seeds`
    pub seeds: Vec<String>,
    /// `fleet.token-file`
    pub token_file: Option<PathBuf>,
    /// `node.name`
    pub name: Option<String>,
    /// `node.site`
    pub site: Option<String>,
    /// `node.data-dir`
    pub data_dir: Option<PathBuf>,
    /// `node.listen`
    pub listen: Option<String>,
    /// `node.advertise`
    pub advertise: Option<String>,
    /// `node.http`
    pub http: Option<String>,
    /// `node.http-events`
    pub http_events: Option<bool>,
    /// `node.http-tls`: the files of the certificate and of its key.
    pub http_tls: Option<(PathBuf, PathBuf)>,
    /// `node.http-plain-from`
    pub http_plain_from: Vec<String>,
    /// `node.public-url`
    pub public_url: Option<String>,
    /// `node.http-rate`
    pub http_rate: Option<u32>,
    /// `node.trust-sites`
    pub trusts_sites: Option<bool>,
    /// `sites.trusted`
    pub trusted_sites: Option<Vec<String>>,
    /// `sites.admitted`
    pub admitted_sites: Option<Vec<String>>,
    /// `sites.hub`
    pub may_be_hub: Option<bool>,
    /// `oidc`
    pub provider: Option<ProviderSettings>,
    /// `access`, `schedules` and `workflows`
    pub preferences: Preferences,
    /// `robot.browser`
    pub browser: BrowserDefaults,
    /// `health`
    pub health: health::HealthSettings,
    /// `alerts`
    pub alerts: fleet_alerts::settings::AlertSettings,
    /// `viewer`
    pub viewer: ViewerSettings,
    /// `robot.tags`
    pub tags: Vec<String>,
    /// `robot.slots`
    pub slots: Option<u32>,
    /// `robot.programs`
    pub programs: Option<u32>,
    /// `robot.allow`
    pub allow: Option<RobotAllow>,
    /// `robot.tools`
    pub tools: Vec<(String, String, Vec<String>)>,
    /// `robot.secrets-dir`
    pub secrets_dir: Option<PathBuf>,
    /// `robot.sandbox: off`
    pub is_sandbox_off: bool,
    /// `robot.folders`
    pub folders: Vec<fleet_effects::NamedFolder>,
    /// `robot.user`
    pub robot_user: Option<String>,
    /// `robot.limits`
    pub limits: fleet_effects::Limits,
    /// `services`
    pub services: ServiceSettings,
    /// `vault`
    pub vault: Option<fleet_secrets::vault::VaultSettings>,
    /// `robot.tls`
    pub tls: TlsFiles,
    /// `robot.proxy`
    pub proxy: Option<Proxy>,
    /// `robot.no-proxy`
    pub no_proxy: Option<Vec<String>>,
    /// `store.reserve-bytes`
    pub reserve_bytes: Option<u64>,
    /// `store.cache-bytes`
    pub cache_bytes: Option<u64>,
    /// `clock.probation-seconds`
    pub clock_probation: Option<Duration>,
    /// `jobs.keep-days`
    pub keep_days: Option<u64>,
    /// `jobs.keep-count`
    pub keep_count: Option<u64>,
    /// `jobs.descendants`
    pub descendants: Option<u64>,
    /// `files`, with the defaults for absent keys
    pub files: FileLimits,
    /// `backup`
    pub backup: fleet_backup::Settings,
    /// `actors.links`
    pub actor_links: Option<bool>,
    /// `log.level`
    pub log_level: Option<String>,
    /// `log.format`
    pub log_format: Option<LogFormat>,
    /// The other keys of `log`
    pub log: fleet_logs::settings::Outputs,
    /// `stop.grace-ms`
    pub grace: Option<Duration>,
    /// Mistakes in the file; reported together with those in flags.
    pub problems: Vec<String>,
}

/// Reads the merged files. Every mistake is in [`FileConfig::problems`], with its file and line.
pub(super) fn read(document: &Document) -> FileConfig {
    let mut problems = Vec::new();
    let config = read_document(document.to_value(), &mut problems);
    let located = problems.iter().map(|problem| document.explain(problem));
    FileConfig { problems: document.problems.iter().cloned().chain(located).collect(), ..config }
}

fn read_document(value: Value, problems: &mut Vec<String>) -> FileConfig {
    let mut config = FileConfig::default();
    let mut top = Section::new("", value, problems);
    let mut fleet = top.section("fleet");
    config.seeds = fleet.strings("seeds");
    config.token_file = fleet.string("token-file").map(PathBuf::from);
    fleet.finish();
    let mut node = top.section("node");
    config.name = node.string("name");
    config.site = node.string("site");
    config.data_dir = node.string("data-dir").map(PathBuf::from);
    config.listen = node.string("listen");
    config.advertise = node.string("advertise");
    config.http = node.string("http");
    config.http_events = node.boolean("http-events");
    config.http_tls = read_http_tls(node.section("http-tls"));
    config.http_plain_from = node.strings("http-plain-from");
    config.public_url = node.string("public-url");
    config.http_rate = node.number("http-rate", 1, u64::from(u32::MAX)).and_then(|rate| u32::try_from(rate).ok());
    config.trusts_sites = node.boolean("trust-sites");
    node.finish();
    let mut sites = top.section("sites");
    (config.trusted_sites, config.admitted_sites) = (sites.list("trusted"), sites.list("admitted"));
    config.may_be_hub = sites.boolean("hub");
    sites.finish();
    config.provider = oidc::read(top.section("oidc"));
    config.preferences = preferences::read(&mut top);
    config.health = health::read(top.section("health"));
    config.alerts = alerts::read(top.section("alerts"));
    config.viewer = read_viewer(top.section("viewer"));
    read_robot(top.section("robot"), &mut config);
    config.services = services::read(top.section("services"));
    config.vault = vault::read(top.section("vault"));
    let mut store = top.section("store");
    config.reserve_bytes = store.number("reserve-bytes", 0, u64::MAX);
    config.cache_bytes = store.number("cache-bytes", 1 << 20, 1 << 40);
    store.finish();
    let mut clock = top.section("clock");
    config.clock_probation = clock.number("probation-seconds", 0, 86_400).map(Duration::from_secs);
    clock.finish();
    let mut jobs = top.section("jobs");
    config.keep_days = jobs.number("keep-days", KEEP_DAYS_MIN, 36_500);
    config.keep_count = jobs.number("keep-count", 1, 1_000_000_000);
    config.descendants = jobs.number("descendants", 1, fleet_core::limits::QUEUE_JOBS_MAX);
    jobs.finish();
    config.files = read_files(top.section("files"));
    config.backup = backup::read(top.section("backup"));
    let mut actors = top.section("actors");
    config.actor_links = actors.boolean("links");
    actors.finish();
    let mut log = top.section("log");
    config.log_level = log.string("level");
    config.log_format =
        log.strings_of_one("format", &["text", "json"]).and_then(|format| LogFormat::from_word(&format));
    config.log = log::read(&mut log);
    log.finish();
    let mut stop = top.section("stop");
    config.grace = stop.number("grace-ms", 0, 3_600_000).map(Duration::from_millis);
    stop.finish();
    top.finish();
    config
}

fn read_robot(mut robot: Section<'_>, config: &mut FileConfig) {
    config.tags = robot.strings("tags");
    config.slots =
        robot.number("slots", 1, u64::from(fleet_core::limits::SLOTS_MAX)).and_then(|slots| u32::try_from(slots).ok());
    if robot.has("allow") {
        let (mut allow, default) = (robot.section("allow"), RobotAllow::default());
        config.allow = Some(RobotAllow {
            http: allow.list("http").unwrap_or(default.http),
            shell: allow.boolean("shell").unwrap_or(default.shell),
            script: allow.strings_of("script", &["python", "js"]),
            container: allow.boolean("container").unwrap_or(default.container),
            secrets: allow.strings("secrets"),
            tools: allow.strings_of("tools", &[STANDARD_SERVERS.as_slice(), &["*"]].concat()),
            ..default
        });
        allow.finish();
    }
    config.tools = read_tools(robot.section("tools"));
    config.secrets_dir = robot.string("secrets-dir").map(PathBuf::from);
    config.programs = robot.number("programs", 1, u32::MAX.into()).and_then(|programs| u32::try_from(programs).ok());
    config.is_sandbox_off = folders::is_sandbox_off(&mut robot);
    config.folders = folders::read(robot.section("folders"));
    config.robot_user = robot.string("user");
    config.limits = services::read_limits(robot.section("limits"));
    config.browser = preferences::read_browser(robot.section("browser"));
    config.tls = read_tls(robot.section("tls"));
    if let Some(Err(problem)) = robot.string("proxy").map(|proxy| proxy.parse().map(|proxy| config.proxy = Some(proxy)))
    {
        robot.problems.push(format!("robot.proxy: {problem}"));
    }
    config.no_proxy = robot.list("no-proxy");
    robot.finish();
}

fn read_tools(mut tools: Section<'_>) -> Vec<(String, String, Vec<String>)> {
    let mut servers = Vec::new();
    for name in tools.left.keys().cloned().collect::<Vec<_>>() {
        let Some(mut command) = tools.list(&name) else { continue };
        if !is_server_name(&name) {
            tools.problems.push(format!("{}: a name has lowercase letters, digits and hyphens", tools.key(&name)));
        } else if command.is_empty() {
            tools.problems.push(format!("{}: expected a program and its arguments", tools.key(&name)));
        } else {
            servers.push((name, command.remove(0), command));
        }
    }
    servers
}

fn read_files(mut section: Section<'_>) -> FileLimits {
    let default = FileLimits::default();
    let keep = section.number("keep-days", 1, 36_500).map(|days| Duration::from_secs(days * 24 * 60 * 60));
    let limits = FileLimits {
        job_count: section.number("job-count", 0, 100_000).unwrap_or(default.job_count),
        job_bytes: section.number("job-bytes", 0, u64::MAX).unwrap_or(default.job_bytes),
        node_bytes: section.number("node-bytes", 0, u64::MAX).unwrap_or(default.node_bytes),
        keep: keep.unwrap_or(default.keep),
        ..default
    };
    section.finish();
    limits
}

fn read_viewer(mut viewer: Section<'_>) -> ViewerSettings {
    let settings = ViewerSettings {
        workflows_dir: viewer.string("workflows-dir").map(PathBuf::from),
        schemas_dir: viewer.string("schemas-dir").map(PathBuf::from),
        private_hosts: viewer.strings("private-hosts"),
    };
    viewer.finish();
    settings
}

fn read_http_tls(mut tls: Section<'_>) -> Option<(PathBuf, PathBuf)> {
    let files = match (tls.string("certificate"), tls.string("key")) {
        (Some(certificate), Some(key)) => Some((certificate.into(), key.into())),
        (None, None) => None,
        _ => {
            tls.problems.push("node.http-tls: `certificate` and `key` must be set together".to_owned());
            None
        }
    };
    tls.finish();
    files
}

fn read_tls(mut tls: Section<'_>) -> TlsFiles {
    let authorities = tls.strings("ca-files").into_iter().map(PathBuf::from).collect();
    let client = match (tls.string("certificate"), tls.string("key")) {
        (Some(certificate), Some(key)) => Some(ClientFiles { certificate: certificate.into(), key: key.into() }),
        (None, None) => None,
        _ => {
            tls.problems.push("robot.tls: `certificate` and `key` must be set together".to_owned());
            None
        }
    };
    tls.finish();
    TlsFiles { authorities, client }
}

/// A mapping of the file; each key is removed when it is read.
struct Section<'a> {
    path: String,
    left: Map<String, Value>,
    problems: &'a mut Vec<String>,
}

impl<'a> Section<'a> {
    fn new(path: &str, value: Value, problems: &'a mut Vec<String>) -> Self {
        let left = match value {
            Value::Object(map) => map,
            Value::Null => Map::new(),
            other => {
                let place = if path.is_empty() { "the file" } else { path };
                problems.push(format!("{place}: expected a mapping, found {}", kind_of(&other)));
                Map::new()
            }
        };
        Self { path: path.to_owned(), left, problems }
    }

    fn key(&self, name: &str) -> String {
        if self.path.is_empty() { name.to_owned() } else { format!("{}.{name}", self.path) }
    }

    /// Whether the key has a value. `null` stands for the default, like a missing key.
    fn has(&mut self, name: &str) -> bool {
        if self.left.get(name).is_some_and(Value::is_null) {
            self.left.remove(name);
        }
        self.left.contains_key(name)
    }

    fn take(&mut self, name: &str) -> Option<Value> {
        self.left.remove(name).filter(|value| !value.is_null())
    }

    fn section(&mut self, name: &str) -> Section<'_> {
        let value = self.take(name).unwrap_or(Value::Null);
        let path = self.key(name);
        Section::new(&path, value, self.problems)
    }

    fn refuse<T>(&mut self, name: &str, expected: &str, found: &Value) -> Option<T> {
        let key = self.key(name);
        self.problems.push(format!("{key}: expected {expected}, found {}", kind_of(found)));
        None
    }

    fn string(&mut self, name: &str) -> Option<String> {
        match self.take(name)? {
            Value::String(text) => Some(text),
            other => self.refuse(name, "text", &other),
        }
    }

    fn boolean(&mut self, name: &str) -> Option<bool> {
        match self.take(name)? {
            Value::Bool(value) => Some(value),
            // From an environment variable.
            Value::String(text) if text == "true" || text == "false" => Some(text == "true"),
            other => self.refuse(name, "true or false", &other),
        }
    }

    fn number(&mut self, name: &str, min: u64, max: u64) -> Option<u64> {
        let value = self.take(name)?;
        // A number from an environment variable is a text.
        match value.as_u64().or_else(|| value.as_str()?.parse().ok()) {
            Some(number) if (min..=max).contains(&number) => Some(number),
            _ => {
                let key = self.key(name);
                self.problems.push(format!("{key}: expected a whole number from {min} to {max}, found {value}"));
                None
            }
        }
    }

    fn strings(&mut self, name: &str) -> Vec<String> {
        self.list(name).unwrap_or_default()
    }

    /// A list of texts. `None` if the key is absent.
    fn list(&mut self, name: &str) -> Option<Vec<String>> {
        let value = self.take(name)?;
        let Value::Array(items) = value else { return self.refuse(name, "a list of texts", &value) };
        let mut texts = Vec::with_capacity(items.len());
        for item in items {
            match item {
                Value::String(text) => texts.push(text),
                other => {
                    let _: Option<()> = self.refuse(name, "a list of texts", &other);
                }
            }
        }
        Some(texts)
    }

    fn strings_of(&mut self, name: &str, allowed: &[&str]) -> Vec<String> {
        let texts = self.strings(name);
        for text in texts.iter().filter(|text| !allowed.contains(&text.as_str())) {
            self.problems.push(format!("{}: `{text}` is not one of {}", self.key(name), allowed.join(", ")));
        }
        texts
    }

    fn strings_of_one(&mut self, name: &str, allowed: &[&str]) -> Option<String> {
        let text = self.string(name)?;
        if !allowed.contains(&text.as_str()) {
            self.problems.push(format!("{}: `{text}` is not one of {}", self.key(name), allowed.join(", ")));
            return None;
        }
        Some(text)
    }

    fn finish(self) {
        for (name, value) in &self.left {
            let key = self.key(name);
            let hint =
                if name.contains('.') { format!("; nest the keys: `{}`", nested(&key, value)) } else { String::new() };
            self.problems.push(format!("{key}: unknown key{hint}"));
        }
    }
}

/// The mapping that sets the dotted `key`. Other values than true and false may be secret and are not shown.
fn nested(key: &str, value: &Value) -> String {
    let value = match value {
        Value::Bool(value) => value.to_string(),
        _ => "…".to_owned(),
    };
    format!("{}: {value}{}", key.replace('.', ": {"), "}".repeat(key.matches('.').count()))
}

fn kind_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "nothing",
        Value::Bool(_) => "true or false",
        Value::Number(_) => "a number",
        Value::String(_) => "text",
        Value::Array(_) => "a list",
        Value::Object(_) => "a mapping",
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn parse(text: &str) -> Result<FileConfig, String> {
        let config = read(&Document::parse("fleetd.yaml", text, &|name| std::env::var(name).ok()));
        if config.problems.is_empty() { Ok(config) } else { Err(config.problems.join("; ")) }
    }

    #[test]
    fn reference_file_is_valid_and_contains_the_defaults() {
        let config = parse(include_str!("../../../../../config/fleetd.yaml")).expect("the reference file is valid");
        assert_eq!(config.site, None, "a site here would apply to joining nodes");
        assert_eq!(config.listen.as_deref(), Some("0.0.0.0:7000"));
        assert_eq!(config.http_events, Some(false));
        assert_eq!(config.reserve_bytes, Some(fleet_core::limits::STORE_RESERVE_BYTES));
        assert_eq!(config.allow, Some(RobotAllow::default()));
        assert_eq!(
            config.secrets_dir.as_deref(),
            Some(Path::new("/etc/fleet").join(super::super::settings::SECRETS_FOLDER).as_path())
        );
        assert_eq!(config.grace, Some(Duration::from_secs(300)));
        assert_eq!((config.keep_days, config.keep_count), (Some(KEEP_DAYS_MIN), None));
        assert_eq!(config.descendants, Some(fleet_core::limits::DESCENDANTS_MAX_DEFAULT));
        assert_eq!(config.files, FileLimits::default());
        assert_eq!(config.actor_links, Some(true));
        assert_eq!((config.tls, config.proxy, config.no_proxy), (TlsFiles::default(), None, None));
    }

    #[test]
    fn each_permission_has_its_own_default() {
        let allow = |text: &str| parse(&format!("robot: {{allow: {text}}}")).unwrap().allow.unwrap();
        assert_eq!(allow("{shell: true}"), RobotAllow { shell: true, ..RobotAllow::default() });
        assert_eq!(allow("{http: null}"), RobotAllow::default());
        assert_eq!(allow("{http: []}").http, Vec::<String>::new(), "an empty list allows no host");
    }

    #[test]
    fn tls_files_and_proxy_are_read() {
        let text = "robot:\n  tls: {ca-files: [/a.pem, /b.pem], certificate: /c.pem, key: /k.pem}\n  \
                    proxy: http://ada:hunter3@squid:3128\n  no-proxy: [corp.example]\n";
        let config = parse(text).unwrap();
        let client = ClientFiles { certificate: "/c.pem".into(), key: "/k.pem".into() };
        assert_eq!(config.tls, TlsFiles { authorities: vec!["/a.pem".into(), "/b.pem".into()], client: Some(client) });
        assert_eq!(config.no_proxy.as_deref(), Some(["corp.example".to_owned()].as_slice()));
        assert!(config.proxy.is_some() && !format!("{config:?}").contains("hunter3"));
        let message = parse("robot: {tls: {key: /k.pem}, proxy: 'ftp://ada:hunter3@squid'}").unwrap_err();
        assert!(message.contains("robot.tls: `certificate` and `key`"), "{message}");
        assert!(message.contains("robot.proxy: expected `http://HOST:PORT`") && !message.contains("hunter3"));
    }

    /// Cargo sets the variable.
    #[test]
    fn environment_variables_are_expanded() {
        let config = parse("node: {name: '${CARGO_PKG_NAME}'}").unwrap();
        assert_eq!(config.name.as_deref(), Some(env!("CARGO_PKG_NAME")));
        let config = parse("robot: {slots: '4', allow: {shell: 'true'}}").unwrap();
        assert!(config.slots == Some(4) && config.allow.unwrap().shell, "variables can set all types");
        let message = parse("robot: {slots: '${FLEET_TEST_UNKNOWN}'}").unwrap_err();
        assert!(message.starts_with("fleetd.yaml:1: robot.slots: the environment variable FLEET_TEST_UNKNOWN"));
        assert!(!message.contains("expected"), "one mistake is reported once: {message}");
    }

    #[test]
    fn every_mistake_is_reported_at_once() {
        let message =
            parse("node: {nmae: a, listen: 7}\nrobot: {slots: 0, allow: {script: [perl]}}\nlgo: {}\n").unwrap_err();
        for part in ["node.nmae: unknown key", "node.listen: expected text", "robot.slots", "perl", "lgo: unknown key"]
        {
            assert!(message.contains(part), "{part} is missing in {message}");
        }
    }

    #[test]
    fn dotted_key_is_refused_with_its_nested_form() {
        let nested = "fleetd.yaml:1: robot.allow.shell: unknown key; nest the keys: `robot: {allow: {shell: true}}`";
        assert_eq!(parse("robot.allow.shell: true").unwrap_err(), nested);
        assert_eq!(parse("robot: {allow.shell: true}").unwrap_err(), nested);
        let message = parse("robot.proxy: http://ada:hunter3@squid:3128").unwrap_err();
        assert!(message.ends_with("`robot: {proxy: …}`"), "{message}");
    }

    #[test]
    fn syntax_error_shows_no_lines_of_the_file() {
        let message = parse("robot:\n  proxy: http://ada:hunter3@squid:3128\n tags: [\n").unwrap_err();
        assert!(message.contains("line ") && !message.contains("hunter3"), "{message}");
    }

    #[test]
    fn empty_file_means_defaults() {
        assert_eq!(parse(""), Ok(FileConfig::default()));
    }
}
