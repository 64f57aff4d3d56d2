//! The web UI in headless Chromium. Each test starts a fleet and runs a script of `tests/browser`, which has the checks.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use fleet_protocol::pb::v1;
use serde_json::{Value, json};
use tokio::process::Command;

use crate::harness::cluster::{Cluster, START_BOUND, free_port};
use crate::harness::node::{TestNode, binary};
use crate::harness::seed::sized;
use crate::harness::tool::{admin, until_api, words};
use crate::harness::wait::until;
use crate::operator::needs::{folder_with, require};
use crate::operator::proxies;

/// Time limit for a script. Its own limit is shorter, and reports what it waited for.
const SCRIPT_BOUND: Duration = Duration::from_secs(325);
const SLOTS: u32 = 8;

fn require_browser() {
    folder_with("playwright-core and axe-core", "FLEET_BROWSER_DIR");
    require("node");
    require("chromium");
}

/// Runs `tests/browser/SCRIPT.mjs`, which must succeed. It receives the addresses of `nodes`, and `facts`.
async fn run<'a>(script: &str, nodes: impl IntoIterator<Item = &'a TestNode>, facts: Value) {
    let mut addresses = Vec::new();
    for node in nodes {
        until_api(node.http_port).await;
        addresses.push(format!("http://{}", node.http_address()));
    }
    let mut node = Command::new("node");
    node.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/browser/{script}.mjs")));
    node.env("FLEET_URLS", addresses.join(",")).env("FLEET_FACTS", facts.to_string());
    let output = tokio::time::timeout(SCRIPT_BOUND, node.stdin(Stdio::null()).kill_on_drop(true).output()).await;
    let output = output.expect("the script ends in time").expect("node starts");
    print!("{}", String::from_utf8_lossy(&output.stdout));
    assert!(output.status.success(), "{script}.mjs failed:\n{}", String::from_utf8_lossy(&output.stderr));
}

/// Runs `script` on a new development fleet of `nodes` nodes. The script may write files for the workflow viewer and the form
/// renderer to the directory `documents`.
async fn run_on_fleet(script: &str, nodes: usize, mut facts: Value) {
    require_browser();
    let mut cluster = Cluster::new(&format!("browser-{script}"), SLOTS);
    let documents = cluster.root().join("documents");
    std::fs::create_dir(&documents).expect("the directory is writable");
    let config = json!({ "viewer": { "workflows-dir": documents, "schemas-dir": documents } });
    let config = cluster.write_config(&config.to_string());
    for _ in 0..nodes {
        cluster.add_node(&["--config", &config]).await;
    }
    facts["documents"] = json!(documents);
    run(script, &cluster.nodes, facts).await;
}

