//! Two sites that exchange jobs while the link between them and nodes of both fail. Each job must run once at its
//! target, and both sites must report the same about it. In some scenarios the plant is behind a firewall: no UDP
//! passes, and only the plant can open connections. Clients may cancel and recall jobs in transit.

use std::time::{Duration, Instant};

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::chaos::crossing_judge::judge_places;
use crate::chaos::line::Shape;
use crate::chaos::load::{CALL_TIMEOUT, Clients, Load};
use crate::chaos::network::{DropRule, Packets};
use crate::chaos::outcome::Outcome;
use crate::chaos::plan::{Fault, Victim};
use crate::chaos::run::FINISH_BOUND;
use crate::chaos::stalls::Stalls;
use crate::chaos::testbed::{Layout, PORTS, Testbed};
use crate::harness::judge::finish;
use crate::harness::seed::Random;
use crate::harness::wait::until;

/// Clients of each site.
const CLIENTS: u64 = 2;
/// The sites with their number of nodes.
pub(crate) const SITES: [(&str, u32); 2] = [("default", 3), ("plant", 3)];
/// Share of packets that a bad link loses, percent.
const LOSS_PERCENT: u32 = 20;
/// Delay one way while the line is slow, milliseconds.
const LATENCY_MS: u32 = 400;
/// Longest duration of the last cut, milliseconds.
const LAST_CUT_MS_MAX: u64 = 15_000;
/// Time limit for a healed fleet until its sites see each other and accept jobs for each other.
const HEAL_BOUND: Duration = Duration::from_secs(60);

/// No job is in transit to another site.
const IS_TAKEN: fn(&v1::ListOutboxResponse) -> bool = |outbox| outbox.waiting == 0;
/// No job is in transit to another site or open there.
const IS_EMPTY: fn(&v1::ListOutboxResponse) -> bool = |outbox| outbox.waiting == 0 && outbox.jobs.is_empty();

/// A scenario of two sites.
#[derive(Clone, Copy)]
pub(crate) struct Crossing {
    pub(crate) name: &'static str,
    /// Whether a firewall lets the plant only dial out.
    pub(crate) has_firewall: bool,
    pub(crate) has_disks: bool,
    /// Delay one way between the sites, milliseconds; `None` for no line between them.
    pub(crate) delay_ms: Option<u32>,
    /// Whether clients cancel and recall some of their jobs.
    pub(crate) cancels_jobs: bool,
    /// The faults, all about equally often.
    pub(crate) site_faults: &'static [SiteFault],
}

/// A fault of the link or of a site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SiteFault {
    /// No packet passes between the sites.
    Cut,
    /// Many packets between the sites are lost.
    Loss,
    /// The line between the sites is slow.
    Latency,
    /// SIGKILL to the leader of this site, and a restart.
    KillLeader(usize),
    /// SIGKILL to a node of each site.
    KillAny,
    /// SIGKILL to every node of this site.
    KillSite(usize),
    /// Power loss of the leader of this site.
    PowerLoss(usize),
    /// Power loss of all machines of this site.
    PowerLossOfSite(usize),
}

/// Faults that begin together after a pause and end together.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Step {
    pause_ms: u64,
    site_faults: Vec<SiteFault>,
    hold_ms: u64,
    /// Seed for the choice of a node, if one is chosen.
    node_seed: u64,
}

/// The steps for `length_ms`: each fault once per round, sometimes with a second one, and a long cut at the end.
fn plan(random: &mut Random, site_faults: &[SiteFault], length_ms: u64) -> Vec<Step> {
    let last_ms = LAST_CUT_MS_MAX.min(length_ms / 4);
    let mut left_ms = length_ms.saturating_sub(last_ms);
    let (mut steps, mut round) = (Vec::new(), Vec::new());
    loop {
        if round.is_empty() {
            round = site_faults.to_vec();
        }
        let first = round.remove(random.below(round.len()));
        let second = site_faults[random.below(site_faults.len())];
        let site_faults = if random.below(3) == 0 && second != first { vec![first, second] } else { vec![first] };
        let pause_ms = 500 + random.below(1_500) as u64;
        // Shorter and longer than every lease. Short enough that a short run still has each fault.
        let hold_ms = 1_000 + random.below(usize::try_from(length_ms / 10).unwrap_or_default() + 1) as u64;
        if pause_ms + hold_ms > left_ms {
            break;
        }
        left_ms -= pause_ms + hold_ms;
        steps.push(Step { pause_ms, site_faults, hold_ms, node_seed: random.next() });
    }
    steps.push(Step { pause_ms: 500, site_faults: vec![SiteFault::Cut], hold_ms: last_ms, node_seed: 0 });
    steps
}

/// The node indices of each site.
fn nodes_of_sites() -> [Vec<usize>; 2] {
    let first = SITES[0].1 as usize;
    [(0..first).collect(), (first..first + SITES[1].1 as usize).collect()]
}

