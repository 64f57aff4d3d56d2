//! The cost of Fleet's Python processes: their start, their memory, and how many remain for many parked jobs.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::processes::descendants;
use crate::support::http::Connection;
use crate::support::load::Load;
use crate::support::options::Options;
use crate::support::process::proportional_memory;
use crate::support::report::Report;
use crate::support::{megabytes, millis};
use crate::systems::{FLEET_PROGRAM, Kind, PROGRAMS, Setup, Suite, System, deploy};
use crate::{BACKLOG_BOUND, PYTHON_STEPS};

pub(crate) const SETUP: Setup = Setup { suite: Suite::Python, kind: Kind::Fleet };
const COLD_STARTS: usize = 11;
const RUNNING: usize = 32;
const PARKED_DEFAULT: usize = 1_000;
/// How long the process of a parked job may take to exit.
const EXIT_TIME: Duration = Duration::from_secs(1);

/// Prints all figures. Each has a new node.
pub(crate) async fn measure(options: &Options, report: &Report, target: SocketAddr) {
    let slots = SETUP.suite.slots(options);
    cold_start(report, &SETUP.start(target, slots).await).await;
    running(report, &SETUP.start_idle(target, RUNNING).await).await;
    parked(report, &SETUP.start_idle(target, slots).await, options.jobs.unwrap_or(PARKED_DEFAULT)).await;
}

/// Times the first job of new versions. No running process has their code.
async fn cold_start(report: &Report, system: &System) {
    let read = |name: &str| fs::read_to_string(Path::new(PROGRAMS).join(name)).expect("the bench has this program");
    let (mut client, mut times) = (system.connect().await, Vec::new());
    for patch in 1..=COLD_STARTS {
        for name in [FLEET_PROGRAM, "http_step.py"] {
            let text = read(name).replace("1.0.0", &format!("1.0.{patch}"));
            fs::write(system.cluster.root().join(name), text).expect("the folder is the bench's own");
        }
        deploy(&system.cluster, system.cluster.root());
        let (before, began) = (descendants(system.cluster.nodes[0].pid()), Instant::now());
        system.submit(&mut client, PYTHON_STEPS, true).await.expect("the job completes");
        times.push(began.elapsed());
        assert!(!descendants(system.cluster.nodes[0].pid()).is_subset(&before), "the job has no new process");
    }
    report.print_times(&format!("{SETUP}: first job of a process"), &mut times, &[50, 100], 1);
}

/// Fills all slots with jobs whose first call gets no response.
async fn running(report: &Report, system: &System) {
    let silent = TcpListener::bind(("127.0.0.1", 0)).await.expect("loopback has a free port");
    let address = silent.local_addr().expect("a bound listener has an address");
    let job = json!({ "workflow": "bench/steps", "input": { "address": address.to_string(), "steps": 1 } }).to_string();
    let (mut client, before, mut calls) = (system.connect().await, memory(&system.cluster), Vec::new());
    for _ in 0..RUNNING {
        submit(&mut client, &job).await;
        calls.push(timeout(START_BOUND, silent.accept()).await.expect("the job makes its call").expect("it connects"));
    }
    let growth = megabytes(memory(&system.cluster).saturating_sub(before));
    report.print(&format!("{SETUP}: memory per running job"), growth / calls.len() as f64, "MB", 0);
}

async fn parked(report: &Report, system: &System, jobs: usize) {
    let (mut client, load) = (system.connect().await, Load::new(&system.cluster, 1).await);
    let (before, began) = (system.usage(), Instant::now());
    for _ in 0..jobs {
        submit(&mut client, r#"{"workflow":"bench/parked"}"#).await;
    }
    load.until_counted("waiting", jobs as u64, BACKLOG_BOUND).await;
    let rate = jobs as f64 / began.elapsed().as_secs_f64();
    tokio::time::sleep(EXIT_TIME).await;
    let figure = |name: &str, value, unit| report.print(&format!("{SETUP}: parked: {name}"), value, unit, 0);
    figure("jobs", load.count("waiting").await as f64, "");
    figure("processes", descendants(system.cluster.nodes[0].pid()).len() as f64, "");
    figure("memory", megabytes(memory(&system.cluster)), "MB");
    figure("rate", rate, "/s");
    figure("processor", millis(system.usage().since(before).processor) / jobs as f64, "ms/job");
}

async fn submit(client: &mut Connection, job: &str) {
    client.request("POST", "/api/v1/jobs", job).await.expect("the job is accepted");
}

/// The proportional set size of the node and all processes below it, bytes.
fn memory(cluster: &Cluster) -> u64 {
    let node = cluster.nodes[0].pid();
    descendants(node).into_iter().chain([node]).filter_map(proportional_memory).sum()
}
