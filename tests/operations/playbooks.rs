//! The playbooks in `config/playbooks`, with real alerts and restarts.

use std::fs;

use serde_json::{Value, json};

use super::functions::{audited, calling, fails, file, refused, submit, with_key};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::tool::{Operator, admin, text, words};
use crate::harness::wait::until;

/// Deploys all playbooks, with a shorter interval for the one that polls.
async fn install_all(cluster: &Cluster, admin: &Operator) -> usize {
    let files: Vec<_> = fs::read_dir("config/playbooks").expect("it exists").flatten().collect();
    for entry in &files {
        let (playbook, copy) = (fs::read_to_string(entry.path()).expect("it is text"), cluster.root().join("p.yaml"));
        let command = format!("fleetctl workflow deploy {}", entry.path().display());
        assert!(playbook.contains(&command), "it names its command: {command}");
        fs::write(&copy, playbook.replace("interval: PT5M", "interval: PT1S")).expect("it is written");
        admin.until_accepted(&["workflow", "deploy", &copy.display().to_string()]).await;
    }
    files.len()
}

/// Waits until `node` is in `state`.
async fn until_node(admin: &Operator, node: &str, state: &str) {
    until(&format!("{node} to be {state}"), JOB_BOUND, || async {
        let seen = admin.json(&["node", "get", node]).await;
        if seen["state"] == state { Ok(()) } else { Err(seen.to_string()) }
    })
    .await;
}

/// Waits until `playbook` has `count` jobs, and returns the id of the latest.
async fn until_jobs(admin: &Operator, playbook: &str, count: usize) -> String {
    until(&format!("{count} jobs of {playbook}"), JOB_BOUND, || async {
        let jobs = admin.json(&["job", "list", "--workflow", playbook]).await["jobs"].clone();
        let is_complete = jobs.as_array().is_some_and(|jobs| jobs.len() == count);
        if is_complete { Ok(text(&jobs[0]["jobId"])) } else { Err(jobs.to_string()) }
    })
    .await
}

/// Waits until `job` waits in its task `pause`, and returns the successful entries about `action` in the audit log.
async fn after_acting(admin: &Operator, job: &str, action: &str) -> Vec<Value> {
    until("the pause", JOB_BOUND, || async {
        let seen = admin.json(&["job", "get", job]).await;
        let is_pause = |task: &Value| task["name"] == "pause" && task["state"] != "pending";
        let has_paused = seen["tasks"].as_array().is_some_and(|tasks| tasks.iter().any(is_pause));
        assert!(!seen["tasks"].to_string().contains("\"faulted\""), "{seen}");
        if has_paused { Ok(()) } else { Err(seen.to_string()) }
    })
    .await;
    let by_job = |entry: &Value| text(&entry["caller"]).ends_with(job) && entry["outcome"] == "ok";
    audited(admin, action).await.into_iter().filter(by_job).collect()
}

/// Rules that fire in stages. Each further deployed workflow begins the next stage.
const RULES: &str = r#"groups:
- name: stages
  rules:
  - alert: ServiceDown
    expr: (up{node="node-2"} and on() (max(fleet_catalog_entries) == 8)) or (up and on() (max(fleet_catalog_entries) == 10))
  - {alert: HighMemoryUsage, expr: 'up{node="node-2"} and on() (max(fleet_catalog_entries) >= 11)'}
  - {alert: DiskSpaceLow, expr: 'up{node="node-1"} and on() (max(fleet_catalog_entries) >= 11)'}
  - {alert: QueueBackup, expr: 'max(fleet_catalog_entries) == 12'}
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alerts_start_playbooks_that_act_within_limits() {
    let mut cluster = Cluster::new_secured("playbooks-alerts", 4);
    let rules = cluster.root().join("rules.yaml");
    fs::create_dir_all(cluster.root()).and_then(|()| fs::write(&rules, RULES)).expect("it is written");
    let config = cluster.write_config(&format!("alerts: {{interval-ms: 200, rules: ['{}']}}", rules.display()));
    cluster.add_node(&["--config", &config]).await;
    cluster.add_node(&["--config", &config, "--tag", "spare"]).await;
    let (admin, client) = (admin(&cluster, 0), cluster.client_of(&[0]));
    assert_eq!(install_all(&cluster, &admin).await, 7, "the rules count the workflows");
    let stage = async |number: u32| {
        let path = file(&cluster, &format!("stage/s{number}"), json!({ "do": [{ "step": { "set": { "a": 1 } } }] }));
        admin.must(&["workflow", "deploy", &path]).await;
    };

    stage(8).await;
    until_node(&admin, "node-2", "draining").await;
    stage(9).await;
    assert_eq!(output_of(&client, until_jobs(&admin, "fleet/drain", 1).await).await["handled"], json!(["node-2"]));
    until_node(&admin, "node-2", "alive").await;

    // No node is healthy, so none is drained.
    stage(10).await;
    let second = until_jobs(&admin, "fleet/drain", 2).await;
    assert_eq!(output_of(&client, second).await["handled"], json!([]));

    stage(11).await;
    let job = until_jobs(&admin, "fleet/free-disk", 1).await;
    assert_eq!(after_acting(&admin, &job, "log.archive").await.len(), 1);
    let job = until_jobs(&admin, "fleet/restart", 1).await;
    assert_eq!(after_acting(&admin, &job, "node.restart").await.len(), 1);
    assert_eq!(cluster.nodes[1].log().matches("restarting on request").count(), 1);

    admin.must(&words("node drain node-2")).await;
    stage(12).await;
    let job = until_jobs(&admin, "fleet/scale", 1).await;
    assert_eq!(after_acting(&admin, &job, "node.resume").await.len(), 1);
    until_node(&admin, "node-2", "alive").await;
    // Its alert still fires.
    until_jobs(&admin, "fleet/restart", 1).await;
}

