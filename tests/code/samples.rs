//! The samples of the manual have each effect once, although their node is killed at every function and wait.
//!
//! All jobs advance together. In round N, each goes to its stop N, and then one kill serves them all. Every job makes
//! progress between two kills, so none reaches its limit of lost robots.

mod script;
mod service;

use std::sync::Arc;
use std::time::Instant;

use futures_util::future::join_all;
use serde_json::json;

use self::script::{Action, Effect, Script, Stop};
use self::service::Service;
use super::fleet::CodeFleet;
use super::language::{Language, in_checkout};
use super::programs::{copy_sources, read};
use crate::harness::jobs::{JOB_BOUND, until_job, until_state};
use crate::harness::tool::{send, text, until_api};
use crate::harness::wait::until;

const WEBHOOK_SECRET: &str = "secret-of-the-samples";

/// A node with the deployed samples of one language.
struct Samples {
    fleet: CodeFleet,
    service: Arc<Service>,
    /// The end of each round so far.
    kills: Vec<Instant>,
}

impl Samples {
    async fn deploy(language: Language, scripts: &[Script]) -> Self {
        let fleet = CodeFleet::start("samples", language, 1).await;
        copy_sources(&in_checkout("docs/examples/code").join(language.name()), &fleet.sources().join("samples"));
        fleet.fleetctl(&["workflow", "deploy", "samples"]).await;

        let paid = format!("{}/paid", language.name());
        let create = ["trigger", "create", "paid", "--webhook", "--auth", "header", "--secret", WEBHOOK_SECRET];
        fleet.operator.until_accepted(&[create.as_slice(), &["--input", "body", "--workflow", &paid]].concat()).await;

        let effects = scripts.iter().flat_map(|script| &script.stops).flat_map(|stop| &stop.effects).cloned().collect();
        let service = Service::start(fleet.recorder.clone(), effects).await;
        Self { fleet, service, kills: Vec::new() }
    }

    async fn kill_and_restart(&mut self) {
        self.fleet.cluster.nodes[0].kill();
        self.kills.push(Instant::now());

        self.fleet.restart(&[0]).await;
        self.fleet.cluster.leader(&[0]).await;
    }

    /// The round in which each request for `effect` arrived.
    fn rounds(&self, effect: &Effect) -> Vec<usize> {
        let requests = self.service.requests(effect);
        requests.iter().map(|request| self.kills.partition_point(|kill| *kill < request.arrived)).collect()
    }

    /// Leads a job to its stop of this round, or past its last one. The first round submits it, and sets `job`.
    async fn advance(&self, script: &Script, job: &mut String) {
        let round = self.kills.len();
        if round == 0 {
            let mut input = script.input.clone();
            input["service"] = json!(self.service.url);
            *job = self.fleet.submit(&format!("{}/{}", self.fleet.language.name(), script.sample), &input, &[]).await;
        } else if let Some(stop) = script.stops.get(round - 1) {
            if let Some(action) = &stop.then {
                self.act(action, job).await;
            }
            stop.effects.iter().for_each(|effect| self.service.release(effect));
        }

        match script.stops.get(round) {
            Some(stop) => self.reach(stop, job).await,
            None => self.judge_end(script, job).await,
        }
    }

    async fn reach(&self, stop: &Stop, job: &str) {
        if let Some(step) = &stop.wait {
            until_job(&self.fleet.cluster.client(), job, &format!("at the step {step}"), |seen| {
                seen.tasks.iter().any(|task| task.task.ends_with(&format!("/steps/{step}")))
            })
            .await;
        }

        for effect in &stop.effects {
            let look = || async move {
                let is_held = self.rounds(effect).iter().skip(effect.outages).any(|round| *round == self.kills.len());
                if is_held { Ok(()) } else { Err(format!("{:?}", self.fleet.recorder.requests())) }
            };
            until(&format!("job {job} to send {} {}", effect.path, effect.body), JOB_BOUND, look).await;
        }
    }

