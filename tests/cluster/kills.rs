//! Nodes killed with SIGKILL: the leader, a follower, the robot of a job, all at once. `.ci/full` kills more than twenty.

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::jobs::{JOB_BOUND, until_assigned};
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::wait;

/// One run with kills.
struct Run {
    cluster: Cluster,
    recorder: Recorder,
    history: History,
}

impl Run {
    async fn start(name: &str) -> Self {
        let cluster = Cluster::start(name, 3, 4).await;
        Self { cluster, recorder: Recorder::start().await, history: History::default() }
    }

    async fn submit_many(&mut self, round: &str, count: usize) {
        let client = self.cluster.client();
        for number in 0..count {
            self.history.submit_calls(&client, &self.recorder, &format!("{round}-{number}-"), 3, 150).await;
        }
    }

    /// Records which jobs run where, then kills the node.
    async fn kill(&mut self, index: usize) {
        self.history.record_running_jobs(&self.cluster.client()).await;
        let node = &mut self.cluster.nodes[index];
        self.history.record_disturbance(&node.name);
        node.kill();
    }

    async fn restart(&mut self, index: usize) {
        self.cluster.start_node(index);
        self.cluster.wait_until_serving(index).await;
    }

    async fn kill_the_leader(&mut self, round: usize) {
        self.submit_many(&format!("r{round}a"), 3).await;
        let leader = self.cluster.leader(&[0, 1, 2]).await;
        self.kill(leader).await;
        self.submit_many(&format!("r{round}b"), 3).await;
        self.restart(leader).await;
    }

    async fn kill_a_follower(&mut self, round: usize) {
        let leader = self.cluster.leader(&[0, 1, 2]).await;
        let follower = (leader + 1) % 3;
        self.kill(follower).await;
        self.submit_many(&format!("r{round}c"), 3).await;
        self.restart(follower).await;
    }

    /// Kills the node of a job during the job's second effect.
    async fn kill_the_robot(&mut self, round: usize) {
        let client = self.cluster.client();
        let prefix = format!("r{round}robot");
        let (job, _) = self.history.submit_calls(&client, &self.recorder, &prefix, 3, 400).await;
        self.recorder.until_requested(&format!("{prefix}1")).await;
        let robot = self.cluster.index_of(&until_assigned(&client, job).await);
        self.kill(robot).await;
        self.restart(robot).await;
    }

    async fn kill_all(&mut self, round: usize) {
        self.submit_many(&format!("r{round}d"), 2).await;
        for node in &mut self.cluster.nodes {
            self.history.record_disturbance(&node.name);
            node.kill();
        }
        for index in 0..3 {
            self.cluster.start_node(index);
        }
        self.cluster.leader(&[0, 1, 2]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_survive_the_death_of_any_node_and_of_all() {
    let mut run = Run::start("kills").await;
    for round in 0..sized(1, 4, 40) {
        run.kill_the_leader(round).await;
        run.kill_a_follower(round).await;
        run.kill_the_robot(round).await;
        run.kill_all(round).await;
    }
    finish_and_judge(&run.cluster, &run.history, &run.recorder, JOB_BOUND).await;
    let (accepted, all) = (run.history.accepted(), run.history.submits.len());
    assert!(accepted * 10 >= all * 9, "only {accepted} of {all} were accepted");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_death_disturbs_no_other_robot() {
    let mut run = Run::start("blink").await;
    let client = run.cluster.client();
    for number in 0..6 {
        // Longer than the robots' lease, so that a lost lease would show as a second assignment.
        run.history.submit_calls(&client, &run.recorder, &format!("long{number}-"), 1, 6_000).await;
    }
    wait::until("all six effects to begin", JOB_BOUND, || async {
        let seen = run.recorder.requests().len();
        if seen == 6 { Ok(()) } else { Err(format!("{seen} began")) }
    })
    .await;
    let leader = run.cluster.leader(&[0, 1, 2]).await;
    run.kill(leader).await;
    let leader_name = &run.cluster.nodes[leader].name;
    let on_others = run.history.running_jobs.iter().filter(|job| job.node != *leader_name).count();
    assert!(on_others > 0, "every job runs on the leader, so this run shows nothing");
    finish_and_judge(&run.cluster, &run.history, &run.recorder, JOB_BOUND).await;
}
