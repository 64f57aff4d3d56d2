//! What the previous release has deployed keeps its rules for values after an upgrade, and a new version gets the strict ones.

use serde_json::{Value, json};

use super::upgrade::{STOP_BOUND, earlier_program, until_marked};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::until_state;
use crate::harness::node::binary;
use crate::harness::tool::{Operator, admin, words};

/// Deploys a workflow that compares a member which its jobs may lack, and prints a name.
async fn deploy(operator: &Operator, version: &str) {
    let workflow = json!({
        "document": { "dsl": "1.0.3", "namespace": "shop", "name": "greet", "version": version },
        "do": [
            { "approve": { "if": ".amount > 1000", "call": "approval", "with": { "title": "Pay?" } } },
            { "greet": { "run": { "shell": { "command": "echo ${ .name // \"nobody\" }" } } } },
        ],
    });
    let output = operator.run_with(&words("workflow deploy -"), workflow.to_string().as_bytes()).await;
    assert_eq!(output.code, Some(0), "{output:?}");
}

/// The output of a job, or the text of its failure.
async fn outcome(operator: &Operator, input: &Value) -> Result<String, String> {
    operator.try_run(&["submit", "shop/greet", "--wait", "--input", &input.to_string()]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_EARLIER_FLEETD"]
async fn deployed_version_stays_lenient_but_runs_no_data_as_code() {
    let earlier = earlier_program();
    let mut cluster = Cluster::new_secured("upgrade-values", 2);
    let config = cluster.write_config("robot: {allow: {shell: true}}");
    cluster.prepare_node(None);
    cluster.nodes[0].program.clone_from(&earlier);
    cluster.nodes[0].extra_arguments = vec!["--config".to_owned(), config];
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;

    let incomplete = json!({ "name": "Ada" });
    let hostile = json!({ "name": "Ada; echo ran", "amount": 1 });
    let before = admin(&cluster, 0).of_release(&earlier);
    before.until_accepted(&words("queue create any")).await;
    deploy(&before, "1.0.0").await;
    before.must(&words("schedule create daily shop/greet --every 1d")).await;
    assert!(outcome(&before, &hostile).await.unwrap().contains(r"Ada\nran"));

    assert_eq!(cluster.nodes[0].terminate(STOP_BOUND).await, Some(0));
    cluster.nodes[0].program = binary("fleetd");
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    until_marked(&cluster.nodes[0]).await;

    let operator = admin(&cluster, 0);
    let is_listed = async || operator.run(&["doctor"]).await.stdout.contains("shop/greet:1.0.0");
    assert!(outcome(&operator, &incomplete).await.unwrap().contains("Ada"));
    assert!(outcome(&operator, &hostile).await.unwrap_err().contains("deploy it as a new version"));
    until_state(&cluster.client(), operator.must(&words("schedule trigger daily")).await.trim(), "completed").await;
    assert!(is_listed().await);

    deploy(&operator, "1.0.1").await;
    assert!(outcome(&operator, &incomplete).await.unwrap_err().contains("`.amount` is missing"));
    assert!(outcome(&operator, &hostile).await.unwrap().contains("Ada; echo ran"));
    assert!(!is_listed().await);
}
