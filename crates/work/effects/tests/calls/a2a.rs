//! Calls to an agent, by its card or its address.

use axum::Router;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use fleet_fixtures::Json;
use fleet_workflow::machine::effect::call::{A2aRequest, Address, Agent};
use fleet_workflow::machine::effect::{Authentication, Effect};
use serde_json::{Value, json};

use crate::calls::fixture::{Log, error, key, ok, serve};

async fn respond(State(log): State<Log>, headers: HeaderMap, Json(message): Json<Value>) -> Response {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).map(str::to_owned);
    log.lock().expect("a log").push(json!([message["method"], header("idempotency-key"), header("authorization")]));
    let respond = |result: Value| json!({"jsonrpc": "2.0", "id": message["id"], "result": result});
    match message["method"].as_str().unwrap_or_default() {
        "message/send" => Json(respond(message["params"]["message"].clone())).into_response(),
        "message/stream" => {
            let states = ["submitted", "working", "completed"];
            let events: String = states.map(|state| format!("data: {}\n\n", respond(json!({"state": state})))).concat();
            ([("content-type", "text/event-stream")], events).into_response()
        }
        method => {
            let error = json!({"code": -32001, "message": format!("{method}: task not found")});
            Json(json!({"jsonrpc": "2.0", "id": message["id"], "error": error})).into_response()
        }
    }
}

async fn start() -> (String, Log) {
    let log = Log::default();
    let card = Json(json!({"name": "clerk", "url": "/rpc", "preferredTransport": "JSONRPC"}));
    let router = Router::new()
        .route("/rpc", post(respond))
        .route("/card", get(async move || card.clone()))
        .with_state(log.clone());
    (serve(router).await, log)
}

fn effect(agent: Agent, method: &str, parameters: Value) -> Effect {
    Effect::A2a(Box::new(A2aRequest { agent, method: method.to_owned(), parameters: Some(parameters).into() }))
}

fn address(uri: String) -> Address {
    Address { uri: uri.into(), authentication: Some(Authentication::Bearer { token: "t".to_owned().into() }) }
}

#[tokio::test]
async fn agent_is_called_by_card_or_address() {
    let (uri, log) = start().await;
    let message = json!({"message": {"parts": [{"kind": "text", "text": "hello"}]}});
    let mut numbers = Vec::new();
    for agent in [Agent::Card(address(format!("{uri}/card"))), Agent::Server(address(format!("{uri}/rpc")))] {
        let sent = ok(&effect(agent, "message/send", message.clone())).await;
        assert_eq!((&sent["role"], &sent["parts"][0]["text"]), (&json!("user"), &json!("hello")));
        numbers.push(sent["messageId"].clone());
    }
    assert!(numbers[0].is_string() && numbers[0] == numbers[1], "the same effect sends the same message: {numbers:?}");
    let expected = json!(["message/send", key(), "Bearer t"]);
    assert_eq!(*log.lock().expect("a log"), [expected.clone(), expected]);
}

#[tokio::test]
async fn agent_stream_gives_all_results_in_order() {
    let (uri, _) = start().await;
    let agent = Agent::Server(address(format!("{uri}/rpc")));
    let results = ok(&effect(agent, "message/stream", json!({"message": {"parts": []}}))).await;
    assert_eq!(results, json!([{"state": "submitted"}, {"state": "working"}, {"state": "completed"}]));
}

#[tokio::test]
async fn agent_failures_are_runtime_errors() {
    let (uri, _) = start().await;
    for (agent, method, status, why) in [
        (Agent::Server(address(format!("{uri}/rpc"))), "tasks/get", 500, "error -32001: tasks/get: task not found"),
        (Agent::Server(address(format!("{uri}/rpc"))), "tasks/resubscribe", 500, "task not found"),
        (Agent::Server(address(format!("{uri}/nowhere"))), "tasks/get", 404, "404"),
        (Agent::Card(address(format!("{uri}/nowhere"))), "tasks/get", 404, "404"),
    ] {
        let error = error(&effect(agent, method, json!({"id": "1"}))).await;
        assert_eq!((error.status, error.type_uri.ends_with("/runtime")), (status, true), "{error:?}");
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(why)), "{error:?}");
    }
}

