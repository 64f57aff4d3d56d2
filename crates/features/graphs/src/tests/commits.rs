//! Commits, tags and deletions: what is new, a repeat or a conflict.

use fleet_contracts::graph::Code;
use fleet_core::ErrorKind;
use fleet_protocol::pb::v1;
use fleet_site_fixtures::assert_refused;
use serde_json::Value;

use super::{GRAPH, code, commit, commit_on, creation, edge, node, removal, tag};
use crate::{Graphs, reading};

fn listed(graphs: &Graphs, within: &[&str]) -> Vec<v1::GraphInfo> {
    let within = within.iter().map(ToString::to_string).collect();
    reading::list(&graphs.state(), &v1::ListGraphsRequest { within }).unwrap().graphs
}

#[tokio::test]
async fn wrong_commit_has_its_code_and_stores_nothing() {
    let graphs = Graphs::in_memory().await;
    assert_eq!(code(graphs.send(commit(&[node("ada")])).await), Some(Code::GraphNotFound));
    let first = graphs.write(creation(&[node("ada")])).await;
    graphs.write(commit_on(&first, &[node("x"), removal("x")])).await;

    for (request, expected) in [
        (creation(&[]), Code::EmptySeed),
        (creation(&[node("bob")]), Code::GraphExists),
        (commit(&[]), Code::EmptyMutations),
        (commit(&[node("bob"), Value::Null]), Code::InvalidMutation),
        (commit(&vec![node("bob"); 10_001]), Code::CommitTooLarge),
        (commit_on("0123456789abcdef", &[node("bob")]), Code::ParentNotFound),
        (commit_on(&first, &[removal("x"), node("x")]), Code::CommitConflict),
        (v1::CommitGraphRequest { graph: "acme/team".to_owned(), ..commit(&[node("bob")]) }, Code::InvalidName),
    ] {
        assert_eq!(code(graphs.send(request).await), Some(expected));
    }
    assert_eq!(graphs.write(creation(&[node("ada")])).await, first, "a repeat succeeds");
    assert_eq!(listed(&graphs, &[])[0].commits, 2);
}

#[tokio::test]
async fn step_that_runs_again_commits_once() {
    let graphs = Graphs::in_memory().await;
    graphs.write(creation(&[node("pump")])).await;

    for (key, id, is_new) in [
        ("first", "a", true),
        ("second", "b", true),
        ("first", "a", false),
        ("third", "a", true),
        ("fourth", "c", true),
        ("third", "a", false),
    ] {
        let request = v1::CommitGraphRequest { key: key.to_owned(), ..commit(&[node(id)]) };
        assert_eq!(graphs.send(request).await.unwrap().is_new, is_new, "{key}");
    }
}

#[tokio::test]
async fn mutations_of_an_earlier_commit_need_a_parent() {
    let graphs = Graphs::in_memory().await;
    graphs.write(creation(&[node("pump")])).await;
    graphs.write(commit(&[node("a")])).await;
    assert!(!graphs.send(commit(&[node("a")])).await.unwrap().is_new, "the newest commit may be repeated");
    let newest = graphs.write(commit(&[removal("a")])).await;

    let error = assert_refused(graphs.send(commit(&[node("a")])).await, ErrorKind::Conflict, "the earlier commit");
    assert!(error.next_step.unwrap().contains(&format!("--parent-ref {newest}")));
    assert!(graphs.send(commit_on(&newest, &[node("a")])).await.unwrap().is_new);
}

#[tokio::test]
async fn linear_commit_needs_the_newest_parent() {
    let graphs = Graphs::in_memory().await;
    let first = graphs.write(creation(&[node("pump")])).await;
    let linear = |id: &str, key: &str| v1::CommitGraphRequest {
        is_linear: true,
        key: key.to_owned(),
        ..commit_on(&first, &[node(id)])
    };
    graphs.write(linear("valve", "one")).await;

    for request in [linear("tank", ""), linear("tank", "two"), linear("valve", "two")] {
        assert_refused(graphs.send(request).await, ErrorKind::Conflict, "is not the newest commit");
    }
    for repeat in [linear("valve", "one"), linear("valve", "")] {
        assert!(!graphs.send(repeat).await.unwrap().is_new);
    }
}

