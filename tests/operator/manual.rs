//! The pages that teach work as printed.
//!
//! A block that begins with `# NAME.EXTENSION` is saved as that file. In a `console` block, each line after `$ ` is a command,
//! and the lines below it must appear in its output, in order. `…` stands for any text.

use std::fs;
use std::path::Path;

use tokio::process::Command;

use crate::harness::cluster::{Cluster, free_port};
use crate::harness::jobs::JOB_BOUND;
use crate::harness::node::binary;
use crate::harness::tool::{Operator, Output, until_api};
use crate::harness::wait::until;

/// The text with single spaces, because the widths of columns vary.
fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Whether `output` has the `expected` lines.
fn shows(output: &str, expected: &str) -> bool {
    let output = words(output);
    let mut parts = expected.split(['\n', '…']).map(words);
    parts.try_fold(output.as_str(), |rest, part| Some(rest.split_once(&part)?.1)).is_some()
}

/// Runs `command` in `folder`. Its variables stay set for the next one. Only a command that shows an error may fail.
async fn run(cluster: &Cluster, folder: &Path, command: &str, expected: &str) -> Result<(), String> {
    let programs = binary("fleetctl").parent().expect("it is in a folder").display().to_string();
    let script = format!(
        "set -ao pipefail; source .variables; exec 2>&1\n{command}\ncode=$?; export -p >.variables; exit $code"
    );
    let mut shell = Command::new("bash");
    shell.args(["-c", &script]).current_dir(folder).env_clear().env("FLEET_ENDPOINT", cluster.nodes[0].endpoint());
    shell.env("PATH", format!("{programs}:{}", std::env::var("PATH").expect("it is set")));
    let output = Output::from(shell.stdin(std::process::Stdio::null()).output().await.expect("bash can be started"));
    let may_fail = expected.contains("error");
    match (output.code == Some(0) || may_fail) && shows(&output.stdout, expected) {
        true => Ok(()),
        false => Err(format!("$ {command}\nexpected:\n{expected}\ncode {:?}:\n{}", output.code, output.stdout)),
    }
}

/// Follows the page at `path` on a new development fleet.
async fn follow(name: &str, path: &str) {
    let cluster = Cluster::start(name, 1, 4).await;
    Operator::at(cluster.nodes[0].endpoint())
        .until_accepted(&["queue", "set", "default", "--concurrency", "100"])
        .await;
    until_api(cluster.nodes[0].http_port).await;
    let folder = cluster.root().join("reader");
    fs::create_dir(&folder).and_then(|()| fs::write(folder.join(".variables"), "")).expect("the folder is writable");
    let page = fs::read_to_string(path).expect("the page exists");
    let page = page.replace("127.0.0.1:8000", &format!("127.0.0.1:{}", cluster.nodes[0].http_port));
    let (page, mut commands) = (page.replace("8080", &free_port().to_string()), 0);
    for block in page.split("\n```").skip(1).step_by(2) {
        let (language, text) = block.split_once('\n').expect("a block has lines");
        let file = text.lines().next().and_then(|line| line.strip_prefix("# "));
        if let Some(file) = file.filter(|file| file.contains('.') && !file.contains(' ')) {
            fs::write(folder.join(file), format!("{text}\n")).expect("the folder is writable");
        }
        for step in format!("\n{text}").split("\n$ ").skip(1).filter(|_| language == "console") {
            let (command, expected) = step.split_once('\n').unwrap_or((step, ""));
            // A reader is slower than the fleet, so a command that only looks may have to wait.
            match command.split(' ').any(|word| ["get", "list"].contains(&word)) && !command.contains("grant") {
                true => until(command, JOB_BOUND, || run(&cluster, &folder, command, expected)).await,
                false => run(&cluster, &folder, command, expected).await.unwrap_or_else(|why| panic!("{path}: {why}")),
            }
            commands += 1;
        }
    }
    assert!(commands > 0, "{path} has no command");
}

#[test]
fn expected_lines_must_appear_in_order() {
    assert!(shows("job 7   completed\noutput: 1", "job … completed\noutput: 1"));
    assert!(!shows("output: 1\njob 7 completed", "job … completed\noutput: 1") && !shows("output: 1", "output: 2"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readme_works_as_printed() {
    follow("manual-readme", "README.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tutorial_works_as_printed() {
    follow("manual-tutorial", "docs/start/tutorial.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_on_data_flow_works_as_printed() {
    follow("manual-data", "docs/guides/data-flow.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guides_to_graphs_and_contracts_work_as_printed() {
    follow("manual-graphs", "docs/guides/graphs.md").await;
    follow("manual-contracts", "docs/guides/contracts.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snippets_of_tasks_work_as_printed() {
    follow("manual-tasks", "docs/reference/tasks.md").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl and python3"]
async fn guide_to_services_works_as_printed() {
    follow("manual-services", "docs/guides/services.md").await;
}
