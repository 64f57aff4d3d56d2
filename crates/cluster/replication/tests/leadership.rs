//! Elections, and what a leader may do.

#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

use std::time::Duration;

use fleet_core::floors::FLOOR;
use fleet_core::timing::Timing;
use fleet_model::site::tables::SITE;
use fleet_replication::autopilot::Change;
use tokio::time::Instant;

use crate::support::{GROUP, Site, applied_commands, command, is_not_leader, wait};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_voter_serves_immediately_after_a_power_loss() {
    let mut site = Site::found_with(Timing::LAN.scaled(100)).await;
    site.write(1).await;
    site.crash_and_restart(0).await;
    let restarted = Instant::now();
    site.write(2).await;
    assert!(restarted.elapsed() < site.timing.group_lease / 2, "there is no lease to wait for");
    assert_eq!(applied_commands(&site.nodes[0].store), [1, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn site_of_three_voters_survives_its_leader() {
    let mut site = Site::grow(3).await;
    site.write(1).await;
    let leader = site.leader().await;
    let old = site.nodes[leader].id;
    site.crash(leader).await;
    site.leader_among(|node| node != old).await;
    site.write(2).await;
    assert_eq!(site.settle().await, [1, 2]);
}

/// An election during a healthy leadership has no effect.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_healthy_leader_is_not_deposed() {
    let site = Site::grow(3).await;
    let leader = site.leader().await;
    let term = site.nodes[leader].group.serving_term();
    // Gossip lists the leader as down everywhere. That is only a hint.
    let mut view = fleet_replication::SiteView::default();
    for node in &site.nodes {
        let down_since = (node.id == site.nodes[leader].id).then_some(fleet_core::BootInstant::default());
        view.nodes.push(fleet_replication::SiteNode {
            node: node.id,
            down_since,
            is_removed: false,
            is_isolated: false,
            declines_vote: false,
            commands: None,
        });
    }
    for node in &site.nodes {
        node.group.observe(view.clone());
    }
    let until = Instant::now() + site.timing.group_lease * 3;
    let mut next = 1;
    while Instant::now() < until {
        site.write(next).await;
        next += 1;
    }
    assert_eq!(site.nodes[leader].group.serving_term(), term);
}

/// A leader that is cut off is replaced, stops serving, and follows when the network works again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnected_leader_is_replaced_and_stops_serving() {
    let site = Site::grow(3).await;
    site.write(1).await;
    let old = site.leader().await;
    let old_id = site.nodes[old].id;
    site.router.isolate(old_id, site.ids());
    let new = site.leader_among(|node| node != old_id).await;
    let lost = site.nodes[old].group.propose(command(66), Duration::from_millis(300)).await;
    assert!(lost.is_err(), "a command of a deposed leader is not acknowledged");
    assert!(is_not_leader(&site.nodes[old].group.confirm_leadership().await));
    assert!(site.nodes[new].group.propose(command(2), Duration::from_secs(2)).await.is_ok());
    let silent = wait(|| site.nodes[old].group.serving_term().is_none().then_some(())).await;
    assert!(silent.is_some(), "a leader without a quorum stops serving");
    site.router.heal();
    assert_eq!(site.settle().await, [1, 2]);
    assert!(site.nodes[new].group.serving_term().is_some(), "leaders are sticky");
}

/// A voter that was cut off for long does not replace the leader when it returns.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_comes_back_disturbs_nobody() {
    let site = Site::grow(3).await;
    site.write(1).await;
    let leader = site.leader().await;
    let term = site.nodes[leader].group.serving_term();
    let follower = (leader + 1) % 3;
    site.router.isolate(site.nodes[follower].id, site.ids());
    let until = Instant::now() + site.timing.group_lease * 3;
    let mut next = 2;
    while Instant::now() < until {
        site.write(next).await;
        next += 1;
    }
    site.router.heal();
    let commands = site.settle().await;
    assert_eq!(commands, (1..next).collect::<Vec<_>>());
    assert_eq!(site.nodes[leader].group.serving_term(), term, "the poll kept the cut-off voter from raising the term");
}

