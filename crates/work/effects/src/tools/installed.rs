//! The tool servers of this machine: `files`, which is part of this program, those of `fleet-tools`, and the programs that
//! the operator has named.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use fleet_tool_api::FILES_WORD;
use fleet_workflow::dsl::tools::{STANDARD_SERVERS, TOOL_WORD};
use fleet_workflow::machine::event::ErrorObject;
use serde::Deserialize;

use crate::effects::BaseEnvironment;
use crate::platform;
use crate::process::Server;
use crate::sandbox::installation_of;

const FILES: &str = "files";
/// The standard servers that open windows.
const DESKTOP_SERVERS: [&str; 2] = ["browser", "desktop"];
const PROGRAM: &str = "fleet-tools";
/// Time for `fleet-tools` to list its servers.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);

/// The variables that servers need to find the browser, the desktop, trusted certificates and the time zone.
const VARIABLES: [&str; 9] = [
    "DBUS_SESSION_BUS_ADDRESS",
    "DISPLAY",
    "FLEET_BROWSER",
    "FLEET_BROWSER_SANDBOX",
    "SSL_CERT_FILE",
    "TZ",
    "WAYLAND_DISPLAY",
    "XAUTHORITY",
    "XDG_RUNTIME_DIR",
];

/// The servers that jobs can use by their name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstalledTools {
    /// The program and the arguments of each server.
    commands: BTreeMap<String, (String, Vec<String>)>,
    /// Why an allowed server is missing.
    missing: BTreeMap<String, String>,
    variables: Vec<(String, String)>,
}

/// What the sandbox allows a server of this machine, beyond the walls of its job.
#[derive(Debug, Default)]
pub(crate) struct ServerNeeds {
    /// The programs and files that it reads.
    pub(crate) files: Vec<PathBuf>,
    /// The places with the sockets of the desktop, if it may use that.
    pub(crate) desktop: Option<Vec<PathBuf>>,
    /// Whether it keeps the node's token on Windows. A restricted token cannot operate the desktop, and the standard tools check
    /// each path themselves.
    pub(crate) keeps_token: bool,
}

/// The output of `fleet-tools list -o json`.
#[derive(Deserialize)]
struct Listing {
    servers: Vec<Listed>,
}

#[derive(Deserialize)]
struct Listed {
    name: String,
    available: bool,
    reason: Option<String>,
}

impl InstalledTools {
    /// Finds the standard servers that are `allowed` (names or `*`) and work on this machine. `variables` is the
    /// environment of this process.
    pub async fn detect(
        allowed: &[String],
        base: &BaseEnvironment,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
    ) -> Self {
        let text = |(name, value): (OsString, OsString)| Some((name.into_string().ok()?, value.into_string().ok()?));
        let variables = variables.into_iter().filter_map(text).filter(|(name, _)| VARIABLES.contains(&name.as_str()));
        let mut tools = Self { variables: variables.collect(), ..Self::default() };
        // Without this variable, X11 looks in `HOME`, which is another folder in the sandbox.
        let authority = Path::new(&base.home).join(".Xauthority");
        if authority.is_file() && tools.variables.iter().all(|(name, _)| name != "XAUTHORITY") {
            tools.variables.push(("XAUTHORITY".to_owned(), authority.display().to_string()));
        }

        let is_allowed = |name: &&str| allowed.iter().any(|allowed| allowed == name || allowed == "*");
        let (own, others): (Vec<&str>, Vec<&str>) =
            STANDARD_SERVERS.into_iter().filter(is_allowed).partition(|name| *name == FILES);
        if !own.is_empty() {
            tools.add(FILES, platform::this_executable().display().to_string(), vec![FILES_WORD.to_owned()]);
        }
        if others.is_empty() {
            return tools;
        }
        let found = tools.list(base).await;
        for name in others {
            let listed = found.as_ref().map(|(program, all)| (program, all.iter().find(|own| own.name == name)));
            let why = match listed {
                Ok((program, Some(Listed { available: true, .. }))) => {
                    tools.add(name, program.display().to_string(), vec!["stdio".to_owned(), name.to_owned()]);
                    continue;
                }
                Ok((_, Some(Listed { reason: Some(reason), .. }))) => reason.clone(),
                Ok(_) => format!("this version of {PROGRAM} does not have it"),
                Err(why) => why.clone(),
            };
            tools.missing.insert(name.to_owned(), why);
        }
        tools
    }

