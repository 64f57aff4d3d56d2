//! Servers for the tests of the client: a real Vault, and mocks.

use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use axum::Router;
use reqwest::redirect::Policy;
use serde_json::{Value, json};
use tempfile::TempDir;

const ROOT_TOKEN: &str = "root-of-the-test";
const BOUND: Duration = Duration::from_secs(60);

/// A development server with the secret `secret/db#password` and the AppRole `fleet`. Dropping it ends the process.
pub(crate) struct Server {
    pub(crate) address: String,
    pub(crate) home: TempDir,
    process: Child,
}

pub(crate) fn http() -> reqwest::Client {
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    reqwest::Client::builder().no_proxy().redirect(Policy::none()).build().expect("a client")
}

/// The address of a new server with these `routes`.
pub(crate) async fn mock(routes: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    tokio::spawn(axum::serve(listener, routes).into_future());
    address
}

/// Vault also listens on the port after its own.
fn free_port_pair() -> u16 {
    loop {
        let port = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a port").port();
        if port < u16::MAX && TcpListener::bind(("127.0.0.1", port + 1)).is_ok() {
            return port;
        }
    }
}

impl Server {
    /// `role` has the settings of the AppRole.
    pub(crate) async fn start(mut role: Value) -> Self {
        let programs = std::env::var_os("FLEET_SERVERS_DIR").expect("FLEET_SERVERS_DIR is set; run .ci/install");
        let (home, listen) = (TempDir::new().expect("a folder"), format!("127.0.0.1:{}", free_port_pair()));
        let mut command = Command::new(Path::new(&programs).join("vault"));
        command.args(["server", "-dev", "-dev-no-store-token", "-dev-root-token-id", ROOT_TOKEN]);
        command.args(["-dev-listen-address", &listen]).env_clear().env("HOME", home.path());
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let server = Self { address: format!("http://{listen}"), home, process: process.expect("it starts") };
        server.until("secret/data/db", json!({ "data": { "password": "sesame" } }), Result::is_ok).await;
        server.write("sys/policy/fleet", json!({ "policy": r#"path "secret/*" { capabilities = ["read"] }"# })).await;
        server.write("sys/auth/approle", json!({ "type": "approle" })).await;
        (role["role_id"], role["token_policies"]) = (json!("fleet-role"), json!("fleet"));
        server.write("auth/approle/role/fleet", role).await;
        server
    }

    pub(crate) async fn try_write(&self, path: &str, body: Value) -> Result<Value, String> {
        let request = http().post(format!("{}/v1/{path}", self.address)).header("x-vault-token", ROOT_TOKEN);
        let response = request.json(&body).send().await.map_err(|error| error.to_string())?;
        let (status, body) = (response.status(), response.json().await.unwrap_or(Value::Null));
        if status.is_success() { Ok(body) } else { Err(format!("{status} {body}")) }
    }

    pub(crate) async fn write(&self, path: &str, body: Value) -> Value {
        self.try_write(path, body).await.expect(path)
    }

    /// Repeats a request until its result `is_awaited`.
    pub(crate) async fn until(&self, path: &str, body: Value, is_awaited: fn(&Result<Value, String>) -> bool) {
        let started = Instant::now();
        loop {
            let result = self.try_write(path, body.clone()).await;
            if is_awaited(&result) {
                return;
            }
            assert!(started.elapsed() < BOUND, "{path}: {result:?}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Issues a secret id, and writes it to the node's file.
    pub(crate) async fn issue_secret_id(&self) {
        let issued = self.write("auth/approle/role/fleet/secret-id", json!({})).await;
        self.set_secret_id(issued["data"]["secret_id"].as_str().expect("an id"));
    }

    pub(crate) fn set_secret_id(&self, id: &str) {
        std::fs::write(self.home.path().join("secret-id"), id).expect("it is writable");
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}
