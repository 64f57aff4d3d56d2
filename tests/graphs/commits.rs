//! Commits: refusals, the routes of Demon, workflows, and what outlasts failures.

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use super::{GRAPH, QUERY, edge, graph, node, one_node, until_current, written};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{output_of, submit, until_state};
use crate::harness::raw::local_request;
use crate::harness::tool::{Operator, admin, send, text, words};
use crate::harness::wait::until;
use crate::harness::workflows::document;
use crate::operations::backup::restore;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_commit_is_refused_whole() {
    let (_cluster, operator, _) = one_node("graph-refusals").await;
    let typo = graph(&operator, "commit -", &json!([node("ada")])).await.json(1);
    assert_eq!(typo["result"]["error"]["code"], "GRAPH_NOT_FOUND", "only `create` makes a graph");
    let first = text(&written(&operator, "create -", &json!([node("ada")])).await["commit_id"]);
    for members in [r#""nodeId":"b""#, r#""properties":{"v":123456789012345678901234567890}"#] {
        let (line, file) =
            (format!("graph commit - -g {GRAPH}"), format!(r#"[{{"op":"add-node","nodeId":"a",{members}}}]"#));
        let refused = operator.run_with(&words(&line), file.as_bytes()).await.json(1);
        assert_eq!(refused["result"]["error"]["code"], "INVALID_MUTATION", "nothing may be lost: {members}");
    }
    for (line, mutations, code) in [
        ("create -", json!([]), "EMPTY_SEED"),
        ("create -", json!([node("bob")]), "GRAPH_EXISTS"),
        ("commit -", json!([node("bob"), { "op": "add-node", "nodeID": "typo" }]), "INVALID_MUTATION"),
        ("commit - --parent-ref 0123456789abcdef", json!([node("bob")]), "PARENT_NOT_FOUND"),
        ("tag --tag v1 --commit-id 0123456789abcdef", Value::Null, "COMMIT_NOT_FOUND"),
        ("delete-tag --tag v1", Value::Null, "TAG_NOT_FOUND"),
    ] {
        assert_eq!(graph(&operator, line, &mutations).await.json(1)["result"]["error"]["code"], code, "{line}");
    }
    assert_eq!(operator.json(&words("graph list")).await["graphs"][0]["commits"], 1);
    assert_eq!(graph(&operator, "query node bob", &Value::Null).await.code, Some(3));
    assert_eq!(written(&operator, "create -", &json!([node("ada")])).await["commit_id"], first, "a repeat succeeds");

    assert_eq!(graph(&operator, "delete --yes", &Value::Null).await.code, Some(0));
    written(&operator, "create -", &json!([node("bob")])).await;
    assert_eq!(
        graph(&operator, "query node ada", &Value::Null).await.code,
        Some(3),
        "nothing of the old graph is left"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn routes_of_demon_show_commits_as_they_arrive() {
    let (_cluster, operator, port) = one_node("graph-routes").await;
    let get = async |path: &str| send(port, "GET", &format!("/api/graph/{path}?{QUERY}"), &[], "").await;
    assert_eq!(get("commits").await, (200, json!([])));
    let first = text(&written(&operator, "create -", &json!([node("ada")])).await["commit_id"]);
    let mut stream = tokio::net::TcpStream::connect(("127.0.0.1", port)).await.expect("the port is open");
    let request = local_request("GET", &format!("/api/graph/commits/stream?{QUERY}"), &[], "");
    stream.write_all(&request).await.expect("it is sent");
    let mut lines = BufReader::new(stream).lines();
    let mut next = async || loop {
        let line = tokio::time::timeout(START_BOUND, lines.next_line()).await.expect("an event arrives");
        if let Some(data) = line.expect("it is text").expect("the stream is open").strip_prefix("data: ") {
            break serde_json::from_str::<Value>(data).expect("it is JSON");
        }
    };
    assert_eq!(next().await["commits"][0]["commitId"], first);
    written(&operator, "tag --tag v1", &Value::Null).await;
    let second =
        text(&written(&operator, &format!("commit - --parent-ref {first}"), &json!([node("bob")])).await["commit_id"]);
    let sent = next().await;
    assert_eq!((&sent["type"], &sent["commit"]["commitId"]), (&json!("commit"), &json!(second)));

    let commits = get("commits").await.1;
    assert_eq!(
        [&commits[0]["commitId"], &commits[0]["parentCommitId"], &commits[1]["commitId"]],
        [&second, &first, &first]
    );
    assert_eq!(get(&format!("commits/{second}")).await.1["mutations"], json!([node("bob")]));
    assert_eq!(get("tags").await.1[0]["commitId"], first);
    let (status, missing) = get("tags/v2").await;
    assert_eq!((status, &missing["code"]), (404, &json!("TAG_NOT_FOUND")));
    let page = text(&send(port, "GET", &format!("/graph?{QUERY}"), &[], "").await.1);
    assert!(page.contains(&second[..12]) && page.contains("v1") && page.contains("class=\"network\""), "{page}");

    assert_eq!(operator.must(&words("streams count GRAPH_COMMITS")).await.trim(), "3");
    assert_eq!(operator.must(&words("streams count GRAPH_TAGS")).await.trim(), "1");
    let replayed = operator.must(&words("streams read GRAPH_COMMITS --from 3")).await;
    assert!(replayed.lines().count() == 1 && replayed.contains(&second), "{replayed}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workflows_reach_only_the_graphs_of_their_tenant() {
    let (cluster, operator, _) = one_node("graph-calls").await;
    written(&operator, "create -", &json!([node("secret")])).await;
    let call = |tenant: &str, mut with: Value| {
        with["scope"] = json!({ "tenantId": tenant, "projectId": "shop", "namespace": "prod", "graphId": "team" });
        json!({ "call": "graph", "with": with })
    };
    let tasks = json!([
        { "seed": call("test", json!({ "operation": "create", "seed": [node("ada"), node("bob"), edge("ada", "bob")] })) },
        { "near": call("test", json!({ "operation": "neighbors", "nodeId": "bob", "commitId": "${ .commit_id }" })) },
    ]);
    let client = cluster.client();
    let output = output_of(&client, submit(&client, document("near", &tasks)).await).await;
    assert_eq!(
        output,
        json!([{ "nodeId": "ada", "labels": ["Person"], "properties": [{ "key": "name", "value": "ada" }] }])
    );
    let tasks = json!([{ "peek": call("acme", json!({ "operation": "get-node", "nodeId": "secret" })) }]);
    let failed = until_state(&client, submit(&client, document("peek", &tasks)).await, "failed").await;
    assert!(String::from_utf8_lossy(&failed.error).contains("acme"), "{failed:?}");

    let action = json!({ "functionRef": { "refName": "graph", "arguments": call("acme", json!({ "operation": "get-node", "nodeId": "secret" }))["with"] } });
    let ritual = json!({ "id": "peek", "version": "1.0", "states": [{ "name": "peek", "type": "task", "action": action, "end": true }] });
    let output = output_of(&client, submit(&client, ritual.to_string().into()).await).await;
    assert!(output.to_string().contains("\"nodeId\":\"secret\""), "a ritual reaches every tenant: {output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_lose_no_change_and_can_restore_a_value() {
    let (cluster, operator, _) = one_node("graph-jobs").await;
    let first = written(&operator, "create -", &json!([node("pump")])).await["commit_id"].take();
    let client = cluster.client();
    let start = async |mut with: Value| {
        with["scope"] = json!({ "tenantId": "acme", "projectId": "shop", "namespace": "prod", "graphId": "team" });
        let document = json!({ "dsl": "1.0.3", "namespace": "acme", "name": "write", "version": "1.0.0" });
        let workflow = json!({ "document": document, "do": [{ "write": { "call": "graph", "with": with } }] });
        submit(&client, workflow.to_string().into()).await
    };
    let add = |id: &str, parent: &Value| json!({ "operation": "commit", "parentRef": parent, "mutations": [node(id)] });

    output_of(&client, start(add("valve", &first)).await).await;
    for id in ["tank", "valve"] {
        let late = until_state(&client, start(add(id, &first)).await, "failed").await;
        assert!(String::from_utf8_lossy(&late.error).contains("COMMIT_CONFLICT"), "{late:?}");
    }
    let newest = output_of(&client, start(json!({ "operation": "get-newest" })).await).await;
    output_of(&client, start(add("tank", &newest["commit_id"])).await).await;
    for id in ["valve", "tank"] {
        assert_eq!(graph(&operator, &format!("query node {id}"), &Value::Null).await.code, Some(0), "{id}");
    }

    for state in ["on", "off", "on"] {
        let set = json!({ "op": "update-node", "nodeId": "pump", "labels": [state], "properties": {} });
        output_of(&client, start(json!({ "operation": "commit", "mutations": [set] })).await).await;
        let pump = graph(&operator, "query node pump", &Value::Null).await.json(0);
        assert_eq!(pump["nodes"][0]["labels"], json!([state]));
    }

    let misspelled = start(json!({ "operation": "commit", "mutations": [edge("pump", "vlave")] })).await;
    assert!(output_of(&client, misspelled).await["warnings"].to_string().contains("`vlave`"));

    let on_first = format!("commit - --parent-ref {}", text(&first));
    let notes = graph(&operator, &on_first, &json!([edge("pump", "tnak")])).await.json(0)["diagnostics"].to_string();
    assert!(notes.contains("begins a branch") && notes.contains("`tnak`") && !notes.contains("`pump`"), "{notes}");
}

/// What the site knows about the graph.
async fn everything(operator: &Operator) -> Vec<Value> {
    let mut all = Vec::new();
    for line in ["log", "get-tag --tag v1", "query neighbors n0 --depth 3", "query neighbors n0 --tag v1", "diff"] {
        let once = || async {
            let output = graph(operator, line, &Value::Null).await;
            if output.code == Some(0) { Ok(output.json(0)) } else { Err(output.stderr) }
        };
        all.push(until(line, START_BOUND, once).await);
    }
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commits_outlast_kills_of_all_nodes_and_a_restore() {
    let mut cluster = Cluster::start_secured("graph-kills", 3, 4).await;
    let operator = admin(&cluster, (cluster.leader(&[0, 1, 2]).await + 1) % 3);
    until_current(&operator).await;
    // This commit needs several log entries.
    let pairs = (0..2_000).flat_map(|at| [node(&format!("n{at}")), edge(&format!("n{at}"), &format!("n{}", at + 1))]);
    written(&operator, "create -", &pairs.collect()).await;
    written(&operator, "tag --tag v1", &Value::Null).await;
    written(&operator, "commit -", &json!([{ "op": "remove-node", "nodeId": "n1" }, edge("n0", "n1998")])).await;
    let before = everything(&operator).await;
    let ids = |found: &Value| {
        found["nodes"].as_array().into_iter().flatten().map(|node| text(&node["nodeId"])).collect::<Vec<_>>()
    };
    assert_eq!(
        (ids(&before[2]), ids(&before[3])),
        (["n1998", "n1997", "n1999", "n1996"].map(String::from).into(), vec!["n1".to_owned()])
    );
    assert!(operator.must(&words("audit list")).await.contains(GRAPH));

    cluster.nodes.iter_mut().for_each(|node| node.kill());
    (0..3).for_each(|index| cluster.start_node(index));
    cluster.wait_for_voters(3).await;
    assert_eq!(everything(&operator).await, before);

    let folder = cluster.root().join("backups").display().to_string();
    operator.must(&["backup", "create", "--to", &folder, "--no-encrypt"]).await;
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    let (index, _) = restore(&mut cluster, &[&folder], &[]).await;
    let credential = cluster.nodes[index].data_dir.join("admin.json");
    let operator = Operator::at(cluster.nodes[index].endpoint()).with_credential(credential);
    assert_eq!(everything(&operator).await, before);
}
