//! How the idle traffic of a site grows with the fleet. Uses real `fleetd` processes in network namespaces, and so needs root.
//!
//! Commands and method: `benches/README.md`.

#[path = "support/chaos.rs"]
#[allow(dead_code, unused_imports, reason = "the tests use the rest")]
mod chaos;
#[path = "../tests/harness/mod.rs"]
#[allow(dead_code, unused_imports, reason = "the tests use the rest")]
mod harness;
mod support;

use std::time::Duration;

use chaos::network::Network;
use fleet_node::site_link::{HUBS, is_large};
use fleet_protocol::pb::v1;
use harness::cluster::Cluster;
use support::options::Options;
use support::report::Report;
use support::runtime;

const SIZES: [usize; 3] = [3, 10, 60];
const SECONDS_DEFAULT: usize = 600;
/// The time for the sites to close the links from their founding.
const SETTLING: Duration = Duration::from_secs(60);
const MONTH_SECONDS: f64 = 30.0 * 86_400.0;

/// The bytes that the machine of the process `pid` has sent to other nodes and received from them, as the kernel counts them.
fn traffic(pid: u32) -> [f64; 2] {
    let devices = std::fs::read_to_string(format!("/proc/{pid}/net/dev")).expect("the node runs");
    let counters = devices.lines().find_map(|line| line.trim().strip_prefix("fleet0:")).expect("it has this device");
    [8, 0].map(|column| counters.split_whitespace().nth(column).and_then(|bytes| bytes.parse().ok()).expect("a number"))
}

async fn measure(options: &Options, size: usize) {
    let report = Report::new(options, size);
    let network = Network::new(size);
    let mut cluster = Cluster::new_secured("many-sites", 2);
    cluster.ports = Some((7000, 8000));
    cluster.add_node_at(network.machine(0), None, &[]).await;
    for number in 1..size {
        let site = format!("shop-{number}");
        let token = cluster.token_for(&site, 1).await;
        let index = cluster.prepare_node(Some(token));
        cluster.nodes[index].machine = network.machine(number);
        cluster.nodes[index].extra_arguments = vec!["--site".to_owned(), site];
        cluster.start_node_with_seeds(index, &[0]);
        cluster.wait_until_serving(index).await;
    }
    tokio::time::sleep(SETTLING).await;

    let seconds = options.seconds.unwrap_or(SECONDS_DEFAULT);
    let count = || cluster.nodes.iter().map(|node| traffic(node.pid())).collect::<Vec<_>>();
    let before = count();
    tokio::time::sleep(Duration::from_secs(seconds as u64)).await;
    let rate = |(after, before): (&[f64; 2], &[f64; 2])| [0, 1].map(|way| (after[way] - before[way]) / seconds as f64);
    let mut rates: Vec<_> = count().iter().zip(&before).map(rate).collect();
    rates.sort_by(|one, other| other[0].total_cmp(&one[0]));

    let (hubs, ordinary) = rates.split_at(if is_large(size - 1) { HUBS } else { 0 });
    for (kind, rates) in [("hub", hubs), ("ordinary site", ordinary)] {
        let Some([most, _]) = rates.first() else { continue };
        let [sent, received] = [0, 1].map(|way| rates.iter().map(|rate| rate[way]).sum::<f64>() / rates.len() as f64);
        report.print(&format!("sent, {kind}"), sent, "B/s", 0);
        report.print(&format!("sent, busiest {kind}"), *most, "B/s", 0);
        report.print(&format!("both ways in a month, {kind}"), (sent + received) * MONTH_SECONDS / 1e6, "MB", 0);
    }

    let mut fewest_alive = size;
    for node in 0..size {
        let sites = cluster.client_of(&[node]).list_sites(v1::ListSitesRequest {}).await.expect("it responds").sites;
        fewest_alive = fewest_alive.min(sites.iter().filter(|site| site.state == "alive").count());
    }
    report.print("sites that every site sees alive", fewest_alive as f64, "", 0);
}

fn main() {
    let options = Options::of_process();
    chaos::leftovers::clear();
    for size in options.nodes.map_or(SIZES.to_vec(), |sites| vec![sites]) {
        runtime().block_on(measure(&options, size));
    }
}
