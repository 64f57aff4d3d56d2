//! A rolling upgrade from the program of the previous release, under load and with killed nodes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_model::jobs::tables::{JOB_SPECS, JOBS, JOURNAL};
use fleet_model::queues::tables::QUEUES;
use fleet_protocol::pb::v1;
use fleet_replication::autopilot::COPIES;
use fleet_store::{Record, SCHEMA_VERSION, StateKey, StateRead, StateReader, StateTable, Store, codec};

use crate::harness::cluster::{Cluster, START_BOUND, voter_count};
use crate::harness::history::History;
use crate::harness::jobs::{JOB_BOUND, output_at};
use crate::harness::judge::finish_and_judge;
use crate::harness::node::{TestNode, binary};
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::tool::{admin, words};
use crate::harness::wait::until;
use crate::harness::workflows::set_only;

/// Names the `fleetd` of the previous release, which has its `fleetctl` beside it. `tests/releases/build.sh` builds one.
const EARLIER: &str = "FLEET_EARLIER_FLEETD";
const NODES: [usize; 3] = [0, 1, 2];
pub(super) const STOP_BOUND: Duration = Duration::from_secs(40);

pub(super) struct Run {
    pub(super) cluster: Cluster,
    recorder: Recorder,
    history: History,
}

impl Run {
    /// `count` nodes with tokens and certificates that run `program`.
    pub(super) async fn start(program: &Path, count: usize) -> Self {
        let mut cluster = Cluster::new_secured("upgrade", 4);
        for index in 0..count {
            let token = if index == 0 { None } else { Some(cluster.token(1).await) };
            cluster.prepare_node(token);
            cluster.nodes[index].program = program.to_owned();
            cluster.start_node(index);
            cluster.wait_until_serving(index).await;
        }
        cluster.wait_for_voters(voter_count(count)).await;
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

pub(super) fn earlier_program() -> PathBuf {
    PathBuf::from(std::env::var_os(EARLIER).expect("it names the fleetd of an earlier release"))
}

pub(super) async fn until_marked(node: &TestNode) {
    let marked = format!("older programs now refuse this data directory gate={SCHEMA_VERSION}");
    until(&format!("{} to mark its store", node.name), START_BOUND, || async {
        node.all_logs().contains(&marked).then_some(()).ok_or_else(|| node.log_tail())
    })
    .await;
}

/// The encoded jobs, journals and queues of the stopped `node`. They no longer change after all jobs have ended.
fn settled_rows(node: &TestNode) -> Vec<Vec<u8>> {
    fn encoded<Key: StateKey, Row: Record>(state: &StateReader, table: &StateTable<Key, Row>) -> Vec<Vec<u8>> {
        let rows = state.scan(table, &(), None, usize::MAX).expect("the table is readable");
        rows.iter().map(|(_, row)| codec::encode(row).expect("it was decoded")).collect()
    }

    let identity = std::fs::read(node.data_dir.join("identity.json")).expect("the node has joined");
    let identity: serde_json::Value = serde_json::from_slice(&identity).expect("it is JSON");
    let group = serde_json::from_value(identity["groupId"].clone()).expect("it names the group");
    let store = Store::open(&node.data_dir.join("fleet.redb")).expect("this release opens its own store");
    let state = store.reader(group).expect("it has the state");
    let rows =
        [encoded(&state, &JOBS), encoded(&state, &JOB_SPECS), encoded(&state, &JOURNAL), encoded(&state, &QUEUES)];
    drop(state);
    store.close();
    rows.concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_EARLIER_FLEETD"]
async fn rolling_upgrade_under_load_loses_nothing() {
    let earlier = earlier_program();
    let mut run = Run::start(&earlier, NODES.len()).await;
    run.replace(1, binary("fleetd"), false).await;
    // Both programs lead and follow while a queue gets rules, which each node writes itself.
    let upgraded = admin(&run.cluster, 1);
    upgraded.must(&words("queue create orders --concurrency 2 --no-retry-statuses 404")).await;
    upgraded.of_release(&earlier).must(&words("state set shop a 1")).await;
    admin(&run.cluster, 0).must(&words("queue set orders --priority 3")).await;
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

    // The previous `fleetctl` still works, all nodes have equal rows, and the previous `fleetd` now refuses the data.
    let operator = admin(&run.cluster, 0).of_release(&earlier);
    operator.until_accepted(&["announce", "The upgrade is complete"]).await;
    assert_eq!(operator.json(&words("queue get orders")).await["rules"]["priority"], 3);
    for node in &run.cluster.nodes {
        until_marked(node).await;
    }
    let mut copies = Vec::new();
    for node in &mut run.cluster.nodes {
        assert_eq!(node.terminate(STOP_BOUND).await, Some(0));
        copies.push(settled_rows(node));
    }
    assert!(copies[0].len() > run.history.accepted());
    assert!(copies.iter().all(|copy| *copy == copies[0]), "the copies differ");

    run.cluster.nodes[0].program = earlier;
    run.cluster.start_node(0);
    let node = &mut run.cluster.nodes[0];
    assert_ne!(node.exit_code(STOP_BOUND).await, Some(0));
    assert!(node.log().contains(&format!("its schema is {SCHEMA_VERSION}, this version knows")), "{}", node.log());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_EARLIER_FLEETD"]
async fn ten_nodes_are_upgraded_with_seven_copies() {
    const COUNT: usize = 10;
    let mut run = Run::start(&earlier_program(), COUNT).await;
    let client = run.cluster.client_of(&[0]);
    let until_copies = async |expected: usize| {
        until(&format!("{expected} copies"), JOB_BOUND, || async {
            let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes;
            let copies = nodes.iter().filter(|node| !node.without_copy).count();
            if copies == expected { Ok(()) } else { Err(format!("{nodes:?}")) }
        })
        .await;
    };

    for index in 0..COUNT {
        until_copies(COPIES).await;
        run.replace(index, binary("fleetd"), index % 3 == 1).await;
    }
    until_copies(COPIES).await;
    run.load().await;
    finish_and_judge(&run.cluster, &run.history, &run.recorder, JOB_BOUND).await;
    assert!(run.history.accepted() * 10 >= run.history.submits.len() * 9);
}

/// Upgrades sites of one node from `earlier`, the first site in the middle. After each, jobs travel once around all sites.
pub(super) async fn upgrade_sites(earlier: &Path, sites: &[&str]) {
    let mut cluster = Cluster::new_secured("upgrade-sites", 2);
    let config = cluster.write_config("sites: {admitted: ['*']}");
    for (index, site) in sites.iter().enumerate() {
        let token = if index == 0 { None } else { Some(cluster.token_for(site, 1).await) };
        cluster.prepare_node(token);
        cluster.nodes[index].program = earlier.to_owned();
        cluster.nodes[index].extra_arguments = ["--site", site, "--config", &config].map(str::to_owned).to_vec();
        cluster.start_node(index);
        cluster.wait_until_serving(index).await;
    }

    for upgraded in (0..sites.len()).map(|turn| (turn + sites.len().div_ceil(2)) % sites.len()) {
        assert_eq!(cluster.nodes[upgraded].terminate(STOP_BOUND).await, Some(0));
        cluster.nodes[upgraded].program = binary("fleetd");
        cluster.start_node(upgraded);
        cluster.wait_until_serving(upgraded).await;
        for from in 0..sites.len() {
            output_at(&cluster.client_of(&[from]), sites[(from + 1) % sites.len()], set_only()).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_EARLIER_FLEETD"]
async fn sites_of_two_releases_exchange_jobs() {
    upgrade_sites(&earlier_program(), &["default", "mill", "mine"]).await;
    upgrade_sites(&earlier_program(), &["default", "mill", "mine", "port", "east", "west"]).await;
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
