//! Configuration, checklists, support bundles and `bootstrap`.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::diagnostics_client::DiagnosticsClient;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::node::Machine;
use crate::harness::tool::{Operator, Output, text};
use crate::harness::wait::until;
use crate::harness::{raw, workflows};

const BOUND: Duration = Duration::from_secs(90);
const CANARY: &str = "canary-5d1f";

/// The member of the list `list` whose `member` is `name`.
fn find<'a>(output: &'a Value, list: &str, member: &str, name: &str) -> &'a Value {
    let found = output[list].as_array().and_then(|items| items.iter().find(|item| item[member] == name));
    found.unwrap_or_else(|| panic!("{name} is missing in {output:#}"))
}

/// Starts a node with a file of its own.
async fn add_node(cluster: &mut Cluster, content: &str) -> String {
    let file = cluster.root().join(format!("config-{}.yaml", cluster.nodes.len())).display().to_string();
    fs::write(&file, content).expect("the directory is writable");
    cluster.add_node(&["--config", &file]).await;
    file
}

fn lint(path: &Path, variables: &[(&str, &str)]) -> Output {
    // No node runs.
    let mut command = Operator::at("127.0.0.1:1".to_owned()).command(&["config", "lint", "-o", "json"]);
    Output::from(command.arg(path).envs(variables.iter().copied()).output().expect("fleetctl can be started"))
}

/// The requests per minute that the HTTP API of the first node allows.
async fn rate_limit(cluster: &Cluster) -> String {
    let request = raw::local_request("GET", "/api/v1/status", &[], "");
    let response = raw::tcp(cluster.nodes[0].http_port, &request).await.expect("the node responds");
    let response = String::from_utf8_lossy(&response).into_owned();
    response.lines().find_map(|line| line.strip_prefix("x-ratelimit-limit: ")).unwrap_or(&response).to_owned()
}

