//! A payment whose robot dies keeps its key, even if the bank refuses the next request because it still works on the first one.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::http::{HeaderMap, StatusCode};
use serde_json::json;
use tokio::net::TcpListener;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, until_state};
use crate::harness::tool::Operator;
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conflict_after_a_kill_keeps_the_key() {
    let keys = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&keys);
    let bank = move |headers: HeaderMap| async move {
        let count = {
            let mut seen = seen.lock().unwrap();
            seen.push(headers["idempotency-key"].clone());
            seen.len()
        };
        match count {
            1 => std::future::pending().await,
            2 => StatusCode::CONFLICT,
            _ => StatusCode::OK,
        }
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/pay", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, Router::new().fallback(bank)).into_future());

    let mut cluster = Cluster::start("takeover", 1, 2).await;
    let pay = json!([{ "pay": { "call": "http", "with": { "method": "post", "endpoint": url } } }]);
    let document = json!({ "dsl": "1.0.3", "namespace": "shop", "name": "pay", "version": "1.0.0" });
    let workflow = json!({ "document": document, "do": [{ "order": { "try": pay, "catch": { "retry": {} } } }] });
    let job = Operator::at(cluster.nodes[0].endpoint()).submit(workflow.to_string().as_bytes()).await;
    let has_request = || async { keys.lock().unwrap().first().cloned().ok_or_else(|| "none yet".to_owned()) };
    let first = until("the first request", JOB_BOUND, has_request).await;

    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    until_state(&cluster.client(), &job, "completed").await;

    assert_eq!(*keys.lock().unwrap(), vec![first; 3]);
}
