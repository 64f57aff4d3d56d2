//! Sends one notification to one receiver, once.
//!
//! Invariant: a failure has only texts of this crate, codes, and the addresses of refused recipients. The texts of libraries
//! and servers may contain the URL or the key.

mod email;
mod formats;
mod http;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::Error;
pub use fleet_smtp::TlsSettings;

pub use self::formats::Letter;
use crate::settings::Target;

/// The reason of an attempt that has exceeded its time limit.
pub(crate) const TIMED_OUT: &str = "it did not respond in time";

/// The means of a node to reach other servers.
pub trait Network: Send + Sync {
    /// The client for HTTP requests.
    ///
    /// # Errors
    /// If it cannot be created.
    fn http_client(&self) -> Result<reqwest::Client, Error>;
    /// The settings for other connections with TLS. They trust the same authorities.
    ///
    /// # Errors
    /// If the certificates cannot be read.
    fn tls_settings(&self) -> Result<Arc<TlsSettings>, Error>;
}

/// An attempt that has not reached everybody.
#[derive(Debug)]
pub struct Failure {
    /// The cause, for people.
    pub reason: String,
    /// The part that has failed.
    pub fault: Fault,
}

/// The part of a delivery that has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The receiver is down, or its settings are wrong. No other message would pass.
    Receiver {
        /// The delay that the receiver has asked for, or zero.
        retry_after: Duration,
    },
    /// The receiver has read the message and rejected it. Another one may pass.
    Message,
    /// A mail server has refused some of the recipients.
    Recipients {
        /// The addresses that have the message, also from earlier attempts. Never empty.
        reached: Vec<String>,
        /// Whether all refusals are permanent.
        is_final: bool,
    },
}

impl Failure {
    /// A failure of the receiver or of its settings.
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), fault: Fault::Receiver { retry_after: Duration::ZERO } }
    }

    fn of_tls_files() -> Self {
        Self::new("the files in `robot.tls` cannot be used")
    }

    fn of_connection(error: &(dyn std::error::Error + 'static)) -> Self {
        let mut causes = std::iter::successors(Some(error), |error| error.source());
        let kind = causes.find_map(|cause| cause.downcast_ref::<io::Error>()).map(io::Error::kind);
        let text = fleet_core::error::chain(error);
        Self::new(match kind {
            Some(io::ErrorKind::TimedOut) => TIMED_OUT,
            Some(io::ErrorKind::ConnectionRefused) => "it refused the connection",
            _ if text.contains("certificate") => {
                "its certificate is not trusted; check the host name and `robot.tls.ca-files`"
            }
            _ if text.contains("lookup") => "its host name is unknown",
            _ => "the connection failed",
        })
    }
}

/// Sends `letter` once.
///
/// # Errors
/// If the receiver, or one of its recipients, has not accepted it.
pub async fn send(network: &dyn Network, target: &Target, letter: &Letter<'_>) -> Result<(), Failure> {
    let (url, token, body) = match target {
        Target::Email(email) => return Box::pin(email::send(network, email, letter)).await,
        Target::Unreadable { reason, .. } => return Err(Failure::new(reason)),
        Target::Webhook { url, token } => (url, token.as_deref(), letter.webhook()),
        Target::Slack { url, channel } => (url, None, letter.slack(channel.as_deref())),
        Target::PagerDuty { url, key } => (url, None, letter.pagerduty(key)),
    };
    let response = http::post(network, url, token, &body).await?;
    if response.status().is_success() { Ok(()) } else { Err(http::refusal(target, response).await) }
}