/// Packets that the plant's firewall drops: UDP in both directions, and connections to the plant.
fn firewall([first, plant]: &[Vec<usize>; 2]) -> [DropRule; 3] {
    let rule = |from: &[usize], to: &[usize], packets| DropRule {
        from: from.to_vec(),
        to: to.to_vec(),
        percent: 100,
        packets,
    };
    [rule(first, plant, Packets::Udp), rule(plant, first, Packets::Udp), rule(first, plant, Packets::Dials)]
}

/// One run: both sites send jobs to each other during the faults.
pub(crate) async fn run_once(scenario: &Crossing, seed: u64, length: Duration) -> Outcome {
    let (name, sites) = (scenario.name, nodes_of_sites());
    let length_ms = u64::try_from(length.as_millis()).expect("a run has an end");
    let steps = plan(&mut Random::new(seed), scenario.site_faults, length_ms);
    let mut testbed = set_up(scenario, &sites).await;
    let load_at = |own: usize, other: usize| {
        let nodes =
            sites[own].iter().map(|node| testbed.cluster.client_with(&[*node], CALL_TIMEOUT, CALL_TIMEOUT)).collect();
        let (recorder, cancels_jobs, count) = (testbed.recorder.url(), scenario.cancels_jobs, CLIENTS);
        let (site, target) = (SITES[own].0, SITES[other].0);
        Load::start(Clients { site, target, nodes, recorder, count, cancels_jobs, seed })
    };
    let loads = [load_at(0, 1), load_at(1, 0)];
    let (mut outcome, stalls) = (Outcome::default(), Stalls::start());
    for (number, step) in steps.iter().enumerate() {
        carry_out(&mut testbed, &sites, step).await;
        if number + 1 == steps.len() {
            let missing = nodes_without_other_site(&testbed).await;
            let all = testbed.len();
            eprintln!(
                "figure {name} {missing} of {all} nodes report the other site as silent at the end of the last cut"
            );
        }
        testbed.heal().await;
    }
    let (whole, accepted) = measure_heal(&testbed, &sites, &loads).await;
    outcome.record_heal(whole, accepted);
    let [first, plant] = loads;
    let histories = tokio::join!(first.finish(), plant.finish());
    let ended = Instant::now();
    for (what, is_reached) in
        [("taken by the other site", IS_TAKEN), ("ended according to their source site", IS_EMPTY)]
    {
        for node in 0..testbed.len() {
            until_outbox(&testbed, node, is_reached).await;
        }
        eprintln!("figure {name} all jobs {what} {:.1?} after the last submit", ended.elapsed());
    }
    outcome.stalls = stalls.worst();
    for ((history, own), other) in [histories.0, histories.1].iter().zip([0, 1]).zip([1, 0]) {
        outcome.jobs += history.submits.len();
        let found = finish(&testbed.cluster, &sites[own], history, &testbed.recorder, FINISH_BOUND).await;
        outcome.violations.extend(found);
        let found = judge_places(&testbed, history, [&sites[own], &sites[other]], [SITES[own].0, SITES[other].0]).await;
        outcome.violations.extend(found);
    }
    testbed.cluster.has_failed = !outcome.violations.is_empty();
    outcome.requests = testbed.recorder.requests().len();
    eprintln!("figure {name} seed {seed}: {} steps; {outcome}", steps.len());
    outcome
}

/// Starts two sites and waits until they see each other.
async fn set_up(scenario: &Crossing, sites: &[Vec<usize>; 2]) -> Testbed {
    let name = scenario.name;
    let firewall = if scenario.has_firewall { firewall(sites).to_vec() } else { Vec::new() };
    let line = scenario.delay_ms.map(|delay_ms| Shape { delay_ms, kbit: None });
    let layout = Layout { sites: &SITES, has_disks: scenario.has_disks, firewall: &firewall, line, has_clock: false };
    let testbed = Testbed::with_layout(name, &layout).await;
    let [first, plant] = [sites[0][0], sites[1][0]];
    let (out, inwards) =
        (testbed.network.can_dial(plant, first, PORTS.0), testbed.network.can_dial(first, plant, PORTS.0));
    assert_eq!((out, inwards), (true, !scenario.has_firewall), "the firewall blocks only connections to the plant");
    if let Some(delay_ms) = scenario.delay_ms {
        let round_trip = testbed.network.round_trip(plant, first, 3);
        eprintln!("figure {name} a round trip between the sites takes {round_trip:.0?}");
        assert!(round_trip >= Duration::from_millis(u64::from(2 * delay_ms)), "the line has its delay");
    }
    eprintln!("figure {name} sites see each other after {:.1?} from the start", sites_alive(&testbed, sites).await);
    testbed
}

