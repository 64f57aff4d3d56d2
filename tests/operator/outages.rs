//! What `fleetctl` says about jobs that cannot start, and about nodes that are down.

use std::fs::{File, read_to_string};
use std::process::Child;
use std::time::Duration;

use crate::harness::cluster::Cluster;
use crate::harness::node::WITHOUT_THRESHOLDS;
use crate::harness::tool::{Operator, text};
use crate::harness::wait::until;
use crate::harness::workflows;
use crate::operator::jobs::until_state;

const BOUND: Duration = Duration::from_secs(90);
const REASON: &str = "no robot has the tag `gpu`";

/// Ends the process if the test fails before it does.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_submit_tells_why_its_job_is_queued() {
    let cluster = Cluster::start("op-queued", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let file = cluster.root().join("workflow.json");
    std::fs::write(&file, workflows::set_only()).expect("the directory is writable");
    let file = file.display().to_string();
    for flag in ["--wait", "--watch"] {
        let mut command = operator.command(&["submit", &file, "--tag", "gpu", flag]);
        let (changes, errors) = (cluster.root().join("changes"), cluster.root().join("errors"));
        command.stdout(File::create(&changes).expect("the directory is writable"));
        command.stderr(File::create(&errors).expect("the directory is writable"));
        let _child = Running(command.spawn().expect("fleetctl can be started"));
        let reasons = if flag == "--wait" { &errors } else { &changes };
        let id = until(&format!("{flag} to print the id and the reason"), BOUND, || async {
            // The id is printed first, so it is complete if the reason is there.
            let reasons = read_to_string(reasons).map_err(|error| error.to_string())?;
            let errors = read_to_string(&errors).map_err(|error| error.to_string())?;
            let is_explained = reasons.lines().any(|line| line.contains("queued") && line.contains(REASON));
            match errors.lines().find_map(|line| line.strip_prefix("job ")) {
                Some(id) if is_explained => Ok(id.to_owned()),
                _ => Err(format!("{errors}{reasons}")),
            }
        })
        .await;
        operator.json(&["job", "cancel", &id]).await;
        until_state(&operator, &id, &["cancelled"]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dead_voter_shows_in_status_and_can_be_removed() {
    let mut cluster = Cluster::new("op-voter", 4);
    for _ in 0..3 {
        cluster.add_node(&["--config", WITHOUT_THRESHOLDS]).await;
    }
    cluster.wait_for_voters(3).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let dead = (leader + 1) % 3;
    let (name, other) = (cluster.nodes[dead].name.clone(), cluster.nodes[(leader + 2) % 3].name.clone());
    let operator = Operator::at(cluster.nodes[leader].endpoint());
    until("a healthy fleet", BOUND, || async {
        let status = operator.json(&["status"]).await;
        if status["health"] == "healthy" { Ok(()) } else { Err(status.to_string()) }
    })
    .await;

    cluster.nodes[dead].kill();
    until("the dead voter in the status", BOUND, || async {
        let status = operator.json(&["status"]).await;
        let checks = status["checks"].as_array().cloned().unwrap_or_default();
        let names_it = checks.iter().any(|check| {
            check["name"] == "voters" && text(&check["detail"]).contains(&name) && check["nextStep"].is_string()
        });
        if status["health"] == "degraded" && names_it { Ok(()) } else { Err(status.to_string()) }
    })
    .await;
    let shown = operator.run(&["status"]).await.stdout;
    assert!(shown.lines().any(|line| line.starts_with("next") && line.contains(&name)), "{shown}");

    let refused = operator.run(&["node", "remove", &other]).await;
    assert_eq!(refused.code, Some(2), "{refused:#?}");
    assert!(refused.stderr.contains(&format!("`fleetctl node remove {other} --yes`")), "{refused:#?}");
    assert_eq!(operator.run(&["node", "get", &other]).await.code, Some(0), "it is still a member");
    let removed = operator.run(&["node", "remove", &name]).await;
    assert_eq!(removed.code, Some(0), "a script may remove a dead node: {removed:#?}");
    assert_eq!(operator.run(&["node", "get", &name]).await.code, Some(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_node_is_reported_with_the_next_step() {
    let mut cluster = Cluster::start("op-stopped", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    cluster.nodes[0].kill();
    for arguments in [&["status"][..], &["job", "list"], &["submit", "-"]] {
        let output = operator.run_with(arguments, &workflows::set_only()).await;
        assert_eq!((output.code, output.stdout.as_str()), (Some(4), ""), "{arguments:?}: {output:#?}");
        for part in [cluster.nodes[0].endpoint().as_str(), "refused", "next:  Check that a node runs"] {
            assert!(output.stderr.contains(part), "{arguments:?} does not print {part:?}: {output:#?}");
        }
    }
}
