//! A fleet whose nodes have their own machines, and the faults of these machines.

use std::collections::{BTreeSet, HashSet};
use std::mem::discriminant;
use std::time::{Duration, Instant};

use fleet_core::JobId;
use fleet_protocol::pb::v1;

use crate::chaos::disk::Disk;
use crate::chaos::line::Shape;
use crate::chaos::load::CALL_TIMEOUT;
use crate::chaos::network::{DropRule, Network, Packets};
use crate::chaos::plan::{Fault, Victim};
use crate::chaos::stalls::Stalls;
use crate::harness::clock::WallClock;
use crate::harness::cluster::{Cluster, voter_count};
use crate::harness::history::{History, RunningJob};
use crate::harness::node::{TestNode, actor_links_enabled};
use crate::harness::recorder::Recorder;
use crate::harness::wait::until;

/// The ports of every node; each node has its own address.
pub(crate) const PORTS: (u16, u16) = (7000, 8000);
/// Time limit for a healed fleet until all nodes see each other.
const HEAL_BOUND: Duration = Duration::from_secs(60);
/// Time limit for a node to report its leader.
const LEADER_TIMEOUT: Duration = Duration::from_millis(500);
/// Jobs travel between all sites, and the stores fit the small disks.
const CONFIG: &str = "sites: {admitted: [\"*\"]}\n\
                      store: {reserve-bytes: 16777216, cache-bytes: 16777216}\n";

/// The layout of a fleet.
#[derive(Default)]
pub(crate) struct Layout<'a> {
    /// Its sites with their number of nodes; the founder's site is the first.
    pub(crate) sites: &'a [(&'a str, u32)],
    /// Whether each node has a disk of its own.
    pub(crate) has_disks: bool,
    /// Packets that the network always drops.
    pub(crate) firewall: &'a [DropRule],
    /// The line between the first site and the others, if there is one.
    pub(crate) line: Option<Shape>,
    /// Whether all nodes share a wall clock that the test sets.
    pub(crate) has_clock: bool,
}

/// The fleet. Fields are dropped in this order: processes, disks, network.
pub(crate) struct Testbed {
    pub(crate) cluster: Cluster,
    disks: Vec<Disk>,
    pub(crate) network: Network,
    pub(crate) recorder: Recorder,
    pub(crate) clock: Option<WallClock>,
    /// Packets that the network always drops.
    firewall: Vec<DropRule>,
    /// Current faults, each with its node.
    current_faults: Vec<(Fault, usize)>,
    /// Disturbances of nodes, and jobs observed on nodes.
    pub(crate) history: History,
}

impl Testbed {
    /// A fleet of one site with `nodes` nodes and all its voters.
    pub(crate) async fn new(name: &str, nodes: usize, has_disks: bool) -> Self {
        let sites = [("default", u32::try_from(nodes).expect("a few"))];
        Self::with_layout(name, &Layout { sites: &sites, has_disks, ..Layout::default() }).await
    }

    /// A fleet with this layout.
    pub(crate) async fn with_layout(name: &str, layout: &Layout<'_>) -> Self {
        let Layout { sites, has_disks, firewall, line, has_clock } = *layout;
        let nodes = sites.iter().map(|(_, count)| *count as usize).sum();
        let far = || (sites[0].1 as usize..nodes).collect();
        let network = line.map_or_else(|| Network::new(nodes), |shape| Network::with_line(nodes, far(), shape));
        network.set_drop_rules(firewall);
        let names = (0..nodes).map(|node| (network.machine(node).client_address, format!("node-{}", node + 1)));
        let recorder = Recorder::start_at(network.own_address(), names.collect()).await;
        let disks = (0..if has_disks { nodes } else { 0 }).map(|_| Disk::new()).collect::<Vec<_>>();
        let mut cluster = Cluster::new_secured(&format!("chaos-{name}"), 4);
        cluster.ports = Some(PORTS);
        let clock = has_clock.then(|| WallClock::new(&cluster, "all"));
        let links = if actor_links_enabled() { "" } else { "actors: {links: false}\n" };
        let robot = serde_json::json!({"allow": {"http": ["*"], "shell": true}, "folders": cluster.named_folders()});
        let config = cluster.write_config(&format!("robot: {robot}\n{CONFIG}{links}"));
        for (site, count) in sites {
            let first = cluster.nodes.len();
            // A new site creates its own tokens, so the founder's token must admit all its machines.
            let mut token = if first == 0 { None } else { Some(cluster.token_for(site, *count).await) };
            let end = first + *count as usize;
            for node in first..end {
                if let Some(disk) = disks.get(node) {
                    let folder = cluster.root().join(format!("node-{}", node + 1));
                    std::os::unix::fs::symlink(disk.data(), folder).expect("the directory is writable");
                }
                let mut place = network.machine(node);
                place.launcher.extend(clock.iter().flat_map(|clock| clock.machine().launcher));
                cluster.add_node_at(place, token.clone(), &["--config", &config, "--site", site]).await;
                if node == 0 {
                    token = Some(cluster.token(*count).await);
                }
            }
            let own: Vec<usize> = (first..end).collect();
            cluster.wait_for_voters_at(&own, voter_count(end - first)).await;
        }
        let (firewall, current_faults, history) = (firewall.to_vec(), Vec::new(), History::default());
        Self { cluster, disks, network, recorder, clock, firewall, current_faults, history }
    }

