//! The life of the node's token: logins, renewals, standbys and outages.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::Redirect;
use axum::routing::post;
use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_effects::SecretService;
use fleet_fixtures::Json;
use fleet_secrets::vault::{Credential, Login, Vault, VaultSettings};
use futures_util::future::join_all;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::vault_server::{Server, http, mock};

const MINUTE: Duration = Duration::from_secs(60);

fn client(address: &str, namespace: Option<&str>, secret_id: Credential) -> Vault {
    let role_id = Credential::Text("fleet-role".to_owned());
    let login = Login::AppRole { mount: "approle".to_owned(), role_id, secret_id: Some(secret_id) };
    let secrets = [("db".to_owned(), "secret/db#password".parse().expect("a reference"))].into();
    let (address, namespace) = (address.to_owned(), namespace.map(str::to_owned));
    Vault::new(VaultSettings { address, namespace, ca_file: None, login, secrets }, http())
}

fn client_of(server: &Server) -> Vault {
    client(&server.address, None, Credential::File(server.home.path().join("secret-id")))
}

fn client_at(address: &str) -> Vault {
    client(address, Some("team"), Credential::Text("the-id".to_owned()))
}

async fn read(vault: &Vault) -> Result<String, Error> {
    vault.read(JobId::generate(), "db").await.map(|value| value.expect("the name is known"))
}

#[track_caller]
fn assert_fails(result: Result<String, Error>, kind: ErrorKind, parts: &[&str]) {
    let error = result.expect_err("it fails");
    let text = format!("{} {:?}", chain(&error), error.next_step);
    assert!(error.kind == kind && parts.iter().all(|part| text.contains(part)), "{}: {text}", error.kind);
}

/// A Vault that issues a token for two seconds, and has the secret in the namespace `team`.
fn active() -> Router {
    let login = json!({ "auth": { "client_token": "the-token", "renewable": true, "lease_duration": 2 } });
    let secret = async |headers: HeaderMap| {
        let is_allowed = headers["x-vault-token"] == "the-token" && headers["x-vault-namespace"] == "team";
        is_allowed.then(|| Json(json!({ "data": { "password": "sesame" } }))).ok_or(StatusCode::FORBIDDEN)
    };
    let log_in = move |body: String| {
        std::future::ready(body.contains("the-id").then_some(Json(login)).ok_or(StatusCode::BAD_REQUEST))
    };
    Router::new().route("/v1/auth/approle/login", post(log_in)).fallback(secret)
}

async fn standby(active: String) -> String {
    mock(Router::new().fallback(move |uri: Uri| std::future::ready(Redirect::temporary(&format!("{active}{uri}")))))
        .await
}

#[tokio::test]
#[ignore = "slow: needs Vault"]
async fn idle_node_outlives_its_token_with_one_login() {
    let server = Server::start(json!({ "token_period": "5s", "secret_id_num_uses": 1 })).await;
    server.issue_secret_id().await;
    let vault = client_of(&server);
    for value in join_all((0..5).map(|_| read(&vault))).await {
        assert_eq!(value.unwrap(), "sesame");
    }
    // A token that nobody renews shows when two periods have passed.
    let witness = server.write("auth/token/create", json!({ "ttl": "11s", "policies": ["fleet"] })).await;
    server.until("auth/token/lookup", json!({ "token": witness["auth"]["client_token"] }), Result::is_err).await;
    assert_eq!(read(&vault).await.unwrap(), "sesame");
}

#[tokio::test]
#[ignore = "needs Vault"]
async fn wrong_secret_id_does_not_lock_the_role() {
    let server = Server::start(json!({})).await;
    let vault = client_of(&server);
    server.set_secret_id("wrong");
    for _ in 0..10 {
        assert_fails(read(&vault).await, ErrorKind::PermissionDenied, &["invalid role or secret ID", "lockout"]);
    }
    server.issue_secret_id().await;
    assert_eq!(read(&vault).await.unwrap(), "sesame");

    // Another client locks the role.
    let wrong = json!({ "role_id": "fleet-role", "secret_id": "wrong" });
    server
        .until("auth/approle/login", wrong, |result| result.as_ref().is_err_and(|text| text.starts_with("403")))
        .await;
    assert_fails(read(&client_of(&server)).await, ErrorKind::PermissionDenied, &["403", "sys/locked-users"]);
    assert_eq!(read(&vault).await.unwrap(), "sesame");
    server.write("sys/seal", json!({})).await;
    assert_fails(read(&vault).await, ErrorKind::Unavailable, &["sealed"]);
}

#[tokio::test]
async fn standby_passes_login_and_reads_to_the_active_server() {
    let vault = client_at(&standby(mock(active()).await).await);
    assert_eq!(read(&vault).await.unwrap(), "sesame");

    let circle = mock(Router::new().fallback(async || Redirect::temporary("/again"))).await;
    assert_fails(read(&client_at(&circle)).await, ErrorKind::Unavailable, &["circle"]);
    let unencrypted = standby(mock(active()).await.replace("http:", "ftp:")).await;
    assert_fails(read(&client_at(&unencrypted)).await, ErrorKind::FailedPrecondition, &["without https"]);
}

#[tokio::test]
async fn renewal_continues_after_an_outage() {
    let (sender, mut renewals) = mpsc::channel(8);
    let attempts = Arc::new(AtomicUsize::new(0));
    let renew = move |headers: HeaderMap| {
        sender.try_send(headers).expect("there is room");
        let renewed = Json(json!({ "auth": { "renewable": true, "lease_duration": 2 } }));
        let is_back = attempts.fetch_add(1, Ordering::Relaxed) > 0;
        std::future::ready(is_back.then_some(renewed).ok_or(StatusCode::SERVICE_UNAVAILABLE))
    };
    let vault = client_at(&mock(active().route("/v1/auth/token/renew-self", post(renew))).await);
    read(&vault).await.unwrap();
    for _ in 0..3 {
        let headers = timeout(MINUTE, renewals.recv()).await.unwrap().unwrap();
        assert_eq!([&headers["x-vault-token"], &headers["x-vault-namespace"]], ["the-token", "team"]);
    }
}

#[tokio::test(start_paused = true)]
async fn waiting_reads_share_the_timeout_of_one_login() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let vault = client_at(&format!("http://{}", silent.local_addr().unwrap()));
    let results = timeout(MINUTE, join_all((0..20).map(|_| read(&vault)))).await;
    for result in results.expect("all end within a minute of the paused clock") {
        assert_fails(result, ErrorKind::Unavailable, &["timed out"]);
    }
}
