//! Runs the rows of all tables against a fleet of one node that requires credentials, and collects the failures. After
//! each row the fleet must be in its initial state.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::pb::v1;
use fleet_protocol::tls::ClientTls;
use fleet_protocol::{Credential, FleetConnection};

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::jobs::until_state;
use crate::harness::node::binary;
use crate::harness::{raw, workflows};

/// The response to invalid input.
pub(crate) struct Response {
    /// The exit code, or the one of the error's kind.
    pub(crate) code: Option<i32>,
    /// The error's kind, if it is known.
    pub(crate) kind: Option<ErrorKind>,
    /// The complete message.
    pub(crate) text: String,
}

impl<T> From<Result<T, Error>> for Response {
    fn from(result: Result<T, Error>) -> Self {
        match result {
            Ok(_) => Self { code: Some(0), kind: None, text: "it was accepted".to_owned() },
            Err(error) => {
                let next_step = error.next_step.as_deref().unwrap_or_default();
                let text = format!("{}\n{next_step}", fleet_core::error::chain(&error));
                Self { code: Some(error.kind.exit_code().into()), kind: Some(error.kind), text }
            }
        }
    }
}

/// State that must not change.
#[derive(Debug, PartialEq)]
struct State {
    health: (u16, bool),
    site: Option<v1::Site>,
    jobs: BTreeMap<String, u64>,
    nodes: Vec<(Vec<u8>, String, String)>,
    tokens: Vec<(String, u32)>,
}

/// The fleets and the collected failures.
pub(crate) struct Fixture {
    /// The fleet under test.
    pub(crate) cluster: Cluster,
    /// A second fleet, whose credentials are invalid here.
    pub(crate) other_fleet: Cluster,
    /// An operator's client for the fleet under test.
    pub(crate) operator: FleetConnection,
    /// A completed job.
    pub(crate) ended_job: JobId,
    /// An unused token for one node.
    pub(crate) token: v1::CreateTokenResponse,
    before: State,
    rows: usize,
    failures: Vec<String>,
}

impl Fixture {
    /// Starts both fleets, creates a token and completes a job.
    pub(crate) async fn build() -> Self {
        let cluster = Cluster::start_secured("bad-input", 1, 2).await;
        let other_fleet = Cluster::start_secured("bad-input-other", 1, 2).await;
        let operator = cluster.client();
        let ended_job = run_job(&operator).await;
        let token = operator.create_token(v1::CreateTokenRequest::default()).await.expect("an operator may");
        let before = state(&cluster, &operator).await;
        Self { cluster, other_fleet, operator, ended_job, token, before, rows: 0, failures: Vec::new() }
    }

    /// `host:port` of the node.
    pub(crate) fn endpoint(&self) -> String {
        self.cluster.nodes[0].endpoint()
    }

    /// A directory for the files of the rows.
    pub(crate) fn directory(&self) -> PathBuf {
        self.cluster.nodes[0].data_dir.with_extension("rows")
    }

    /// Writes `content` to the file `name` for a row.
    pub(crate) fn file(&self, name: &str, content: &[u8]) -> String {
        std::fs::create_dir_all(self.directory()).expect("a directory");
        let path = self.directory().join(name);
        std::fs::write(&path, content).expect("a file");
        path.to_str().expect("a plain path").to_owned()
    }

    /// The operator's credential.
    pub(crate) fn credential(&self) -> Credential {
        Credential::read(&self.cluster.credential_file()).expect("the founder wrote it")
    }

    /// TLS with the fleet's root and without a certificate.
    pub(crate) fn tls(&self) -> ClientTls {
        let mut tls = self.credential().client_tls().expect("it is sound");
        tls.certificate = None;
        tls
    }

    /// Runs `fleetctl` with these arguments as an operator.
    pub(crate) async fn fleetctl(&self, arguments: &[&str]) -> Response {
        let credential = self.cluster.credential_file();
        let credential = credential.to_str().expect("a plain path");
        self.fleetctl_as(credential, arguments).await
    }

    /// Runs `fleetctl` with the credential in the file `credential`.
    pub(crate) async fn fleetctl_as(&self, credential: &str, arguments: &[&str]) -> Response {
        let mut command = Command::new(binary("fleetctl"));
        command.args(["--endpoint", &self.endpoint(), "--credential", credential]).args(arguments);
        command.env_clear().stdin(Stdio::null());
        let output = tokio::task::spawn_blocking(move || command.output()).await.expect("it does not panic");
        let output = output.expect("fleetctl can be run");
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        Response { code: output.status.code(), kind: None, text }
    }

    /// Checks a row: `response` must be an error of `kind` that contains `word`, and the fleet must be unchanged.
    pub(crate) async fn expect_error(
        &mut self,
        name: &str,
        response: impl Into<Response>,
        kind: ErrorKind,
        word: &str,
    ) {
        let response = response.into();
        self.rows += 1;
        let is_of_kind =
            response.code == Some(kind.exit_code().into()) && response.kind.is_none_or(|found| found == kind);
        if !is_of_kind || !response.text.contains(word) {
            let found = (response.code, response.kind, response.text);
            self.failures.push(format!("{name}: not {kind} with `{word}` but {found:?}"));
        }
        self.compare(name).await;
    }

    /// Records the verdict of a row that was checked by its caller.
    pub(crate) async fn record(&mut self, name: &str, verdict: Result<(), String>) {
        self.rows += 1;
        if let Err(found) = verdict {
            self.failures.push(format!("{name}: {found}"));
        }
        self.compare(name).await;
    }

    async fn compare(&mut self, name: &str) {
        let now = state(&self.cluster, &self.operator).await;
        if now != self.before {
            self.failures.push(format!("{name}: the fleet was {:?} and is {now:?}", self.before));
            self.before = now;
        }
    }

    /// Checks that the fleet still works and logged no error, and returns the number of rows.
    pub(crate) async fn finish(mut self) -> usize {
        run_job(&self.operator).await;
        let log = self.cluster.nodes[0].log();
        for line in log.lines().filter(|line| line.contains(" ERROR ") || line.contains("panicked")) {
            self.failures.push(format!("in the log: {line}"));
        }
        assert!(
            self.failures.is_empty(),
            "{} of {} rows:\n{}",
            self.failures.len(),
            self.rows,
            self.failures.join("\n")
        );
        self.rows
    }
}

async fn run_job(operator: &FleetConnection) -> JobId {
    let (job, _) = History::default().submit(operator, workflows::set_only(), Vec::new()).await;
    until_state(operator, job, "completed").await;
    job
}

async fn state(cluster: &Cluster, operator: &FleetConnection) -> State {
    let (code, health) = raw::http_get(cluster.nodes[0].http_port, "/health").await.expect("the node responds");
    let status = operator.get_status(v1::GetStatusRequest {}).await.expect("the node responds");
    let nodes = operator.list_nodes(v1::ListNodesRequest {}).await.expect("the node responds").nodes;
    let tokens = operator.list_tokens(v1::ListTokensRequest {}).await.expect("the node responds").tokens;
    State {
        health: (code, health.contains("\"healthy\"")),
        site: status.site,
        jobs: status.jobs.into_iter().collect(),
        nodes: nodes.into_iter().map(|node| (node.node_id, node.name, node.state)).collect(),
        tokens: tokens.into_iter().map(|token| (token.token_id, token.uses_left)).collect(),
    }
}
