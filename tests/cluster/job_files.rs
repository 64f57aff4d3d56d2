//! The files of jobs: list, download, limits, and the loss of their robot.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::cluster::transfers::{submit_to, two_sites};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{submit, until_state};
use crate::harness::raw::{local_request, tcp};
use crate::harness::tool::{Operator, Output, send, text, until_api};
use crate::harness::workflows::document;

/// A task that stores `content` as the file `name`.
fn keep(name: &str, content: &str) -> Value {
    json!({ "call": "files.keep", "with": { "name": name, "content": content } })
}

/// A task that stores the file at `path`.
fn keep_path(path: &Path) -> Value {
    json!({ "call": "files.keep", "with": { "path": path } })
}

/// A workflow with `tasks`, and `fleet` as its `metadata.fleet`.
fn workflow(tasks: &[Value], fleet: &Value) -> Vec<u8> {
    let tasks = tasks.iter().enumerate().map(|(number, task)| json!({ format!("step{number}"): task })).collect();
    let mut workflow: Value = serde_json::from_slice(&document("files", &tasks)).expect("it was written as JSON");
    workflow["document"]["metadata"] = json!({ "fleet": fleet });
    workflow.to_string().into_bytes()
}

/// Writes a file of `bytes` whose parts all differ. Returns the task that stores it, and its content.
fn large_file(cluster: &Cluster, bytes: u32) -> (Value, Vec<u8>) {
    let (path, content) = (cluster.root().join("large.bin"), (0..bytes / 4).flat_map(u32::to_le_bytes).collect());
    fs::write(&path, &content).expect("the directory is writable");
    (keep_path(&path), content)
}

async fn download(operator: &Operator, job: &str, selection: &[&str], folder: &Path) -> Output {
    operator.run(&[&["job", "files", job, "--to", &folder.display().to_string()], selection].concat()).await
}

/// The member `key` of each file of `job`.
async fn listed(operator: &Operator, job: &str, key: &str) -> Value {
    let list = operator.json(&["job", "files", job]).await;
    list["files"].as_array().expect("a list").iter().map(|file| file[key].clone()).collect()
}

