//! The logs of nodes: the search across nodes and sites, failing outputs, and traces.

use std::collections::BTreeSet;
use std::fs;
use std::process::Child;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::node::Machine;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;
use crate::harness::{jobs, raw, workflows};

/// A server for lines and traces. It requires the header `X-Key: hunter2`.
#[derive(Default)]
struct Collector {
    is_down: AtomicBool,
    /// Path and body of the accepted requests.
    received: Mutex<Vec<(String, Value)>>,
}

impl Collector {
    /// Returns the server with its address.
    async fn start() -> (Arc<Self>, String) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let (collector, address) = (Arc::new(Self::default()), listener.local_addr().expect("it listens"));
        let router = axum::Router::new().fallback(Self::accept).with_state(Arc::clone(&collector));
        tokio::spawn(async move { axum::serve(listener, router).await });
        (collector, format!("http://{address}"))
    }

    async fn accept(
        State(own): State<Arc<Self>>,
        uri: Uri,
        headers: HeaderMap,
        body: fleet_fixtures::Json<Value>,
    ) -> StatusCode {
        if own.is_down.load(Ordering::Relaxed) || headers.get("x-key").is_none_or(|key| key != "hunter2") {
            return StatusCode::SERVICE_UNAVAILABLE;
        }
        own.received.lock().expect("no panic").push((uri.path().to_owned(), body.0));
        StatusCode::OK
    }

    /// The items of the list at `pointer` in all requests to `path`, once one of them contains `wanted`.
    async fn until_items(&self, path: &str, pointer: &str, wanted: &str) -> Vec<Value> {
        until(wanted, START_BOUND, || async {
            let received = self.received.lock().expect("no panic").clone();
            let bodies = received.iter().filter(|(at, _)| at == path);
            let items: Vec<_> = bodies.flat_map(|(_, body)| list(body.pointer(pointer).expect("a list"))).collect();
            if json!(items).to_string().contains(wanted) { Ok(items) } else { Err(json!(items).to_string()) }
        })
        .await
    }
}

/// A process that ends with the test.
struct Background(Child);

