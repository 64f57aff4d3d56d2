//! Requests that cannot be followed as they are written. Each is refused or gets a warning, and nothing else is done instead.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;

use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::raw::http_get;
use crate::harness::tool::{Operator, Output, send, until_api, words};
use crate::harness::wait::until;
use crate::harness::workflows::set_only;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doubtful_arguments_are_refused() {
    let cluster = Cluster::start("op-fallbacks", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["queue", "create", "orders"]).await;
    let mut scheduled: Value = serde_json::from_slice(&set_only()).expect("JSON");
    scheduled["schedule"] = json!({ "cron": "0 0 1 1 *" });
    for (line, code, part) in [
        ("job cancel --queue orders --yes --workflow=", 2, "`--workflow` is empty"),
        ("deadletter discard --queue orders --yes --workflow=", 2, "`--workflow` is empty"),
        ("outbox abandon --yes --site=", 2, "--site"),
        ("outbox abandon --yes --site plnat", 3, "no site `plnat`"),
        ("perf --workflow orders", 2, "NAMESPACE/NAME"),
        ("event publish order.json", 3, "Check the path"),
        ("submit missing.yaml", 3, "Check the path"),
        ("status --credential missing.json", 3, "existing credential with `--credential`"),
        ("schedule create paid - --on {\"one\":", 2, "`--on` is not JSON"),
        ("workflow deploy - --trigger manual", 2, "it has a `schedule`"),
    ] {
        let output = operator.run_with(&words(line), scheduled.to_string().as_bytes()).await;
        assert!(output.code == Some(code) && output.stderr.contains(part), "{line}: {output:?}");
    }
    let folder = cluster.root().join("backups").display().to_string();
    for (variable, part) in [("FLEET_API_KEY", "key"), ("FLEET_BACKUP_PASSPHRASE", "is not UTF-8")] {
        let mut command = operator.command(&["backup", "create", "--to", &folder, "--no-encrypt"]);
        let output: Output = command.env(variable, OsStr::from_bytes(b"caf\xe9")).output().expect("it starts").into();
        assert!(output.code != Some(0) && output.stderr.contains(part), "{variable}: {output:?}");
    }

    let both = json!({ "matchers": ["A"], "durationMs": 1, "until": "2100-01-01T00:00:00Z" }).to_string();
    let refused = send(cluster.nodes[0].http_port, "POST", "/api/v1/alerts/silences", &[], &both).await;
    assert!(refused.0 == 400 && refused.1.to_string().contains("not both"), "{refused:?}");

    let piped = operator.run_with(&words("event publish /dev/stdin -o json"), br#"{"type": "paid"}"#).await;
    assert_eq!(piped.json(0)["type"], "paid");
    assert_eq!(operator.json(&words("event publish sent.json --data 1")).await["type"], "sent.json");
    assert!(operator.run(&words("event list --limit 1")).await.stderr.contains("`--after "));
    assert_eq!(operator.run(&words("event list")).await.stderr, "");

    let create = words("trigger create hook --webhook --auth header --secret -");
    assert_eq!(operator.run_with(&create, "\u{feff}saved-by-notepad-0123\r\n".as_bytes()).await.code, Some(0));
    let headers = [("X-API-Key", "saved-by-notepad-0123")];
    assert_eq!(send(cluster.nodes[0].http_port, "POST", "/hooks/hook", &headers, "{}").await.0, 202);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_body_gets_413_on_every_api() {
    let cluster = Cluster::start("op-oversized", 1, 4).await;
    let (port, body) = (cluster.nodes[0].http_port, " ".repeat(GRPC_MESSAGE_BYTES_MAX + 1));
    until_api(port).await;
    for path in ["/api/v1/jobs", "/mcp", "/api/casare/api/v1/workflows", "/api/v1/rituals/a/runs", "/api/form/submit"] {
        let (status, response) = send(port, "POST", path, &[], &body).await;
        assert!(status == 413 && response.to_string().contains("has more than"), "{path}: {status} {response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreadable_files_are_reported() {
    let mut cluster = Cluster::new("op-unreadable", 4);
    let folder = cluster.root().join("files");
    fs::create_dir(&folder).and_then(|()| fs::write(folder.join("order.json"), "{\"type\": ")).expect("it is writable");
    std::os::unix::fs::symlink("loop.csv", folder.join("loop.csv")).expect("a link");
    let config = cluster.write_config(&json!({ "viewer": { "schemas-dir": folder } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    let directory = folder.display().to_string();
    operator.until_accepted(&["trigger", "create", "new", "--files", &directory, "--pattern", "*.csv"]).await;
    until("the error of the trigger", START_BOUND, || async {
        let trigger = operator.must(&["trigger", "get", "new", "-o", "json"]).await;
        if trigger.contains("loop.csv") { Ok(()) } else { Err(trigger) }
    })
    .await;

    let submitted = send(port, "POST", "/api/form/submit", &[], r#"{"schemaId": "order", "data": {}}"#).await;
    assert!(submitted.0 == 400 && submitted.1.to_string().contains("cannot read the file"), "{submitted:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ignored_settings_are_refused_or_logged() {
    let mut cluster = Cluster::new("op-ignored", 4);
    let config = cluster.write_config("robot: {allow: {http: [example.com]}}\n");
    cluster.add_node(&["--config", &config, "--token", "fleet1.unused"]).await;
    for warning in ["robot.allow is ignored", "the join token is ignored"] {
        assert!(cluster.nodes[0].log().contains(warning), "{}", cluster.nodes[0].log_tail());
    }
    let (_, metrics) = http_get(cluster.nodes[0].http_port, "/metrics").await.expect("the node responds");
    assert!(metrics.contains("fleet_log_output_failing{output=\"console\"} 0"), "{metrics}");

    let (config, index) = (cluster.write_config("backup: {zone: Europe/Atlantis}\n"), cluster.prepare_node(None));
    let node = &mut cluster.nodes[index];
    for (verb, flags, part) in [
        ("join", ["--dev", "--seed", ""], "the seed is empty"),
        ("start", ["--dev", "--config", &config], "backup.zone"),
    ] {
        node.start(verb, &flags.map(str::to_owned));
        assert_eq!(node.exit_code(START_BOUND).await, Some(2), "{}", node.log_tail());
        assert!(node.log().contains(part), "{}", node.log_tail());
    }
}
