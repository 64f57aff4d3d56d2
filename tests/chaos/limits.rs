//! Runaway jobs on a node with caps on its memory, processes and time. Each waits or fails alone: a neighbor that runs all the
//! while completes with its first robot, and the node takes new jobs.

use std::net::Ipv4Addr;

use axum::Router;
use axum::extract::Path;
use axum::routing::get;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::chaos::caps::Caps;
use crate::chaos::disk::Disk;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{self, JOB_BOUND};
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows::{self, NAMESPACE, document};

const MIB: u64 = 1 << 20;
const RESERVE_BYTES: u64 = 32 * MIB;

/// A node within caps, with a neighbor whose call lasts until [`Self::finish`].
struct CappedNode {
    /// Before `caps`, so that the node ends first.
    cluster: Cluster,
    caps: Caps,
    client: FleetConnection,
    operator: Operator,
    /// The address of a server, at which `/megabytes/N` responds with that much JSON. So does `/padded/N`, but
    /// mostly with spaces, which an unoptimized build need not store.
    server: String,
    neighbor: String,
    releases_neighbor: watch::Sender<bool>,
}

impl CappedNode {
    async fn start(name: &str, disk: Option<&Disk>) -> Self {
        Self::within(Caps::new(), name, disk).await
    }

    async fn within(caps: Caps, name: &str, disk: Option<&Disk>) -> Self {
        let mut cluster = Cluster::new(name, 4);
        let mut machine = caps.machine();
        if let Some(disk) = disk {
            std::os::unix::fs::symlink(disk.data(), cluster.root().join("node-1")).expect("the directory is writable");
            let temporary = disk.data().with_file_name("temporary").display().to_string();
            let share_disk = r#"mkdir "$0" && mount --bind "$0" /var/tmp && exec "$@""#;
            machine.launcher.extend(["unshare", "--mount", "sh", "-c", share_disk, &temporary].map(str::to_owned));
        }
        let config = json!({ "store": { "reserve-bytes": RESERVE_BYTES, "cache-bytes": 16 * MIB }, "jobs": { "descendants": 100 } });
        let config = cluster.write_config(&config.to_string());
        cluster.add_node_at(machine, None, &["--config", &config]).await;
        caps.verify(cluster.nodes[0].pid());

        let operator = Operator::at(cluster.nodes[0].endpoint());
        // Other tests share the processors.
        operator.until_accepted(&["site", "patience", "5"]).await;
        let client = cluster.client();
        let (releases_neighbor, released) = watch::channel(false);
        let server = serve(released).await;
        let neighbor = jobs::submit(&client, document("neighbor", &json!([get_task(&server, "slow")]))).await;
        jobs::until_state(&client, &neighbor, "running").await;
        Self { cluster, caps, client, operator, server, neighbor, releases_neighbor }
    }

    /// Runs `tasks`, and returns the ended job.
    async fn run(&self, tasks: Value) -> v1::Job {
        let job = jobs::submit(&self.client, document("runaway", &tasks)).await;
        until("the runaway job to end", JOB_BOUND * 4, || async {
            self.caps.assert_never_hit();
            let request = v1::GetJobRequest { job: job.clone(), brief: true, wait_ms: 1_000, ..Default::default() };
            let seen = self.client.get_job(request).await.map_err(|error| error.to_string())?;
            if seen.ended_ms > 0 { Ok(seen) } else { Err(format!("{} ({})", seen.state, seen.reason)) }
        })
        .await
    }

    async fn finish(&mut self) {
        jobs::output_of(&self.client, jobs::submit(&self.client, workflows::set_only()).await).await;
        self.releases_neighbor.send_replace(true);
        assert_eq!(jobs::until_state(&self.client, &self.neighbor, "completed").await.attempt, 1);

        self.caps.assert_never_hit();
        assert!(self.cluster.nodes[0].is_running());
        let log = self.cluster.nodes[0].log();
        assert_eq!(log.matches("robot session opened").count(), 1, "the robot has lost its lease:\n{log}");
    }
}

