//! Jobs with large data: the memory of their node, and how their processor time grows with the input. Uses real `fleetd`
//! processes.
//!
//! Commands and method: `benches/README.md`.

#[path = "../tests/harness/mod.rs"]
#[allow(dead_code, unused_imports, reason = "the tests use the rest")]
mod harness;
mod support;

use std::convert::Infallible;
use std::path::Path;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{self, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::{get, put};
use fleet_protocol::pb::v1;
use futures_util::{StreamExt, stream};
use harness::cluster::Cluster;
use harness::jobs::submit;
use harness::workflows::document;
use serde_json::{Value, json};
use support::options::Options;
use support::process::{memory, processor_time};
use support::report::Report;
use support::{megabytes, runtime};
use tokio::sync::watch;

/// Rows, calls, or pieces of a file.
const ITEMS_DEFAULT: usize = 100_000;
/// The size of a response in a loop, and of a piece of a file.
const PIECE_BYTES: usize = 10_000;
const SLOTS: u32 = 2;
/// The loop of the killed robot counts as stuck after this time without a call.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const CASES: [&str; 5] = ["JSON", "CSV", "file", "loop", "parallel loop"];

/// The calls of a loop.
#[derive(Clone, Default)]
struct Calls {
    /// The number of the call that gets no response the first time.
    hanging: Option<usize>,
    /// How often that call has arrived.
    arrivals: watch::Sender<u32>,
    /// The number of the latest call.
    latest: watch::Sender<usize>,
}

fn note_of(row: usize) -> String {
    format!("{row:06} {}", "n".repeat(186))
}

async fn rows(extract::Path(count): extract::Path<usize>) -> fleet_fixtures::Json<Value> {
    let row = |id: usize| {
        json!({"id": id, "name": format!("Customer {id} North"), "mail": format!("c{id}@example.com"), "amount": id * 3,
            "paid": true, "note": note_of(id)})
    };
    fleet_fixtures::Json((0..count).map(row).collect())
}

async fn page(State(calls): State<Calls>, extract::Path(number): extract::Path<usize>) -> impl IntoResponse {
    calls.latest.send_replace(number);
    if calls.hanging == Some(number) {
        calls.arrivals.send_modify(|arrivals| *arrivals += 1);
        if *calls.arrivals.borrow() == 1 {
            std::future::pending::<()>().await;
        }
    }
    ([(CONTENT_TYPE, "application/json")], format!(r#"{{"number":{number},"text":"{}"}}"#, "x".repeat(PIECE_BYTES)))
}

async fn file(extract::Path(pieces): extract::Path<usize>) -> Body {
    let piece = Bytes::from(vec![7; PIECE_BYTES]);
    Body::from_stream(stream::repeat(Ok::<_, Infallible>(piece)).take(pieces))
}

async fn count_bytes(body: Body) -> fleet_fixtures::Json<usize> {
    let lengths = body.into_data_stream().map(|chunk| chunk.expect("the upload is whole").len());
    fleet_fixtures::Json(lengths.fold(0, |sum, length| async move { sum + length }).await)
}

/// Starts the server of the jobs, and returns its address.
async fn serve(calls: Calls) -> String {
    let routes = Router::new()
        .route("/rows/{count}", get(rows))
        .route("/page/{number}", get(page))
        .route("/file/{pieces}", get(file))
        .route("/upload", put(count_bytes));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    tokio::spawn(async { axum::serve(listener, routes.with_state(calls)).await });
    address
}

/// The tasks of `case` for `items`, and their right output. Their files are in `folder`.
fn work(case: &str, items: usize, server: &str, folder: &Path) -> (Value, Value) {
    let fetch = |path: &str| json!({"method": "get", "endpoint": format!("{server}/{path}/{items}")});
    let (path, copy) = (folder.join("data"), folder.join("copy.csv"));
    match case {
        "JSON" => {
            let last = r#"${ map([.id, (.note | gsub(" "; "_"))] | @csv) | [length, last] }"#;
            let tasks = json!([{"fetch": {"call": "http", "with": fetch("rows")}}, {"lines": {"set": last}}]);
            (tasks, json!([items, format!("{},\"{}\"", items - 1, note_of(items - 1).replace(' ', "_"))]))
        }
        "CSV" => {
            let lines = (0..items).map(|id| format!("{id},Customer {id},c{id}@example.com,London,{id}.5,2026-01-02\n"));
            let text = "id,name,mail,city,amount,date\n".to_owned() + &lines.collect::<String>();
            std::fs::write(&path, text).expect("the folder is the bench's own");
            let write = json!({"call": "files.writeCsv", "with": {"path": copy, "rows": "${ .rows }"},
                "output": {"as": "$input.rows | length"}});
            (json!([{"read": {"call": "files.readCsv", "with": {"path": path}}}, {"write": write}]), json!(items))
        }
        "file" => {
            let save = json!({"call": "http", "with": fetch("file"), "metadata": {"fleet": {"saveTo": path}}});
            let send = json!({"call": "http", "with": {"method": "put", "endpoint": format!("{server}/upload")},
                "metadata": {"fleet": {"sendFile": path}}});
            (json!([{"save": save}, {"send": send}]), json!(items * PIECE_BYTES))
        }
        _ => {
            let endpoint = format!("${{ \"{server}/page/\\($item)\" }}");
            let call = json!({"call": "http", "with": {"method": "get", "endpoint": endpoint},
                "output": {"as": "$input + .number"}});
            let mut each = json!({"for": {"in": format!("[range({items})]")}, "do": [{"get": call}]});
            if case == "parallel loop" {
                (each["metadata"], each["output"]) = (json!({"fleet": {"parallel": 16}}), json!({"as": "add"}));
            }
            (json!([{"begin": {"set": "${ 0 }"}}, {"each": each}]), json!(items * (items - 1) / 2))
        }
    }
}

/// The job without its tasks, at its end or after `wait_ms`.
async fn brief(cluster: &Cluster, job: &str, wait_ms: u32) -> v1::Job {
    let request = v1::GetJobRequest { job: job.to_owned(), brief: true, wait_ms, ..Default::default() };
    cluster.client_of(&cluster.up()).get_job(request).await.expect("the fleet knows the job")
}

/// Waits for the end of `job`, whose output must be `right`.
async fn finish(cluster: &Cluster, job: &str, right: &Value) {
    while brief(cluster, job, 1_000).await.ended_ms == 0 {}
    let request = v1::GetJobRequest { job: job.to_owned(), outline: true, ..Default::default() };
    let ended = cluster.patient_client_of(cluster.up()[0]).get_job(request).await.expect("the fleet knows the job");
    assert_eq!(serde_json::from_slice::<Value>(&ended.output).ok().as_ref(), Some(right), "{}", ended.reason);
}

/// Runs `case` on a new node. Returns the node's highest memory and its processor time until the end of the job.
async fn run(case: &str, items: usize, server: &str) -> (u64, Duration) {
    let cluster = Cluster::start("bench-sizes", 1, SLOTS).await;
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (tasks, right) = work(case, items, server, folder.path());
    let (pid, client) = (cluster.nodes[0].pid(), cluster.client());
    let before = processor_time(pid);
    let job = submit(&client, document("sizes", &tasks)).await;
    while brief(&cluster, &job, 1_000).await.ended_ms == 0 {}
    let used = (memory(pid).peak, processor_time(pid) - before);
    finish(&cluster, &job, &right).await;
    used
}

/// Waits for the call `last`, and prints the rate of each tenth of the way. Fails if the loop is stuck.
async fn follow(calls: &Calls, last: usize) {
    let mut latest = calls.latest.subscribe();
    for tenth in 1..=10 {
        let began = Instant::now();
        let first = *latest.borrow();
        while *latest.borrow_and_update() < last * tenth / 10 {
            let changed = tokio::time::timeout(SILENCE_MAX, latest.changed()).await;
            assert!(changed.is_ok(), "the loop is stuck after call {}", *latest.borrow());
        }

        let reached = *latest.borrow();
        let rate = (reached - first) as f64 / began.elapsed().as_secs_f64();
        eprintln!("killed robot: call {reached} of {last}, {rate:.0} per second");
    }
}

/// Kills the robot of the loop near its end, on three nodes.
async fn kill_near_the_end(options: &Options, items: usize) {
    let hanging = items - items / 1_000 - 1;
    let calls = Calls { hanging: Some(hanging), ..Calls::default() };
    let mut arrivals = calls.arrivals.subscribe();
    let report = Report::new(options, 3);
    let mut cluster = Cluster::start("bench-sizes", 3, SLOTS).await;
    let (tasks, right) = work("loop", items, &serve(calls.clone()).await, cluster.root());
    let job = submit(&cluster.client(), document("sizes", &tasks)).await;
    follow(&calls, hanging).await;
    arrivals.wait_for(|arrivals| *arrivals == 1).await.expect("the server runs");
    let robot = cluster.index_of(&brief(&cluster, &job, 0).await.node);
    let (killed, mut peak) = (Instant::now(), memory(cluster.nodes[robot].pid()).peak);
    cluster.nodes[robot].kill();
    arrivals.wait_for(|arrivals| *arrivals == 2).await.expect("the server runs");
    report.print("killed robot: the loop continues after", killed.elapsed().as_secs_f64(), "s", 1);
    finish(&cluster, &job, &right).await;
    for node in cluster.up() {
        peak = peak.max(memory(cluster.nodes[node].pid()).peak);
    }
    report.print("killed robot: most memory of a node", megabytes(peak), "MB", 1);
}

async fn measure(options: &Options) {
    let items = options.jobs.unwrap_or(ITEMS_DEFAULT).max(10);
    let server = serve(Calls::default()).await;
    for case in CASES.into_iter().filter(|case| options.wants_nodes(1) && options.wants(&format!("{case}: "))) {
        let report = Report::new(options, 1);
        let ((_, of_tenth), (peak, time)) = (run(case, items / 10, &server).await, run(case, items, &server).await);
        report.print(&format!("{case}: most memory"), megabytes(peak), "MB", 1);
        report.print(&format!("{case}: processor"), time.as_secs_f64(), "s", 1);
        report.print(&format!("{case}: processor, relative to a tenth"), time.div_duration_f64(of_tenth), "", 1);
    }
    if options.wants_nodes(3) && options.wants("killed robot: ") {
        kill_near_the_end(options, items).await;
    }
}

fn main() {
    runtime().block_on(measure(&Options::of_process()));
}
