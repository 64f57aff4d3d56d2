//! Policies that follow a real load.

use serde_json::{Value, json};

use super::Site;
use crate::harness::services::{Load, is_settled, process, web};
use crate::harness::tool::words;

async fn until_count(site: &Site, count: u32, reason: &str) {
    let is_reached = |service: &Value| service["wanted"] == count && (count == 0 || is_settled(service));
    let notes = site.admin.until_service("web", &format!("at {count}"), is_reached).await["notes"].to_string();
    assert!(notes.contains(&format!("to {count} replicas, because {reason}")), "{notes}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thresholds_of_the_runbook_follow_the_processor() {
    let site = Site::start("thresholds", 1).await;
    // The reservation is so small that a busy machine also gives more.
    let resources = json!({ "reservations": { "cpus": 0.05, "memory": "100M" } });
    let more = json!({ "environment": { "SPIN": site.write("spin", "") }, "deploy": { "resources": resources } });
    site.admin.deploy("web", &process("one", &more)).await;
    let policy = json!({ "web": {
        "min_replicas": 1, "max_replicas": 2, "target_cpu_utilization": 70.0, "scale_up_threshold": 85.0,
        "scale_down_threshold": 30.0, "cooldown_period": 1,
    } });
    site.admin.must(&["service", "autoscale", &site.write("scaling-policies.json", policy.to_string())]).await;
    until_count(&site, 2, "the use of the processor is").await;
    std::fs::remove_file(site.path("spin")).unwrap();
    until_count(&site, 1, "processor (").await;
    assert!(site.admin.run(&words("service scale web=3")).await.stderr.contains("between 1 and 2 replicas"));
    site.admin.must(&words("service autoscale --off web")).await;
    site.admin.must(&words("service scale web=3")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn targets_follow_requests_and_a_queue() {
    let site = Site::start("targets", 1).await;
    let by_requests = json!({ "x-fleet": { "autoscale": { "min": 1, "max": 2, "requests": 2, "cooldown": "1s" } } });
    site.admin.deploy("web", &web("one", site.port, 1, &by_requests)).await;
    let load = Load::start(&site.addresses());
    until_count(&site, 2, "").await;
    assert_eq!(load.stop().await.1, [""; 0]);

    let policy = json!({ "web": { "min": 0, "max": 4, "queue": { "name": "bills", "jobs": 1 }, "cooldown": "1s" } });
    let set = ["service", "autoscale", &site.write("policy.json", policy.to_string())];
    assert!(site.admin.run(&set).await.stderr.contains("the queue `bills`, which does not exist"));
    site.admin.must(&words("queue create bills")).await;
    site.admin.must(&words("queue pause bills")).await;
    site.admin.must(&set).await;
    until_count(&site, 0, "queue bills has 0 jobs").await;
    for _ in 0..3 {
        site.admin.must(&words("submit docs/examples/hello.yaml --queue bills")).await;
    }
    until_count(&site, 3, "queue bills has 3 jobs").await;
}
