//! Published contracts, and the pages that need no files.

use std::fs;

use serde_json::json;

use super::one_node;
use crate::harness::tool::{send, text, words};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn breaking_change_needs_a_new_major_version() {
    let (_cluster, operator, port) = one_node("contracts").await;
    let publish = async |version: &str, required: &[&str]| {
        let schema = json!({ "type": "object", "properties": { "id": { "type": "string" } }, "required": required });
        let line = format!("contracts publish --name order --version {version} --json-schema -");
        operator.run_with(&words(&line), schema.to_string().as_bytes()).await
    };
    assert_eq!(publish("1.0.0", &[]).await.code, Some(0));
    let refused = publish("1.1.0", &["id"]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("id"), "{refused:?}");
    assert!(publish("2.0.0", &["id"]).await.stdout.contains("breaking changes since 1.0.0"));
    assert!(publish("2.1.0", &[]).await.stdout.contains("no breaking change since 2.0.0"));

    let (status, found) = send(port, "GET", "/registry/contracts/order/2.0.0", &[], "").await;
    assert!(status == 200 && text(&found["jsonSchema"]).contains(r#""required":["id"]"#), "{found}");
    let json = [("content-type", "application/json")];
    let body = json!({ "name": "order", "version": "1.0.0", "jsonSchema": "{}" }).to_string();
    assert_eq!(send(port, "POST", "/registry/contracts", &json, &body).await.0, 409);
    let check = async |body: &str| send(port, "POST", "/api/contracts/validate/envelope", &json, body).await.1;
    assert_eq!(check(r#"{"result":{"success":true,"data":1}}"#).await, json!({ "valid": true }));
    assert_eq!(check(r#"{"result":{"data":1}}"#).await["valid"], false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_node_has_the_form_and_the_ritual_of_demon() {
    let (cluster, operator, port) = one_node("contracts-pages").await;
    let page = async |path: &str| {
        let (status, page) = send(port, "GET", path, &[], "").await;
        assert_eq!(status, 200, "{page}");
        text(&page)
    };
    let form = page("/ui/form?schemaName=approval.requested.v1").await;
    assert!(form.contains("Gate id") && form.contains("selected>approval.requested:v1<"), "{form}");
    assert!(page("/ui/workflow?workflowPath=echo.yaml").await.contains("greet"));

    let file = cluster.root().join("result.json");
    fs::write(&file, r#"{"result":{"success":true},"extra":1}"#).expect("the folder is writable");
    let verdict = operator.run(&["contracts", "validate-envelope", &file.display().to_string()]).await;
    assert!(verdict.code == Some(1) && verdict.stdout.contains("extra"), "{verdict:?}");
    let lenient =
        operator.run_with(&words("contracts validate-envelope --stdin"), br#"{"result":{"success":true},}"#).await;
    assert!(lenient.code == Some(2) && lenient.stderr.contains("not standard JSON"), "{lenient:?}");
}
