//! `job retry --from`: a new job continues an ended one without repeating its completed steps.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, text};
use crate::harness::workflows;
use crate::operator::jobs::until_state;

/// Calls `paid`, runs `command`, and calls `sent` with the response to `paid`.
fn order(recorder: &str, command: &str) -> Vec<u8> {
    let call = |step: &str| {
        let endpoint = format!("{recorder}/{step}");
        json!({ "call": "http", "with": { "method": "post", "endpoint": endpoint }, "export": { "as": "${ . }" } })
    };
    let check = json!({ "run": { "shell": { "command": command } }, "timeout": { "after": { "minutes": 1 } } });
    let tasks = json!([
        { "pay": call("paid") },
        { "check": check },
        { "answer": { "set": { "paid": "${ $context.step }", "id": "${ $workflow.id }" } } },
        { "send": { "call": "http", "with": { "method": "post", "endpoint": format!("{recorder}/sent") },
            "output": { "as": "${ $input }" } } },
    ]);
    workflows::document("order", &tasks)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn retry_from_failed_task_keeps_completed_steps() {
    let cluster = Cluster::start("op-retry", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let recorder = Recorder::start().await;
    let repaired = cluster.root().join("repaired");
    let workflow = order(&recorder.url(), &format!("test -e {}", repaired.display()));
    let first = operator.submit(&workflow).await;
    until_state(&operator, &first, &["failed"]).await;

    for (from, reason) in [("send", "did not run"), ("nothing", "has no task"), ("/do/9/x", "has no task")] {
        let refused = operator.run(&["job", "retry", &first, "--from", from]).await;
        assert_eq!(refused.code, Some(1), "{refused:#?}");
        assert!(refused.stderr.contains(reason) && refused.stderr.contains("next:  "), "{refused:#?}");
    }

    let second = text(&operator.json(&["job", "retry", &first]).await["jobId"]);
    until_state(&operator, &second, &["failed"]).await;
    std::fs::write(&repaired, "").expect("the directory is writable");
    let third = text(&operator.json(&["job", "retry", &second, "--from", "check"]).await["jobId"]);
    let done = until_state(&operator, &third, &["completed"]).await;
    assert_eq!(done["output"], json!({ "paid": "paid", "id": first }), "data and id of the first job");
    assert_eq!(done["retryOf"], Value::from(second));
    assert!(text(&done["startedAt"]) >= text(&done["createdAt"]), "{done:#}");
    let states: Vec<String> =
        done["tasks"].as_array().expect("tasks are a list").iter().map(|task| text(&task["state"])).collect();
    assert_eq!(states, ["completed"; 4]);
    assert_eq!((recorder.of_step("paid").len(), recorder.of_step("sent").len()), (1, 1), "no step is repeated");

    let whole = text(&operator.json(&["job", "retry", &first, "--from", "pay", "--again"]).await["jobId"]);
    until_state(&operator, &whole, &["completed"]).await;
    assert_eq!(recorder.of_step("paid").len(), 2, "the first task repeats everything");
}
