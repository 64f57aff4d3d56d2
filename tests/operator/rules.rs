//! Each rule of queues and policies holds for each way to start a job.

use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, read};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;
use crate::harness::workflows::calls;

/// The commands that set a rule for the queue and the namespace `NAME`, and words about one of two jobs that show its effect.
const RULES: [(&str, &str); 11] = [
    ("queue pause NAME", "is paused"),
    ("queue set NAME --concurrency 1", "--concurrency N"),
    ("queue set NAME --per-workflow 1", "--per-workflow N"),
    ("queue set NAME --key type --per-key 1", "--per-key N"),
    ("queue set NAME --rate 1/h", "--rate N"),
    ("queue set NAME --concurrency 1 --ttl 1s", "dead_lettered"),
    ("queue set NAME --max-run-time 1s", "timed_out"),
    ("policy set NAME --quota 1/366d", "quota of its namespace"),
    ("policy set NAME --slots 1", "slot"),
    ("policy set NAME --capability http:127.0.0.1 --deny", "policy"),
    // The workflow also computes a host.
    ("policy set NAME --capability http:bank.example --deny", "policy"),
];

#[derive(Clone, Copy, Debug)]
enum Way {
    Submit,
    Item,
    Schedule,
    Webhook,
    Retry,
    Worker,
}

struct Site {
    cluster: Cluster,
    operator: Operator,
    recorder: Recorder,
}

impl Site {
    async fn start(name: &str) -> Self {
        let cluster = Cluster::start(name, 1, 32).await;
        let operator = Operator::at(cluster.nodes[0].endpoint());
        until_api(cluster.nodes[0].http_port).await;
        Self { cluster, operator, recorder: Recorder::start().await }
    }

    async fn run(&self, line: &str, name: &str) -> Value {
        self.operator.json(&words(&line.replace("NAME", name))).await
    }

    async fn post(&self, path: &str, body: &Value) -> Value {
        let (status, response) = send(self.cluster.nodes[0].http_port, "POST", path, &[], &body.to_string()).await;
        assert!(status < 300, "{path}: {response}");
        response
    }

    /// Creates the queue `name`, with a workflow in the namespace `name` whose jobs keep their slots.
    async fn prepare(&self, name: &str) {
        let mut workflow: Value =
            serde_json::from_slice(&calls(&self.recorder.url(), name, 1, 600_000)).expect("it is JSON");
        workflow["document"]["namespace"] = name.into();
        workflow["document"]["name"] = "work".into();
        let never =
            json!({ "if": "${ false }", "call": "http", "with": { "method": "get", "endpoint": "${ .address }" } });
        workflow["do"].as_array_mut().expect("it has tasks").push(json!({ "never": never }));
        self.operator.run_with(&words("workflow deploy - -o json"), workflow.to_string().as_bytes()).await.json(0);
        self.operator.until_accepted(&words(&format!("queue create {name} --workflow {name}/work"))).await;
    }

    async fn start_job(&self, way: Way, name: &str) {
        match way {
            Way::Submit => self.run("submit NAME/work --queue NAME", name).await,
            Way::Item => self.run("queue add NAME --data {}", name).await,
            Way::Schedule => self.run("schedule trigger NAME", name).await,
            Way::Webhook => self.post(&format!("/hooks/{name}"), &json!({})).await,
            Way::Retry => {
                let job = text(&self.run("submit NAME/work --queue NAME --not-before 1h", name).await["jobId"]);
                self.run("job cancel NAME", &job).await;
                self.run("job retry NAME", &job).await
            }
            Way::Worker => {
                self.run("submit NAME/work --queue NAME --tag external", name).await;
                self.post("/api/v1/leases", &json!({ "worker": "pc", "queue": name })).await
            }
        };
    }

    /// Waits until the state or the reason of a job in the queue `name` has `effect`. Returns the states of all its jobs.
    async fn until_shown(&self, name: &str, effect: &str) -> Vec<String> {
        until(&format!("`{effect}` in queue {name}"), JOB_BOUND, || async {
            let mut shown = Vec::new();
            for job in self.run("job list --queue NAME", name).await["jobs"].as_array().expect("it is a list") {
                let job = read(&self.cluster.client(), text(&job["jobId"])).await?;
                shown.push(format!("{}: {}", job.state, job.reason));
            }
            if shown.iter().any(|job| job.contains(effect)) { Ok(shown) } else { Err(shown.join("\n")) }
        })
        .await
    }
}

async fn rules_hold(way: Way) {
    let site = Site::start(&format!("op-rules-{way:?}").to_lowercase()).await;
    for (number, (rule, _)) in RULES.into_iter().enumerate() {
        let name = format!("rule{number}");
        site.prepare(&name).await;
        site.run(rule, &name).await;
        match way {
            Way::Schedule => drop(site.run("schedule create NAME NAME/work --every 300d --queue NAME", &name).await),
            Way::Webhook => {
                site.run("trigger create NAME --webhook --auth none --workflow NAME/work", &name).await;
                site.run("schedule set NAME --queue NAME", &name).await;
            }
            _ => {}
        }
        for _ in 0..2 {
            site.start_job(way, &name).await;
        }
    }

    // An operator who retries a job wants it to run, however long that takes.
    let applies = |rule: &str| !(matches!(way, Way::Retry) && rule.contains("--ttl"));
    for (number, (rule, effect)) in RULES.into_iter().enumerate().filter(|(_, (rule, _))| applies(rule)) {
        let jobs = site.until_shown(&format!("rule{number}"), effect).await;
        let started =
            jobs.iter().filter(|job| ["assigned", "running", "waiting"].iter().any(|state| job.starts_with(state)));
        assert!(started.count() < 2, "{rule}: {jobs:?}");
    }
}

