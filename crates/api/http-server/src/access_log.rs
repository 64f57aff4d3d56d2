//! The optional line for each request. It has no query and no header with a credential: both may contain secrets.

use std::net::IpAddr;
use std::time::Instant;

use axum::http::{Method, Request, StatusCode};
use fleet_core::text::cut;

/// The target of the lines. The setting `log.access` switches it on.
pub const ACCESS_TARGET: &str = "fleet_access";
/// Most bytes of a text that the client has chosen.
const TEXT_BYTES_MAX: usize = 500;

/// A request whose response has not begun.
pub(crate) struct Access {
    began: Instant,
    client: IpAddr,
    method: Method,
    path: String,
    /// The client that a proxy names. Nothing proves it.
    forwarded_for: Option<String>,
}

impl Access {
    /// `None` while the access log is off.
    pub(crate) fn of<B>(request: &Request<B>, client: IpAddr) -> Option<Self> {
        tracing::enabled!(target: ACCESS_TARGET, tracing::Level::INFO).then(|| {
            let named =
                ["x-forwarded-for", "x-real-ip"].iter().find_map(|name| request.headers().get(*name)?.to_str().ok());
            Self {
                began: Instant::now(),
                client,
                method: request.method().clone(),
                path: cut(request.uri().path(), TEXT_BYTES_MAX).to_string(),
                forwarded_for: named.map(|text| cut(text, TEXT_BYTES_MAX).to_string()),
            }
        })
    }

    pub(crate) fn write(self, status: StatusCode) {
        let Self { began, client, method, path, forwarded_for } = self;
        let (status, ms) = (status.as_u16(), u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
        tracing::info!(target: ACCESS_TARGET, %method, path, status, ms, %client, forwarded_for, "request");
    }
}
