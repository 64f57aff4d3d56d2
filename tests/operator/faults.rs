//! HTTP and `fleetctl` while a node drains, cannot write its log, or has no disk space.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Resource, Rlimit, prlimit};

use crate::harness::cluster::{Cluster, free_port};
use crate::harness::holdings::Holdings;
use crate::harness::node::{WITHOUT_THRESHOLDS, binary};
use crate::harness::raw::http_get;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, get_json, text};
use crate::harness::wait::until;
use crate::harness::workflows;

const BOUND: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draining_node_reports_it_until_its_work_ends() {
    let mut cluster = Cluster::start("op-drain", 1, 4).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    let recorder = Recorder::start().await;
    operator.submit(&workflows::calls(&recorder.url(), "d", 1, 3_000)).await;
    until("the effect to run", BOUND, || async {
        if recorder.requests().is_empty() { Err("not yet".to_owned()) } else { Ok(()) }
    })
    .await;
    let watching = async {
        let mut seen = Vec::new();
        while let Ok((status, body)) = http_get(port, "/ready").await {
            if seen.last().is_none_or(|(last, _)| *last != status) {
                seen.push((status, body));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        (seen, recorder.requests().iter().all(|request| request.answered.is_some()))
    };
    let (code, (seen, work_had_ended)) = tokio::join!(cluster.nodes[0].terminate(BOUND), watching);
    assert_eq!(code, Some(0));
    let (status, body) = seen.last().expect("it responded at least once");
    assert!(*status == 503 && body.contains("the node is draining"), "{seen:?}");
    assert!(work_had_ended, "it responds until the work has ended");
}

/// A node whose file writes can be made to fail as on a full disk, by a limit on the size of files.
struct LimitedNode {
    child: Child,
    port: u16,
    http_port: u16,
    root: std::path::PathBuf,
}

impl LimitedNode {
    fn start() -> Self {
        let root = std::env::temp_dir().join(format!("fleet-test-op-disk-{}", uuid::Uuid::now_v7().simple()));
        let (port, http_port) = (free_port(), free_port());
        // Above the limit, writes must fail instead of ending the process. An ignored signal stays ignored after exec.
        let child = Command::new("sh")
            .args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\""])
            .arg(binary("fleetd"))
            .args(["start", "--dev", "--name", "node-1", "--listen", &format!("127.0.0.1:{port}")])
            .args(["--http", &format!("127.0.0.1:{http_port}"), "--data-dir"])
            .arg(&root)
            .args(["--config", WITHOUT_THRESHOLDS])
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("fleetd can be started");
        Self { child, port, http_port, root }
    }

    fn limit_files(&self, bytes: Option<u64>) {
        let pid = Pid::from_raw(i32::try_from(self.child.id()).expect("a pid fits"));
        let limit = Rlimit { current: bytes, maximum: None };
        prlimit(pid, Resource::Fsize, limit).expect("the process is ours");
    }

    /// Lets a write fail that the group does not wait for: the check of the disk by `doctor`.
    async fn fail_store(&self) {
        self.limit_files(Some(0));
        let doctor = Operator::at(format!("127.0.0.1:{}", self.port)).run(&["doctor"]).await;
        assert_ne!(doctor.code, Some(0), "{doctor:#?}");
    }

    /// Waits until `/health` gives a reason with `text` for the closed store.
    async fn until_down_because(&self, text: &str) {
        until(&format!("`{text}` in /health"), BOUND, || async {
            let (_, health) = get_json(self.http_port, "/health").await?;
            let is_named = health["checks"]["store"]["detail"].as_str().is_some_and(|detail| detail.contains(text));
            if is_named { Ok(()) } else { Err(health.to_string()) }
        })
        .await;
    }

    async fn health_is(&self, what: &str, status: u16, word: &str) -> serde_json::Value {
        until(&format!("{what} in /health"), BOUND, || async {
            let (code, health) = get_json(self.http_port, "/health").await?;
            if (code, &health["status"]) == (status, &word.into()) { Ok(health) } else { Err(health.to_string()) }
        })
        .await
    }
}

