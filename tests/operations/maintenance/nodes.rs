//! Restart, isolation and the eight steps of a node's maintenance.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::time::Duration;

use serde_json::Value;

use super::{operator_of, refused, until_shown, words};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{cancel, submit, until_job, until_state};
use crate::harness::node::{Machine, binary};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{send, text};
use crate::harness::workflows::{calls, set_only, steps};

/// Longer than any test.
const ENDLESS_MS: u64 = 600_000;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: restarts each node"]
async fn rolling_restart_under_load_loses_no_job() {
    let mut cluster = Cluster::start("ops-rolling", 3, 8).await;
    let (operator, client, recorder) = (operator_of(&cluster), cluster.client(), Recorder::start().await);
    let leader = cluster.leader(&[0, 1, 2]).await;
    let (before, mut jobs) = (operator.json(&words("store status")).await, Vec::new());
    let all = words("node restart --all --timeout 1m");
    let mut rolling = Box::pin(operator.json(&all));
    let restarted = loop {
        let workflow = calls(&recorder.url(), &format!("job{}-", jobs.len()), 3, 100);
        let mut submitting = Box::pin(async {
            let job = submit(&client, workflow).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
            job
        });
        tokio::select! {
            job = &mut submitting => jobs.push(job),
            restarted = &mut rolling => {
                jobs.push(submitting.await);
                break restarted;
            }
        }
    };
    assert_eq!(restarted["nodes"][2]["node"], cluster.nodes[leader].name, "the leader is last: {restarted}");
    for (number, job) in jobs.iter().enumerate() {
        until_state(&client, job, "completed").await;
        assert!(steps(&format!("job{number}-"), 3).iter().all(|step| !recorder.of_step(step).is_empty()), "{job}");
    }
    println!("{} jobs, {} calls", jobs.len(), recorder.requests().len());
    let after = operator.json(&words("store status")).await;
    for (index, node) in cluster.nodes.iter_mut().enumerate() {
        assert!(node.is_running(), "it is the same process");
        assert!(text(&after["nodes"][index]["started"]) > text(&before["nodes"][index]["started"]), "{after}");
    }
    assert!(cluster.nodes[leader].log().contains("handing over the leadership"));

    cluster.nodes[0].kill();
    refused(&operator, &words("node restart node-2"), 1, &["would lose the majority", "--force"]).await;
    refused(&operator, &words("node verify node-1"), 1, &["node-1 does not respond"]).await;
    refused(&operator, &all, 1, &["Not finished", "node-1", "node-2", "node-3"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_runs_a_new_program_but_no_broken_one() {
    let mut cluster = Cluster::new("ops-restart", 4);
    let (program, marker) = (cluster.root().join("fleetd"), cluster.root().join("upgraded"));
    symlink(binary("fleetd"), &program).expect("the folder is writable");
    let launcher =
        ["sh", "-c", "shift; exec \"$0\" \"$@\"", &program.display().to_string()].map(str::to_owned).to_vec();
    let config = cluster.write_config("{}");
    cluster.add_node_at(Machine { launcher, ..Machine::LOOPBACK }, None, &["--config", &config]).await;
    let (operator, client) = (operator_of(&cluster), cluster.client());
    let job = submit(&client, set_only()).await;
    let replace = |script: String| {
        fs::remove_file(&program).expect("it exists");
        fs::write(&program, script).expect("the folder is writable");
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("it is ours");
    };

    let forced = words("node restart node-1 --force");
    refused(&operator, &forced[..3], 1, &["only voter", "--force"]).await;
    cluster.write_config("node: [");
    refused(&operator, &forced, 1, &["would not start", "fleetd.yaml", "keeps running"]).await;
    cluster.write_config("{}");
    replace("#!/missing/interpreter\n".to_owned());
    refused(&operator, &forced, 1, &["cannot be executed"]).await;

    replace(format!("#!/bin/sh\necho $$ > '{}'\nexec '{}' \"$@\"\n", marker.display(), binary("fleetd").display()));
    operator.must(&words("store compact node-1 --force")).await;
    assert_eq!(fs::read_to_string(&marker).expect("the new file ran").trim(), cluster.nodes[0].pid().to_string());
    assert!(cluster.nodes[0].log().contains("compacted the store"));
    until_state(&client, &job, "completed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn isolated_leader_loses_jobs_leadership_and_vote() {
    let cluster = Cluster::start("ops-isolate", 4, 4).await;
    let (operator, client, recorder) = (operator_of(&cluster), cluster.client(), Recorder::start().await);
    let name = &cluster.nodes[cluster.leader(&[0, 1, 2, 3]).await].name;
    let run = async |line: &str| operator.json(&words(&line.replace("NODE", name))).await;
    run("node verify NODE --timeout 1m").await;
    // Each job goes to the node with the most free slots.
    let job = loop {
        let job = submit(&client, calls(&recorder.url(), "long", 1, ENDLESS_MS)).await;
        if until_state(&client, &job, "running").await.node == *name {
            break job;
        }
    };
    refused(&operator, &["node", "wait", name, "--timeout", "0s"], 4, &["still runs 1 job"]).await;

    run("node isolate NODE").await;
    until_job(&client, &job, "moved", |job| job.state == "running" && job.node != *name).await;
    run("node wait NODE").await;
    let is_out = |node: &Value| node["state"] == "isolated" && node["leader"] == false && node["voter"] == false;
    until_shown(&operator, &format!("node get {name}"), is_out).await;
    assert_eq!(run("node drain NODE").await["state"], "isolated", "only `node resume` ends it");
    run("node verify NODE --timeout 1m").await;
    refused(&operator, &["node", "verify", name, "--test-job"], 1, &["is isolated"]).await;

    run("node resume NODE").await;
    until_shown(&operator, &format!("node get {name}"), |node| node["state"] == "alive").await;
    run("node verify NODE --test-job").await;
    assert_eq!(run("job list --workflow fleet/verify-node").await["jobs"][0]["node"], *name);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_step_leaves_the_node_drained_and_a_repeat_ends() {
    let mut cluster = Cluster::new("ops-procedure", 4);
    let backups = cluster.root().join("backups");
    let config = cluster.write_config(&format!("backup: {{to: '{}', encrypt: false}}", backups.display()));
    cluster.add_node(&["--config", &config]).await;
    let (operator, client, recorder) = (operator_of(&cluster), cluster.client(), Recorder::start().await);
    operator.until_accepted(&words("maintenance enable --for 1ms")).await;
    let job = submit(&client, calls(&recorder.url(), "long", 1, ENDLESS_MS)).await;
    until_state(&client, &job, "running").await;
    let marker = cluster.root().join("done");
    let work = format!("echo $MAINTENANCE_NODE > '{}'", marker.display());
    let run = |flags| [words("maintenance run --node node-1 --monitor 0s"), flags].concat();
    let state = async || text(&operator.json(&words("node get node-1")).await["state"]);

    refused(&operator, &run(vec!["--exec", &work, "--timeout", "1s"]), 4, &["step `wait`", "still runs 1 job"]).await;
    assert!(!marker.exists(), "the command waits for the jobs");
    cancel(&client, &job).await;
    refused(&operator, &run(vec!["--exec", "exit 3"]), 1, &["step `execute`", "fleetctl node resume node-1"]).await;
    assert_eq!(state().await, "draining");

    let report = operator.json(&run(vec!["--backup", "--exec", &work, "--restart", "--force"])).await;
    assert_eq!((report["steps"][7]["step"].as_str(), state().await.as_str()), (Some("monitor"), "alive"));
    assert_eq!(fs::read_to_string(&marker).expect("the command ran"), "node-1\n");
    assert!(fs::read_dir(&backups).is_ok_and(|mut files| files.next().is_some()), "there is a backup");
    let page = send(cluster.nodes[0].http_port, "GET", "/nodes", &[], "").await.1;
    assert!(text(&page).contains("The maintenance of node node-1 is complete."), "{page}");
}