async fn serve(released: watch::Receiver<bool>) -> String {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("loopback has a free port");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    let large = async |Path(megabytes): Path<usize>| {
        json_response(format!(r#"{{"file":"{}"}}"#, "A".repeat(megabytes * 1_000_000)))
    };
    let padded = async |Path(megabytes): Path<usize>| {
        json_response(format!(r#"{{"file":"{}"}}{}"#, "A".repeat(100_000), " ".repeat(megabytes * 1_000_000)))
    };
    let slow = move || {
        let mut released = released.clone();
        async move { drop(released.wait_for(|is_released| *is_released).await) }
    };
    let routes = Router::new()
        .route("/megabytes/{count}", get(large))
        .route("/padded/{count}", get(padded))
        .route("/slow", get(slow));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    address
}

fn json_response(body: String) -> ([(&'static str, &'static str); 1], String) {
    ([("content-type", "application/json")], body)
}

fn get_task(server: &str, path: &str) -> Value {
    let with = json!({ "method": "get", "endpoint": format!("{server}/{path}") });
    json!({ "get": { "call": "http", "with": with, "output": { "as": "${ {} }" } } })
}

/// Runs `task` in `count` lanes at once.
fn in_parallel(count: u32, task: &Value) -> Value {
    let lanes = json!({ "in": format!("${{ [range({count})] }}") });
    json!([{ "all": { "for": lanes, "metadata": { "fleet": { "parallel": count } }, "do": [task] } }])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: downloads 400 MB; needs root"]
async fn parallel_downloads_wait_for_memory() {
    let mut node = CappedNode::start("limits-downloads", None).await;
    let job = node.run(in_parallel(40, &get_task(&node.server, "padded/10"))).await;
    assert_eq!((job.state.as_str(), job.attempt), ("completed", 1), "{}", job.reason);
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn parallel_connector_calls_wait_for_memory() {
    let mut node = CappedNode::start("limits-connectors", None).await;
    let create = format!("connection create {NAMESPACE}/archive --type http --set auth=none --set test=/megabytes/6");
    node.operator.until_accepted(&words(&format!("{create} --set url={}", node.server))).await;
    let call = json!({ "test": { "call": "connection.test", "with": { "connection": "archive" } } });
    let job = node.run(in_parallel(40, &call)).await;
    assert_eq!((job.state.as_str(), job.attempt), ("completed", 1), "{}", job.reason);
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn parallel_commands_wait_for_processes() {
    let mut node = CappedNode::start("limits-commands", None).await;
    let job = node.run(in_parallel(64, &json!({ "work": { "run": { "shell": { "command": "sleep 1" } } } }))).await;
    assert_eq!((job.state.as_str(), job.attempt), ("completed", 1), "{}", job.reason);
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn command_gets_only_its_share_of_memory_and_processes() {
    let mut node = CappedNode::within(Caps::for_a_node_with_groups(), "limits-share", None).await;
    let command = |text: &str| json!([{ "work": { "run": { "shell": { "command": text } } } }]);

    let job = node.run(command("dd if=/dev/zero of=/dev/null bs=700M count=1")).await;
    assert!(job.state == "failed" && job.reason.contains("its share"), "{}: {}", job.state, job.reason);
    let job = node.run(command("for _ in $(seq 100); do sleep 600 & done")).await;
    assert!(job.state == "failed" && job.reason.contains("fork"), "{}: {}", job.state, job.reason);
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn command_that_fills_the_disk_is_stopped() {
    let disk = Disk::new();
    let mut node = CappedNode::start("limits-filling", Some(&disk)).await;
    for file in ["big", "$TMPDIR/big"] {
        let fill = format!("while head -c 1000000 /dev/zero >>{file}; do sleep 0.03; done; sleep 600");
        let job = node.run(json!([{ "fill": { "run": { "shell": { "command": fill } } } }])).await;
        assert!(job.reason.contains("its files filled the node's disk"), "{file}: {}: {}", job.state, job.reason);
        until("the node to take jobs again", JOB_BOUND, || async {
            let file = workflows::set_only();
            let run = node.operator.run_with(&words("submit - --wait"), &file).await;
            if run.code == Some(0) { Ok(()) } else { Err(run.stderr) }
        })
        .await;
    }
    node.finish().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn polling_loop_fails_and_its_space_returns() {
    let disk = Disk::new();
    let mut node = CappedNode::start("limits-polling", Some(&disk)).await;
    let free_before = disk.free_bytes();
    let mut poll = get_task(&node.server, "megabytes/4");
    poll["get"]["then"] = json!("get");

    let job = node.run(json!([poll])).await;
    assert!(job.state == "failed" && job.reason.contains("`store.reserve-bytes`"), "{}: {}", job.state, job.reason);
    assert!((RESERVE_BYTES..free_before - 32 * MIB).contains(&disk.free_bytes()), "{}", disk.free_bytes());
    node.finish().await;

    let id = fleet_core::JobId::from_slice(&job.job_id).expect("a job has an id").to_string();
    node.operator.must(&["job", "delete", &id, "--yes"]).await;
    node.operator.must(&["store", "compact", "node-1", "--force"]).await;
    until("the space to return", JOB_BOUND, || async {
        let missing = free_before.saturating_sub(disk.free_bytes());
        if missing < 16 * MIB { Ok(()) } else { Err(format!("{missing} bytes are missing")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn workflow_that_starts_itself_ten_times_ends() {
    let mut node = CappedNode::start("limits-tree", None).await;
    let workflow = json!({ "namespace": NAMESPACE, "name": "tree", "version": "1.0.0" });
    let tasks = in_parallel(10, &json!({ "child": { "run": { "workflow": workflow, "await": false } } }));
    let deployed = node.operator.run_with(&["workflow", "deploy", "-"], &document("tree", &tasks)).await;
    assert_eq!(deployed.code, Some(0), "{deployed:#?}");

    let root = node.run(tasks).await;
    let root = fleet_core::JobId::from_slice(&root.job_id).expect("a job has an id");
    jobs::until_job(&node.client, root, "without jobs below it", |job| job.unfinished_descendants == 0).await;

    let request = v1::ListJobsRequest { workflow: format!("{NAMESPACE}/tree"), limit: 1_000, ..Default::default() };
    let below = node.client.list_jobs(request).await.expect("the site has a leader").jobs;
    assert!((100..200).contains(&below.len()), "{} jobs", below.len());
    assert!(below.iter().any(|job| job.state == "failed" && job.reason.contains("`jobs.descendants`")));
    node.finish().await;
}