impl Drop for LimitedNode {
    fn drop(&mut self) {
        // The process may have ended by itself; the test has failed then.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.root);
    }
}

/// An output without a reader.
fn closed_pipe() -> Stdio {
    let (reader, writer) = std::io::pipe().expect("a pipe can be made");
    drop(reader);
    writer.into()
}

/// An output on a full disk.
fn full_disk() -> Stdio {
    std::fs::File::options().write(true).open("/dev/full").expect("Linux has it").into()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_serves_while_its_log_cannot_be_written() {
    for output in [closed_pipe, full_disk] {
        let root = std::env::temp_dir().join(format!("fleet-test-op-log-{}", uuid::Uuid::now_v7().simple()));
        let (port, http_port) = (free_port(), free_port());
        // Not a development fleet, because only then the founder also writes to standard output.
        let child = Command::new(binary("fleetd"))
            .args(["start", "--name", "node-1", "--log-level", "debug", "--listen", &format!("127.0.0.1:{port}")])
            .args(["--http", &format!("127.0.0.1:{http_port}"), "--data-dir"])
            .arg(&root)
            .args(["--config", WITHOUT_THRESHOLDS])
            .env_remove("FLEET_SEED")
            .stdin(Stdio::null())
            .stdout(output())
            .stderr(output())
            .spawn()
            .expect("fleetd can be started");
        let mut node = LimitedNode { child, port, http_port, root };
        node.health_is("a healthy start", 200, "healthy").await;
        until("lost lines in /metrics", BOUND, || async {
            let (_, metrics) = http_get(http_port, "/metrics").await?;
            let line = metrics.lines().find(|line| line.starts_with("fleet_log_lines_dropped_total "));
            let has_lost = line.is_some_and(|line| !line.ends_with(" 0"));
            let is_failing = metrics.lines().any(|line| line == r#"fleet_log_output_failing{output="console"} 1"#);
            (has_lost && is_failing).then_some(()).ok_or_else(|| metrics.clone())
        })
        .await;
        assert!(node.child.try_wait().expect("the process is ours").is_none(), "the node is still running");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disk_shows_in_health_until_space_returns() {
    let mut node = LimitedNode::start();
    let operator = Operator::at(format!("127.0.0.1:{}", node.port));
    node.health_is("a healthy start", 200, "healthy").await;
    let done = operator.run_with(&["submit", "-", "--wait"], &workflows::set_only()).await;
    assert_eq!(done.code, Some(0), "{done:#?}");

    node.limit_files(Some(0));
    let refused = operator.run_with(&["submit", "-"], &workflows::set_only()).await;
    assert_ne!(refused.code, Some(0), "an unsynced job is not acknowledged: {refused:#?}");
    let health = node.health_is("the lost store", 503, "unhealthy").await;
    assert_eq!((&health["database"], &health["queue"]), (&"disconnected".into(), &"unavailable".into()));
    assert_eq!(health["checks"]["store"]["status"], "fail");
    let (status, ready) = get_json(node.http_port, "/ready").await.expect("HTTP keeps responding");
    assert_eq!((status, &ready["ready"]), (503, &false.into()));
    // At least one attempt to open the store again fails: the first comes after half a second.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(node.child.try_wait().expect("the process is ours").is_none(), "the process is still running");
    assert!(http_get(node.http_port, "/health").await.is_ok());

    node.limit_files(None);
    node.health_is("a healed store", 200, "healthy").await;
    let done = operator.run_with(&["submit", "-", "--wait"], &workflows::set_only()).await;
    assert_eq!(done.code, Some(0), "{done:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_restart_releases_its_threads_and_sockets() {
    let node = LimitedNode::start();
    let operator = Operator::at(format!("127.0.0.1:{}", node.port));
    node.health_is("a healthy start", 200, "healthy").await;
    let done = operator.run_with(&["submit", "-", "--wait"], &workflows::set_only()).await;
    assert_eq!(done.code, Some(0), "{done:#?}");
    let held = Holdings::of(node.child.id());

    // The start needs this directory after it has opened the store, the ports and the group.
    let guards = node.root.join("guards");
    std::fs::remove_dir_all(&guards).expect("the node has made it");
    std::fs::write(&guards, "").expect("the directory is writable");
    node.fail_store().await;
    node.until_down_because("File too large").await;
    node.limit_files(None);
    node.until_down_because("create the guard directory").await;

    std::fs::remove_file(&guards).expect("the test has made it");
    node.health_is("a healed node", 200, "healthy").await;
    held.until_no_more_are_held(node.child.id()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for all restarts"]
async fn process_exits_if_restarts_do_not_repair_its_store() {
    let mut node = LimitedNode::start();
    node.health_is("a healthy start", 200, "healthy").await;

    // The disk has space, so waiting for it would not help.
    node.fail_store().await;
    let status = until("the process to exit", BOUND * 2, || {
        let status = node.child.try_wait().expect("the process is ours");
        async move { status.ok_or_else(|| "still running".to_owned()) }
    });

    assert_eq!(status.await.code(), Some(1));
}

#[test]
fn packaged_unit_restarts_a_failed_node_for_ever() {
    let unit: Vec<&str> = include_str!("../../deploy/fleetd.service").lines().collect();
    for line in ["StartLimitIntervalSec=0", "Restart=on-failure", "RestartPreventExitStatus=5"] {
        assert!(unit.contains(&line), "{line} is missing");
    }
}

/// The reserve is larger than any disk, so this node always has too little free space.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_with_little_space_hands_over() {
    let mut cluster = Cluster::new("op-reserve-leader", 4);
    let thresholds = std::fs::read_to_string(WITHOUT_THRESHOLDS).expect("the file exists");
    let config = cluster.write_config(&format!("{thresholds}\nstore: {{reserve-bytes: {}}}\n", u64::MAX));
    cluster.add_node(&["--config", &config]).await;
    let founder = Operator::at(cluster.nodes[0].endpoint());
    let refused = founder.run_with(&["submit", "-"], &workflows::set_only()).await;
    assert!(refused.stderr.contains("on the leader's disk, at node node-1"), "{refused:#?}");

    for _ in 0..2 {
        cluster.add_node(&[]).await;
    }
    cluster.wait_for_voters(3).await;
    until("another leader", BOUND, || async {
        if cluster.leader(&[0, 1, 2]).await == 0 { Err("the founder leads".to_owned()) } else { Ok(()) }
    })
    .await;
    founder.submit(&workflows::set_only()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: refused commands repeat until their deadline"]
async fn low_disk_space_stops_submits_and_retries() {
    let mut cluster = Cluster::start("op-reserve", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let good = workflows::set_only();
    let job = operator.submit(&good).await;
    until("the job to end", BOUND, || async {
        let state = text(&operator.json(&["job", "get", &job]).await["state"]);
        if state == "completed" { Ok(()) } else { Err(state) }
    })
    .await;

    let config = cluster.nodes[0].data_dir.with_extension("yaml");
    std::fs::write(&config, format!("store: {{reserve-bytes: {}}}\n", u64::MAX)).expect("the file can be written");
    cluster.nodes[0].terminate(BOUND).await;
    cluster.nodes[0].extra_arguments = vec!["--config".to_owned(), config.display().to_string()];
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    for arguments in [&["submit", "-"][..], &["job", "retry", &job, "--again"]] {
        let refused = operator.run_with(arguments, &good).await;
        assert_eq!(refused.code, Some(4), "{arguments:?}: {refused:#?}");
        assert!(refused.stderr.contains("bytes are free on the leader's disk"), "{arguments:?}: {refused:#?}");
    }
    let kept = operator.json(&["job", "list"]).await;
    assert_eq!(
        kept["jobs"].as_array().map(Vec::len),
        Some(1),
        "the existing job is kept, and no other was added: {kept}"
    );

    cluster.nodes[0].terminate(BOUND).await;
    cluster.nodes[0].extra_arguments.clear();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    let again = operator.json(&["job", "retry", &job, "--again"]).await;
    let again = operator.json(&["job", "get", &text(&again["jobId"])]).await;
    assert_eq!(text(&again["retryOf"]), job, "with enough space the retry is accepted");
}
