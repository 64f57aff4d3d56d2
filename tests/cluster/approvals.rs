//! Approvals on real nodes: the examples of the documentation, concurrent decisions, and a leader that is killed while
//! a job waits.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, cancel, output_of, submit, until_state};
use crate::harness::tool::{Operator, text};
use crate::harness::wait::until;
use crate::harness::workflows;

/// Submits an example of the documentation and returns the job's id.
async fn submit_example(operator: &Operator, name: &str, input: &Value) -> String {
    let file = format!("docs/examples/{name}");
    text(&operator.json(&["submit", &file, "--input", &input.to_string()]).await["jobId"])
}

/// Waits until `job` has an open approval, and returns the approval.
async fn until_asked(client: &FleetConnection, job: &str) -> v1::Approval {
    until(&format!("job {job} to wait for an approval"), JOB_BOUND, || async {
        let request = v1::ListApprovalsRequest { job: job.to_owned(), ..v1::ListApprovalsRequest::default() };
        let found = client.list_approvals(request).await.map_err(|error| error.to_string())?;
        found.approvals.into_iter().next().ok_or_else(|| "none is open".to_owned())
    })
    .await
}

fn id_of(approval: &v1::Approval) -> String {
    JobId::from_slice(&approval.approval_id).expect("an id").to_string()
}

async fn decide(
    client: &FleetConnection,
    approval: &str,
    is_granted: bool,
) -> Result<v1::DecideApprovalResponse, Error> {
    let action = if is_granted { v1::ApprovalAction::Grant } else { v1::ApprovalAction::Deny };
    let request = v1::DecideApprovalRequest {
        approval: approval.to_owned(),
        action: action.into(),
        ..v1::DecideApprovalRequest::default()
    };
    client.decide_approval(request).await
}

/// A workflow with one approval.
fn asks() -> Vec<u8> {
    workflows::document("asks", &json!([{ "ask": { "call": "approval", "with": { "title": "Go on?" } } }]))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn examples_of_the_documentation_wait_for_people() {
    let cluster = Cluster::start("approval-examples", 1, 2).await;
    let (client, operator) = (cluster.client(), Operator::at(cluster.nodes[0].endpoint()));

    let job = submit_example(&operator, "approval-gate.yaml", &json!({"version": "2.1.0"})).await;
    until_asked(&client, &job).await;
    until_state(&client, &job, "awaiting_approval").await;
    let waiting = operator.json(&["job", "list", "--state", "awaiting_approval"]).await;
    assert_eq!(waiting["jobs"][0]["jobId"], json!(job));
    let listed = operator.json(&["approval", "list"]).await;
    assert_eq!(listed["approvals"][0]["title"], json!("Release version 2.1.0?"));
    let granted = operator.json(&["approval", "grant", &job, "--note", "tested"]).await;
    assert_eq!(granted["approval"]["decidedBy"], json!("operator"));
    assert_eq!(output_of(&client, &job).await, json!({"released": "2.1.0"}));

    let input = json!({"amount": 900, "accounts": ["travel", "tools"]});
    let job = submit_example(&operator, "approval-form.yaml", &input).await;
    let approval = id_of(&until_asked(&client, &job).await);
    let error = decide(&client, &approval, true).await.expect_err("the account is missing");
    assert!(error.kind == ErrorKind::InvalidInput && error.message.contains("account"), "{error}");
    operator.json(&["approval", "grant", &approval, "--data", r#"{"account": "tools"}"#]).await;
    assert_eq!(output_of(&client, &job).await, json!({"paid": 900, "from": "tools"}));

    let input = json!({"order": 7, "time": "PT0.6S"});
    let job = submit_example(&operator, "approval-deadline.yaml", &input).await;
    let expected = json!({"cancelled": 7, "because": "Approval expired"});
    assert_eq!(output_of(&client, &job).await, expected);
    let events = client.list_events(v1::ListEventsRequest::default()).await.expect("the node responds").events;
    let is_of_job = |event: &Value| event["subject"] == json!(job);
    let events = events.iter().map(|kept| serde_json::from_slice::<Value>(&kept.event).expect("JSON"));
    let types: Vec<String> = events.filter(is_of_job).map(|event| event["type"].to_string()).collect();
    let expected = ["requested", "escalated", "expired"].map(|step| format!("\"io.fleet.approval.{step}.v1\""));
    assert_eq!(types, expected);

    let input = json!({"order": 8, "time": "PT1H"});
    let job = submit_example(&operator, "approval-deadline.yaml", &input).await;
    let approval = id_of(&until_asked(&client, &job).await);
    operator.json(&["approval", "deny", &approval, "--note", "too expensive"]).await;
    let expected = json!({"cancelled": 8, "because": "Approval denied"});
    assert_eq!(output_of(&client, &job).await, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_two_concurrent_decisions_wins() {
    let cluster = Cluster::start("approval-race", 3, 4).await;
    let client = cluster.client();
    for _ in 0..5 {
        let job = submit(&client, asks()).await;
        let approval = id_of(&until_asked(&client, &job).await);
        let (one, other) = (cluster.client_of(&[0]), cluster.client_of(&[1]));
        let (granted, denied) = tokio::join!(decide(&one, &approval, true), decide(&other, &approval, false));
        let (state, loser) = match (granted, denied) {
            (Ok(granted), Err(error)) if granted.changed => ("completed", error),
            (Err(error), Ok(denied)) if denied.changed => ("failed", error),
            other => panic!("not exactly one decision: {other:?}"),
        };
        assert_eq!(loser.kind, ErrorKind::Conflict, "{loser}");
        until_state(&client, &job, state).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: kills a leader"]
async fn approval_survives_a_killed_leader() {
    let mut cluster = Cluster::start("approval-leader", 3, 2).await;
    let client = cluster.client();
    let (job, other) = (submit(&client, asks()).await, submit(&client, asks()).await);
    let approval = id_of(&until_asked(&client, &job).await);
    let withdrawn = id_of(&until_asked(&client, &other).await);
    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();
    let decided = until("a decision with the next leader", JOB_BOUND, || async {
        decide(&client, &approval, true).await.map_err(|error| error.to_string())
    });
    assert_eq!(decided.await.approval.expect("it exists").state, "granted");
    cluster.start_node(leader);
    cluster.wait_until_serving(leader).await;
    until_state(&client, &job, "completed").await;
    assert!(!decide(&client, &approval, true).await.expect("a repeat is accepted").changed);

    cancel(&client, &other).await;
    until_state(&client, &other, "cancelled").await;
    let refused = decide(&client, &withdrawn, true).await.expect_err("the job no longer waits");
    assert!(refused.kind == ErrorKind::Conflict && refused.message.contains("withdrawn"), "{refused}");
}
