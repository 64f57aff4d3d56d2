//! `job delete`: the data of an ended job goes, and the proof of its work stays.

use std::path::Path;

use serde_json::json;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, send, text};
use crate::harness::wait::until;
use crate::harness::workflows;
use crate::operator::jobs::until_state;

/// The paths below `folder` that have the id of `job`.
fn paths_of(job: &str, folder: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            found.extend(paths_of(job, &path));
        } else {
            found.extend(Some(path.display().to_string()).filter(|path| path.contains(job)));
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_job_leaves_no_data_and_is_not_repeated() {
    let cluster = Cluster::start("op-delete", 1, 4).await;
    let node = &cluster.nodes[0];
    let operator = Operator::at(node.endpoint());
    let recorder = Recorder::start().await;
    let workflow = workflows::document(
        "pay",
        &json!([
            { "pay": { "call": "http", "with": workflows::recorded(&format!("{}/paid", recorder.url())) } },
            { "keep": { "call": "files.keep", "with": { "name": "receipt.txt", "content": "paid" } } },
            { "print": { "run": { "shell": { "command": "echo printed; exit 3" } } } },
        ]),
    );
    let submit = ["submit", "-", "--idempotency-key", "order-1", "-o", "json"];
    let job = text(&operator.run_with(&submit, &workflow).await.json(0)["jobId"]);
    until_state(&operator, &job, &["failed"]).await;
    let stored = || ["logs/jobs", "files"].map(|folder| paths_of(&job, &node.data_dir.join(folder)));
    assert!(stored().iter().all(|paths| !paths.is_empty()), "{:?}", stored());

    let unconfirmed = operator.run(&["job", "delete", &job]).await;
    assert!(unconfirmed.stderr.contains("confirm with `--yes`"), "{unconfirmed:#?}");
    operator.until_accepted(&["job", "delete", &job, "--yes"]).await;
    until("the logs and files to go", START_BOUND, || async {
        if stored().iter().all(Vec::is_empty) { Ok(()) } else { Err(format!("{:?}", stored())) }
    })
    .await;

    let (status, deleted) = send(node.http_port, "DELETE", &format!("/api/v1/jobs/{job}"), &[], "").await;
    assert!(status == 200 && deleted["deletedAt"].is_string(), "{deleted}");
    let shown = operator.json(&["job", "get", &job]).await;
    assert_eq!((&shown["state"], &shown["tasks"]), (&json!("failed"), &json!([])));
    assert_eq!(operator.json(&["job", "journal", &job]).await["records"], json!([]));
    assert!(!operator.must(&["job", "logs", &job]).await.contains("printed"));

    assert_eq!(text(&operator.run_with(&submit, &workflow).await.json(0)["jobId"]), job);
    let refused = operator.run(&["job", "retry", &job]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("its journal was deleted"), "{refused:#?}");
    assert_eq!(recorder.of_step("paid").len(), 1);

    operator.must(&["job", "retry", &job, "--from-beginning", "--yes"]).await;
    recorder.until_repeated("paid", 1).await;
}