    async fn act(&self, action: &Action, job: &str) {
        let fleet = &self.fleet;
        match action {
            Action::Signal(kind, data) => {
                fleet.fleetctl(&["job", "send", job, kind, "--data", &data.to_string()]).await;
            }
            Action::Request(kind, data, expected) => {
                let response = fleet.fleetctl(&["job", "send", job, kind, "--data", &data.to_string(), "--wait"]).await;
                assert_eq!(response, *expected);
            }
            Action::Webhook(body) => {
                let port = fleet.cluster.nodes[0].http_port;
                until_api(port).await;
                let headers = [("x-api-key", WEBHOOK_SECRET), ("content-type", "application/json")];
                let (status, response) = send(port, "POST", "/hooks/paid", &headers, &body.to_string()).await;
                assert_eq!(status, 202, "{response}");
            }
            Action::Grant => fleet.grant(job, &[]).await,
            Action::Cancel => drop(fleet.fleetctl(&["job", "cancel", job]).await),
            Action::AwaitEnd => drop(fleet.output(job).await),
        }
    }

    async fn judge_end(&self, script: &Script, job: &str) {
        let fleet = &self.fleet;
        let Some(mut expected) = script.output.clone() else {
            let reason = until_state(&fleet.cluster.client(), job, "cancelled").await.reason;
            assert!(reason.contains("the cleanup finished"), "{reason}");
            return;
        };

        let mut output = fleet.output(job).await;
        while let Some(successor) = output.get("continuedAs").map(text) {
            output = fleet.output(&successor).await;
        }
        if let Some(member) = &script.detached {
            fleet.output(&text(&output[member])).await;
            expected[member] = output[member].clone();
        }
        assert_eq!(output, expected, "the output of {}", script.sample);

        let shown = fleet.fleetctl(&["job", "get", job]).await;
        assert_eq!(shown["workflowState"], script.state, "the state of {}", script.sample);
    }

    /// Each effect is sent before its kill, once more after it, and never again.
    fn judge_repetitions(&self, script: &Script) {
        for (round, stop) in script.stops.iter().enumerate() {
            // On a slow machine, a timer may end before its kill, which then interrupts the next step too.
            let follows_timer = script.stops[..round].last().is_some_and(Stop::is_timer);
            for effect in &stop.effects {
                let mut rounds = self.rounds(effect);
                rounds.retain(|seen| !follows_timer || seen + 1 != round);

                let mut expected = vec![round; effect.outages + 1];
                expected.push(round + 1);
                assert_eq!(rounds, expected, "the rounds of {} {}", effect.path, effect.body);
            }
        }
    }
}

async fn samples_survive_a_kill_at_every_step(language: Language) {
    let source = read(&in_checkout("tests/code/samples/scripts.json"));
    let scripts: Vec<Script> = serde_json::from_str(&source).expect("the scripts are valid");
    let last_round = scripts.iter().map(|script| script.stops.len()).max().expect("there are scripts");
    let mut samples = Box::pin(Samples::deploy(language, &scripts)).await;
    let mut jobs = vec![String::new(); scripts.len()];

    for round in 0..=last_round {
        // Timers start last, so that they still run at the kill.
        let (timers, others): (Vec<_>, Vec<_>) =
            scripts.iter().zip(&mut jobs).partition(|(script, _)| script.stops.get(round).is_some_and(Stop::is_timer));
        for group in [others, timers] {
            join_all(group.into_iter().map(|(script, job)| samples.advance(script, job))).await;
        }

        if round < last_round {
            samples.kill_and_restart().await;
        }
    }

    samples.service.judge();
    for script in &scripts {
        samples.judge_repetitions(script);
    }
}

in_each_language! {
    #[ignore = "slow: kills the node at each step of ten samples; needs Python 3.11 and Node.js 26"]
    samples_survive_a_kill_at_every_step
}