/// An agent of version 1.0 only. It sends the message back as the status of a task.
async fn respond_v1(State(log): State<Log>, headers: HeaderMap, Json(message): Json<Value>) -> Response {
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    log.lock().expect("a log").push(json!([message["method"], header("idempotency-key"), message["params"]["tenant"]]));
    let respond = |result: Value| json!({"jsonrpc": "2.0", "id": message["id"], "result": result});
    let status = json!({"state": "TASK_STATE_COMPLETED", "message": message["params"]["message"]});
    match (header("a2a-version"), message["method"].as_str().unwrap_or_default()) {
        ("1.0", "SendMessage") => Json(respond(json!({"task": {"id": "t", "status": status}}))).into_response(),
        ("1.0", "SendStreamingMessage") => {
            let update = json!({"statusUpdate": {"taskId": "t", "status": status}});
            let events = [json!({"task": {"id": "t"}}), update].map(|result| format!("data: {}\n\n", respond(result)));
            ([("content-type", "text/event-stream")], events.concat()).into_response()
        }
        (version, method) => {
            let code = if version == "1.0" { -32601 } else { -32009 };
            let error = json!({"code": code, "message": format!("no {method} in `{version}`")});
            Json(json!({"jsonrpc": "2.0", "id": message["id"], "error": error})).into_response()
        }
    }
}

#[tokio::test]
async fn agent_of_version_1_0_gives_results_of_version_0_3() {
    let log = Log::default();
    let interface = json!({"url": "/rpc", "protocolBinding": "JSONRPC", "protocolVersion": "1.0", "tenant": "shop"});
    let card = Json(json!({"name": "clerk", "supportedInterfaces": [interface]}));
    let router = Router::new()
        .route("/rpc", post(respond_v1))
        .route("/card", get(async move || card.clone()))
        .with_state(log.clone());
    let uri = serve(router).await;
    let by_card = || Agent::Card(address(format!("{uri}/card")));
    let by_address = || Agent::Server(address(format!("{uri}/rpc")));
    let parts = json!([{"kind": "text", "text": "hello"}]);
    let parameters = json!({"message": {"parts": parts}});
    for agent in [by_card(), by_address()] {
        let task = ok(&effect(agent, "message/send", parameters.clone())).await;
        assert_eq!((&task["kind"], &task["status"]["state"]), (&json!("task"), &json!("completed")));
        let message = &task["status"]["message"];
        assert_eq!(
            (&message["kind"], &message["role"], &message["parts"]),
            (&json!("message"), &json!("user"), &parts)
        );
    }
    let key = key();
    let expected = [
        json!(["SendMessage", key, "shop"]),
        json!(["message/send", key, null]),
        json!(["SendMessage", format!("{key}/v1"), null]),
    ];
    assert_eq!(*log.lock().expect("a log"), expected);
    let updates = ok(&effect(by_card(), "message/stream", parameters)).await;
    assert_eq!((&updates[0]["kind"], &updates[1]["kind"]), (&json!("task"), &json!("status-update")));
    assert_eq!(updates[1]["final"], true);
    for (agent, method, why) in [
        (by_address(), "tasks/get", "error -32009: no tasks/get in ``"),
        (by_card(), "tasks/get", "error -32601: no GetTask in `1.0`"),
        (by_card(), "tasks/pushNotificationConfig/list", "the agent supports only A2A 1.0"),
    ] {
        let error = error(&effect(agent, method, json!({"id": "1"}))).await;
        assert!(error.detail.as_deref().is_some_and(|detail| detail.contains(why)), "{error:?}");
    }
}
