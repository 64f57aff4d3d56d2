//! `fleetctl job logs` while processes run, and after they were stopped or their node was lost.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::cluster::transfers::{submit_to, two_sites};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, cancel, submit, until_assigned, until_job, until_state};
use crate::harness::node::binary;
use crate::harness::wait::until;
use crate::harness::workflows;

/// `fleetctl job logs`, running.
struct Follower {
    process: Child,
    lines: Arc<Mutex<Vec<String>>>,
    reader: std::thread::JoinHandle<()>,
}

fn logs(cluster: &Cluster, nodes: &[usize], job: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary("fleetctl"));
    command.env_clear().stdin(Stdio::null()).args(["job", "logs", job]).args(arguments);
    for node in nodes {
        command.args(["--endpoint", &cluster.nodes[*node].endpoint()]);
    }
    command
}

impl Follower {
    fn start(mut command: Command) -> Self {
        let mut process = command
            .arg("--follow")
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("fleetctl can be started");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let lines = Arc::new(Mutex::new(Vec::new()));
        let read = Arc::clone(&lines);
        let reader = std::thread::spawn(move || {
            output.lines().map_while(Result::ok).for_each(|line| read.lock().expect("no panic").push(line));
        });
        Self { process, lines, reader }
    }

    fn lines(&self) -> Vec<String> {
        self.lines.lock().expect("no panic").clone()
    }

    async fn until_printed(&self, line: &str) {
        until(&format!("the line `{line}`"), JOB_BOUND, || async {
            let lines = self.lines();
            if lines.iter().any(|printed| printed.contains(line)) { Ok(()) } else { Err(format!("{lines:?}")) }
        })
        .await;
    }

    /// Waits for the end, and returns the exit code and all lines.
    async fn end(mut self) -> (Option<i32>, Vec<String>) {
        let code = until("the end of fleetctl", JOB_BOUND, || {
            let ended = self.process.try_wait().expect("it is a child");
            let lines = self.lines();
            async move { ended.map(|status| status.code()).ok_or_else(|| format!("{lines:?}")) }
        })
        .await;
        let lines = self.lines.clone();
        tokio::task::spawn_blocking(|| self.reader.join()).await.expect("no panic").expect("no panic");
        let lines = lines.lock().expect("no panic").clone();
        (code, lines)
    }
}

/// A process that prints a line, waits until `file` exists, and prints another one.
fn waits_for(file: &Path) -> Vec<u8> {
    let file = file.display();
    let script =
        format!("echo $FLEET_NODE begins; until [ -e '{file}' ]; do sleep 0.05; done; echo $FLEET_NODE ends >&2");
    repeatable("waits-for-file", &script)
}

