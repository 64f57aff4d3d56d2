//! Limits for processor and memory, with the control groups of this machine.

use serde_json::{Value, json};

use super::Site;
use crate::harness::services::{fetch, is_settled, web};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn replicas_and_jobs_keep_their_limits() {
    let site = Site::with("limits", 1, "limits: {memory: 32M},").await;
    let limits = json!({ "limits": { "cpus": 0.1, "memory": "32M" } });
    let more = json!({ "environment": { "SPIN": site.write("spin", "") }, "deploy": { "resources": limits } });
    site.admin.deploy("web", &web("one", site.port, 1, &more)).await;
    let measured =
        site.admin.until_service("web", "measured", |service| service["replicas"][0]["millicores"].is_u64()).await;
    assert!((1..200).contains(&measured["replicas"][0]["millicores"].as_u64().unwrap()), "{measured}");
    fetch(site.at(0), "/eat/8").await.unwrap();
    fetch(site.at(0), "/eat/64").await.unwrap_err();
    let has_restarted = |service: &Value| is_settled(service) && service["replicas"][0]["restarts"] != 0;
    let notes = site.admin.until_service("web", "restarted", has_restarted).await["notes"].to_string();
    assert!(notes.contains("memory"), "{notes}");

    let run = async |megabytes: u32| {
        let document = json!({ "dsl": "1.0.3", "namespace": "test", "name": "eat", "version": "1.0.0" });
        let task = json!({ "run": { "shell": { "command": format!("dd if=/dev/zero of=/dev/null bs={megabytes}M count=1") } } });
        let file = site.write("eat.json", json!({ "document": document, "do": [{ "eat": task }] }).to_string());
        site.admin.try_run(&["submit", &file, "--wait"]).await
    };
    run(8).await.unwrap();
    let error = run(64).await.unwrap_err();
    assert!(error.contains("memory"), "{error}");
}
