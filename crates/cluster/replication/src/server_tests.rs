//! Tests of the server of a single node, without other nodes.

use std::time::Duration;

use fleet_core::site_clock::SiteClock;
use fleet_core::timing::Timing;
use fleet_core::{GroupId, SystemClock};
use fleet_model::fsm;
use fleet_store::MemoryDisk;
use openraft::raft::VoteRequest;

use super::*;
use crate::group::{Group, GroupConfig};
use crate::network::{CallError, CallFuture, GroupNetwork};
use crate::timekeeping::TimeConfig;

const GROUP: GroupId = GroupId::from_bytes([7; 16]);

/// A network without replies.
struct Nobody;

impl GroupNetwork for Nobody {
    fn call(&self, _target: NodeId, _request: Bytes, _deadline: Duration) -> CallFuture<'_> {
        Box::pin(async { Err(CallError::Unreachable("nobody is there".to_owned())) })
    }
}

fn other(byte: u8) -> NodeId {
    NodeId::from_bytes([byte; 16])
}

async fn open(store: &Store) -> Group {
    let config = GroupConfig {
        store: store.clone(),
        group: GROUP,
        epoch: 1,
        timing: Timing::LAN,
        clock: SiteClock::on(Arc::new(SystemClock)),
        time: TimeConfig::default(),
        network: Arc::new(Nobody),
        apply_commands: fsm::apply,
    };
    Group::open(config).await.unwrap()
}

/// The response of `group` to a `request` of `sender` in `epoch`.
async fn ask(group: &Group, sender: NodeId, epoch: u64, request: Request) -> Response {
    ask_as(group, sender, sender, epoch, request).await
}

/// The response of `group` to a `request` of `sender` that claims to be `named`.
async fn ask_as(group: &Group, sender: NodeId, named: NodeId, epoch: u64, request: Request) -> Response {
    let envelope = Envelope { group: GROUP, epoch, sender: named, target: group.node(), run: 1, request };
    let bytes = consensus::encode("message of the group", &envelope).unwrap();
    consensus::decode("answer of the group", &group.handle(sender, &bytes).await.unwrap()).unwrap()
}

fn sign_of_life(leader: NodeId, term: u64) -> Request {
    let vote = Vote::new_committed(term, VoterId(leader));
    Request::Append(AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None })
}

#[tokio::test]
async fn pledge_to_a_new_leader_outlives_the_process() {
    let disk = MemoryDisk::new();
    let store = disk.open().unwrap();
    let group = open(&store).await;
    let (old, new) = (other(1), other(2));
    assert!(matches!(ask(&group, old, 1, sign_of_life(old, 1)).await, Response::Append(_)));

    // It has neither voted for the new leader nor received a message from it. After a restart it would follow the old
    // leader again.
    let early = ask(&group, new, 1, Request::Takeover { term: 2 }).await;
    assert!(matches!(early, Response::Refused(Refusal::NotFollowing(2))), "{early:?}");
    assert!(matches!(
        ask(&group, old, 1, sign_of_life(old, 1)).await,
        Response::Append(AppendEntriesResponse::Success)
    ));

    // After a message of the new leader it replies, and keeps the pledge after a power loss.
    let heard = ask(&group, new, 1, sign_of_life(new, 2)).await;
    assert!(matches!(heard, Response::Append(AppendEntriesResponse::Success)), "{heard:?}");
    assert!(matches!(ask(&group, new, 1, Request::Takeover { term: 2 }).await, Response::Takeover(_)));
    let disk = disk.lose_power();
    group.shutdown().await;
    let group = open(&disk.open().unwrap()).await;
    let refused = ask(&group, old, 1, sign_of_life(old, 1)).await;
    assert!(matches!(refused, Response::Append(AppendEntriesResponse::HigherVote(_))), "{refused:?}");
    assert!(matches!(ask(&group, new, 1, Request::Takeover { term: 2 }).await, Response::Takeover(_)));
    group.shutdown().await;
}

#[tokio::test]
async fn vote_for_the_new_leader_allows_a_pledge() {
    let group = open(&Store::in_memory().unwrap()).await;
    let new = other(2);
    let asked = Request::Vote(VoteRequest { vote: Vote::new(5, VoterId(new)), last_log_id: None });
    assert!(matches!(ask(&group, new, 1, asked).await, Response::Vote(answer) if answer.vote_granted));
    assert!(matches!(ask(&group, new, 1, Request::Takeover { term: 5 }).await, Response::Takeover(_)));
    group.shutdown().await;
}

#[tokio::test]
async fn only_a_member_can_declare_the_epoch_void() {
    let group = open(&Store::in_memory().unwrap()).await;
    group.found().await.unwrap();
    let mut status = group.status();
    status.wait_for(|status| status.serving_term.is_some()).await.unwrap();
    let stranger = ask(&group, other(9), 9, Request::Poll).await;
    assert!(matches!(stranger, Response::Refused(Refusal::OtherEpoch(1))), "{stranger:?}");
    ask(&group, group.node(), 3, Request::Poll).await;
    let told = status.wait_for(|status| status.superseded_by.is_some()).await.unwrap().superseded_by;
    assert_eq!(told, Some(3), "only a member is believed");
    group.shutdown().await;
}

#[tokio::test]
async fn nobody_speaks_in_the_name_of_another() {
    let group = open(&Store::in_memory().unwrap()).await;
    let (member, liar) = (other(1), other(9));
    let is_refused =
        |answer: &Response| matches!(answer, Response::Refused(Refusal::OtherSender(node)) if *node == liar);
    let asked = |candidate| Request::Vote(VoteRequest { vote: Vote::new(7, VoterId(candidate)), last_log_id: None });
    for request in [sign_of_life(member, 9), asked(member), Request::Takeover { term: 9 }, Request::Poll] {
        let answer = ask_as(&group, liar, member, 1, request).await;
        assert!(is_refused(&answer), "{answer:?}");
    }
    // Not inside a valid message of its own either.
    for request in [sign_of_life(member, 9), asked(member)] {
        let answer = ask(&group, liar, 1, request).await;
        assert!(is_refused(&answer), "{answer:?}");
    }
    // A false sender cannot announce an epoch either, even in the name of a member.
    group.found().await.unwrap();
    let mut status = group.status();
    status.wait_for(|status| status.serving_term.is_some()).await.unwrap();
    let answer = ask_as(&group, liar, group.node(), 4, Request::Poll).await;
    assert!(is_refused(&answer), "{answer:?}");
    assert_eq!(status.borrow().superseded_by, None);
    group.shutdown().await;
}