/// Three nodes that can store backups. The first one has the most slots, so it gets the first job.
async fn site_with_backups() -> Cluster {
    let mut cluster = Cluster::new_secured("playbooks-maintenance", 8);
    let (place, passphrase) = (cluster.root().join("backups"), cluster.root().join("passphrase"));
    fs::create_dir_all(&place).and_then(|()| fs::write(&passphrase, "a long passphrase")).expect("it is written");
    let config = format!("backup: {{to: '{}', passphrase-file: '{}'}}", place.display(), passphrase.display());
    let config = cluster.write_config(&config);
    for _ in 0..3 {
        cluster.add_node(&["--config", &config]).await;
        cluster.slots = 2;
    }
    cluster.wait_for_voters(3).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: restarts nodes"]
async fn maintenance_survives_the_restart_of_its_own_node() {
    let cluster = site_with_backups().await;
    let (admin, client) = (admin(&cluster, 1), cluster.client_of(&[1, 2]));
    install_all(&cluster, &admin).await;
    let maintain = r#"submit fleet/maintenance --input {"node":"node-1","monitorSeconds":1}"#;

    let job = submit(&admin, maintain).await;
    assert_eq!(output_of(&client, &job).await, json!({ "node": "node-1" }));
    for (action, count) in
        [("announcement.set", 2), ("node.drain", 1), ("node.resume", 1), ("backup.create", 1), ("node.restart", 1)]
    {
        assert_eq!(audited(&admin, action).await.len(), count, "{action}");
    }
    let drains = [audited(&admin, "node.drain").await, audited(&admin, "node.resume").await].concat();
    assert!(drains[0]["node"] == "node-1" && drains[1]["node"] != "node-1", "the job has moved: {drains:?}");
    assert_eq!(cluster.nodes[0].log().matches("restarting on request").count(), 1);
    until_node(&admin, "node-1", "alive").await;

    // An operator may not create backups: not with an admin's schedule, nor through an admin who runs or retries a job.
    let ops = with_key(&admin, "ops", "--role operator").await;
    let job = submit(&ops, maintain).await;
    fails(&cluster, &job, "does not include backup.create").await;
    until_node(&admin, "node-1", "alive").await;
    let backup = file(&cluster, "fleet/own", calling("fleet/backup", &json!({})));
    let job = submit(&ops, &format!("submit {backup}")).await;
    fails(&cluster, &job, "does not include backup.create").await;
    fails(&cluster, &submit(&admin, &format!("job retry {job}")).await, "does not include backup.create").await;
    refused(&ops, &format!("workflow deploy {backup}"), 5, "only admins").await;
    refused(&ops, "schedule trigger fleet/backup", 5, "only admins").await;

    let created = output_of(&client, submit(&admin, "schedule trigger fleet/backup").await).await;
    assert_eq!(created["backups"][0]["encrypted"], true, "{created}");
    let report = output_of(&client, submit(&ops, "schedule trigger fleet/daily-report").await).await;
    assert_eq!(report["kind"], "daily", "{report}");

    for node in ["node-2", "node-3"] {
        admin.must(&["node", "drain", node]).await;
    }
    until_node(&crate::harness::tool::admin(&cluster, 0), "node-3", "draining").await;
    let job = submit(&admin, maintain).await;
    fails(&cluster, &job, "No other node takes jobs").await;
    until_node(&admin, "node-1", "alive").await;
}
