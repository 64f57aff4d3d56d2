//! Events that wait for a job: its listeners get them in the order of the log, and none is lost to the loser of a race.

use serde_json::{Value, json};

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::until_job;

/// The output of `workflow` if events of these `types` arrive during its approval. Their data counts from 1.
async fn output_after(fleet: &CodeFleet, workflow: &str, types: &[&str]) -> Value {
    let job = fleet.submit(workflow, &json!({}), &[]).await;
    until_job(&fleet.cluster.client(), &job, "parked", |job| job.state == "awaiting_approval").await;
    for (number, name) in (1..).zip(types) {
        fleet.operator.must(&["event", "publish", name, "--subject", &job, "--data", &format!("{number}")]).await;
    }

    fleet.grant(&job, &[]).await;
    fleet.output(&job).await
}

async fn no_event_is_overtaken_or_lost(language: Language) {
    let fleet = CodeFleet::start("races", language, 1).await;
    fleet.deploy("races").await;

    assert_eq!(output_after(&fleet, "test/decision", &["order.cancelled", "order.paid"]).await, "cancelled");
    for workflow in ["test/cart", "test/types"] {
        let output = output_after(&fleet, workflow, &["cart.add", "cart.add", "cart.add", "cart.checkout"]).await;
        assert_eq!(output, json!([1, 2, 3]), "{workflow}");
    }
    assert_eq!(output_after(&fleet, "test/dunning", &["invoice.paid"; 2]).await, json!([1, 2]));
    assert_eq!(output_after(&fleet, "test/withdrawn", &["invoice.paid"]).await, json!(["Step cancelled", 1]));
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    no_event_is_overtaken_or_lost
}
