//! The files, settings and procedures of the systems that Fleet replaces.

use std::fs;

use serde_json::{Value, json};

use super::backup::{restore_command, run};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, submit, until_state};
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;
use crate::harness::workflows::document;

async fn node_with(name: &str, settings: impl Fn(&str) -> String) -> (Cluster, Operator, u16) {
    let mut cluster = Cluster::new(name, 4);
    let config = cluster.write_config(&settings(&cluster.root().display().to_string()));
    cluster.add_node(&["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    operator.until_accepted(&words("queue set default --concurrency 100")).await;
    until_api(port).await;
    (cluster, operator, port)
}

async fn until_logged(operator: &Operator, pattern: &str) -> String {
    until(pattern, JOB_BOUND, || async {
        let lines = operator.must(&["logs", "--grep", pattern]).await;
        if lines.is_empty() { Err("no line".to_owned()) } else { Ok(lines) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn imported_files_work_wherever_a_workflow_does() {
    let settings = concat!("viewer: {workflows-dir: ", env!("CARGO_MANIFEST_DIR"), "/docs/examples}");
    let (_cluster, operator, port) = node_with("imported", |_| settings.to_owned()).await;
    for (name, file, task) in [("casare", "casare/discounts.json", "total"), ("demon", "demon/echo.yaml", "greet")] {
        for line in [
            format!("workflow deploy docs/examples/{file} --trigger schedule --cron @daily"),
            format!("schedule create {name} docs/examples/{file} --cron @daily"),
            format!("trigger create {name}-hook --webhook --auth none --workflow docs/examples/{file}"),
            format!("queue create {name}"),
            format!("queue add {name} --data {{}} --workflow docs/examples/{file}"),
            format!("submit docs/examples/{file} --wait"),
        ] {
            operator.must(&words(&line)).await;
        }
        let page = text(&send(port, "GET", &format!("/ui/workflow?workflowPath={file}"), &[], "").await.1);
        assert!(page.contains(task) && page.contains("completed") && !page.contains("None found"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_of_other_systems_take_effect() {
    let settings = "scheduler: {timezone: Asia/Tokyo}\norchestrator: {token_expiry_hours: 2}\nmax_pattern_size: 2000\n\
                    casare_webhook_url: https://example.com/fleet\n";
    let (cluster, operator, port) = node_with("aliases", |_| settings.to_owned()).await;
    for (flags, zone) in [("a", "Asia/Tokyo"), ("b --timezone UTC", "UTC")] {
        operator.must(&words(&format!("schedule create {flags} docs/examples/hello.yaml --cron @daily"))).await;
        assert_eq!(operator.json(&["schedule", "get", &flags[..1]]).await["zone"], zone);
    }
    let hook = operator.must(&words("trigger create hook --webhook --auth none")).await;
    assert!(hook.contains("https://example.com/fleet/hooks/hook"), "{hook}");
    let large = document("large", &json!([{ "a": { "set": { "text": "x".repeat(2_000) } } }]));
    for line in ["submit -", "workflow deploy -"] {
        let refused = operator.run_with(&words(line), &large).await;
        assert!(refused.stderr.contains("at most 2000"), "{refused:?}");
    }
    let password = text(&operator.json(&words("user create ann --role viewer")).await["password"]);
    let request = fleet_protocol::pb::v1::LogInRequest { user: "ann".to_owned(), password, ..Default::default() };
    let log_in = fleet_protocol::pb::v1::fleet_client::FleetClient::log_in;
    let session = cluster.client().call(log_in, request).await.expect("the password is right");
    let left = session.expires_ms - fleet_core::Clock::now(&fleet_core::SystemClock).0;
    assert_eq!(left.div_ceil(3_600_000), 2);

    let health = send(port, "GET", "/health?words=levels", &[], "").await.1;
    assert_eq!((&health["checks"]["store"]["status"], &health["database"]), (&json!("healthy"), &json!("connected")));
    assert_eq!(send(port, "GET", "/health", &[], "").await.1["checks"]["store"]["status"], "ok");
    let (status, unknown) = send(port, "GET", "/api/nothing", &[], "").await;
    assert!(status == 404 && unknown.to_string().contains("this path does not exist"), "{unknown}");
    assert!(
        operator.run(&words("checklist production")).await.stdout.contains("node.http-rate is 60000 (the default)")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn robot_of_an_orchestrator_founds_no_fleet() {
    let mut cluster = Cluster::new_secured("robot-yaml", 1);
    let config = cluster.write_config("robot: {max_concurrent_jobs: 3}\norchestrator: {url: 'https://o.example'}\n");
    let index = cluster.prepare_node(None);
    cluster.nodes[index].start("start", &["--config".to_owned(), config]);
    assert_eq!(cluster.nodes[index].exit_code(START_BOUND).await, Some(2));
    assert!(cluster.nodes[index].log().contains("fleet.seeds"), "{}", cluster.nodes[index].log());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_has_failed_jobs_and_on_request_more() {
    let (cluster, operator, port) = node_with("log-lines", |_| "log: {level: warn}".to_owned()).await;
    let fail = async |kind: &str| {
        let error =
            json!({ "type": format!("https://example.com/{kind}"), "status": 500, "detail": "the bank is closed" });
        let job =
            submit(&cluster.client(), document("pay", &json!([{ "send": { "raise": { "error": error } } }]))).await;
        until_state(&cluster.client(), &job, "failed").await;
        until_logged(&operator, &format!("job failed.*{job}")).await
    };
    let line = fail("closed").await;
    assert!(["test/pay", "/do/0/send", "the bank is closed"].iter().all(|part| line.contains(part)), "{line}");
    assert_eq!(operator.must(&words("logs --grep Performance:|path=")).await, "");

    cluster.write_config("log: {level: warn, access: true, performance: true}");
    operator.must(&words("config reload")).await;
    until("a line for a request", JOB_BOUND, || async {
        send(port, "GET", "/api/v1/jobs?reference=hunter2", &[], "").await;
        let lines = operator.must(&words("logs --grep path=/api/v1/jobs.status=200.*client=127.0.0.1")).await;
        if lines.is_empty() || lines.contains("hunter2") { Err(lines) } else { Ok(()) }
    })
    .await;
    for kind in ["late", "closed"] {
        fail(kind).await;
    }
    until_logged(&operator, "Performance: test/pay.* took").await;
    operator.must(&words("queue create again --retries 1 --retry-delay 1h --retry-from beginning")).await;
    let call = json!([{ "ask": { "call": "http", "with": { "method": "get", "endpoint": format!("http://127.0.0.1:{}/", crate::harness::cluster::free_port()) } } }]);
    assert_eq!(operator.run_with(&words("submit - --queue again"), &document("ask", &call)).await.code, Some(0));
    until_logged(&operator, "attempt failed.*task=/do/0/ask robot=node-1 attempt=1 error_type=communication").await;
    let counted = operator.json(&words("logs stats")).await;
    let counts: Vec<Value> =
        (0..2).map(|at| json!([counted["groups"][at]["name"], counted["groups"][at]["count"]])).collect();
    assert_eq!(counts, [json!(["job failed: closed", 2]), json!(["job failed: late", 1])]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_rules_and_logs_come_back_alone() {
    let rules = |limit: u32| {
        format!("groups: [{{name: own, rules: [{{alert: Deep, expr: casare_jobs_queue_depth > {limit}}}]}}]\n")
    };
    let settings = |root: &str| {
        fs::write(format!("{root}/rules.yml"), rules(5)).expect("the folder is writable");
        format!(
            "alerts: {{rules: [{root}/rules.yml]}}\nbackup: {{to: {root}/backups, encrypt: false, include: [rules, logs]}}\n"
        )
    };
    let (cluster, operator, _) = node_with("partial-restore", settings).await;
    fs::write(cluster.root().join("rules.yml"), rules(6)).expect("the folder is writable");
    assert!(operator.must(&words("config reload")).await.contains("Deep changed"));
    until_logged(&operator, "configuration reloaded").await;
    operator.must(&words("backup create")).await;
    operator.must(&words("backup verify")).await;
    assert_eq!(operator.must(&words("logs --grep starting.an.election")).await, "");

    let [backups, target] = ["backups", "back"].map(|name| cluster.root().join(name).display().to_string());
    let restore = || run(restore_command(&cluster.nodes[0], &[&backups, "--files-to", &target]));
    assert_eq!(restore().await.code, Some(0));
    let read = |name: &str| fs::read_to_string(format!("{target}/{name}")).expect("it was restored");
    assert!(
        read("fleetd.yaml").contains("rules.yml") && read("logs/application.log").contains("configuration reloaded")
    );
    assert_eq!(read("rules/rules.yml"), rules(6));
    assert_eq!(restore().await.code, Some(1), "it replaces no file");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_stops_on_request_unless_its_vote_is_needed() {
    let mut cluster = Cluster::start("node-stop", 3, 4).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let [name, second] = [leader, (leader + 1) % 3].map(|index| cluster.nodes[index].name.clone());
    let operator = Operator::at(cluster.nodes[(leader + 2) % 3].endpoint());
    operator.until_accepted(&["node", "drain", &second]).await;
    operator.until_accepted(&words("queue set default --concurrency 100")).await;
    operator.must(&["node", "resume", &second]).await;
    operator.must(&["node", "stop", &name]).await;
    assert_eq!(cluster.nodes[leader].exit_code(START_BOUND).await, Some(0));
    let refused = operator.run(&["node", "stop", &second]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("cannot stop node"), "{refused:?}");

    let entries = operator.must(&words("audit export --from 1h")).await;
    assert!(["node.resume", "node.stop"].iter().all(|action| entries.contains(action)), "{entries}");
    assert_eq!(operator.must(&words("audit export --to 1h")).await, "");
    assert_eq!(operator.run(&words("audit verify")).await.code, Some(4), "one copy is not checked, and none is wrong");
}
