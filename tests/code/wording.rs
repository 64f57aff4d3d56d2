//! Errors and pages describe a workflow in code with names that its author knows.

use serde_json::json;

use super::fleet::CodeFleet;
use super::language::Language;
use super::programs::write;
use crate::harness::tool::{send, text, until_api};

const SOURCE: &str = r#"from fleet_workflows import Job, workflow


@workflow("test/first", version="1.0.0")
def first(job: Job) -> None:
    print("printed outside a step")
    raise ValueError("it fails")


@workflow("test/second", version="2.0.0")
def second(job: Job) -> None:
    pass
"#;

async fn deployed(name: &str) -> CodeFleet {
    let fleet = CodeFleet::start(name, Language::Python, 1).await;
    write(&fleet.sources().join("pair.py"), SOURCE);
    fleet.deploy("pair").await;
    fleet
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.11 and Node.js 26"]
async fn conflict_with_a_sibling_suggests_a_selection() {
    let fleet = deployed("sibling").await;
    fleet.edit("pair", "1.0.0", "1.0.1");

    let refused = fleet.run(&["workflow", "deploy", "pair.py"]).await;
    assert!(refused.code != Some(0) && refused.stderr.contains("`FILE:NAME`"), "{refused:#?}");

    fleet.fleetctl(&["workflow", "deploy", "pair.py:first"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.11 and Node.js 26"]
async fn page_of_logs_names_no_turn() {
    let fleet = deployed("turn").await;
    fleet.error(&fleet.submit("test/first", &json!({}), &[]).await).await;
    let key = fleet.operator.create_key("reader", &["--role", "viewer"]).await;
    let port = fleet.cluster.nodes[0].http_port;
    until_api(port).await;

    let authorization = format!("Bearer {key}");
    let (status, page) = send(port, "GET", "/logs?tab=output", &[("authorization", &authorization)], "").await;
    let page = text(&page);
    assert!(status == 200 && page.contains("printed outside a step"), "{status}: {page}");
    assert!(!page.contains("~turn"), "{page}");
}
