//! Results that exceed a message, and journals that are too long to be sent or replayed whole.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::get;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of, submit, until_assigned};
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;
use crate::harness::workflows::document;

/// Calls of the loop. With [`PAGE_BYTES`], their journal has a checkpoint after about 130 of them.
const CALLS: u64 = 200;
const PAGE_BYTES: usize = 64 * 1024;
/// The call that hangs or fails the first time.
const TROUBLED: u64 = 180;

/// The idempotency keys of the calls, by their number.
type Seen = Arc<Mutex<BTreeMap<u64, Vec<String>>>>;

/// A server with numbered pages.
#[derive(Clone)]
struct Pages {
    seen: Seen,
    troubled: watch::Sender<bool>,
    hangs: bool,
}

impl Pages {
    /// Waits until the loop has reached its last page. Each page has its own bound, because the whole loop can be slow.
    async fn until_all_called(&self) {
        for number in 0..CALLS {
            until("the next page", JOB_BOUND, || async {
                let is_called = self.seen.lock().expect("no thread has panicked").contains_key(&number);
                if is_called { Ok(()) } else { Err(format!("no call of page {number}")) }
            })
            .await;
        }
    }
}

async fn page(
    State(pages): State<Pages>,
    Path(number): Path<u64>,
    headers: HeaderMap,
) -> (StatusCode, fleet_fixtures::Json<Value>) {
    let key = headers["idempotency-key"].to_str().expect("it is text").to_owned();
    pages.seen.lock().expect("no thread has panicked").entry(number).or_default().push(key);
    if number == TROUBLED && !pages.troubled.send_replace(true) {
        if pages.hangs {
            std::future::pending::<()>().await;
        }
        return (StatusCode::SERVICE_UNAVAILABLE, fleet_fixtures::Json(Value::Null));
    }
    (StatusCode::OK, fleet_fixtures::Json(json!({"number": number, "text": "x".repeat(PAGE_BYTES)})))
}

async fn serve(routes: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    tokio::spawn(async { axum::serve(listener, routes).await });
    address
}

/// The server, and a workflow that adds up the numbers of all its pages.
async fn long_loop(hangs: bool) -> (Pages, Vec<u8>) {
    let pages = Pages { seen: Seen::default(), troubled: watch::Sender::new(false), hangs };
    let address = serve(Router::new().route("/{number}", get(page)).with_state(pages.clone())).await;
    let call = json!({"call": "http", "with": {"method": "get", "endpoint": format!("${{ \"{address}/\\($item)\" }}")},
        "output": {"as": "$input + .number"}});
    let each = json!({"for": {"in": format!("[range({CALLS})]")}, "do": [{"get": call}]});
    (pages, document("pages", &json!([{"begin": {"set": "${ 0 }"}}, {"each": each}])))
}

/// Checks the result of the loop, and returns the keys of the only call that was repeated.
async fn repeated_keys(operator: &Operator, job: &str, pages: &Pages) -> Vec<String> {
    let ended = operator.json(&["job", "get", job]).await;
    assert_eq!(ended["output"], CALLS * (CALLS - 1) / 2);
    let tasks = ended["tasks"].as_array().expect("a list");
    assert_eq!(tasks.iter().map(|task| text(&task["state"])).collect::<Vec<_>>(), ["completed"; 3]);
    assert_eq!(tasks[2]["runs"], CALLS);
    let mut seen = pages.seen.lock().expect("no thread has panicked").clone();
    let keys = seen.remove(&TROUBLED).expect("it was called");
    assert!(seen.len() as u64 == CALLS - 1 && seen.values().all(|keys| keys.len() == 1), "{seen:?}");
    keys
}

