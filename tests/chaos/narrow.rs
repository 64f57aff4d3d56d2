//! A narrow, long and lossy line to a plant carries the first site's catalog and jobs at the same time, and neither may
//! block the other.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::JobId;
use fleet_protocol::pb::v1;

use crate::chaos::crossing::sites_alive;
use crate::chaos::line::Shape;
use crate::chaos::network::{DropRule, Packets};
use crate::chaos::plan::Fault;
use crate::chaos::stalls::Stalls;
use crate::chaos::testbed::{Layout, Testbed};
use crate::harness::raw::metric_at;
use crate::harness::seed::{Random, sized};
use crate::harness::wait::until;
use crate::harness::workflows;

/// The sites with their number of nodes.
const SITES: [(&str, u32); 2] = [("default", 3), ("plant", 3)];
/// The line: 100 ms round trip, limited rate, and this share of packets lost.
const DELAY_MS: u32 = 50;
const KBIT: u32 = 256;
const LOSS_PERCENT: u32 = 5;
/// Incompressible bytes in a definition.
const RANDOM_BYTES: usize = 1_000;
/// Definitions in one deploy request.
const TOGETHER: usize = 100;
/// Time limit for 10,000 definitions.
const WHOLE_BOUND: Duration = Duration::from_secs(15 * 60);
/// Time limit for a job: many times its duration on an idle line.
const JOB_BOUND: Duration = Duration::from_secs(30);
/// Time limit for a deployment or another call that does not use the line.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

/// A workflow whose file is about 1 KiB when compressed.
fn definition(number: usize, random: &mut Random) -> Vec<u8> {
    let bytes: Vec<u8> = (0..RANDOM_BYTES).map(|_| random.next().to_le_bytes()[0]).collect();
    let document = serde_json::json!({
        "document": { "dsl": "1.0.3", "namespace": "narrow", "name": format!("part-{number}"), "version": "1.0.0" },
        "do": [{ "it": { "set": { "noise": STANDARD.encode(bytes) } } }],
    });
    document.to_string().into_bytes()
}

/// Sends the catalog over the line while jobs cross it.
pub(crate) async fn catalog_and_jobs(seed: u64) {
    let definitions = sized(150, 150, 10_000);
    let (first, plant): (Vec<usize>, Vec<usize>) = ((0..3).collect(), (3..6).collect());
    let line = Some(Shape { delay_ms: DELAY_MS, kbit: None });
    let mut testbed = Testbed::with_layout("narrow", &Layout { sites: &SITES, line, ..Layout::default() }).await;
    sites_alive(&testbed, &[first.clone(), plant.clone()]).await;

    // The line gets its final properties before any definition crosses it.
    testbed.start_faults(&[Fault::CutSide(plant.clone())]).await;
    deploy(&testbed, definitions, seed).await;
    let loss = |from: &[usize], to: &[usize]| DropRule {
        from: from.to_vec(),
        to: to.to_vec(),
        percent: LOSS_PERCENT,
        packets: Packets::All,
    };
    testbed.set_firewall(vec![loss(&first, &plant), loss(&plant, &first)]);
    testbed.network.line().bound(Some(KBIT));
    let before = testbed.network.line().taken_bytes();
    testbed.heal().await;

    let (began, stalls) = (Instant::now(), Stalls::start());
    let (mut latencies, mut while_it_came) = (Vec::new(), 0);
    let mut spread = Box::pin(spread(&testbed, &plant, began));
    let took = loop {
        let mut job = Box::pin(cross(&testbed, seed, latencies.len()));
        let done = tokio::select! {
            took = &mut spread => Some(took),
            latency = &mut job => { latencies.push(latency); while_it_came += 1; None }
        };
        if let Some(took) = done {
            latencies.push(job.await);
            break took;
        }
    };
    drop(spread);
    let taken = testbed.network.line().taken_bytes();
    let share = (taken[0] - before[0]) as f64 * 8.0 / took.as_secs_f64() / f64::from(KBIT * 1_000);
    latencies.sort_unstable();
    let worst = latencies[latencies.len() - 1];
    eprintln!(
        "figure narrow {definitions} definitions were on every node of the plant after {took:.1?}, over {KBIT} kbit/s \
         with {} ms there and back and {LOSS_PERCENT} % loss, {:.0} % of the line used; {while_it_came} jobs crossed and \
         were reported as completed meanwhile, with a median of {:.1?} and a maximum of {worst:.1?}; {}",
        2 * DELAY_MS,
        share * 100.0,
        latencies[latencies.len() / 2],
        stalls.summary(),
    );
    assert!(took <= WHOLE_BOUND, "{definitions} definitions took {took:?}");
    assert!(while_it_came > 0, "no job crossed while the catalog did");
}

/// Deploys `count` definitions at the first node and waits until all nodes of its site have them.
async fn deploy(testbed: &Testbed, count: usize, seed: u64) {
    let (client, mut random) = (testbed.cluster.client_with(&[0], CALL_TIMEOUT, CALL_TIMEOUT), Random::new(seed));
    let files: Vec<Vec<u8>> = (0..count).map(|number| definition(number, &mut random)).collect();
    for files in files.chunks(TOGETHER) {
        client.deploy(v1::DeployRequest { files: files.to_vec(), ..Default::default() }).await.expect("it is accepted");
    }
    for node in 0..SITES[0].1 as usize {
        until_same(testbed, node, CALL_TIMEOUT).await;
    }
}

/// Waits until the catalogs of `node` and of the first node have the same size. Both grow meanwhile, because entries of
/// the plant go in the other direction.
async fn until_same(testbed: &Testbed, node: usize, bound: Duration) {
    let bytes = |node: usize| metric_at(testbed.cluster.nodes[node].http_address(), "fleet_catalog_bytes");
    until(&format!("node-{} to have the catalog of node-1", node + 1), bound, || async {
        let (has, wanted) = (bytes(node).await?, bytes(0).await?);
        if has == wanted { Ok(()) } else { Err(format!("{has} bytes of {wanted}")) }
    })
    .await;
}

/// The time from `began` until every node of `plant` has the catalog of the first node.
async fn spread(testbed: &Testbed, plant: &[usize], began: Instant) -> Duration {
    for node in plant {
        until_same(testbed, *node, WHOLE_BOUND).await;
    }
    began.elapsed()
}

/// Sends a job from the first site to the plant and returns the time until the first site reports it as completed.
async fn cross(testbed: &Testbed, seed: u64, number: usize) -> Duration {
    let began = Instant::now();
    let client = testbed.cluster.client_with(&[0, 1, 2], CALL_TIMEOUT, CALL_TIMEOUT);
    let step = format!("narrow-{seed}-{number}-");
    let request = v1::SubmitRequest {
        job_id: JobId::generate().as_bytes().to_vec(),
        workflow: workflows::calls(&testbed.recorder.url(), &step, 1, 0),
        site: SITES[1].0.to_owned(),
        ..v1::SubmitRequest::default()
    };
    let accepted = client.submit(request).await.expect("a site accepts jobs for any other site");
    let job = JobId::from_slice(&accepted.job_id).expect("it is an id").to_string();
    until("the job to be reported as completed", JOB_BOUND, || async {
        let request = v1::GetJobRequest { job: job.clone(), brief: true, ..v1::GetJobRequest::default() };
        let seen = client.get_job(request).await.map_err(|error| error.to_string())?;
        if seen.state == "completed" { Ok(()) } else { Err(format!("{} ({})", seen.state, seen.reason)) }
    })
    .await;
    assert_eq!(testbed.recorder.of_step(&format!("{step}0")).len(), 1, "once");
    began.elapsed()
}
