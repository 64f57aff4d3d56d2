//! Jobs that run other workflows as child jobs: each child runs once and has one result, whichever robot is killed.

use fleet_core::JobId;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{cancel, read, submit, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::workflows;

/// The child jobs of `parent`, the latest first.
async fn children(client: &FleetConnection, parent: &str) -> Vec<v1::Job> {
    let page = client.list_jobs(v1::ListJobsRequest::default()).await.expect("any node responds");
    let is_child = |job: &v1::Job| JobId::from_slice(&job.parent).is_some_and(|id| id.to_string() == parent);
    page.jobs.into_iter().filter(is_child).collect()
}

fn id_of(job: &v1::Job) -> String {
    JobId::from_slice(&job.job_id).expect("an id").to_string()
}

/// `workflow` with another version.
fn versioned(workflow: &[u8], version: &str) -> Vec<u8> {
    let mut workflow: Value = serde_json::from_slice(workflow).expect("it was written as JSON");
    workflow["document"]["version"] = version.into();
    workflow.to_string().into_bytes()
}

fn run(name: &str, more: &Value) -> Value {
    let mut workflow = json!({ "namespace": workflows::NAMESPACE, "name": name, "version": "latest" });
    workflow.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
    json!({ "run": { "workflow": workflow } })
}

async fn restart_robot_of(cluster: &mut Cluster, id: &str) {
    let node = cluster.index_of(&read(&cluster.client(), id).await.expect("it exists").node);
    cluster.nodes[node].kill();
    cluster.start_node(node);
    cluster.wait_until_serving(node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_robots_cause_no_second_child() {
    let mut cluster = Cluster::start("children", 3, 2).await;
    let (recorder, client) = (Recorder::start().await, cluster.client());
    let inner = workflows::calls_with_output(&recorder.url(), "inner", 3, 1_500);
    client
        .deploy(v1::DeployRequest { files: vec![inner.clone()], ..Default::default() })
        .await
        .expect("it is deployed");
    let post = |step: &str, ms: u32| {
        let endpoint = format!("{}/{step}?ms={ms}", recorder.url());
        json!({ "call": "http", "with": workflows::recorded(&endpoint), "output": { "as": ".step" } })
    };
    let child = run("calls-with-output", &json!({ "input": { "n": 1 } }));
    let parallel = json!({ "do": [{ "long": post("parallel", 2_500) }, { "more": post("more", 2_500) }] });
    let both = json!({ "fork": { "branches": [{ "child": child }, { "parallel": parallel }] } });
    let again = run("calls-with-output", &json!({ "input": {} }));
    let tasks = json!([{ "both": both }, { "again": again }]);
    let parent = submit(&client, workflows::document("parent", &tasks)).await;

    recorder.until_requested("inner0").await;
    let first = id_of(&children(&client, &parent).await[0]);
    let later = versioned(&inner, "2.0.0");
    client.deploy(v1::DeployRequest { files: vec![later], ..Default::default() }).await.expect("it is deployed");
    restart_robot_of(&mut cluster, &first).await;
    recorder.until_requested("parallel").await;
    restart_robot_of(&mut cluster, &parent).await;

    let done = until_state(&client, &parent, "completed").await;
    let steps = json!(["inner0", "inner1", "inner2"]);
    assert_eq!(serde_json::from_slice::<Value>(&done.output).expect("JSON"), steps);
    let both: Value = serde_json::from_slice(&done.tasks[0].output).expect("JSON");
    assert_eq!(both, json!([steps, "more"]));
    let children = children(&client, &parent).await;
    let versions: Vec<&str> = children.iter().map(|child| child.workflow.as_str()).collect();
    assert_eq!(versions, ["test/calls-with-output:1.0.0"; 2], "one child per task, and `latest` is resolved once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn child_ends_with_its_parent_and_recursion_is_limited() {
    let cluster = Cluster::start("child-ends", 1, 1).await;
    let client = cluster.client();
    let waits = workflows::document("waits", &json!([{ "w": { "wait": { "hours": 1 } } }]));
    let itself = workflows::document("itself", &json!([{ "again": run("itself", &json!({})) }]));
    client
        .deploy(v1::DeployRequest { files: vec![waits, itself.clone()], ..Default::default() })
        .await
        .expect("they are deployed");

    let parent = submit(&client, workflows::document("parent", &json!([{ "child": run("waits", &json!({})) }]))).await;
    let waiting = until_state(&client, &parent, "waiting").await;
    let child = id_of(&children(&client, &parent).await[0]);
    assert_eq!(waiting.reason, format!("waits for child {child}"));
    until_state(&client, &child, "waiting").await;
    cancel(&client, &parent).await;
    let cancelled = until_state(&client, &child, "cancelled").await;
    assert_eq!(cancelled.reason, format!("its parent {parent} no longer waits for it"));

    let endless = submit(&client, itself).await;
    let failed = until_state(&client, &endless, "failed").await;
    assert!(failed.reason.contains("more than 16 levels deep"), "{}", failed.reason);
}
