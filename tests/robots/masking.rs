//! Masking removes the secrets that a task has sent, and changes no other data.

use axum::http::HeaderMap;
use serde_json::{Value, json};

use super::secured::Secured;
use crate::harness::cluster::Cluster;

const NOTICE: &str = "Fleet replaced a secret with ***";

async fn start(name: &str) -> Secured {
    let config = json!({"robot": {"allow": {"shell": true, "secrets": ["*"]}}});
    let fleet = Secured::start(Cluster::new_secured(name, 2), config, &[]).await;
    fleet.write("secrets/db", r#"{"username":"billing","password":"Zx81-long-pass","port":5432}"#);
    fleet.write("secrets/key", "first line\n  second line\nthird\n");
    fleet
}

/// The output of `task`, and whether its job shows the notice.
async fn run(fleet: &Secured, task: Value) -> (Value, bool) {
    let job = fleet.submit(&task, &["db", "key"]).await;
    let output = fleet.result(&job).await.expect("the job completes");
    let logs = fleet.admin.run(&["job", "logs", &job]).await;
    (output, (logs.stdout + &logs.stderr).contains(NOTICE))
}

fn shell(command: &str, secret: &str) -> Value {
    json!({"run": {"shell": {"command": command, "environment": {"P": format!("${{ $secrets.{secret} }}")}}}})
}

/// Starts a server with an order at `/order`, which repeats the credentials at `/echo`. Returns its address.
async fn start_shop() -> String {
    let order = async || fleet_fixtures::Json(json!({"qty": 5432, "id": "A-154321", "next": "/orders/billing/2"}));
    let echo = async |headers: HeaderMap| headers["authorization"].as_bytes().to_vec();
    let routes = axum::Router::new().route("/order", axum::routing::get(order)).fallback(echo);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    // The task ends with the runtime of the test.
    tokio::spawn(axum::serve(listener, routes).into_future());
    address
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_names_and_unused_members_change_no_data() {
    let (fleet, shop) = (start("masking-data").await, start_shop().await);
    let printed = run(&fleet, shell("echo 5432 rows in billing.csv", "db.password")).await;
    assert_eq!(printed, (json!("5432 rows in billing.csv\n"), false));
    let call = |path: &str| {
        let endpoint = json!({"uri": format!("{shop}/{path}"), "authentication": {"basic": {"use": "db"}}});
        json!({"call": "http", "with": {"method": "get", "endpoint": endpoint}})
    };
    let order = json!({"qty": 5432, "id": "A-154321", "next": "/orders/billing/2"});
    assert_eq!(run(&fleet, call("order")).await, (order, false));
    assert_eq!(run(&fleet, call("echo")).await, (json!("Basic ***"), true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn printed_secret_is_masked_with_a_notice() {
    let fleet = start("masking-lines").await;
    for secret in ["key", "db.password"] {
        assert_eq!(run(&fleet, shell("echo $P", secret)).await, (json!("***\n"), true), "{secret}");
    }
}
