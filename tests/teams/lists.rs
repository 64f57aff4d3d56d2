//! A scope applies before a list is paged or counted, so the objects of other teams push nothing off the first page.

use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use prost::Message;
use serde_json::{Value, json};

use super::calls::{call, connect};
use super::fixture::{Teams, submitted};
use crate::harness::tool::{send, words};

/// More jobs than one page of a list reads.
const FOREIGN_JOBS: usize = 10_001;

async fn get(teams: &Teams, path: &str) -> Value {
    let (status, body) = send(teams.http_port(), "GET", path, &[("X-API-Key", &teams.alpha_key)], "").await;
    assert_eq!(status, 200, "{path}: {body}");
    body
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_page_has_the_objects_of_the_team() {
    let teams = Teams::start("teams-pages", 1).await;
    let asks = json!({ "call": "approval", "with": { "title": "Pay?" } });
    // Approvals are listed from the oldest, and workflows and schedules by name.
    for (caller, namespace) in [(&teams.admin, "aaa"), (&teams.alpha, "alpha")] {
        for name in ["one", "two"] {
            let file = teams.echo(&format!("{namespace}/{name}"));
            caller.must(&["workflow", "deploy", &file]).await;
            caller.must(&words(&format!("schedule create {namespace}-{name} {file} --every 1d"))).await;
            teams.until(&teams.submit(caller, &format!("{namespace}/ask"), &asks).await, "awaiting_approval").await;
        }
    }
    teams.admin.must(&words("queue pause default")).await;
    submitted(&teams.alpha, "submit alpha/one").await;

    let items = teams.cluster.root().join("items.jsonl");
    std::fs::write(&items, String::from_iter((0..FOREIGN_JOBS).map(|row| format!("{{\"row\":{row}}}\n"))))
        .expect("it is written");
    teams.admin.must(&words(&format!("queue add default --workflow aaa/one --data @{}", items.display()))).await;

    for list in ["jobs", "approvals"] {
        let page = get(&teams, &format!("/api/v1/{list}?limit=1")).await;
        assert!(page[list][0].to_string().contains("alpha") && page["next"].is_string(), "{list}: {page}");
    }
    let workflows = v1::ListWorkflowsRequest { limit: 1, ..Default::default() }.encode_to_vec();
    let schedules = v1::ListSchedulesRequest { limit: 1, ..Default::default() }.encode_to_vec();
    for (method, request) in [(Method::CatalogListWorkflows, workflows), (Method::FleetListSchedules, schedules)] {
        let page = call(&connect(&teams).await, method, &teams.alpha_key, &request).await.expect("it may list them");
        assert!(page.contains("alpha") && !page.contains("aaa"), "{method:?}: {page}");
    }
    for (query, count) in [("", 3), ("?state=queued", 1), ("?queue=default", 3)] {
        let page = get(&teams, &format!("/api/v1/jobs{query}")).await;
        assert_eq!((page["jobs"].as_array().map(Vec::len), &page["next"]), (Some(count), &Value::Null), "{query}");
    }

    let status = teams.alpha.json(&["status"]).await;
    assert_eq!((&status["jobs"]["queued"], &status["sharedCounts"]), (&json!(1), &Value::Null));
    assert!(!get(&teams, "/").await.to_string().contains("Run your first job"));
}
