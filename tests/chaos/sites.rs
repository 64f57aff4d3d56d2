//! Two disconnected sites: each continues to work, also after a restart of all its machines.

use std::time::{Duration, Instant};

use crate::chaos::load::{CALL_TIMEOUT, Clients, Load};
use crate::chaos::outcome::Outcome;
use crate::chaos::plan::Fault;
use crate::chaos::run::FINISH_BOUND;
use crate::chaos::stalls::Stalls;
use crate::chaos::testbed::{Layout, Testbed};
use crate::harness::judge::finish;

/// Clients of each site.
const CLIENTS: u64 = 2;
/// The sites with their number of nodes.
const SITES: [(&str, u32); 2] = [("default", 3), ("plant", 3)];
/// Time limit for a restarted site to accept jobs on a busy machine.
const REBOOT_BOUND: Duration = Duration::from_secs(40);

/// Jobs that a site accepted in a phase of the run; it must have accepted all.
struct Phase {
    accepted: usize,
    unaccepted: usize,
}

impl Phase {
    fn begin(load: &Load) -> Self {
        Self { accepted: load.accepted(), unaccepted: load.unaccepted() }
    }

    fn end(self, load: &Load, what: &str) {
        let accepted = load.accepted() - self.accepted;
        let unaccepted = load.unaccepted() - self.unaccepted;
        eprintln!("figure cut-off {what}: {accepted} submits accepted, {unaccepted} not");
        assert!(unaccepted == 0 && accepted > 0, "{what}: {accepted} submits accepted, {unaccepted} not");
    }
}

/// Disconnects the site `plant`, restarts all its machines, and heals the link.
pub(crate) async fn cut_off_and_reboot(seed: u64, length: Duration) -> Outcome {
    let third = length / 3;
    let (first, plant): (Vec<usize>, Vec<usize>) = ((0..3).collect(), (3..6).collect());
    let mut testbed = Testbed::with_layout("cut-off", &Layout { sites: &SITES, ..Layout::default() }).await;
    let load_at = |site: &str, nodes: &[usize]| {
        let nodes =
            nodes.iter().map(|node| testbed.cluster.client_with(&[*node], CALL_TIMEOUT, CALL_TIMEOUT)).collect();
        let (recorder, target, count) = (testbed.recorder.url(), "", CLIENTS);
        Load::start(Clients { site, target, nodes, recorder, count, cancels_jobs: false, seed })
    };
    let loads = [load_at("default", &first), load_at("plant", &plant)];
    let stalls = Stalls::start();
    testbed.start_faults(&[Fault::CutSide(plant.clone())]).await;

    let phases = [Phase::begin(&loads[0]), Phase::begin(&loads[1])];
    tokio::time::sleep(third).await;
    for ((phase, load), site) in phases.into_iter().zip(&loads).zip(["the first site", "the disconnected site"]) {
        phase.end(load, site);
    }

    testbed.record_running_jobs_at(&plant, &loads[1].parking()).await;
    for node in &plant {
        testbed.history.record_disturbance(&testbed.cluster.nodes[*node].name);
        testbed.cluster.nodes[*node].kill();
    }
    for node in &plant {
        testbed.cluster.start_node(*node);
    }
    let rebooted = Instant::now();
    loads[1].submit_to_each(0, &[0, 1, 2], REBOOT_BOUND).await;
    let rebooted_after = rebooted.elapsed();
    eprintln!("figure cut-off each rebooted node accepted a job after {rebooted_after:.1?}");
    // A submit that began while all machines were down may fail until its client has tried every node.
    tokio::time::sleep(CALL_TIMEOUT * 4).await;
    let phases = [Phase::begin(&loads[0]), Phase::begin(&loads[1])];
    tokio::time::sleep(third).await;
    for ((phase, load), site) in phases.into_iter().zip(&loads).zip(["the first site", "the rebooted site"]) {
        phase.end(load, site);
    }

    let mut outcome = Outcome { accepted: rebooted_after, ..Outcome::default() };
    testbed.heal().await;
    for (name, nodes) in [("first", &first), ("plant", &plant)] {
        let whole = testbed.wait_for_membership(nodes).await;
        eprintln!("figure cut-off healed: {name} whole after {whole:.1?}");
        outcome.record_heal(whole, Duration::ZERO);
    }
    testbed.record_stalls(&stalls);
    outcome.stalls = stalls.worst();
    for (load, nodes) in loads.into_iter().zip([&first, &plant]) {
        let mut history = load.finish().await;
        history.running_jobs = testbed.history.running_jobs.clone();
        history.disturbances = testbed.history.disturbances.clone();
        outcome.jobs += history.submits.len();
        outcome.violations.extend(finish(&testbed.cluster, nodes, &history, &testbed.recorder, FINISH_BOUND).await);
    }
    testbed.cluster.has_failed = !outcome.violations.is_empty();
    outcome.requests = testbed.recorder.requests().len();
    eprintln!("figure cut-off seed {seed}: {outcome}");
    outcome
}
