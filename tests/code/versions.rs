//! A waiting job needs no process, and keeps the code with which it started.

use serde_json::json;

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::until_state;

/// Submits a job, and waits until it is parked at its approval.
async fn park_job(fleet: &CodeFleet) -> String {
    let job = fleet.submit_named("order").await;
    until_state(&fleet.cluster.client(), &job, "awaiting_approval").await;
    job
}

/// Each version has other step names, and another text in an imported module.
async fn parked_job_finishes_on_its_own_code(language: Language) {
    let mut fleet = CodeFleet::start("versions", language, 3).await;
    fleet.deploy("order").await;
    let old = park_job(&fleet).await;
    for (previous, version) in [("1.0.0", "1.0.1"), ("1.0.1", "1.1.0"), ("1.1.0", "2.0.0")] {
        fleet.edit("order", previous, version);
        fleet.edit("terms", previous, version);
        fleet.deploy("order").await;
    }
    std::fs::remove_file(fleet.sources().join(language.file("terms"))).expect("the file exists");

    fleet.cluster.nodes.iter_mut().for_each(|node| node.kill());
    fleet.restart(&[0, 1, 2]).await;
    fleet.cluster.leader(&[0, 1, 2]).await;

    // The new job is first, so that a robot has an idle process with the new code.
    for (job, version) in [(fleet.submit_named("order").await, "2.0.0"), (old, "1.0.0")] {
        fleet.grant(&job, &[]).await;
        let output = fleet.output(&job).await;
        let (before, after) = (format!("before-{version}"), format!("after-{version}"));
        assert_eq!(fleet.runs("order", [&before, &after]), [1, 1]);
        let results = [before, after].map(|step| fleet.last_result(&format!("order-{step}")));
        assert_eq!(output, json!({"terms": format!("terms of {version}"), "results": results}));
    }
}

in_each_language! {
    #[ignore = "slow: deploys several versions; needs Python 3.11 and Node.js 26"]
    parked_job_finishes_on_its_own_code
}