/// Waits until the node at `index` is connected to the only other site.
async fn until_connected(cluster: &Cluster, index: usize) {
    let client = cluster.client_of(&[index]);
    until("the link between the sites", START_BOUND, || async {
        let sites = client.list_sites(v1::ListSitesRequest {}).await.map_err(|error| error.to_string())?.sites;
        let is_connected = sites.len() == 2 && sites.iter().all(|site| site.state == "alive");
        if is_connected { Ok(()) } else { Err(format!("{sites:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: checks many pages; needs chromium, node and playwright-core"]
async fn empty_fleet_leads_to_a_first_job() {
    require_browser();
    // Each view needs a fleet without jobs.
    let mut clusters = Vec::new();
    for _ in 0..sized(1, 4, 4) {
        clusters.push(Cluster::start("browser-first-job", 1, SLOTS).await);
    }
    run("first-job", clusters.iter().flat_map(|cluster| &cluster.nodes), json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium, node and playwright-core"]
async fn operator_reruns_approves_reschedules_and_drains() {
    run_on_fleet("operator", 2, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills in many forms; needs chromium, node and playwright-core"]
async fn newcomer_builds_a_workflow_with_forms_alone() {
    run_on_fleet("authoring", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs chromium, node and playwright-core"]
async fn jobs_are_found_counted_and_shown_truthfully() {
    run_on_fleet("finding", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: adds thousands of jobs; needs chromium, node and playwright-core"]
async fn batch_is_previewed_corrected_added_and_watched() {
    run_on_fleet("batch", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium, node and playwright-core"]
async fn failed_rows_are_downloaded_corrected_and_added_again() {
    run_on_fleet("failed-rows", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium, node and playwright-core"]
async fn pages_about_work_fit_and_are_accessible() {
    run_on_fleet("busy", 2, json!({ "half": "work" })).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: visits many pages; needs chromium, node and playwright-core"]
async fn pages_for_management_fit_and_are_accessible() {
    run_on_fleet("busy", 2, json!({ "half": "management" })).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: checks many pages; needs chromium, node and playwright-core"]
async fn pages_with_failures_fit_and_are_accessible() {
    run_on_fleet("failed", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: disconnects a site; needs chromium, node and playwright-core"]
async fn disconnected_site_is_shown_from_both_sides() {
    require_browser();
    let mut cluster = Cluster::start("browser-sites", 1, SLOTS).await;
    let plant = cluster.add_node(&["--site", "plant"]).await;
    until_connected(&cluster, plant).await;
    cluster.nodes[0].kill();
    run("disconnected", [&cluster.nodes[plant]], json!({ "own": "plant", "other": "default" })).await;
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    until_connected(&cluster, 0).await;
    cluster.nodes[plant].kill();
    run("disconnected", [&cluster.nodes[0]], json!({ "own": "default", "other": "plant" })).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: visits many pages; needs chromium, node and playwright-core"]
async fn user_text_never_becomes_markup() {
    run_on_fleet("user-text", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs chromium, node and playwright-core"]
async fn pages_work_by_keyboard_and_without_scripts() {
    run_on_fleet("basics", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs chromium, node and playwright-core"]
async fn job_page_keeps_attempts_and_stays_small() {
    run_on_fleet("history", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium, node and playwright-core"]
async fn password_and_link_lead_to_working_forms() {
    require_browser();
    let cluster = Cluster::start_secured("browser-sign-in", 1, SLOTS).await;
    let (endpoint, credential) = (cluster.nodes[0].endpoint(), cluster.credential_file());
    let fleetctl = json!([binary("fleetctl"), "--endpoint", endpoint, "--credential", credential]);
    run("sign-in", &cluster.nodes, json!({ "fleetctl": fleetctl })).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: visits all sections; needs nginx, chromium, node and playwright-core"]
async fn pages_stay_in_the_sub_path_of_a_proxy() {
    require_browser();
    let (cluster, port) = (proxies::start_node("browser-sub-path", json!({})).await, free_port());
    // As in the settings of CasareRPA, `Host` has no port, and only `X-Real-IP` names the client.
    let server = format!(
        "server {{ listen 127.0.0.1:{port}; location / {{ return 404; }} location /fleet/ {{ proxy_pass http://{}/; \
         proxy_set_header Host $host; proxy_set_header X-Real-IP $remote_addr; proxy_set_header X-Forwarded-Prefix /fleet; }} }}",
        cluster.nodes[0].http_address()
    );
    let _nginx = proxies::start_nginx(&cluster, &server, port).await;
    let user = admin(&cluster, 0).json(&words("user create ann --role admin")).await;
    run("sub-path", &cluster.nodes, json!({ "url": format!("http://127.0.0.1:{port}"), "password": user["password"] }))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: uses the whole designer; needs chromium, node and playwright-core"]
async fn designer_creates_runs_and_deploys_a_workflow() {
    run_on_fleet("designer", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3, chromium, node and playwright-core"]
async fn code_is_shown_with_its_steps_traces_and_source() {
    require_browser();
    let cluster = Cluster::start("browser-code", 1, SLOTS).await;
    let fleetctl = json!([binary("fleetctl"), "--endpoint", cluster.nodes[0].endpoint()]);
    run("code", &cluster.nodes, json!({ "fleetctl": fleetctl })).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills in many forms; needs chromium, node and playwright-core"]
async fn morning_report_is_built_with_forms_alone() {
    run_on_fleet("morning-report", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium, node and playwright-core"]
async fn each_new_row_sends_one_chat_message() {
    run_on_fleet("new-rows", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: tries every start; needs chromium, node and playwright-core"]
async fn designer_shows_and_updates_every_start() {
    run_on_fleet("starts", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium, node and playwright-core"]
async fn recipe_is_connected_tried_and_deployed() {
    run_on_fleet("recipes", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills in many forms; needs chromium, node and playwright-core"]
async fn payment_waits_for_an_approval_by_chat() {
    run_on_fleet("approved-payment", 1, json!({})).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: fills in many forms; needs chromium, node and playwright-core"]
async fn uploaded_invoice_becomes_a_row() {
    run_on_fleet("invoice-form", 1, json!({})).await;
}
