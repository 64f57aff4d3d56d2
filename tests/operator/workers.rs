//! Workers outside the fleet claim and end jobs over HTTP.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tokio::process::Command;
use tokio::task::JoinSet;

use super::docs::blocks;
use super::needs::require;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::until_state;
use crate::harness::tool::{Operator, send, text, until_api};

#[derive(Clone)]
struct Worker(u16, String);

impl Worker {
    async fn claim(&self, lease_ms: u64) -> Value {
        let body = json!({ "worker": "pc", "leaseMs": lease_ms }).to_string();
        let (status, mut claim) = send(self.0, "POST", "/api/v1/leases", &[("X-API-Key", &self.1)], &body).await;
        assert_eq!(status, 200, "{claim}");
        claim["lease"].take()
    }

    async fn control(&self, lease: &Value, verb: &str, mut body: Value) -> u16 {
        body["fence"] = lease["fence"].clone();
        let path = format!("/api/v1/leases/{}/{verb}", text(&lease["jobId"]));
        send(self.0, "POST", &path, &[("X-API-Key", &self.1)], &body.to_string()).await.0
    }
}

async fn submit(admin: &Operator, queue: &str) -> String {
    let input = r#"{"name": "Ada"}"#;
    text(
        &admin
            .json(&["submit", "docs/examples/hello.yaml", "--tag", "external", "--queue", queue, "--input", input])
            .await["jobId"],
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_holder_of_a_lease_ends_its_job() {
    const LONG: u64 = 600_000;
    let cluster = Cluster::start_secured("op-workers", 2, 4).await;
    cluster.leader(&[0, 1]).await;
    let (port, client) = (cluster.nodes[1].http_port, cluster.client());
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    admin.until_accepted(&["queue", "create", "letters", "--retries", "1", "--retry-delay", "0s"]).await;
    let worker = Worker(port, admin.create_key("pc", &["--role", "robot", "--queues", "letters"]).await);
    until_api(port).await;
    submit(&admin, "default").await;
    assert_eq!(worker.claim(LONG).await, Value::Null, "the job is outside the scope");

    let job = submit(&admin, "letters").await;
    let expired = worker.claim(1_000).await;
    until_state(&client, &job, "queued").await;
    let lease = worker.claim(LONG).await;
    assert_eq!(worker.control(&expired, "complete", json!({})).await, 409);
    assert_eq!(worker.control(&lease, "extend", json!({ "progress": "page 2" })).await, 200);
    assert_eq!(admin.json(&["job", "get", &job]).await["reason"], "runs at worker pc: page 2");
    assert_eq!(worker.control(&lease, "release", json!({})).await, 200);
    for _ in 0..2 {
        assert_eq!(worker.control(&worker.claim(LONG).await, "fail", json!({ "error": "no paper" })).await, 200);
    }
    let dead = admin.json(&["job", "get", &job]).await;
    assert_eq!((&dead["state"], &dead["error"]["detail"]), (&json!("dead_lettered"), &json!("no paper")));
    admin.must(&["deadletter", "retry", &job]).await;

    let mut claims = JoinSet::new();
    for _ in 0..3 {
        submit(&admin, "letters").await;
    }
    for worker in vec![worker.clone(); 6] {
        claims.spawn(async move { worker.claim(LONG).await["jobId"].as_str().map(str::to_owned) });
    }
    let claimed: Vec<String> = claims.join_all().await.into_iter().flatten().collect();
    assert_eq!((claimed.len(), BTreeSet::from_iter(&claimed).len()), (4, 4), "each job has one worker");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3"]
async fn python_worker_of_the_documentation_completes_a_job() {
    require("python3");
    let cluster = Cluster::start_secured("op-python-worker", 1, 4).await;
    let port = cluster.nodes[0].http_port;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    admin.until_accepted(&["queue", "create", "letters"]).await;
    let worker = Worker(port, admin.create_key("pc", &["--role", "robot", "--queues", "letters"]).await);
    until_api(port).await;
    let job = submit(&admin, "letters").await;
    let program = blocks(include_str!("../../docs/guides/workers.md"), "python")[0].replace("8000", &port.to_string());
    let run = Command::new("python3").args(["-c", &program]).env("FLEET_API_KEY", &worker.1).output().await;
    assert_eq!(admin.json(&["job", "get", &job]).await["output"], json!({ "greeting": "Dear Ada" }), "{run:?}");
}
