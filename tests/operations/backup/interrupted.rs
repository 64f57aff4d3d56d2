//! Backups and restores that do not finish or lack a part, and the time until a release.

use std::fs;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::routing::put;
use serde_json::json;
use tokio::net::TcpListener;

use super::{archives, passphrase, path, restore, restore_command, run};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{output_of, submit, until_state};
use crate::harness::node::{Machine, TestNode};
use crate::harness::raw::{local_request, tcp};
use crate::harness::tool::{Operator, send, text, until_api};
use crate::harness::wait::until;
use crate::harness::workflows::document;
use crate::harness::workflows::set_only;

async fn assert_start_is_refused(node: &mut TestNode) {
    node.start("start", &["--dev".to_owned()]);
    assert_eq!(node.exit_code(START_BOUND).await, Some(1), "{}", node.log_tail());
    assert!(node.log().contains("Repeat `fleetd restore`"), "{}", node.log_tail());
    assert!(!node.data_dir.join("identity.json").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_restore_is_repeated_and_never_started() {
    let mut cluster = Cluster::start("restore-killed", 1, 4).await;
    let (folder, file) = (path(&cluster, "backups"), passphrase(&cluster, "passphrase"));
    let job = submit(&cluster.client(), set_only()).await;
    let output = output_of(&cluster.client(), &job).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.must(&["backup", "create", "--to", &folder, "--passphrase-file", &file]).await;
    cluster.nodes[0].kill();

    // The restore waits for a passphrase that nobody writes.
    let (pipe, wrong, index) = (path(&cluster, "pipe"), passphrase(&cluster, "wrong"), cluster.prepare_node(None));
    assert!(Command::new("mkfifo").arg(&pipe).status().expect("it starts").success());
    let node = &mut cluster.nodes[index];
    let command = |node: &TestNode, file: &str| restore_command(node, &[&folder, "--dev", "--passphrase-file", file]);
    let mut killed = command(node, &pipe).stdout(Stdio::null()).spawn().expect("it starts");
    let staging = node.data_dir.join("restoring");
    until("the restore to begin", START_BOUND, || async { staging.exists().then_some(()).ok_or_else(String::new) })
        .await;
    killed.kill().and_then(|()| killed.wait()).expect("the process is ours");
    assert_start_is_refused(node).await;
    assert_ne!(run(command(node, &wrong)).await.code, Some(0));
    assert_start_is_refused(node).await;

    // The state just before the last step of a restore.
    assert_eq!(run(command(node, &file)).await.code, Some(0));
    fs::remove_file(node.data_dir.join("identity.json")).and_then(|()| fs::create_dir(&staging)).expect("it is ours");
    assert_start_is_refused(node).await;
    let repeated = run(command(node, &file)).await;
    assert_eq!(repeated.code, Some(0), "{repeated:?}");

    // The state just after it.
    fs::create_dir(&staging).expect("the restore has deleted it");
    node.start("start", &["--dev".to_owned()]);
    cluster.wait_until_serving(index).await;
    until_state(&cluster.client_of(&[index]), &job, "completed").await;
    assert_eq!(output_of(&cluster.client_of(&[index]), &job).await, output);
    assert!(!staging.exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn webhooks_ask_for_a_repeat_until_the_release() {
    let mut cluster = Cluster::start("restore-hooks", 1, 4).await;
    let (folder, file) = (path(&cluster, "backups"), passphrase(&cluster, "passphrase"));
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["trigger", "create", "orders", "--webhook", "--auth", "none"]).await;
    operator.must(&["backup", "create", "--to", &folder, "--passphrase-file", &file]).await;
    cluster.nodes[0].kill();
    let (node, _) = restore(&mut cluster, &[&folder, "--passphrase-file", &file], &["--dev"]).await;
    let (operator, port) = (Operator::at(cluster.nodes[node].endpoint()), cluster.nodes[node].http_port);
    operator.until_accepted(&["trigger", "get", "orders"]).await;
    until_api(port).await;

    // A caller cannot tell which names exist.
    for name in ["orders", "unknown"] {
        let response = tcp(port, &local_request("POST", &format!("/hooks/{name}"), &[], "{}")).await;
        let response = String::from_utf8(response.expect("the node responds")).expect("text");
        assert!(response.starts_with("HTTP/1.1 503") && response.contains("retry-after: 30"), "{response}");
    }
    operator.must(&["backup", "release"]).await;
    assert_eq!(send(port, "POST", "/hooks/orders", &[], "{}").await.0, 202);
    assert_eq!(send(port, "POST", "/hooks/unknown", &[], "{}").await.0, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn release_does_not_continue_a_backfill() {
    let mut cluster = Cluster::start("restore-backfill", 1, 4).await;
    let (folder, file) = (path(&cluster, "backups"), passphrase(&cluster, "passphrase"));
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let long = cluster.root().join("long.json");
    fs::write(&long, document("long", &json!([{ "rest": { "wait": { "hours": 1 } } }]))).expect("it is written");
    for name in ["idle", "nightly"] {
        let create = ["schedule", "create", name, long.to_str().expect("UTF-8"), "--cron", "0 3 1 1 *"];
        operator.until_accepted(&create).await;
    }
    operator.must(&["schedule", "backfill", "nightly", "--from", "2020-01-01", "--to", "2023-06-01"]).await;
    operator.must(&["backup", "create", "--to", &folder, "--passphrase-file", &file]).await;
    cluster.nodes[0].kill();

    let (node, _) = restore(&mut cluster, &[&folder, "--passphrase-file", &file], &["--dev"]).await;
    let operator = Operator::at(cluster.nodes[node].endpoint());
    operator.until_accepted(&["schedule", "get", "nightly"]).await;
    assert_eq!(operator.json(&["backup", "release"]).await["stillPaused"], json!(["nightly"]));
    for (name, is_paused) in [("idle", false), ("nightly", true)] {
        assert_eq!(operator.json(&["schedule", "get", name]).await["paused"], is_paused, "{name}");
    }
}

/// A bucket for one object, which it returns only when it `is_readable`.
#[derive(Default)]
struct Bucket {
    object: OnceLock<Bytes>,
    is_readable: AtomicBool,
}

impl Bucket {
    /// Returns the bucket and its address.
    async fn start() -> (Arc<Self>, String) {
        let store = async |State(bucket): State<Arc<Self>>, body: Bytes| bucket.object.set(body).expect("one upload");
        let fetch = async |State(bucket): State<Arc<Self>>| match bucket.object.get() {
            Some(object) if bucket.is_readable.load(Ordering::SeqCst) => object.clone(),
            _ => std::future::pending().await,
        };
        let (bucket, listener) = (Arc::<Self>::default(), TcpListener::bind("127.0.0.1:0").await.expect("a free port"));
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let routes = Router::new().route("/bucket/{name}", put(store).get(fetch)).with_state(Arc::clone(&bucket));
        tokio::spawn(async move { axum::serve(listener, routes).await });
        (bucket, address)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_of_a_killed_node_is_listed_as_failed() {
    let (mut cluster, (bucket, address)) = (Cluster::new("backup-killed", 4), Bucket::start().await);
    let config = cluster.write_config("backup: {to: 's3://bucket', encrypt: false}\n");
    let launcher = ["env", &format!("AWS_ENDPOINT_URL={address}"), "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b"];
    let machine = Machine { launcher: launcher.map(str::to_owned).into(), ..Machine::LOOPBACK };
    cluster.add_node_at(machine, None, &["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    operator.until_accepted(&["announce", "The site stores documents"]).await;
    until_api(port).await;
    assert_eq!(send(port, "POST", "/api/v1/backups", &[], r#"{"wait": false}"#).await.0, 200);
    until("the archive", START_BOUND, || async { bucket.object.get().map(drop).ok_or_else(String::new) }).await;
    assert_eq!(operator.json(&["backup", "list"]).await["backups"][0]["state"], "running");

    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    let failed = until("the failure", START_BOUND, || async {
        let backup = operator.json(&["backup", "list"]).await["backups"][0].take();
        if backup["state"] == "failed" { Ok(backup) } else { Err(backup.to_string()) }
    })
    .await;
    let place = text(&failed["place"]);
    assert!(
        place.starts_with("s3://bucket/") && text(&failed["error"]).contains(&format!("verify {place}")),
        "{failed}"
    );

    bucket.is_readable.store(true, Ordering::SeqCst);
    let request = json!({ "backup": failed["backupId"] }).to_string();
    let verified = send(port, "POST", "/api/v1/backups/verify", &[], &request).await;
    assert_eq!(verified.0, 200, "{verified:?}");
    assert_eq!(operator.json(&["backup", "list"]).await["backups"][0]["state"], "completed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backup_names_the_nodes_whose_files_it_lacks() {
    let mut cluster = Cluster::start("backup-partial", 2, 4).await;
    let (operator, folder) = (Operator::at(cluster.nodes[0].endpoint()), path(&cluster, "backups"));
    operator.until_accepted(&["announce", "The site stores documents"]).await;
    let create = ["backup", "create", "--to", &folder, "--no-encrypt", "-o", "json"];
    assert_eq!(operator.run(&create).await.json(0)["backups"][0]["warnings"], json!([]));

    cluster.nodes[1].kill();
    let created = operator.run(&create).await;
    let warning = text(&created.json(0)["backups"][0]["warnings"][0]);
    assert!(warning.contains("may lack files") && warning.ends_with(&cluster.nodes[1].name), "{warning}");
    assert!(created.stderr.contains(&warning) && operator.run(&["backup", "list"]).await.stderr.contains(&warning));

    // The newest archive is on a disk that is not mounted.
    let newest = archives(folder.as_ref()).pop().expect("it was written");
    fs::remove_file(&newest).and_then(|()| std::os::unix::fs::symlink("missing", &newest)).expect("it is ours");
    let refused = operator.run(&["backup", "verify", &folder]).await;
    let name = newest.file_name().expect("a name").to_string_lossy();
    assert!(refused.code != Some(0) && refused.stderr.contains(&*name), "{refused:?}");
}
