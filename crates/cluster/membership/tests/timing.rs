//! On real sockets: all nodes detect a killed one, and a busy machine causes no false reports.
//!
//! `FLEET_TEST_SIZE=ci` adds fifty nodes, and `long` ten minutes with busy processes.

#![expect(clippy::unwrap_used, reason = "a test may")]

use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use fleet_core::NodeId;
use fleet_membership::{
    GossipKey, Keyring, MemberState, Membership, MembershipConfig, Metadata, NoPersistence, Profile, View,
};

/// Runs one measurement at a time.
static ALONE: Mutex<()> = Mutex::new(());

fn alone() -> MutexGuard<'static, ()> {
    ALONE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn size_is_at_least(wanted: &str) -> bool {
    let size = std::env::var("FLEET_TEST_SIZE").unwrap_or_default();
    size == "long" || size == wanted
}

fn id(number: usize) -> NodeId {
    NodeId::from_bytes(u128::try_from(number + 1).unwrap().to_be_bytes())
}

fn start(number: usize, seeds: &[SocketAddr]) -> Membership {
    let config = MembershipConfig {
        node: id(number),
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        advertise: None,
        seeds: seeds.to_vec(),
        keyring: Keyring::single(GossipKey::new([42; 32])),
        wan_keyring: None,
        profile: Profile::Lan,
        metadata: Metadata { name: format!("node-{number}"), ..Metadata::default() },
    };
    Membership::start(config, Arc::new(NoPersistence)).unwrap()
}

async fn wait_for(node: &Membership, what: &str, is_reached: impl Fn(&View) -> bool) {
    let mut view = node.view();
    let reached = tokio::time::timeout(Duration::from_secs(60), view.wait_for(|view| is_reached(view))).await;
    assert!(reached.is_ok(), "{what}: {:#?}", node.current_view());
}

async fn met(count: usize) -> Vec<Membership> {
    let first = start(0, &[]);
    let seed = first.address();
    let mut nodes = vec![first];
    nodes.extend((1..count).map(|number| start(number, &[seed])));
    let began = Instant::now();
    for node in &nodes {
        wait_for(node, "all members", |view| {
            view.active().count() == count && view.active().all(|member| member.metadata.is_some())
        })
        .await;
    }
    println!("{count} nodes joined within {:?} of the last start", began.elapsed());
    nodes
}

/// Kills one node after the other, and prints for each the time until the last survivor knows. The promised bound is
/// tested in simulated time, because here it also depends on the machine.
async fn kill_times(count: usize, kills: usize) {
    let mut nodes = met(count).await;
    let mut times = Vec::new();
    for kill in 0..kills {
        let victim = nodes.pop().map(|node| node.current_view().own_node()).unwrap();
        let killed = Instant::now();
        for node in &nodes {
            wait_for(node, "the death", |view| view.get(victim).unwrap().state == MemberState::Down).await;
        }
        times.push(killed.elapsed());
        // Replaces the node, so that the fleet always has `count` nodes.
        if kill + 1 < kills {
            let newcomer = start(count + kill, &[nodes[0].address()]);
            nodes.push(newcomer);
            for node in &nodes {
                wait_for(node, "the newcomer", |view| view.active().count() == count).await;
            }
        }
    }
    times.sort();
    println!("{count} nodes, {kills} kills: {times:?}");
}

#[tokio::test]
#[expect(clippy::await_holding_lock, reason = "tests of this file run one at a time")]
async fn all_nodes_detect_a_killed_one() {
    let _alone = alone();
    kill_times(3, 4).await;
    kill_times(10, 3).await;
    if size_is_at_least("ci") {
        kill_times(50, 3).await;
    }
}

/// Processes that keep a core busy; ended when dropped, or by themselves when this process has ended.
struct Spinners(Vec<Child>);

impl Spinners {
    fn start(count: usize) -> Self {
        let spin = || {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", "while kill -0 $PPID 2>/dev/null; do :; done"]).stdin(Stdio::null()).spawn().unwrap()
        };
        Self((0..count).map(|_| spin()).collect())
    }
}

impl Drop for Spinners {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ended = child.kill().and_then(|()| child.wait());
        }
    }
}

#[tokio::test]
#[expect(clippy::await_holding_lock, reason = "tests of this file run one at a time")]
async fn busy_machine_causes_no_false_reports() {
    let _alone = alone();
    let time = Duration::from_secs(if size_is_at_least("long") { 600 } else { 10 });
    let nodes = met(5).await;
    let cores = std::thread::available_parallelism().unwrap().get();
    let _spinners = Spinners::start(2 * cores);
    let mut watchers = Vec::new();
    for node in &nodes {
        let mut view = node.view();
        watchers.push(tokio::spawn(async move {
            let is_wrong = |view: &Arc<View>| view.members().any(|member| !member.state.is_active());
            let seen = tokio::time::timeout(time, view.wait_for(is_wrong)).await;
            seen.map(|view| format!("{:#?}", view.unwrap()))
        }));
    }
    for watcher in watchers {
        let wrong = watcher.await.unwrap();
        assert!(wrong.is_err(), "a false report: {}", wrong.unwrap_or_default());
    }
    println!("no false report in {time:?} with {} busy processes", 2 * cores);
}