/// A voter with an incomplete log does not win, even if gossip prefers it. Another one does.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_with_an_old_log_does_not_win() {
    let mut site = Site::grow(3).await;
    site.write(1).await;
    let leader = site.leader().await;
    let leader_id = site.nodes[leader].id;
    let behind = site.nodes[(leader + 1) % 3].id;
    site.router.isolate(behind, site.ids());
    site.write(2).await;
    site.router.heal();
    // The leader must not update the voter that is behind: cut only this direction, then stop the leader.
    site.router.cut(leader_id, behind);
    site.crash(leader).await;
    let new = site.leader_among(|_| true).await;
    let voices = applied_commands(&site.nodes[new].store);
    assert_eq!(voices, [1, 2], "the new leader has every acknowledged command");
    site.write(3).await;
    assert_eq!(site.settle().await, [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_leader_serves_only_after_its_first_entry() {
    // Long leases, so that a slow machine does not end one too early.
    let timing = Timing {
        group_lease: Timing::LAN.group_lease * 8,
        election_min: Timing::LAN.election_min * 8,
        robot_lease: Timing::LAN.robot_lease * 8,
        ..Timing::LAN
    };
    let mut site = Site::grow_with(3, timing).await;
    site.write(1).await;
    let leader = site.leader().await;
    let id = site.nodes[leader].id;
    let index = site.nodes[leader].group.confirm_leadership().await.unwrap().index;
    // The others told this run about an earlier leader. That pledge must not exclude the leader's next run.
    site.nodes[leader].group.takeover_time().await.unwrap();
    // The others refuse connections, so its first entry cannot be committed. A lost message would cost it a whole lease.
    site.nodes.iter().filter(|node| node.id != id).for_each(|node| site.router.detach(node.id));
    site.crash_and_restart(leader).await;
    let restarted = &site.nodes[leader].group;
    let started = Instant::now();
    while started.elapsed() < Duration::from_millis(300) {
        assert_eq!(restarted.serving_term(), None, "it serves before its first entry is applied");
        assert!(is_not_leader(&restarted.confirm_leadership().await));
    }
    site.nodes.iter().for_each(|node| site.router.attach(node.id, node.group.clone()));
    let now = site.leader().await;
    assert_eq!(now, leader, "it resumes its term, because no lease has ended");
    assert!(site.nodes[now].group.confirm_leadership().await.unwrap().index > index);
    site.write(2).await;
    assert_eq!(site.settle().await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wiped_node_cannot_vote_with_its_former_identity() {
    let mut site = Site::grow(3).await;
    site.write(1).await;
    let leader = site.leader().await;
    let wiped = (leader + 1) % 3;
    let old_id = site.nodes[wiped].id;
    site.crash(wiped).await;
    // A new node replies at the old address.
    let node = site.boot(fleet_store::MemoryDisk::new(), 1).await;
    site.router.attach(old_id, node.group.clone());
    site.write(2).await;
    // Without the leader only one of three voters is left: no majority, whatever the wiped node receives.
    let leader = site.leader().await;
    site.crash(leader).await;
    let until = Instant::now() + site.timing.group_lease * 4;
    while Instant::now() < until {
        assert!(site.nodes.iter().all(|node| node.group.serving_term().is_none()), "a wiped node gave its old vote");
        tokio::time::sleep(site.timing.watchdog_tick).await;
    }
    assert!(applied_commands(&node.store).is_empty(), "it accepted no message for its former identity");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_leader_learns_the_last_contact_with_the_old_one() {
    let mut site = Site::grow(3).await;
    site.write(1).await;
    let leader = site.leader().await;
    let founded = site.nodes[leader].group.takeover_time().await.unwrap();
    let clock = fleet_core::SystemClock;
    site.crash(leader).await;
    let died = fleet_core::Clock::boot_now(&clock);
    let new = site.leader().await;
    let heard = site.nodes[new].group.takeover_time().await.unwrap();
    // A message that was in transit when the leader died counts from its arrival.
    let late = heard.saturating_since(died);
    assert!(late < site.timing.watchdog_tick, "a node had contact with the old leader {late:?} after its death");
    assert!(heard > founded);
    assert!(died.saturating_since(heard) < site.timing.group_lease, "a follower had contact shortly before");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_round_confirms_all_waiting_requests() {
    let site = Site::grow(3).await;
    let leader = site.leader().await;
    let group = &site.nodes[leader].group;
    let questions = (0..200).map(|_| {
        tokio::spawn({
            let group = group.clone();
            async move { group.confirm_leadership().await }
        })
    });
    for question in questions.collect::<Vec<_>>() {
        assert_eq!(question.await.unwrap().unwrap().term, group.serving_term().unwrap());
    }
    let follower = (leader + 1) % 3;
    assert!(is_not_leader(&site.nodes[follower].group.confirm_leadership().await));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_learner_gets_a_snapshot_and_then_the_log() {
    let mut site = Site::grow(3).await;
    for id in 1..=300 {
        site.write(id).await;
    }
    let late = site.boot(fleet_store::MemoryDisk::new(), 1).await;
    let leader = site.leader().await;
    site.nodes[leader].group.shorten_log().await.unwrap();
    site.nodes[leader].group.change_membership(Change::AddLearner(late.id)).await.unwrap();
    site.nodes.push(late);
    site.write(301).await;
    assert_eq!(site.settle().await, (1..=301).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn durations_that_cannot_keep_leases_are_refused() {
    let timing = Timing { rank_step_of_five: Timing::LAN.rank_step_of_three, ..Timing::LAN };
    let refused = Site::open_with(timing).await.unwrap_err().to_string();
    assert_eq!(
        refused,
        "open the group: with 5 voters the group lease, watchdog tick, rank steps, 150ms of work and two robot \
         heartbeats are 2.1s, not less than the robot lease less its margin, 1.98s"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_wait_until_the_gate_has_their_version() {
    let site = Site::found().await;
    let (group, next) = (&site.nodes[site.leader().await].group, FLOOR + 1);
    group.check_gate(FLOOR).unwrap();
    assert_eq!(group.check_gate(next).unwrap_err().kind(), fleet_core::ErrorKind::FailedPrecondition);
    let raised = site.nodes[0].store.apply(GROUP, move |state| {
        state.put(&SITE, &(), &fleet_model::site::record::Site { gate: next, ..Default::default() })
    });
    raised.await.unwrap();
    group.check_gate(next).unwrap();
}
