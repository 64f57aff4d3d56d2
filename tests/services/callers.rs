//! Workflows and replicas that call a service by its name, circuit breakers, and the routes of the runbook.

use serde_json::{Value, json};

use super::Site;
use crate::harness::cluster::{START_BOUND, free_port};
use crate::harness::raw::{http_get_at, metric};
use crate::harness::services::{fetch, is_settled, web};
use crate::harness::tool::{send, text, words};
use crate::harness::wait::until;

/// The output of a workflow that gets `url`, or its messages.
async fn call(site: &Site, url: &str) -> Result<String, String> {
    let document = json!({ "dsl": "1.0.3", "namespace": "test", "name": "call", "version": "1.0.0" });
    let task = json!({ "call": "http", "with": { "method": "get", "endpoint": url } });
    let file = site.write("call.json", json!({ "document": document, "do": [{ "get": task }] }).to_string());
    site.admin.try_run(&["submit", &file, "--wait"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workflows_and_processes_find_a_service_by_name() {
    // A call through this proxy would fail.
    let site = Site::with("names", 2, &format!("proxy: 'http://127.0.0.1:{}',", free_port())).await;
    let services = json!({
        "front": web("front", site.port, 1, &json!({ "depends_on": ["back-end"], "x-fleet": { "tags": ["rack=1"] } })),
        "back-end": web("back", free_port(), 1, &json!({ "x-fleet": { "tags": ["rack=2"] } })),
    });
    site.admin.deploy_with(&json!({ "name": "shop", "services": services }), &words("-o json")).await.json(0);
    assert!(fetch(site.at(1), "/call/FLEET_ADDRESS_BACK_END").await.unwrap().starts_with("back back-end."));
    let url = text(&site.admin.json(&words("service get back-end")).await["url"]);
    assert_eq!(url, "http://back-end.shop.service");
    assert!(call(&site, &url).await.unwrap().starts_with("\"back back-end."));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn breakers_open_by_hand_and_after_failures() {
    let site = Site::start("breakers", 1).await;
    site.admin.deploy("web", &web("one", site.port, 1, &json!({}))).await;
    let status = async |path| http_get_at(site.at(0), path).await.unwrap().0;
    site.admin.must(&words("breaker open web")).await;
    assert_eq!(status("/").await, 503);
    assert_eq!(site.admin.run(&words("service validate --service web")).await.code, Some(1));
    site.admin.must(&words("breaker close web")).await;
    site.admin.must(&words("breaker set web --failures 2 --open-for 1h")).await;
    assert_eq!(
        [status("/").await, status("/fail").await, status("/fail").await, status("/").await],
        [200, 500, 500, 503]
    );
    until("the breaker to be listed as tripped", START_BOUND, || async {
        let listed = site.admin.json(&words("breaker list")).await;
        if listed["breakers"][0]["trippedOn"] == json!(["node-1"]) { Ok(()) } else { Err(listed.to_string()) }
    })
    .await;
    site.admin.must(&words("breaker delete web")).await;

    let host = site.at(0).to_string();
    site.admin.must(&["breaker", "set", "--host", &host, "--failures", "1", "--open-for", "1h"]).await;
    assert!(call(&site, &format!("http://{host}/fail")).await.unwrap_err().contains("500"));
    let refused = call(&site, &format!("http://{host}/")).await.unwrap_err();
    assert!(refused.contains("breaker"), "{refused}");
    assert_eq!(site.admin.json(&words("breaker list")).await["breakers"][0]["state"], "tripped");
    site.admin.must(&["breaker", "close", "--host", &host]).await;
    call(&site, &format!("http://{host}/")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn routes_of_the_runbook_scale_and_report() {
    let site = Site::start("routes", 1).await;
    let (port, key) = (site.cluster.nodes[0].http_port, site.admin.create_key("ops", &words("--role operator")).await);
    let authorization = format!("Bearer {key}");
    let ask =
        async |method, path, body: &str| send(port, method, path, &[("authorization", &authorization)], body).await;
    let file = json!({ "name": "shop", "services": { "web": web("${WORD}", site.port, 1, &json!({})) } });
    let (status, plan) = ask(
        "POST",
        "/api/v1/services",
        &json!({ "file": file.to_string(), "variables": { "WORD": "one" } }).to_string(),
    )
    .await;
    assert_eq!((status, &plan["services"][0]["change"]), (200, &json!("create")), "{plan}");
    assert_eq!(ask("POST", "/api/services", r#"{"service":"web","replicas":2}"#).await.0, 200);
    site.admin.until_service("web", "scaled", |service| is_settled(service) && service["healthy"] == 2).await;
    assert_eq!(ask("GET", "/api/v1/services/shop%2Fweb", "").await.1["wanted"], 2);
    let one = json!({ "status": "healthy", "problem": null, "healthy": 2, "wanted": 2, "nodes": { "node-1": 2 } });
    assert_eq!(ask("GET", "/api/services/web/health", "").await, (200, one.clone()));
    assert_eq!(
        ask("GET", "/api/health", "").await,
        (200, json!({ "status": "healthy", "services": { "shop/web": one } }))
    );
    let (_, metrics) = ask("GET", "/api/ops/metrics", "").await;
    assert_eq!(
        [&metrics["services"], &metrics["uptime"], &metrics["incidents"]],
        [&json!(1), &json!(100.0), &json!(0)]
    );

    assert_eq!(send(port, "POST", "/circuit-breaker/enable", &[], "").await.0, 401);
    assert_eq!(ask("POST", "/circuit-breaker/enable", r#"{"servce":"web"}"#).await.0, 422);
    assert_eq!(ask("POST", "/circuit-breaker/enable", "").await.1["target"], "*");
    assert!(fetch(site.at(0), "/").await.unwrap_err().starts_with("status 503"));
    assert_eq!(ask("GET", "/api/health", "").await.1["status"], Value::from("degraded"));
    assert_eq!(ask("POST", "/circuit-breaker/disable", "").await.0, 200);
    assert!(fetch(site.at(0), "/").await.unwrap().starts_with("one "));
    for (name, expected) in [("requests_total", 2.0), ("failed_requests_total", 1.0), ("replicas_healthy", 2.0)] {
        until(name, START_BOUND, || async {
            let value = metric(port, &format!("fleet_service_{name}{{service=\"shop/web\"}}")).await?;
            if value == expected { Ok(()) } else { Err(value.to_string()) }
        })
        .await;
    }
}
