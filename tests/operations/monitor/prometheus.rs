//! The reference of the metrics and the files in `deploy/monitoring`, against real nodes and a real Prometheus.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use super::BOUND;
use crate::harness::cluster::{Cluster, free_port};
use crate::harness::node::binary;
use crate::harness::raw::http_get;
use crate::harness::recorder::Recorder;
use crate::harness::services::web;
use crate::harness::tool::{Operator, Output, send, text, until_api};
use crate::harness::wait::until;
use crate::harness::workflows;
use crate::operator::needs::require;

const FILES: &str = "deploy/monitoring";
const REFERENCE: &str = "docs/operations/metrics.md";
/// The metrics of the source systems.
const PROMISED: &str = "casare_workflows_total casare_jobs_queue_depth casare_robots_active casare_api_requests_total \
    casare_jobs_pending casare_jobs_running casare_robots_total casare_workflow_duration_seconds casare_schedules_active \
    casare_schedule_runs_total casare_schedule_next_run_seconds casare_jobs_completed_total casare_job_duration_seconds \
    casare_active_jobs casare_nodes_executed_total casare_node_duration_seconds casare_cpu_usage_percent \
    casare_memory_usage_bytes casare_disk_usage_percent workflow_success_rate workflow_duration_p95 job_queue_depth \
    robot_availability error_rate cpu_usage_percent memory_usage_percent";
/// Names that break a convention of Prometheus, but are a contract.
const UNCONVENTIONAL: [&str; 2] = ["casare_robots_total", "fleet_group_elections_started"];

/// The documented metrics with their types.
fn documented() -> BTreeMap<String, String> {
    let page = fs::read_to_string(REFERENCE).expect("the page exists");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    rows.map(|(name, rest)| (name.to_owned(), rest.split(' ').next().unwrap_or_default().to_owned())).collect()
}

/// Adds the names that the code below `directory` passes to the macros of `metrics`.
fn add_recorded(directory: &Path, names: &mut BTreeSet<String>) {
    for path in fs::read_dir(directory).expect("it is a directory").flatten().map(|entry| entry.path()) {
        if path.is_dir() && !path.ends_with("tests") {
            add_recorded(&path, names);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let code = fs::read_to_string(&path).expect("it is text");
            let code = code.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let calls =
                ["counter!(\"", "gauge!(\"", "histogram!(\""].into_iter().flat_map(|call| code.split(call).skip(1));
            names.extend(calls.filter_map(|rest| rest.split('"').next()).map(str::to_owned));
        }
    }
}

#[test]
fn reference_is_current_and_complete() {
    let generated = Output::from(Command::new(binary("fleetd")).arg("metrics").output().expect("it runs")).stdout;
    let is_current = generated == fs::read_to_string(REFERENCE).expect("the page exists");
    assert!(is_current, "run `target/debug/fleetd metrics > {REFERENCE}`");
    let (mut names, documented) = (BTreeSet::new(), documented());
    add_recorded(Path::new("crates"), &mut names);
    names.retain(|name| !documented.contains_key(name));
    assert!(names.is_empty(), "describe {names:?} in crates/bin/fleetd/src/telemetry/descriptions.rs");
}

fn promtool(arguments: &[&str], input: Stdio) -> Output {
    Command::new("promtool").args(arguments).current_dir(FILES).stdin(input).output().expect("it runs").into()
}

#[test]
#[ignore = "needs Prometheus"]
fn each_rule_fires_beyond_its_threshold() {
    require("promtool");
    for command in ["check config prometheus.yml", "check rules alert_rules.yml", "test rules alert_rules_test.yml"] {
        let output = promtool(&command.split(' ').collect::<Vec<_>>(), Stdio::null());
        assert_eq!(output.code, Some(0), "{command}: {}{}", output.stdout, output.stderr);
    }
    let tests = file("alert_rules_test.yml");
    for name in values_in_rules("- alert: ") {
        assert!(tests.contains(&format!("- alertname: {name}\n")), "{name} has no test");
    }
}

fn file(name: &str) -> String {
    fs::read_to_string(Path::new(FILES).join(name)).expect("the file exists")
}

fn values_in_rules(key: &str) -> Vec<String> {
    file("alert_rules.yml").lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::to_owned).collect()
}

/// The queries of the dashboard, with values for its variables.
fn dashboard_queries() -> Vec<String> {
    let dashboard: Value = serde_json::from_str(&file("grafana-dashboard.json")).expect("it is JSON");
    let panels = dashboard["panels"].as_array().expect("it has panels");
    let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
    targets.map(|target| text(&target["expr"]).replace("$instance", ".+").replace("$__rate_interval", "5m")).collect()
}

/// The metrics in `query`: words with an underscore that are no functions.
fn metrics_in(query: &str) -> impl Iterator<Item = &str> {
    let words = query.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    words
        .filter(|word| word.contains('_') && *word != "histogram_quantile")
        .map(|word| word.trim_end_matches("_bucket"))
}

/// A Prometheus with the example configuration, for other targets.
struct Prometheus {
    child: Child,
    port: u16,
}

