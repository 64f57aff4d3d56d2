//! A workflow gains no right because it runs on the machine of a node.

use serde_json::{Value, json};

use super::secured::Secured;
use super::workflow;
use crate::harness::cluster::Cluster;
use crate::harness::tool::{send, until_api, words};

const EVENT: [(&str, &str); 4] =
    [("ce-specversion", "1.0"), ("ce-id", "1"), ("ce-source", "/shop"), ("ce-type", "paid")];

/// Starts the node of `cluster` with the webhooks `open`, which has no secret, and `locked`.
async fn start(cluster: Cluster) -> Secured {
    let fleet = Secured::start(cluster, json!({"node": {"http-events": true}}), &[]).await;
    let answer = workflow(&json!({}), &json!([{"answer": {"set": {"price": 7}}}]));
    let file = fleet.write("answer.json", &String::from_utf8_lossy(&answer));
    let key = format!("@{}", fleet.write("key", "a-long-key"));
    for (name, auth) in [("open", vec!["none"]), ("locked", vec!["header", "--secret", &key])] {
        let flags = words("--webhook --method GET --method POST --wait --workflow");
        let create = [&["trigger", "create", name], &flags[..], &[&file, "--auth"], &auth[..]].concat();
        fleet.admin.until_accepted(&create).await;
    }
    until_api(fleet.node().http_port).await;
    fleet
}

fn call(fleet: &Secured, method: &str, path: &str, headers: &[(&str, &str)]) -> Value {
    let headers: Value = headers.iter().copied().collect();
    let endpoint = format!("http://127.0.0.1:{}{path}", fleet.node().http_port);
    json!({"call": "http", "with": {"method": method, "endpoint": endpoint, "headers": headers}})
}

/// Starts a server that redirects all requests to `target`. Returns its address.
async fn start_redirect(target: String) -> String {
    let routes = axum::Router::new().fallback(move || async move { axum::response::Redirect::temporary(&target) });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    // The task ends with the runtime of the test.
    tokio::spawn(axum::serve(listener, routes).into_future());
    address
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_needs_its_own_credential_on_the_loopback_port() {
    let fleet = start(Cluster::new_secured("loopback", 4)).await;
    let (port, refusal) = (fleet.node().http_port, "a job may not call a webhook without a secret");
    fleet.assert_fails(&call(&fleet, "post", "/hooks/open", &[]), refusal).await;
    fleet
        .assert_fails(
            &call(&fleet, "post", "/hooks/open", &[("Fleet-Job-Request", ""), ("User-Agent", "curl")]),
            refusal,
        )
        .await;
    let endpoint = start_redirect(format!("http://127.0.0.1:{port}/hooks/open")).await;
    let redirected = json!({"call": "http", "with": {"method": "post", "endpoint": endpoint, "redirect": true}});
    fleet.assert_fails(&redirected, refusal).await;
    fleet.assert_fails(&call(&fleet, "post", "/events", &EVENT), "no events from jobs").await;
    fleet.assert_fails(&call(&fleet, "get", "/api/v1/jobs", &[]), "401").await;

    let with_secret = call(&fleet, "post", "/hooks/locked", &[("x-api-key", "a-long-key")]);
    assert_eq!(fleet.run(&with_secret).await, Ok(json!({"price": 7})));
    let bearer = format!("Bearer {}", fleet.admin.create_key("reader", &["--role", "viewer"]).await);
    let listed = fleet.run(&call(&fleet, "get", "/api/v1/jobs", &[("authorization", &bearer)])).await;
    assert!(listed.as_ref().is_ok_and(|page| page["jobs"].is_array()), "{listed:?}");
    assert_eq!(send(port, "POST", "/hooks/open", &[], "").await, (200, json!({"price": 7})), "a local program");
    assert_eq!(send(port, "POST", "/events", &EVENT, "").await.0, 200);
    let local = workflow(&json!({}), &json!([{"ask": call(&fleet, "post", "/hooks/open", &[])}]));
    assert_eq!(fleet.admin.run_with(&["run", "-", "-o", "json"], &local).await.json(0), json!({"price": 7}));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_of_a_development_fleet_calls_open_webhooks() {
    let fleet = start(Cluster::new("loopback-dev", 4)).await;
    assert_eq!(fleet.run(&call(&fleet, "post", "/hooks/open", &[])).await, Ok(json!({"price": 7})));
}
