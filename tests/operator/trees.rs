//! `job cancel --tree`, and the limit of the jobs below one root.

use serde_json::json;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{Operator, text};
use crate::harness::wait::until;
use crate::harness::workflows::{self, NAMESPACE};
use crate::operator::jobs::until_state;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tree_of_an_ended_root_is_limited_and_cancelled() {
    let mut cluster = Cluster::new("op-tree", 4);
    let config = cluster.write_config("jobs: {descendants: 3}");
    cluster.add_node(&["--config", &config]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let sleeper = workflows::document("sleeper", &json!([{ "sleep": { "wait": { "hours": 1 } } }]));
    let deployed = operator.run_with(&["workflow", "deploy", "-"], &sleeper).await;
    assert_eq!(deployed.code, Some(0), "{deployed:#?}");

    let child =
        json!({ "workflow": { "namespace": NAMESPACE, "name": "sleeper", "version": "1.0.0" }, "await": false });
    let tasks = json!([{ "all": { "for": { "in": "${ [range(9)] }" }, "do": [{ "start": { "run": child } }] } }]);
    let root = operator.submit(&workflows::document("root", &tasks)).await;
    until_state(&operator, &root, &["failed"]).await;
    let shown = operator.json(&["job", "get", &root]).await;
    assert!(text(&shown["error"]["detail"]).contains("`jobs.descendants`"), "{shown}");
    assert_eq!(shown["unfinishedDescendants"], 3);

    let sleeper_name = format!("{NAMESPACE}/sleeper");
    let sleepers = async || operator.json(&["job", "list", "--workflow", &sleeper_name]).await["jobs"].clone();
    let refused = operator.run(&["job", "cancel", &text(&sleepers().await[0]["jobId"]), "--tree"]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains(&root), "{refused:#?}");

    operator.must(&["job", "cancel", &root, "--tree"]).await;
    until("three cancelled jobs", START_BOUND, || async {
        let jobs = sleepers().await;
        let states: Vec<String> = jobs.as_array().into_iter().flatten().map(|job| text(&job["state"])).collect();
        if states == ["cancelled"; 3] { Ok(()) } else { Err(format!("{states:?}")) }
    })
    .await;
}