    /// Number of nodes.
    pub(crate) fn len(&self) -> usize {
        self.cluster.nodes.len()
    }

    /// Starts `faults` together.
    pub(crate) async fn start_faults(&mut self, faults: &[Fault]) {
        let leader = self.leader().await;
        for fault in faults {
            let node = match victim(fault) {
                Some(Victim::Node(node)) => node,
                Some(Victim::Leader) | None => leader,
            };
            let is_same = |(other, at): &(Fault, usize)| *at == node && discriminant(other) == discriminant(fault);
            if self.current_faults.iter().any(is_same) {
                continue;
            }
            eprintln!("{} begins: {fault:?} (node-{})", self.at(), node + 1);
            self.current_faults.push((fault.clone(), node));
        }
        self.record_disturbances();
        self.network.set_drop_rules(&self.drop_rules());
        for (fault, node) in self.current_faults.clone() {
            self.begin(&fault, node);
        }
    }

    /// Starts a fault of a machine. Faults of the whole network are drop rules, which are already in place.
    fn begin(&mut self, fault: &Fault, node: usize) {
        match fault {
            Fault::Kill(_) => self.cluster.nodes[node].kill(),
            Fault::KillAll => self.cluster.nodes.iter_mut().for_each(TestNode::kill),
            Fault::Freeze(_) if self.cluster.nodes[node].is_up() => self.cluster.nodes[node].freeze(),
            Fault::Slow(_, kbit) => self.network.limit(node, Some(*kbit)),
            Fault::Latency(delay_ms) => self.network.line().delay(Some(*delay_ms)),
            Fault::FullDisk(_) => self.disks[node].fill(),
            Fault::PowerLoss(_) => self.cut_power(node),
            Fault::PowerLossOfAll => (0..self.len()).for_each(|node| self.cut_power(node)),
            _ => {}
        }
    }

    /// Stops a machine and its disk at once; its process cannot react.
    fn cut_power(&mut self, node: usize) {
        if self.cluster.nodes[node].is_up() {
            self.cluster.nodes[node].freeze();
            self.disks[node].cut_power();
            self.cluster.nodes[node].kill();
            self.disks[node].power_on();
        }
    }

    /// Ends all faults and waits until every node responds.
    pub(crate) async fn heal(&mut self) {
        self.record_disturbances();
        let current_faults = std::mem::take(&mut self.current_faults);
        self.network.set_drop_rules(&self.drop_rules());
        for (fault, node) in &current_faults {
            match fault {
                Fault::Slow(..) => self.network.limit(*node, None),
                Fault::Latency(_) => self.network.line().delay(None),
                Fault::FullDisk(_) => self.disks[*node].free(),
                Fault::Freeze(_) if self.cluster.nodes[*node].is_up() => self.cluster.nodes[*node].thaw(),
                _ => {}
            }
        }
        let down: Vec<usize> = (0..self.len()).filter(|node| !self.cluster.nodes[*node].is_up()).collect();
        for node in &down {
            self.cluster.start_node(*node);
        }
        eprintln!("{} healed; started again: {down:?}", self.at());
        for node in down {
            self.cluster.wait_until_serving(node).await;
        }
    }

