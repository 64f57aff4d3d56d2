//! Calls to tool servers over HTTP. The first has sessions, responds with JSON or a stream, and never ends a stream by
//! itself. The second has no sessions.

use std::convert::Infallible;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use fleet_workflow::machine::effect::call::{Address, McpRequest, McpTransport};
use fleet_workflow::machine::effect::{Authentication, Effect};
use futures_util::StreamExt;
use serde_json::{Value, json};

use crate::calls::fixture::{Log, error, key, ok, serve};
use crate::closed_port::ClosedPort;

async fn respond(State(log): State<Log>, method: Method, headers: HeaderMap, body: Bytes) -> Response {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned);
    let message: Value = serde_json::from_slice(&body).unwrap_or_default();
    let name = if method == Method::DELETE { json!("DELETE") } else { message["method"].clone() };
    log.lock().expect("a log").push(json!([
        name,
        header("idempotency-key"),
        header("mcp-session-id"),
        header("mcp-protocol-version"),
        header("authorization"),
        header("x-own")
    ]));
    let result = match name.as_str().unwrap_or_default() {
        "initialize" => {
            let result = json!({"protocolVersion": "2025-03-26", "capabilities": {}, "serverInfo": {"name": "t"}});
            let response = json!({"jsonrpc": "2.0", "id": message["id"], "result": result}).to_string();
            return ([("content-type", "application/json"), ("mcp-session-id", "s1")], response).into_response();
        }
        "notifications/initialized" | "DELETE" => return StatusCode::ACCEPTED.into_response(),
        "tools/call" => match message["params"]["name"].as_str() {
            Some("echo") => json!({"content": [{"type": "text", "text": message["params"]["arguments"]["text"]}]}),
            Some("broken") => json!({"isError": true, "content": [{"type": "text", "text": "out of paper"}]}),
            _ => {
                let error = json!({"code": -32602, "message": "unknown tool"});
                return fleet_fixtures::Json(json!({"jsonrpc": "2.0", "id": message["id"], "error": error}))
                    .into_response();
            }
        },
        "resources/list" => return StatusCode::SERVICE_UNAVAILABLE.into_response(),
        _ => json!({"listed": message["params"]}),
    };
    let progress = json!({"jsonrpc": "2.0", "method": "notifications/progress", "params": {"progress": 1}});
    let result = json!({"jsonrpc": "2.0", "id": message["id"], "result": result});
    let events = [progress, result].map(|message| Ok::<_, Infallible>(format!("event: message\ndata: {message}\n\n")));
    let endless = futures_util::stream::iter(events).chain(futures_util::stream::pending());
    ([("content-type", "text/event-stream")], Body::from_stream(endless)).into_response()
}

async fn start() -> (String, Log) {
    let log = Log::default();
    let router = Router::new().route("/mcp", any(respond)).with_state(log.clone());
    (serve(router).await + "/mcp", log)
}

fn effect(uri: &str, method: &str, parameters: Option<Value>) -> Effect {
    Effect::Mcp(Box::new(McpRequest {
        protocol_version: "2025-06-18".to_owned(),
        client: None,
        method: method.to_owned(),
        parameters: parameters.into(),
        timeout_ms: None,
        transport: McpTransport::Http {
            endpoint: Address {
                uri: uri.to_owned().into(),
                authentication: Some(Authentication::Bearer { token: "t".to_owned().into() }),
            },
            headers: vec![("X-Own".to_owned(), "mine".to_owned())].into(),
        },
    }))
}

#[tokio::test]
async fn each_call_opens_and_closes_a_session() {
    let (uri, log) = start().await;
    let parameters = json!({"name": "echo", "arguments": {"text": "hi"}});
    let result = ok(&effect(&uri, "tools/call", Some(parameters))).await;
    assert_eq!(result, json!({"content": [{"type": "text", "text": "hi"}]}));
    let key = key();
    let request = |name: &str, key: String, session: Option<&str>| {
        json!([name, key, session, session.map(|_| "2025-03-26"), "Bearer t", "mine"])
    };
    let expected = [
        request("initialize", format!("{key}/initialize"), None),
        request("notifications/initialized", format!("{key}/initialized"), Some("s1")),
        request("tools/call", key.clone(), Some("s1")),
        request("DELETE", format!("{key}/end"), Some("s1")),
    ];
    assert_eq!(*log.lock().expect("a log"), expected, "only the call itself has the effect's key");
}