impl Prometheus {
    fn start(cluster: &Cluster) -> Self {
        let (root, port) = (cluster.root(), free_port());
        let targets: Vec<String> = cluster.nodes.iter().map(|node| node.http_address().to_string()).collect();
        let example = "node-1:8000, node-2:8000, node-3:8000";
        assert!(file("prometheus.yml").contains(example), "only this test's nodes may be scraped");
        let config = file("prometheus.yml").replace(example, &targets.join(", ")).replace("15s", "1s");
        fs::write(root.join("prometheus.yml"), config).expect("the directory is writable");
        fs::write(root.join("alert_rules.yml"), file("alert_rules.yml")).expect("the directory is writable");
        let mut command = Command::new("prometheus");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=prometheus", "--log.level=error"]);
        let child = command.arg(format!("--web.listen-address=127.0.0.1:{port}")).current_dir(root).spawn();
        Self { child: child.expect("it is installed"), port }
    }

    async fn data(&self, path: &str) -> Result<Value, String> {
        // HTTP 1.0, so that the response has no chunks.
        let response =
            crate::harness::raw::tcp(self.port, format!("GET /api/v1/{path} HTTP/1.0\r\n\r\n").as_bytes()).await?;
        let response = String::from_utf8_lossy(&response);
        let body = response.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str::<Value>(body).ok());
        body.filter(|body| body["status"] == "success").map(|body| body["data"].clone()).ok_or(response.into_owned())
    }

    /// Waits until `query` has a result.
    async fn until_result(&self, query: &str) {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        until(query, BOUND, || async {
            let data = self.data(&format!("query?query={encoded}")).await?;
            data["result"][0].is_object().then_some(()).ok_or(data.to_string())
        })
        .await;
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        // It may have ended by itself; the test has failed then.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Two sites that have done everything that the rules and the dashboard show.
async fn working_fleet() -> Cluster {
    let mut cluster = Cluster::new("monitor-prometheus", 2);
    let backup = json!({ "to": cluster.root().join("backups"), "schedule": "0 2 1 1 *", "encrypt": false });
    let config = cluster.write_config(&json!({ "backup": backup }).to_string());
    cluster.add_node(&["--config", &config]).await;
    cluster.add_node(&["--site", "north"]).await;
    let (operator, recorder) = (Operator::at(cluster.nodes[0].endpoint()), Recorder::start().await);
    let done = operator.run_with(&["submit", "-", "--wait"], &workflows::calls(&recorder.url(), "a", 1, 0)).await;
    assert_eq!(done.code, Some(0), "{done:#?}");
    operator.until_services().await;
    operator.deploy("web", &web("one", free_port(), 1, &json!({}))).await;
    until_api(cluster.nodes[0].http_port).await;
    send(cluster.nodes[0].http_port, "POST", "/api/v1/jobs", &[("Content-Type", "application/json")], "{}").await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Prometheus"]
async fn prometheus_evaluates_rules_and_dashboard() {
    let cluster = working_fleet().await;
    require("prometheus");
    let prometheus = Prometheus::start(&cluster);
    let (rules, queries) = (values_in_rules("expr: "), dashboard_queries());
    let used = rules.iter().chain(&queries).flat_map(|query| metrics_in(query));
    let wanted: BTreeSet<&str> = used.chain(PROMISED.split_whitespace()).collect();
    let exported = until("all metrics of rules, dashboard and source systems", BOUND, || async {
        let (_, exported) = http_get(cluster.nodes[0].http_port, "/metrics").await?;
        let missing: Vec<_> = wanted.iter().filter(|name| !exported.contains(&format!("# TYPE {name} "))).collect();
        if missing.is_empty() { Ok(exported) } else { Err(format!("{missing:?} are missing")) }
    })
    .await;
    assert!(exported.contains(r#"casare_api_requests_total{method="POST",endpoint="/api/v1/jobs"} 1"#), "{exported}");
    let documented = documented();
    for (name, kind) in exported.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' ')) {
        assert_eq!(documented.get(name).map(String::as_str), Some(kind), "{name} in {REFERENCE}");
    }

    let scraped = cluster.root().join("metrics.txt");
    fs::write(&scraped, exported).expect("the directory is writable");
    let checked = promtool(&["check", "metrics"], File::open(scraped).expect("it exists").into());
    let is_known = |line: &str| UNCONVENTIONAL.iter().any(|name| line.starts_with(name));
    assert!(checked.stderr.lines().all(is_known), "{}", checked.stderr);
    prometheus.until_result("count(up == 1) == 2").await;
    for query in &queries {
        prometheus.until_result(query).await;
    }
    until("all rules to be evaluated", BOUND, || async {
        let data = prometheus.data("rules").await?;
        let groups = data["groups"].as_array().into_iter().flatten();
        let loaded = groups.filter_map(|group| group["rules"].as_array()).flatten();
        (loaded.filter(|rule| rule["health"] == "ok").count() == rules.len()).then_some(()).ok_or(data.to_string())
    })
    .await;
}