fn repeatable(name: &str, script: &str) -> Vec<u8> {
    let task = json!({ "run": { "shell": { "command": script } }, "metadata": { "fleet": { "onLost": "retry" } } });
    workflows::document(name, &json!([{ "it": task }]))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followed_output_continues_after_a_lost_node() {
    let mut cluster = Cluster::start("live-logs", 3, 2).await;
    let file = cluster.root().join("go");
    let client = cluster.client();
    let job = submit(&client, waits_for(&file)).await;
    let lost = cluster.index_of(&until_assigned(&client, &job).await);
    let others: Vec<usize> = (0..3).filter(|index| *index != lost).collect();
    let follower = Follower::start(logs(&cluster, &others, &job, &[]));
    let name = cluster.nodes[lost].name.clone();
    follower.until_printed(&format!("{name} begins")).await;

    let copies: Vec<_> =
        others.iter().map(|index| cluster.nodes[*index].data_dir.join("logs/copies").join(&job)).collect();
    until("a copy of the output on another node", JOB_BOUND, || async {
        if copies.iter().any(|copy| copy.exists()) { Ok(()) } else { Err(format!("{copies:?}")) }
    })
    .await;
    cluster.nodes[lost].kill();
    let client = cluster.client_of(&others);
    let next = until_job(&client, &job, "on another node", |job| !job.node.is_empty() && job.node != name).await.node;
    follower.until_printed(&format!("{next} begins")).await;
    std::fs::write(&file, "").expect("a file can be written");
    let (code, lines) = follower.end().await;
    assert_eq!(code, Some(0), "{lines:?}");
    let expected = [
        format!("==> /do/0/it stdout on {name}"),
        format!("{name} begins"),
        format!("==> /do/0/it stdout on {next}"),
        format!("{next} begins"),
        format!("==> /do/0/it stderr on {next}"),
        format!("{next} ends"),
    ];
    assert_eq!(lines, expected, "each line once");

    let output = logs(&cluster, &others, &job, &["-o", "json"]).output().expect("fleetctl can be started");
    let view: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let chunks = view["chunks"].as_array().expect("a list");
    let texts: Vec<_> = chunks.iter().map(|chunk| chunk["text"].as_str().unwrap_or_default().trim()).collect();
    assert_eq!(texts, [&expected[3], &expected[5], &expected[1]], "the journal, then the lost node");
    assert_eq!(view["unanswered"], json!([name]), "the copy may lack its last lines");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills a node"]
async fn lost_robot_without_a_copy_is_reported() {
    let mut cluster = Cluster::start("live-logs-no-copy", 3, 2).await;
    let file = cluster.root().join("go");
    let script = format!("until [ -e '{}' ]; do sleep 0.05; done", file.display());
    let silent = repeatable("silent", &script);
    let client = cluster.client();
    let job = submit(&client, silent).await;
    let lost = cluster.index_of(&until_assigned(&client, &job).await);
    until_state(&client, &job, "running").await;

    cluster.nodes[lost].kill();
    std::fs::write(&file, "").expect("a file can be written");
    let client = cluster.client_of(&cluster.up());
    until_state(&client, &job, "completed").await;

    assert_eq!(read(&client, &job).await.expect("the site responds").unanswered, ["a lost robot"]);
}

async fn read(client: &FleetConnection, job: &str) -> Result<v1::GetLiveLogsResponse, String> {
    let request = v1::GetLiveLogsRequest { job: job.to_owned(), from: None };
    client.get_live_logs(request).await.map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_processes_keep_their_output_at_any_site() {
    let cluster = two_sites("live-logs-sites").await;
    let never = cluster.root().join("never");
    let (here, there) = (cluster.client_of(&[0]), cluster.client_of(&[1]));
    let cancelled = submit_to(&here, waits_for(&never), "plant", &[]).await;
    let mut times_out: Value = serde_json::from_slice(&waits_for(&never)).expect("it was written as JSON");
    times_out["timeout"] = json!({ "after": { "seconds": 5 } });
    let timed_out = submit_to(&here, times_out.to_string().into_bytes(), "plant", &[]).await;

    until_state(&here, &cancelled, "running").await;
    let follower = Follower::start(logs(&cluster, &[0], &cancelled, &["-o", "json"]));
    follower.until_printed("node-2 begins").await;
    cancel(&there, &cancelled).await;
    let (code, lines) = follower.end().await;
    assert_eq!((code, lines.len()), (Some(1), 1), "{lines:?}");
    let line: Value = serde_json::from_str(&lines[0]).expect("a JSON object on each line");
    assert_eq!((&line["text"], &line["node"]), (&json!("node-2 begins\n"), &json!("node-2")));

    until_state(&there, &timed_out, "timed_out").await;
    for (client, job) in [(&here, &cancelled), (&there, &cancelled), (&there, &timed_out)] {
        let output = read(client, job).await.expect("it can be read");
        assert!(output.has_ended && output.recorded.is_empty(), "{output:?}");
        let texts: Vec<_> = output.live.iter().map(|chunk| chunk.text.as_str()).collect();
        assert_eq!(texts, ["node-2 begins\n"]);
    }
}