#[test]
fn lint_lists_all_errors_of_all_layers_without_a_fleet() {
    let cluster = Cluster::new("lint", 1);
    let file = cluster.root().join("fleetd.yaml");
    fs::write(&file, "\u{feff}node:\r\n  nmae: a\r\n  listen: nowhere\r\nlog: {level: loud}\r\n").expect("written");
    fs::write(cluster.root().join("staging.json"), "{\n\"robot\": {\"slots\": 0}\n}").expect("written");
    let report = lint(&file, &[("FLEET_ENV", "staging")]).json(2);
    for part in [
        "fleetd.yaml:2: node.nmae: unknown key; did you mean `node.name`?",
        "fleetd.yaml:3: node.listen: `nowhere` is not address:port",
        "fleetd.yaml:4: log.level: ",
        "staging.json:2: robot.slots: expected a whole number",
    ] {
        assert!(report["problems"].to_string().contains(part), "{part} is missing in {report:#}");
    }
    assert_eq!(lint(Path::new("config/fleetd.yaml"), &[]).json(0)["warnings"], json!([]));

    let directory = cluster.root().join("casare");
    fs::create_dir(&directory).expect("created");
    let settings = "app: {name: casare-rpa, environment: production, debug: false}\n\
                    logging: {level: INFO, format: json, path: /var/log/casare-rpa}\ndatabase: {pool_size: 10}\n";
    let robot = "robot: {name: robot-001, tags: [production], max_concurrent_jobs: 3}\nbrowser: {headless: true}\n\
                 orchestrator: {url: 'https://o.example', api_key: '${ROBOT_API_KEY}', heartbeat_interval: 30}\n";
    fs::write(directory.join("settings.yaml"), settings).expect("written");
    fs::write(directory.join("robot.yaml"), robot).expect("written");
    let report = lint(&directory, &[]).json(0);
    assert!(report["warnings"].to_string().contains("robot.yaml:3: orchestrator.url is ignored: "), "{report:#}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_and_variables_of_other_programs_do_no_harm() {
    let mut cluster = Cluster::new("foreign", 1);
    let file = cluster.write_config("stop: {grace-ms: 1}\n");
    let layer = cluster.root().join("production.yaml");
    fs::write(&layer, "replicas: 3\nstop: {grace-ms: 2}\n").expect("written");
    let launcher = ["env", "ENVIRONMENT=production", "DEBUG=*", "LOG_DIR=/dev/null/logs"].map(str::to_owned).to_vec();
    cluster.add_node_at(Machine { launcher, ..Machine::LOOPBACK }, None, &["--config", &file]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let shown = operator.json(&["config", "show", "stop"]).await;
    assert_eq!(shown["settings"][0]["value"], 1);
    assert!(shown["warnings"].to_string().contains("production.yaml is ignored"), "{shown:#}");
    until("doctor to report the log files", BOUND, || async {
        let doctor = operator.run(&["doctor"]).await.stdout;
        if doctor.contains("failing: file") { Ok(()) } else { Err(doctor) }
    })
    .await;

    fs::write(&layer, "node: {http-rate: 1}\nlog: {backups: 2}\n").expect("written");
    let applied = json!([{ "key": "log.backups", "from": 5, "to": 2, "reloadable": true }]);
    assert_eq!(operator.json(&["config", "reload"]).await["nodes"][0]["changes"], applied);
    fs::write(&layer, "log: {backups: many}\n").expect("written");
    assert_eq!(operator.run(&["config", "reload"]).await.code, Some(1), "a file in use is not skipped");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reload_applies_valid_changes_and_nothing_else() {
    let mut cluster = Cluster::new("reload", 4);
    let file = add_node(&mut cluster, "node: {http-rate: 9000}\n").await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.json(&["bootstrap"]).await;
    let check = async || {
        let doctor = operator.run(&["doctor", "-o", "json"]).await;
        let doctor: Value = serde_json::from_str(&doctor.stdout).expect("doctor prints JSON");
        let check = find(&doctor, "checks", "name", "configuration");
        format!("{}: {}", text(&check["result"]), text(&check["detail"]))
    };
    assert!(check().await.starts_with("ok"));
    assert_eq!(rate_limit(&cluster).await, "9000");

    fs::write(&file, "node: {http-rate: 8000}\nrobto: {}\n").expect("written");
    let refused = operator.run(&["config", "reload", "-o", "json"]).await.json(1);
    assert!(text(&refused["nodes"][0]["problems"][0]).ends_with(":2: robto: unknown key; did you mean `robot`?"));
    assert_eq!(rate_limit(&cluster).await, "9000");
    assert!(check().await.starts_with("warn: the file has become invalid"));

    // The flag overrides `robot.slots`, so that is no change.
    fs::write(&file, "node: {http-rate: 8000}\nstop: {grace-ms: 5}\nrobot: {slots: 1}\n").expect("written");
    let rate = json!({ "key": "node.http-rate", "from": 9000, "to": 8000, "reloadable": true });
    let grace = json!({ "key": "stop.grace-ms", "from": 300_000, "to": 5, "reloadable": false });
    assert_eq!(operator.json(&["config", "reload"]).await["nodes"][0]["changes"], json!([rate, grace]));
    assert_eq!(rate_limit(&cluster).await, "8000");
    assert_eq!(check().await, "warn: changes need a restart: stop.grace-ms");
    let shown = operator.json(&["config", "show"]).await;
    for (key, value, origin) in [
        ("node.http-rate", 8000, format!("{file}:1")),
        ("stop.grace-ms", 300_000, "default".to_owned()),
        ("robot.slots", 4, "--slots or FLEET_SLOTS".to_owned()),
    ] {
        let entry = find(&shown, "settings", "key", key);
        assert_eq!((&entry["value"], text(&entry["origin"])), (&json!(value), origin), "{key}");
    }

    fs::write(&file, "node: {http-rate: 7000}\n").expect("written");
    let pid = Pid::from_raw(cluster.nodes[0].pid().try_into().expect("a process id")).expect("it is positive");
    kill_process(pid, Signal::HUP).expect("the node runs");
    until("the signal to apply the file", BOUND, || async {
        let (limit, log) = (rate_limit(&cluster).await, cluster.nodes[0].log());
        let is_logged = log.lines().any(|line| line.contains("setting changed") && line.contains("7000"));
        if limit == "7000" && is_logged { Ok(()) } else { Err(limit) }
    })
    .await;
    assert!(check().await.starts_with("ok"));
}

/// The names and the contents of the files in a new support bundle, and the report of the command.
async fn bundle(cluster: &Cluster, operator: &Operator) -> (String, String, Value) {
    let file = cluster.root().join("bundle.tar.gz").display().to_string();
    let report = operator.json(&["support-bundle", "-f", &file]).await;
    let tar = |mode: &str| Output::from(Command::new("tar").args([mode, &file]).output().expect("tar is installed"));
    (tar("-tzf").stdout, tar("-xzOf").stdout, report)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_are_compared_and_bundled_without_secrets() {
    let mut cluster = Cluster::new("bundle", 2);
    for (password, days) in [("a", 30), ("a", 30), ("b", 40)] {
        let proxy = format!("robot: {{proxy: 'http://ada:{CANARY}{password}@127.0.0.1:1'}}");
        add_node(&mut cluster, &format!("{proxy}\njobs: {{keep-days: {days}}}\n")).await;
    }
    cluster.wait_for_voters(3).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let diff = operator.json(&["config", "diff"]).await;
    let hidden = |nodes: &[&str]| json!({ "value": "http://(hidden)@127.0.0.1:1", "nodes": nodes });
    let proxies = json!([hidden(&["node-1", "node-2"]), hidden(&["node-3"])]);
    assert_eq!(find(&diff, "differences", "key", "robot.proxy")["variants"], proxies);
    assert_eq!(operator.json(&["config", "diff", "node-1", "node-2"]).await["differences"], json!([]));
    assert!(operator.run(&["doctor"]).await.stdout.contains("nodes differ in jobs.keep-days"));
    let request = v1::GetConfigRequest { node: "node-3".to_owned() };
    let config = cluster.client_of(&[0]).call(DiagnosticsClient::get_config, request).await;
    assert!(config.expect("it responds").settings.iter().all(|entry| entry.digest.is_empty()));

    let error =
        json!({ "type": "https://example.com/refused", "status": 400, "title": "${ .text }", "detail": "${ .text }" });
    let tasks = [json!({ "set": { "said": "${ .text }" } }), json!({ "raise": { "error": error } })];
    let input = json!({ "text": CANARY }).to_string();
    for task in tasks {
        let workflow = workflows::document("echo", &json!([{ "echo": task }]));
        let ended = operator.run_with(&["submit", "-", "--wait", "-o", "json", "--input", &input], &workflow).await;
        assert!(ended.stdout.contains(CANARY), "{ended:?}");
    }
    let (names, contents, report) = bundle(&cluster, &operator).await;
    assert_eq!(report["missing"], json!([]));
    for name in ["alerts.json", "doctor.json", "node-3/config.json", "node-2/metrics.txt", "node-1/log.jsonl"] {
        assert!(names.contains(name), "{name} is missing in {names}");
    }
    assert!(contents.contains("robot.proxy") && !contents.contains(CANARY));

    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    let (names, _, report) = bundle(&cluster, &operator).await;
    assert!(names.contains("node-1/config.json") && names.contains("status.json"), "{names}");
    assert!(text(&find(&report, "missing", "name", "nodes/node-2")["reason"]).starts_with("node node-2 "));
    let failed = operator.run(&["bootstrap", "--verify", "--timeout", "1s", "-o", "json"]).await.json(4);
    assert_eq!((&failed["ok"], &failed["phases"][2]["result"]), (&json!(false), &json!("skipped")), "{failed:#}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bootstrap_completes_the_smoke_test_of_a_checklist() {
    let cluster = Cluster::start_secured("bootstrap", 1, 1).await;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let result = async |list: &str, item: &str| {
        let output = operator.run(&["checklist", list, "-o", "json"]).await;
        let checklist: Value = serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        text(&find(&checklist, "checks", "name", item)["result"])
    };
    assert_eq!(result("post-deploy", "smoke test").await, "warn");
    let verified = operator.json(&["bootstrap", "--verify", "--timeout", "2m"]).await;
    for phase in ["ready", "workflow", "event"] {
        assert_eq!(find(&verified, "phases", "phase", phase)["result"], "ok");
    }
    for (list, item, expected) in [
        ("post-deploy", "smoke test", "ok"),
        ("pre-deploy", "certificates", "ok"),
        ("deploy", "monitoring", "manual"),
        ("production", "log aggregation", "warn"),
    ] {
        assert_eq!(result(list, item).await, expected, "{item}");
    }
    let viewer = operator.with_key(&operator.create_key("reader", &["--role", "viewer"]).await);
    assert_eq!(viewer.run(&["config", "reload"]).await.code, Some(5));
    let production = viewer.json(&["checklist", "production"]).await;
    assert_eq!(find(&production, "checks", "name", "API keys")["result"], "manual", "a viewer cannot list keys");
}
