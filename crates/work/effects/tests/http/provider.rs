//! OAuth 2.0 and OpenID Connect with a real provider, the npm package `oidc-provider`.

use std::process::Stdio;
use std::time::Duration;

use fleet_effects::Effects;
use fleet_workflow::machine::effect::{Authentication, Effect, HttpRequest, TokenRequest, TokenSource};
use fleet_workflow::machine::event::Outcome;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use super::{context, effects, options, request};
use crate::messages::broker::find;

const SCRIPT: &str = include_str!("provider.mjs");
/// The variable with the folder where the package is installed.
const FOLDER: &str = "FLEET_OIDC_PROVIDER_DIR";
/// Timeout for the provider to start.
const BOUND: Duration = Duration::from_secs(60);
const AUDIENCE: &str = "https://plant.example/api";

/// The provider with its API, and a robot that calls it. The provider ends with the test.
struct Provider {
    _process: Child,
    /// Its address and the credentials that it accepts.
    known: Value,
    robot: Effects,
}

fn robot() -> Effects {
    effects(options(&["127.0.0.1"]))
}

impl Provider {
    /// Starts the provider.
    async fn start() -> Self {
        let node = find("node");
        let folder = std::env::var_os(FOLDER).unwrap_or_else(|| panic!("{FOLDER} is not set; run .ci/install"));
        let mut command = Command::new(node);
        // The script finds the package in the current directory.
        command.args(["--input-type=module", "--eval", SCRIPT]).current_dir(folder).kill_on_drop(true);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let mut lines = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        let line = tokio::time::timeout(BOUND, lines.next_line()).await.expect("it starts in time");
        let line = line.expect("it writes text").expect("it does not end");
        let known = serde_json::from_str(&line).expect("it writes JSON");
        Self { _process: process, known, robot: robot() }
    }

    /// The settings of `oidc` for the client that authenticates with this `method`.
    fn settings(&self, method: &str) -> Value {
        let mut client = json!({"id": format!("robot:{method}"), "authentication": method});
        match self.known["assertions"].get(method) {
            Some(assertion) => client["assertion"] = assertion.clone(),
            None => client["secret"] = self.known["secret"].clone(),
        }
        let authority = &self.known["issuer"];
        json!({"authority": authority, "client": client, "audiences": [AUDIENCE], "scopes": ["read", "write"]})
    }

    /// The response of the API to a call with a token for these settings, or the detail of the error. Settings with
    /// `endpoints` are those of `oauth2`.
    async fn call(&self, path: &str, settings: &Value) -> Result<Value, String> {
        let is_discovered = settings.get("endpoints").is_none();
        let token = TokenRequest {
            source: TokenSource::Settings { settings: settings.to_string().into(), is_discovered },
            fields: Vec::new().into(),
            client: None.into(),
            is_json: false,
            issuers: Vec::new().into(),
        };
        let uri = format!("{}{path}", self.known["issuer"].as_str().expect("an address"));
        let authentication = Some(Authentication::Token(Box::new(token)));
        let call = Effect::Http(HttpRequest { authentication, ..request("GET", uri) });
        match self.robot.run(context().1, &call).await.outcome {
            Ok(Outcome::Ok(response)) => Ok(response),
            Ok(Outcome::Err(error)) => Err(error.detail.unwrap_or_default()),
            Err(interruption) => panic!("{interruption:?}"),
        }
    }

    /// Calls the API. Returns the number of other tokens that it had received before this one.
    async fn earlier_tokens(&self, path: &str, settings: &Value) -> u64 {
        let response = self.call(path, settings).await.expect("the token is accepted");
        response["earlier"].as_u64().expect("a number")
    }
}

#[tokio::test]
#[ignore = "needs node and the npm package oidc-provider"]
async fn provider_accepts_each_kind_of_client_authentication() {
    let provider = Provider::start().await;
    let methods = ["client_secret_basic", "client_secret_post", "client_secret_jwt", "private_key_jwt"];
    for (earlier, method) in methods.into_iter().enumerate() {
        let client = format!("robot:{method}");
        let expected = json!({"client": client, "scope": "read write", "audience": AUDIENCE, "earlier": earlier});
        for _ in 0..2 {
            assert_eq!(provider.call("/api", &provider.settings(method)).await, Ok(expected.clone()));
        }
    }
    let mut oauth2 = provider.settings(methods[0]);
    oauth2["endpoints"] = json!({"token": "/token"});
    assert_eq!(provider.earlier_tokens("/api", &oauth2).await, 4, "the address of the token endpoint is known");
}

#[tokio::test]
#[ignore = "needs node and the npm package oidc-provider"]
async fn refusal_of_a_provider_names_its_reason() {
    let provider = Provider::start().await;
    for method in ["client_secret_basic", "client_secret_post"] {
        let mut settings = provider.settings(method);
        settings["client"]["secret"] = json!("mistyped");
        let error = provider.call("/api", &settings).await.expect_err("the secret is wrong");
        assert!(error.ends_with("/token: the server returned 401 Unauthorized invalid_client"), "{error}");
    }
    let mut settings = provider.settings("client_secret_basic");
    settings["issuers"] = json!([provider.known["issuer"]]);
    assert_eq!(provider.earlier_tokens("/api", &settings).await, 0);
    settings["issuers"] = json!(["https://other.example"]);
    let error = provider.call("/api", &settings).await.expect_err("it is another issuer");
    assert!(error.contains("not in `issuers`"), "{error}");
    // A provider accepts a signed assertion once. The token that it issued for this one is revoked.
    let settings = provider.settings("private_key_jwt");
    assert_eq!(provider.earlier_tokens("/api/revoke", &settings).await, 1);
    let error = provider.call("/api", &settings).await.expect_err("the assertion was used");
    assert!(error.ends_with("invalid_client"), "{error}");
}

#[tokio::test]
#[ignore = "needs node and the npm package oidc-provider"]
async fn expired_and_revoked_tokens_are_replaced() {
    let provider = Provider::start().await;
    let mut settings = provider.settings("client_secret_basic");
    for (path, earlier) in [("/api", 0), ("/api/revoke", 0), ("/api", 1), ("/api", 1)] {
        assert_eq!(provider.earlier_tokens(path, &settings).await, earlier);
    }
    settings["scopes"] = json!(["brief"]);
    for earlier in [2, 3] {
        assert_eq!(provider.earlier_tokens("/api", &settings).await, earlier, "the last token expires too soon");
    }
}

#[tokio::test]
#[ignore = "needs node and the npm package oidc-provider"]
async fn provider_replaces_refresh_tokens() {
    let mut provider = Provider::start().await;
    let mut settings = provider.settings("client_secret_basic");
    let kind = "urn:ietf:params:oauth:token-type:refresh_token";
    settings["grant"] = json!("refresh_token");
    settings["subject"] = json!({"token": provider.known["refreshToken"], "type": kind});
    (settings["audiences"], settings["scopes"]) = (json!([]), json!(["read"]));
    for earlier in 0..3 {
        assert_eq!(provider.earlier_tokens("/api/revoke", &settings).await, earlier);
    }
    provider.robot = robot();
    let error = provider.call("/api", &settings).await.expect_err("another robot has only the first refresh token");
    assert!(error.ends_with("400 Bad Request invalid_grant"), "{error}");
}
