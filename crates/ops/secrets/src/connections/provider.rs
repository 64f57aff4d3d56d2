//! The leader's requests for tokens (RFC 6749, and RFC 7523 for service accounts).
//!
//! They go only to hosts that the node's own jobs may call. An error has the provider's code and description, but never the
//! rest of its response.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use fleet_core::text::cut;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_effects::connections::{Auth, Settings, asked_pause};
use fleet_effects::oauth::{Issued, read_tokens};
use fleet_workflow::hosts::{self, JOB_HEADER};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Client, RequestBuilder, Response, Url};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};

/// It is long, because a response that nobody reads may have the only valid refresh token.
const TIMEOUT: Duration = Duration::from_secs(40);
const RESPONSE_BYTES_MAX: usize = 48 * 1024;
const DESCRIPTION_BYTES_MAX: usize = 300;
/// The lifetime of a token without `expires_in`. If a server refuses it sooner, it is renewed then.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(3_600);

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

    /// Asks for tokens with the fields of a `grant`. After an error, the provider may have issued some.
    pub(super) async fn request(
        &self,
        settings: &Settings,
        secret: &str,
        grant: &[(&str, &str)],
    ) -> Result<Result<Issued, Refusal>, Error> {
        let response = self.prepare(settings, secret, grant)?.send().await.map_err(silent)?;
        let status = response.status();
        let pause = asked_pause(&response);
        let body = receive(response).await?;
        let denial = match read_tokens(status.as_u16(), &form_as_json(body), LIFETIME_DEFAULT) {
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
        let mut text = [code.as_str()].into_iter().chain(description).collect::<Vec<_>>().join(": ");
        let sent = grant.iter().filter(|(name, _)| !matches!(*name, "grant_type" | "scope" | "redirect_uri"));
        for hidden in sent.map(|(_, value)| *value).chain([secret]).filter(|value| !value.is_empty()) {
            text = text.replace(hidden, "***");
        }
        Ok(Err(Refusal::new(&code, &text)))
    }

    fn prepare(&self, settings: &Settings, secret: &str, grant: &[(&str, &str)]) -> Result<RequestBuilder, Error> {
        let url = address(settings, "tokenUrl")?;
        let host = url.host_str().unwrap_or_default();
        if !self.allowed_hosts.iter().any(|pattern| hosts::matches(pattern, host)) {
            return Err(Error::new(ErrorKind::PermissionDenied, format!("the leader may not ask {host} for tokens"))
                .with_next_step("Add it to `robot.allow.http` on all nodes that can lead, and restart them."));
        }

        let mut request =
            self.http.post(url).timeout(TIMEOUT).header(ACCEPT, "application/json").header(JOB_HEADER, "1");
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.extend_pairs(grant);
        let id = settings.get("clientId").unwrap_or_default();
        if settings.get("clientAuth") == Some("basic") {
            let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
            request = request.basic_auth(encoded(id), Some(encoded(secret)));
        } else if settings.auth() != Auth::ServiceAccount {
            form.append_pair("client_id", id).extend_pairs((!secret.is_empty()).then_some(("client_secret", secret)));
        }
        Ok(request.header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(form.finish()))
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

/// Some providers respond with the fields of a form. Any other `body` stays as it is.
fn form_as_json(body: Vec<u8>) -> Vec<u8> {
    if body.iter().any(|byte| matches!(byte, b'{' | b'<')) {
        return body;
    }
    let fields: Value = form_urlencoded::parse(body.trim_ascii()).into_owned().collect();
    fields.to_string().into_bytes()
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
    let key = PrivatePkcs8KeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| wrong())?;
    let key = RsaKeyPair::from_pkcs8(key.secret_pkcs8_der()).map_err(|_| wrong())?;

    let now = site_clock().now().0 / 1_000;
    let header = json!({ "alg": "RS256", "typ": "JWT", "kid": file["private_key_id"] });
    let claims = json!({
        "iss": account,
        "sub": settings.get("subject"),
        "scope": settings.get("scopes"),
        "aud": settings.get("tokenUrl"),
        "iat": now,
        "exp": now + 3_600,
    });
    let signed =
        [header, claims].map(|part| URL_SAFE_NO_PAD.encode(fleet_workflow::without_nulls(part).to_string())).join(".");

    let mut signature = vec![0; key.public_modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), signed.as_bytes(), &mut signature).map_err(|_| wrong())?;
    Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_read_from_json_or_a_form_but_not_from_a_page() {
        for (body, expected) in [
            ("access_token=a%2Bb&expires_in=7\n", Ok(("a+b", 7))),
            (r#"{"access_token": "a+b", "expires_in": 7}"#, Ok(("a+b", 7))),
            ("error=invalid_grant", Err("invalid_grant")),
            ("<a href=/?a&access_token=b>", Err("")),
        ] {
            let read = read_tokens(200, &form_as_json(body.into()), LIFETIME_DEFAULT);
            let found = read.as_ref().map(|issued| (issued.access_token.as_str(), issued.lifetime.as_secs()));
            assert_eq!(found.map_err(|denial| denial.error.as_str()), expected, "{body}");
        }
    }
}
