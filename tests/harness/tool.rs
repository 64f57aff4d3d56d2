//! `fleetctl` as a child process, and JSON over HTTP.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{self, Command, Stdio};

use serde_json::Value;

use super::clock::WallClock;
use super::cluster::{Cluster, START_BOUND};
use super::node::binary;
use super::raw::{http_get, http_response, local_request, tcp};
use super::wait::until;

/// The result of one run of `fleetctl`.
#[derive(Debug)]
pub(crate) struct Output {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl From<process::Output> for Output {
    fn from(output: process::Output) -> Self {
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("fleetctl writes UTF-8");
        Self { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
    }
}

impl Output {
    /// Standard output as JSON. The run must have ended with `code`.
    pub(crate) fn json(&self, code: i32) -> Value {
        assert_eq!(self.code, Some(code), "{self:#?}");
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error} in {self:#?}"))
    }
}

/// The command line of an operator, without a home directory and without variables except the path. It runs in the
/// directory of the project, so that arguments can name examples.
#[derive(Clone)]
pub(crate) struct Operator {
    program: PathBuf,
    endpoint: String,
    credential: Option<PathBuf>,
    key: Option<String>,
    clock: Option<WallClock>,
}

impl Operator {
    /// An operator at the node with this endpoint, or at the first one that responds of several separated by commas.
    pub(crate) fn at(endpoint: String) -> Self {
        Self { program: binary("fleetctl"), endpoint, credential: None, key: None, clock: None }
    }

    /// The same operator with the credential in `file`.
    pub(crate) fn with_credential(&self, file: PathBuf) -> Self {
        Self { credential: Some(file), key: None, ..self.clone() }
    }

    /// The same operator with an API key.
    pub(crate) fn with_key(&self, key: &str) -> Self {
        Self { credential: None, key: Some(key.to_owned()), ..self.clone() }
    }

    /// The same operator with the `fleetctl` that lies beside the `fleetd` of an earlier release.
    pub(crate) fn of_release(&self, fleetd: &Path) -> Self {
        Self { program: fleetd.with_file_name("fleetctl"), ..self.clone() }
    }

    /// The same operator on a machine with `clock`.
    pub(crate) fn with_clock(&self, clock: &WallClock) -> Self {
        Self { clock: Some(clock.clone()), ..self.clone() }
    }

    /// Creates an API key with these flags, and returns it.
    pub(crate) async fn create_key(&self, name: &str, flags: &[&str]) -> String {
        text(&self.json(&[&["key", "create", name], flags].concat()).await["key"])
    }

    /// The command line `fleetctl --endpoint … arguments`, ready to run.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["--endpoint", &self.endpoint]);
        if let Some(file) = &self.credential {
            command.arg("--credential").arg(file);
        }
        command.args(arguments);
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).stdin(Stdio::null());
        command.envs(self.key.iter().map(|key| ("FLEET_API_KEY", key)));
        command.envs(self.clock.iter().flat_map(WallClock::environment));
        command.current_dir(env!("CARGO_MANIFEST_DIR"));
        command
    }

    /// Runs `fleetctl arguments`, with `stdin` as its standard input.
    pub(crate) async fn run_with(&self, arguments: &[&str], stdin: &[u8]) -> Output {
        let (mut command, stdin) = (self.command(arguments), stdin.to_vec());
        let run = move || {
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
            let mut child = command.spawn().expect("fleetctl can be started");
            // A program that ignores its input may end before all of it is written.
            let _unread = child.stdin.take().expect("it is piped").write_all(&stdin);
            child.wait_with_output().expect("it ends")
        };
        tokio::task::spawn_blocking(run).await.expect("it does not panic").into()
    }

    /// Runs `fleetctl arguments`.
    pub(crate) async fn run(&self, arguments: &[&str]) -> Output {
        self.run_with(arguments, b"").await
    }

    /// Runs `fleetctl arguments`. Returns its standard output, or its messages if it failed.
    pub(crate) async fn try_run(&self, arguments: &[&str]) -> Result<String, String> {
        let output = self.run(arguments).await;
        if output.code == Some(0) { Ok(output.stdout) } else { Err(output.stderr) }
    }

    /// Runs `fleetctl arguments`, which must exit with 0, and returns its standard output.
    pub(crate) async fn must(&self, arguments: &[&str]) -> String {
        self.try_run(arguments).await.unwrap_or_else(|messages| panic!("{arguments:?}: {messages}"))
    }

    /// Runs `fleetctl arguments` until it succeeds. A new site accepts queues, schedules and triggers only after all
    /// its nodes have reported that they support them.
    pub(crate) async fn until_accepted(&self, arguments: &[&str]) {
        until(&format!("{arguments:?} to be accepted"), START_BOUND, || self.try_run(arguments)).await;
    }

    /// Runs `fleetctl arguments -o json`, which must exit with 0, and returns its output.
    pub(crate) async fn json(&self, arguments: &[&str]) -> Value {
        self.run(&[arguments, &["-o", "json"]].concat()).await.json(0)
    }

    /// Submits `workflow` and returns the job's id.
    pub(crate) async fn submit(&self, workflow: &[u8]) -> String {
        let output = self.run_with(&["submit", "-", "-o", "json"], workflow).await.json(0);
        assert_eq!(keys(&output), "jobId");
        text(&output["jobId"])
    }
}

/// The keys of an object in their order.
pub(crate) fn keys(value: &Value) -> String {
    let object = value.as_object().unwrap_or_else(|| panic!("not an object: {value}"));
    object.keys().map(String::as_str).collect::<Vec<_>>().join(" ")
}

/// A JSON string.
pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("not a string: {value}")).to_owned()
}

/// Status and body of a request to the HTTP port from this machine. The body is JSON, or a string.
pub(crate) async fn send(port: u16, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> (u16, Value) {
    let response = tcp(port, &local_request(method, path, headers, body)).await.expect("the node responds");
    json_of(http_response(&response).expect("it is HTTP"))
}

/// Waits until the HTTP port serves the API.
pub(crate) async fn until_api(port: u16) {
    until("the API", START_BOUND, || async {
        let response = send(port, "GET", "/api/v1/auth/me", &[], "").await;
        if response.0 == 503 { Err(format!("{response:?}")) } else { Ok(()) }
    })
    .await;
}

/// A response whose body is JSON, or a string.
pub(crate) fn json_of((status, body): (u16, String)) -> (u16, Value) {
    (status, serde_json::from_str(&body).unwrap_or(Value::String(body)))
}

/// Status and JSON body of `GET path` on the HTTP port.
pub(crate) async fn get_json(port: u16, path: &str) -> Result<(u16, Value), String> {
    let (status, body) = http_get(port, path).await?;
    let value = serde_json::from_str(&body).map_err(|error| format!("{error} in {body:?}"))?;
    Ok((status, value))
}

/// An admin of a secured `cluster` at its node `node`.
pub(crate) fn admin(cluster: &Cluster, node: usize) -> Operator {
    Operator::at(cluster.nodes[node].endpoint()).with_credential(cluster.credential_file())
}

/// The arguments in `line`.
pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}
