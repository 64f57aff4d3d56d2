//! The routes of the systems that Fleet replaces.

mod casare;
mod demon;
mod workers;

use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, send, text};
use crate::harness::wait::until;

const BOUND: Duration = Duration::from_secs(60);
const NATIVE: &str = "/api/v1";
const CASARE: &str = "/api/casare/api/v1";

/// A program with a base address and an API key, which may be empty.
#[derive(Clone)]
struct Client {
    port: u16,
    base: &'static str,
    key: String,
}

/// A node, and an administrator at its native address.
async fn start(name: &str) -> (Cluster, Client) {
    let cluster = Cluster::start_secured(name, 1, 4).await;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let key = text(&admin.json(&["key", "create", "admin", "--role", "admin"]).await["key"]);
    let client = Client { port: cluster.nodes[0].http_port, base: NATIVE, key };
    client.until("/auth/me", "role", json!("admin")).await;
    (cluster, client)
}

impl Client {
    fn at(&self, base: &'static str) -> Self {
        Self { base, ..self.clone() }
    }

    fn with_key(&self, key: &Value) -> Self {
        Self { key: text(key), ..self.clone() }
    }

    /// The client with a new key, which has the name of its role.
    async fn with_role(&self, role: &str) -> Self {
        self.with_key(&self.at(NATIVE).post("/keys", json!({ "name": role, "role": role })).await["key"])
    }

    async fn exchange(&self, verb: &str, path: &str, body: &str) -> (u16, Value) {
        let mut headers = vec![("X-Requested-With", "test"), ("X-API-Key", self.key.as_str())];
        headers.retain(|(_, value)| !value.is_empty());
        send(self.port, verb, &format!("{}{path}", self.base), &headers, body).await
    }

    /// The response of `route`, such as `GET /jobs`, which must have `status`.
    async fn send(&self, status: u16, route: &str, body: Value) -> Value {
        let (verb, path) = route.split_once(' ').expect("a method and a path");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let (found, response) = self.exchange(verb, path, &body).await;
        assert_eq!(found, status, "{route} at {}: {response}", self.base);
        response
    }

    async fn call(&self, status: u16, route: &str) -> Value {
        self.send(status, route, Value::Null).await
    }

    async fn get(&self, path: &str) -> Value {
        self.call(200, &format!("GET {path}")).await
    }

    async fn post(&self, path: &str, body: Value) -> Value {
        self.send(200, &format!("POST {path}"), body).await
    }

    async fn until(&self, path: &str, member: &str, expected: Value) {
        until(&format!("{member} of {path} to be {expected}"), BOUND, || async {
            let (_, found) = self.exchange("GET", path, "").await;
            if found[member] == expected { Ok(()) } else { Err(found.to_string()) }
        })
        .await;
    }

    async fn until_state(&self, job: &str, state: &str) {
        self.at(NATIVE).until(&format!("/jobs/{job}"), "state", json!(state)).await;
    }
}

/// A workflow in the namespace `shop`, with one task called `step`.
fn workflow(name: &str, task: Value) -> Value {
    json!({ "document": { "dsl": "1.0.3", "namespace": "shop", "name": name, "version": "1.0.0" }, "do": [{ "step": task }] })
}

#[track_caller]
fn assert_has(found: &Value, members: Value) {
    for (name, expected) in members.as_object().expect("an object") {
        assert_eq!(found.get(name), Some(expected), "{name} in {found}");
    }
}
