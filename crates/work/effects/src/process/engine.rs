//! Selects the container engine of this machine. A client may be installed without its engine, so of several clients the
//! first one that reaches an engine is used.
//!
//! The choice stays until the node restarts: the other engine has other images and volumes, and does not know the container
//! of an earlier run.

use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_workflow::machine::event::ErrorObject;
use tokio::sync::OnceCell;

use crate::effects::Options;
use crate::platform;

/// The clients of container engines, in order of preference.
const CLIENTS: [&str; 2] = ["docker", "podman"];
/// The end of the message about a machine without an engine.
const ADVICE: &str = "one of them, or give the workflow a tag of robots that have one";
/// Time for an engine to respond.
const PROBE_TIMEOUT: Duration = Duration::from_secs(30);

/// The selected engine.
#[derive(Debug, Default)]
pub(super) struct Engine {
    selected: OnceCell<String>,
    /// The name of the only client that may be used.
    required: Option<String>,
}

/// The names of the installed clients, in order of preference.
pub(super) fn installed(options: &Options) -> Vec<&'static str> {
    CLIENTS.into_iter().filter(|client| platform::find_program(client, &options.environment.path).is_some()).collect()
}

/// Their paths.
fn paths(options: &Options) -> Vec<String> {
    let found = CLIENTS.iter().filter_map(|client| platform::find_program(client, &options.environment.path));
    found.map(|path| path.display().to_string()).collect()
}

impl Engine {
    /// The engine of the client with this `name`, whether it responds or not.
    pub(super) fn named(name: &str) -> Self {
        Self { required: Some(name.to_owned()), ..Self::default() }
    }

    /// The path of its client, which runs with `environment`.
    pub(super) async fn client(&self, options: &Options, environment: &[(String, String)]) -> Result<String, NoEngine> {
        if let Some(name) = &self.required {
            let path = platform::find_program(name, &options.environment.path).map(|path| path.display().to_string());
            return path.ok_or_else(|| NoEngine::NotInstalled(name.clone()));
        }
        let found = paths(options);
        match found.as_slice() {
            [] => Err(NoEngine::NoneInstalled),
            // Its own messages explain a missing engine best.
            [only] => Ok(only.clone()),
            _ => self.selected.get_or_try_init(|| first_working(&found, options, environment)).await.cloned(),
        }
    }

    /// Whether it responds, or any engine does if none is selected yet. This selects none, because a preferred one may still start.
    pub(super) async fn responds(&self, options: &Options, environment: &[(String, String)]) -> bool {
        for client in self.selected.get().map_or_else(|| paths(options), |selected| vec![selected.clone()]) {
            if succeeds(&client, "ps", options, environment).await {
                return true;
            }
        }
        false
    }
}

async fn succeeds(client: &str, command: &str, options: &Options, environment: &[(String, String)]) -> bool {
    let arguments = [command.to_owned()];
    let probe = platform::run(client, &arguments, environment, options.user.as_ref());
    matches!(tokio::time::timeout(PROBE_TIMEOUT, probe).await, Ok(Ok(true)))
}

async fn first_working(
    clients: &[String],
    options: &Options,
    environment: &[(String, String)],
) -> Result<String, NoEngine> {
    for (position, client) in clients.iter().enumerate() {
        if succeeds(client, "info", options, environment).await {
            for client in &clients[..position] {
                tracing::warn!(client, "this client reaches no container engine; its command `info` shows the reason");
            }
            return Ok(client.clone());
        }
    }
    Err(NoEngine::NoneResponds)
}

/// The `output` of a client that has failed, with the next step if it may not use its engine.
pub(super) fn explained(output: &str) -> String {
    let lower = output.to_lowercase();
    if !lower.contains("permission denied") || !lower.contains("docker.sock") {
        return output.to_owned();
    }
    format!(
        "the user of jobs and replicas may not use Docker; add it to the group `docker`, which gives it the rights of root, and \
         restart fleetd and its services ({output})"
    )
}

/// Why this machine has no container engine to use.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoEngine {
    /// The client with this name is required, and missing.
    #[error("there is no {0} in the robot's PATH")]
    NotInstalled(String),
    /// There is no client at all.
    #[error("there is neither {} in the robot's PATH: install {ADVICE}", CLIENTS.join(" nor "))]
    NoneInstalled,
    /// There are several clients, and none reaches its engine.
    #[error("`{} info` fail on the robot: start {ADVICE}", CLIENTS.join(" info` and `"))]
    NoneResponds,
}

impl NoEngine {
    /// Its category. An engine that does not respond may still start.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NotInstalled(_) | Self::NoneInstalled => ErrorKind::FailedPrecondition,
            Self::NoneResponds => ErrorKind::Unavailable,
        }
    }
}

impl From<NoEngine> for ErrorObject {
    fn from(error: NoEngine) -> Self {
        Self::standard("configuration", 500, "no engine for containers", error.to_string())
    }
}
