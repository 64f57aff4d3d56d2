//! Times in the past: each starts exactly one job, one after the other.

use fleet_core::{Clock, SystemClock};
use serde_json::Value;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::tool::{Operator, text, words};
use crate::harness::wait::until;

/// A job takes a moment, and returns the time for which it was scheduled.
const WORKFLOW: &str = "document: {dsl: 1.0.3, namespace: shop, name: when, version: 1.0.0}
do: [{pause: {wait: {milliseconds: 200}}}, {show: {set: {at: '${ $workflow.scheduledAt.iso8601 }'}}}]";

/// Starts a site with the schedule `s`.
async fn start(name: &str, nodes: usize, settings: &str) -> (Cluster, Operator) {
    let cluster = Cluster::start(name, nodes, 2).await;
    let operator = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    let file = cluster.root().join("when.yaml");
    std::fs::write(&file, WORKFLOW).expect("the file can be written");
    let create = format!("schedule create s {} {settings}", file.display());
    operator.until_accepted(&words(&create)).await;
    (cluster, operator)
}

/// Waits until `count` jobs of the schedule have completed. Returns all completed ones, the oldest first.
async fn completed(operator: &Operator, count: usize) -> Vec<Value> {
    until(&format!("{count} jobs to complete"), JOB_BOUND, || async {
        let listed = operator.json(&words("job list --schedule s --state completed")).await;
        let jobs: Vec<Value> = listed["jobs"].as_array().into_iter().flatten().rev().cloned().collect();
        if jobs.len() >= count { Ok(jobs) } else { Err(listed.to_string()) }
    })
    .await
}

