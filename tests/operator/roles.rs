//! Every method with every role and kind of scope, over gRPC, HTTP and the protocol of assistants: the answers are those of the table of methods.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::{Access, Method, Rules, Scoping};
use fleet_protocol::roles::Role;
use fleet_protocol::rpc::{Client, Stub};
use fleet_protocol::status::error_of;
use fleet_protocol::{ClientOptions, FleetConnection};
use serde_json::{Value, json};
use tonic::Request;

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, send, text, until_api};

/// Operations without an end.
const STREAMS: [&str; 2] = ["watch", "job_watch"];
/// The operation that returns bytes. Assistants have no tool for it.
const DOWNLOAD: &str = "job_file_download";

const SCOPES: [&[&str]; 4] = [&[], &["--namespaces", "shop"], &["--queues", "orders"], &["--sites", "default"]];

/// Whether a refusal is about the method, and not about the object in the request. `scopes.rs` tests objects.
fn is_about_method(message: &str) -> bool {
    !message.contains("` is outside your scope")
}

/// An operation of the HTTP API.
struct Operation {
    id: String,
    verb: String,
    path: String,
    rules: Rules,
}

/// The operations in the OpenAPI document, with the rules for their actions.
fn operations(document: &Value) -> Vec<Operation> {
    let mut operations = Vec::new();
    for (path, verbs) in document["paths"].as_object().expect("an object") {
        for (verb, operation) in verbs.as_object().expect("an object") {
            let id = text(&operation["operationId"]);
            if STREAMS.contains(&id.as_str()) {
                continue;
            }
            let description = text(&operation["description"]);
            let action = description.split("Action: `").nth(1).and_then(|rest| rest.split('`').next());
            let action = action.expect("it names its action");
            let rules = Method::ALL.iter().map(|method| method.rules()).find(|rules| rules.action == action);
            let rules = rules.unwrap_or_else(|| panic!("{id}: {description}"));
            operations.push(Operation { id, verb: verb.to_uppercase(), path: path.clone(), rules });
        }
    }
    operations
}

/// The error of a call of `method` with an empty message.
async fn refusal(client: &FleetConnection, method: Method) -> Option<Error> {
    let reply = Client::over(client.clone()).server_streaming::<(), ()>(method, Request::new(()));
    reply.await.err().map(|status| error_of(&status))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_role_may_do_what_the_table_of_methods_says() {
    let cluster = Cluster::start_secured("op-roles", 1, 4).await;
    let (port, endpoint) = (cluster.nodes[0].http_port, cluster.nodes[0].endpoint());
    let admin = Operator::at(endpoint.clone()).with_credential(cluster.credential_file());
    until_api(port).await;
    let operations = operations(&send(port, "GET", "/api/v1/openapi.json", &[], "").await.1);
    assert!(operations.len() > 70, "{}", operations.len());
    let holders = Role::ALL.into_iter().flat_map(|role| SCOPES.map(|scope| (role, scope)));
    for (role, scope) in holders.filter(|(role, scope)| *role != Role::Admin || scope.is_empty()) {
        let name = format!("{} {}", role.as_str(), scope.join(" "));
        let key = admin.create_key(&name, &[&["--role", role.as_str()], scope].concat()).await;
        let has_site = scope.first().is_none_or(|flag| *flag == "--sites");
        let allows = |rules: Rules| role.allows(rules) && (has_site || rules.scoping != Scoping::Refused);
        let by_key = [("X-API-Key", key.as_str())];
        let options = ClientOptions {
            endpoints: vec![endpoint.clone()],
            api_key: Some(key.parse().expect("a key")),
            ..ClientOptions::default()
        };
        let client = FleetConnection::new(options).expect("a client");
        for method in Method::ALL.iter().filter(|method| method.rules().access != Access::Node) {
            let is_refused = refusal(&client, *method)
                .await
                .is_some_and(|error| error.kind == ErrorKind::PermissionDenied && is_about_method(&error.message));
            assert_eq!(is_refused, !allows(method.rules()), "{name}: {method:?}");
        }
        for Operation { id, verb, path, rules } in &operations {
            let path = format!("/api/v1{path}").replace(['{', '}'], "");
            let (status, answer) = send(port, verb, &path, &by_key, "").await;
            // The test of a connection reads it before it submits a job.
            let may_prepare = id != "connection_test" || allows(Method::ConnectionsListConnections.rules());
            assert_eq!(
                status == 403 && is_about_method(&answer.to_string()),
                !(allows(*rules) && may_prepare),
                "{name}: {id}: {status} {answer}"
            );
        }
        let asks = json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/list" }).to_string();
        let (_, tools) = send(port, "POST", "/mcp", &by_key, &asks).await;
        let tools = tools["result"]["tools"].as_array().unwrap_or_else(|| panic!("{name}: {tools}"));
        let mut found: Vec<String> = tools.iter().map(|tool| text(&tool["name"])).collect();
        let readable = operations.iter().filter(|one| one.rules.access == Access::Read && allows(one.rules));
        let mut expected: Vec<String> = readable.map(|one| one.id.clone()).filter(|id| id != DOWNLOAD).collect();
        found.sort();
        expected.sort();
        assert_eq!(found, expected, "{name}");
    }
}