#[tokio::test]
async fn every_mcp_method_returns_its_result() {
    let (uri, _) = start().await;
    for method in ["tools/list", "prompts/list", "prompts/get", "resources/read", "resources/templates/list"] {
        assert_eq!(ok(&effect(&uri, method, Some(json!({"a": 1})))).await, json!({"listed": {"a": 1}}), "{method}");
    }
    assert_eq!(ok(&effect(&uri, "tools/list", None)).await, json!({"listed": null}));
}

#[tokio::test]
async fn tool_server_failures_are_runtime_errors() {
    let (uri, log) = start().await;
    let closed = ClosedPort::new();
    for (uri, method, name, status, why) in [
        (uri.as_str(), "tools/call", "broken", 500, "the tool failed: out of paper"),
        (&uri, "tools/call", "none", 500, "error -32602: unknown tool"),
        (&uri, "resources/list", "", 503, "503"),
        (&format!("{uri}/nowhere"), "tools/list", "", 404, "404"),
        (&format!("http://{}/mcp", closed.address()), "tools/list", "", 500, "127.0.0.1"),
    ] {
        let error = error(&effect(uri, method, Some(json!({"name": name})))).await;
        assert_eq!((error.status, error.type_uri.ends_with("/runtime")), (status, true), "{error:?}");
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(why)), "{error:?}");
    }
    let closed = log.lock().expect("a log").iter().filter(|request| request[0] == "DELETE").count();
    assert_eq!(closed, 3, "the session of a failed call is closed too");
}

/// Accepts only requests that describe the protocol and the client, in the headers and in the message.
async fn respond_without_sessions(State(log): State<Log>, headers: HeaderMap, body: Bytes) -> Response {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let message: Value = serde_json::from_slice(&body).expect("a message");
    log.lock().expect("a log").push(json!([message["method"], header("idempotency-key"), header("mcp-name")]));
    let meta = |name: &str| &message["params"]["_meta"][format!("io.modelcontextprotocol/{name}")];
    let is_complete = header("mcp-protocol-version") == "2026-07-28"
        && header("mcp-method") == message["method"]
        && meta("protocolVersion") == "2026-07-28"
        && meta("clientInfo")["name"] == "fleet"
        && meta("clientCapabilities").is_object()
        && header("x-own") == "mine";
    if !is_complete {
        let error = json!({"code": -32020, "message": "header mismatch; supported versions: 2026-07-28"});
        let response = json!({"jsonrpc": "2.0", "id": message["id"], "error": error});
        return (StatusCode::BAD_REQUEST, fleet_fixtures::Json(response)).into_response();
    }
    let result = match message["method"].as_str() {
        Some("server/discover") => json!({"resultType": "complete", "supportedVersions": ["2026-07-28"]}),
        Some("tools/call") => json!({"resultType": "complete", "content": message["params"]["arguments"]}),
        _ => json!({"resultType": "input_required", "inputRequests": {}}),
    };
    fleet_fixtures::Json(json!({"jsonrpc": "2.0", "id": message["id"], "result": result})).into_response()
}

#[tokio::test]
async fn server_without_sessions_receives_complete_requests() {
    let log = Log::default();
    let router = Router::new().route("/mcp", any(respond_without_sessions)).with_state(log.clone());
    let uri = serve(router).await + "/mcp";
    let parameters = json!({"name": "größe", "arguments": [1], "_meta": {"own": 1}});
    let result = ok(&effect(&uri, "tools/call", Some(parameters))).await;
    assert_eq!(result, json!({"resultType": "complete", "content": [1]}));
    let key = key();
    let expected = [
        json!(["initialize", format!("{key}/initialize"), ""]),
        json!(["server/discover", format!("{key}/discover"), ""]),
        json!(["tools/call", key, "=?base64?Z3LDtsOfZQ==?="]),
    ];
    assert_eq!(*log.lock().expect("a log"), expected);
    let refused = error(&effect(&uri, "prompts/get", None)).await;
    assert!(refused.detail.as_deref().is_some_and(|detail| detail.contains("requires input")), "{refused:?}");
}
