//! Replicas without their node, without a leader, and after a crash of their own.

use rustix::process::Signal;
use serde_json::{Value, json};

use super::Site;
use crate::harness::cluster::START_BOUND;
use crate::harness::node::binary;
use crate::harness::services::{Load, SERVICE_BOUND, fetch, host_of, is_settled, of_replicas, process, signal, web};
use crate::harness::tool::{text, words};
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills nodes"]
async fn replicas_and_balancers_outlive_all_nodes() {
    let mut site = Site::start("outlive", 3).await;
    site.admin.deploy("web", &web("one", site.port, 3, &json!({}))).await;
    let before = site.admin.json(&words("service get web")).await;
    let load = Load::start(&site.addresses());
    site.cluster.nodes.iter_mut().for_each(|node| node.kill());
    assert!(fetch(site.at(1), "/").await.unwrap().starts_with("one "));
    (0..3).for_each(|node| site.cluster.start_node(node));
    let is_heard = |service: &Value| !of_replicas(service, "processId").contains(&"null".to_owned());
    let after = site.admin.until_service("web", "reported again", is_heard).await;
    assert_eq!(of_replicas(&after, "processId"), of_replicas(&before, "processId"));
    site.admin.deploy("web", &web("two", site.port, 3, &json!({}))).await;
    assert_eq!(load.stop().await.1, [""; 0]);

    let stop = |site: &Site| {
        let mut command = std::process::Command::new(binary("fleetd"));
        command.arg("stop-services").arg("--data-dir").arg(&site.cluster.nodes[2].data_dir).output().unwrap()
    };
    assert!(!stop(&site).status.success(), "the node would start them again");
    site.cluster.nodes[2].kill();
    assert!(stop(&site).status.success());
    assert!(host_of(&site.cluster.nodes[2].data_dir).is_none() && fetch(site.at(2), "/").await.is_err());
    for _ in 0..9 {
        fetch(site.at(0), "/").await.expect("the balancer tries another replica");
    }
    let has_moved =
        |service: &Value| is_settled(service) && !of_replicas(service, "node").contains(&"node-3".to_owned());
    site.admin.until_service("web", "replaced on the other nodes", has_moved).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replica_has_its_grace_period_when_all_get_sigterm() {
    let mut site = Site::start("shutdown", 1).await;
    let folder = site.cluster.shared();
    let script = "trap 'sleep 1; echo > saved; exit' TERM; echo $$PPID > id; mv id guard; while :; do sleep 0.05; done";
    let saving = json!({ "command": ["sh", "-c", script], "working_dir": folder, "stop_grace_period": "30s" });
    site.admin.deploy("saving", &process("", &saving)).await;

    let read_guard = || async { std::fs::read_to_string(folder.join("guard")).map_err(|error| error.to_string()) };
    let guard = until("the replica to run", SERVICE_BOUND, read_guard).await;
    let data_dir = site.cluster.nodes[0].data_dir.clone();
    signal(guard.trim(), Signal::TERM);
    site.cluster.nodes[0].ask_to_stop();
    signal(&host_of(&data_dir).expect("it runs the replica"), Signal::TERM);

    assert_eq!(site.cluster.nodes[0].exit_code(START_BOUND).await, Some(0));
    until("the host to exit", START_BOUND, || async { host_of(&data_dir).map_or(Ok(()), Err) }).await;
    assert!(folder.join("saved").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secrets_reach_replicas_sealed_and_masked() {
    let mut site = Site::start("secrets", 1).await;
    let set = async |site: &Site, value: &str, flags| {
        let output = site.admin.run_with(&words(flags), value.as_bytes()).await;
        assert_eq!(output.code, Some(0), "{output:?}");
    };
    let more = json!({ "secrets": ["key"], "configs": [{ "source": "page", "target": "page.txt" }], "x-fleet": { "secrets": { "KEY": "key" } } });
    let file = json!({
        "services": { "web": web("one", site.port, 1, &more) },
        "secrets": { "key": { "external": true } },
        "configs": { "page": { "content": "hello" } },
    });
    set(&site, "first-s3cret", "secret set key --namespace other").await;
    assert!(site.admin.deploy_with(&file, &[]).await.stderr.contains("`default` may not use the secret `key`"));
    set(&site, "first-s3cret", "secret set key --namespace default").await;
    let output = site.admin.deploy_with(&file, &[]).await;
    assert_eq!(output.code, Some(0), "{output:#?}");
    assert_eq!(fetch(site.at(0), "/read/secrets/key").await.unwrap(), "first-s3cret");
    assert_eq!(fetch(site.at(0), "/read/page.txt").await.unwrap(), "hello");

    set(&site, "second-s3cret", "secret rotate key").await;
    let service =
        site.admin.until_service("web", "restarted", |service| service["version"] == 2 && is_settled(service)).await;
    assert_eq!(service["history"][0]["cause"], "secret");
    fetch(site.at(0), "/say/KEY").await.unwrap();
    fetch(site.at(0), "/say/end").await.unwrap();
    let lines = until("the output", START_BOUND, || async {
        site.admin
            .try_run(&words("service logs web"))
            .await
            .and_then(|lines| if lines.contains("| end") { Ok(lines) } else { Err(lines) })
    })
    .await;
    assert!(!lines.contains("s3cret"), "{lines}");
    let found = std::process::Command::new("grep").args(["-rl", "s3cret"]).arg(site.cluster.root()).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&found.stdout), "", "no file has the value");

    // As after a restart of the machine. The leader could not give the value again.
    site.admin.must(&words("secret delete key --yes")).await;
    site.cluster.nodes[0].kill();
    signal(&host_of(&site.cluster.nodes[0].data_dir).unwrap(), Signal::KILL);
    until("the replica to end", START_BOUND, || async { fetch(site.at(0), "/").await.err().ok_or_else(String::new) })
        .await;
    site.cluster.start_node(0);
    assert_eq!(until("the replica", SERVICE_BOUND, || fetch(site.at(0), "/variable/KEY")).await, "second-s3cret");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crashing_replica_restarts_and_opens_an_incident() {
    let site = Site::start("crashes", 1).await;
    site.admin.deploy("web", &web("one", site.port, 1, &json!({}))).await;
    for restarts in 0..3 {
        let is_back = |service: &Value| is_settled(service) && service["replicas"][0]["restarts"] == restarts;
        signal(&of_replicas(&site.admin.until_service("web", "back", is_back).await, "processId")[0], Signal::KILL);
    }
    let incident =
        until("an incident", SERVICE_BOUND, || site.admin.try_run(&["incident", "show", "1", "-o", "json"])).await;
    let incident: Value = serde_json::from_str(&incident).unwrap();
    assert_eq!(
        (&incident["title"], &incident["severity"]),
        (&json!("Service default/web keeps crashing"), &json!("SEV2"))
    );
    assert!(text(&incident["timeline"][0]["text"]).contains("It was restarted"), "{incident}");
    until("the replica", SERVICE_BOUND, || fetch(site.at(0), "/")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn port_that_is_taken_fails_the_deployment() {
    let site = Site::start("taken", 1).await;
    let _other = std::net::TcpListener::bind(site.at(0)).unwrap();
    let failed =
        site.admin.deploy_with(&json!({ "services": { "web": web("one", site.port, 1, &json!({})) } }), &[]).await;
    assert!(
        failed.code == Some(1) && failed.stderr.contains(&format!("cannot listen on {}", site.at(0))),
        "{failed:#?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_port_that_is_taken_leaves_the_old_one_alone() {
    let site = Site::start("moved", 1).await;
    site.admin.deploy("web", &web("one", site.port, 1, &json!({}))).await;
    let (load, other) = (Load::start(&site.addresses()), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let moved = web("one", other.local_addr().unwrap().port(), 1, &json!({}));
    let failed = site.admin.deploy_with(&json!({ "services": { "web": moved } }), &[]).await;
    assert!(failed.code == Some(1) && failed.stderr.contains("rolled back to version 1"), "{failed:#?}");
    assert_eq!(load.stop().await.1, [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for a host that hangs"]
async fn host_that_hangs_is_not_reported_as_healthy() {
    let site = Site::start("hung", 1).await;
    site.admin.deploy("web", &web("one", site.port, 1, &json!({}))).await;
    let host = host_of(&site.cluster.nodes[0].data_dir).unwrap();
    signal(&host, Signal::STOP);
    site.admin.until_service("web", "lost", |service| of_replicas(service, "state") == ["lost"]).await;
    signal(&host, Signal::CONT);
    site.admin.until_service("web", "back", is_settled).await;
}
