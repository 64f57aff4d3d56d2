//! Listeners whose events the site stores only on demand.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows::{document, recorded, set_only};

fn listen(type_name: &str) -> Value {
    json!({ "listen": { "to": { "one": { "with": { "type": type_name } } } } })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listener_beside_a_busy_branch_receives_events_about_jobs() {
    let cluster = Cluster::start("late-lifecycle", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let recorder = Recorder::start().await;
    operator.until_accepted(&words("site patience 1")).await;
    let busy = json!({ "call": "http", "with": recorded(&format!("{}/busy?ms=600000", recorder.url())) });
    let branches = json!([{ "busy": busy }, { "hear": listen("io.serverlessworkflow.workflow.completed.v1") }]);
    let job = operator
        .submit(&document("both", &json!([{ "both": { "fork": { "compete": true, "branches": branches } } }])))
        .await;
    recorder.until_requested("busy").await;

    until("the listener to hear of another job", JOB_BOUND, || async {
        output_of(&cluster.client(), operator.submit(&set_only()).await).await;
        let state = operator.json(&["job", "get", &job]).await["state"].take();
        if state == "completed" { Ok(()) } else { Err(state.to_string()) }
    })
    .await;
}
