//! Robots are killed at every step of the workflow `test/tour`, which has each kind of step.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use serde_json::json;

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::{read, until_job, until_state};
use crate::harness::tool::text;

/// A point of the tour at which a job stays until the test lets it continue.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Stop {
    /// These steps are running.
    Steps(&'static [&'static str]),
    /// The only stop that ends by itself.
    Sleep,
    Approval,
    Event,
}

/// All stops in their order. `inner` is the step of a child job. `left` has ended while `right` and `middle` run.
const STOPS: [Stop; 9] = [
    Stop::Steps(&["first"]),
    Stop::Steps(&["retried"]),
    Stop::Steps(&["tool"]),
    Stop::Sleep,
    Stop::Approval,
    Stop::Event,
    Stop::Steps(&["inner"]),
    Stop::Steps(&["right", "middle"]),
    Stop::Steps(&["last"]),
];
const STEPS: [&str; 8] = ["first", "retried", "tool", "inner", "left", "right", "middle", "last"];
/// Milliseconds of a sleep during which a robot is killed.
const LONG_SLEEP: u64 = 3_000;

impl Stop {
    fn steps(self) -> &'static [&'static str] {
        if let Self::Steps(steps) = self { steps } else { &[] }
    }
}

/// How often a step runs without a kill.
fn attempts(step: &str) -> usize {
    if step == "retried" { 2 } else { 1 }
}

/// One job of `test/tour`.
struct Tour {
    label: String,
    job: String,
}

impl Tour {
    async fn submit(fleet: &CodeFleet, label: String, pause: u64) -> Self {
        STOPS.iter().flat_map(|stop| stop.steps()).for_each(|step| fleet.hold(&format!("{label}-{step}")));
        let mut input = fleet.input(&label);
        input["pause"] = json!(pause);
        Self { job: fleet.submit("test/tour", &input, &[]).await, label }
    }

    /// Submits a job, and leads it to the stop with this number.
    async fn stopped_at(fleet: &CodeFleet, number: usize) -> (usize, Self) {
        let pause = if STOPS[number] == Stop::Sleep { LONG_SLEEP } else { 10 };
        let tour = Self::submit(fleet, format!("stop{number}"), pause).await;
        tour.pass(fleet, &STOPS[..number]).await;
        tour.reach(fleet, STOPS[number]).await;
        (number, tour)
    }

    fn step(&self, name: &str) -> String {
        format!("{}-{name}", self.label)
    }

    async fn reach(&self, fleet: &CodeFleet, stop: Stop) {
        let client = fleet.cluster.client();
        match stop {
            Stop::Steps(steps) => {
                for step in steps {
                    fleet.recorder.until_repeated(&self.step(step), attempts(step) - 1).await;
                }
            }
            Stop::Sleep => {
                let states = ["waiting", "awaiting_approval"];
                until_job(&client, &self.job, "asleep", |job| states.contains(&job.state.as_str())).await;
            }
            Stop::Approval => drop(until_state(&client, &self.job, "awaiting_approval").await),
            Stop::Event => drop(until_state(&client, &self.job, "waiting").await),
        }
    }

    async fn leave(&self, fleet: &CodeFleet, stop: Stop) {
        match stop {
            Stop::Steps(steps) => steps.iter().for_each(|step| fleet.release(&self.step(step))),
            Stop::Sleep => {}
            Stop::Approval => fleet.grant(&self.job, &[]).await,
            Stop::Event => {
                let data = json!({"payer": self.label}).to_string();
                let publish = ["event", "publish", "test.paid", "--subject", &self.job, "--data", &data];
                fleet.operator.until_accepted(&publish).await;
            }
        }
    }

    async fn pass(&self, fleet: &CodeFleet, stops: &[Stop]) {
        for stop in stops {
            self.reach(fleet, *stop).await;
            self.leave(fleet, *stop).await;
        }
    }

