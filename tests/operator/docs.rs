//! The examples in the documentation of the HTTP API work as printed.

use std::fs;
use std::process::Command;

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, Output, text};
use crate::operator::needs::require;

/// The text of `docs/guides/http-api.md`.
fn page() -> String {
    fs::read_to_string("docs/guides/http-api.md").expect("the page exists")
}

/// The blocks of code in `language`.
pub(super) fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let start = format!("```{language}\n");
    page.split(start.as_str()).skip(1).filter_map(|rest| rest.split("```").next()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl, jq and python3"]
async fn commands_in_the_documentation_work() {
    require("curl");
    require("jq");
    let cluster = Cluster::start("op-docs", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["queue", "create", "orders"]).await;
    // Errors of the API end the script.
    fs::write(cluster.root().join(".curlrc"), "fail-with-body\nsilent\nshow-error\nmax-time = 60\n").expect("written");
    let page = page();
    let commands = blocks(&page, "console").into_iter().flat_map(str::lines).filter_map(|line| line.strip_prefix("$ "));
    let mut script = "set -euo pipefail\n".to_owned();
    for command in commands {
        // The id of the last job takes the place of the one in the text.
        let command = command.replace("8000", &cluster.nodes[0].http_port.to_string()).replace("019b3c2e-…", "$job");
        let is_submission = command.contains("$api/jobs") && command.contains("-d ");
        let line = if is_submission { format!("job=$({command} | jq -r .jobId)\n") } else { format!("{command}\n") };
        script.push_str(&line);
    }
    let run = Command::new("bash").args(["-c", &script]).env("CURL_HOME", cluster.root()).output();
    let run = Output::from(run.expect("bash can be started"));
    assert_eq!(run.code, Some(0), "{script}\n{run:?}");
    for part in ["examples/hello", "Hello, Ada!", "event: job"] {
        assert!(run.stdout.contains(part), "{part}: {}", run.stdout);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn program_in_the_documentation_works() {
    let cluster = Cluster::start_secured("op-docs-python", 1, 4).await;
    let (endpoint, credential) = (cluster.nodes[0].endpoint(), cluster.credential_file());
    let admin = Operator::at(endpoint.clone()).with_credential(credential.clone());
    let key = text(&admin.json(&["key", "create", "docs", "--role", "viewer"]).await["key"]);
    let page = page();
    let (host, port) = endpoint.rsplit_once(':').expect("an address");
    let program = blocks(&page, "python")[0].replace("\"node-1\", 7000", &format!("\"{host}\", {port}"));
    let folder = credential.parent().expect("it is in a folder");
    let run = Command::new("python3").args(["-c", &program]).env("FLEET_API_KEY", key).current_dir(folder).output();
    let run = Output::from(run.expect("python3 can be started"));
    assert_eq!((run.code, run.stdout.trim()), (Some(0), "[]"), "{run:?}");
}
