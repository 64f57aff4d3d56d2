//! The keys and variables of CasareRPA, Demon and Upload Bridge.
//!
//! Invariants: a key of Fleet overrides its aliases. These variables may be meant for another program, so they apply only
//! where no file sets the key, and a wrong value is only a warning.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use fleet_core::limits::WORKFLOW_FILE_BYTES_MAX;
use fleet_http_server::Base;
use serde_json::Value;

use super::document::{Document, Leaf, path_of};
use super::redaction::{self, HIDDEN};
use super::variables::Lookup;

/// The parts of `node.http`.
const HOST: &str = "orchestrator.host";
const PORT: &str = "orchestrator.port";
const PORT_DEFAULT: u16 = 8000;
/// The sections that only the other systems have.
const SECTIONS: [&str; 6] = ["app", "browser", "logging", "orchestrator", "queue", "scheduler"];
const HANDLERS: &str = "logging.handlers";
/// The keys that name the environment.
const ENVIRONMENT: [&str; 2] = ["app.environment", "environment"];

/// The values of an alias.
#[derive(Clone, Copy)]
enum Form {
    Text,
    Level,
    Format,
    /// A folder, or a log file in it.
    Folder,
    /// A whole number from the first to the second one.
    Count(u64, u64),
    /// A size in MiB, for a key in bytes.
    Mebibytes,
    /// A public address of the site.
    Address,
    /// The value for true, and the one for false.
    Switch(&'static str, &'static str),
    /// An address that every machine has.
    LocalHost,
}

/// Each alias with its key in Fleet; earlier rows override later ones. A name in capitals is a variable, and in lower case
/// also a key at the top of a file.
const ALIASES: &[(&str, &str, Form)] = &[
    ("robot.name", "node.name", Form::Text),
    ("robot.max_concurrent_jobs", "robot.slots", Form::Count(1, 4_096)),
    ("orchestrator.workers", "robot.slots", Form::Count(1, 4_096)),
    ("ORCHESTRATOR_WORKERS", "robot.slots", Form::Count(1, 4_096)),
    ("ORCHESTRATOR_HOST", HOST, Form::LocalHost),
    ("ORCHESTRATOR_PORT", PORT, Form::Count(1, 65_535)),
    ("orchestrator.rate_limit.requests_per_minute", "node.http-rate", Form::Count(1, 1_000_000_000)),
    ("orchestrator.token_expiry_hours", "access.session-hours", Form::Count(1, 8_784)),
    ("CASARE_WEBHOOK_URL", "node.public-url", Form::Address),
    ("CASARE_API_URL", "node.public-url", Form::Address),
    ("scheduler.timezone", "schedules.zone", Form::Text),
    ("browser.headless", "robot.browser.headless", Form::Switch("true", "false")),
    ("browser.timeout", "robot.browser.timeout-ms", Form::Count(1, 3_600_000)),
    ("MAX_PATTERN_SIZE", "workflows.file-bytes", Form::Count(1_024, WORKFLOW_FILE_BYTES_MAX as u64)),
    ("CACHE_SIZE", "store.cache-bytes", Form::Mebibytes),
    ("app.name", "log.service", Form::Text),
    ("APP_NAME", "log.service", Form::Text),
    ("logging.level", "log.level", Form::Level),
    ("CASARE_LOG_LEVEL", "log.level", Form::Level),
    ("LOG_LEVEL", "log.level", Form::Level),
    ("app.debug", "log.level", Form::Switch("debug", "info")),
    ("DEBUG", "log.level", Form::Switch("debug", "info")),
    ("logging.format", "log.format", Form::Format),
    ("LOG_JSON", "log.format", Form::Switch("json", "text")),
    ("logging.path", "log.dir", Form::Folder),
    ("LOG_DIR", "log.dir", Form::Folder),
    ("LOG_TO_FILE", "log.files", Form::Switch("true", "false")),
    ("LOG_TO_CONSOLE", "log.console", Form::Switch("true", "false")),
    ("logging.handlers.file.path", "log.dir", Form::Folder),
    ("logging.handlers.file.format", "log.format", Form::Format),
    ("logging.handlers.stdout.type", "log.stream", Form::Text),
    ("logging.handlers.stdout.format", "log.format", Form::Format),
    ("logging.handlers.http.url", "log.http.url", Form::Text),
];

