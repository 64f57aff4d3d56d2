//! The scenarios of the language on a fleet of real nodes: all at the same time, each as its own job; then again while
//! every node is killed during its jobs.
//!
//! `crates/language/workflow/tests/machine_suite/conformance.rs` runs the same scenarios in process.

mod expressions;
mod fleet;
mod names;
mod stub;

use std::path::Path;
use std::time::Duration;

use crate::harness::seed::{Random, seed_or, sized};
use crate::harness::wait::until;
use crate::kit::feature::{IN_PROCESS, Scenario, own_features, read_folder};
use fleet::{Fleet, Run};
use stub::Stub;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Plain `cargo test` runs one of this many scenarios.
const ONE_OF: usize = 13;

/// Fails if a run does not match its scenario.
fn judge_all(what: &str, runs: &[Run<'_>]) {
    let failed: Vec<String> = runs.iter().filter_map(|run| Some(run.failure.as_ref()?.clone())).collect();
    println!("{what}: {} of {} passed", runs.len() - failed.len(), runs.len());
    assert!(failed.is_empty(), "{what}: {} of {} failed:\n{}", failed.len(), runs.len(), failed.join("\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs every scenario, and kills nodes"]
async fn scenarios_pass_on_a_fleet_with_killed_robots() {
    let scenarios = own_features().into_iter().filter(|scenario| !scenario.needs_a_program());
    run_on_a_fleet(scenarios, sized(ONE_OF, 1, 1)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3 and node"]
async fn scripts_pass_on_a_fleet_with_killed_robots() {
    run_on_a_fleet(own_features().into_iter().filter(Scenario::needs_a_program), 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_CTK_DIR"]
async fn official_kit_passes_on_a_fleet_with_killed_robots() {
    let folder = std::env::var("FLEET_CTK_DIR").expect("FLEET_CTK_DIR names the folder of the kit");
    run_on_a_fleet(read_folder(Path::new(&folder)).into_iter(), 1).await;
}

/// Runs one of `one_of` scenarios, of those that can run on a fleet.
async fn run_on_a_fleet(scenarios: impl Iterator<Item = Scenario>, one_of: usize) {
    let scenarios: Vec<_> = scenarios.filter(|scenario| !scenario.has(IN_PROCESS)).step_by(one_of).collect();
    assert!(!scenarios.is_empty(), "there is no scenario");
    let mut fleet = Fleet::start(&scenarios).await;
    let plain = fleet.run_all(&scenarios).await;
    judge_all("on a fleet", &plain);

    let mut random = Random::new(seed_or(None));
    let killed = fleet.run_all_with_kills(&plain, &mut random).await;
    judge_all("with killed robots", &killed);
}

/// Sends a GET request over a new connection and returns the complete response.
async fn get(uri: String) -> String {
    let place = uri.strip_prefix("http://").expect("an address");
    let (authority, path) = place.split_once('/').expect("a path");
    let mut stream = TcpStream::connect(authority).await.expect("the stub listens");
    let request = format!("GET /{path} HTTP/1.1\r\nHost: {authority}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.expect("the stub reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("the stub responds");
    response
}

#[tokio::test]
async fn stub_responds_and_holds_a_run_at_a_request() {
    let stub = Stub::start().await;
    let address = |path: &str| stub.names(3).outward(&format!("https://service.test{path}"));
    assert!(get(address("/text")).await.ends_with("plain text"));
    stub.hold(3, 1);
    let held = tokio::spawn(get(address("/moved")));
    until("the request to be held", Duration::from_secs(20), || async {
        if stub.is_held(3) { Ok(()) } else { Err(format!("{:?}", stub.paths(3))) }
    })
    .await;
    assert!(stub.release(3), "the run was held");
    let response = held.await.expect("the released request gets a response");
    let names = stub.names(3);
    assert!(names.inward(&response).contains("location: http://service.test/text"), "{response}");
    assert_eq!(stub.paths(3), ["/text", "/moved"]);
}
