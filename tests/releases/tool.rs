//! `fleetctl` at one node, and waiting for what it prints.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::harness::node::binary;

/// Longest wait for a state, on a busy machine.
const BOUND: Duration = Duration::from_secs(90);
/// Pause between two looks.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Waits until `look` succeeds.
///
/// # Panics
/// After [`BOUND`], with the last state.
pub(super) fn until<T>(what: &str, mut look: impl FnMut() -> Result<T, String>) -> T {
    let started = Instant::now();
    loop {
        match look() {
            Ok(value) => return value,
            Err(state) => assert!(started.elapsed() < BOUND, "waited {BOUND:?} for {what}; last state: {state}"),
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

/// The `PATH` of nodes and of `fleetctl`, with `test-replica` and the Node.js of the tests. A service names its program without
/// a path, because the data must fit any machine.
pub(super) fn search_path() -> String {
    let replicas = Path::new(env!("CARGO_BIN_EXE_test-replica")).parent().expect("it is in a folder");
    let others = ["FLEET_NODE_DIR", "PATH"].into_iter().filter_map(|name| std::env::var(name).ok());
    std::iter::once(replicas.display().to_string()).chain(others).collect::<Vec<_>>().join(":")
}

/// `fleetctl` that talks to one node.
#[derive(Clone, Debug)]
pub(super) struct Tool {
    /// `host:port` of the node.
    pub(super) endpoint: String,
    /// Variables of its process.
    pub(super) environment: Vec<(String, String)>,
}

impl Tool {
    fn output(&self, arguments: &[&str]) -> Output {
        Command::new(binary("fleetctl"))
            .args(["--endpoint", &self.endpoint, "-o", "json"])
            .args(arguments)
            .env_clear()
            .env("PATH", search_path())
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .output()
            .expect("fleetctl can be started")
    }

    /// Runs `fleetctl -o json ARGUMENTS`. Returns what it prints, or its error message.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<Value, String> {
        let output = self.output(arguments);
        if !output.status.success() {
            return Err(format!("{arguments:?}: {}", String::from_utf8_lossy(&output.stderr)));
        }
        serde_json::from_slice(&output.stdout).map_err(|error| format!("{arguments:?}: {error}"))
    }

    /// All JSON that `fleetctl -o json ARGUMENTS` prints, whatever its exit code is.
    pub(super) fn answers(&self, arguments: &[&str]) -> Vec<Value> {
        let output = self.output(arguments);
        serde_json::Deserializer::from_slice(&output.stdout).into_iter().map_while(Result::ok).collect()
    }

    /// The same for a command that must succeed.
    pub(super) fn must(&self, arguments: &[&str]) -> Value {
        self.run(arguments).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Waits until the job `id` is in `state`; returns the job.
    pub(super) fn reach(&self, id: &str, state: &str) -> Value {
        until(&format!("job {id} to be {state}"), || {
            let job = self.run(&["job", "get", id])?;
            if job["state"] == state { Ok(job) } else { Err(format!("{job:#}")) }
        })
    }
}