async fn carry_out(testbed: &mut Testbed, sites: &[Vec<usize>; 2], step: &Step) {
    tokio::time::sleep(Duration::from_millis(step.pause_ms)).await;
    let mut faults = Vec::new();
    for site_fault in &step.site_faults {
        let kill = |node: &usize| Fault::Kill(Victim::Node(*node));
        let cut_power = |node: &usize| Fault::PowerLoss(Victim::Node(*node));
        match site_fault {
            SiteFault::Cut => faults.push(Fault::CutSide(sites[1].clone())),
            SiteFault::Loss => faults.push(Fault::LossBetween(sites[1].clone(), LOSS_PERCENT)),
            SiteFault::Latency => faults.push(Fault::Latency(LATENCY_MS)),
            SiteFault::KillLeader(site) => faults.push(kill(&testbed.leader_of(&sites[*site]).await)),
            SiteFault::KillAny => {
                let mut random = Random::new(step.node_seed);
                faults.extend(sites.iter().map(|nodes| kill(&nodes[random.below(nodes.len())])));
            }
            SiteFault::KillSite(site) => faults.extend(sites[*site].iter().map(kill)),
            SiteFault::PowerLoss(site) => faults.push(cut_power(&testbed.leader_of(&sites[*site]).await)),
            SiteFault::PowerLossOfSite(site) => faults.extend(sites[*site].iter().map(cut_power)),
        }
    }
    testbed.start_faults(&faults).await;
    tokio::time::sleep(Duration::from_millis(step.hold_ms)).await;
}

/// Number of nodes that do not report the other site as alive.
async fn nodes_without_other_site(testbed: &Testbed) -> usize {
    let mut missing = 0;
    for node in 0..testbed.len() {
        let client = testbed.cluster.client_with(&[node], CALL_TIMEOUT, CALL_TIMEOUT);
        let sites = client.list_sites(v1::ListSitesRequest {}).await.expect("a running node responds").sites;
        missing += usize::from(sites.iter().any(|site| !site.own && site.state != "alive"));
    }
    missing
}

/// Measures the time until the healed sites see each other and until each node accepts a job for the other site.
async fn measure_heal(testbed: &Testbed, sites: &[Vec<usize>; 2], loads: &[Load; 2]) -> (Duration, Duration) {
    let healed = Instant::now();
    let accepting = async |site: usize| {
        let own: Vec<usize> = (0..sites[site].len()).collect();
        loads[site].submit_to_each(0, &own, HEAL_BOUND).await;
        healed.elapsed()
    };
    let (alive, first, plant) = tokio::join!(sites_alive(testbed, sites), accepting(0), accepting(1));
    eprintln!(
        "figure healed: every node of both sites sees the other site alive after {alive:.1?}; a submit for the other \
         site to each node of default after {first:.1?}, of plant after {plant:.1?}"
    );
    (alive, first.max(plant))
}

/// Waits until every node reports the other site as alive, and returns the time this took.
pub(crate) async fn sites_alive(testbed: &Testbed, sites: &[Vec<usize>; 2]) -> Duration {
    let began = Instant::now();
    for node in sites.iter().flatten() {
        let client = testbed.cluster.client_with(&[*node], CALL_TIMEOUT, CALL_TIMEOUT);
        until(&format!("node-{} to see the other site alive", node + 1), HEAL_BOUND, || async {
            let answer = client.list_sites(v1::ListSitesRequest {}).await.map_err(|error| error.to_string())?;
            let other = answer.sites.iter().find(|site| !site.own);
            if other.is_some_and(|site| site.state == "alive") { Ok(()) } else { Err(format!("{:?}", answer.sites)) }
        })
        .await;
    }
    began.elapsed()
}

/// Waits until `node` reports an outbox that `is_wanted` accepts.
async fn until_outbox(testbed: &Testbed, node: usize, is_wanted: fn(&v1::ListOutboxResponse) -> bool) {
    let client: FleetConnection = testbed.cluster.client_with(&[node], CALL_TIMEOUT, CALL_TIMEOUT);
    until(&format!("the outbox of node-{}", node + 1), FINISH_BOUND, || async {
        let answer = client.list_outbox(v1::ListOutboxRequest::default()).await;
        let outbox = answer.map_err(|error| error.to_string())?;
        if is_wanted(&outbox) { Ok(()) } else { Err(format!("{outbox:?}")) }
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_has_every_fault_and_ends_with_a_long_cut() {
        const FAULTS: [SiteFault; 4] =
            [SiteFault::Cut, SiteFault::Loss, SiteFault::KillLeader(0), SiteFault::KillLeader(1)];
        for seed in 0..50 {
            for length_ms in [35_000, 60_000] {
                let steps = plan(&mut Random::new(seed), &FAULTS, length_ms);
                assert_eq!(steps, plan(&mut Random::new(seed), &FAULTS, length_ms), "seed {seed}");
                let whole_ms = steps.iter().map(|step| step.pause_ms + step.hold_ms).sum::<u64>();
                assert!(whole_ms <= length_ms + 500, "seed {seed}: {whole_ms}");
                for site_fault in FAULTS {
                    assert!(
                        steps.iter().any(|step| step.site_faults.contains(&site_fault)),
                        "seed {seed}: {site_fault:?}"
                    );
                }
                assert_eq!(steps.last().expect("there is one").hold_ms, LAST_CUT_MS_MAX.min(length_ms / 4));
            }
        }
    }
}
