//! Sends one notification to one receiver, once.
//!
//! Invariant: a failure has only texts of this module. Those of libraries and servers may contain the address or the key.

mod email;
mod formats;

use std::io;
use std::time::Duration;

use reqwest::{StatusCode, header};

pub(crate) use self::formats::Letter;
use crate::Host;
use crate::settings::Target;

/// The time limit of a request, and of each step of an SMTP session.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A failed attempt.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) reason: String,
    /// Whether the receiver rejects this message itself, so that a retry would only block later ones.
    pub(crate) is_final: bool,
    /// The delay that the receiver has asked for.
    pub(crate) retry_after: Option<Duration>,
}

impl Failure {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), is_final: false, retry_after: None }
    }

    /// The failure of a connection.
    fn of_connection(error: &(dyn std::error::Error + 'static), has_timed_out: bool) -> Self {
        let mut causes = std::iter::successors(Some(error), |error| error.source());
        let kind = causes.find_map(|cause| cause.downcast_ref::<io::Error>()).map(io::Error::kind);
        let text = fleet_core::error::chain(error);
        Self::new(match kind {
            _ if has_timed_out => "it did not respond in time",
            Some(io::ErrorKind::ConnectionRefused) => "it refused the connection",
            _ if text.contains("certificate") => "its certificate is not trusted",
            _ if text.contains("lookup") => "its host name is unknown",
            _ if text.contains("STARTTLS") => "it does not offer STARTTLS; `tls: false` allows that",
            _ => "the connection failed",
        })
    }
}

pub(crate) async fn send(host: &dyn Host, target: &Target, letter: &Letter<'_>) -> Result<(), Failure> {
    let (url, token, body) = match target {
        Target::Email(email) => return email::send(email, letter).await,
        Target::Webhook { url, token } => (url, token.as_deref(), letter.webhook()),
        Target::Slack { url, channel } => (url, None, letter.slack(channel.as_deref())),
        Target::PagerDuty { url, key } => (url, None, letter.pagerduty(key)),
    };
    let client = host.http_client().map_err(|_| Failure::new("the files in `robot.tls` cannot be used"))?;
    let mut request = client.post(url.clone()).timeout(TIMEOUT).json(&body);
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    let response = request.send().await.map_err(|error| {
        let has_timed_out = error.is_timeout();
        Failure::of_connection(&error.without_url(), has_timed_out)
    })?;
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    let seconds = response.headers().get(header::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    let about_message = [StatusCode::BAD_REQUEST, StatusCode::PAYLOAD_TOO_LARGE, StatusCode::UNPROCESSABLE_ENTITY];
    Err(Failure {
        reason: format!("it responded with {status}"),
        is_final: about_message.contains(&status),
        retry_after: seconds.map(Duration::from_secs),
    })
}
