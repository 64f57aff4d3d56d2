//! One request to the address that issues tokens. It follows no redirect, because the request has the credentials.

use fleet_oauth::{Denial, Exchange, Issued};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::endpoint::{BAD_CERTIFICATE, Endpoint, describe};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{StatusCode, redirect};
use url::{Host, Url};

use super::provider::explain;

const RESPONSE_BYTES_MAX: usize = 256 << 10;

/// An application that is registered at a provider.
pub(super) struct Client {
    pub(super) url: Url,
    pub(super) id: String,
    pub(super) secret: Option<String>,
}

impl Client {
    pub(super) fn new(url: &str, id: String, secret: Option<String>) -> Result<Self, String> {
        let url =
            Url::parse(url).ok().filter(|url| url.scheme() == "https" || url.scheme() == "http" && is_loopback(url));
        Ok(Self { url: url.ok_or("`oauth.tokenUrl` must be an address that begins with https://")?, id, secret })
    }

    /// Exchanges `grant` for tokens. `endpoint` has the trusted authorities.
    pub(super) async fn exchange(&self, endpoint: &Endpoint, grant: Exchange) -> Result<Issued, Failure> {
        let exchange = grant.with_client_in_form(&self.id, self.secret.as_deref());
        let form = exchange.form();
        let response = self.post(endpoint.tls_config()?, form).await.map_err(|error| match describe(&error) {
            reason if reason.contains(BAD_CERTIFICATE) => {
                (FailureKind::Denied, format!("{reason}; `caFile` must also have the authority of this address"))
            }
            reason => (FailureKind::Unreachable, reason),
        });
        let issued = response.and_then(|(status, body)| {
            exchange.read(status.as_u16(), &body).map_err(|denial| explained(status, &denial))
        });
        issued.map_err(|(kind, reason)| {
            Failure::new(kind, format!("cannot get a token from {}: {reason}", self.url.host_str().unwrap_or_default()))
        })
    }

    /// The status and the start of the response.
    async fn post(&self, tls: rustls::ClientConfig, form: String) -> Result<(StatusCode, Vec<u8>), reqwest::Error> {
        let client = reqwest::Client::builder().tls_backend_preconfigured(tls).redirect(redirect::Policy::none());
        let request = client.no_proxy().build()?.post(self.url.clone()).header(ACCEPT, "application/json");
        let request = request.header(CONTENT_TYPE, Exchange::CONTENT_TYPE).body(form);
        let (mut response, mut body) = (request.send().await.map_err(reqwest::Error::without_url)?, Vec::new());
        while body.len() < RESPONSE_BYTES_MAX
            && let Some(chunk) = response.chunk().await?
        {
            body.extend_from_slice(&chunk);
        }
        Ok((response.status(), body))
    }
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        host => host == Some(Host::Domain("localhost")),
    }
}

fn explained(status: StatusCode, denial: &Denial) -> (FailureKind, String) {
    match (denial.error.as_str(), denial.is_passing(status.as_u16())) {
        ("", true) => (FailureKind::Unreachable, format!("the provider replied {status}")),
        ("", false) => (FailureKind::Invalid, format!("the reply {status} has no token; check `tokenUrl` or `tenant`")),
        (error, true) => (FailureKind::Unreachable, explain(error, &denial.description)),
        (error, false) => (FailureKind::Denied, explain(error, &denial.description)),
    }
}
