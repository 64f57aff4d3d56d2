//! The disk of a site's only node fills up and is freed again and again, under load.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::JobId;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use futures_util::future::join_all;
use serde_json::json;

use crate::chaos::disk::Disk;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::holdings::Holdings;
use crate::harness::node::TestNode;
use crate::harness::recorder::Recorder;
use crate::harness::seed::Random;
use crate::harness::tool::get_json;
use crate::harness::wait::until;
use crate::harness::{jobs, workflows};

/// Without a reserve, the node accepts jobs until a write fails. Only the store decides about its health.
const CONFIG: &str = "{store: {reserve-bytes: 0}, health: {memory: {warning: 100}, cpu: {warning: 100}}}";
/// The size of inputs while the disk is full. They use up the free pages of the store.
const LARGE_INPUT_BYTES: usize = 40_000;
/// Clients that submit at the same time.
const CLIENTS: usize = 3;

/// Clients that submit jobs without an end, and the acknowledged jobs.
struct Load {
    client: FleetConnection,
    workflow: Vec<u8>,
    input_bytes: Cell<usize>,
    acknowledged: RefCell<Vec<JobId>>,
}

impl Load {
    fn new(cluster: &Cluster, recorder: &Recorder) -> Self {
        let workflow = workflows::calls(&recorder.url(), "step", 2, 20);
        let mut workflow: serde_json::Value = serde_json::from_slice(&workflow).expect("it was written as JSON");
        // Each restart loses the running jobs.
        workflow["document"]["metadata"] = json!({ "fleet": { "maxLost": 100 } });
        let client = cluster.client();
        Self {
            client,
            workflow: workflow.to_string().into_bytes(),
            input_bytes: Cell::new(0),
            acknowledged: RefCell::default(),
        }
    }

    async fn run(&self) {
        loop {
            let job = JobId::generate();
            let input = json!({ "job": job.to_string(), "text": "x".repeat(self.input_bytes.get()) });
            let request = v1::SubmitRequest {
                job_id: job.as_bytes().to_vec(),
                workflow: self.workflow.clone(),
                input: input.to_string().into_bytes(),
                ..v1::SubmitRequest::default()
            };
            if self.client.submit(request).await.is_ok() {
                self.acknowledged.borrow_mut().push(job);
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Waits until a job is accepted from now on, and completes.
    async fn until_a_new_job_completes(&self) {
        let before = self.acknowledged.borrow().len();
        let job = until("a new job to be accepted", jobs::JOB_BOUND, || async {
            self.acknowledged.borrow().get(before + CLIENTS).copied().ok_or_else(|| "none".to_owned())
        });
        jobs::until_state(&self.client, job.await, "completed").await;
    }
}

/// Lets the store fail `cycles` times. The same process must recover each time, and lose no acknowledged job.
pub(crate) async fn check_that_the_node_recovers(cycles: usize, seed: u64) {
    let disk = Arc::new(Disk::new());
    let mut cluster = Cluster::new("chaos-refills", 8);
    std::os::unix::fs::symlink(disk.data(), cluster.root().join("node-1")).expect("the directory is writable");
    let config = cluster.write_config(CONFIG);
    cluster.add_node(&["--config", &config]).await;
    let node = &cluster.nodes[0];
    let recorder = Recorder::start().await;
    let load = Load::new(&cluster, &recorder);
    let mut random = Random::new(seed);

    let faults = async {
        load.until_a_new_job_completes().await;
        let held = Holdings::of(node.pid());
        for cycle in 1..=cycles {
            fill_and_free(&disk, node, &load, &mut random).await;
            load.until_a_new_job_completes().await;
            eprintln!("recovered {cycle} times, with {} acknowledged jobs", load.acknowledged.borrow().len());
        }
        held
    };
    let held = tokio::select! {
        _ = join_all((0..CLIENTS).map(|_| load.run())) => unreachable!("the load has no end"),
        held = faults => held,
    };

    let acknowledged = load.acknowledged.take();
    for job in &acknowledged {
        jobs::until_state(&load.client, job, "completed").await;
    }
    held.until_no_more_are_held(node.pid()).await;

    let log = node.log();
    let restarts: Vec<&str> = log.lines().filter_map(|line| Some(line.split_once("in this process")?.1)).collect();
    assert!(restarts.len() >= cycles, "{restarts:#?}");
    let reasons: BTreeSet<_> = restarts.iter().filter_map(|line| line.split(" pause").next()).collect();
    eprintln!("{} restarts, {} jobs completed; reasons: {reasons:#?}", restarts.len(), acknowledged.len());
}

/// Fills the disk at a random moment, and frees it after the store has failed. A small part of the space returns first, so
/// that a restart may run out of space at any of its steps.
async fn fill_and_free(disk: &Arc<Disk>, node: &TestNode, load: &Load, random: &mut Random) {
    let spare = disk.data().with_file_name("spare");
    std::fs::write(&spare, vec![1; 1 << (12 + random.below(10))]).expect("the disk has space");
    pause(random, 1_000).await;
    let filled = Arc::clone(disk);
    tokio::task::spawn_blocking(move || filled.fill()).await.expect("the disk can be filled");

    load.input_bytes.set(LARGE_INPUT_BYTES);
    until("/health to name the full disk", START_BOUND, || async {
        let (status, health) = get_json(node.http_port, "/health").await?;
        let reason = health["checks"]["store"]["detail"].as_str().unwrap_or_default();
        if status == 503 && reason.contains("No space left") {
            Ok(())
        } else {
            Err(format!("{health}\n{}", node.log_tail()))
        }
    })
    .await;

    pause(random, 1_000).await;
    std::fs::remove_file(&spare).expect("it was written");
    pause(random, 2_000).await;
    load.input_bytes.set(0);
    disk.free();
}

async fn pause(random: &mut Random, ms_max: usize) {
    tokio::time::sleep(Duration::from_millis(random.below(ms_max) as u64)).await;
}
