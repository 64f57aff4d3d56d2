//! Each job has a folder, which moves with it.

use std::path::Path;

use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use super::secured::{Secured, shell};
use super::{path_text, workflow};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, output_of, submit, until_job, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, text};
use crate::harness::wait::until;
use crate::harness::workflows::recorded;

/// A command that waits until the file `gate` exists, and may run again after the loss of its robot.
fn wait_for(gate: &Path) -> Value {
    let mut task = shell(&format!("until test -e {}; do sleep 0.05; done", gate.display()));
    task["metadata"] = json!({"fleet": {"onLost": "retry"}});
    task
}

async fn until_exists(path: &Path, is_wanted: bool) {
    let look = || (path.exists() == is_wanted).then_some(()).ok_or_else(|| path_text(path));
    until("a path to appear or to go", START_BOUND, || async { look() }).await;
}

/// Submits a job that runs `first`, waits for the returned gate, and runs `last`. Returns when it waits, with its robot.
async fn pause_between(cluster: &Cluster, first: &str, last: &str) -> (String, usize, std::path::PathBuf) {
    let [gate, arrived] = ["gate", "arrived"].map(|name| cluster.root().join(name));
    let tasks = json!([
        {"first": shell(first)},
        {"arrive": {"run": {"shell": {"command": format!("touch {}", arrived.display())}}, "metadata": {"fleet": {"onLost": "retry"}}}},
        {"pause": wait_for(&gate)},
        {"last": shell(last)},
    ]);
    let job = submit(&cluster.client(), workflow(&json!({}), &tasks)).await;
    until_exists(&arrived, true).await;
    let robot = until_state(&cluster.client(), &job, "running").await.node;
    (job, cluster.index_of(&robot), gate)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_with_one_file_name_get_their_own_files() {
    let cluster = Cluster::start("folder-own", 1, 2).await;
    let client = cluster.client();
    let mut jobs = Vec::new();
    for (own, other) in [("first", "second"), ("second", "first")] {
        let write = format!("printf {own} >invoice.txt; touch {}", cluster.root().join(own).display());
        let tasks = json!([
            {"write": shell(&write)},
            {"meet": wait_for(&cluster.root().join(other))},
            {"read": {"call": "files.read", "with": {"path": "invoice.txt"}, "output": {"as": ".content"}}},
        ]);
        jobs.push((submit(&client, workflow(&json!({}), &tasks)).await, own));
    }

    for (job, own) in jobs {
        assert_eq!(output_of(&client, &job).await, own);
        until_exists(&cluster.nodes[0].data_dir.join("jobs/test-jobs").join(job), false).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn next_step_reads_the_file_of_a_killed_robot() {
    let mut cluster = Cluster::start("folder-kill", 3, 2).await;
    let first = "mkdir out; printf 'paid 42' >out/receipt.txt; head -c 5000000 /dev/zero >scan";
    let (job, robot, gate) =
        pause_between(&cluster, first, "cat out/receipt.txt; echo \" $(wc -c <scan) $FLEET_NODE\"").await;

    cluster.nodes[robot].kill();
    std::fs::write(gate, "").unwrap();
    let output = text(&output_of(&cluster.client(), &job).await);
    assert!(output.starts_with("paid 42 5000000 node-") && !output.contains(&cluster.nodes[robot].name), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_folder_follows_its_job_from_a_drained_robot() {
    let cluster = Cluster::start("folder-drain", 3, 2).await;
    let (job, robot, gate) =
        pause_between(&cluster, "head -c 68000000 /dev/zero >video", "echo $(wc -c <video) $FLEET_NODE").await;
    for other in cluster.nodes.iter().filter(|node| node.name != cluster.nodes[robot].name) {
        assert!(!other.data_dir.join("files").join(&job).exists(), "the voters get no copy of that size");
    }

    let name = cluster.nodes[robot].name.clone();
    cluster
        .client()
        .drain_node(v1::DrainNodeRequest { node: name.clone(), drain: true, deadline_ms: Some(0) })
        .await
        .unwrap();
    until_job(&cluster.client(), &job, "elsewhere", |job| !job.node.is_empty() && job.node != name).await;
    std::fs::write(gate, "").unwrap();
    let output = text(&output_of(&cluster.client(), &job).await);
    assert!(output.starts_with("68000000 node-") && !output.contains(&name), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_folder_of_a_waiting_job_outlives_its_drained_or_stopped_robot() {
    for is_drained in [true, false] {
        let mut cluster = Cluster::start("folder-handover", 3, 2).await;
        let first =
            format!("head -c 68000000 /dev/zero >video; printf %s $FLEET_NODE >{}/robot", cluster.root().display());
        let tasks = json!([
            {"first": shell(&first)},
            {"check": {"call": "approval", "with": {"title": "Publish?", "by": "team"}}},
            {"last": shell("wc -c <video")},
        ]);
        let job = submit(&cluster.client(), workflow(&json!({}), &tasks)).await;
        until_state(&cluster.client(), &job, "awaiting_approval").await;
        let name = std::fs::read_to_string(cluster.root().join("robot")).unwrap();
        let robot = cluster.index_of(&name);

        if is_drained {
            cluster
                .client()
                .drain_node(v1::DrainNodeRequest { node: name, drain: true, deadline_ms: None })
                .await
                .unwrap();
            cluster.nodes[robot].until_logged("another node has the job's folder", JOB_BOUND).await;
            cluster.nodes[robot].kill();
        } else {
            assert_eq!(cluster.nodes[robot].terminate(JOB_BOUND).await, Some(0));
        }
        Operator::at(cluster.nodes[(robot + 1) % 3].endpoint()).until_accepted(&["approval", "grant", &job]).await;
        assert_eq!(output_of(&cluster.client(), &job).await, "68000000\n");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_that_would_lose_its_rows_does_not_begin() {
    let cluster = Cluster::start("folder-lost", 1, 2).await;
    let recorder = Recorder::start().await;
    let tasks = json!([
        {"pay": {"call": "http", "with": recorded(&format!("{}/pay", recorder.url()))}},
        {"note": {"call": "files.append", "with": {"path": "ledger.txt", "content": "paid"}}},
    ]);
    let file = workflow(&json!({}), &tasks);

    let job = until_state(&cluster.client(), submit(&cluster.client(), file.clone()).await, "failed").await;
    assert!(String::from_utf8_lossy(&job.error).contains("`ledger.txt` would be deleted"), "{job:?}");
    assert!(recorder.requests().is_empty());
    let deployed = Operator::at(cluster.nodes[0].endpoint()).run_with(&["workflow", "deploy", "-"], &file).await;
    assert!(deployed.code != Some(0) && deployed.stderr.contains("`robot.folders`"), "{deployed:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_copy_of_a_file_is_not_moved_into_the_folder() {
    let cluster = Cluster::new_secured("folder-move", 2);
    let folders = json!({"inbox": {"path": cluster.root().join("inbox"), "write": true}});
    let fleet =
        Secured::start(cluster, json!({"robot": {"allow": {"tools": ["files"]}, "folders": folders}}), &[]).await;
    let order = fleet.write("inbox/order.txt", "42");
    let transfer = |tool: &str, from: &str, to: &str| json!({"call": tool, "with": {"from": from, "to": to}});

    fleet.assert_fails(&transfer("files.move", &order, "processed/"), "deleted when the job completes").await;
    let through_folder = json!({"do": [
        {"fetch": transfer("files.copy", &order, "a.txt")},
        {"rename": transfer("files.move", "a.txt", "out/b.txt")},
        {"deliver": transfer("files.move", "out/b.txt", &format!("{order}.done"))},
    ]});
    fleet.run(&through_folder).await.unwrap();
    assert_eq!([order.clone(), order + ".done"].map(|path| std::fs::read_to_string(path).unwrap()), ["42"; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retry_finds_the_files_of_its_kept_steps() {
    let cluster = Cluster::start("folder-retry", 1, 2).await;
    let (client, operator) = (cluster.client(), Operator::at(cluster.nodes[0].endpoint()));
    let repaired = cluster.root().join("repaired");
    let send = format!("test -e {} && cat \"$1\"", repaired.display());
    let tasks = json!([
        {"export": shell("echo row >>export.csv; printf %s \"$PWD/export.csv\"")},
        {"pause": {"wait": {"seconds": 1}}},
        {"send": {"run": {"shell": {"command": send, "arguments": ["${ . }"]}}}},
    ]);
    let failed = submit(&client, workflow(&json!({}), &tasks)).await;
    until_state(&client, &failed, "failed").await;
    until_exists(&cluster.nodes[0].data_dir.join("jobs/test-jobs").join(&failed), false).await;

    std::fs::write(repaired, "").unwrap();
    for flags in [&[][..], &["--from-beginning", "--again", "--yes"]] {
        let retried = operator.json(&[&["job", "retry", &failed], flags].concat()).await;
        assert_eq!(output_of(&client, text(&retried["jobId"])).await, "row\n", "{flags:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn download_arrives_in_the_folder_and_a_call_needs_none() {
    let cluster = Cluster::start("folder-download", 1, 2).await;
    let (client, recorder) = (cluster.client(), Recorder::start().await);
    let call = json!({"call": "http", "with": recorded(&format!("{}/invoice", recorder.url()))});
    output_of(&client, submit(&client, workflow(&json!({}), &json!([{"call": call}]))).await).await;
    assert!(!cluster.nodes[0].data_dir.join("jobs/test-jobs").exists());

    let mut download = call.clone();
    download["metadata"] = json!({"fleet": {"saveTo": "in/reply.json"}});
    let read = json!({"run": {"shell": {"command": "echo $1; cat $1", "arguments": ["${ .path }"]}}});
    let job = submit(&client, workflow(&json!({}), &json!([{"download": download}, {"read": read}]))).await;
    let output = text(&output_of(&client, job).await);
    assert!(output.starts_with("in/reply.json\n{") && output.contains("invoice"), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn named_folder_selects_its_robot() {
    let cluster = Cluster::new_secured("folder-named", 2);
    let inbox = cluster.root().join("inbox");
    let config = json!({"robot": {"allow": {"shell": true}, "folders": {"inbox": {"path": inbox}}}});
    let fleet = Secured::start(cluster, config, &[]).await;
    let order = fleet.write("inbox/order.txt", "42");
    let tasks = json!([{"read": shell(&format!("cat {order}"))}]);

    let job = fleet.admin.submit(&workflow(&json!({"folders": ["inbox"]}), &tasks)).await;
    assert_eq!(fleet.result(&job).await, Ok(json!("42")));
    fleet.assert_fails(&shell(&format!("rm {order}")), "`robot.folders`").await;

    let job = fleet.admin.submit(&workflow(&json!({"folders": ["archive"]}), &tasks)).await;
    until_job(&fleet.cluster.client(), job, "explained", |job| job.reason.contains("no node has the folder `archive`"))
        .await;
}
