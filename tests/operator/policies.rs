//! Quotas and time windows keep jobs queued, also under a new leader.

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{submit, until_state};
use crate::harness::tool::Operator;
use crate::harness::wait::until;
use crate::harness::workflows::set_only;

async fn until_reason(operator: &Operator, job: &str, part: &str) {
    until(part, START_BOUND, || async {
        let shown = operator.try_run(&["job", "get", job, "-o", "json"]).await?;
        if shown.contains(part) { Ok(()) } else { Err(shown) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_wait_for_their_quota_and_their_calendar() {
    let mut cluster = Cluster::start("op-policies", 3, 4).await;
    let operator = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    let client = cluster.client();
    operator.until_accepted(&["policy", "set", "*", "--quota", "1/366d"]).await;
    operator.must(&["policy", "set", "test", "--capability", "shell", "--deny"]).await;
    until_state(&client, &submit(&client, set_only()).await, "completed").await;
    let second = submit(&client, set_only()).await;
    until_reason(&operator, &second, "quota of its namespace is used up").await;

    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();
    until_reason(&operator, &second, "quota of its namespace is used up").await;
    operator.must(&["submit", "docs/examples/hello.yaml", "--wait"]).await;
    assert_eq!(
        operator.json(&["policy", "list"]).await["policies"][0]["started"].to_string(),
        r#"{"examples":1,"test":1}"#
    );

    let closed = r#"{"blackouts": [{"from": "2020-01-01", "to": "2999-12-31"}]}"#;
    operator.must(&["policy", "set", "test", "--calendar", closed]).await;
    until_reason(&operator, &second, "allows its start at 3000-01-01").await;
    let third = submit(&client, set_only()).await;
    operator.must(&["policy", "set", "test", "--quota", "1/s"]).await;
    for job in [second, third] {
        until_state(&client, &job, "completed").await;
    }
    operator.must(&["policy", "delete", "test"]).await;
    assert!(operator.try_run(&["policy", "delete", "test"]).await.is_err());
}