fn saved(folder: &Path, name: &str) -> Vec<u8> {
    fs::read(folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_are_listed_and_downloaded_at_another_site() {
    let cluster = two_sites("files-sites").await;
    let (client, operator) = (cluster.client_of(&[0]), Operator::at(cluster.nodes[0].endpoint()));
    let ((large, content), page) = (large_file(&cluster, 1_100_000), "<script>alert(1)</script>");
    let tasks = [keep("a.txt", "one"), keep("a.txt", "two"), keep(".ü.html", page), keep("empty", ""), large];
    let job = submit(&client, workflow(&tasks, &json!({"site": "plant"}))).await;
    let there = Operator::at(cluster.nodes[1].endpoint());
    until_state(&client, &job, "completed").await;
    assert_eq!(listed(&there, &job, "size").await, json!([3, 3, page.len(), 0, content.len()]));
    let table = operator.must(&["job", "files", &job, "--site", "plant"]).await;
    assert!(
        ["large.bin", "1.0 MiB", "available", "/do/4/step4", "node-2"].iter().all(|cell| table.contains(cell)),
        "{table}"
    );

    let folder = cluster.root().join("downloads");
    let all = download(&operator, &job, &["--all", "--site", "plant"], &folder).await;
    assert_eq!((all.code, all.stdout.lines().count()), (Some(0), 5), "{all:?}");
    for (name, expected) in [("a.txt", "one"), ("a-2.txt", "two"), ("ü.html", page), ("empty", "")] {
        assert_eq!(saved(&folder, name), expected.as_bytes());
    }
    assert!(saved(&folder, "large.bin") == content);
    let ids = listed(&there, &job, "id").await;
    let again = download(&there, &job, &["--download", &text(&ids[1])], &folder).await;
    assert!(again.code != Some(0) && again.stderr.contains("a.txt: it exists"), "{again:?}");
    assert_eq!(saved(&folder, "a.txt"), b"one");
    assert!(download(&there, &job, &["--download", "b.txt"], &folder).await.stderr.contains("has no file `b.txt`"));

    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    let get = async |id: &Value| {
        let request = local_request("GET", &format!("/api/v1/jobs/{job}/files/{}?site=plant", text(id)), &[], "");
        tcp(port, &request).await.expect("the node responds")
    };
    assert!(get(&ids[4]).await.ends_with(&content));
    let response = String::from_utf8(get(&ids[2]).await).expect("text");
    for part in [
        "content-type: application/octet-stream",
        "content-disposition: attachment; filename=\".__.html\"; filename*=UTF-8''.%C3%BC.html",
        "x-content-type-options: nosniff",
        "content-security-policy: sandbox",
        page,
    ] {
        assert!(response.contains(part), "{part} in {response}");
    }
    assert!(get(&json!("99.1")).await.starts_with(b"HTTP/1.1 404"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limit_fails_the_task_and_a_retry_keeps_earlier_files() {
    let mut cluster = Cluster::new("files-limits", 2);
    let config = cluster.write_config("files: {job-count: 1}\n");
    cluster.add_node(&["--config", &config]).await;
    let (client, operator) = (cluster.client(), Operator::at(cluster.nodes[0].endpoint()));
    let job = submit(&client, workflow(&[keep("a.png", "one"), keep("b.txt", "two")], &json!({}))).await;
    let reason = until_state(&client, &job, "failed").await.reason;
    assert!(
        ["`b.txt`", "node-1", "at most 1 files", "`files.job-count`"].iter().all(|part| reason.contains(part)),
        "{reason}"
    );

    let retried = text(&operator.json(&["job", "retry", &job, "--from", "failed-task"]).await["jobId"]);
    until_state(&client, &retried, "completed").await;
    let folder = cluster.root().join("downloads");
    let all = download(&operator, &retried, &["--all"], &folder).await;
    assert_eq!(all.code, Some(0), "{all:?}");
    assert_eq!([saved(&folder, "a.png"), saved(&folder, "b.txt")], [b"one", b"two"]);

    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    let page = text(&send(port, "GET", &format!("/jobs/{job}?tab=files"), &[], "").await.1);
    let id = text(&listed(&operator, &job, "id").await[0]);
    assert!(page.contains(&format!("<img src=\"/api/v1/jobs/{job}/files/{id}\"")), "{page}");

    let rules = json!({ "files": { "keep": { "milliseconds": 1 } } });
    let brief = submit(&client, workflow(&[keep("c.txt", "three")], &rules)).await;
    until_state(&client, &brief, "completed").await;
    assert_eq!(listed(&operator, &brief, "state").await, json!(["deleted"]));
    assert!(download(&operator, &brief, &["--all"], &folder).await.stderr.contains("its content was deleted"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: large files and a killed node"]
async fn only_replicated_files_survive_their_robot() {
    let mut cluster = Cluster::new("files-lost", 2);
    // The second voter takes no copy, and the third one only 5 MB of each job.
    for (limit, tag) in [("{}", "robot"), ("{job-count: 0}", "other"), ("{job-bytes: 5000000}", "other")] {
        let config = cluster.root().join(format!("limits-{}.yaml", cluster.nodes.len()));
        fs::write(&config, format!("files: {limit}\n")).expect("the directory is writable");
        cluster.add_node(&["--tag", tag, "--config", &config.display().to_string()]).await;
    }
    cluster.wait_for_voters_at(&[0], 3).await;
    let (client, operator) = (cluster.client(), Operator::at(cluster.nodes[1].endpoint()));
    let run = async |tasks: &[Value], replicate: bool, state: &str| {
        let workflow = workflow(tasks, &json!({ "files": { "replicate": replicate } }));
        let job = submit_to(&client, workflow, "default", &["robot"]).await;
        (until_state(&client, &job, state).await, job)
    };
    // It is larger than a message.
    let ((large, content), second) = (large_file(&cluster, 4_400_000), cluster.root().join("second.bin"));
    fs::write(&second, vec![7; 1_000_000]).expect("the directory is writable");
    let (failed, refused) = run(&[large.clone(), keep_path(&second)], true, "failed").await;
    let error = String::from_utf8_lossy(&failed.error).into_owned();
    assert!(
        ["errors/communication", "no majority", "node-3", "files.job-bytes"].iter().all(|part| error.contains(part)),
        "{error}"
    );
    assert_eq!(listed(&operator, &refused, "replicated").await, json!([true, false]));
    let local = run(&[keep("local.txt", "one")], false, "completed").await.1;
    let replicated = run(&[large], true, "completed").await.1;

    cluster.nodes[0].kill();
    cluster.leader(&[1, 2]).await;
    let folder = cluster.root().join("downloads");
    let found = download(&operator, &replicated, &["--download", "large.bin"], &folder).await;
    assert!(found.code == Some(0) && saved(&folder, "large.bin") == content, "{found:?}");
    assert_eq!(listed(&operator, &local, "state").await, json!(["unreachable"]));
    let lost = download(&operator, &local, &["--all"], &folder).await;
    assert!(lost.code != Some(0) && lost.stderr.contains("it is on node node-1, which does not respond"), "{lost:?}");
    assert!(!folder.join("local.txt").exists());
}
