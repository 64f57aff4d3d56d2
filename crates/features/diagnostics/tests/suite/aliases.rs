//! The keys and variables of other systems.

use fleet_diagnostics::config::Document;
use serde_json::json;

use crate::{lookup, parse, shown};

fn complete(text: &str, variables: &[(&str, &str)], is_dev: bool) -> Document {
    let mut document = parse(text, variables);
    document.add_variables(&lookup(variables), is_dev);
    assert_eq!(document.problems, [""; 0]);
    document
}

#[test]
fn orchestrator_file_becomes_keys_of_fleet() {
    let text = "orchestrator:\n  host: 127.0.0.1\n  port: 8080\n  workers: 4\n  secret_key: ${UNSET}\n  \
                rate_limit: {requests_per_minute: 100, burst: 20}\ndatabase: {url: '${DATABASE_URL}', pool_size: 20}\n\
                queue: {max_retries: 3}\nscheduler: {timezone: UTC}\nlogging: {level: WARNING, format: json}\n";
    let document = complete(text, &[], false);
    let expected = json!({
        "log": { "format": "json", "level": "warn" },
        "schedules": { "zone": "UTC" },
        "node": { "http": "127.0.0.1:8080", "http-rate": 100 },
        "robot": { "slots": 4 },
    });
    assert_eq!(document.to_value(), expected);
    assert_eq!(shown(&document, "robot.slots").1, "f.yaml:4 (orchestrator.workers)");
    assert_eq!(document.warnings.len(), 4, "{:?}", document.warnings);
    assert!(
        document.warnings[0].starts_with("f.yaml:7: database is ignored: each node has"),
        "{:?}",
        document.warnings
    );
}

#[test]
fn log_handlers_become_outputs() {
    let text = "logging:\n  handlers:\n  - {type: file, path: /var/log/casare/app.log, format: json}\n  \
                - {type: stdout, format: json}\n  - {type: http, url: 'https://logs.example/in', format: json}\n  \
                - {type: syslog, facility: x}\n";
    let document = complete(text, &[("LOG_TO_CONSOLE", "0")], false);
    let http = json!({ "url": "https://logs.example/in" });
    let log =
        json!({ "console": "false", "dir": "/var/log/casare", "format": "json", "http": http, "stream": "stdout" });
    assert_eq!(document.to_value(), json!({ "log": log }));
    assert!(document.warnings[1].contains("Fleet writes application.log"), "{:?}", document.warnings);
    let alone = complete(text.strip_prefix("logging:\n").unwrap(), &[("LOG_TO_CONSOLE", "0")], false);
    assert_eq!(alone.to_value(), document.to_value(), "the handlers may be a file of their own");
    assert_eq!(
        document.warnings[2],
        "f.yaml:6: logging.handlers.syslog.facility is ignored: Fleet has no such setting"
    );
}

#[test]
fn limits_addresses_and_names_become_keys_of_fleet() {
    let text = "app: {name: shop, environment: staging}\nbrowser: {headless: false, timeout: 5000}\n";
    let variables =
        [("CACHE_SIZE", "100"), ("MAX_PATTERN_SIZE", "1000000"), ("CASARE_API_URL", "https://a.example:8443/x")];
    let mut document = complete(text, &variables, false);
    let expected = json!({
        "log": { "service": "shop" },
        "node": { "public-url": "https://a.example:8443/x" },
        "robot": { "browser": { "headless": "false", "timeout-ms": 5000 } },
        "store": { "cache-bytes": 100 << 20 },
        "workflows": { "file-bytes": 1_000_000 },
    });
    assert_eq!((document.to_value(), document.warnings.len()), (expected, 0));
    for (variables, name) in [([].as_slice(), "staging"), (&[("ENVIRONMENT", "test")], "test")] {
        let selected = fleet_diagnostics::config::Environment::select(&lookup(variables), &mut document).unwrap();
        assert!(selected.name == name && !selected.is_own());
    }
}

#[test]
fn wrong_alias_in_a_file_is_an_error() {
    let problems = parse("robot:\n  max_concurrent_jobs: many\n", &[]).problems;
    assert_eq!(problems, ["f.yaml:2: robot.max_concurrent_jobs: expected a whole number from 1 to 4096"]);
}

#[test]
fn foreign_variables_never_fail_or_override_a_file() {
    let odd = [
        ("DEBUG", "express:*"),
        ("LOG_LEVEL", "verbose"),
        ("CACHE_SIZE", "1000000"),
        ("CASARE_WEBHOOK_URL", "http://localhost:8000"),
        ("CASARE_API_URL", "https://ada:canary@a.example"),
        ("ORCHESTRATOR_PORT", "tcp://10.0.0.1:8000"),
        ("ORCHESTRATOR_HOST", "orchestrator.example"),
        ("DATABASE_URL", "postgres://ada:canary@db"),
    ];
    let document = complete("", &odd, false);
    assert_eq!((document.to_value(), document.warnings.len()), (json!({}), odd.len()));
    assert!(!document.warnings.concat().contains("canary"));

    let wide = [("ORCHESTRATOR_HOST", "0.0.0.0"), ("ORCHESTRATOR_PORT", "9000"), ("LOG_LEVEL", "ERROR")];
    let set = complete("node: {http: '127.0.0.1:8000'}\nlog: {level: warn}", &wide, false);
    assert_eq!(set.to_value(), json!({ "log": { "level": "warn" }, "node": { "http": "127.0.0.1:8000" } }));
    let unset = complete("", &wide, false);
    assert_eq!(unset.to_value(), json!({ "log": { "level": "error" }, "node": { "http": "0.0.0.0:9000" } }));
    assert_eq!(complete("", &wide, true).to_value()["node"]["http"], "127.0.0.1:9000");
}
