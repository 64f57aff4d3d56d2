//! A stack of containers on two machines, each with its own network namespace and its own podman.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::chaos::network::Network;
use crate::chaos::testbed::PORTS;
use crate::harness::cluster::Cluster;
use crate::harness::engine::{Engine, IMAGE};
use crate::harness::services::{SERVICE_BOUND, fetch, of_replicas};
use crate::harness::tool::{admin, words};
use crate::harness::wait::until;

/// Prints its name and secret, and the page of the service in `NEXT`.
const PAGE: &str = "#!/bin/sh\necho\necho $$NAME $$(cat /run/secrets/* 2>/dev/null)\n\
                    [ -z \"$$NEXT\" ] || busybox wget -qO- http://$$NEXT:8080/cgi-bin/page\n";

fn container(name: &str, node: &str, next: Option<&str>) -> Value {
    json!({
        "image": IMAGE,
        "command": "httpd -f -p 8080 -h /www",
        "stop_signal": "SIGKILL",
        "expose": [8080],
        "environment": { "NAME": name, "NEXT": next.unwrap_or_default() },
        "configs": [{ "source": "page", "target": "/www/cgi-bin/page", "mode": "0555" }],
        "depends_on": Vec::from_iter(next),
        "deploy": { "update_config": { "monitor": "0s" }, "placement": { "constraints": [format!("node.hostname == {node}")] } },
    })
}

fn stack() -> Value {
    let (mut front, mut store) = (container("front", "node-1", Some("middle")), container("store", "node-1", None));
    front["ports"] = json!(["80:8080"]);
    front["healthcheck"] = json!({ "test": "busybox wget -qO- http://127.0.0.1:8080/cgi-bin/page", "interval": "5s" });
    (store["secrets"], store["mem_limit"]) = (json!(["key"]), json!("32M"));
    json!({
        "services": { "front": front, "middle": container("middle", "node-2", Some("store")), "store": store },
        "configs": { "page": { "content": PAGE } },
        "secrets": { "key": { "external": true } },
    })
}

/// The containers find each other by name; the files of the runbook change one of them; and nothing stays behind.
pub(crate) async fn check_that_a_stack_runs() {
    let (network, engines) = (Network::new(2), [Engine::with_network("bridge"), Engine::with_network("bridge")]);
    let mut cluster = Cluster::new_secured("containers", 2);
    cluster.ports = Some(PORTS);
    let config = cluster.write_config("robot: {allow: {container: true, secrets: [key]}}");
    for (node, engine) in engines.iter().enumerate() {
        let mut machine = network.machine(node);
        machine.launcher.extend(engine.launcher());
        let token = if node == 0 { None } else { Some(cluster.token(1).await) };
        cluster.add_node_at(machine, token, &["--config", &config]).await;
    }
    let admin = admin(&cluster, 0);
    admin.until_services().await;
    assert_eq!(admin.run_with(&words("secret set key"), b"s3cret").await.code, Some(0));
    let deployed = admin.deploy_with(&stack(), &[]).await;
    assert!(deployed.code == Some(0) && !deployed.stderr.contains("warning"), "{deployed:#?}");
    let page = async || {
        let page =
            fetch(SocketAddr::new(network.machine(1).client_address, 80), "/cgi-bin/page").await.expect("it responds");
        // The balancer sends it in chunks.
        page.lines().filter(|line| line.starts_with(['f', 'm', 's']) && line.len() > 2).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(page().await, "front, middle, store s3cret");

    engines[1].podman(&["tag", IMAGE, "localhost/busybox:2"]);
    let config = json!({ "middle": { "replicas": 2, "environment_variables": { "NAME": "middle-2" }, "resource_limits": { "cpu_limit": "0.5" } } });
    let flags = "service deploy --service middle --image localhost/busybox:2 --config -";
    let updated = admin.run_with(&words(flags), config.to_string().as_bytes()).await;
    assert_eq!((updated.code, page().await.as_str()), (Some(0), "front, middle-2, store s3cret"), "{updated:#?}");
    let failed = admin.run(&words("service deploy --service middle --image localhost:1/missing:3")).await;
    assert!(failed.code == Some(1) && failed.stderr.contains("cannot pull localhost:1/missing:3"), "{failed:#?}");
    assert_eq!(of_replicas(&admin.json(&words("service get middle")).await, "version"), ["2", "2"]);
    admin.must(&words("service rollback middle --target-version localhost/busybox:1")).await;
    assert_eq!(page().await, "front, middle, store s3cret");
    admin.until_service("store", "measured", |service| service["replicas"][0]["memoryBytes"].as_u64() > Some(0)).await;

    // The tags of their versions are added to one image at the same time.
    let task = json!({ "image": IMAGE, "command": "busybox true", "restart": "no" });
    let tasks: serde_json::Map<_, _> = (0..8).map(|number| (format!("t{number}"), task.clone())).collect();
    let deployed = admin.deploy_with(&json!({ "services": tasks }), &[]).await;
    assert_eq!(deployed.code, Some(0), "{deployed:#?}");

    admin.must(&words("service remove front middle store t0 t1 t2 t3 t4 t5 t6 t7")).await;
    for engine in &engines {
        assert_eq!(engine.podman(&["ps", "--all", "--quiet"]), "");
        until("the images of the versions to be pruned", SERVICE_BOUND, || async {
            let images = engine.podman(&["images"]);
            if images.contains("fleet-") || !images.contains("localhost/busybox") { Err(images) } else { Ok(()) }
        })
        .await;
    }
}