fn assert_one_after_the_other(jobs: &[Value]) {
    for pair in jobs.windows(2) {
        assert!(text(&pair[0]["endedAt"]) <= text(&pair[1]["startedAt"]), "{pair:#?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_missed_times_run_one_after_the_other() {
    let (mut cluster, operator) = start("catch-up", 1, "--every 1s --catch-up all --max-runs 7").await;
    cluster.nodes[0].kill();
    let back_ms = SystemClock.now().0 + 5_000;
    until("five times to pass", JOB_BOUND, || async {
        if SystemClock.now().0 >= back_ms { Ok(()) } else { Err("the outage lasts".to_owned()) }
    })
    .await;
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    let jobs = completed(&operator, 7).await;
    assert_one_after_the_other(&jobs);
    let schedule = operator.json(&words("schedule get s")).await;
    assert_eq!(["started", "skipped", "missed"].map(|count| schedule[count].as_u64()), [7, 0, 0].map(Some));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_end_of_a_schedule_keeps_its_waiting_times() {
    let (_cluster, operator) = start("waiting-times", 1, "--cron @yearly").await;
    for command in ["queue create q", "queue pause q", "schedule set s --queue q --every 1s --catch-up all"] {
        operator.must(&words(command)).await;
    }
    let next = async || text(&operator.json(&words("schedule get s")).await["nextAt"]);
    let waiting = until("a time to wait for three seconds", JOB_BOUND, || async {
        let next = next().await;
        let limit = SystemClock.now().saturating_sub(std::time::Duration::from_secs(3)).to_string();
        if next < limit { Ok(next) } else { Err(next) }
    })
    .await;
    operator.must(&words("schedule set s --end 2090-01-01")).await;
    assert_eq!(next().await, waiting);
    let changed = operator.json(&words("schedule set s --every 1h")).await;
    assert_eq!(changed["notes"][0], format!("the times that waited since {waiting} run as a backfill"));
    assert_eq!(changed["schedule"]["backfill"]["next"], waiting);

    let refused = operator.run(&words("schedule delete s")).await;
    assert!(refused.stderr.contains("--discard"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_and_its_retries_read_the_scheduled_time() {
    let (cluster, operator) = start("scheduled-at", 1, "--every 1s --max-runs 1").await;
    let job = completed(&operator, 1).await.remove(0);
    let (id, tick) = (text(&job["jobId"]), &operator.json(&words("schedule get s")).await["recent"][0]["tick"]);
    assert!(tick.is_string() && job["scheduledAt"] == *tick, "{job}");
    assert_eq!(output_of(&cluster.client(), &id).await["at"], *tick);
    for from in ["--from-beginning", "--from show"] {
        let retry = operator.json(&words(&format!("job retry {id} {from} --again"))).await;
        assert_eq!(output_of(&cluster.client(), text(&retry["jobId"])).await["at"], *tick, "{from}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backfill_runs_each_time_once_when_its_leader_dies() {
    let (mut cluster, operator) = start("backfill", 3, "--cron @yearly").await;
    let refused = operator.run(&words("schedule backfill s --from 2021-02-01 --to 2021-03-01")).await;
    assert!(refused.code == Some(2) && refused.stderr.contains("no past time"), "{refused:#?}");
    let leader = cluster.leader(&[0, 1, 2]).await;
    operator.until_accepted(&words("schedule backfill s --from 2010-01-01 --to 2022-01-01 --timezone UTC")).await;
    completed(&operator, 2).await;
    cluster.nodes[leader].kill();
    let jobs = completed(&operator, 12).await;
    assert_one_after_the_other(&jobs);
    let expected: Vec<String> = (2010..2022).map(|year| format!("{year}-01-01T00:00:00.000Z")).collect();
    assert_eq!(jobs.iter().map(|job| text(&job["scheduledAt"])).collect::<Vec<_>>(), expected);
    let backfill = operator.json(&words("schedule get s")).await["backfill"].take();
    assert_eq!(["started", "waiting"].map(|count| backfill[count].as_u64()), [12, 0].map(Some));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backfill_means_the_days_of_its_schedule() {
    let (_cluster, operator) = start("backfill-zone", 1, "--cron @yearly --timezone Pacific/Kiritimati").await;
    operator.must(&words("schedule backfill s --from 2020-01-01 --to 2021-01-01")).await;
    assert_eq!(completed(&operator, 1).await[0]["scheduledAt"], "2019-12-31T10:00:00.000Z");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_without_an_effect_get_a_note_or_a_refusal() {
    let (cluster, operator) = start("schedule-notes", 1, "--cron @yearly --timezone Asia/Tokyo").await;
    operator.must(&words("queue create q --priority 3")).await;
    for (settings, note) in [
        ("--queue q", "the priority of queue `q`"),
        ("--every 24h", "name Asia/Tokyo again"),
        (r#"--calendar {"days":"mon-fri"}"#, "calendar is in UTC"),
        ("--catch-up-within 20s", "over a minute late"),
    ] {
        let changed = operator.json(&words(&format!("schedule set s {settings}"))).await;
        assert!(changed["notes"].to_string().contains(note), "{settings}: {changed}");
    }
    let file = cluster.root().join("typed.yaml");
    let create = format!("schedule create typed {} --on shop.paid", file.display());
    for (kind, code) in [("object", 2), ("array, minItems: 1", 0)] {
        std::fs::write(&file, format!("{WORKFLOW}\ninput: {{schema: {{document: {{type: {kind}}}}}}}"))
            .expect("it is writable");
        let created = operator.run(&words(&create)).await;
        assert_eq!(created.code, Some(code), "{created:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.11"]
async fn code_of_a_backfill_sees_each_night() {
    let cluster = Cluster::start("backfill-code", 1, 2).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let file = cluster.root().join("closing.py");
    let source = "from fleet_workflows import workflow\n\n@workflow('shop/closing', version='1.2.3')\ndef closing(job):\n    \
                  return [job.scheduled_at.date().isoformat(), job.site, job.version]\n";
    std::fs::write(&file, source).unwrap();
    operator.until_accepted(&["schedule", "create", "s", file.to_str().unwrap(), "--cron", "0 0 1,2 1 *"]).await;

    operator.must(&words("schedule backfill s --from 2026-01-01T00:00:00Z --to 2026-01-03T00:00:00Z")).await;

    for (job, day) in completed(&operator, 2).await.iter().zip(["2026-01-01", "2026-01-02"]) {
        let job = operator.json(&["job", "get", &text(&job["jobId"])]).await;
        assert_eq!(job["output"], serde_json::json!([day, job["site"], "1.2.3"]));
    }
}