/// One test for each way.
macro_rules! for_ways {
    ($($test:ident: $way:ident),+) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $test() {
            rules_hold(Way::$way).await;
        }
    )+};
}

for_ways!(
    rules_hold_for_submissions: Submit,
    rules_hold_for_items: Item,
    rules_hold_for_schedules: Schedule,
    rules_hold_for_webhooks: Webhook,
    rules_hold_for_retries: Retry,
    rules_hold_for_workers: Worker
);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn simultaneous_claims_respect_the_limit_of_their_queue() {
    let site = Site::start("op-rules-claims").await;
    site.prepare("letters").await;
    site.run("queue set NAME --concurrency 2", "letters").await;
    for _ in 0..4 {
        site.run("submit NAME/work --queue NAME --tag external", "letters").await;
    }
    let claim = async || site.post("/api/v1/leases", &json!({ "worker": "pc" })).await["lease"].take();

    let mut leases = futures_util::future::join_all((0..6).map(|_| claim())).await;
    leases.retain(|lease| !lease.is_null());
    assert_eq!(leases.len(), 2);

    let path = format!("/api/v1/leases/{}/complete", text(&leases[0]["jobId"]));
    site.post(&path, &json!({ "fence": leases[0]["fence"] })).await;
    assert_eq!([claim().await.is_null(), claim().await.is_null()], [false, true]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rule_that_schedules_ignore_gets_a_note() {
    let site = Site::start("op-rules-notes").await;
    site.prepare("night").await;
    assert_eq!(site.run("queue set NAME --priority 3", "night").await["notes"], Value::Null);

    let created = site.run("schedule create NAME NAME/work --every 300d --queue NAME", "night").await;
    assert!(created["notes"].to_string().contains("the priority of queue `night`"), "{created}");
    let changed = site.run("queue set NAME --lease 1m", "night").await;
    assert!(changed["notes"].to_string().contains("the lease of queue `night`"), "{changed}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_backfill_and_deleted_workflow_are_shown() {
    let site = Site::start("op-rules-backfill").await;
    site.prepare("night").await;
    site.operator.must(&["schedule", "create", "night", "night/work", "--cron", "0 3 * * *", "--follow-latest"]).await;
    site.run("schedule backfill NAME --from 2020-01-01 --to 2020-01-05", "night").await;
    site.run("schedule cancel-backfill NAME", "night").await;
    assert!(site.operator.must(&words("schedule get night")).await.contains("cancelled: 1 started, 3 dropped"));

    site.run("workflow delete NAME/work:1.0.0", "night").await;
    assert!(site.operator.must(&words("schedule list")).await.contains("(not following)"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_leader_counts_the_jobs_of_workers() {
    let mut site = Site::start("op-rules-restart").await;
    site.prepare("mixed").await;
    site.run("queue set NAME --concurrency 1", "mixed").await;
    site.start_job(Way::Worker, "mixed").await;
    site.cluster.nodes[0].kill();
    site.cluster.start_node(0);

    site.start_job(Way::Submit, "mixed").await;
    site.until_shown("mixed", "--concurrency N").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_leader_counts_ended_jobs_for_a_rate() {
    let mut site = Site::start("op-rules-rate").await;
    site.prepare("hourly").await;
    site.run("queue set NAME --rate 1/h", "hourly").await;
    site.run("submit NAME/work --queue NAME --tag external", "hourly").await;
    let lease = site.post("/api/v1/leases", &json!({ "worker": "pc" })).await["lease"].take();
    site.post(&format!("/api/v1/leases/{}/complete", text(&lease["jobId"])), &json!({ "fence": lease["fence"] })).await;
    site.cluster.nodes[0].kill();
    site.cluster.start_node(0);

    site.start_job(Way::Submit, "hourly").await;
    site.until_shown("hourly", "--rate N").await;
    let warning = "the rate can be exceeded for one period";
    assert!(!site.cluster.nodes[0].log().contains(warning), "the leader has read all jobs");

    // It reads only a few of the queued jobs, although one of them could have started and failed.
    site.start_job(Way::Submit, "hourly").await;
    site.cluster.nodes[0].kill();
    site.cluster.start_node(0);
    site.cluster.nodes[0].until_logged(warning, START_BOUND).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeats_tell_about_their_first_job() {
    let site = Site::start("op-rules-repeats").await;
    site.prepare("bills").await;
    let submit = words("submit bills/work --queue bills --reference 7 --input");
    site.operator.must(&[&submit[..], &["1"]].concat()).await;
    let repeated = site.operator.run(&[&submit[..], &["2"]].concat()).await;
    assert!(repeated.code != Some(0) && repeated.stderr.contains("but another input"), "{repeated:?}");
    assert_eq!(site.operator.json(&[&submit[..], &["1"]].concat()).await["existing"], true);

    let items = json!({ "items": [{ "input": 3 }], "idempotencyKey": "k" });
    let first = site.post("/api/v1/queues/bills/jobs", &items).await;
    site.run("workflow delete NAME/work:1.0.0", "bills").await;
    let repeated = site.post("/api/v1/queues/bills/jobs", &items).await;
    assert_eq!(text(&repeated["jobs"][0]["jobId"]), text(&first["jobs"][0]["jobId"]));
}
