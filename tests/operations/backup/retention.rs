//! Old archives that are damaged, or cannot be deleted.

use std::fs;

use serde_json::json;

use super::archives;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::raw::metric;
use crate::harness::tool::Operator;
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_retention_is_a_failure_with_a_good_archive() {
    let mut cluster = Cluster::new("backup-retention", 4);
    let folder = cluster.root().join("backups");
    let config = cluster.write_config(&json!({ "backup": { "to": folder, "keep": 1, "encrypt": false } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    let until_failed = async |expected: f64| {
        until("the gauge", JOB_BOUND, || async {
            let value = metric(port, "fleet_backup_failed").await?;
            if value == expected { Ok(()) } else { Err(value.to_string()) }
        })
        .await;
    };
    operator.must(&["backup", "create"]).await;
    // Not even root can delete a directory as a file.
    let locked = archives(&folder).remove(0);
    fs::remove_file(&locked).and_then(|()| fs::create_dir(&locked)).expect("the directory is writable");

    let created = operator.run(&["backup", "create"]).await;
    assert!(created.code == Some(1) && created.stderr.contains("delete old backups"), "{created:?}");
    until_failed(1.0).await;
    let newest = operator.json(&["backup", "list"]).await["backups"][0].take();
    assert!(newest["state"] == "completed" && newest["verifiedAt"].is_string(), "{newest}");

    fs::remove_dir(&locked).expect("it is empty");
    operator.must(&["backup", "create"]).await;
    until_failed(0.0).await;
    assert_eq!(archives(&folder).len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_may_not_delete_keeps_all_archives() {
    let mut cluster = Cluster::new("backup-keep-all", 4);
    let folder = cluster.root().join("backups");
    let backup = json!({ "to": folder, "keep": 1, "delete-old": false, "encrypt": false });
    let config = cluster.write_config(&json!({ "backup": backup }).to_string());
    cluster.add_node(&["--config", &config]).await;
    for _ in 0..2 {
        Operator::at(cluster.nodes[0].endpoint()).must(&["backup", "create"]).await;
    }
    assert_eq!(archives(&folder).len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_archive_displaces_no_good_one() {
    let mut cluster = Cluster::new("backup-damaged", 4);
    let folder = cluster.root().join("backups");
    let config = cluster.write_config(&json!({ "backup": { "to": folder, "keep": 2, "encrypt": false } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.must(&["backup", "create"]).await;
    operator.must(&["backup", "create"]).await;
    let [good, damaged] = archives(&folder).try_into().expect("two archives");
    fs::File::options().write(true).open(&damaged).and_then(|file| file.set_len(500)).expect("it is writable");
    assert!(operator.run(&["backup", "verify"]).await.stderr.contains("damaged"));

    operator.must(&["backup", "create"]).await;
    assert!(good.exists(), "it is one of the two newest good archives");
    operator.must(&["backup", "create"]).await;
    assert!(!good.exists() && !damaged.exists() && archives(&folder).len() == 2);
}
