//! The leader's requests for tokens (RFC 6749, and RFC 7523 for service accounts).
//!
//! They go only to hosts that the node's own jobs may call. An error has the provider's code and description, but never the
//! rest of its response.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_effects::connections::{Auth, Settings, asked_pause};
use fleet_oauth::{Exchange, Issued};
use fleet_workflow::hosts::{self, JOB_HEADER};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use reqwest::{Client, RequestBuilder, Response, Url};
use serde_json::{Value, json};

/// It is long, because a response that nobody reads may have the only valid refresh token.
const TIMEOUT: Duration = Duration::from_secs(40);
const RESPONSE_BYTES_MAX: usize = 48 * 1024;
const DESCRIPTION_BYTES_MAX: usize = 300;

/// The client for providers. Cheap to clone.
#[derive(Clone)]
pub struct TokenClient {
    http: Client,
    allowed_hosts: Arc<[String]>,
}

/// A provider's refusal.
pub(super) struct Refusal {
    /// Whether it is about the person's sign-in, and not about the application.
    pub(super) is_of_sign_in: bool,
    /// Whether its code says that a repetition cannot help. A proxy's page or a provider's own code leaves that open.
    pub(super) is_final: bool,
    pub(super) text: String,
}

impl Refusal {
    pub(super) fn new(code: &str, text: &str) -> Self {
        Self {
            is_of_sign_in: !matches!(code, "invalid_client" | "unauthorized_client"),
            is_final: code.starts_with("invalid_")
                || matches!(code, "unauthorized_client" | "unsupported_grant_type" | "interaction_required"),
            text: cut(text, DESCRIPTION_BYTES_MAX).to_owned(),
        }
    }
}

impl TokenClient {
    /// A client that calls only `allowed_hosts`. `http` must follow no redirects.
    pub fn new(http: Client, allowed_hosts: &[String]) -> Self {
        Self { http, allowed_hosts: allowed_hosts.into() }
    }

    /// Asks for tokens with a `grant`. After an error, the provider may have issued some.
    pub(super) async fn request(
        &self,
        settings: &Settings,
        secret: &str,
        grant: Exchange,
    ) -> Result<Result<Issued, Refusal>, Error> {
        let exchange = with_client(grant, settings, secret);
        let response = self.prepare(settings, &exchange)?.send().await.map_err(silent)?;
        let status = response.status();
        let pause = asked_pause(&response);
        let body = receive(response).await?;
        let denial = match exchange.read(status.as_u16(), &body) {
            Ok(issued) => return Ok(Ok(issued)),
            Err(denial) => denial,
        };
        if denial.is_passing(status.as_u16()) {
            let mut error =
                Error::new(ErrorKind::Unavailable, format!("the provider of its tokens has returned {status}"));
            error.retry_after = pause;
            return Err(error);
        }

        let code = if denial.error.is_empty() { format!("{status} without a token") } else { denial.error };
        let description = denial.description.lines().next();
        let text = [code.as_str()].into_iter().chain(description).collect::<Vec<_>>().join(": ");
        Ok(Err(Refusal::new(&code, &text)))
    }

    fn prepare(&self, settings: &Settings, exchange: &Exchange) -> Result<RequestBuilder, Error> {
        let url = address(settings, "tokenUrl")?;
        let host = url.host_str().unwrap_or_default();
        if !self.allowed_hosts.iter().any(|pattern| hosts::matches(pattern, host)) {
            return Err(Error::new(ErrorKind::PermissionDenied, format!("the leader may not ask {host} for tokens"))
                .with_next_step("Add it to `robot.allow.http` on all nodes that can lead, and restart them."));
        }

        let mut request =
            self.http.post(url).timeout(TIMEOUT).header(ACCEPT, "application/json").header(JOB_HEADER, "1");
        if let Some(authorization) = exchange.authorization() {
            request = request.header(AUTHORIZATION, authorization);
        }
        Ok(request.header(CONTENT_TYPE, Exchange::CONTENT_TYPE).body(exchange.form()))
    }
}

/// The request for `grant` from the client in `settings`. A service account signs its grant instead.
fn with_client(grant: Exchange, settings: &Settings, secret: &str) -> Exchange {
    let id = settings.get("clientId").unwrap_or_default();
    match settings.get("clientAuth") {
        Some("basic") => grant.with_client_in_header(id, secret),
        _ if settings.auth() == Auth::ServiceAccount => grant,
        _ => grant.with_client_in_form(id, Some(secret).filter(|secret| !secret.is_empty())),
    }
}

fn silent(source: reqwest::Error) -> Error {
    Error::new(ErrorKind::Unavailable, "ask the provider for a token").with_source(source)
}

/// The body of `response`.
async fn receive(mut response: Response) -> Result<Vec<u8>, Error> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(silent)? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_BYTES_MAX {
            let message = format!("the response of `tokenUrl` has more than {RESPONSE_BYTES_MAX} bytes");
            return Err(Error::new(ErrorKind::Unavailable, message));
        }
    }
    Ok(body)
}

/// The address in the setting `name`.
pub(super) fn address(settings: &Settings, name: &str) -> Result<Url, Error> {
    let url = Url::parse(settings.get(name).unwrap_or_default());
    url.map_err(|source| {
        Error::new(ErrorKind::FailedPrecondition, format!("read the setting `{name}`")).with_source(source)
    })
}

/// The signed request of the service account with this `key_file`.
pub(super) fn assertion(settings: &Settings, key_file: &str) -> Result<String, Error> {
    let wrong = || {
        let message =
            "the secret must be the JSON key file of a service account, with `client_email` and `private_key`";
        Error::new(ErrorKind::InvalidInput, message)
    };
    let file: Value = serde_json::from_str(key_file).map_err(|_| wrong())?;
    let (account, pem) = file["client_email"].as_str().zip(file["private_key"].as_str()).ok_or_else(wrong)?;
    let key = EncodingKey::from_rsa_pem(pem.as_bytes()).map_err(|_| wrong())?;

    let now = site_clock().now().0 / 1_000;
    let header = Header { kid: file["private_key_id"].as_str().map(str::to_owned), ..Header::new(Algorithm::RS256) };
    let claims = json!({
        "iss": account,
        "sub": settings.get("subject"),
        "scope": settings.get("scopes"),
        "aud": settings.get("tokenUrl"),
        "iat": now,
        "exp": now + 3_600,
    });
    jsonwebtoken::encode(&header, &fleet_workflow::without_nulls(claims), &key).map_err(|_| wrong())
}
