//! The catalog: a workflow deployed on one node runs by name on any other, also after kills and absences.

use std::io::Write;
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::raw::metric;
use crate::harness::tool::{Operator, send, text, words};
use crate::harness::wait::until;

/// Time limit for a change to reach the other nodes of a site, on a busy machine.
const SPREAD_BOUND: Duration = Duration::from_secs(15);
/// Time limit for a returning node to catch up.
const CATCH_UP_BOUND: Duration = Duration::from_secs(40);

fn workflow(version: &str, answer: u32) -> Vec<u8> {
    let document = format!("document: {{dsl: '1.0.3', namespace: shop, name: count, version: '{version}'}}");
    format!("{document}\ndo:\n  - it:\n      set:\n        answer: {answer}\n").into_bytes()
}

async fn deploy(client: &FleetConnection, version: &str, answer: u32) -> Result<v1::DeployResponse, fleet_core::Error> {
    client.deploy(v1::DeployRequest { files: vec![workflow(version, answer)], ..Default::default() }).await
}

async fn delete(client: &FleetConnection, version: &str) {
    let part = |text: &str| text.to_owned();
    let request = v1::DeleteWorkflowRequest { namespace: part("shop"), name: part("count"), version: part(version) };
    client.delete_workflow(request).await.expect("it is there");
}

async fn versions(cluster: &Cluster, index: usize) -> Vec<String> {
    let list = cluster.client_of(&[index]).list_workflows(v1::ListWorkflowsRequest::default()).await;
    list.expect("any node responds").workflows.into_iter().map(|one| one.version).collect()
}

async fn until_versions(cluster: &Cluster, index: usize, expected: &[&str], bound: Duration) {
    until(&format!("node {index} to have {expected:?}"), bound, || async {
        let known = versions(cluster, index).await;
        if known == expected { Ok(()) } else { Err(format!("{known:?}")) }
    })
    .await;
}

/// Waits until the gauge `name` of the node at `index` has a value that `is_met` accepts.
async fn until_gauge(cluster: &Cluster, index: usize, name: &str, is_met: fn(f64) -> bool) {
    until(&format!("{name} of node {index}"), CATCH_UP_BOUND, || async {
        let value = metric(cluster.nodes[index].http_port, name).await?;
        if is_met(value) { Ok(()) } else { Err(value.to_string()) }
    })
    .await;
}

