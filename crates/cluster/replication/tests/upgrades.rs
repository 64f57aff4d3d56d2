//! A group with the real state machine, while its nodes run different programs.

#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

use std::time::Duration;

use fleet_core::floors::FLOOR;
use fleet_core::timing::Timing;
use fleet_core::{FleetId, SiteName};
use fleet_model::command::{Action, COMMAND_VERSION, Command, Outcome};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::QueueRules;
use fleet_model::site::record::Founding;
use fleet_model::{fsm, jobs, queues};
use fleet_replication::Error;

use crate::support::{GROUP, Node, Site, command, wait};

/// The number of kinds of requests that release 0.4.0 knows.
const REQUESTS_BELOW_FLOOR: u32 = 9;
/// The same for release 0.5.0.
const REQUESTS_AT_FLOOR: u32 = 16;

/// A founded site, with the gate of the first release. Its voters join before, because a single one would raise the gate at once.
async fn founded(voters: usize) -> Site {
    let site = Site::found_applying(Timing::LAN, fsm::apply).await;
    let site = if voters > 1 { site.with_voters(voters).await } else { site };
    let founder = site.nodes[0].id;
    let founding = Founding { fleet: FleetId::generate(), site: SiteName::default(), group: GROUP, founder, dev: true };
    site.write_command(Command { action: Action::Found(founding), ..command(1) }).await;
    site
}

fn gate(node: &Node) -> u32 {
    jobs::site(&node.group.reader().unwrap()).unwrap().gate
}

fn put(name: &str, rules: &QueueRules) -> Command {
    let put = QueueCommand::Put { name: name.to_owned(), rules: rules.clone(), is_new: false };
    Command { action: Action::Queue(Box::new(put)), ..command(2) }
}

fn rules_at(node: &Node, name: &str) -> Option<QueueRules> {
    queues::queue(&node.group.reader().unwrap(), name).unwrap().map(|queue| queue.rules)
}

async fn until_all_have(site: &Site, name: &str, rules: &QueueRules) {
    let has_them = |node: &Node| rules_at(node, name).as_ref() == Some(rules);
    wait(|| site.nodes.iter().all(has_them).then_some(())).await.expect("all nodes apply the rules");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queue_gains_a_field_without_a_new_command_or_table() {
    let mut site = founded(3).await;
    let released = QueueRules { running_max: Some(2), ..QueueRules::default() };
    let mut grown = released.clone();
    grown.added.example = 7;

    // The last node still runs the previous release.
    site.router.limit_requests(site.nodes[2].id, REQUESTS_AT_FLOOR);
    site.tell_versions(&[COMMAND_VERSION, COMMAND_VERSION, FLOOR]);
    site.write_command(put("orders", &released)).await;
    until_all_have(&site, "orders", &released).await;
    let leader = &site.nodes[site.leader().await].group;
    let refusal = leader.propose(put("orders", &grown), Duration::from_secs(5)).await;
    assert!(matches!(refusal, Err(Error::Gate { version: COMMAND_VERSION, .. })), "{refusal:?}");

    site.tell_versions(&[COMMAND_VERSION; 3]);
    site.write_command(put("orders", &grown)).await;
    until_all_have(&site, "orders", &grown).await;

    // The field survives power losses, counts as a rule, and can be removed.
    for place in 0..3 {
        site.crash_and_restart(place).await;
    }
    until_all_have(&site, "orders", &grown).await;
    let leader = &site.nodes[site.leader().await].group;
    assert_eq!(leader.propose(put("orders", &grown), Duration::from_secs(5)).await.unwrap(), Outcome::Unchanged);
    site.write_command(put("orders", &released)).await;
    until_all_have(&site, "orders", &released).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_raises_the_gate_to_the_floor_before_it_serves() {
    let mut site = founded(1).await;
    assert!(gate(&site.nodes[0]) < FLOOR);

    // Without news from gossip, only the first entry of a leader can raise it.
    let disk = site.crash(0).await;
    let node = site.boot(disk, 1).await;
    site.nodes.push(node);
    assert_eq!(gate(&site.nodes[site.leader().await]), FLOOR);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_below_the_floor_gets_no_entries() {
    let mut site = founded(3).await;
    let rules = QueueRules::default();
    let place = (site.leader().await + 1) % 3;
    let returning = site.nodes[place].id;
    let disk = site.crash(place).await;
    site.write_command(put("while-down", &rules)).await;
    wait(|| (site.router.failed_calls(returning) > 0).then_some(())).await.expect("the leader misses the node");

    site.router.limit_requests(returning, REQUESTS_BELOW_FLOOR);
    let node = site.boot(disk, 1).await;
    site.nodes.push(node);
    let failed = site.router.failed_calls(returning);
    wait(|| (site.router.failed_calls(returning) > failed + 20).then_some(())).await.expect("the leader keeps asking");
    assert_eq!(rules_at(&site.nodes[2], "while-down"), None);

    site.router.limit_requests(returning, REQUESTS_AT_FLOOR);
    until_all_have(&site, "while-down", &rules).await;
}