/// The keys and variables without a meaning in Fleet, with the reason.
const UNUSED: &[(&[&str], &str)] = &[
    (&["database", "DATABASE_URL"], "each node has its own store in `node.data-dir`"),
    (&["orchestrator.url", "RUNTIME_API_URL"], "there is no central server; nodes join through `fleet.seeds`"),
    (
        &["orchestrator.api_key", "ORCHESTRATOR_API_KEY", "ROBOT_API_KEY"],
        "nodes join with a token from `fleetctl token create`, and clients use FLEET_API_KEY",
    ),
    (&["orchestrator.heartbeat_interval", "queue.visibility_timeout_seconds"], "robots renew their leases themselves"),
    (&["orchestrator.secret_key", "ORCHESTRATOR_SECRET_KEY"], "the authority of the site signs keys and sessions"),
    (&["orchestrator.rate_limit.burst"], "a fifth of `node.http-rate` may arrive at once"),
    (
        &["queue.max_retries", "queue.retry_delay_seconds"],
        "each queue has its own retries; see `fleetctl queue create`",
    ),
    (&["scheduler.max_concurrent_schedules"], "the queue `schedules` has this limit; see `fleetctl queue set`"),
    (&["logging.handlers.http.format"], "servers always receive JSON"),
    (&["CASARE_CONFIG_PATH"], "name the directory with --config or FLEET_CONFIG"),
    (&["ENABLE_ANALYTICS", "ENABLE_TELEMETRY"], "Fleet sends no usage data"),
];

impl Form {
    /// The value for the key of Fleet, or a description of the expected one.
    fn convert(self, value: &Value) -> Result<Value, String> {
        let text = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned());
        let word = text.to_ascii_lowercase();
        match (self, word.as_str()) {
            (Self::Text, _) => Ok(value.clone()),
            (Self::Level, "trace" | "debug" | "info" | "warn" | "error") | (Self::Format, "text" | "json") => {
                Ok(word.into())
            }
            (Self::Level, "warning") => Ok("warn".into()),
            (Self::Level, "critical" | "fatal") => Ok("error".into()),
            (Self::Level, _) => Err("error, warn, info, debug or trace".to_owned()),
            (Self::Format, _) => Err("text or json".to_owned()),
            (Self::Folder, _) if !value.is_string() => Err("a path".to_owned()),
            (Self::Folder, _) if word.ends_with(".log") => {
                Ok(text.rsplit_once(['/', '\\']).map_or(".", |(folder, _)| folder).into())
            }
            (Self::Folder, _) => Ok(text.into()),
            (Self::Count(min, max), _) => {
                let count = word.parse::<u64>().ok().filter(|count| (min..=max).contains(count));
                count.map(Value::from).ok_or_else(|| format!("a whole number from {min} to {max}"))
            }
            (Self::Mebibytes, _) => {
                let size = word.parse::<u64>().ok().filter(|size| (1..=4_096).contains(size));
                size.map(|size| Value::from(size << 20)).ok_or_else(|| "a size from 1 to 4096, in MiB".to_owned())
            }
            (Self::Address, _) if text.parse::<Base>().is_ok() => Ok(text.into()),
            (Self::Address, _) => {
                Err("an address such as https://example.com/fleet, without a route of Fleet".to_owned())
            }
            (Self::Switch(on, _), "true" | "1" | "yes" | "on") => Ok(on.into()),
            (Self::Switch(_, off), "false" | "0" | "no" | "off") => Ok(off.into()),
            (Self::Switch(..), _) => Err("true or false".to_owned()),
            (Self::LocalHost, "localhost" | "127.0.0.1" | "0.0.0.0") => Ok(word.into()),
            (Self::LocalHost, _) => Err("127.0.0.1 or 0.0.0.0".to_owned()),
        }
    }
}

/// The warning for a `value` that names a log file which Fleet does not write.
fn file_name_warning(form: Form, value: &Value) -> Option<String> {
    let name = value.as_str()?.trim().rsplit(['/', '\\']).next()?;
    let is_other_file = name.to_ascii_lowercase().ends_with(".log") && name != "application.log";
    (matches!(form, Form::Folder) && is_other_file)
        .then(|| "the file's name is ignored: Fleet writes application.log in its folder".to_owned())
}

fn is_variable(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_uppercase())
}

/// Removes the keys of one file that have no meaning.
pub(super) fn remove_unused(file: &mut Document) {
    for key in [HANDLERS, "handlers"] {
        split_handlers(file, key);
    }
    if file.has("robot") && file.has("orchestrator.url") {
        file.orchestrator = Some(file.place("orchestrator.url").to_owned());
    }
    for (names, reason) in UNUSED {
        for key in names.iter().map(|name| name.to_ascii_lowercase()) {
            let place = file.remove(&key);
            file.warnings.extend(place.map(|place| format!("{place}: {key} is ignored: {reason}")));
        }
    }
}

/// Turns the list of handlers in `key` into a mapping by their types.
fn split_handlers(file: &mut Document, key: &str) {
    let Some(handlers) = file.leaves.get(&path_of(key)).and_then(|leaf| leaf.value.as_array()).cloned() else {
        return;
    };
    file.leaves.remove(&path_of(key));
    for (index, handler) in handlers.iter().enumerate() {
        let kind = handler["type"].as_str().unwrap_or("other");
        let members = handler.as_object().into_iter().flatten();
        for (name, value) in members.filter(|(name, _)| *name != "type" || kind == "stdout") {
            let place = file.place(&format!("{key}[{index}].{name}")).to_owned();
            file.set(&format!("{HANDLERS}.{kind}.{name}"), value.clone(), &place);
            file.places.insert(format!("{HANDLERS}.{kind}.{name}"), place);
        }
    }
}