    /// Checks that only the steps of `kills` ran again, each with its own key, and that the output has their last results.
    async fn judge(&self, fleet: &CodeFleet, kills: &[Stop]) {
        let output = fleet.output(&self.job).await;
        let mut expected = json!({"slept": true, "paid": {"payer": self.label}});
        let mut all_keys = BTreeSet::new();
        for step in STEPS {
            let keys = fleet.keys(&self.step(step));
            let interruptions = kills.iter().filter(|stop| stop.steps().contains(&step)).count();
            assert_eq!(keys.len(), attempts(step) + interruptions, "runs of {step} after kills at {kills:?}");
            assert!(keys.iter().all(|key| !key.is_empty() && *key == keys[0]), "keys of {step}: {keys:?}");
            assert!(all_keys.insert(keys[0].clone()), "{step} has the key of another step");
            expected[step] = json!(fleet.last_result(&self.step(step)));
        }
        assert_eq!(output, expected, "after kills at {kills:?}");
        let children = fleet.operator.json(&["job", "list", "--parent", &self.job]).await;
        assert_eq!(children["jobs"].as_array().map(Vec::len), Some(1), "{children:#}");
    }

    /// The node that runs the job or its child. A parked job has none, so it loses the leader instead.
    async fn robot(&self, fleet: &CodeFleet, stop: Stop) -> usize {
        let job = match stop.steps() {
            [] => return fleet.cluster.leader(&[0, 1, 2]).await,
            ["inner"] => text(&fleet.operator.json(&["job", "list", "--parent", &self.job]).await["jobs"][0]["jobId"]),
            _ => self.job.clone(),
        };
        fleet.cluster.index_of(&read(&fleet.cluster.client(), job).await.expect("the job exists").node)
    }
}

/// Each stop has a job of its own, so one kill is enough. A further job is in a step with `once`.
async fn kill_repeats_only_running_steps(language: Language) {
    let mut fleet = CodeFleet::start("kill", language, 1).await;
    fleet.deploy("tour").await;
    fleet.hold("once-pay");
    let once = fleet.submit_named("once").await;
    let (asleep, others): (Vec<usize>, Vec<usize>) = (0..STOPS.len()).partition(|stop| STOPS[*stop] == Stop::Sleep);
    let mut tours = join_all(others.into_iter().map(|stop| Tour::stopped_at(&fleet, stop))).await;
    fleet.recorder.until_requested("once-pay").await;
    tours.push(Tour::stopped_at(&fleet, asleep[0]).await);

    fleet.cluster.nodes[0].kill();
    fleet.restart(&[0]).await;
    fleet.release("once-pay");

    let fleet = &fleet;
    join_all(tours.iter().map(|(stop, tour)| async move {
        tour.pass(fleet, &STOPS[*stop..]).await;
        tour.judge(fleet, &[STOPS[*stop]]).await;
    }))
    .await;
    let error = fleet.error(&once).await;
    assert!(text(&error["type"]).ends_with("/lost"), "{error:#}");
    assert_eq!(fleet.runs("once", ["pay", "after"]), [1, 0]);
}

in_each_language! {
    #[ignore = "slow: kills nodes; needs Python 3.11 and Node.js 26"]
    kill_repeats_only_running_steps
}

/// The killed node stays down until another one has taken over its steps.
async fn job_survives_a_kill_at_every_step(language: Language) {
    let mut fleet = CodeFleet::start("kills", language, 3).await;
    fleet.deploy("tour").await;
    let tour = Tour::submit(&fleet, "all".to_owned(), LONG_SLEEP).await;
    for stop in STOPS {
        tour.reach(&fleet, stop).await;
        let robot = tour.robot(&fleet, stop).await;
        fleet.cluster.nodes[robot].kill();
        for step in stop.steps() {
            fleet.recorder.until_repeated(&tour.step(step), attempts(step)).await;
        }
        fleet.restart(&[robot]).await;
        fleet.cluster.leader(&[0, 1, 2]).await;
        tour.leave(&fleet, stop).await;
    }
    tour.judge(&fleet, &STOPS).await;
}

in_each_language! {
    #[ignore = "slow: kills nine nodes; needs Python 3.11 and Node.js 26"]
    job_survives_a_kill_at_every_step
}
