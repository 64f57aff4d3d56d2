//! Browser sessions on robots: they end with their job, and a job survives the death of its robot.

use std::collections::BTreeSet;

use serde_json::json;

use super::site::Site;
use super::{require_server, workflow};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{output_of, submit, until_assigned, until_state};
use crate::harness::node::Machine;
use crate::harness::processes::{programs_below, until_gone};
use crate::harness::tool::{Operator, text};
use crate::operator::needs::require;

/// The contacts in the spreadsheet of the example.
pub(super) const CONTACTS: [&str; 3] = [
    "Ada Example ada@example.com Ireland",
    "Jürgen Muster juergen@example.com Germany",
    "Lin O'Test lin@example.com Japan",
];

/// A fleet whose browsers reach only this machine.
async fn robots(name: &str, count: usize) -> Cluster {
    let browser =
        concat!("FLEET_BROWSER=", env!("CARGO_MANIFEST_DIR"), "/crates/bin/fleet-tools/tests/browser/chromium.sh");
    let machine = Machine { launcher: vec!["env".to_owned(), browser.to_owned()], ..Machine::LOOPBACK };
    let mut cluster = Cluster::new(name, 2);
    for _ in 0..count {
        cluster.add_node_at(machine.clone(), None, &[]).await;
    }
    cluster.wait_for_voters(count).await;
    cluster
}

/// The processes of the robot's effects, which include a browser.
fn browser_of(cluster: &Cluster, robot: usize) -> BTreeSet<u32> {
    let found = programs_below(cluster.nodes[robot].pid());
    let is_renderer = |process: &u32| {
        let line = std::fs::read(format!("/proc/{process}/cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line).contains("--type=renderer")
    };
    assert!(found.iter().any(is_renderer), "no browser among {found:?}");
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs chromium"]
async fn killed_robot_leaves_no_browser_and_job_completes() {
    require("chromium");
    require_server("browser");
    // The third visit loads the form for the second row.
    let (site, mut cluster) = (Site::start(Some(3)).await, robots("robot-kill", 3).await);
    let sheet = cluster.root().join("contacts.xlsx");
    std::fs::copy("docs/examples/robots/contacts.xlsx", &sheet).unwrap();
    let input = json!({"url": site.url, "sheet": sheet}).to_string();
    let submit = ["submit", "docs/examples/robots/fill-form.yaml", "--input", &input];
    let job = text(&Operator::at(cluster.nodes[0].endpoint()).json(&submit).await["jobId"]);
    site.until_hanging().await;
    let robot = cluster.index_of(&until_assigned(&cluster.client(), &job).await);
    let browser = browser_of(&cluster, robot);
    cluster.nodes[robot].kill();
    until_gone(&browser).await;
    assert_eq!(output_of(&cluster.client(), &job).await, json!({"entered": 3}));
    assert_eq!(site.saved(), CONTACTS, "each row once");
    for node in cluster.up() {
        until_gone(&programs_below(cluster.nodes[node].pid())).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium"]
async fn session_lasts_through_a_wait_and_ends_with_its_job() {
    require("chromium");
    require_server("browser");
    let (site, cluster) = (Site::start(None).await, robots("robot-wait", 1).await);
    let tasks = json!([
        {"open": {"call": "browser.open", "with": {"url": site.url}}},
        {"name": {"call": "browser.type", "with": {"label": "Name", "value": "Ada"}}},
        {"ask": {"call": "approval", "with": {"title": "Go on?"}}},
        {"read": {"call": "browser.read", "with": {"label": "Name", "property": "value"}}},
        {"note": {"call": "log", "with": {"message": "the field has ${ .value }"}}},
        {"miss": {"call": "browser.click", "with": {"text": "No such button", "timeoutSeconds": 1}}},
    ]);
    let (client, operator) = (cluster.client(), Operator::at(cluster.nodes[0].endpoint()));
    let job = submit(&client, workflow(&json!({}), &tasks)).await;
    let approval = super::examples::until_approval(&operator).await;
    let browser = browser_of(&cluster, 0);
    operator.must(&["approval", "grant", &approval]).await;
    until_state(&client, &job, "failed").await;
    until_gone(&browser).await;
    assert!(operator.must(&["job", "logs", &job]).await.contains("the field has Ada"));
    let error = &operator.json(&["job", "get", &job]).await["error"];
    assert!(error["instance"] == "/do/5/miss" && text(&error["detail"]).contains("No such button"), "{error}");
    let files = operator.must(&["job", "files", &job]).await;
    assert!(files.contains(".png") && files.contains(".txt"), "{files}");
}
