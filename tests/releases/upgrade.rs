//! A rolling upgrade from the program of an earlier release, under load and with killed nodes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_store::{SCHEMA_VERSION, Store};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::history::History;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::judge::finish_and_judge;
use crate::harness::node::{TestNode, binary};
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::tool::Operator;
use crate::harness::wait::until;

/// Names the `fleetd` of an earlier release. `tests/releases/build.sh` builds one.
const EARLIER: &str = "FLEET_EARLIER_FLEETD";
const NODES: [usize; 3] = [0, 1, 2];
const STOP_BOUND: Duration = Duration::from_secs(40);

struct Run {
    cluster: Cluster,
    recorder: Recorder,
    history: History,
}

impl Run {
    /// Three nodes with tokens and certificates that run `program`.
    async fn start(program: &Path) -> Self {
        let mut cluster = Cluster::new_secured("upgrade", 4);
        for index in NODES {
            let token = if index == 0 { None } else { Some(cluster.token(1).await) };
            cluster.prepare_node(token);
            cluster.nodes[index].program = program.to_owned();
            cluster.start_node(index);
            cluster.wait_until_serving(index).await;
        }
        cluster.wait_for_voters(NODES.len()).await;
        Self { cluster, recorder: Recorder::start().await, history: History::default() }
    }

    /// Submits more jobs than the site has slots, so that some run and some wait during the next step.
    async fn load(&mut self) {
        let client = self.cluster.client();
        for _ in 0..16 {
            let prefix = format!("job{}-", self.history.submits.len());
            self.history.submit_calls(&client, &self.recorder, &prefix, 3, 150).await;
        }
        self.history.record_running_jobs(&client).await;
    }

    /// Stops or kills a node under load, and starts it with `program`.
    async fn replace(&mut self, index: usize, program: PathBuf, is_killed: bool) {
        self.load().await;
        let node = &mut self.cluster.nodes[index];
        self.history.record_disturbance(&node.name);
        if is_killed {
            node.kill();
        } else {
            assert_eq!(node.terminate(STOP_BOUND).await, Some(0), "{}", node.log_tail());
        }
        node.program = program;
        self.cluster.start_node(index);
        self.cluster.wait_until_serving(index).await;
    }

    /// Kills each node once, so that old and new programs lead each other.
    async fn kill_each(&mut self) {
        for index in NODES {
            self.replace(index, self.cluster.nodes[index].program.clone(), true).await;
        }
    }
}

async fn until_marked(node: &TestNode) {
    until("the schema to be raised", START_BOUND, || async {
        node.log().contains("older programs now refuse").then_some(()).ok_or_else(|| node.log_tail())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_EARLIER_FLEETD"]
async fn rolling_upgrade_under_load_loses_nothing() {
    let earlier = PathBuf::from(std::env::var_os(EARLIER).expect("it names the fleetd of an earlier release"));
    let mut run = Run::start(&earlier).await;
    run.replace(1, binary("fleetd"), false).await;
    // A node can go back until the last one is upgraded.
    run.replace(1, earlier.clone(), false).await;
    for index in NODES {
        run.replace(index, binary("fleetd"), index == 1).await;
        for _ in 0..sized(0, 1, 3) {
            run.kill_each().await;
        }
    }
    finish_and_judge(&run.cluster, &run.history, &run.recorder, JOB_BOUND).await;
    println!("{} of {} jobs were accepted", run.history.accepted(), run.history.submits.len());
    assert!(run.history.accepted() * 10 >= run.history.submits.len() * 9);

    // New functions work with the old credential, and the earlier program now refuses the data.
    let operator = Operator::at(run.cluster.nodes[0].endpoint()).with_credential(run.cluster.credential_file());
    operator.until_accepted(&["announce", "The upgrade is complete"]).await;
    let node = &mut run.cluster.nodes[0];
    until_marked(node).await;
    node.kill();
    node.program = earlier;
    run.cluster.start_node(0);
    let node = &mut run.cluster.nodes[0];
    assert_ne!(node.exit_code(STOP_BOUND).await, Some(0));
    assert!(node.log().contains(&format!("its schema is {SCHEMA_VERSION}, this version knows")), "{}", node.log());
}

#[tokio::test]
async fn store_of_a_later_release_is_refused() {
    let mut cluster = Cluster::start("later-store", 1, 1).await;
    let node = &mut cluster.nodes[0];
    until_marked(node).await;
    assert_eq!(node.terminate(STOP_BOUND).await, Some(0));
    let store = Store::open(&node.data_dir.join("fleet.redb")).expect("this release opens its own store");
    store.raise_schema(SCHEMA_VERSION + 1).await.expect("the store is writable");
    store.close();

    cluster.start_node(0);
    let node = &mut cluster.nodes[0];
    assert_ne!(node.exit_code(STOP_BOUND).await, Some(0));
    let log = node.log();
    assert!(log.contains("a newer release wrote it") && log.contains("Install the release"), "{log}");
}
