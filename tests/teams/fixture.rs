//! A secured fleet with the teams alpha and beta.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of, until_state};
use crate::harness::tool::{Operator, admin, send, text, until_api, words};
use crate::harness::wait::until;

/// Data of team beta that team alpha must never see.
pub(super) const PRIVATE: &str = "iban-of-beta";

pub(super) struct Teams {
    pub(super) cluster: Cluster,
    pub(super) admin: Operator,
    /// An operator who is limited to the namespace `alpha`.
    pub(super) alpha: Operator,
    pub(super) alpha_key: String,
    /// An operator who is limited to the namespace `beta`.
    pub(super) beta: Operator,
    /// The node that they call. It does not lead, unless it is the only one.
    pub(super) node: usize,
}

impl Teams {
    /// Starts `nodes` nodes with four slots each.
    pub(super) async fn start(name: &str, nodes: usize) -> Self {
        Self::of(Cluster::start_secured(name, nodes, 4).await).await
    }

    pub(super) async fn of(cluster: Cluster) -> Self {
        let node = (cluster.leader(&cluster.up()).await + 1) % cluster.nodes.len();
        let admin = admin(&cluster, node);
        admin.until_accepted(&words("key create first --role viewer")).await;
        let alpha_key = admin.create_key("alpha", &words("--role operator --namespaces alpha")).await;
        let beta = admin.with_key(&admin.create_key("beta", &words("--role operator --namespaces beta")).await);
        until_api(cluster.nodes[node].http_port).await;
        Self { alpha: admin.with_key(&alpha_key), alpha_key, beta, admin, cluster, node }
    }

    pub(super) fn http_port(&self) -> u16 {
        self.cluster.nodes[self.node].http_port
    }

    /// Writes the workflow `namespace/name` or `namespace/name:version` with one task, and returns its path.
    pub(super) fn file(&self, workflow: &str, task: &Value) -> String {
        let (name, version) = workflow.split_once(':').unwrap_or((workflow, "1.0.0"));
        let (namespace, name) = name.split_once('/').expect("it has a namespace");
        let document = json!({ "dsl": "1.0.3", "namespace": namespace, "name": name, "version": version });
        let path = self.cluster.root().join(format!("{namespace}-{name}-{version}.json"));
        std::fs::write(&path, json!({ "document": document, "do": [{ "step": task }] }).to_string())
            .expect("it is written");
        path.display().to_string()
    }

    /// Writes a workflow whose output is its input.
    pub(super) fn echo(&self, workflow: &str) -> String {
        self.file(workflow, &json!({ "set": "${ . }" }))
    }

    /// Submits the workflow with one task for `caller`, and returns the id of the job.
    pub(super) async fn submit(&self, caller: &Operator, workflow: &str, task: &Value) -> String {
        submitted(caller, &format!("submit {}", self.file(workflow, task))).await
    }

    pub(super) async fn until(&self, job: &str, state: &str) {
        until_state(&self.cluster.client(), job, state).await;
    }

    pub(super) async fn output(&self, job: &str) -> Value {
        output_of(&self.cluster.client(), job).await
    }

    /// Waits until `job` has failed, and returns its error.
    pub(super) async fn error(&self, job: &str) -> String {
        String::from_utf8(until_state(&self.cluster.client(), job, "failed").await.error).expect("it is JSON")
    }

    /// Waits until the reason for the state of `job` contains `part`.
    pub(super) async fn until_reason(&self, job: &str, part: &str) {
        until(part, JOB_BOUND, || async {
            let reason = self.admin.json(&["job", "get", job]).await["reason"].to_string();
            if reason.contains(part) { Ok(()) } else { Err(reason) }
        })
        .await;
    }

    /// Creates a webhook with a secret. `flags` are further ones.
    pub(super) async fn create_webhook(&self, name: &str, flags: &str) {
        let line = format!("trigger create {name} --webhook --auth header --secret secret-of-the-hook {flags}");
        self.admin.must(&words(line.trim_end())).await;
    }

    /// Calls a webhook with its secret, and returns the response.
    pub(super) async fn call_webhook(&self, name: &str, body: &str) -> Value {
        // The leader has applied the creation of the trigger.
        let port = self.cluster.nodes[self.cluster.leader(&self.cluster.up()).await].http_port;
        let headers = [("X-API-Key", "secret-of-the-hook"), ("Content-Type", "text/plain")];
        let (status, response) = send(port, "POST", &format!("/hooks/{name}"), &headers, body).await;
        assert_eq!(status, 202, "{response}");
        response
    }
}

/// Runs a command that creates a job, and returns the id of the job.
pub(super) async fn submitted(caller: &Operator, line: &str) -> String {
    text(&caller.json(&words(line)).await["jobId"])
}

/// The jobs that `job list` shows with these `flags`, newest first.
pub(super) async fn listed(caller: &Operator, flags: &str) -> Vec<Value> {
    let list = caller.json(&words(&format!("job list {flags}"))).await;
    list["jobs"].as_array().expect("a list").clone()
}

/// Runs a command that must fail for `reason`.
pub(super) async fn refused(caller: &Operator, line: &str, reason: &str) {
    let output = caller.run(&words(line)).await;
    let messages = format!("{}{}", output.stdout, output.stderr);
    assert!(output.code != Some(0) && messages.contains(reason), "{line}: {output:?}");
}

/// A task that runs the latest version of the workflow `namespace/name`.
pub(super) fn run(workflow: &str) -> Value {
    let (namespace, name) = workflow.split_once('/').expect("it has a namespace");
    json!({ "run": { "workflow": { "namespace": namespace, "name": name, "version": "latest" } } })
}

/// A task that emits an event of the type `type_name`.
pub(super) fn emit(type_name: &str) -> Value {
    let event = json!({ "source": "https://alpha.example", "type": type_name, "data": { "body": "forged" } });
    json!({ "emit": { "event": { "with": event } } })
}