    /// Waits until each of `nodes`, a site, sees all of them alive, and returns the time this took.
    pub(crate) async fn wait_for_membership(&self, nodes: &[usize]) -> Duration {
        let began = Instant::now();
        for node in nodes.iter().copied() {
            let client = self.cluster.client_with(&[node], CALL_TIMEOUT, CALL_TIMEOUT);
            until(&format!("node-{} to see every node alive", node + 1), HEAL_BOUND, || {
                let (client, all) = (client.clone(), nodes.len());
                async move {
                    let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?;
                    let states: Vec<String> =
                        nodes.nodes.into_iter().map(|node| format!("{} {}", node.name, node.state)).collect();
                    let alive = states.iter().filter(|state| state.ends_with(" alive")).count();
                    if alive == all { Ok(()) } else { Err(states.join(", ")) }
                }
            })
            .await;
        }
        began.elapsed()
    }

    /// Records when this machine was too slow for the fleet's timing (`fleet_core::timing`): guarantee 8 excludes such
    /// times.
    pub(crate) fn record_stalls(&mut self, stalls: &Stalls) {
        for at in stalls.seen() {
            let stalled = self.cluster.nodes.iter().map(|node| (node.name.clone(), at));
            self.history.disturbances.extend(stalled);
        }
    }

    /// Records which jobs run where, according to any node; skipped if no node responds now.
    pub(crate) async fn record_running_jobs(&mut self, parking: &HashSet<JobId>) {
        self.record_running_jobs_at(&self.cluster.up(), parking).await;
    }

    /// Like [`Self::record_running_jobs`], for the site of these nodes.
    pub(crate) async fn record_running_jobs_at(&mut self, nodes: &[usize], parking: &HashSet<JobId>) {
        let client = self.cluster.client_with(nodes, CALL_TIMEOUT, CALL_TIMEOUT / 2);
        let request =
            v1::ListJobsRequest { states: vec!["running".to_owned()], limit: 1_000, ..v1::ListJobsRequest::default() };
        let Ok(answer) = client.list_jobs(request).await else { return };
        for row in answer.jobs {
            let Some(job) = JobId::from_slice(&row.job_id) else { continue };
            if !parking.contains(&job) {
                self.history.running_jobs.push(RunningJob::now(job, row.node, row.attempt));
            }
        }
    }

    /// The leader of the first node's site, according to the first running node.
    async fn leader(&self) -> usize {
        self.leader_of(&self.cluster.up()).await
    }

    /// The leader according to the first of these nodes that knows it, or the first node if none does.
    pub(crate) async fn leader_of(&self, nodes: &[usize]) -> usize {
        for node in nodes.iter().copied() {
            let client = self.cluster.client_with(&[node], LEADER_TIMEOUT, LEADER_TIMEOUT);
            let status = client.get_status(v1::GetStatusRequest {}).await;
            let leader = status.ok().and_then(|status| status.site).map(|site| site.leader).unwrap_or_default();
            if !leader.is_empty() {
                return self.cluster.index_of(&leader);
            }
        }
        nodes.first().copied().unwrap_or_default()
    }

    /// Sets the packets that the network always drops.
    pub(crate) fn set_firewall(&mut self, firewall: Vec<DropRule>) {
        self.firewall = firewall;
        self.network.set_drop_rules(&self.drop_rules());
    }

    fn record_disturbances(&mut self) {
        for node in disturbed_together(&self.current_faults, self.len()) {
            self.history.record_disturbance(&self.cluster.nodes[node].name);
        }
    }

    fn drop_rules(&self) -> Vec<DropRule> {
        let held = self.current_faults.iter().flat_map(|(fault, node)| drop_rules(fault, *node, self.len()));
        self.firewall.iter().cloned().chain(held).collect()
    }

    /// Time of day in the format of the logs.
    fn at(&self) -> String {
        fleet_core::Clock::now(&fleet_core::SystemClock).to_string()
    }
}

fn victim(fault: &Fault) -> Option<Victim> {
    match fault {
        Fault::Kill(victim)
        | Fault::Freeze(victim)
        | Fault::CutNode(victim)
        | Fault::Deaf(victim)
        | Fault::Mute(victim)
        | Fault::Slow(victim, _)
        | Fault::FullDisk(victim)
        | Fault::PowerLoss(victim) => Some(*victim),
        Fault::CutSide(_)
        | Fault::CutAll
        | Fault::Loss(_)
        | Fault::LossBetween(..)
        | Fault::Latency(_)
        | Fault::KillAll
        | Fault::PowerLossOfAll => None,
    }
}

