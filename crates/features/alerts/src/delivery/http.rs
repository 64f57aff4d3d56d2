//! Sends a notification over HTTP, and explains a refusal.

use std::time::Duration;

use reqwest::{Response, StatusCode, Url, header};
use serde_json::Value;

use super::{Failure, Fault, Network, TIMED_OUT};
use crate::settings::Target;

/// The time limit of a request with its response.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The part of a refusal that is searched for its cause.
const REFUSAL_BYTES_MAX: usize = 4 << 10;
/// The statuses that may depend on the content of a message.
const ABOUT_MESSAGE: [StatusCode; 3] =
    [StatusCode::BAD_REQUEST, StatusCode::PAYLOAD_TOO_LARGE, StatusCode::UNPROCESSABLE_ENTITY];

pub(super) async fn post(
    network: &dyn Network,
    url: &Url,
    token: Option<&str>,
    body: &Value,
) -> Result<Response, Failure> {
    let client = network.http_client().map_err(|_| Failure::of_tls_files())?;
    let mut request = client.post(url.clone()).timeout(TIMEOUT).json(body);
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    request.send().await.map_err(|error| match error.is_timeout() {
        true => Failure::new(TIMED_OUT),
        false => Failure::of_connection(&error.without_url()),
    })
}

/// The failure that a `response` with an error means.
pub(super) async fn refusal(target: &Target, response: Response) -> Failure {
    let status = response.status();
    let reason = format!("it responded with {status}");
    if !ABOUT_MESSAGE.contains(&status) {
        let seconds = response.headers().get(header::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        return Failure { reason, fault: Fault::Receiver { retry_after: Duration::from_secs(seconds.unwrap_or(0)) } };
    }
    // PagerDuty has one status for a wrong key and for a wrong event.
    if matches!(target, Target::PagerDuty { .. }) && names_routing_key(response).await {
        return Failure::new("it refused the key; check `routing-key`");
    }
    Failure { reason, fault: Fault::Message }
}

async fn names_routing_key(mut response: Response) -> bool {
    let mut body = Vec::new();
    while body.len() < REFUSAL_BYTES_MAX
        && let Ok(Some(chunk)) = response.chunk().await
    {
        body.extend_from_slice(&chunk);
    }
    String::from_utf8_lossy(&body).to_lowercase().replace('_', " ").contains("routing key")
}
