//! The workflow viewer and the form renderer. All URLs lead to a server that the test starts.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::response::Redirect;
use axum::routing::get;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{Operator, send, text, until_api};
use crate::harness::wait::until;

const RITUAL: &str = "id: echo-ritual\nstates: [{name: '<script>', type: task, end: true}]\n";
const LISTENER: &str = "document: {dsl: 1.0.3, namespace: test, name: order, version: 1.0.0}\n\
    do: [{ask: {listen: {to: {one: {with: {type: form.submitted}}}}}}]\n";
const SCHEMA: &str = r#"{"$id": "urn:order", "type": "object", "required": ["count"],
    "properties": {"count": {"type": "integer", "minimum": 1}, "note": {"type": "string", "title": "<script>"}}}"#;

/// Starts a node that has files, and may download from 127.0.0.1 by that address only.
async fn start(mut cluster: Cluster) -> (Cluster, u16) {
    let files = cluster.root().join("files");
    fs::create_dir(&files).expect("a directory");
    let large = format!("a: {}", "x".repeat(1_000_000));
    for (name, content) in [
        ("echo.yaml", RITUAL),
        ("order.yaml", LISTENER),
        ("order.v1.json", SCHEMA),
        ("cycle.json", r##"{"allOf": [{"$ref": "#"}], "properties": {"a": {"$ref": "#"}}}"##),
        ("large.yaml", &large),
        ("notes.txt", RITUAL),
        ("../outside.yaml", RITUAL),
    ] {
        fs::write(files.join(name), content).expect("a file");
    }
    std::os::unix::fs::symlink("../outside.yaml", files.join("link.yaml")).expect("a link");
    let viewer = json!({ "workflows-dir": files, "schemas-dir": files, "private-hosts": ["127.0.0.1"] });
    let config = cluster.write_config(&json!({ "viewer": viewer }).to_string());
    cluster.add_node(&["--config", &config]).await;
    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    (cluster, port)
}

async fn read(port: u16, path: &str) -> (u16, Value) {
    send(port, "GET", path, &[], "").await
}

async fn until_state(port: u16, state: &str) -> Value {
    until(state, START_BOUND, || async {
        let (_, shown) = read(port, "/api/workflow/state?workflowId=order").await;
        if shown["currentState"] == state { Ok(shown) } else { Err(shown.to_string()) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn viewer_reads_only_files_inside_its_directory() {
    let (cluster, port) = start(Cluster::new("op-viewer-files", 4)).await;
    let (status, found) = read(port, "/api/workflow/metadata?workflowPath=echo.yaml").await;
    assert_eq!((status, &found["workflowId"], &found["source"]), (200, &json!("echo-ritual"), &json!("local")));
    let page = text(&read(port, "/ui/workflow?workflowPath=echo.yaml").await.1);
    assert!(page.contains("data-task=\"/states/0\"") && !page.contains("<script>"), "{page}");
    let list = text(&read(port, "/ui/workflow").await.1);
    assert!(list.contains("echo.yaml") && !list.contains("link.yaml") && !list.contains("notes.txt"), "{list}");

    let outside = cluster.root().join("outside.yaml").display().to_string();
    let missing = read(port, "/api/workflow/metadata?workflowPath=missing.yaml").await;
    assert_eq!(missing.0, 404);
    for path in ["../outside.yaml", "%2e%2e/outside.yaml", &outside, "link.yaml", "notes.txt", ".", "a%00.yaml"] {
        assert_eq!(read(port, &format!("/api/workflow/metadata?workflowPath={path}")).await, missing, "{path}");
    }
    for path in ["workflow/metadata?workflowPath=large.yaml", "workflow/metadata", "schema/metadata", "workflow/state"]
    {
        assert_eq!(read(port, &format!("/api/{path}")).await.0, 400, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn downloads_are_limited_and_avoid_private_hosts() {
    let (_cluster, port) = start(Cluster::new("op-viewer-urls", 4)).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let own = listener.local_addr().expect("its address").port();
    let reached = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reached);
    let redirect = |to: String| get(move || std::future::ready(Redirect::temporary(&to)));
    let files = Router::new()
        .route("/schema", get(async || SCHEMA))
        .route("/large", get(async || "x".repeat(1_000_001)))
        .route("/slow", get(std::future::pending::<String>))
        .route("/private", get(move || std::future::ready(counter.fetch_add(1, Ordering::SeqCst).to_string())))
        .route("/moved", redirect("/schema".to_owned()))
        .route("/circle", redirect("/circle".to_owned()))
        .route("/to-name", redirect(format!("http://localhost:{own}/private")))
        .route("/to-address", redirect(format!("http://[::ffff:127.0.0.1]:{own}/private")));
    let server = tokio::spawn(axum::serve(listener, files).into_future());

    let url = |path: &str| format!("http://127.0.0.1:{own}/{path}");
    let (status, found) = read(port, &format!("/api/schema/metadata?schemaUrl={}", url("moved"))).await;
    assert_eq!((status, text(&found["source"])), (200, format!("remote:{}", url("moved"))));
    assert_eq!(found["schema"]["$id"], "urn:order");
    for (url, status, reason) in [
        (format!("http://localhost:{own}/private"), 400, "not a public address"),
        (url("to-name"), 400, "not a public address"),
        (url("to-address"), 400, "not a public address"),
        (format!("ftp://127.0.0.1:{own}/private"), 400, "must begin with http"),
        (url("large"), 502, "more than 1000000 bytes"),
        (url("circle"), 502, "too many redirects"),
        (url("missing"), 502, "404"),
        (url("slow"), 502, "timed out"),
    ] {
        let refused = read(port, &format!("/api/workflow/metadata?workflowUrl={url}")).await;
        assert!(refused.0 == status && text(&refused.1["error"]).contains(reason), "{url}: {refused:?}");
    }
    assert_eq!(reached.load(Ordering::SeqCst), 0);
    server.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn valid_form_continues_a_listening_job() {
    let (cluster, port) = start(Cluster::new("op-viewer-form", 4)).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    until_state(port, "pending").await;
    let job = operator.submit(LISTENER.as_bytes()).await;
    assert_eq!(until_state(port, "waiting").await["runId"], job);
    let graph = text(&read(port, "/ui/workflow?workflowPath=order.yaml").await.1);
    assert!(graph.contains("<g class=\"waiting\" data-task=\"/do/0/ask\""), "{graph}");

    let page = "/ui/form?schemaName=order.v1";
    let form = text(&read(port, page).await.1);
    assert!(form.contains("name=\"data/count\"") && !form.contains("<script>"), "{form}");
    let preview = send(port, "POST", "/ui/form/preview?schemaName=order.v1", &[], "data/note=a").await;
    assert_eq!(preview, (200, json!({ "schemaId": "urn:order", "data": { "note": "a" } })));
    let (status, refused) = send(port, "POST", page, &[], "data/count=0&data/note=kept").await;
    assert!(status == 400 && text(&refused).contains("value=\"kept\""), "{refused}");
    let submit = async |id: &str, count: u32| {
        let body = json!({ "schemaId": id, "data": { "count": count } }).to_string();
        send(port, "POST", "/api/form/submit", &[], &body).await
    };
    assert_eq!([submit("urn:order", 0).await.0, submit("order.v1", 0).await.0], [400, 400]);

    assert_eq!(send(port, "POST", page, &[], "data/count=2").await.0, 303);
    until_state(port, "completed").await;
    let expected = json!([{ "schemaId": "urn:order", "validated": true, "data": { "count": 2 } }]);
    assert_eq!(operator.json(&["job", "get", &job]).await["output"], expected);
    let (_, unknown) = submit("test", 0).await;
    assert_eq!((&unknown["status"], &unknown["validated"]), (&json!("received"), &json!(false)));
    assert_eq!(read(port, "/ui/form?schemaName=cycle").await.0, 200);
    assert!([200, 400].contains(&submit("cycle", 1).await.0), "a schema may refer to itself");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn documents_and_forms_need_their_rights() {
    let (cluster, port) = start(Cluster::new_secured("op-viewer-rights", 4)).await;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let paths = ["/api/workflow/metadata?workflowPath=echo.yaml", "/api/schema/metadata?schemaName=order.v1"];
    for path in paths {
        assert_eq!(read(port, path).await.0, 401, "{path}");
    }
    for (role, reading, submitting) in [("robot", 403, 200), ("viewer", 200, 403), ("operator", 200, 200)] {
        let key = admin.create_key(role, &["--role", role]).await;
        let headers = [("X-API-Key", key.as_str())];
        for path in paths.into_iter().chain(["/ui/workflow", "/ui/form", "/api/workflow/state?workflowId=a"]) {
            assert_eq!(send(port, "GET", path, &headers, "").await.0, reading, "{role}: {path}");
        }
        let sent = send(port, "POST", "/api/form/submit", &headers, r#"{"schemaId": "test", "data": {}}"#).await;
        assert_eq!(sent.0, submitting, "{role}: {sent:?}");
    }
}