fn operator_at(cluster: &Cluster, index: usize) -> Operator {
    Operator::at(cluster.nodes[index].endpoint())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills nodes"]
async fn deployed_workflow_runs_on_any_node_and_survives_kills() {
    let mut cluster = Cluster::start("catalog", 3, 2).await;
    let first = cluster.client_of(&[0]);
    assert!(deploy(&first, "1.9.0", 1).await.expect("it is accepted").workflows[0].is_new);
    deploy(&first, "1.10.0", 2).await.expect("it is accepted");
    assert!(!deploy(&first, "1.9.0", 1).await.expect("the same file again").workflows[0].is_new);
    let refusal = deploy(&first, "1.9.0", 3).await.expect_err("a version never changes");
    assert_eq!(refusal.kind, ErrorKind::Conflict, "{refusal}");

    for index in [1, 2] {
        until_versions(&cluster, index, &["1.10.0", "1.9.0"], SPREAD_BOUND).await;
    }
    let named = |name: &'static str| ["submit", name, "--wait", "--timeout", "60s"];
    let (second, third) = (operator_at(&cluster, 1), operator_at(&cluster, 2));
    assert_eq!(second.json(&named("shop/count")).await["answer"], 2, "the highest version");
    assert_eq!(third.json(&named("shop/count:1.9.0")).await["answer"], 1);
    assert_eq!(second.run(&named("shop/count:3.0.0")).await.code, Some(3));

    cluster.nodes[2].kill();
    delete(&first, "1.9.0").await;
    deploy(&first, "2.0.0", 4).await.expect("it is accepted");
    until_versions(&cluster, 1, &["2.0.0", "1.10.0"], SPREAD_BOUND).await;
    cluster.start_node(2);
    cluster.wait_until_serving(2).await;
    until_versions(&cluster, 2, &["2.0.0", "1.10.0"], CATCH_UP_BOUND).await;
    for index in 0..3 {
        until_gauge(&cluster, index, "fleet_catalog_deletions", |count| count == 1.0).await;
    }

    cluster.nodes.iter_mut().for_each(|node| node.kill());
    for index in 0..3 {
        cluster.start_node(index);
    }
    for index in 0..3 {
        cluster.wait_until_serving(index).await;
        assert_eq!(versions(&cluster, index).await, ["2.0.0", "1.10.0"], "node {index} after all were killed");
    }
    cluster.wait_for_voters(3).await;

    let leader = cluster.leader(&[0, 1, 2]).await;
    let removed = (leader + 1) % 3;
    cluster.nodes[removed].kill();
    let request = v1::RemoveNodeRequest { node: cluster.nodes[removed].name.clone() };
    until("the removal to be committed", CATCH_UP_BOUND, || async {
        let removed = cluster.client_of(&[leader]).remove_node(request.clone()).await;
        removed.map(drop).map_err(|error| error.to_string())
    })
    .await;
    for index in (0..3).filter(|index| *index != removed) {
        until_gauge(&cluster, index, "fleet_catalog_revocations", |count| count >= 1.0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workflow_commands_manage_the_catalog() {
    let cluster = Cluster::start("catalog-tool", 1, 2).await;
    let operator = operator_at(&cluster, 0);
    let folder = cluster.nodes[0].data_dir.clone();
    let write = |name: &str, content: &[u8]| {
        let path = folder.join(name);
        std::fs::File::create(&path).and_then(|mut file| file.write_all(content)).expect("it can be written");
        path.to_str().expect("a plain path").to_owned()
    };
    let (one, two) = (write("one.yaml", &workflow("1.0.0", 1)), write("two.yaml", &workflow("2.0.0", 2)));
    let bad = write("bad.yaml", b"document: {dsl: '1.0.3', namespace: shop, name: bad, version: '1'}\ndo: []\n");

    let refused = operator.run(&["workflow", "deploy", &one, &bad]).await;
    assert_eq!(refused.code, Some(2), "{refused:#?}");
    assert!(refused.stderr.contains("bad.yaml:1:"), "the place is missing in {refused:#?}");
    assert!(versions(&cluster, 0).await.is_empty(), "all files or none");

    let deployed = operator.json(&["workflow", "deploy", &one, &two]).await;
    assert_eq!(deployed["workflows"][1]["workflow"], "shop/count:2.0.0");
    assert_eq!(deployed["workflows"][1]["new"], true);
    let list = operator.json(&["workflow", "list"]).await;
    let row = &list["workflows"][0];
    let keys: Vec<_> = row.as_object().expect("an object").keys().map(String::as_str).collect();
    assert_eq!(
        keys,
        ["workflow", "namespace", "name", "version", "digest", "bytes", "deployedAt", "deployedBy", "sites", "trusted"]
    );
    assert_eq!((&row["version"], &row["deployedBy"]), (&"2.0.0".into(), &"node-1".into()));

    let got = operator.run(&["workflow", "get", "shop/count:1.0.0"]).await;
    assert_eq!(got.stdout.as_bytes(), workflow("1.0.0", 1), "the file is returned unchanged");
    let archive = folder.join("all.json").to_str().expect("a plain path").to_owned();
    operator.must(&["workflow", "export", &archive]).await;
    assert_eq!(operator.run(&["workflow", "delete", "shop/count"]).await.code, Some(2));
    operator.must(&["workflow", "delete", "shop/count:1.0.0"]).await;
    assert_eq!(versions(&cluster, 0).await, ["2.0.0"]);
    operator.must(&["workflow", "import", &archive]).await;
    assert_eq!(versions(&cluster, 0).await, ["2.0.0", "1.0.0"]);
    assert_eq!(operator.run(&["workflow", "import", &one]).await.code, Some(2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn separated_sites_merge_their_workflow_changes() {
    let mut cluster = Cluster::start("catalog-sites", 1, 2).await;
    let plant = cluster.add_node(&["--site", "plant"]).await;
    deploy(&cluster.client_of(&[0]), "1.0.0", 1).await.expect("it is accepted");
    deploy(&cluster.client_of(&[plant]), "2.0.0", 2).await.expect("it is accepted");
    for index in [0, plant] {
        until_versions(&cluster, index, &["2.0.0", "1.0.0"], CATCH_UP_BOUND).await;
    }
    let output = operator_at(&cluster, plant).json(&["submit", "shop/count:1.0.0", "--wait", "--timeout", "60s"]).await;
    assert_eq!(output["answer"], 1, "deployed at the other site");

    cluster.nodes[0].kill();
    delete(&cluster.client_of(&[plant]), "1.0.0").await;
    deploy(&cluster.client_of(&[plant]), "3.0.0", 3).await.expect("a disconnected site accepts it");
    cluster.nodes[plant].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    deploy(&cluster.client_of(&[0]), "4.0.0", 4).await.expect("the other site accepts it too");
    cluster.start_node(plant);
    cluster.wait_until_serving(plant).await;
    for index in [0, plant] {
        until_versions(&cluster, index, &["4.0.0", "3.0.0", "2.0.0"], CATCH_UP_BOUND).await;
        until_gauge(&cluster, index, "fleet_catalog_deletions", |count| count == 1.0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn name_means_the_first_version_for_a_repeat_and_never_a_deleted_one() {
    let mut cluster = Cluster::start("catalog-names", 3, 2).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let (away, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let client = cluster.client_of(&[other]);
    let operator = Operator::at(cluster.nodes[away].endpoint());
    let answer = async |flags: &[&str]| {
        operator.json(&[&["submit", "shop/count", "--wait"], flags].concat()).await["answer"].take()
    };
    let add = async || {
        operator.json(&words("queue add default --workflow shop/count --data {} --idempotency-key item")).await
    };

    deploy(&client, "1.0.0", 1).await.expect("it is deployed");
    assert_eq!(answer(&["--idempotency-key", "first"]).await, 1);
    let item = add().await;
    deploy(&client, "2.0.0", 2).await.expect("it is deployed");
    assert_eq!([answer(&["--idempotency-key", "first"]).await, answer(&[]).await], [1, 2]);
    assert_eq!(add().await, item);

    let port = cluster.nodes[other].http_port;
    let body = r#"{"workflow": "shop/count", "idempotencyKey": "first", "input": {"other": true}}"#;
    let (status, conflict) = send(port, "POST", "/api/v1/jobs", &[], body).await;
    assert!(status == 409 && text(&conflict["detail"]).contains(&text(&conflict["jobId"])), "{conflict}");
    assert!(conflict["jobId"].is_string(), "{conflict}");

    cluster.nodes[away].kill();
    delete(&client, "2.0.0").await;
    cluster.start_node(away);
    assert_eq!(answer(&[]).await, 1);

    deploy(&client, "3.0.0", 3).await.expect("it is deployed");
    assert_eq!(answer(&[]).await, 3);
    cluster.nodes[away].kill();
    delete(&client, "3.0.0").await;
    cluster.start_node(away);
    let created = operator.json(&words("schedule create yearly shop/count --cron @yearly")).await;
    assert_eq!(created["schedule"]["workflow"], "shop/count:1.0.0");

    delete(&client, "1.0.0").await;
    assert_eq!(answer(&["--idempotency-key", "first"]).await, 1);
    assert_eq!(operator.run(&words("submit shop/count")).await.code, Some(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deployment_warns_if_no_other_node_confirms_it() {
    let mut cluster = Cluster::start("catalog-copy", 3, 2).await;
    let file = cluster.root().join("count.yaml");
    let arguments = ["workflow", "deploy", file.to_str().expect("the path is UTF-8")];
    let operator = operator_at(&cluster, 0);
    std::fs::write(&file, workflow("1.0.0", 1)).expect("a file can be written");
    until("a deployment without a warning", SPREAD_BOUND, || async {
        let printed = format!("{:?}", operator.run(&arguments).await);
        if printed.contains("no other node") { Err(printed) } else { Ok(()) }
    })
    .await;

    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    std::fs::write(&file, workflow("2.0.0", 2)).expect("a file can be written");
    let printed = format!("{:?}", operator.run(&arguments).await);
    assert!(printed.contains("Warning: no other node has confirmed a copy"), "{printed}");
}
