//! One node with its own settings, and jobs of a single task on it.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::until_job;
use crate::harness::node::{Machine, TestNode};
use crate::harness::tool::{Operator, admin};

/// A fleet of one node.
pub(super) struct Secured {
    pub(super) cluster: Cluster,
    pub(super) admin: Operator,
}

impl Secured {
    /// Starts the node of the empty `cluster` with `config`, through the command `launcher`. Its secrets are in `secrets`
    /// below the cluster's directory.
    pub(super) async fn start(mut cluster: Cluster, mut config: Value, launcher: &[&str]) -> Self {
        config["robot"]["secrets-dir"] = json!(cluster.root().join("secrets"));
        let config = cluster.write_config(&config.to_string());
        let launcher = launcher.iter().map(|word| (*word).to_owned()).collect();
        cluster.add_node_at(Machine { launcher, ..Machine::LOOPBACK }, None, &["--config", &config]).await;
        let has_credential = cluster.credential_file().exists();
        let admin = if has_credential { admin(&cluster, 0) } else { Operator::at(cluster.nodes[0].endpoint()) };
        Self { cluster, admin }
    }

    pub(super) fn node(&self) -> &TestNode {
        &self.cluster.nodes[0]
    }

    /// Writes a file below the cluster's directory, and returns its path.
    pub(super) fn write(&self, name: &str, content: &str) -> String {
        let path = self.cluster.root().join(name);
        std::fs::create_dir_all(path.parent().expect("it has a folder")).expect("the directory is writable");
        std::fs::write(&path, content).expect("the directory is writable");
        super::path_text(&path)
    }

    /// Submits a job with this task, which may use `secrets`.
    pub(super) async fn submit(&self, task: &Value, secrets: &[&str]) -> String {
        let document = json!({"dsl": "1.0.3", "namespace": "test", "name": "task", "version": "1.0.0"});
        let file = json!({"document": document, "use": {"secrets": secrets}, "do": [{"task": task}]});
        self.admin.submit(file.to_string().as_bytes()).await
    }

    /// The output of `job` after its end, or its error as JSON.
    pub(super) async fn result(&self, job: &str) -> Result<Value, String> {
        let has_ended = |job: &fleet_protocol::pb::v1::Job| matches!(job.state.as_str(), "completed" | "failed");
        let job = until_job(&self.cluster.client(), job, "ended", has_ended).await;
        match job.state.as_str() {
            "completed" => Ok(serde_json::from_slice(&job.output).expect("the output is JSON")),
            _ => Err(String::from_utf8_lossy(&job.error).into_owned()),
        }
    }

    /// The result of a job with this task.
    pub(super) async fn run(&self, task: &Value) -> Result<Value, String> {
        self.result(&self.submit(task, &[]).await).await
    }

    /// Asserts that a job with this task fails with `reason` in its error.
    pub(super) async fn assert_fails(&self, task: &Value, reason: &str) {
        let result = self.run(task).await;
        assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "{task}: expected `{reason}`: {result:?}");
    }
}

/// A task that runs `command`.
pub(super) fn shell(command: &str) -> Value {
    json!({"run": {"shell": {"command": command}}})
}