async fn checkpoints(operator: &Operator, job: &str) -> usize {
    let journal = operator.json(&["job", "journal", job]).await;
    journal["records"]
        .as_array()
        .expect("a list")
        .iter()
        .filter(|record| record["event"]["event"] == "checkpoint")
        .count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long journal on three nodes"]
async fn killed_loop_continues_at_its_checkpoint() {
    let mut cluster = Cluster::start("large-kill", 3, 2).await;
    let (pages, workflow) = long_loop(true).await;
    let job = submit(&cluster.client(), workflow).await;
    let mut troubled = pages.troubled.subscribe();
    tokio::time::timeout(2 * JOB_BOUND, troubled.wait_for(|is_reached| *is_reached)).await.unwrap().unwrap();
    let name = until_assigned(&cluster.client(), &job).await;
    let robot = cluster.index_of(&name);
    cluster.nodes[robot].kill();
    output_of(&cluster.client_of(&cluster.up()), &job).await;
    let operator = Operator::at(cluster.nodes[cluster.up()[0]].endpoint());
    let keys = repeated_keys(&operator, &job, &pages).await;
    assert!(keys.len() == 2 && keys[0] == keys[1], "{keys:?}");
    assert_eq!(checkpoints(&operator, &job).await, 1, "after a whole replay, the next one would be due at once");
    assert_eq!(operator.json(&["job", "get", &job]).await["tasks"][0]["node"], name);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs a long loop"]
async fn next_attempt_ignores_the_checkpoints_of_the_failed_one() {
    let cluster = Cluster::start("large-attempt", 1, 2).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&words("queue create pages --retries 1 --retry-delay 100ms")).await;
    let (pages, workflow) = long_loop(false).await;
    let submitted = operator.run_with(&words("submit - --queue pages -o json"), &workflow).await.json(0);
    let job = text(&submitted["jobId"]);
    pages.until_all_called().await;
    output_of(&cluster.client(), &job).await;
    let keys = repeated_keys(&operator, &job, &pages).await;
    assert!(keys.len() == 2 && keys[0] == keys[1], "a call keeps its key after 503: {keys:?}");
    assert_eq!(checkpoints(&operator, &job).await, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long journal"]
async fn operator_continues_a_job_with_checkpoints() {
    let cluster = Cluster::start("large-continue", 1, 2).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let (pages, workflow) = long_loop(false).await;
    let failed = submit(&cluster.client(), workflow).await;
    crate::harness::jobs::until_state(&cluster.client(), &failed, "failed").await;
    let job = text(&operator.json(&["job", "retry", &failed, "--from", "failed-task"]).await["jobId"]);
    output_of(&cluster.client(), &job).await;
    assert_eq!(repeated_keys(&operator, &job, &pages).await.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: copies a large result"]
async fn result_above_a_message_reaches_all_nodes_whole() {
    let mut cluster = Cluster::start("large-result", 3, 2).await;
    let content: String = (0..1_000_000).map(|number| format!("{number};")).collect();
    let served = content.clone();
    let address = serve(Router::new().route("/", get(move || std::future::ready(served.clone())))).await;
    let fetch = json!({"call": "http", "with": {"method": "get", "endpoint": address}});
    let workflow =
        document("result", &json!([{"fetch": fetch}, {"rest": {"wait": "PT1S"}}, {"count": {"set": "${ length }"}}]));
    // Only the link from a follower to the leader carries records in messages.
    let leader = cluster.leader(&cluster.up()).await;
    let operator = Operator::at(cluster.nodes[(leader + 1) % 3].endpoint());
    operator.until_accepted(&["node", "drain", &cluster.nodes[leader].name]).await;
    let job = submit(&cluster.client(), workflow).await;
    assert_eq!(output_of(&cluster.client(), &job).await, content.len());
    cluster.nodes[leader].kill();
    operator.until_accepted(&["job", "get", &job]).await;
    let journal = operator.json(&["job", "journal", &job]).await;
    assert!(journal["records"][1]["event"]["outcome"]["ok"] == content && journal.get("next").is_none());
    assert_eq!(journal["records"].as_array().map(Vec::len), Some(3));
}