    /// Adds the server `name`, or replaces it.
    pub fn add(&mut self, name: &str, program: String, arguments: Vec<String>) {
        self.missing.remove(name);
        self.commands.insert(name.to_owned(), (program, arguments));
    }

    /// `tool:NAME` for each server.
    pub fn words(&self) -> Vec<String> {
        self.commands.keys().map(|name| format!("{TOOL_WORD}{name}")).collect()
    }

    /// Whether jobs may use all files of their user. Another server with the name `files` may have narrower rules.
    pub(crate) fn has_standard_files(&self) -> bool {
        self.commands.get(FILES).is_some_and(|(_, arguments)| *arguments == [FILES_WORD])
    }

    /// The allowed servers that do not work on this machine, each with the reason.
    pub fn missing(&self) -> &BTreeMap<String, String> {
        &self.missing
    }

    /// How to start the server `name`.
    pub(super) fn server(&self, name: &str) -> Result<Server<'_>, ErrorObject> {
        let Some((command, arguments)) = self.commands.get(name) else {
            let unknown = "allow it in `robot.allow.tools` or `robot.tools` of the node's fleetd.yaml, or give it \
                           `stdio` or `http` in `metadata.fleet.tools`";
            let why = self.missing.get(name).map_or(unknown, String::as_str);
            let detail = format!("this machine has no tool server `{name}`: {why}");
            return Err(ErrorObject::standard("configuration", 404, "tool server missing", detail));
        };
        Ok(Server { command, arguments, environment: &self.variables })
    }

    /// What the server `name` needs in the sandbox. The robot's owner has chosen all of it, and no workflow.
    pub(super) fn needs(&self, name: &str, base: &BaseEnvironment) -> ServerNeeds {
        let Some((command, arguments)) = self.commands.get(name) else { return ServerNeeds::default() };
        let variable =
            |wanted: &str| self.variables.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.as_str());
        let home = Path::new(&base.home);
        let is_standard = STANDARD_SERVERS.contains(&name);

        let mut files = vec![PathBuf::from(command)];
        files.extend(arguments.iter().map(String::as_str).chain(variable("SSL_CERT_FILE")).map(PathBuf::from));
        files.retain(|file| file.is_absolute());
        if !is_standard {
            files.extend(base.find(command).into_iter().flat_map(|program| installation_of(&program, home)));
        }
        if is_standard && !DESKTOP_SERVERS.contains(&name) {
            return ServerNeeds { files, desktop: None, keeps_token: true };
        }

        let browser = variable("FLEET_BROWSER").and_then(|browser| base.find(browser));
        files.extend(browser.into_iter().flat_map(|browser| installation_of(&browser, home)));
        files.extend(variable("XAUTHORITY").map(PathBuf::from));
        let bus = variable("DBUS_SESSION_BUS_ADDRESS")
            .and_then(|address| address.strip_prefix("unix:path=")?.split(',').next());
        let sockets = variable("XDG_RUNTIME_DIR").into_iter().chain(bus).map(PathBuf::from);
        ServerNeeds { files, desktop: Some(sockets.collect()), keeps_token: true }
    }

    /// The path of `fleet-tools`, beside this program or in `PATH`, and its servers.
    async fn list(&self, base: &BaseEnvironment) -> Result<(PathBuf, Vec<Listed>), String> {
        let name = format!("{PROGRAM}{}", std::env::consts::EXE_SUFFIX);
        let beside = std::env::current_exe().ok().as_deref().and_then(Path::parent).map(|own| own.join(name));
        let program = beside.filter(|path| path.is_file()).or_else(|| platform::find_program(PROGRAM, &base.path));
        let program = program.ok_or_else(|| format!("install `{PROGRAM}` beside this program or in PATH"))?;
        let mut command = tokio::process::Command::new(&program);
        command.args(["list", "-o", "json"]).stdin(Stdio::null()).kill_on_drop(true);
        command.env_clear().env("PATH", &base.path).env("HOME", &base.home);
        command.envs(platform::system_variables()).envs(self.variables.iter().cloned());
        let failed = |why: &dyn std::fmt::Display| format!("`{} list` failed: {why}", program.display());
        let output = tokio::time::timeout(LIST_TIMEOUT, command.output()).await.map_err(|why| failed(&why))?;
        let output = output.map_err(|why| failed(&why))?;
        let listing: Listing = serde_json::from_slice(&output.stdout).map_err(|why| failed(&why))?;
        Ok((program, listing.servers))
    }
}
