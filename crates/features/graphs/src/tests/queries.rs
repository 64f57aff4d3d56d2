//! Walks, comparisons and the pages of the history.

use fleet_core::ErrorKind;
use fleet_protocol::pb::v1;
use fleet_site_fixtures::assert_refused;
use serde_json::{Value, json};

use super::{GRAPH, commit, commit_on, creation, edge, node, removal};
use crate::{Graphs, reading};

fn query(name: &str, node: &str, other: &str, depth: u32) -> v1::GetGraphItemsRequest {
    v1::GetGraphItemsRequest {
        graph: GRAPH.to_owned(),
        query: name.to_owned(),
        node: node.to_owned(),
        other: other.to_owned(),
        depth,
        ..Default::default()
    }
}

/// The ids in the result. Each difference begins with its change.
fn found(graphs: &Graphs, request: &v1::GetGraphItemsRequest) -> String {
    let words = |json: &Vec<u8>| {
        let item: Value = serde_json::from_slice(json).unwrap();
        let parts = [&item, &item["nodeId"], &item["edgeId"], &item["change"], &item["id"]];
        parts.into_iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" ")
    };
    reading::items(&graphs.state(), request).unwrap().items.iter().map(words).collect::<Vec<_>>().join(", ")
}

/// Creates the graph `a → b ← c → d` with a lone node `e`, and returns the id of its commit.
async fn create_chain(graphs: &Graphs) -> String {
    let nodes = ["a", "b", "c", "d", "e"].map(node);
    let edges = [edge("a", "b"), edge("c", "b"), edge("c", "d")];
    graphs.write(creation(&[&nodes[..], &edges].concat())).await
}

#[tokio::test]
async fn walks_ignore_directions_and_end_at_their_depth() {
    let graphs = Graphs::in_memory().await;
    create_chain(&graphs).await;

    for (request, expected) in [
        (query("neighbors", "c", "", 1), "b, d"),
        (query("neighbors", "c", "", 2), "b, d, a"),
        (query("neighbors", "e", "", 9), ""),
        (query("path", "a", "d", 3), "a, b, c, d"),
        (query("path", "a", "d", 2), ""),
        (query("path", "a", "a", 0), "a"),
        (query("path", "a", "e", 9), ""),
        (query("sample", "", "", 0), "a, b, c, d, e, a-b, c-b, c-d"),
    ] {
        assert_eq!(found(&graphs, &request), expected, "{request:?}");
    }
}

#[tokio::test]
async fn each_commit_sees_only_its_ancestors() {
    let graphs = Graphs::in_memory().await;
    let first = create_chain(&graphs).await;
    let removed = graphs.write(commit(&[removal("b")])).await;
    let added_again = graphs.write(commit(&[node("b")])).await;
    let branch = graphs.write(commit_on(&first, &[edge("c", "e")])).await;

    for (commit, expected) in [(first, "b, d"), (removed, "d"), (added_again, "d"), (branch, "b, d, e")] {
        let request = v1::GetGraphItemsRequest { commit, ..query("neighbors", "c", "", 1) };
        assert_eq!(found(&graphs, &request), expected);
    }
}

#[tokio::test]
async fn diff_lists_the_edges_of_a_removed_node() {
    let graphs = Graphs::in_memory().await;
    create_chain(&graphs).await;
    let update = json!({ "op": "update-node", "nodeId": "d", "labels": ["new"], "properties": {} });
    graphs.write(commit(&[removal("a"), node("c"), update, node("f")])).await;

    assert_eq!(found(&graphs, &query("diff", "", "", 0)), "removed a, changed d, added f, removed a-b");
}

#[tokio::test]
async fn wrong_query_is_refused_and_missing_nodes_are_named() {
    let graphs = Graphs::in_memory().await;
    create_chain(&graphs).await;
    let items = |request| reading::items(&graphs.state(), &request);

    assert_refused(items(query("walk", "a", "", 1)), ErrorKind::InvalidInput, "the query must be");
    assert_refused(items(query("path", "a", "", 1)), ErrorKind::InvalidInput, "the id of a node is empty");
    let unknown = v1::GetGraphItemsRequest { commit: "v9".to_owned(), ..query("node", "a", "", 0) };
    assert_refused(items(unknown), ErrorKind::NotFound, "[MATERIALIZATION_FAILED]");
    assert_eq!(items(query("path", "x", "y", 1)).unwrap().missing, ["x", "y"]);
}

#[tokio::test]
async fn history_has_all_commits_or_the_ancestors_of_one() {
    let graphs = Graphs::in_memory().await;
    let first = graphs.write(creation(&[node("a")])).await;
    let second = graphs.write(commit(&[node("b")])).await;
    graphs.tag("v1", "").await.unwrap();
    let branch = graphs.write(commit_on(&first, &[node("c")])).await;
    let page = |from: &str, page, limit| {
        let from = from.to_owned();
        let request = v1::ListGraphCommitsRequest { graph: GRAPH.to_owned(), from, page, limit, ..Default::default() };
        reading::commits(&graphs.state(), &request)
    };
    let ids = |page: &v1::GraphEvents| page.events.iter().map(|event| event.commit.clone()).collect::<Vec<_>>();

    assert_eq!(ids(&page(&branch, 0, 0).unwrap()), [branch.as_str(), first.as_str()]);
    let start = page("", 0, 2).unwrap();
    assert_eq!(ids(&start), [branch, second]);
    let rest = page("", start.next, 2).unwrap();
    assert_eq!((ids(&rest), rest.next), (vec![first], 0));
    assert_refused(page("", 0, 1_001), ErrorKind::InvalidInput, "from 1 to 1000");
}
