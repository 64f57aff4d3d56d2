//! The receivers that a site stores.

use serde_json::{Value, json};

use super::receivers::{Receivers, SECRET};
use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, admin, send, until_api, words};

/// Stores the webhook of `receivers`, and returns the file with its token.
pub(super) async fn create_webhook(
    cluster: &Cluster,
    operator: &Operator,
    receivers: &Receivers,
    name: &str,
) -> String {
    let (url, file) = (receivers.url("webhook"), cluster.root().join("token").display().to_string());
    std::fs::write(&file, format!("{SECRET}\n")).expect("it is written");
    let line = format!("alert receiver create {name} --type webhook --url {url} --token-file {file}");
    operator.until_accepted(&words(&line)).await;
    file
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_receiver_works_and_is_never_shown() {
    let (mut cluster, receivers) = (Cluster::new_secured("alerts-stored", 1), Receivers::start().await);
    let config = cluster.write_config("alerts: {interval-ms: 400}");
    cluster.add_node(&["--config", &config, "--log-level", "debug"]).await;
    let (operator, port) = (admin(&cluster, 0), cluster.nodes[0].http_port);
    let token = create_webhook(&cluster, &operator, &receivers, "team").await;
    operator.must(&words("alert test team")).await;
    receivers.until("webhook", &["Test of the receiver"]).await;

    let elsewhere = receivers.url("slack");
    for (line, reason) in [
        (format!("create team --type slack --url {elsewhere}"), "already exists"),
        (format!("create mail --type email --url {elsewhere}"), "smtps://"),
        (format!("create chat --type slack --url {elsewhere} --token-file {token}"), "token: unknown key"),
        (format!("create a/b --type slack --url {elsewhere}"), "letters, digits"),
        (format!("set team --url {elsewhere}"), "`token` is not kept"),
        ("set nobody --severity info".to_owned(), "fleetctl alert list"),
    ] {
        let refusal = operator.try_run(&words(&format!("alert receiver {line}"))).await.unwrap_err();
        assert!(refusal.contains(reason) && !refusal.contains(SECRET), "{line}: {refusal}");
    }
    assert_eq!(operator.json(&words("alert receiver set team --severity warning")).await["severity"], "warning");
    assert_eq!(operator.json(&words("notify Quiet")).await["receivers"], json!([]));

    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    operator.until_accepted(&words("notify Loud --severity critical")).await;
    receivers.until("webhook", &["Loud"]).await;

    let key = operator.create_key("ops", &words("--role operator")).await;
    let refusal = operator.with_key(&key).try_run(&words("alert receiver delete team")).await.unwrap_err();
    assert!(refusal.contains("receiver.delete"), "{refusal}");
    until_api(port).await;
    let listed = send(port, "GET", "/api/v1/alerts", &[("X-API-Key", &key)], "").await.1;
    assert_eq!(json!([listed["receivers"][0]["name"], listed["receivers"][0]["stored"]]), json!(["team", true]));
    let audit = operator.must(&words("audit list -o json")).await;
    assert!(audit.contains("receiver.set"), "{audit}");
    let files = ["fleet.redb", "fleet.wal"].map(|name| std::fs::read(cluster.nodes[0].data_dir.join(name)).unwrap());
    let files = files.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    for shown in [listed.to_string(), audit, cluster.nodes[0].all_logs()].into_iter().chain(files) {
        assert!(!shown.contains(SECRET));
    }

    operator.must(&words("alert notification add queue default --receiver team")).await;
    let refusal = operator.try_run(&words("alert receiver delete team")).await.unwrap_err();
    assert!(refusal.contains("notification remove queue default --receiver team"), "{refusal}");
    operator.must(&words("alert notification remove queue default --receiver team")).await;
    operator.must(&words("alert receiver delete team")).await;
    assert_eq!(operator.json(&words("alert list")).await["receivers"], json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_admins_see_the_recipients_at_any_node() {
    let cluster = Cluster::start_secured("alerts-recipients", 2, 1).await;
    let (operator, receivers) = (admin(&cluster, cluster.leader(&[0, 1]).await), Receivers::start().await);
    // No message is sent in this test.
    let server = receivers.url("mail").replace("http://", "smtp://");
    let server = server.split('/').take(3).collect::<Vec<_>>().join("/");
    let flags = "--from fleet@example.com --to ann@example.com --to bob@example.com --kinds approval";
    operator.until_accepted(&words(&format!("alert receiver create mail --type email --url {server} {flags}"))).await;
    for (role, expected) in [("admin", json!(["ann@example.com", "bob@example.com"])), ("operator", Value::Null)] {
        let key = operator.create_key(&format!("{role}-key"), &["--role", role]).await;
        for node in 0..2 {
            let caller = admin(&cluster, node).with_key(&key);
            caller.until_accepted(&words("alert list")).await;
            let listed = caller.json(&words("alert list")).await["receivers"][0].take();
            assert_eq!((&listed["name"], &listed["to"]), (&json!("mail"), &expected), "{role} at node {node}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn receiver_of_the_file_wins_over_a_stored_one() {
    let (mut cluster, receivers) = (Cluster::new("alerts-both", 1), Receivers::start().await);
    cluster.add_node(&["--config", &cluster.write_config("alerts: {interval-ms: 400}")]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    create_webhook(&cluster, &operator, &receivers, "team").await;
    let slack = json!({ "name": "team", "type": "slack", "url": receivers.url("slack") });
    cluster.write_config(&json!({ "alerts": { "interval-ms": 400, "receivers": [slack] } }).to_string());
    operator.must(&words("config reload")).await;
    operator.must(&words("notify Hello")).await;
    receivers.until("slack", &["Hello"]).await;
    assert_eq!(receivers.with("webhook", &["Hello"]), [Value::Null; 0]);
    let listed = operator.json(&words("alert list")).await["receivers"].take();
    assert!(listed[1]["stored"] == true && listed[1]["error"].to_string().contains("not used"), "{listed}");
    let refusal = operator.try_run(&words("alert receiver set team --severity info")).await.unwrap_err();
    assert!(refusal.contains("fleetd.yaml"), "{refusal}");
    operator.must(&words("alert receiver delete team")).await;
    assert_eq!(operator.json(&words("alert list")).await["receivers"].as_array().map(Vec::len), Some(1));
}