/// Gives the aliases in one file their keys in Fleet.
pub(super) fn rename(file: &mut Document) {
    for key in ENVIRONMENT {
        let name =
            file.leaves.get(&path_of(key)).and_then(|leaf| leaf.value.as_str()).map(|name| (key, name.to_owned()));
        file.named_environment = file.named_environment.take().or(name);
        file.remove(key);
    }
    for (name, key, form) in ALIASES {
        let alias = name.to_ascii_lowercase();
        let Some(leaf) = file.leaves.remove(&path_of(&alias)).filter(|leaf| !leaf.value.is_null()) else { continue };
        let place = file.place(&alias).to_owned();
        file.warnings
            .extend(file_name_warning(*form, &leaf.value).map(|warning| format!("{place}: {alias}: {warning}")));
        match form.convert(&leaf.value) {
            Err(expected) => file.problems.push(format!("{place}: {alias}: expected {expected}")),
            Ok(value) if file.leaves.get(&path_of(key)).is_some_and(|set| set.value == value) => {}
            Ok(_) if file.has(key) => file.warnings.push(format!("{place}: {alias} is ignored: {key} is set")),
            Ok(value) => {
                let public = if leaf.public == leaf.value || leaf.value.is_number() {
                    redaction::public(&path_of(key), &value)
                } else {
                    HIDDEN.into()
                };
                file.insert(path_of(key), Leaf { value, public, origin: format!("{} ({alias})", leaf.origin) });
                file.places.insert((*key).to_owned(), place);
            }
        }
    }
    let keys = file.leaves.keys().filter(|path| SECTIONS.contains(&path[0].as_str())).map(|path| path.join("."));
    for key in keys.filter(|key| key != HOST && key != PORT).collect::<Vec<_>>() {
        let place = file.remove(&key);
        file.warnings.extend(place.map(|place| format!("{place}: {key} is ignored: Fleet has no such setting")));
    }
}

impl Document {
    /// Completes the merged files with the variables of other systems. A development fleet stays on loopback.
    pub fn add_variables(&mut self, lookup: Lookup<'_>, is_dev: bool) {
        let read = |name: &str| is_variable(name).then(|| lookup(name)).flatten().filter(|text| !text.is_empty());
        for (name, key, form) in ALIASES {
            match read(name).map(|text| form.convert(&text.into())) {
                None => {}
                Some(Err(expected)) => self.warnings.push(format!("{name} is ignored: expected {expected}")),
                Some(Ok(value)) if self.leaves.get(&path_of(key)).is_some_and(|set| set.value == value) => {}
                Some(Ok(_)) if self.has(key) => {
                    let origin = self.leaves.get(&path_of(key)).map(|set| format!(" by {}", set.origin));
                    self.warnings.push(format!("{name} is ignored: {key} is set{}", origin.unwrap_or_default()));
                }
                Some(Ok(value)) => self.set(key, value, name),
            }
        }
        for (names, reason) in UNUSED {
            let given = names.iter().filter(|name| read(name).is_some());
            self.warnings.extend(given.map(|name| format!("{name} is ignored: {reason}")));
        }
        self.join_address(is_dev);
    }

    /// Replaces [`HOST`] and [`PORT`] by `node.http`.
    fn join_address(&mut self, is_dev: bool) {
        let [host, port] =
            [HOST, PORT].map(|key| self.leaves.remove(&path_of(key)).filter(|leaf| !leaf.value.is_null()));
        let origins: Vec<&str> = host.iter().chain(&port).map(|leaf| leaf.origin.as_str()).collect();
        if origins.is_empty() {
            return;
        }
        let origin = origins.join(", ");
        if self.has("node.http") {
            return self.warnings.push(format!("{origin}: host and port are ignored: node.http is set"));
        }
        let address = match host.as_ref().map(|host| host.value.as_str().unwrap_or_default()) {
            _ if is_dev => Some(Ipv4Addr::LOCALHOST.into()),
            Some("localhost") => Some(Ipv4Addr::LOCALHOST.into()),
            Some(text) => text.parse::<IpAddr>().ok(),
            None => Some(Ipv4Addr::UNSPECIFIED.into()),
        };
        let number = |port: &Leaf| u16::try_from(Form::Count(1, 65_535).convert(&port.value).ok()?.as_u64()?).ok();
        match (address, port.as_ref().map_or(Some(PORT_DEFAULT), number)) {
            (Some(address), Some(port)) => {
                self.set("node.http", SocketAddr::new(address, port).to_string().into(), &origin);
            }
            (None, _) => self.problems.push(self.explain(&format!("{HOST}: expected an address such as 0.0.0.0"))),
            (_, None) => self.problems.push(self.explain(&format!("{PORT}: expected a whole number from 1 to 65535"))),
        }
    }
}
