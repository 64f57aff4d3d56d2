//! A command that must not run twice, while its node stops or loses its leader. The command counts its own runs in a file.

use std::fs;
use std::path::PathBuf;

use serde_json::json;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, submit, until_state};
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows::document;

/// A running command, which ends when the test lets it.
struct Command {
    job: String,
    folder: PathBuf,
}

impl Command {
    /// Starts it on the node with this index.
    async fn start(cluster: &Cluster, name: &str, node: usize) -> Self {
        let folder = cluster.root().join(name);
        fs::create_dir(&folder).expect("the folder is writable");
        let script = format!("cd '{}'; echo run >> runs; until [ -e end ]; do sleep 0.05; done", folder.display());
        let task = json!({ "run": { "shell": { "command": script } }, "metadata": { "fleet": { "onLost": "fail" } } });

        let mut workflow: serde_json::Value =
            serde_json::from_slice(&document(name, &json!([{ "work": task }]))).expect("it was written as JSON");
        workflow["document"]["metadata"] =
            json!({ "fleet": { "tags": [format!("node:{}", cluster.nodes[node].name)] } });
        let job = submit(&cluster.client(), workflow.to_string().into_bytes()).await;

        let runs = folder.join("runs");
        until("the command to run", JOB_BOUND, || async { fs::metadata(&runs).map_err(|error| error.to_string()) })
            .await;
        Self { job, folder }
    }

    fn let_end(&self) {
        fs::write(self.folder.join("end"), "").expect("the folder is writable");
    }

    /// Waits until its job is in `state`, and checks that it has run once.
    async fn ran_once(&self, cluster: &Cluster, state: &str) {
        until_state(&cluster.client(), &self.job, state).await;
        assert_eq!(fs::read_to_string(self.folder.join("runs")).expect("it has run"), "run\n");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_waits_for_a_step_but_a_second_signal_does_not() {
    let mut cluster = Cluster::start("planned-stop", 1, 2).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());

    let restarted = Command::start(&cluster, "restarted", 0).await;
    let restart = words("node restart node-1 --force");
    let ending = async {
        cluster.nodes[0].until_logged("waiting for running steps", START_BOUND).await;
        restarted.let_end();
    };
    tokio::join!(operator.must(&restart), ending);
    restarted.ran_once(&cluster, "completed").await;

    // Signals in quick succession count as one.
    let interrupted = Command::start(&cluster, "interrupted", 0).await;
    let node = &cluster.nodes[0];
    until("a second signal to count", START_BOUND, || async {
        node.ask_to_stop();
        node.log().contains("second signal to stop: interrupting").then_some(()).ok_or_else(|| node.log_tail())
    })
    .await;
    assert_eq!(cluster.nodes[0].exit_code(START_BOUND).await, Some(0));

    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    interrupted.ran_once(&cluster, "failed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_outlasts_a_frozen_leader() {
    let cluster = Cluster::start("open-step", 2, 2).await;
    let command = Command::start(&cluster, "cut-off", 1).await;

    cluster.nodes[0].freeze();
    cluster.nodes[1].until_logged("the robot has lost its lease", START_BOUND).await;
    command.let_end();
    cluster.nodes[0].thaw();
    command.ran_once(&cluster, "completed").await;
}
