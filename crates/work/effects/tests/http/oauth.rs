//! An authorization server that follows RFC 6749, with refresh tokens that it accepts once (RFC 9700 §4.14.2).

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_fixtures::Json;
use fleet_workflow::machine::effect::{Authentication, Effect, HttpRequest, TokenRequest, TokenSource};
use fleet_workflow::machine::event::Outcome;
use futures_util::future::join_all;
use serde_json::json;

use super::{context, effects, options, request};
use crate::calls::fixture::serve;

const CLIENT: (&str, &str) = ("fleet:robot", "a+b/c d%é");

/// The tokens that the server has issued.
#[derive(Default)]
struct Issued {
    /// Number of the only valid refresh token.
    refresh: u32,
    /// How often a refresh token was used again.
    reuses: u32,
}

type Shared = Arc<Mutex<Issued>>;

/// Seconds until an access token expires. The client stops using it 30 s before.
async fn start(life: u32) -> (String, Shared) {
    let issued = Shared::default();
    let token = move |State(issued): State<Shared>, headers: HeaderMap, body: String| async move {
        issue(&issued, &headers, &body, life)
    };
    let routes = Router::new().route("/oauth2/token", post(token)).route("/api", get(api)).with_state(issued.clone());
    (serve(routes).await, issued)
}

fn issue(issued: &Shared, headers: &HeaderMap, body: &str, life: u32) -> Response {
    let refuse = |status: StatusCode, code| (status, Json(json!({ "error": code }))).into_response();
    // `fleet:robot` and `a+b/c d%é`, each encoded like a form.
    let expected = format!("Basic {}", STANDARD.encode("fleet%3Arobot:a%2Bb%2Fc+d%25%C3%A9"));
    if headers.get(header::AUTHORIZATION).is_none_or(|found| *found != *expected) {
        return refuse(StatusCode::UNAUTHORIZED, "invalid_client");
    }
    assert!(!headers.contains_key("idempotency-key"), "a repeated key could give the same token again");
    let mut issued = issued.lock().expect("no request panicked");
    let fields: Vec<&str> = body.split('&').collect();
    assert!(fields.contains(&"grant_type=refresh_token"), "{body}");
    if !fields.contains(&format!("refresh_token=refresh-{}", issued.refresh).as_str()) {
        issued.reuses += 1;
        return refuse(StatusCode::BAD_REQUEST, "invalid_grant");
    }
    issued.refresh += 1;
    let (access, refresh) = (format!("access-{}", issued.refresh), format!("refresh-{}", issued.refresh));
    Json(json!({"access_token": access, "token_type": "Bearer", "expires_in": life, "refresh_token": refresh}))
        .into_response()
}

async fn api(headers: HeaderMap) -> Response {
    match headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()) {
        Some(value) if value.starts_with("Bearer access-") => Json(json!("welcome")).into_response(),
        _ => StatusCode::UNAUTHORIZED.into_response(),
    }
}

#[tokio::test]
async fn each_refresh_token_is_used_once() {
    for (life, refreshes) in [(30, 8 + 1), (3600, 1)] {
        let (server, issued) = start(life).await;
        let fields = [("grant_type", "refresh_token"), ("refresh_token", "refresh-0")];
        let fields: Vec<_> = fields.map(|(name, text)| (name.to_owned(), text.to_owned())).into();
        let client = Some((CLIENT.0.to_owned(), CLIENT.1.to_owned()));
        let (source, issuers) = (TokenSource::Endpoint(format!("{server}/oauth2/token")), Vec::new().into());
        let token = TokenRequest { source, fields: fields.into(), client: client.into(), is_json: false, issuers };
        let call = Effect::Http(HttpRequest {
            authentication: Some(Authentication::Token(Box::new(token))),
            ..request("GET", format!("{server}/api"))
        });
        let effects = effects(options(&["127.0.0.1"]));
        let run = || effects.run(context().1, &call);
        for report in join_all((0..8).map(|_| run())).await.into_iter().chain([run().await]) {
            assert_eq!(report.outcome, Ok(Outcome::Ok(json!("welcome"))));
        }
        let issued = issued.lock().expect("no request panicked");
        assert_eq!((issued.refresh, issued.reuses), (refreshes, 0), "{life} s");
    }
}
