//! A machine with busy processors: how often live nodes are reported as failed.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::chaos::stalls::Stalls;
use crate::chaos::testbed::Testbed;
use crate::harness::raw;
use crate::harness::seed::sized;

/// Number of nodes on the machine.
const NODES: usize = 5;
/// Interval between two reads of the nodes' metrics.
const ASK_EVERY: Duration = Duration::from_secs(5);
/// The log message of a node that gossip reports as failed.
const GIVEN_UP: &str = "state=\"down\"";

/// Processes that keep processors busy.
pub(super) struct Burners(Vec<Child>);

impl Burners {
    pub(super) fn start(count: usize) -> Self {
        let burn = |_| {
            let mut command = Command::new("sh");
            command.args(["-c", "while :; do :; done"]).stdin(Stdio::null());
            command.spawn().expect("there is a shell")
        };
        Self((0..count).map(burn).collect())
    }
}

impl Drop for Burners {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Keeps every processor busy and counts how often a live node is reported as failed.
pub(crate) async fn count_false_deaths() {
    let seconds = std::env::var("FLEET_CHAOS_SECONDS").ok();
    let length =
        Duration::from_secs(seconds.map_or(sized(120, 120, 30 * 60), |text| text.parse().expect("it is a number")));
    let testbed = Testbed::new("saturated", NODES, false).await;
    let (stalls, burners, began) = (
        Stalls::start(),
        Burners::start(std::thread::available_parallelism().map_or(1, std::num::NonZero::get)),
        Instant::now(),
    );
    let (mut suspected, mut slowest_percent) = (0.0_f64, 0.0_f64);
    while began.elapsed() < length {
        tokio::time::sleep(ASK_EVERY).await;
        for node in &testbed.cluster.nodes {
            let metric = |name: &'static str| raw::metric_at(node.http_address(), name);
            // A node that does not respond in time is slow, not failed; its metrics are read again later.
            suspected = suspected.max(metric("fleet_membership_members{state=\"suspect\"}").await.unwrap_or_default());
            slowest_percent =
                slowest_percent.max(metric("fleet_membership_suspicion_percent").await.unwrap_or_default());
        }
    }
    drop(burners);
    let logs: Vec<String> = testbed.cluster.nodes.iter().map(crate::harness::node::TestNode::all_logs).collect();
    let deaths: Vec<&str> = logs.iter().flat_map(|log| log.lines()).filter(|line| line.contains(GIVEN_UP)).collect();
    let suspicions = logs.iter().flat_map(|log| log.lines()).filter(|line| line.contains("state=\"suspect\"")).count();
    eprintln!(
        "figure saturated: {} false deaths and {suspicions} suspicions among {NODES} nodes in {:.0?} with every \
         processor busy; at most {suspected} suspected at once, suspicion time up to {slowest_percent} %; {}",
        deaths.len(),
        began.elapsed(),
        stalls.summary(),
    );
    assert!(deaths.is_empty(), "live nodes were reported as failed: {deaths:#?}");
}
