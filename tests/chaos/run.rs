//! One run: a fleet under load, the faults of a seed with a heal after each step, the end of all jobs, and the judge.

use std::time::{Duration, Instant};

use crate::chaos::load::{CALL_TIMEOUT, Clients, Load};
use crate::chaos::outcome::Outcome;
use crate::chaos::plan::{Kind, Step, plan};
use crate::chaos::scenarios::Scenario;
use crate::chaos::stalls::Stalls;
use crate::chaos::testbed::Testbed;
use crate::harness::history::read_site_view;
use crate::harness::judge::finish;
use crate::harness::seed::{Random, sized};

/// Time limit for open jobs after the last heal.
pub(crate) const FINISH_BOUND: Duration = Duration::from_secs(90);
/// Time limit for a healed node to accept a job.
const ACCEPT_BOUND: Duration = Duration::from_secs(30);
/// Time limit for a run with up to a minute of faults; longer runs get the additional time.
const RUN_BOUND: Duration = Duration::from_secs(180);
/// Clients that submit at the same time.
const CLIENTS: u64 = 5;

/// A scenario of one site.
#[derive(Clone, Copy)]
pub(crate) struct OneSite {
    pub(crate) name: &'static str,
    pub(crate) nodes: usize,
    pub(crate) kinds: &'static [Kind],
    /// Most faults at the same time.
    pub(crate) together: usize,
    pub(crate) has_disks: bool,
    /// Makes the steps for a number of milliseconds.
    pub(crate) plan: fn(&Self, &mut Random, u64) -> Vec<Step>,
}

/// How long faults continue: `FLEET_CHAOS_SECONDS`, or the default for the size of the tests.
pub(crate) fn length() -> Duration {
    let seconds = std::env::var("FLEET_CHAOS_SECONDS").ok();
    let seconds = seconds.map(|text| text.parse().expect("FLEET_CHAOS_SECONDS is a number"));
    Duration::from_secs(seconds.unwrap_or_else(|| sized(10, 35, 120)))
}

/// Runs `scenario` on its own runtime, so that none of its tasks are left when the next one begins.
///
/// # Panics
/// If it does not finish in time.
pub(crate) fn run_scenario(scenario: &Scenario, seed: u64, length: Duration) -> Outcome {
    let bound = RUN_BOUND + length.saturating_sub(Duration::from_secs(60));
    block_on(async {
        let mut run = Box::pin(scenario.run(seed, length));
        match tokio::time::timeout(bound, &mut run).await {
            Ok(outcome) => outcome,
            // This panic drops the running nodes, which keeps their logs.
            Err(_) => panic!("{} with seed {seed} took more than {bound:?}", scenario.name()),
        }
    })
}

/// Runs `future` on a new runtime.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(4).enable_all().build();
    runtime.expect("a runtime can be made").block_on(future)
}

/// The seed of `scenario` in the scripts: FNV-1a of its name. It is fixed, so that a failure comes from the change under
/// test.
pub(crate) fn seed_of(scenario: &str) -> u64 {
    scenario.bytes().fold(0xCBF2_9CE4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3))
}

/// A random plan with the scenario's kinds of faults.
pub(crate) fn random_plan(scenario: &OneSite, random: &mut Random, length_ms: u64) -> Vec<Step> {
    plan(random, scenario.kinds, scenario.together, scenario.nodes, length_ms)
}

/// Runs a scenario of one site.
pub(crate) async fn run_once(scenario: &OneSite, seed: u64, length: Duration) -> Outcome {
    let began = Instant::now();
    let length_ms = u64::try_from(length.as_millis()).expect("a run has an end");
    let steps = (scenario.plan)(scenario, &mut Random::new(seed), length_ms);
    let mut testbed = Testbed::new(scenario.name, scenario.nodes, scenario.has_disks).await;
    eprintln!("figure {} {} nodes are up after {:.1?}", scenario.name, testbed.len(), began.elapsed());
    let nodes =
        (0..testbed.len()).map(|node| testbed.cluster.client_with(&[node], CALL_TIMEOUT, CALL_TIMEOUT)).collect();
    let recorder = testbed.recorder.url();
    let (site, target, count, cancels_jobs) = ("default", "", CLIENTS, false);
    let load = Load::start(Clients { site, target, nodes, recorder, count, cancels_jobs, seed });
    let (mut outcome, stalls) = (Outcome::default(), Stalls::start());
    for (round, step) in steps.iter().enumerate() {
        let (whole, accepted) = carry_out(&mut testbed, &load, round, step).await;
        outcome.record_heal(whole, accepted);
    }
    let mut history = load.finish().await;
    testbed.record_stalls(&stalls);
    history.merge(std::mem::take(&mut testbed.history));
    let all = testbed.cluster.up();
    outcome.violations = finish(&testbed.cluster, &all, &history, &testbed.recorder, FINISH_BOUND).await;
    testbed.cluster.has_failed = !outcome.violations.is_empty();
    let view = read_site_view(&testbed.cluster.client()).await.expect("a healed fleet answers");
    let jobs = usize::try_from(view.jobs.values().sum::<u64>()).expect("they can be counted");
    assert_eq!(jobs, history.submits.len(), "each key is one job, and there are no others: {view:?}");
    outcome.jobs = jobs;
    outcome.given_up = view.jobs.get("dead_lettered").copied().unwrap_or_default() as usize;
    outcome.requests = testbed.recorder.requests().len();
    outcome.stalls = stalls.worst();
    let (name, steps, running_jobs) = (scenario.name, steps.len(), history.running_jobs.len());
    eprintln!("figure {name} seed {seed}: {steps} steps of faults, {running_jobs} jobs seen on nodes; {outcome}");
    outcome
}

/// Runs `step` and heals the fleet. Returns the time until all nodes saw each other, and until all accepted a job.
async fn carry_out(testbed: &mut Testbed, load: &Load, round: usize, step: &Step) -> (Duration, Duration) {
    tokio::time::sleep(Duration::from_millis(step.pause_ms)).await;
    testbed.record_running_jobs(&load.parking()).await;
    testbed.start_faults(&step.faults).await;
    tokio::time::sleep(Duration::from_millis(step.hold_ms)).await;
    testbed.heal().await;
    let healed = Instant::now();
    let all: Vec<usize> = (0..testbed.len()).collect();
    let accepting = async {
        load.submit_to_each(round, &all, ACCEPT_BOUND).await;
        healed.elapsed()
    };
    let (whole, accepted) = tokio::join!(testbed.wait_for_membership(&all), accepting);
    eprintln!("figure step {round}: full membership after {whole:.1?}, a submit to each node after {accepted:.1?}");
    (whole, accepted)
}