/// The drop rules for `fault` in a network of `all` nodes.
fn drop_rules(fault: &Fault, node: usize, all: usize) -> Vec<DropRule> {
    let rest = |side: &[usize]| (0..all).filter(|node| !side.contains(node)).collect::<Vec<_>>();
    let some = |from: Vec<usize>, to: Vec<usize>, percent| DropRule { from, to, percent, packets: Packets::All };
    let from = |from, to| some(from, to, 100);
    let everyone: Vec<usize> = (0..all).collect();
    match fault {
        Fault::CutNode(_) => vec![from(vec![node], rest(&[node])), from(rest(&[node]), vec![node])],
        Fault::CutSide(side) => vec![from(side.clone(), rest(side)), from(rest(side), side.clone())],
        Fault::CutAll => vec![from(everyone.clone(), everyone)],
        Fault::Deaf(_) => vec![from(rest(&[node]), vec![node])],
        Fault::Mute(_) => vec![from(vec![node], rest(&[node]))],
        Fault::Loss(percent) => vec![some(everyone.clone(), everyone, *percent)],
        Fault::LossBetween(side, percent) => {
            vec![some(side.clone(), rest(side), *percent), some(rest(side), side.clone(), *percent)]
        }
        _ => Vec::new(),
    }
}

/// The nodes of a fleet of `all` whose jobs may move during `faults`: all nodes, if the unaffected ones may lack a
/// majority of the voters. For example, a site waits if one voter is dead and another one is on a slow link.
fn disturbed_together(faults: &[(Fault, usize)], all: usize) -> BTreeSet<usize> {
    let each: BTreeSet<usize> = faults.iter().flat_map(|(fault, node)| disturbed(fault, *node, all)).collect();
    if has_majority(all - each.len(), all) { each } else { (0..all).collect() }
}

/// Whether any `count` nodes of a fleet of `all` always include a majority of its voters.
fn has_majority(count: usize, all: usize) -> bool {
    voter_count(all).saturating_sub(all - count) * 2 > voter_count(all)
}

/// The nodes of a fleet of `all` whose jobs may move because of `fault`. A side that always has a majority of the
/// voters must continue undisturbed.
fn disturbed(fault: &Fault, node: usize, all: usize) -> Vec<usize> {
    match fault {
        Fault::CutAll | Fault::Loss(_) | Fault::KillAll | Fault::PowerLossOfAll => (0..all).collect(),
        Fault::CutSide(side) => {
            let rest: Vec<usize> = (0..all).filter(|node| !side.contains(node)).collect();
            [side.clone(), rest].into_iter().filter(|part| !has_majority(part.len(), all)).flatten().collect()
        }
        // Bad links between sites do not move jobs.
        Fault::LossBetween(..) | Fault::Latency(_) => Vec::new(),
        _ => vec![node],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_minority_is_disturbed_by_a_cut() {
        let cut = Fault::CutSide(vec![0, 1]);
        assert_eq!(disturbed(&cut, 0, 5), [0, 1]);
        assert_eq!(disturbed(&cut, 0, 4), [0, 1, 2, 3], "three voters of four nodes may be two and one");
        assert_eq!(disturbed(&Fault::CutNode(Victim::Leader), 2, 5), [2]);
        assert_eq!(disturbed(&Fault::Loss(1), 2, 3), [0, 1, 2]);
    }

    #[test]
    fn faults_without_an_unaffected_majority_disturb_all() {
        let killed = (Fault::Kill(Victim::Node(2)), 2);
        let choked = (Fault::Slow(Victim::Node(0), 64), 0);
        assert_eq!(disturbed_together(std::slice::from_ref(&killed), 4), BTreeSet::from([2]));
        assert_eq!(disturbed_together(&[killed.clone(), choked.clone()], 4), BTreeSet::from([0, 1, 2, 3]));
        assert_eq!(
            disturbed_together(&[killed, choked], 5),
            BTreeSet::from([0, 2]),
            "three of five voters are unaffected"
        );
        assert!(disturbed_together(&[], 3).is_empty());
    }

    #[test]
    fn cut_drops_both_directions_and_deaf_only_one() {
        let both_ways = |percent| {
            let ends = [(vec![1], vec![0, 2]), (vec![0, 2], vec![1])];
            ends.map(|(from, to)| DropRule { from, to, percent, packets: Packets::All })
        };
        let both = drop_rules(&Fault::CutNode(Victim::Leader), 1, 3);
        assert_eq!(both, both_ways(100));
        assert_eq!(drop_rules(&Fault::LossBetween(vec![1], 7), 0, 3), both_ways(7));
        assert_eq!(drop_rules(&Fault::Deaf(Victim::Leader), 1, 3), both[1..]);
        assert_eq!(drop_rules(&Fault::Mute(Victim::Leader), 1, 3), both[..1]);
    }
}
