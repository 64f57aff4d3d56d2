//! Where replicas run, how a drain moves them, and their output on several nodes.

use serde_json::{Value, json};

use super::Site;
use crate::harness::cluster::{START_BOUND, free_port};
use crate::harness::services::{Load, fetch, host_of, is_settled, of_replicas, process, web};
use crate::harness::tool::{text, words};
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_moves_what_can_move() {
    let site = Site::start("drain", 3).await;
    let mut store = site.at(0);
    store.set_port(free_port());
    let file = |answer: &str| {
        let pinned = json!({ "volumes": ["data:data"], "x-fleet": { "tags": ["rack=2"] } });
        let services = json!({
            "web": web("one", site.port, 3, &json!({})),
            "agent": process("one", &json!({ "deploy": { "mode": "global" } })),
            "store": web(answer, store.port(), 1, &pinned),
        });
        json!({ "services": services, "volumes": { "data": {} } })
    };
    let output = site.admin.deploy_with(&file("one"), &[]).await;
    assert_eq!(output.code, Some(0), "{output:#?}");
    let nodes = async |name: &str| of_replicas(&site.admin.json(&["service", "get", name]).await, "node");
    assert_eq!((nodes("agent").await.len(), nodes("store").await), (3, vec!["node-2".to_owned()]));
    let writer = fetch(store, "/write/data/note").await.unwrap();
    site.admin.deploy_with(&file("two"), &words("-o json")).await.json(0);
    assert_eq!(format!("one {}", fetch(store, "/read/data/note").await.unwrap()), writer);

    let load = Load::start(&site.addresses());
    site.admin.must(&words("node drain node-2")).await;
    let waited = site.admin.json(&words("node wait node-2")).await;
    assert!(text(&waited["warnings"][0]).starts_with("replica store."), "{waited}");
    assert!(!nodes("web").await.contains(&"node-2".to_owned()));
    assert_eq!(nodes("agent").await, ["node-1", "node-3"]);
    assert_eq!(load.stop().await.1, [""; 0]);
    let pinned = site.admin.json(&words("service get store")).await;
    assert!(
        pinned["healthy"] == 1 && text(&pinned["obstacle"]).contains("the volume default/data is on node node-2"),
        "{pinned}"
    );

    site.admin.must(&words("service remove web agent store")).await;
    assert_eq!(site.admin.json(&words("service list")).await["services"], json!([]));
    until("all hosts to exit", START_BOUND, || async {
        site.cluster.nodes.iter().find_map(|node| host_of(&node.data_dir)).map_or(Ok(()), Err)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_a_copy_deploys_runs_and_balances_replicas() {
    let mut site = Site::start("no-copy", 1).await;
    let desk = site.add_desk().await;
    let operator = super::admin(&site.cluster, desk);
    operator.until_services().await;

    for answer in ["one", "two"] {
        operator.deploy("web", &web(answer, site.port, 2, &json!({ "x-fleet": { "tags": ["desk"] } }))).await;
        assert_eq!(of_replicas(&operator.json(&words("service get web")).await, "node"), ["node-2", "node-2"]);
        for address in site.addresses() {
            let reply = fetch(address, "/").await.unwrap();
            assert!(reply.starts_with(answer), "{reply}");
        }
    }

    operator.must(&words("service remove web")).await;
    assert_eq!(operator.json(&words("service list")).await["services"], json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn output_of_all_nodes_is_merged_whole() {
    let mut site = Site::start("output", 3).await;
    // More than one read of a node returns.
    let script = "seq -f \"$$FLEET_NODE-%g-$$(printf %0100d 0)\" 3000; exec sleep 600";
    site.admin.deploy("talker", &json!({ "command": ["sh", "-c", script], "deploy": { "mode": "global", "update_config": { "monitor": "0s" } } })).await;
    let parsed =
        |text: &str| text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect::<Vec<Value>>();
    let lines = until("all lines", START_BOUND, || async {
        let lines = parsed(&site.admin.try_run(&words("service logs talker --all -o json")).await?);
        let count = lines.iter().filter(|line| line["stream"] == "stdout").count();
        if count >= 9_000 { Ok(lines) } else { Err(count.to_string()) }
    })
    .await;
    assert!(lines.is_sorted_by_key(|line| text(&line["at"])));
    for node in ["node-1", "node-2", "node-3"] {
        let own = lines.iter().filter(|line| line["node"] == node && line["stream"] == "stdout");
        assert!(
            own.map(|line| text(&line["text"])).eq((1..=3_000).map(|number| format!("{node}-{number}-{:0100}", 0)))
        );
    }
    let tail = parsed(&site.admin.must(&words("service logs talker --tail 2500 -o json")).await);
    assert!(tail == lines[lines.len() - 2_500..]);
    site.admin.until_service("talker", "settled", is_settled).await;
    site.cluster.nodes[2].kill();
    let partial = site.admin.run(&words("service logs talker")).await;
    assert!(
        partial.code == Some(4) && partial.stderr.contains("lines are missing from node node-3"),
        "{}",
        partial.stderr
    );
}
