//! A job shows its state and progress, answers requests, and continues as new.

use serde_json::{Value, json};

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::text;
use crate::harness::wait::until;

async fn add(fleet: &CodeFleet, job: &str, item: &str) -> Value {
    let data = json!(item).to_string();
    fleet.fleetctl(&["job", "send", job, "add", "--data", &data, "--idempotency-key", item, "--wait"]).await
}

async fn assert_no_response(fleet: &CodeFleet, job: &str, name: &str, words: &str) {
    let output = fleet.run(&["job", "send", job, name, "--idempotency-key", name, "--wait"]).await;
    assert!(output.code == Some(1) && output.stderr.contains(words), "{}", output.stderr);
}

async fn until_progress(fleet: &CodeFleet, job: &str) {
    let look = || async move {
        let shown = fleet.fleetctl(&["job", "get", job]).await;
        let expected = json!([{ "step": "pack", "done": 1, "total": 2, "message": "boxes" }]);
        if shown["progress"] == expected { Ok(()) } else { Err(shown.to_string()) }
    };
    until("the progress of the step", JOB_BOUND, look).await;
}

async fn assert_cancelled_job_shows_unread_requests(fleet: &CodeFleet) {
    let job = &fleet.submit_named("cart").await;
    fleet.fleetctl(&["job", "send", job, "misspelt"]).await;
    fleet.fleetctl(&["job", "cancel", job]).await;

    let look = || async move {
        let shown = fleet.fleetctl(&["job", "get", job]).await;
        let has_note = shown["reason"].as_str().is_some_and(|reason| reason.ends_with("unread requests: 1"));
        if has_note { Ok(()) } else { Err(shown.to_string()) }
    };
    until("the note about the unread request", JOB_BOUND, look).await;
}

async fn cart_outlives_its_jobs(language: Language) {
    let mut fleet = CodeFleet::start("cart", language, 1).await;
    fleet.deploy("cart").await;
    let job = fleet.submit_named("cart").await;
    for price in ["3", "5"] {
        fleet.fleetctl(&["event", "publish", "price", "--data", price]).await;
    }
    assert_eq!(add(&fleet, &job, "tea").await, 1);
    assert_no_response(&fleet, &job, "add", "no item").await;

    fleet.cluster.nodes[0].kill();
    fleet.restart(&[0]).await;
    assert_eq!(add(&fleet, &job, "jam").await, 2);
    assert_eq!(add(&fleet, &job, "tea").await, 1);
    assert_eq!(fleet.fleetctl(&["job", "get", &job]).await["workflowState"], json!(["tea 3", "jam 5"]));

    fleet.hold("cart-pack");
    fleet.fleetctl(&["job", "send", &job, "close", "--idempotency-key", "close"]).await;
    until_progress(&fleet, &job).await;
    fleet.release("cart-pack");
    assert_no_response(&fleet, &job, "close", "without responding").await;

    let output = fleet.output(&text(&fleet.fleetctl(&["job", "get", &job]).await["currentJob"])).await;
    assert_eq!(output[0], "done");
    assert_eq!(fleet.run(&["job", "watch", &text(&output[1])]).await.code, Some(0));
    assert_eq!(fleet.fleetctl(&["submit", "test/countdown", "--input", r#"{"left": 2}"#, "--wait"]).await, "done");

    assert_cancelled_job_shows_unread_requests(&fleet).await;
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    cart_outlives_its_jobs
}
