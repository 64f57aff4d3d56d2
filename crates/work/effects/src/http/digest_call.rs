//! Sends a request with digest authentication.
//!
//! The `Authorization` header is valid for one method and path, and any address on the way may be the first that requires
//! it. So this follows the redirects of calls itself. Credentials are used only at the host of the call.

use fleet_workflow::machine::event::ErrorObject;
use reqwest::{StatusCode, Url};

use super::digest::{self, Credentials};
use super::hosts::{self, Refusal};
use super::request::Prepared;
use super::response::HttpResponse;
use super::{HttpClient, Purpose};

/// Most requests of a call: redirects, challenges and new nonces.
const REQUESTS_MAX: usize = 20;

impl HttpClient {
    /// Sends `prepared`, and answers the digest challenges of its host.
    pub(super) async fn exchange_digest(
        &self,
        prepared: &Prepared,
        credentials: &Credentials<'_>,
        purpose: Purpose,
    ) -> Result<HttpResponse, ErrorObject> {
        let follows = matches!(purpose, Purpose::RedirectedCall | Purpose::SecretCall | Purpose::ToolCall);
        let step = if follows { Purpose::Call } else { purpose };
        let (mut request, mut authorization, mut is_answered) = (prepared.clone(), None, false);
        for _ in 0..REQUESTS_MAX {
            let response = self.send(&request, authorization.take(), step).await?;
            if let Some(next) = request.redirected(&response).filter(|_| follows) {
                if matches!(purpose, Purpose::SecretCall | Purpose::ToolCall) {
                    hosts::check_origin(std::slice::from_ref(&request.url), &next.url)
                        .map_err(|refusal: Refusal| refusal.to_error_object())?;
                }
                (request, is_answered) = (next, false);
                continue;
            }
            if response.status != StatusCode::UNAUTHORIZED || !is_trusted(&prepared.url, &response.url) {
                return Ok(response);
            }
            if request.files.send.is_some() && digest::covers_body(&response.headers) {
                let detail =
                    format!("{prepared}: the server requires `qop=auth-int`, which `sendFile` does not support");
                return Err(ErrorObject::standard("authentication", 401, "digest not supported", detail));
            }
            // The client has followed the redirects of a file.
            is_answered &= is_same(&request.url, &response.url);
            request.url = response.url.clone();
            let nonce = digest::client_nonce()?;
            authorization = digest::authorize(&response.headers, credentials, &request, &nonce, is_answered);
            if authorization.is_none() {
                return Ok(response);
            }
            is_answered = true;
        }
        let detail = format!("{prepared}: more than {REQUESTS_MAX} redirects and challenges");
        Err(ErrorObject::standard("communication", 500, "no response", detail))
    }
}

/// Whether both addresses lead to the same request. The client removes user names and fragments.
fn is_same(one: &Url, other: &Url) -> bool {
    (one.origin(), one.path(), one.query()) == (other.origin(), other.path(), other.query())
}

/// Whether the credentials for `own` may be used at `url`: the same origin, or HTTPS at the same host.
fn is_trusted(own: &Url, url: &Url) -> bool {
    own.origin() == url.origin() || own.host() == url.host() && url.scheme() == "https"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_stay_at_their_host() {
        let own = Url::parse("http://device/api").unwrap();
        for (url, expected) in [
            ("http://device/other", true),
            ("https://device/api", true),
            ("http://device:8080/api", false),
            ("https://other/api", false),
        ] {
            assert_eq!(is_trusted(&own, &Url::parse(url).unwrap()), expected, "{url}");
        }
        assert!(!is_trusted(&Url::parse("https://device/").unwrap(), &own), "not from HTTPS to HTTP");
    }
}