impl Drop for Background {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn list(value: &Value) -> Vec<Value> {
    value.as_array().expect("it is a list").clone()
}

/// Runs `fleetctl line` until its output and messages contain all of `wanted`, and returns them.
async fn until_printed(operator: &Operator, line: &str, wanted: &[&str]) -> String {
    until(line, START_BOUND, || async {
        let output = operator.run(&words(line)).await;
        let all = output.stdout + &output.stderr;
        if output.code == Some(0) && wanted.iter().all(|text| all.contains(text)) { Ok(all) } else { Err(all) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_covers_all_sites_and_names_silent_ones() {
    let mut cluster = Cluster::new_secured("logs-sites", 2);
    let config = cluster.write_config("robot: {allow: {shell: true}}");
    cluster.add_node(&["--config", &config]).await;
    cluster.add_node(&["--config", &config, "--log-format", "json"]).await;
    let token = cluster.token_for("plant", 1).await;
    cluster.add_node_at(Machine::LOOPBACK, Some(token), &["--config", &config, "--site", "plant"]).await;
    let admin = Operator::at(cluster.nodes[1].endpoint()).with_credential(cluster.credential_file());
    until_printed(
        &admin,
        "logs --tail 5000",
        &["default/node-1  INFO", "default/node-2  INFO", "plant/node-3    INFO"],
    )
    .await;
    let lines = list(&admin.json(&words("logs --tail 5000")).await["lines"]);
    assert!(lines.is_sorted_by_key(|line| text(&line["at"])));
    for (flags, node) in [("logs --site plant", "node-3"), ("logs --node node-2 --since 1h --level INFO", "node-2")] {
        let lines = list(&admin.json(&words(flags)).await["lines"]);
        assert_eq!(lines.iter().map(|line| text(&line["node"])).collect::<BTreeSet<_>>(), [node.to_owned()].into());
    }
    for (flags, code) in
        [("logs --node absent", 3), ("logs --grep (", 2), ("logs --level loud", 2), ("logs --job 00", 3)]
    {
        assert_eq!(admin.run(&words(flags)).await.code, Some(code), "{flags}");
    }

    let echo =
        workflows::document("echo", &json!([{ "say": { "run": { "shell": { "command": "echo hello there" } } } }]));
    let job = text(&admin.run_with(&words("submit - --site plant -o json"), &echo).await.json(0)["jobId"]);
    jobs::output_of(&cluster.client_of(&[0]), &job).await;
    until_printed(&admin, &format!("logs --job {job}"), &["plant/node-3   DEBUG effect ended", "hello there"]).await;
    until_printed(&admin, &format!("logs -f --job {job}"), &["job started", "hello there"]).await;

    let founder = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    founder.until_accepted(&words("key create reader --role viewer")).await;
    let scoped = founder.with_key(&founder.create_key("shop", &words("--role operator --namespaces shop")).await);
    for line in ["logs", "logs --site plant", "logs archive"] {
        assert_eq!(scoped.run(&words(line)).await.code, Some(5), "{line}");
    }
    until("the copy of the audit log", START_BOUND, || async {
        let copy = fs::read_to_string(cluster.nodes[0].data_dir.join("logs/audit.log")).unwrap_or_default();
        if copy.contains("key.create") && copy.contains("shop: role operator") { Ok(()) } else { Err(copy) }
    })
    .await;
    assert!(!admin.must(&words("logs --tail 5000")).await.contains("key.create"), "viewers may not read the audit log");
    assert!(!cluster.nodes[0].log().contains("fleet_audit"));

    // The site has no leader without its only voter.
    cluster.nodes[0].kill();
    cluster.nodes[2].kill();
    let notes = ["Node default/node-1 did not respond", "Site plant did not respond", "default/node-2  INFO"];
    until_printed(&admin, "logs", &notes).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follow_prints_each_line_once_across_rotations() {
    let mut cluster = Cluster::new("logs-follow", 4);
    let config = cluster.write_config("log: {file-bytes: 4096, backups: 100}");
    let arguments = ["--config", &config, "--log-level", "warn,openraft=off,fleet_node::actors::robot::jobs=debug"];
    for _ in 0..2 {
        cluster.add_node(&arguments).await;
    }
    let (operator, client) = (Operator::at(cluster.nodes[0].endpoint()), cluster.client());
    let printed = cluster.root().join("printed");
    let mut follow = operator.command(&["logs", "-f", "--grep", "^JOB started", "-o", "json"]);
    let _follow = Background(follow.stdout(fs::File::create(&printed).unwrap()).spawn().unwrap());
    let mut submitted = Vec::new();
    for _ in 0..3 {
        for _ in 0..20 {
            submitted.push(jobs::submit(&client, workflows::set_only()).await);
        }
        let mut followed = until("a line for each job", START_BOUND, || async {
            let all = fs::read_to_string(&printed).unwrap();
            let lines = all.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
            let followed: Vec<String> = lines.map(|line| text(&line["job"])).collect();
            if submitted.iter().all(|job| followed.contains(job)) { Ok(followed) } else { Err(all) }
        })
        .await;
        followed.sort();
        submitted.sort();
        assert_eq!(followed, submitted);
    }
    let archives = list(&operator.json(&words("logs archive --older-than 0s")).await["archives"]);
    assert_eq!(archives.len(), 2);
    assert!(archives.iter().filter_map(|archive| archive["files"].as_u64()).sum::<u64>() >= 3, "{archives:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_complete_with_a_warning_while_outputs_fail() {
    let (mut cluster, (collector, url)) = (Cluster::new("logs-failing", 2), Collector::start().await);
    collector.is_down.store(true, Ordering::Relaxed);
    // Not even root can create a folder in a file.
    let obstacle = cluster.root().join("obstacle");
    fs::write(&obstacle, "").unwrap();
    let http = json!({ "url": format!("{url}/ingest?key=hunter2"), "headers": { "X-Key": "hunter2" } });
    let config = cluster.write_config(&json!({ "log": { "dir": obstacle.join("logs"), "http": http } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    let (operator, client, port) =
        (Operator::at(cluster.nodes[0].endpoint()), cluster.client(), cluster.nodes[0].http_port);
    let notes = until_printed(&operator, "logs", &["output `file` fails", "output `http` fails", "503"]).await;
    assert!(!notes.contains("hunter2") && !cluster.nodes[0].log().contains("hunter2"));

    jobs::output_of(&client, jobs::submit(&client, workflows::set_only()).await).await;
    assert_eq!(raw::metric(port, "fleet_log_output_failing").await, Ok(2.0));
    assert!(raw::metric(port, "fleet_log_output_dropped_total{output=\"file\"}").await.unwrap() > 0.0);
    until_api(port).await;
    let page = text(&send(port, "GET", "/logs", &[], "").await.1);
    assert!(page.contains("<code>file</code> fails") && page.contains("<code>http</code> fails"), "{page}");

    fs::remove_file(&obstacle).unwrap();
    collector.is_down.store(false, Ordering::Relaxed);
    let lines = collector.until_items("/ingest", "", "works again").await;
    let delayed = lines.iter().find(|line| line["message"] == "a log output fails; jobs continue");
    assert_eq!(delayed.map(|line| [&line["level"], &line["node"]]), Some([&json!("WARN"), &json!("node-1")]));
    let notes = until_printed(&operator, "logs --level warning", &["again output=file", "again output=http"]).await;
    assert!(!notes.contains("Warning of node"), "{notes}");
    assert_eq!(raw::metric(port, "fleet_log_output_failing").await, Ok(0.0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn level_and_outputs_follow_a_reload() {
    let (mut cluster, (collector, url)) = (Cluster::new("logs-reload", 2), Collector::start().await);
    let config = cluster.write_config("log: {level: WARNING}");
    // An empty flag overrides the variable of the harness, and leaves the level to the file.
    cluster.add_node(&["--config", &config, "--log-level", ""]).await;
    let (operator, client) = (Operator::at(cluster.nodes[0].endpoint()), cluster.client());
    let quiet = jobs::submit(&client, workflows::set_only()).await;
    until_printed(&operator, &format!("logs --job {quiet}"), &["job left its robot"]).await;

    let (moved, otlp) =
        (cluster.root().join("moved"), json!({ "endpoint": url, "headers": { "X-Key": "hunter2" }, "traces": true }));
    let log = json!({ "level": "warn,fleet_node::actors::robot::jobs=debug", "dir": moved, "otlp": otlp });
    cluster.write_config(&json!({ "log": log }).to_string());
    operator.must(&words("config reload")).await;
    // The log applies the settings just after the response.
    until("the new level", START_BOUND, || async {
        jobs::output_of(&client, jobs::submit(&client, workflows::set_only()).await).await;
        Some(cluster.nodes[0].log()).filter(|console| !console.contains("job started")).map_or(Ok(()), Err)
    })
    .await;
    let loud = jobs::submit(&client, workflows::set_only()).await;
    collector.until_items("/v1/logs", "/resourceLogs/0/scopeLogs/0/logRecords", &loud).await;
    let spans = collector.until_items("/v1/traces", "/resourceSpans/0/scopeSpans/0/spans", &loud).await;
    assert!(!json!(spans).to_string().contains(&quiet));
    until_printed(&operator, "logs", &[&loud]).await;
    assert!(fs::read_to_string(moved.join("application.log")).unwrap().contains(&loud));
    let console = cluster.nodes[0].log();
    assert!(console.contains(&loud) && !console.contains(&quiet), "{console}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_of_two_robots_has_one_trace() {
    let (mut cluster, (collector, url)) = (Cluster::new("logs-traces", 2), Collector::start().await);
    let otlp = json!({ "endpoint": url, "headers": { "X-Key": "hunter2" }, "traces": true });
    let config = cluster.write_config(&json!({ "log": { "otlp": otlp } }).to_string());
    for _ in 0..2 {
        cluster.add_node(&["--config", &config]).await;
    }
    let (client, recorder) = (cluster.client_of(&[0]), Recorder::start().await);
    let drain = async |node: &str, drain| {
        let request = v1::DrainNodeRequest { node: node.to_owned(), drain, deadline_ms: None };
        client.drain_node(request).await.expect("the node exists");
    };
    drain("node-1", true).await;
    let call =
        |step: &str| json!({ "call": "http", "with": workflows::recorded(&format!("{}/{step}", recorder.url())) });
    let listen = json!({ "listen": { "to": { "one": { "with": { "type": "go" } } } } });
    let tasks = json!([{ "first": call("first") }, { "gate": listen }, { "second": call("second") }]);
    let job = jobs::submit(&client, workflows::document("moved", &tasks)).await;
    jobs::until_state(&client, &job, "waiting").await;
    drain("node-2", true).await;
    drain("node-1", false).await;
    let event = json!({ "specversion": "1.0", "id": "1", "source": "/test", "type": "go" }).to_string().into_bytes();
    client.publish_event(v1::PublishEventRequest { event }).await.expect("the site has a leader");
    jobs::output_of(&client, &job).await;

    let spans = collector.until_items("/v1/traces", "/resourceSpans/0/scopeSpans/0/spans", "node-1").await;
    let names: Vec<String> = spans.iter().skip(1).map(|span| text(&span["name"])).collect();
    assert_eq!(names, ["queued", "first", "call", "gate", "wait", "second", "call"]);
    assert!(spans.iter().all(|span| span["traceId"] == job.replace('-', "")));
    assert_eq!([3, 7].map(|call| text(&spans[call]["attributes"][0]["value"]["stringValue"])), ["node-2", "node-1"]);
    assert_eq!([&spans[6]["parentSpanId"], &spans[7]["parentSpanId"]], [&spans[0]["spanId"], &spans[6]["spanId"]]);

    assert_eq!(cluster.nodes[1].terminate(START_BOUND).await, Some(0));
    // The last line of a process is sent before it ends.
    collector.until_items("/v1/logs", "/resourceLogs/0/scopeLogs/0/logRecords", r#""stringValue":"stopped""#).await;
}
