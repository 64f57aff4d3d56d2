//! A refusal stays visible until a delivery succeeds.

use serde_json::{Value, json};

use super::receivers::{Receivers, SECRET};
use super::{configure, page, webhook};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::raw::http_get;
use crate::harness::tool::Operator;
use crate::harness::wait::until;

/// Waits until `alert list`, `doctor`, the metric and the overview of a node agree on the `error` of the only receiver.
async fn until_shown(cluster: &Cluster, node: usize, waiting: u32, error: Option<&str>) {
    let (operator, port) = (Operator::at(cluster.nodes[node].endpoint()), cluster.nodes[node].http_port);
    until(&format!("{error:?} with {waiting} waiting"), START_BOUND, || async {
        let list = operator.try_run(&["alert", "list", "-o", "json"]).await?;
        let receiver = serde_json::from_str::<Value>(&list).expect("JSON")["receivers"][0].take();
        if receiver["waiting"] != waiting || receiver["error"] != json!(error) {
            return Err(list);
        }
        let (_, metrics) = http_get(port, "/metrics").await?;
        let shown = [
            format!("{:?}", operator.run(&["doctor"]).await).contains("notifications fail"),
            metrics.lines().any(|line| line.starts_with("fleet_notification_failing{") && line.ends_with(" 1")),
            page(cluster, "/").await.contains("Notifications to"),
        ];
        if shown == [error.is_some(); 3] { Ok(()) } else { Err(format!("doctor, metric and overview: {shown:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_routing_key_is_shown_and_loses_nothing() {
    let (mut cluster, receivers) = (Cluster::new("alerts-key", 1), Receivers::start().await);
    let url = receivers.url("pagerduty");
    let with = |key: &str| json!([{ "type": "pagerduty", "url": url, "routing-key": key, "kinds": ["message"] }]);
    cluster.add_node(&["--config", &configure(&cluster, &json!([]), &with("wrong"))]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["notify", "Wake up", "--severity", "critical"]).await;
    until_shown(&cluster, 0, 1, Some("it refused the key; check `routing-key`")).await;

    configure(&cluster, &json!([]), &with(SECRET));
    operator.must(&["config", "reload"]).await;
    receivers.until("pagerduty", &["Wake up"]).await;
    until_shown(&cluster, 0, 0, None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills and restarts the leader"]
async fn dropped_message_is_shown_by_the_next_leader() {
    let (mut cluster, receivers) = (Cluster::new("alerts-dropped", 1), Receivers::start().await);
    let mut receiver = webhook(&receivers);
    receiver["kinds"] = json!(["message"]);
    let config = configure(&cluster, &json!([]), &json!([receiver]));
    for _ in 0..3 {
        cluster.add_node(&["--config", &config]).await;
    }
    cluster.wait_for_voters(3).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    for text in ["Unwanted", "Welcome"] {
        operator.until_accepted(&["notify", text]).await;
    }
    receivers.until("webhook", &["Welcome"]).await;
    let error = Some("it responded with 422 Unprocessable Entity");
    until_shown(&cluster, 0, 0, error).await;

    let first = cluster.leader(&cluster.up()).await;
    cluster.nodes[first].kill();
    let second = cluster.leader(&cluster.up()).await;
    cluster.start_node(first);
    cluster.wait_until_serving(first).await;
    for node in [first, second] {
        until_shown(&cluster, node, 0, error).await;
    }
    Operator::at(cluster.nodes[first].endpoint()).until_accepted(&["alert", "test"]).await;
    for node in [first, second] {
        until_shown(&cluster, node, 0, None).await;
    }
}