#[tokio::test]
async fn branches_and_unknown_nodes_get_warnings() {
    let graphs = Graphs::in_memory().await;
    let first = graphs.write(creation(&[node("pump")])).await;
    let plain = graphs.send(commit(&[edge("pump", "valve"), node("valve")])).await.unwrap();
    assert_eq!(plain.warnings, [""; 0]);

    let second = plain.commit.unwrap().commit;
    let branch = graphs.send(commit_on(&first, &[edge("pump", "valve")])).await.unwrap();
    let expected = [
        format!("The commit begins a branch. Queries of the newest commit no longer see the changes of {second}."),
        "The commit updates or links the node `valve`, which did not exist.".to_owned(),
    ];
    assert_eq!(branch.warnings, expected);
}

#[tokio::test]
async fn commit_larger_than_a_log_entry_is_stored_whole() {
    let graphs = Graphs::in_memory().await;
    let large =
        |id: u32| serde_json::json!({ "op": "add-node", "nodeId": id.to_string(), "labels": ["x".repeat(50_000)] });
    let mutations: Vec<Value> = (0..20).map(large).collect();
    graphs.write(creation(&mutations)).await;

    let request = v1::ListGraphCommitsRequest { graph: GRAPH.to_owned(), with_mutations: true, ..Default::default() };
    let stored = reading::commits(&graphs.state(), &request).unwrap().events.remove(0).mutations;
    assert!(serde_json::from_slice::<Vec<Value>>(&stored).unwrap() == mutations, "the stored mutations differ");
}

#[tokio::test]
async fn tag_names_a_commit_by_id_prefix_or_other_tag() {
    let graphs = Graphs::in_memory().await;
    let first = graphs.write(creation(&[node("a")])).await;
    let second = graphs.write(commit(&[node("b")])).await;

    for (name, reference, expected) in
        [("v1", first.as_str(), &first), ("v2", "", &second), ("v3", &first[..7], &first), ("v2", "v1", &first)]
    {
        assert_eq!(graphs.tag(name, reference).await.unwrap().commit, *expected, "{name} at `{reference}`");
    }
    for (name, reference, expected) in [
        ("v4", &first[..6], Code::CommitNotFound),
        ("v4", "v9", Code::CommitNotFound),
        ("v 4", "", Code::InvalidName),
        (first.as_str(), "", Code::InvalidName),
    ] {
        assert_eq!(code(graphs.tag(name, reference).await), Some(expected), "{name} at `{reference}`");
    }

    graphs.tag(&first[..8], &second).await.unwrap();
    assert_refused(graphs.tag("v4", &first[..8]).await, ErrorKind::InvalidInput, "may mean the commit");
    assert_eq!(graphs.0.delete_tag(tag("v1", ""), String::new()).await.unwrap().commit, first);
    assert_eq!(code(graphs.0.delete_tag(tag("v1", ""), String::new()).await), Some(Code::TagNotFound));
}

#[tokio::test]
async fn request_reaches_only_the_tenants_of_its_scope() {
    let graphs = Graphs::in_memory().await;
    let within = |tenant: &str| v1::CommitGraphRequest { within: vec![tenant.to_owned()], ..creation(&[node("a")]) };
    graphs.write(within("acme")).await;

    let outside = "tenant `acme` is outside your scope";
    assert_refused(graphs.send(within("other")).await, ErrorKind::PermissionDenied, outside);
    let deletion = v1::DeleteGraphRequest { graph: GRAPH.to_owned(), within: vec!["other".to_owned()] };
    assert_refused(graphs.0.delete(deletion, String::new()).await, ErrorKind::PermissionDenied, outside);
    assert_eq!([listed(&graphs, &["other"]).len(), listed(&graphs, &["other", "acme"]).len()], [0, 1]);
}

#[tokio::test]
async fn new_graph_has_no_events_of_its_deleted_namesake() {
    let graphs = Graphs::in_memory().await;
    graphs.write(creation(&[node("a")])).await;
    let deletion = v1::DeleteGraphRequest { graph: GRAPH.to_owned(), within: Vec::new() };
    graphs.0.delete(deletion, String::new()).await.unwrap();
    let id = graphs.write(creation(&[node("b")])).await;

    let page = reading::events(&graphs.state(), &v1::ListGraphEventsRequest::default()).unwrap();
    assert_eq!(page.events.into_iter().map(|event| event.commit).collect::<Vec<_>>(), [id]);
}
